//! Who is in a stream's audience, and how they leave it.

use crate::{
    helpers::{JWT_SECRET, PASSWORD, Session, TestResponse},
    media::Scene,
    sso::Sso,
};
use control::{accounts::Client, config::Config, domain::sso::Policy};
use futures_util::{StreamExt as _, stream};
use serde_json::{Value, json};

impl Scene {
    pub(crate) async fn configure(&self, settings: Value) -> TestResponse {
        self.control().patch(&self.path(""), Some(&self.owner), settings).await
    }

    pub(crate) async fn join(&self, who: &Session) -> TestResponse {
        self.control().post(&self.path("/tokens:join"), Some(who), json!({})).await
    }
}

#[actix_web::test]
async fn a_narrower_audience_disconnects_the_others() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    scene.join(&ann).await.is_problem(404, "stream-not-found");
    scene
        .configure(json!({ "audience": { "signed_in": true }, "description": "Notes", "summary": "Agenda" }))
        .await
        .is(200);
    control.get(&scene.path(""), None).await.is_problem(403, "sign-in-needed");
    let seen = control.get(&scene.path(""), Some(&ann)).await.is(200).body;
    assert!(
        seen["summary"] == "Agenda"
            && ["description", "audience", "can_manage"].iter().all(|name| seen[name].is_null())
    );
    scene.live("pub").await;
    for who in [&ann, &bob] {
        let token = scene.join(who).await.is(200).body;
        let name = &who.token.user.display_name;
        assert_eq!((&scene.join(who).await.body["id"], &token["identified"]), (&token["id"], &json!(true)));
        assert_eq!(scene.play("rtmp", name, &format!("?token={}", token["token"].as_str().unwrap())).await, 0);
        scene.node.connect(name, scene.stream.as_str(), false, 0);
    }
    scene.configure(json!({ "audience": { "users": ["ANN@example.org"] } })).await.is(200);
    scene.node.has_kicked("bob").await;
    assert_eq!(scene.node.kicked(), ["bob"]);
    scene.join(&bob).await.is_problem(403, "not-in-audience");
    for (who, count) in [(Some(&ann), 1), (Some(&bob), 0), (None, 0)] {
        assert_eq!(control.get("/v1/schedule", who).await.is(200).body["items"].as_array().unwrap().len(), count);
    }
    let root = control.admin("root").await;
    control.patch(&format!("/v1/users/{}", ann.token.user.id), Some(&root), json!({ "disabled": true })).await.is(200);
    scene.node.has_kicked("ann").await;
    for audience in [json!({ "users": ["ann"] }), json!({ "groups": [" "] }), json!({ "groups": ["a\u{0}"] })] {
        scene.configure(json!({ "audience": audience })).await.is_problem(422, "invalid-value");
    }
    scene.stop().await;
}

#[test]
fn registration_is_closed_by_default_even_on_loopback() {
    let settings =
        [("DATABASE_URL", "postgres://127.0.0.1/db"), ("JWT_SECRET", JWT_SECRET), ("CONTROL_LISTEN", "127.0.0.1:8081")];
    let env = kit::env::Env::new(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
    assert!(!Config::from_env(env).unwrap().registration_open);
}

#[actix_web::test]
async fn registering_makes_nobody_a_member() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let root = control.admin("root").await;
    let stranger = control.stranger("ann").await;
    let invited = control.post("/v1/users", Some(&root), json!({ "email": "bob@example.org" })).await.is(201).body;
    let accepted = json!({ "code": invited["reset"]["code"], "password": PASSWORD });
    control.post("/v1/auth/password:reset", None, accepted).await.is(204);
    let closed = scene.test.another(&[("REGISTRATION", "closed")]).await;

    scene.configure(json!({ "audience": { "signed_in": true } })).await.is(200);
    scene.join(&control.login("bob@example.org").await).await.is(200);
    for server in [control, &closed] {
        server.post(&scene.path("/tokens:join"), Some(&stranger), json!({})).await.is_problem(403, "not-in-audience");
    }
    assert_eq!(control.get("/v1/schedule", Some(&stranger)).await.is(200).body["items"], json!([]));

    let accounts = &control.parts.accounts;
    let claims = json!({ "sub": "g", "email": "sam@example.org", "email_verified": true });
    let anyone = Policy::default().identify("https://accounts.google.com", claims.as_object().unwrap()).unwrap();
    let outsider = accounts.sign_in_as(&anyone, &Client::new([127, 0, 0, 1].into(), b"")).await.unwrap();
    let refreshed = control.post("/v1/auth/refresh", None, json!({ "refresh_token": outsider.token.expose() })).await;
    let outsider = Session { email: outsider.user.email, token: refreshed.is(200).read() };
    scene.join(&outsider).await.is_problem(403, "not-in-audience");
    // The company's provider vouches for the account that had registered itself.
    let sso = Sso::start(&scene.test, &[]).await;
    scene.join(&sso.sign_in(json!({})).await.unwrap()).await.is(200);
    scene.stop().await;
}

