//! Making a stream private disconnects viewers without a token, wherever they were admitted and even during an outage.

use super::{
    edge::new_session,
    helpers::until,
    media::{Node, Scene},
};
use proto::{TokenId, internal::Credential, session::Role, stream::Visibility};
use serde_json::{Value, json};

/// The play hook of a viewer that an edge admitted.
async fn admitted(scene: &Scene, client: &str, credential: Option<Credential>) -> i64 {
    let of = (1, Role::Play, kit::clock::unix() + 30);
    let ticket = scene.edge.ticket_by(scene.control(), &scene.stream, new_session(), &scene.node, of, credential);
    let body = scene.node.body("on_play", "srt", client, scene.stream.as_str(), &ticket.param());
    scene.node.hook(scene.control(), &body).await
}

async fn make_private(scene: &Scene) {
    let body = json!({ "visibility": "private" });
    scene.control().patch(&scene.path(""), Some(&scene.owner), body).await.is(200);
}

/// The node's client ids of the viewers that have sessions.
async fn viewers(scene: &Scene) -> Vec<String> {
    let list = scene.control().get(&scene.path("/sessions?role=play"), Some(&scene.owner)).await.is(200).body;
    let name = |item: &Value| item["client_id"].as_str().unwrap().to_owned();
    let mut names: Vec<String> = list["items"].as_array().unwrap().iter().map(name).collect();
    names.sort();
    names
}

fn show(node: &Node, scene: &Scene, clients: &[&str]) {
    clients.iter().for_each(|client| node.connect(client, scene.stream.as_str(), false, 0));
}

#[actix_web::test]
async fn anonymous_viewers_are_kicked_at_once_and_token_holders_stay() {
    let scene = Scene::start("public").await;
    let issue = json!({ "action": "play" });
    let issued = scene.control().post(&scene.path("/tokens"), Some(&scene.owner), issue).await.is(201).body;
    let token = Credential::Token { jti: TokenId::parse(issued["id"].as_str().unwrap()).unwrap() };
    scene.live("c1").await;
    assert_eq!(admitted(&scene, "by-edge", Some(Credential::Open)).await, 0);
    assert_eq!(admitted(&scene, "by-edge-with-token", Some(token.clone())).await, 0);
    assert_eq!(scene.play("rtmp", "direct", "").await, 0);
    assert_eq!(scene.play("flv", "direct-with-junk", "?token=junk").await, 0);
    let shown = format!("?token={}", issued["token"].as_str().unwrap());
    assert_eq!(scene.play("rtmp", "direct-with-token", &shown).await, 0);
    show(&scene.node, &scene, &["by-edge", "by-edge-with-token", "direct", "direct-with-junk", "direct-with-token"]);

    make_private(&scene).await;
    assert_eq!(viewers(&scene).await, ["by-edge-with-token", "direct-with-token"]);
    for client in ["by-edge", "direct", "direct-with-junk"] {
        scene.node.has_kicked(client).await;
    }
    assert_eq!(scene.node.kicked().len(), 3, "the publisher and token holders are not kicked");

    assert_eq!(
        admitted(&scene, "late", Some(Credential::Open)).await,
        401,
        "admitted before the change reached the edge"
    );
    assert_eq!(admitted(&scene, "late", Some(token)).await, 0);
    assert_eq!(admitted(&scene, "open-edge", None).await, 0, "an open edge admits everyone");
    scene.stop().await;
}

#[actix_web::test]
async fn an_interrupted_change_is_completed_later() {
    let scene = Scene::start("public").await;
    scene.live("c1").await;
    assert_eq!(admitted(&scene, "v1", Some(Credential::Open)).await, 0);
    show(&scene.node, &scene, &["v1"]);
    // As if a control-api had crashed right after its commit.
    scene.test.database.run("UPDATE streams SET visibility = 'private', updated_at = now()").await;
    scene.node.has_kicked("v1").await;
    assert!(!scene.node.kicked().contains(&"c1".to_owned()));
    scene.stop().await;
}

#[actix_web::test]
async fn anonymous_viewers_are_kicked_without_redis_which_is_updated_later() {
    let mut scene = Scene::start("public").await;
    scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    show(&scene.node, &scene, &["v1"]);
    // Redis restores this snapshot when it restarts.
    scene.test.redis.administer("SAVE");
    scene.test.redis.kill();
    until("the Redis outage is detected", async || (!scene.control().parts.ports.kv.connected()).then_some(())).await;
    make_private(&scene).await;
    scene.node.has_kicked("v1").await;
    scene.test.redis.revive();
    let key = proto::keys::stream(&scene.stream);
    until("Redis has the stream as private", async || {
        let cached: proto::fleet::StreamCache = scene.control().parts.ports.kv.json(&key).await.ok()??;
        (cached.visibility == Visibility::Private).then_some(())
    })
    .await;
    assert_eq!(scene.play("rtmp", "v2", "").await, 401);
    scene.stop().await;
}
