//! The reconnect window: what continues when an encoder is lost, and what ends it.

mod credentials;
mod ending;
mod standby;
mod views;

use super::{
    edge::{Admitted, Edge, new_session},
    events::Events,
    helpers::{Test, TestResponse, until},
    media::{Node, Scene},
};
use cluster::claims::reconnect::waits;
use proto::{
    SessionId,
    internal::Reservation,
    session::{EndReason, Protocol, Role},
};
use serde_json::{Value, json};

fn merged(mut body: Value, fields: &Value) -> Value {
    body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    body
}

fn other_credential() -> Value {
    json!({ "by": "token", "jti": proto::TokenId::from_bytes([1; 16]) })
}

impl Scene {
    async fn reserve_with(&self, session: SessionId, fields: Value) -> TestResponse {
        let body = merged(self.edge.reservation(&self.stream, session, &self.node, &self.key, false), &fields);
        self.edge.post(self.control(), "/internal/v1/claims", &body).await
    }

    async fn live_with(&self, client: &str, session: SessionId, fields: Value) -> Admitted {
        let Reservation { epoch, .. } = self.reserve_with(session, fields).await.is(200).read();
        let admitted = self.edge.ticket(self.control(), &self.stream, session, &self.node, epoch, Role::Publish);
        assert_eq!(self.node.hook(self.control(), &self.node.publish(&admitted, client)).await, 0);
        self.node.connect(client, self.stream.as_str(), true, 1);
        admitted
    }

    async fn ending(&self, session: SessionId, reason: &str) -> TestResponse {
        self.edge
            .post(self.control(), "/internal/v1/sessions:ending", &json!({ "id": session, "reason": reason }))
            .await
    }

    async fn unpublish(&self, client: &str) {
        self.node.disconnect(client);
        assert_eq!(self.node.hook(self.control(), &self.node.unpublish(&self.stream, client)).await, 0);
    }

    async fn silence(&self, session: SessionId, silent_ms: Option<u32>) {
        let report = json!({ "stream": self.stream, "session": session, "silent_ms": silent_ms });
        self.edge.post(self.control(), "/internal/v1/publishers:silence", &report).await.is(204);
    }

    async fn show(&self, rest: &str) -> Value {
        self.control().get(&self.path(rest), Some(&self.owner)).await.is(200).body
    }

    async fn end_broadcast(&self) {
        self.control().post(&self.path(":end"), Some(&self.owner), json!({})).await.is(204);
    }

    /// The stream's webhook events in order, each with its active encoder and reason.
    async fn webhook_events(&self) -> Vec<String> {
        let sql = "SELECT concat_ws(' ', substr(type, 8), data ->> 'active_encoder', data ->> 'reason') FROM events
                   WHERE type LIKE 'stream.%' ORDER BY seq";
        self.test.database.client().await.query(sql, &[]).await.unwrap().iter().map(|row| row.get(0)).collect()
    }

    /// Moves the end of every reconnect window to now, and waits for its broadcast to end.
    pub(crate) async fn expire_window(&self) {
        let database = &self.test.database;
        database.run("UPDATE broadcasts SET reconnect_until = now() WHERE reconnect_until > now()").await;
        until("the broadcast ends", async || (database.count("broadcasts WHERE interrupted").await == 0).then_some(()))
            .await;
    }

    async fn with_outputs() -> Self {
        let scene = Self::start("public").await;
        scene.test.database.run("UPDATE streams SET record = true").await;
        let output = json!({ "name": "Restream", "url": "rtmp://live.example.com/app", "stream_key": "key" });
        scene.control().post(&scene.path("/outputs"), Some(&scene.owner), output).await.is(201);
        scene
    }

    /// Whether the restream is assigned, and whether the recording runs.
    async fn outputs_run(&self) -> (bool, bool) {
        self.test.database.run("UPDATE recordings SET started_at = now() - interval '1 minute'").await;
        control::store::pg::recordings::stop_ended(&self.control().parts.ports.pg).await.unwrap();
        let request = json!({ "edge": "edge-2", "room": 1, "leaving": false });
        let work = Edge::named("edge-2").work(self.control(), "outputs", &request).await.is(200).body;
        (work != json!([]), self.test.database.count("recordings WHERE stopped_at IS NULL").await == 1)
    }
}