#[actix_web::test]
async fn typing_a_listed_email_makes_nobody_a_member() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let sso = Sso::start(&scene.test, &[]).await;
    let renamed = control.user("eve").await;
    let listed = json!({ "audience": { "users": ["ann@example.org", "ceo@example.org"] } });
    scene.configure(listed.clone()).await.is(200);
    let registered = control.user("ann").await;
    control
        .patch("/v1/auth/me", Some(&renamed), json!({ "email": "ceo@example.org", "current_password": PASSWORD }))
        .await
        .is(200);
    scene.configure(listed).await.is(200);
    for who in [&registered, &renamed] {
        scene.join(who).await.is_problem(403, "not-in-audience");
    }
    scene.join(&sso.sign_in(json!({})).await.unwrap()).await.is(200);
    scene.stop().await;
}

#[actix_web::test]
async fn groups_are_those_of_the_latest_sign_in() {
    let scene = Scene::start("private").await;
    let sso = Sso::start(&scene.test, &[("OIDC_WATCH_ONLY", "true")]).await;
    scene.configure(json!({ "audience": { "groups": ["staff"] } })).await.is(200);
    let ann = sso.sign_in(json!({ "groups": ["/staff", "chess"] })).await.unwrap();
    let token = scene.join(&ann).await.is(200).body;
    assert!(ann.token.user.watch_only && scene.accepts(&token).await);
    sso.sign_in(json!({ "groups": ["chess", "staff-alumni"] })).await.unwrap();
    assert!(!scene.accepts(&token).await);
    scene.join(&ann).await.is_problem(403, "not-in-audience");
    scene.stop().await;
}

#[actix_web::test]
async fn access_is_revoked_by_viewer_id() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let ann = scene.control().user("ann").await;
    scene.configure(json!({ "audience": { "signed_in": true } })).await.is(200);
    let mut tokens = vec![scene.join(&ann).await.body];
    for (viewer, link) in [("7", false), ("7", true), ("77", false)] {
        tokens.push(
            control
                .post(&scene.path("/tokens"), owner, json!({ "action": "play", "viewer_id": viewer, "link": link }))
                .await
                .body,
        );
    }
    for (viewer, count) in [(format!("user:{}", ann.token.user.id), 1), ("7".to_owned(), 2), ("7".to_owned(), 0)] {
        let response = control.post(&scene.path("/tokens:revoke"), owner, json!({ "viewer_id": viewer })).await;
        assert_eq!(response.is(200).body["revoked"], count);
    }
    for (token, is_valid) in tokens.iter().zip([false, false, false, true]) {
        assert_eq!(scene.accepts(token).await, is_valid, "{token}");
    }
    scene.join(&ann).await.is_problem(403, "not-in-audience");
    let blocked = control.get(&scene.path("/blocked"), owner).await.body["items"][0].clone();
    assert!(blocked["display_name"] == "ann" && blocked["email"].is_null(), "{blocked}");
    control.delete(&scene.path(&format!("/blocked/{}", ann.token.user.id)), owner).await.is(204);
    assert!(scene.accepts(&scene.join(&ann).await.is(200).body).await);
    scene.stop().await;
}

#[actix_web::test]
async fn a_block_outweighs_the_list_of_people() {
    let scene = Scene::start("private").await;
    let ann = scene.control().user("ann").await;
    scene.configure(json!({ "audience": { "users": [ann.email] } })).await.is(200);
    scene.join(&ann).await.is(200);
    let viewer = json!({ "viewer_id": format!("user:{}", ann.token.user.id) });
    scene.control().post(&scene.path("/tokens:revoke"), Some(&scene.owner), viewer).await.is(200);
    scene.join(&ann).await.is_problem(403, "not-in-audience");
    scene.stop().await;
}

mod all_only {
    use super::*;

    #[actix_web::test]
    async fn a_thousand_colleagues_behind_one_address_sign_in_and_join() {
        let scene = Scene::start("private").await;
        // Empty selects the shipped pool size.
        let sso = Sso::start(&scene.test, &[("DATABASE_POOL_SIZE", "")]).await;
        scene.configure(json!({ "audience": { "groups": ["staff"] } })).await.is(200);
        let arrive = async |number: u32| {
            sso.control.get(&scene.path(""), None).await.is(403);
            let claims = json!({ "sub": number.to_string(), "email": format!("person{number}@example.org"), "groups": ["staff"] });
            let who = sso.sign_in(claims).await.unwrap();
            sso.control.get(&scene.path(""), Some(&who)).await.is(200);
            let token = sso.control.post(&scene.path("/tokens:join"), Some(&who), json!({})).await.is(200).body;
            sso.control.get(&scene.path(&format!("?token={}", token["token"].as_str().unwrap())), None).await.is(200);
        };
        stream::iter(0..1_000).for_each_concurrent(100, &arrive).await;
        assert_eq!(scene.test.database.count("tokens WHERE user_id IS NOT NULL").await, 1_000);
        scene.stop().await;
    }
}
