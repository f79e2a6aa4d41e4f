//! Server-sent events.

use super::{
    helpers::{Control, PASSWORD, Session, Test, send, signed, until},
    media::Scene,
};
use control::http::caller::AccessClaims;
use futures_util::future::join_all;
use proto::token::ACCESS_AUDIENCE;
use reqwest::{Method, Response};
use serde_json::json;
use std::time::Duration;

/// An open event stream, read line by line.
pub(crate) struct Events {
    response: Response,
    text: String,
}

impl Events {
    pub(crate) async fn open(control: &Control, who: &Session, query: &str) -> Self {
        let request = signed(control.request(Method::GET, &format!("/v1/events{query}")), Some(who));
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        let mut events = Self { response, text: String::new() };
        events.until("retry:").await;
        events
    }

    /// Reads until the server closes the stream.
    pub(crate) async fn end(mut self) {
        let read = async { while self.response.chunk().await.unwrap().is_some() {} };
        tokio::time::timeout(Duration::from_secs(10), read).await.expect("the event stream ends");
    }

    /// Reads until a line contains `wanted`, and returns everything up to there.
    pub(crate) async fn until(&mut self, wanted: &str) -> String {
        let read = async {
            while !self.text.contains(wanted) {
                let chunk = self.response.chunk().await.unwrap().expect("the stream stays open");
                self.text.push_str(std::str::from_utf8(&chunk).unwrap());
            }
        };
        tokio::time::timeout(Duration::from_secs(10), read)
            .await
            .unwrap_or_else(|_| panic!("no {wanted}: {}", self.text));
        std::mem::take(&mut self.text)
    }
}

#[actix_web::test]
async fn owners_receive_events_only_for_their_own_streams() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let other = control.user("other").await;
    let admin = control.admin("admin").await;
    let listening = "keystone_control_event_listeners";
    let mut owners = Events::open(control, &scene.owner, "").await;
    let mut others = Events::open(control, &other, "").await;
    let mut admins = Events::open(control, &admin, &format!("?stream={}", scene.stream)).await;
    assert_eq!(control.metric(listening).await, 3.0);
    // An event for the other user's own stream is a marker: all earlier events must have arrived before it.
    let marker = control.stream(&other, "private").await.stream.id;

    let admitted = scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    assert_eq!(scene.node.hook(control, &scene.node.unpublish(&scene.stream, "c1")).await, 0);
    for events in [&mut owners, &mut admins] {
        let text = events.until("event: stream_ended").await;
        for name in ["event: stream_live", "event: session_opened"] {
            assert!(text.contains(name), "{name}: {text}");
        }
        assert!(text.contains(&admitted.session.to_string()));
        assert!(!text.contains("secrets_changed"));
    }
    control.patch(&format!("/v1/streams/{marker}"), Some(&other), serde_json::json!({ "title": "t" })).await.is(200);
    let text = others.until(marker.as_str()).await;
    assert!(!text.contains(scene.stream.as_str()), "{text}");
    drop((owners, others, admins));
    until("they are gone", async || {
        // A closed connection is noticed when something is written to it.
        let body = serde_json::json!({ "title": "u" });
        control.patch(&format!("/v1/streams/{marker}"), Some(&other), body.clone()).await;
        control.patch(&scene.path(""), Some(&scene.owner), body).await;
        (control.metric(listening).await == 0.0).then_some(())
    })
    .await;
    scene.stop().await;
}

#[actix_web::test]
async fn events_require_authentication() {
    let scene = Scene::start("public").await;
    scene.control().get("/v1/events", None).await.is_problem(401, "unauthenticated");
    scene.stop().await;
}

#[actix_web::test]
async fn a_reader_learns_when_events_were_lost() {
    let mut scene = Scene::start("public").await;
    let mut events = Events::open(scene.control(), &scene.owner, "").await;
    scene.test.redis.revive();
    events.until("event: gap").await;
    scene.stop().await;
}

#[actix_web::test]
async fn an_event_stream_ends_with_its_access_token() {
    let test = Test::start().await;
    let control = &test.control;
    let mut ann = control.user("ann").await;
    let mut claims: AccessClaims = control.parts.access.verify(&ann.token.access_token, ACCESS_AUDIENCE).unwrap();
    claims.exp = kit::clock::unix() + 2;
    ann.token.access_token = control.parts.access.sign(&claims).unwrap();
    Events::open(control, &ann, "").await.end().await;
    control.get("/v1/events", Some(&ann)).await.is_problem(401, "access-expired");
    test.stop().await;
}

/// Signing out, disabling or demoting a user stops their events at every control-api. An unexpired access token cannot
/// open a new event stream with the old rights.
#[actix_web::test]
async fn event_streams_end_when_rights_or_sign_ins_change() {
    let test = Test::start().await;
    let other = test.another(&[]).await;
    let control = &test.control;
    let root = control.admin("root").await;
    let eve = control.admin("eve").await;
    let of_eve = format!("/v1/users/{}", eve.token.user.id);
    let mut bystander = Events::open(&other, &root, "").await;
    let logout = |who: &Session| send(signed(control.request(Method::POST, "/v1/auth/logout"), Some(who)));

    let open = Events::open(&other, &eve, "").await;
    logout(&eve).await.is(204);
    open.end().await;
    other.get("/v1/events", Some(&eve)).await.is_problem(401, "unauthenticated");

    // After a demotion, a new event stream has the current rights.
    let eve = control.login(&eve.email).await;
    let open = Events::open(&other, &eve, "").await;
    control.patch(&of_eve, Some(&root), json!({ "role": "user" })).await.is(200);
    open.end().await;
    let mut open = Events::open(&other, &eve, "").await;
    let roots = control.stream(&root, "public").await.stream.id;
    let own = control.stream(&eve, "public").await.stream.id;
    let text = open.until(own.as_str()).await;
    assert!(!text.contains(roots.as_str()), "{text}");

    let there = control.login(&eve.email).await;
    let body = json!({ "current_password": PASSWORD, "password": "another long password" });
    control.post("/v1/auth/password", Some(&there), body).await.is(204);
    open.end().await;
    other.get("/v1/events", Some(&eve)).await.is_problem(401, "unauthenticated");

    let open = Events::open(&other, &there, "").await;
    control.patch(&of_eve, Some(&root), json!({ "disabled": true })).await.is(200);
    open.end().await;
    other.get("/v1/events", Some(&there)).await.is_problem(401, "unauthenticated");

    // Other users' event streams stay open.
    bystander.until(own.as_str()).await;
    other.stop().await;
    test.stop().await;
}

#[actix_web::test]
async fn event_streams_are_limited_per_account() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let mut open = join_all((0..20).map(|_| Events::open(control, &ann, ""))).await;
    let refused = control.get("/v1/events", Some(&ann)).await;
    refused.is_problem(409, "too-many-event-streams");
    assert!(refused.body["detail"].as_str().unwrap().contains("20"), "{refused:?}");
    Events::open(control, &bob, "").await;
    // A closed stream frees its slot once the server has noticed.
    open.pop();
    let stream = control.stream(&ann, "public").await.stream.id;
    until("one more opens", async || {
        control.patch(&format!("/v1/streams/{stream}"), Some(&ann), json!({ "title": "t" })).await;
        let answer = signed(control.request(Method::GET, "/v1/events"), Some(&ann)).send().await.unwrap();
        (answer.status() == 200).then_some(())
    })
    .await;
    test.stop().await;
}
