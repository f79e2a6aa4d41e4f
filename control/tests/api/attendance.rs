//! One row per person, with the time really watched.

use crate::{
    edge::new_session,
    edge_sessions::{report_sessions, viewer, write_heartbeat},
    helpers::{Control, Session, TestResponse, signed, until},
    media::Scene,
};
use proto::{
    api::{Attendee, Page, View},
    traffic::Sample,
};
use reqwest::Method;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

async fn town_hall() -> Scene {
    let scene = Scene::start("private").await;
    scene
        .control()
        .patch(&scene.path(""), Some(&scene.owner), json!({ "audience": { "signed_in": true } }))
        .await
        .is(200);
    scene
}

async fn join(scene: &Scene, who: &Session) -> Value {
    let joined = scene.control().post(&scene.path("/tokens:join"), Some(who), json!({})).await;
    assert!(joined.status.is_success(), "{joined:?}");
    joined.body
}

/// A span is its age and duration in seconds, and whether it is of a replay.
async fn report(control: &Control, scene: &Scene, token: &Value, spans: &[(u32, u32, bool)]) -> TestResponse {
    let span = |&(age, duration, replay): &(u32, u32, bool)| json!({ "age_ms": age * 1000, "duration_ms": duration * 1000, "replay": replay });
    let body = json!({ "token": token["token"], "spans": Vec::from_iter(spans.iter().map(span)) });
    control.post(&scene.path("/attendance"), None, body).await
}

async fn list(scene: &Scene, query: &str) -> Page<Attendee> {
    scene.control().get(&scene.path(&format!("/attendance{query}")), Some(&scene.owner)).await.is(200).read()
}

