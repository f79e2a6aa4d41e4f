//! Rollovers, and recordings that start and resume by themselves.

use super::leases::batch;
use crate::{helpers::until, media::Scene};
use proto::{
    RecordingId,
    api::{Recording, RecordingState},
};
use serde_json::{Value, json};

impl Scene {
    /// Has `edge-2` take the running recording and ask for a rollover now.
    async fn roll_over(&self) -> Recording {
        let id = self.own_recording().await.id;
        self.report_status("edge-2", json!({})).await;
        self.report_status("edge-2", batch(id, json!({ "cut_ms": kit::clock::unix_ms() }))).await;
        let next = self.own_recording().await;
        assert_ne!(next.id, id);
        next
    }

    async fn details(&self, id: RecordingId) -> Value {
        let response = self.report_status("edge-2", json!({})).await;
        response["work"].as_array().unwrap().iter().find(|work| work["id"] == json!(id)).unwrap()["details"].clone()
    }

    async fn running(&self) -> i64 {
        self.test.database.count("recordings WHERE stopped_at IS NULL").await
    }

    /// Whether recording runs again once the backoff is over and the edge has reported this status.
    async fn resumes(&self, status: Value) -> bool {
        self.report_status("edge-2", status).await;
        self.test.database.run("UPDATE recording_pauses SET started_at = started_at - interval '1 minute'").await;
        control::jobs::recordings::maintain(&self.control().parts.jobs).await.unwrap();
        self.running().await == 1
    }
}

#[actix_web::test]
async fn only_the_lease_holder_rolls_over_and_only_once() {
    let (scene, first) = Scene::recorded("public").await;
    let period =
        |details: Value| details["bounds"]["rollover_ms"].as_i64().unwrap() - details["started_ms"].as_i64().unwrap();
    assert!(period(scene.details(first).await).abs_diff(43_200_000) <= 1);
    let source = "INSERT INTO sources (id, stream_id, credential, server, address, recordings, repeats, mode, backup)
                  SELECT gen_random_uuid(), id, 'c', 's', 'a', '{}', false, 'always', false FROM streams";
    scene.test.database.run(source).await;
    let cut_ms = kit::clock::unix_ms();
    for (edge, cut_ms, count) in
        [("edge-3", cut_ms, 1), ("edge-2", 5, 1), ("edge-2", cut_ms, 2), ("edge-2", cut_ms + 9, 2)]
    {
        scene.report_status(edge, batch(first, json!({ "cut_ms": cut_ms }))).await;
        assert_eq!(scene.recordings().await.len(), count);
    }
    let [new, old] = scene.recordings().await.try_into().unwrap();
    assert_eq!((old.next, old.keep, new.series_started_at), (Some(new.id), false, Some(old.started_at)));
    let ended = scene.details(first).await;
    let started = scene.details(new.id).await;
    assert_eq!(
        json!([ended["stopped_ms"], started["started_ms"], started["bounds"]["continues"]]),
        json!([cut_ms, cut_ms, true])
    );
    assert_eq!(period(started), 3_600_000);

    scene.stop_recording(first).await;
    assert!(!scene.resumes(json!({})).await, "the first id stops the series for the rest of the broadcast");
    scene.stop().await;
}

#[actix_web::test]
async fn a_rollover_reveals_nothing_private() {
    let (scene, _) = Scene::recorded("private").await;
    let database = &scene.test.database;
    database.run("UPDATE streams SET visibility = 'public'").await;
    assert!(scene.roll_over().await.private, "the stream was private a moment ago");
    let an_hour_later = "UPDATE streams SET private_media_at = private_media_at - interval '1 hour';
                         UPDATE recordings SET started_at = started_at - interval '1 hour'";
    database.run(an_hour_later).await;
    let public = scene.roll_over().await;
    assert!(!public.private);
    let path = scene.path(&format!("/recordings/{}", public.id));
    scene.control().patch(&path, Some(&scene.owner), json!({ "private": true })).await.is(200);
    assert!(scene.roll_over().await.private && scene.roll_over().await.private);
    scene.stop().await;
}

#[actix_web::test]
async fn the_setting_takes_effect_at_once_and_survives_a_deletion() {
    let scene = Scene::start("public").await;
    let control = scene.test.another(&[("RECORDINGS_URL", "file:///recordings")]).await;
    let owner = Some(&scene.owner);
    scene.live("pub").await;
    control.patch(&scene.path(""), owner, json!({ "record": true })).await.is(200);
    let first = scene.own_recording().await;
    assert_eq!(first.state, RecordingState::Recording);
    control.delete(&scene.path(&format!("/recordings/{}", first.id)), owner).await.is(204);
    assert!(scene.resumes(json!({})).await);
    let details = scene.details(scene.own_recording().await.id).await;
    assert!(details["bounds"]["not_before_ms"].as_u64() > Some(0), "the preroll must not restore what was deleted");
    control.patch(&scene.path(""), owner, json!({ "record": false })).await.is(200);
    assert!(!scene.resumes(json!({})).await);
    control.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn recording_resumes_when_the_disk_and_the_quota_allow() {
    let (scene, id) = Scene::recorded("public").await;
    let database = &scene.test.database;
    let paused = async || {
        scene.control().get(&scene.path("/retention"), Some(&scene.owner)).await.is(200).body["paused"]["reason"]
            .clone()
    };
    scene.report_status("edge-2", batch(id, json!({ "disk_full": true }))).await;
    assert!(!scene.resumes(json!({ "problem": "disk_full" })).await);
    assert_eq!(paused().await, "disk_full");
    assert!(scene.resumes(json!({})).await);

    database.run("INSERT INTO user_quotas (user_id, stored_bytes) SELECT id, 100 FROM users").await;
    until("the quota stops it", async || (paused().await == "quota_exceeded").then_some(())).await;
    assert!(!scene.resumes(json!({})).await);
    database.run("DELETE FROM user_quotas").await;
    assert!(scene.resumes(json!({})).await);
    assert_eq!((paused().await, scene.recordings().await.len()), (Value::Null, 3));
    scene.stop().await;
}
