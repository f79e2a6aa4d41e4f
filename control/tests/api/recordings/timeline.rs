//! What the timeline lists, and for whom.

use super::leases::batch;
use crate::{helpers::Session, media::Scene};
use proto::api::{GapReason, Timeline};
use serde_json::json;

impl Scene {
    async fn timeline(&self, query: &str, who: Option<&Session>) -> Timeline {
        self.control().get(&self.path(&format!("/timeline?{query}")), who).await.is(200).read()
    }
}

#[actix_web::test]
async fn days_with_a_change_of_daylight_saving_time_have_23_and_25_hours() {
    let scene = Scene::with_history(300 * 24).await;
    let shift = "UPDATE recordings SET stopped_at = timestamptz '2025-12-01Z' - title::int * interval '1 hour',
                     started_at = timestamptz '2025-12-01Z' - (title::int + 1) * interval '1 hour'";
    scene.test.database.run(shift).await;
    for (query, hours) in [
        ("from=2025-03-30T00:00+01:00&to=2025-03-31T00:00+02:00", 23),
        ("from=2025-10-26T00:00%2B02:00&to=2025-10-27T00:00%2B01:00", 25),
        ("from=2025-10-26T00:00:00+0200&to=2025-10-27%2000:00:00%2B01", 25),
        ("from=2025-10-26T02:00+02:00&to=2025-10-26T02:00+01:00", 1),
        ("from=2020-01-01&to=2020-01-02", 0),
    ] {
        let timeline = scene.timeline(query, Some(&scene.owner)).await;
        assert_eq!((timeline.spans.len(), timeline.gaps), (hours, vec![]), "{query}");
        assert_eq!(timeline.oldest.unwrap().date().to_string(), "2025-02-04");
    }
    let get = async |query: &str| scene.control().get(&scene.path(&format!("/timeline?{query}")), None).await;
    get("from=2025-01-01&to=2025-03-01").await.is_problem(422, "range-too-long");
    get("from=2025-01-02&to=2025-01-01").await.is_problem(400, "bad-request");
    assert!(get("from=2025-10-26T02:30").await.body["detail"].as_str().unwrap().contains("with its zone"));
    scene.stop().await;
}

#[actix_web::test]
async fn each_recording_keeps_its_own_rights() {
    let scene = Scene::with_history(5).await;
    let hide = "UPDATE recordings SET private = title = '4', draft = title = '2', trim_to_ms = CASE WHEN title = '0' THEN 60000 END";
    scene.test.database.run(hide).await;
    let minutes =
        |timeline: &Timeline| Vec::from_iter(timeline.spans.iter().map(|span| (span.to - span.from).whole_minutes()));
    assert_eq!(minutes(&scene.timeline("", Some(&scene.owner)).await), [60; 5]);
    let public = scene.timeline("", None).await;
    assert_eq!((minutes(&public), public.oldest, public.gaps), (vec![60, 60, 1], Some(public.spans[0].from), vec![]));
    scene.control().patch(&scene.path(""), Some(&scene.owner), json!({ "visibility": "private" })).await.is(200);
    scene.control().get(&scene.path("/timeline"), None).await.is_problem(404, "stream-not-found");
    scene.stop().await;
}

#[actix_web::test]
async fn every_gap_has_a_reason() {
    let (scene, id) = Scene::recorded("public").await;
    scene.test.database.run("UPDATE broadcasts SET started_at = now() - interval '65 s'").await;
    let now_ms = kit::clock::unix_ms();
    let span = |ago: u64| json!({ "recording": id, "from_ms": now_ms - ago * 1_000, "until_ms": now_ms - ago * 1_000 + 10_000 });
    scene.report_status("edge-2", json!({ "spans": ([90, 60, 55, 30].map(span)) })).await;
    scene.report_status("edge-2", batch(id, json!({ "disk_full": true }))).await;
    let timeline = scene.timeline("", Some(&scene.owner)).await;
    let reasons = Vec::from_iter(timeline.gaps.iter().map(|gap| gap.reason));
    assert_eq!(reasons, [GapReason::Offline, GapReason::Missing, GapReason::DiskFull]);
    assert_eq!((timeline.spans.len(), timeline.oldest), (3, scene.own_recording().await.media_from));
    scene.stop().await;
}
