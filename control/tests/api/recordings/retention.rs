//! Retention by age and size, and the forecast for the disk.

use crate::{helpers::until, media::Scene};
use serde_json::{Value, json};

impl Scene {
    /// One recording of 100 bytes for each of the last hours. Its title is its age in hours.
    pub(super) async fn with_history(hours: u32) -> Self {
        let scene = Self::start("public").await;
        let sql = format!(
            "INSERT INTO recordings (stream_id, title, started_at, stopped_at, finished_at, duration_ms, bytes)
             SELECT id, age, ended - interval '1 hour', ended, ended, 3600000, 100
             FROM streams, generate_series(0, {hours} - 1) age, coalesce(now() - age * interval '1 hour') ended"
        );
        scene.test.database.run(&sql).await;
        scene
    }

    pub(super) async fn retain(&self, limits: Value) -> Value {
        self.control().put(&self.path("/retention"), Some(&self.owner), limits).await.is(200).body
    }

    /// Waits until exactly the recordings of these ages are left.
    async fn is_left(&self, condition: &str) {
        let wrong = format!(
            "recordings, coalesce(title::int) age WHERE (deleted_at IS NULL AND expired_at IS NULL) <> ({condition})"
        );
        until(condition, async || (self.test.database.count(&wrong).await == 0).then_some(())).await;
    }
}

#[actix_web::test]
async fn the_oldest_recordings_expire_unless_they_are_kept() {
    let scene = Scene::with_history(100).await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let all = control.get(&scene.path("/recordings?limit=100"), owner).await.is(200).body;
    let kept = scene.path(&format!("/recordings/{}", all["items"][90]["id"].as_str().unwrap()));
    assert_eq!(control.patch(&kept, owner, json!({ "keep": true })).await.is(200).body["keep"], true);
    scene.publish_replay(serde_json::from_value(all["items"][80]["id"].clone()).unwrap()).await;
    for bad in [json!({ "days": 0 }), json!({ "days": 36_501 }), json!({ "max_bytes": 0 })] {
        control.put(&scene.path("/retention"), owner, bad).await.is_problem(422, "invalid-value");
    }
    assert_eq!(scene.retain(json!({ "days": 2 })).await["kept_bytes"], 200);
    scene.is_left("age < 48 OR age IN (80, 90)").await;
    scene.retain(json!({ "max_bytes": 950 })).await;
    scene.is_left("age < 10 OR age IN (80, 90)").await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_streams_days_replace_the_default() {
    let scene = Scene::with_history(100).await;
    let client = scene.control().parts.ports.pg.clone();
    let one_day = std::num::NonZeroU32::new(1);
    for (limits, default_days, left) in
        [(json!({}), None, 100), (json!({ "days": 3 }), one_day, 72), (json!({}), one_day, 24)]
    {
        scene.retain(limits).await;
        control::store::pg::recordings::expiry::expire(&client, default_days, time::OffsetDateTime::now_utc())
            .await
            .unwrap();
        scene.is_left(&format!("age < {left}")).await;
    }
    scene.stop().await;
}

#[actix_web::test]
async fn the_forecast_follows_the_retention() {
    let scene = Scene::with_history(48).await;
    assert_eq!(scene.retain(json!({})).await["disk"], Value::Null, "a bucket");
    scene.report_status("edge-2", json!({ "store_room_bytes": 13_000 })).await;
    assert_eq!(scene.retain(json!({})).await["disk"], json!({ "days_held": 7, "days_until_full": 5 }));
    control::jobs::recordings::forecast(&scene.control().parts.jobs).await.unwrap();
    assert_eq!(scene.control().metric("keystone_control_recording_disk_days_left{store=\"folder\"}").await, 5.0);
    assert_eq!(scene.retain(json!({ "days": 7 })).await["disk"], json!({ "days_held": 7 }));
    scene.stop().await;
}
