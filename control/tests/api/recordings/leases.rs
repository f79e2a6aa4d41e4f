//! What edges are assigned, and what their reports do to a recording.

use crate::{edge::Edge, media::Scene};
use proto::{
    RecordingId,
    api::{RecordingProblem, RecordingState},
    internal::RecorderStatus,
};
use serde_json::{Value, json};

pub(super) fn merged(mut base: Value, changes: Value) -> Value {
    base.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    base
}

/// A status with one batch.
pub(super) fn batch(id: RecordingId, changes: Value) -> Value {
    let report = json!({ "recording": id, "batch": 1, "bytes": 500, "backlog": 0, "captured_epoch": 0,
        "disk_full": false, "late": false, "closed": false });
    json!({ "batches": [merged(report, changes)] })
}

impl Scene {
    pub(super) async fn send_report(&self, edge: &'static str, status: Value, finished: Value) -> Value {
        let usual = RecorderStatus {
            capacity: 200,
            delete_room: 16,
            marker: Some("shared".into()),
            ..RecorderStatus::default()
        };
        let status = merged(json!(usual), status);
        let body = json!({ "edge": edge, "room": 4, "status": status, "finished": finished });
        Edge::named(edge).work(self.control(), "recordings", &body).await.is(200).body
    }

    pub(super) async fn report_status(&self, edge: &'static str, status: Value) -> Value {
        self.send_report(edge, status, json!([])).await
    }

    async fn report_finished(&self, edge: &'static str, id: RecordingId, duration_ms: u64, revision: u64) {
        let finished = json!([{ "id": id, "duration_ms": duration_ms, "bytes": 9, "gaps": 0, "revision": revision }]);
        self.send_report(edge, json!({}), finished).await;
    }

    pub(super) async fn stop_recording(&self, id: RecordingId) {
        self.control().post(&self.path(&format!("/recordings/{id}:stop")), Some(&self.owner), json!({})).await.is(200);
    }
}

#[actix_web::test]
async fn deletions_never_delay_a_recording() {
    let (scene, id) = Scene::recorded("public").await;
    let old = "INSERT INTO recordings (stream_id, title, started_at, stopped_at, deleted_at)
               SELECT id, title, now() - interval '1 day', now(), now() FROM streams, generate_series(1, 200)";
    scene.test.database.run(old).await;
    let response = scene.report_status("edge-2", json!({})).await;
    let (deletions, others): (Vec<_>, Vec<_>) =
        response["work"].as_array().unwrap().iter().partition(|work| work["task"] == "delete");
    assert_eq!((deletions.len(), others.len(), &others[0]["id"]), (16, 1, &json!(id)));
    scene.stop().await;
}

#[actix_web::test]
async fn a_recording_waits_for_a_spool_then_fails_and_recovers_when_the_spool_returns() {
    let (scene, id) = Scene::recorded("public").await;
    scene.report_status("edge-2", batch(id, json!({ "backlog": 5 }))).await;
    assert_eq!(scene.own_recording().await.bytes, 500);
    scene.report_status("edge-2", json!({ "leaving": true })).await;
    scene.stop_recording(id).await;
    let held = async || scene.report_status("edge-3", json!({})).await["work"][0]["details"]["hold"].clone();
    assert_eq!(held().await, true);
    scene.test.database.run("UPDATE recording_batches SET reported_at = now() - interval '11 minutes'").await;
    assert_eq!(held().await, false);
    scene.report_finished("edge-3", id, 0, 0).await;
    let failed = scene.own_recording().await;
    assert_eq!(
        (failed.state, failed.problem, failed.gaps),
        (RecordingState::Failed, Some(RecordingProblem::SegmentsLost), 1)
    );
    assert!(scene.recordings().await.is_empty(), "viewers do not see it");

    for _repeated in 0..2 {
        let response = scene.report_status("edge-4", batch(id, json!({ "late": true, "closed": true }))).await;
        assert_eq!(response["work"][0]["details"]["revision"], 1);
    }
    scene.report_finished("edge-4", id, 2_000, 0).await;
    assert_eq!(scene.own_recording().await.state, RecordingState::Saving, "that playlist lacks the late segments");
    scene.report_finished("edge-4", id, 10_000, 1).await;
    let ready = scene.own_recording().await;
    assert_eq!((ready.state, ready.problem, ready.gaps), (RecordingState::Ready, None, 0));
    let events = "DO $$ BEGIN ASSERT ARRAY(SELECT type FROM events WHERE type LIKE 'recording.%' ORDER BY seq)
                  = '{recording.failed,recording.ready}'; END $$";
    scene.test.database.run(events).await;
    scene.stop().await;
}

