//! Several keys for one stream.
use crate::{helpers::until, media::Scene};
use futures_util::future::join_all;
use proto::{
    api::{KeyInfo, NewKey},
    internal::Credential,
};
use serde_json::json;

impl Scene {
    async fn keys(&self) -> Vec<KeyInfo> {
        let found = self.control().get(&self.path("/keys"), Some(&self.owner)).await.is(200).body;
        serde_json::from_value(found["items"].clone()).unwrap()
    }

    async fn new_key(&self, name: &str) -> (KeyInfo, Credential) {
        let body = json!({ "name": name });
        let made: NewKey = self.control().post(&self.path("/keys"), Some(&self.owner), body).await.is(201).read();
        (made.info, Credential::StreamKey { hash: proto::secret::sha256_hex(made.stream_key.as_bytes()) })
    }

    async fn revoke(&self, key: &KeyInfo) {
        let path = self.path(&format!("/keys/{}", key.id));
        self.control().delete(&path, Some(&self.owner)).await.is(204);
        self.control().delete(&path, Some(&self.owner)).await.is_problem(404, "key-not-found");
    }
}

#[actix_web::test]
async fn each_key_publishes_until_it_is_revoked() {
    let mut scene = Scene::start("public").await;
    let (office, office_key) = scene.new_key(" Office encoder ").await;
    let (phone, phone_key) = scene.new_key("Phone").await;
    let names: Vec<_> = scene.keys().await.into_iter().map(|key| key.name).collect();
    assert_eq!(names, [None, Some("Phone".to_owned()), Some("Office encoder".to_owned())]);
    assert!(scene.keys().await.iter().all(|key| !key.in_use && key.last_used_at.is_none()));

    let main_key = std::mem::replace(&mut scene.key, office_key.clone());
    scene.live("pub1").await;
    let of = async |key: &KeyInfo| scene.keys().await.into_iter().find(|found| found.id == key.id).unwrap();
    assert!(of(&office).await.in_use && !of(&phone).await.in_use);
    // Revoking another key does not affect this publisher.
    scene.revoke(&phone).await;
    assert!(scene.route().await.is_object());
    scene.revoke(&office).await;
    scene.node.has_kicked("pub1").await;
    assert!(scene.route().await.is_null());
    let verify = async |key: &Credential| {
        let Credential::StreamKey { hash } = key else { panic!("{key:?}") };
        scene.edge.post(scene.control(), "/internal/v1/keys:verify", &json!({ "hash": hash })).await
    };
    for revoked in [&office_key, &phone_key] {
        verify(revoked).await.is_problem(404, "key-not-found");
    }
    verify(&main_key).await.is(200);
    scene.stop().await;
}

#[actix_web::test]
async fn the_last_use_stays_when_the_publisher_has_left() {
    let mut scene = Scene::start("public").await;
    let (office, key) = scene.new_key("Office encoder").await;
    scene.key = key;
    scene.live("pub1").await;
    scene.node.hook(scene.control(), &scene.node.unpublish(&scene.stream, "pub1")).await;
    let office =
        until("the end", async || scene.keys().await.into_iter().find(|key| key.id == office.id && !key.in_use)).await;
    assert!(office.last_used_at > Some(office.created_at));
    scene.stop().await;
}

#[actix_web::test]
async fn rotation_replaces_the_main_key_only() {
    let scene = Scene::start("public").await;
    scene.new_key("Office encoder").await;
    let rotate = async |overlap: u32| {
        let path = scene.path(":rotate-key");
        scene.control().post(&path, Some(&scene.owner), json!({ "overlap_seconds": overlap })).await.is(200);
        scene.keys().await.into_iter().map(|key| (key.name, key.expires_at.is_some())).collect::<Vec<_>>()
    };
    let office = (Some("Office encoder".to_owned()), false);
    assert_eq!(rotate(60).await, [(None, false), (None, true), office.clone()]);
    assert_eq!(rotate(0).await, [(None, false), office]);
    // Rotation creates a main key if there is none.
    scene.revoke(&scene.keys().await[0]).await;
    assert_eq!(scene.keys().await.len(), 1);
    assert_eq!(rotate(0).await.len(), 2);
    scene.stop().await;
}

#[actix_web::test]
async fn names_and_numbers_of_keys_have_limits() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let path = scene.path("/keys");
    let other = control.user("other").await;
    let create = async |name: &str| control.post(&path, Some(&scene.owner), json!({ "name": name })).await;
    assert_eq!(create(" ").await.is_problem(422, "invalid-value").body["field"], "name");
    control.post(&path, Some(&other), json!({ "name": "Mine" })).await.is_problem(403, "forbidden");
    control.get(&path, Some(&other)).await.is_problem(403, "forbidden");
    let main = format!("{path}/{}", scene.keys().await[0].id);
    control.delete(&main, Some(&other)).await.is_problem(403, "forbidden");
    control.delete(&format!("{path}/nothing"), Some(&scene.owner)).await.is_problem(404, "key-not-found");
    for _ in 0..19 {
        create("Encoder").await.is(201);
    }
    // Concurrent requests cannot exceed the limit either.
    let mut last: Vec<u16> =
        join_all((0..3).map(|_| create("Encoder"))).await.iter().map(|a| a.status.as_u16()).collect();
    last.sort_unstable();
    assert_eq!(last, [201, 409, 409]);
    create("Encoder").await.is_problem(409, "too-many-keys");
    scene.stop().await;
}
