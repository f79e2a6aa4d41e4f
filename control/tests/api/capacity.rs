//! Whether the cluster can carry an event.

use crate::{edge_sessions::write_heartbeat, media::Scene};
use serde_json::json;

#[actix_web::test]
async fn an_audience_is_compared_with_edges_limits_and_other_events() {
    let scene = Scene::start("public").await;
    let capacity = async || {
        write_heartbeat(&scene).await;
        scene.control().get(&scene.path("/capacity"), Some(&scene.owner)).await.is(200).body
    };
    assert_eq!(capacity().await, json!({ "viewers_now": 900, "viewers_scaled": 18_000, "measured": false }));
    for (expected, verdict) in [(900, "fits"), (901, "needs_edges"), (18_001, "too_large"), (20_001, "over_limit")] {
        scene.configure(json!({ "expected_viewers": expected, "max_viewers": 20_000 })).await.is(200);
        assert_eq!(capacity().await["verdict"], verdict);
    }
    let other = scene.control().stream(&scene.owner, "public").await.stream.id;
    for (minutes, room) in [(30, 600), (90, 900)] {
        let change =
            format!("expected_viewers = 500, max_viewers = 300, starts_at = now() + interval '{minutes} minutes'");
        scene.test.database.run(&format!("UPDATE streams SET {change} WHERE id = '{other}'")).await;
        assert_eq!(capacity().await["viewers_now"], room);
    }
    scene.stop().await;
}