#[actix_web::test]
async fn a_lost_encoder_resumes_its_broadcast_recording_and_restream() {
    let scene = Scene::with_outputs().await;
    let mut session = scene.live("c0").await.session;
    let since = scene.show("").await["live"]["since"].clone();
    assert_eq!(scene.outputs_run().await, (true, true));
    // An edge that crashes gives no reason.
    for (n, reason) in [Some("connection_lost"), Some("stream_moved"), None].into_iter().enumerate() {
        if let Some(reason) = reason {
            scene.ending(session, reason).await.is(204);
        }
        scene.unpublish(&format!("c{n}")).await;
        let shown: proto::api::Stream = scene.control().get(&scene.path(""), None).await.is(200).read();
        let window = shown.reconnecting.unwrap();
        assert_eq!((window.until - window.since).whole_seconds(), 20);
        assert!(shown.live.is_none() && shown.ended.is_none(), "{shown:?}");
        assert_eq!(scene.show("/broadcasts").await["items"][0].get("ended_at"), None);
        assert_eq!(scene.outputs_run().await, (true, true));
        session = scene.live(&format!("c{}", n + 1)).await.session;
    }
    let shown = scene.show("").await;
    assert_eq!((&shown["live"]["since"], shown.get("reconnecting")), (&since, None));
    let history = scene.show("/broadcasts").await;
    assert_eq!((&history["items"][0]["session"], history["items"].get(1)), (&json!(session), None));
    assert_eq!(scene.test.database.count("recordings").await, 1);
    assert_eq!(scene.webhook_events().await, ["live"]);
    scene.stop().await;
}

#[actix_web::test]
async fn the_broadcast_and_its_viewers_survive_a_lost_node() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let edge = Edge::named("edge-2");
    let viewer = new_session();
    scene.live("c1").await;
    let opened = json!({ "edge": edge.id(), "opened": [super::edge_sessions::viewer(&scene, viewer)] });
    edge.post(control, "/internal/v1/sessions", &opened).await.is(200);
    let second = Node::second(control).await;
    control.parts.jobs.claims.end_instance(&scene.node.id(), &scene.node.service()).await.unwrap();
    let returned = edge.admit(control, &scene.stream, &second, &scene.key).await;
    assert_eq!(second.hook(control, &second.publish(&returned, "c2")).await, 0);
    assert_eq!(scene.show("").await["live"]["viewers"], 1);
    assert_eq!(scene.webhook_events().await, ["live"]);
    scene.stop().await;
}

#[actix_web::test]
async fn an_expired_window_ends_the_broadcast_at_the_time_of_the_loss() {
    let scene = Scene::with_outputs().await;
    let mut events = Events::open(scene.control(), &scene.owner, "").await;
    scene.ending(scene.live("c1").await.session, "connection_lost").await.is(204);
    assert_eq!(scene.outputs_run().await, (true, true));
    scene.unpublish("c1").await;
    events.until("\"reconnect_ms\":20000").await;
    let lost_at = scene.show("").await["reconnecting"]["since"].clone();
    scene.expire_window().await;
    events.until("\"reconnect_ms\":0").await;
    assert_eq!(scene.show("").await["ended"], json!({ "at": lost_at, "reason": "connection_lost" }));
    assert_eq!(scene.outputs_run().await, (false, false));
    scene.live("c2").await;
    assert_eq!(scene.webhook_events().await, ["live", "ended connection_lost", "live"]);
    scene.stop().await;
}

