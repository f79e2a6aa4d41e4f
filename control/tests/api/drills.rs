//! The streams of `keystone drill`.

use crate::{edge::key_of, media::Scene};
use proto::api::NewStream;
use serde_json::json;

#[actix_web::test]
async fn only_drills_are_moved_muted_and_cleaned_up() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let database = &scene.test.database;
    let admin = control.admin("admin").await;
    let create = async || control.post("/v1/drills", Some(&admin), json!({})).await.is(201).read::<NewStream>();
    let idle = create().await;
    let running = create().await;
    let ordinary = control.stream(&admin, "private").await;
    control.get(&format!("/v1/streams/{}", idle.stream.id), None).await.is(404);

    scene.live("ordinary").await;
    let admitted = scene.edge.admit(control, &running.stream.id, &scene.node, &key_of(&running)).await;
    assert_eq!(scene.node.hook(control, &scene.node.publish(&admitted, "drill")).await, 0);
    scene.node.connect("drill", running.stream.id.as_str(), true, 1);
    assert_eq!((database.count("broadcasts").await, database.count("events WHERE type = 'stream.live'").await), (2, 1));

    for (id, status, code) in [(&scene.stream, 404, "stream-not-found"), (&idle.stream.id, 409, "stream-not-live")] {
        control.post(&format!("/v1/drills/{id}:move"), Some(&admin), json!({})).await.is_problem(status, code);
    }

    database.run("UPDATE streams SET created_at = now() - interval '1 hour'").await;
    create().await;
    for (created, status) in [(idle, 404), (running, 200), (ordinary, 200)] {
        control.get(&format!("/v1/streams/{}", created.stream.id), Some(&admin)).await.is(status);
    }
    control::store::pg::retention::erase_deleted_streams(&control.parts.ports.pg).await.unwrap();
    assert_eq!(database.count("streams WHERE title = 'Deleted stream'").await, 1);
    let log = control.get("/v1/audit", Some(&admin)).await.is(200).body;
    let deletion = log["items"].as_array().unwrap().iter().find(|entry| entry["action"] == "stream.delete").unwrap();
    assert_eq!(deletion["target_name"], "keystone drill");
    scene.stop().await;
}