#[actix_web::test]
async fn an_end_that_no_edge_captured_is_a_gap() {
    for (captured_epoch, gaps) in [(0, 1), (1, 0)] {
        let (scene, id) = Scene::recorded("public").await;
        scene.ends("pub").await;
        scene.stop_recording(id).await;
        let response = scene.report_status("edge-2", json!({})).await;
        assert_eq!(response["work"][0]["details"]["ended"]["placement"]["node"], scene.node.name);
        scene.report_status("edge-2", batch(id, json!({ "captured_epoch": captured_epoch }))).await;
        scene.report_finished("edge-2", id, 10_000, 0).await;
        assert_eq!(scene.own_recording().await.gaps, gaps);
        scene.stop().await;
    }
}

#[actix_web::test]
async fn a_full_disk_stops_a_recording_and_a_deletion_waits_for_its_uploads_to_end() {
    let (scene, id) = Scene::recorded("public").await;
    assert_eq!(
        scene.report_status("edge-2", batch(id, json!({ "disk_full": true }))).await["work"][0]["task"],
        "finish"
    );
    assert_eq!(scene.own_recording().await.problem, Some(RecordingProblem::DiskFull));
    scene.control().delete(&scene.path(&format!("/recordings/{id}")), Some(&scene.owner)).await.is(204);
    for closed in [false, true] {
        let response = scene.report_status("edge-2", batch(id, json!({ "closed": closed }))).await;
        assert_eq!((&response["discard"], &response["work"][0]["details"]["hold"]), (&json!([id]), &json!(!closed)));
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_late_spool_is_discarded_if_its_recording_was_deleted_but_not_if_it_is_unknown() {
    let (scene, id) = Scene::recorded("public").await;
    let discard = async |id| scene.report_status("edge-2", batch(id, json!({ "backlog": 5 }))).await["discard"].clone();
    assert_eq!(discard(proto::RecordingId::from_bytes([9; 16])).await, json!([]));
    assert_eq!(discard(id).await, json!([]));
    scene.control().delete(&scene.path(&format!("/recordings/{id}")), Some(&scene.owner)).await.is(204);
    control::store::pg::recordings::forget(&scene.control().parts.ports.pg, &[id]).await.unwrap();
    assert_eq!(scene.test.database.count("recordings").await, 0);
    assert_eq!(discard(id).await, json!([id]));
    scene.stop().await;
}

#[actix_web::test]
async fn an_edge_with_another_store_gets_no_work_until_an_operator_adopts_it() {
    let (scene, id) = Scene::recorded("public").await;
    let admin = scene.control().admin("root").await;
    scene.report_status("edge-2", json!({ "leaving": true })).await;
    let separate = async || scene.report_status("edge-3", json!({ "marker": "separate", "free_bytes": 7 })).await;
    assert_eq!(separate().await, json!({ "work": [], "discard": [], "marker": "shared", "wrong_store": true }));
    let listed = scene.control().get("/v1/recordings/storage", Some(&admin)).await.is(200).body;
    assert_eq!(
        listed["edges"],
        json!([{ "edge": "edge-3", "problem": "store_not_shared", "segments_waiting": 0, "free_bytes": 7 }])
    );
    assert_eq!(separate().await["wrong_store"], true, "it may only have started before its store was mounted");

    let adopt =
        async |edge| scene.control().post("/v1/recordings/storage:adopt", Some(&admin), json!({ "edge": edge })).await;
    adopt("edge-9").await.is_problem(404, "edge-not-found");
    adopt("edge-3").await.is(204);
    assert_eq!(scene.test.database.count("audit_log WHERE action = 'edge.adopt_store'").await, 1);
    assert_eq!(scene.report_status("edge-4", json!({})).await["wrong_store"], true);
    assert_eq!(separate().await["work"][0]["id"], json!(id));
    scene.stop().await;
}

#[actix_web::test]
async fn an_edge_whose_mount_is_away_spools_what_no_other_edge_takes_and_deletes_nothing() {
    let (scene, id) = Scene::recorded("public").await;
    scene.report_status("edge-2", json!({ "leaving": true })).await;
    let waiting = "UPDATE recordings SET started_at = now() - interval '3 seconds';
                   INSERT INTO recordings (stream_id, title, stopped_at, deleted_at) SELECT id, title, now(), now() - interval '1 day' FROM streams";
    scene.test.database.run(waiting).await;
    let response = scene.report_status("edge-3", json!({ "marker": "bare", "awaits_mount": true })).await;
    let taken = Vec::from_iter(response["work"].as_array().unwrap().iter().map(|work| &work["id"]));
    assert_eq!(taken, [&json!(id)]);
    scene.stop().await;
}