#[actix_web::test]
async fn reloads_and_tabs_count_once_and_names_stay_text() {
    let scene = town_hall().await;
    let control = scene.control();
    let bob = control.user("bob").await;
    let cy = control.user("cy").await;
    control.patch("/v1/auth/me", Some(&bob), json!({ "display_name": "=Bob, \"Zoë\"" })).await.is(200);
    let spans = [(900, 100, false), (700, 100, false), (850, 200, false), (400, 34, false), (100, 20, true)];
    report(control, &scene, &join(&scene, &bob).await, &spans).await.is(204);
    report(control, &scene, &join(&scene, &bob).await, &[(800, 50, false)]).await.is(204);
    report(control, &scene, &join(&scene, &cy).await, &[(60, 6, true)]).await.is(204);

    let rows = |page: Page<Attendee>| {
        Vec::from_iter(page.items.into_iter().map(|it| (it.email, it.live_seconds, it.replay_seconds)))
    };
    let first = list(&scene, "?limit=1").await;
    let second = list(&scene, &format!("?cursor={}", first.next_cursor.as_ref().unwrap())).await;
    let from = (first.items[0].first_seen_at + Duration::seconds(250)).format(&Rfc3339).unwrap();
    assert_eq!(rows(first), [(Some(bob.email.clone()), 334, 20)]);
    assert_eq!(rows(second), [(Some(cy.email.clone()), 0, 6)]);
    assert_eq!(list(&scene, &format!("?from={from}")).await.items[0].live_seconds, 84);
    assert_eq!(rows(list(&scene, &format!("?to={from}")).await), [(Some(bob.email.clone()), 250, 0)]);

    let request = signed(control.request(Method::GET, &scene.path("/attendance.csv")), Some(&scene.owner));
    let file = request.send().await.unwrap().text().await.unwrap();
    let row = format!(r#""'=Bob, ""Zoë""","{}","user:{}",334,20,"#, bob.email, bob.token.user.id);
    assert!(file.lines().nth(1).unwrap().starts_with(&row) && file.lines().count() == 3, "{file}");
    assert!(control.get(&scene.path("/attendance"), Some(&bob)).await.status.is_client_error());

    scene.test.database.run("DELETE FROM users WHERE email LIKE 'cy@%'").await;
    assert_eq!(rows(list(&scene, "").await)[1], (None, 0, 6));
    scene.stop().await;
}

#[actix_web::test]
async fn invalid_anonymous_and_unwanted_reports_are_not_stored() {
    let scene = town_hall().await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let span = [(10, 10, false)];
    let bob = control.user("bob").await;
    let token = join(&scene, &bob).await;
    for spans in [&[(10, 11, false)][..], &[(3_601, 1, false)], &[span[0]; 21]] {
        report(control, &scene, &token, spans).await.is_problem(422, "invalid-value");
    }
    report(control, &scene, &json!({ "token": "x" }), &span).await.is_problem(404, "stream-not-found");
    let link = control.post(&scene.path("/tokens"), owner, json!({ "action": "play" })).await.is(201).body;
    report(control, &scene, &link, &span).await.is(204);
    let without_views = scene.test.another(&[("VIEW_DAYS", "0")]).await;
    report(&without_views, &scene, &token, &span).await.is(204);
    without_views.stop().await;
    control
        .post(&scene.path("/tokens:revoke"), owner, json!({ "viewer_id": format!("user:{}", bob.token.user.id) }))
        .await
        .is(200);
    report(control, &scene, &token, &span).await.is_problem(404, "stream-not-found");
    assert_eq!(list(&scene, "").await.items, []);
    scene.stop().await;
}

#[actix_web::test]
async fn other_players_count_by_their_sessions_until_the_last_request() {
    let scene = town_hall().await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    write_heartbeat(&scene).await;
    scene.live("c1").await;
    let body = json!({ "action": "play", "viewer_id": "guest-7", "name": "Press" });
    let token = control.post(&scene.path("/tokens"), owner, body).await.is(201).body;
    let start_ms = kit::clock::unix_ms() - 60_000;
    for (from, to) in [(0, 12), (10, 16), (15, 34)] {
        let id = new_session();
        let mut session = viewer(&scene, id);
        session["credential"] = json!({ "by": "token", "jti": token["id"] });
        session["opened_ms"] = json!(start_ms + from * 1000);
        report_sessions(&scene, json!({ "opened": [session] })).await;
        let traffic = Sample { at_ms: start_ms + to * 1000, ..Sample::default() };
        report_sessions(&scene, json!({ "closed": [{ "id": id, "reason": "client_left", "traffic": traffic }] })).await;
    }
    let views = until("the views are stored", async || {
        let page: Page<View> = control.get(&scene.path("/views"), owner).await.is(200).read();
        (page.items.len() == 3).then_some(page.items)
    })
    .await;
    assert_eq!(
        (views[1].ended_at - views[1].started_at, views[1].name.as_deref()),
        (Duration::seconds(6), Some("Press"))
    );
    let people = list(&scene, "").await.items;
    assert_eq!((people.len(), &*people[0].viewer_id, people[0].live_seconds), (1, "guest-7", 34));
    assert_eq!(people[0].name.as_deref(), Some("Press"));

    // The player knows that it was paused for most of that time.
    let age = (OffsetDateTime::now_utc() - people[0].first_seen_at).whole_seconds();
    report(control, &scene, &token, &[(age.try_into().unwrap(), 9, false)]).await.is(204);
    assert_eq!(list(&scene, "").await.items[0].live_seconds, 9);
    scene.stop().await;
}

/// Reports a viewer who has watched for ten minutes.
async fn watching(scene: &Scene, name: &str) -> Value {
    let token = scene.make(&scene.owner, "/tokens", json!({ "action": "play", "viewer_id": name })).await;
    let mut session = viewer(scene, new_session());
    session["credential"] = json!({ "by": "token", "jti": token["id"] });
    session["opened_ms"] = json!(kit::clock::unix_ms() - 600_000);
    report_sessions(scene, json!({ "opened": [session] })).await;
    session
}

#[actix_web::test]
async fn a_power_cut_ends_views_at_their_last_checkpoint() {
    let mut scene = Scene::start("private").await;
    write_heartbeat(&scene).await;
    let views = async |scene: &Scene| -> Vec<View> {
        scene.control().get(&scene.path("/views"), Some(&scene.owner)).await.is(200).read::<Page<View>>().items
    };
    let lost = watching(&scene, "lost").await;
    let left = watching(&scene, "left").await;
    let stays = watching(&scene, "stays").await;
    let traffic = Sample { sent: 7_000, at_ms: kit::clock::unix_ms(), ..Sample::default() };
    let key = proto::keys::traffic(&proto::EdgeId::parse("edge-1").unwrap());
    let write = kit::kv::Cmd::hset(&key, lost["id"].as_str().unwrap(), traffic.encode());
    scene.control().parts.ports.kv.one(write).await.unwrap();
    scene.control().parts.jobs.save_open_views().await.unwrap();
    report_sessions(&scene, json!({ "closed": [{ "id": left["id"], "reason": "client_left" }] })).await;
    until("the finished view is stored", async || (scene.test.database.count("open_views").await == 2).then_some(()))
        .await;

    // Only PostgreSQL survives, and an edge that reports one of its viewers again.
    let redis = kit::testing::TestRedis::start();
    let restarted = Control::start(&scene.test.database.url, &redis.url(), &[]).await;
    std::mem::replace(&mut scene.test.control, restarted).stop().await;
    let jobs = &scene.control().parts.jobs;
    jobs.save_open_views().await.unwrap();
    assert_eq!(views(&scene).await.len(), 1, "edges get time to report their viewers");
    write_heartbeat(&scene).await;
    report_sessions(&scene, json!({ "opened": [stays] })).await;
    scene.test.database.run("UPDATE open_views SET missed_at = missed_at - interval '1 minute'").await;
    jobs.save_open_views().await.unwrap();

    let mut stored = views(&scene).await;
    stored.sort_by(|one, other| one.viewer_id.cmp(&other.viewer_id));
    let stored = Vec::from_iter(
        stored.iter().map(|view| (view.viewer_id.as_deref().unwrap(), view.reason.as_str(), view.bytes)),
    );
    assert_eq!(stored, [("left", "client_left", 0), ("lost", "reconciled", 7_000)]);
    let attendees = list(&scene, "").await.items;
    assert_eq!(attendees.len(), 2);
    assert!(attendees.iter().all(|attendee| attendee.live_seconds >= 600), "{attendees:?}");
    assert_eq!(scene.test.database.count("open_views").await, 1);
    scene.stop().await;
}
