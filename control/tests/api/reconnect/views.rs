//! A viewer who reconnects around a dropout counts once.

use super::{Scene, new_session};
use control::store::pg::views::{Viewing, store};
use proto::api::View;
use serde_json::json;
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

#[actix_web::test]
async fn a_returning_viewer_is_one_view() {
    let scene = Scene::start("public").await;
    let subscribe =
        "INSERT INTO webhooks (url, events, secret, paused_until) VALUES ('', '{session.ended}', '', 'infinity')";
    scene.test.database.run(subscribe).await;
    scene.live("c1").await;
    scene.unpublish("c1").await;
    scene.live("c2").await;
    let dropout = OffsetDateTime::now_utc();
    let at = |seconds: i64| (dropout + Duration::seconds(seconds)).format(&Rfc3339).unwrap();
    // For each address: its sessions in seconds from the dropout, and how many views they are.
    let cases: [(&[(i64, i64)], i64); 5] = [
        (&[(-60, -3), (-2, 1), (4, 90)], 1),
        (&[(-60, 0), (-50, 0), (3, 90), (4, 80), (5, 70)], 3),
        (&[(-60, 90), (3, 90)], 2),
        (&[(-90, -60), (3, 90)], 2),
        (&[(-60, 0), (80, 90)], 2),
    ];
    let mut views: Vec<View> = Vec::new();
    for (host, (sessions, _)) in cases.iter().enumerate() {
        for (from, to) in *sessions {
            let view = json!({ "id": new_session(), "stream": scene.stream, "protocol": "webrtc", "ip": format!("192.0.2.{host}"),
                "started_at": at(*from), "ended_at": at(*to), "reason": "client_left", "bytes": 100 });
            views.push(serde_json::from_value(view).unwrap());
        }
    }
    // The queue delivers at least once.
    for _ in 0..2 {
        store(
            &scene.control().parts.ports.pg,
            views
                .iter()
                .cloned()
                .map(|view| Viewing::Ended(control::store::pg::views::Ended { view, token: None }))
                .collect(),
        )
        .await
        .unwrap();
        for (host, (sessions, expected)) in cases.iter().enumerate() {
            assert_eq!(
                scene.test.database.count(&format!("views WHERE ip = '192.0.2.{host}'")).await,
                *expected,
                "{sessions:?}"
            );
        }
        let summary = scene.show("/views/summary").await;
        assert_eq!([&summary["views"], &summary["bytes"]], [10, 1_400]);
        assert_eq!(scene.test.database.count("events WHERE type = 'session.ended'").await, 14);
    }
    scene.stop().await;
}
