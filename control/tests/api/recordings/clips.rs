//! Clip links.

use super::access::access;
use crate::media::Scene;
use proto::{
    access::Interval,
    internal::CLIP_RECORDINGS,
    viewer::{Viewer, playback_id},
};
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

/// Ten seconds that begin so long ago.
fn interval(ago: Duration) -> Value {
    let from = (OffsetDateTime::now_utc() - ago).replace_nanosecond(0).unwrap();
    json!({ "from": from.format(&Rfc3339).unwrap(), "to": (from + Duration::seconds(10)).format(&Rfc3339).unwrap() })
}

#[actix_web::test]
async fn a_clip_link_opens_one_interval_until_it_ends() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let max = scene.manager("max").await;
    scene.configure(json!({ "review_recordings": true })).await.is(200);
    let shared = scene.finished(0).await;
    let other = scene.finished(1).await;
    let create = async |body| control.post(&scene.path("/clips"), Some(&max), body).await;
    let open =
        async |clip: &Value| control.post(&scene.path("/clips:open"), None, json!({ "code": clip["code"] })).await;
    for ago in [Duration::hours(5), Duration::minutes(-1)] {
        create(interval(ago)).await.is_problem(422, "invalid-value");
    }

    let clip = create(interval(Duration::seconds(330))).await.is(201).body;
    assert_eq!(clip["url"], format!("{}?clip={}", scene.made.playback.watch, clip["code"].as_str().unwrap()));
    let url = url::Url::parse(open(&clip).await.is(200).body["mp4"].as_str().unwrap()).unwrap();
    let (_, value) = url.query_pairs().find(|(name, _)| name == "v").unwrap();
    let value = Viewer::open(&value, &control.parts.ports.secrets.get().unwrap().keyring, &scene.stream).unwrap();
    assert_eq!((value.session, json!(value.token)), (playback_id(CLIP_RECORDINGS), clip["id"].clone()));
    let Interval { from_ms, to_ms } =
        access(&scene, scene.stream.as_str(), shared, &clip["id"]).await.interval.unwrap();
    let from = OffsetDateTime::parse(clip["from"].as_str().unwrap(), &Rfc3339).unwrap();
    assert_eq!((from_ms.cast_signed(), to_ms), (from.unix_timestamp() * 1_000, Some(from_ms + 10_000)));
    assert!(!scene.plays(other, &clip).await);
    control
        .post(&scene.path("/tokens:open"), None, json!({ "code": clip["code"] }))
        .await
        .is_problem(403, "link-invalid");

    for ending in ["revoked", "expired", "its issuer is removed"] {
        let clip = create(interval(Duration::seconds(330))).await.is(201).body;
        let id = clip["id"].as_str().unwrap();
        assert!(scene.plays(shared, &clip).await);
        match ending {
            "revoked" => drop(control.delete(&scene.path(&format!("/clips/{id}")), Some(&scene.owner)).await.is(204)),
            "expired" => {
                scene
                    .test
                    .database
                    .run(&format!("UPDATE clips SET expires_at = now() - interval '1 s' WHERE id = '{id}'"))
                    .await
            }
            _ => scene.dismiss(&max).await,
        }
        assert!(!scene.plays(shared, &clip).await, "{ending}");
        open(&clip).await.is_problem(403, "link-invalid");
    }
    assert_eq!(control.get(&scene.path("/clips"), Some(&scene.owner)).await.is(200).body["items"], json!([]));
    scene.stop().await;
}
