//! Recordings that start late or have no edge.

use super::leases::batch;
use crate::{edge::new_session, media::Scene};
use proto::{
    SessionId,
    api::{GapReason, Timeline},
    session::Role,
};
use serde_json::{Value, json};

impl Scene {
    /// A recorded stream that was last changed an hour ago, and then by `change`.
    async fn unchanged_except(change: &str) -> Self {
        let scene = Self::start("public").await;
        let sql = format!("UPDATE streams SET record = true, updated_at = now() - interval '1 hour'; {change}");
        scene.test.database.run(&sql).await;
        scene
    }

    /// Hands in the hook of a publisher that was admitted a minute ago, and returns that time.
    async fn replay_publisher(&self, session: SessionId) -> u64 {
        let at_ms = kit::clock::unix_ms() - 60_000;
        let terms = (1, Role::Publish, kit::clock::unix() + 30);
        let ticket =
            self.edge.ticket_by(self.control(), &self.stream, session, &self.node, terms, Some(self.key.clone()));
        self.node.connect("pub", self.stream.as_str(), true, 1);
        let entry =
            json!({ "node": self.node.name, "body": self.node.publish(&ticket, "pub").to_string(), "at_ms": at_ms });
        self.edge.post(self.control(), "/internal/v1/journal", &json!({ "entries": [entry] })).await.is(204);
        at_ms
    }

    async fn report_start(&self, session: SessionId, is_only_copy: bool) -> Value {
        let held = json!([{ "stream": self.stream, "session": session, "is_only_copy": is_only_copy }]);
        self.report_status("edge-3", json!({ "held": held })).await
    }
}

#[actix_web::test]
async fn a_broadcast_that_began_in_an_outage_is_recorded_from_its_start_by_the_edge_that_has_it() {
    let scene = Scene::unchanged_except("").await;
    let session = new_session();
    assert_eq!(scene.report_start(session, true).await["awaited"], json!([session]));
    let at_ms = scene.replay_publisher(session).await;
    assert_eq!(scene.report_status("edge-2", json!({})).await["work"][0]["turn"], 1);
    let young = scene.report_start(session, false).await;
    assert_eq!((&young["work"], &young["awaited"]), (&json!([]), &Value::Null));

    let response = scene.report_start(session, true).await;
    let details = &response["work"][0]["details"];
    assert_eq!((&details["started_ms"], &details["bounds"]["not_before_ms"]), (&json!(at_ms), &json!(0)));
    assert!(response["awaited"].is_null() && !scene.own_recording().await.private);
    scene.stop().await;
}

#[actix_web::test]
async fn a_late_recording_opens_nothing_that_may_have_been_private_or_a_rehearsal() {
    for (change, expected) in [
        ("rehearsal = true", None),
        ("record = false", None),
        ("updated_at = now()", Some("not_before_ms > time_to_ms(s.updated_at) AND started_at < s.updated_at")),
        ("private_media_at = now() - interval '70 seconds'", Some("private")),
    ] {
        let scene = Scene::unchanged_except(&format!("UPDATE streams SET {change}")).await;
        let session = new_session();
        assert_eq!(scene.report_start(session, true).await["awaited"].is_null(), expected.is_none(), "{change}");
        scene.replay_publisher(session).await;
        let matching = format!("recordings, streams s WHERE {}", expected.unwrap_or("true"));
        assert_eq!(scene.test.database.count(&matching).await > 0, expected.is_some(), "{change}");
        scene.stop().await;
    }
}

#[actix_web::test]
async fn a_missing_start_is_a_gap_of_the_timeline() {
    let scene = Scene::unchanged_except("").await;
    let at_ms = scene.replay_publisher(new_session()).await;
    let span =
        json!({ "recording": scene.own_recording().await.id, "from_ms": at_ms + 36_000, "until_ms": at_ms + 60_000 });
    scene.report_status("edge-2", json!({ "spans": [span] })).await;
    let timeline: Timeline = scene.control().get(&scene.path("/timeline"), Some(&scene.owner)).await.is(200).read();
    let gaps = Vec::from_iter(timeline.gaps.iter().map(|gap| (gap.reason, (gap.to - gap.from).whole_seconds())));
    assert_eq!(gaps, [(GapReason::Missing, 35)]);
    scene.stop().await;
}

#[actix_web::test]
async fn any_stream_that_should_be_recorded_and_is_not_is_a_problem() {
    let (scene, id) = Scene::recorded("public").await;
    let root = scene.control().admin("root").await;
    let problem = async || {
        let listed = scene.control().get("/v1/problems", Some(&root)).await.is(200).body;
        let found = listed["items"].as_array().unwrap().iter().find(|problem| problem["code"] == "not_recording");
        found.map(|problem| problem["detail"].as_str().unwrap().to_owned())
    };
    let age = "UPDATE claims SET since = now() - interval '7 seconds'; UPDATE recordings SET started_at = now() - interval '7 seconds'";
    scene.test.database.run(age).await;
    assert!(problem().await.unwrap().ends_with("no edge has taken its recording"));
    scene.report_status("edge-2", json!({})).await;
    assert_eq!(problem().await, None);
    scene.report_status("edge-2", batch(id, json!({ "disk_full": true }))).await;
    assert!(problem().await.unwrap().ends_with("the disk is full"));
    scene.stop_recording(id).await;
    assert_eq!(problem().await, None, "its owner has stopped it");
    scene.stop().await;
}
