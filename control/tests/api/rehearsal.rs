//! Before, during and after an event.

use crate::{edge::Edge, helpers::until, media::Scene};
use proto::{access::StreamAccess, api::IssuedToken};
use reqwest::Method;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

async fn items(scene: &Scene, path: &str) -> usize {
    scene.control().get(path, None).await.is(200).body["items"].as_array().unwrap().len()
}

#[actix_web::test]
async fn a_public_stream_in_rehearsal_is_offline_everywhere() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let database = &scene.test.database;
    let output = json!({ "name": "Elsewhere", "url": "rtmp://example.com/live", "stream_key": "k" });
    control.post(&scene.path("/outputs"), owner, output).await.is(201);
    database.run("UPDATE streams SET record = true").await;
    scene.live("pub").await;
    let edge = Edge::new();
    let request = json!({ "edge": edge.id(), "room": 4, "reports": [], "leaving": false });
    let restream = async || edge.work(control, "outputs", &request).await.is(200).body.get(0).cloned();
    until("it is restreamed", &restream).await;
    assert_eq!(scene.play("rtmp", "early", "").await, 0);
    scene.node.connect("early", scene.stream.as_str(), false, 0);

    assert!(scene.configure(json!({ "rehearsal": true })).await.is(200).body["live"].is_object());
    scene.node.has_kicked("early").await;
    assert_ne!(scene.play("rtmp", "direct", "").await, 0);
    let seen = control.get(&scene.path(""), None).await.is(200).body;
    assert!(seen["live"].is_null() && seen["rehearsal"].is_null(), "{seen}");
    assert_eq!(
        control.get(&format!("/v1/streamers/{}", scene.made.stream.owner_handle), None).await.body["live"],
        json!([])
    );
    assert_eq!((items(&scene, "/v1/streams").await, items(&scene, &scene.path("/recordings")).await), (0, 0));
    assert_eq!((restream().await, database.count("recordings WHERE stopped_at IS NULL").await), (None, 0));

    let before_ms = kit::clock::unix_ms();
    scene.configure(json!({ "rehearsal": false })).await.is(200);
    let access: StreamAccess = edge.get(control, &format!("/internal/v1/streams/{}", scene.stream)).await.read();
    let from_ms = access.periods().live_from_ms(proto::access::Who::PUBLIC, 0).unwrap();
    assert!(from_ms > before_ms);
    assert_eq!(until("it is restreamed again", &restream).await["not_before_ms"], from_ms);
    assert_eq!(database.count(&format!("recordings WHERE stopped_at IS NULL AND not_before_ms = {from_ms}")).await, 1);
    assert_eq!(items(&scene, &scene.path("/recordings")).await, 1, "viewers can rewind in the new one only");
    assert_ne!(scene.play("rtmp", "cached", "").await, 0, "the node still has a GOP of the rehearsal");
    assert_eq!(database.count("audit_log WHERE action IN ('stream.rehearse', 'stream.go_live')").await, 2);
    scene.stop().await;
}

#[actix_web::test]
async fn a_recording_is_a_draft_until_it_is_the_replay() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let ann = scene.control().user("ann").await;
    let earlier = "INSERT INTO recordings (stream_id, title, stopped_at, finished_at, duration_ms) SELECT id, title, now(), now(), 60000 FROM streams";
    scene.test.database.run(earlier).await;
    scene.configure(json!({ "audience": { "signed_in": true } })).await.is(200);
    let id = control.get(&scene.path("/recordings"), owner).await.body["items"][0]["id"].clone();
    let member = scene.join(&ann).await.body;
    let preview = control.post(&scene.path("/tokens"), owner, json!({ "action": "play", "preview": true })).await.body;
    let at_edges = async |token: &Value| {
        let request = json!({ "stream": scene.stream, "recording": id, "token": token["id"] });
        let access = scene.edge.post(control, "/internal/v1/recordings:access", &request).await.is(200).body;
        (access["exists"] == true, access["trim"].clone())
    };
    let offered = async || control.get(&scene.path(""), Some(&ann)).await.is(200).body["replay"].clone();
    let publish = async |from: u64, to: u64| {
        control.put(&scene.path("/replay"), owner, json!({ "recording": id, "from_ms": from, "to_ms": to })).await
    };
    for (from, to) in [(60_000, 61_000), (5, 5), (0, u64::MAX)] {
        publish(from, to).await.is_problem(422, "invalid-value");
    }
    assert!(!at_edges(&member).await.0 && at_edges(&preview).await.0 && offered().await.is_null());

    publish(10_000, 50_000).await.is(200);
    assert_eq!(at_edges(&member).await, (true, json!({ "from_ms": 10_000, "to_ms": 50_000 })));
    assert_eq!((at_edges(&preview).await, offered().await), ((true, Value::Null), id.clone()));
    control.delete(&scene.path("/replay"), owner).await.is(204);
    assert!(!at_edges(&member).await.0 && offered().await.is_null());
    scene.stop().await;
}

#[actix_web::test]
async fn an_invitation_outlasts_a_distant_event_and_gives_its_calendar_file() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    control.get(&scene.path("/calendar.ics"), owner).await.is_problem(409, "not-scheduled");
    let start = (OffsetDateTime::now_utc() + Duration::days(300)).date().with_hms(9, 30, 0).unwrap().assume_utc();
    let summary = format!("{}\nEND:VEVENT", "ü".repeat(100));
    let settings = json!({
        "title": r"Q3; plans, a\b", "summary": summary, "description": "Notes", "duration_minutes": 45, "starts_at": start.format(&Rfc3339).unwrap(),
    });
    scene.configure(settings).await.is(200);
    let issued: IssuedToken =
        control.post(&scene.path("/tokens"), owner, json!({ "action": "play", "invitation": true })).await.read();
    assert!(issued.info.expires_at > start + Duration::days(365));

    control.get(&scene.path("/calendar.ics"), None).await.is(404);
    let path = scene.path(&format!("/calendar.ics?token={}&k=", issued.token));
    let code = issued.code.unwrap();
    control.get(&format!("{path}a%0D%0Ab"), None).await.is(400);
    let file = control.request(Method::GET, &format!("{path}{code}")).send().await.unwrap().text().await.unwrap();
    assert!(
        file.split("\r\n").all(|line| line.len() <= 75 && !line.contains('\n')) && !file.contains("Notes"),
        "{file}"
    );
    let unfolded = file.replace("\r\n ", "");
    let day = start.date().to_string().replace('-', "");
    for line in [
        r"SUMMARY:Q3\; plans\, a\\b",
        &format!("DTSTART:{day}T093000Z"),
        &format!("DTEND:{day}T101500Z"),
        &format!("URL:{}?k={code}", scene.made.playback.watch),
        "END:VEVENT",
    ] {
        assert_eq!(unfolded.lines().filter(|found| *found == line).count(), 1, "{line} in {file}");
    }
    assert_eq!(items(&scene, "/v1/schedule").await, 0);
    scene.configure(json!({ "visibility": "public" })).await.is(200);
    assert_eq!(items(&scene, "/v1/schedule").await, 1);
    scene.stop().await;
}