#[actix_web::test]
async fn an_encoder_that_is_lost_before_its_edge_has_opened_the_session_ends_as_lost() {
    let scene = Scene::start("public").await;
    // A standby keeps its session for its next attempt, which a late release must not affect.
    for (client, hook_first, epochs_ago, reason) in
        [("c1", false, 0, "connection_lost"), ("c2", true, 0, "connection_lost"), ("c3", false, 1, "reconciled")]
    {
        let Admitted { session, epoch, .. } = scene.live(client).await;
        if hook_first {
            scene.unpublish(client).await;
        }
        let release = json!({ "stream": scene.stream, "session": session, "epoch": epoch - epochs_ago });
        scene.edge.post(scene.control(), "/internal/v1/claims:release", &release).await.is(204);
        if !hook_first {
            scene.unpublish(client).await;
        }
        scene.expire_window().await;
        assert_eq!(scene.show("").await["ended"]["reason"], reason, "{client}");
        assert_eq!(scene.webhook_events().await.pop(), Some(format!("ended {reason}")), "{client}");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_clean_stop_ends_the_broadcast_and_only_whip_ends_the_outputs() {
    let scene = Scene::with_outputs().await;
    for (protocol, hook_first) in [("rtmp", false), ("webrtc", false), ("srt", true), ("webrtc", true)] {
        let client = &format!("{protocol}{hook_first}");
        let session = scene.live_with(client, new_session(), json!({ "protocol": protocol })).await.session;
        assert_eq!(scene.outputs_run().await, (true, true));
        if hook_first {
            scene.unpublish(client).await;
        }
        scene.ending(session, "client_left").await;
        scene.unpublish(client).await;
        assert_eq!(scene.show("").await["ended"]["reason"], "client_left", "{client}");
        let waiting = protocol != "webrtc";
        assert_eq!(scene.outputs_run().await, (waiting, waiting), "{client}");
    }
    assert_eq!(scene.webhook_events().await, ["live", "ended client_left"].repeat(4));
    scene.stop().await;
}

#[actix_web::test]
async fn ending_kicking_or_revoking_closes_the_window() {
    let scene = Scene::with_outputs().await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    for (action, reason) in [("end", "kicked"), ("kick", "kicked"), ("rotate", "revoked"), ("delete", "revoked")] {
        let session = scene.live(action).await.session;
        assert_eq!(scene.outputs_run().await, (true, true));
        scene.unpublish(action).await;
        match action {
            "end" => control.post(&scene.path(":end"), owner, json!({})).await.is(204),
            "kick" => control.delete(&format!("/v1/sessions/{session}"), owner).await.is(204),
            "rotate" => control.post(&scene.path(":rotate-key"), owner, json!({})).await.is(200),
            _ => control.delete(&scene.path(""), owner).await.is(204),
        };
        assert_eq!(scene.webhook_events().await.pop(), Some(format!("ended {reason}")), "{action}");
        assert_eq!(scene.outputs_run().await, (false, false), "{action}");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn the_same_credential_replaces_a_publisher_after_two_seconds_of_silence() {
    let scene = Scene::start("public").await;
    let frozen = scene.live("c1").await.session;
    scene.silence(frozen, Some(2_000)).await;
    assert_eq!(scene.show("").await["live"]["stalled"], true);
    scene.reserve_with(new_session(), json!({ "credential": other_credential() })).await.is_problem(409, "stream-busy");
    scene.silence(frozen, None).await;
    scene.reserve_with(new_session(), json!({})).await.is_problem(409, "stream-busy");
    scene.silence(frozen, Some(2_000)).await;
    scene.live("c2").await;
    assert_eq!(scene.node.kicked(), ["c1"]);
    // Late reports about the replaced session change nothing.
    scene.silence(frozen, Some(9_000)).await;
    scene.ending(frozen, "client_left").await.is(409);
    assert_eq!(scene.show("").await["live"].as_object().unwrap().get("stalled"), None);
    assert_eq!(scene.webhook_events().await, ["live"]);
    scene.stop().await;
}

#[actix_web::test]
async fn silence_reports_count_while_a_publisher_is_without_its_claim() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let publisher = scene.live("c1").await;
    let stalled = async || scene.show("").await["live"].as_object().unwrap().contains_key("stalled");
    for silent_ms in [Some(2_000), None, Some(2_000)] {
        scene.unpublish("c1").await;
        scene.silence(publisher.session, silent_ms).await;
        assert_eq!(node.hook(control, &node.publish(&publisher, "c1")).await, 0);
        node.connect("c1", scene.stream.as_str(), true, 1);
        assert_eq!(stalled().await, silent_ms.is_some());
    }

    // Its successor never connects. The publisher resumes, and fails over through a control-api that cannot reach PostgreSQL.
    let successor = new_session();
    let Reservation { epoch, .. } = scene.reserve_with(successor, json!({})).await.is(200).read();
    scene.silence(publisher.session, None).await;
    let release = json!({ "stream": scene.stream, "session": successor, "epoch": epoch });
    scene.edge.post(control, "/internal/v1/claims:release", &release).await.is(204);
    let moved = scene.edge.ticket(control, &scene.stream, publisher.session, node, epoch + 1, Role::Publish);
    node.connect("c2", scene.stream.as_str(), true, 1);
    let at_ms = kit::clock::unix_ms();
    let entry = json!({ "node": node.name, "body": node.publish(&moved, "c2").to_string(), "at_ms": at_ms });
    scene.edge.post(control, "/internal/v1/journal", &json!({ "entries": [entry] })).await.is(204);
    assert_eq!(scene.show("").await["live"]["session"], json!(publisher.session));
    assert!(!stalled().await);
    scene.reserve_with(new_session(), json!({})).await.is_problem(409, "stream-busy");
    scene.stop().await;
}

#[actix_web::test]
async fn a_window_of_zero_ends_a_lost_broadcast_at_once() {
    let scene = Scene::start("public").await;
    let other = scene.test.another(&[("RECONNECT_WINDOW_SECONDS", "0")]).await;
    scene.live("c1").await;
    scene.node.hook(&other, &scene.node.unpublish(&scene.stream, "c1")).await;
    assert_eq!(scene.webhook_events().await, ["live", "ended reconciled"]);
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_publisher_that_bypasses_the_edges_starts_a_new_broadcast() {
    let scene = Scene::start("public").await;
    scene.silence(scene.live("c1").await.session, Some(2_000)).await;
    let param = format!("?token={}", scene.made.stream_key);
    let direct = scene.node.body("on_publish", "rtmp", "c2", scene.stream.as_str(), &param);
    assert_eq!(scene.node.hook(scene.control(), &direct).await, 0);
    assert_eq!(scene.webhook_events().await, ["live", "ended connection_lost", "live"]);
    scene.stop().await;
}

#[actix_web::test]
async fn replaying_the_hooks_of_earlier_encoders_changes_nothing() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let mut entries = Vec::new();
    let entry = |hook: Value| json!({ "node": node.name, "body": hook.to_string(), "at_ms": kit::clock::unix_ms() });
    for client in ["c1", "c2"] {
        entries.push(entry(node.publish(&scene.live(client).await, client)));
        scene.unpublish(client).await;
    }
    let last = scene.edge.ticket(control, &scene.stream, new_session(), node, 3, Role::Publish);
    node.connect("c3", scene.stream.as_str(), true, 1);
    entries.push(entry(node.publish(&last, "c3")));
    for _ in 0..2 {
        scene.edge.post(control, "/internal/v1/journal", &json!({ "entries": entries })).await.is(204);
        assert_eq!(scene.show("").await["live"]["session"], json!(last.session));
    }
    assert_eq!(scene.webhook_events().await, ["live"]);
    scene.stop().await;
}

#[actix_web::test]
async fn the_database_applies_the_same_rule_as_the_simulation() {
    let test = Test::start().await;
    let client = test.database.client().await;
    for reason in EndReason::ALL {
        for (protocol, successor) in
            Protocol::ALL.into_iter().flat_map(|protocol| [(protocol, false), (protocol, true)])
        {
            let sql = format!("SELECT reconnect_waits('{}', '{}', {successor})", reason.as_str(), protocol.as_str());
            let stored: String = client.query_one(&sql, &[]).await.unwrap().get(0);
            assert_eq!(stored, waits(reason, protocol, successor).as_str(), "{sql}");
        }
    }
    test.stop().await;
}
