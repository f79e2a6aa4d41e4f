//! What the checks of publishers' edges make of a recording's gaps and problem.

use super::leases::{batch, merged};
use crate::media::Scene;
use proto::{
    RecordingId, SessionId,
    api::{Recording, RecordingProblem, RecordingState},
};
use serde_json::{Value, json};

/// The recordings run from second 100 to 200 of this clock.
const fn at(second: u64) -> u64 {
    second * 1_000
}

fn hole(video: bool, from: u64, until: u64) -> Value {
    json!({ "video": video, "from_ms": at(from), "until_ms": at(until) })
}

impl Scene {
    async fn report_check(&self, edge: &'static str, changes: Value) {
        let whole = json!({ "stream": self.stream, "session": SessionId::from_bytes([1; 16]), "checked_ms": at(201),
            "audio_ms": at(200), "video_ms": at(200), "segment_ms": at(198), "holes": [], "closed": false });
        let status = json!({ "capacity": 0, "checks": [merged(whole, changes)] });
        self.report_status(edge, status).await;
    }

    /// The recording begins with a preroll of 10 s.
    async fn complete(&self, id: RecordingId) -> Recording {
        let finished = json!([{ "id": id, "duration_ms": 9, "bytes": 9, "gaps": 0, "revision": 0, "dates_ms": [at(90), at(198)] }]);
        self.send_report("edge-2", json!({}), finished).await;
        self.own_recording().await
    }

    /// Makes the recording unfinished again, without any report about it.
    async fn reset_recording(&self) {
        let sql = "DELETE FROM recording_checks; DELETE FROM recording_holes; DELETE FROM events WHERE type LIKE 'recording.%';
                   UPDATE streams SET record = false;
                   UPDATE recordings SET started_at = to_timestamp(100), stopped_at = to_timestamp(200), finished_at = NULL, edge = 'edge-2'";
        self.test.database.run(sql).await;
    }
}

#[actix_web::test]
async fn holes_are_gaps_and_a_missing_track_is_a_problem() {
    let (scene, id) = Scene::recorded("public").await;
    for (check, gaps, problem) in [
        (json!({}), 0, None),
        (json!({ "video_ms": null }), 0, None),
        (json!({ "holes": [hole(true, 120, 123), hole(false, 121, 123), hole(false, 150, 151)] }), 2, None),
        (json!({ "holes": [hole(true, 80, 85), hole(true, 201, 203)] }), 0, None),
        (json!({ "holes": [hole(true, 93, 95)] }), 1, None),
        (json!({ "segment_ms": at(199) }), 1, None),
        (json!({ "video_ms": null, "holes": [hole(true, 100, 200)] }), 1, Some(RecordingProblem::VideoMissing)),
        (json!({ "audio_ms": at(50), "holes": [hole(false, 50, 200)] }), 1, Some(RecordingProblem::AudioMissing)),
    ] {
        scene.reset_recording().await;
        for _repeated in 0..2 {
            scene.report_check("edge-1", check.clone()).await;
        }
        let ready = scene.complete(id).await;
        assert_eq!((ready.state, ready.gaps, ready.problem), (RecordingState::Ready, gaps, problem), "{check}");
        let webhook = format!(
            "events WHERE type = 'recording.ready' AND data -> 'gaps' = '{gaps}' AND coalesce(data -> 'problem', 'null') = '{}'",
            json!(problem)
        );
        assert_eq!(scene.test.database.count(&webhook).await, 1, "{check}");
        assert_eq!(
            scene.test.database.count("recordings WHERE problem IS NULL").await,
            1,
            "version 0.2 reads that column"
        );
    }
    scene.stop().await;
}

#[actix_web::test]
async fn an_edge_that_fails_with_the_only_copy_leaves_a_gap() {
    let (scene, id) = Scene::recorded("public").await;
    for (publishers_edge, closed, gaps) in [("edge-2", false, 1), ("edge-2", true, 0), ("edge-1", false, 0)] {
        scene.reset_recording().await;
        scene.report_check(publishers_edge, json!({ "checked_ms": at(150), "closed": closed })).await;
        assert_eq!(scene.complete(id).await.gaps, gaps, "{publishers_edge}, closed: {closed}");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn two_edges_that_fail_together_leave_a_gap() {
    let (scene, id) = Scene::recorded("public").await;
    for (outlived_seconds, gaps) in [(1, 1), (30, 0)] {
        scene.reset_recording().await;
        scene.report_status("edge-2", json!({})).await;
        scene.report_check("edge-1", json!({ "checked_ms": at(150) })).await;
        let fail = format!(
            "UPDATE recording_checks SET reported_at = now() - interval '60 s' - interval '{outlived_seconds} s';
             UPDATE recordings SET edge = 'edge-9', lease_until = now() - interval '54 s'"
        );
        scene.test.database.run(&fail).await;
        scene.report_status("edge-2", json!({})).await;
        assert_eq!(scene.complete(id).await.gaps, gaps, "the recording's edge ran {outlived_seconds} s longer");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_recording_is_not_completed_before_its_check_has_passed_the_stop() {
    let (scene, id) = Scene::recorded("public").await;
    scene.report_status("edge-2", batch(id, json!({}))).await;
    scene.stop_recording(id).await;
    for (checked_ms, state) in [(at(1), RecordingState::Saving), (kit::clock::unix_ms() + 5_000, RecordingState::Ready)]
    {
        scene.report_check("edge-1", json!({ "checked_ms": checked_ms })).await;
        let hold = &scene.report_status("edge-2", json!({})).await["work"][0]["details"]["hold"];
        assert_eq!(hold, state == RecordingState::Saving);
        assert_eq!(scene.complete(id).await.state, state);
    }
    scene.stop().await;
}
