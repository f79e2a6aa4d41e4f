//! The session table over HTTP: access, pagination and kicks.

use super::{edge::new_session, media::Scene};
use serde_json::{Value, json};

fn ids(page: &Value) -> Vec<&str> {
    page["items"].as_array().unwrap().iter().map(|item| item["id"].as_str().unwrap()).collect()
}

#[actix_web::test]
async fn owners_see_their_streams_sessions_and_other_users_none() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let admitted = scene.live("c1").await;
    for client in ["v1", "v2", "v3"] {
        assert_eq!(scene.play("flv", client, "").await, 0);
    }
    let all = control.get("/v1/sessions", owner).await.is(200).body;
    assert_eq!(ids(&all).len(), 4);
    let publisher = control.get("/v1/sessions?role=publish", owner).await.is(200).body;
    assert_eq!(ids(&publisher), [admitted.session.to_string()]);
    let viewers = control.get(&scene.path("/sessions?role=play&limit=2"), owner).await.is(200).body;
    assert_eq!(ids(&viewers).len(), 2);
    let rest = format!("/sessions?role=play&limit=2&cursor={}", viewers["next_cursor"].as_str().unwrap());
    let rest = control.get(&scene.path(&rest), owner).await.is(200).body;
    assert_eq!((ids(&rest).len(), rest.get("next_cursor")), (1, None));
    assert!(!ids(&viewers).contains(&ids(&rest)[0]));
    assert_eq!(viewers["items"][0]["ip"], "192.0.2.7", "the owner may see addresses");

    let stranger = control.user("stranger").await;
    let on = async |node: &str| control.get(&format!("/v1/sessions?node={node}"), owner).await;
    assert_eq!(ids(&on("n1").await.is(200).body), ids(&all));
    assert_eq!(on("n2").await.is(200).body["items"], json!([]));
    on("n%202").await.is_problem(404, "node-not-found");
    let none = control.get("/v1/sessions", Some(&stranger)).await.is(200).body;
    assert!(ids(&none).is_empty());
    let named = control.get(&format!("/v1/sessions?stream={}", scene.stream), Some(&stranger)).await.is(200).body;
    assert!(ids(&named).is_empty());
    control.get(&scene.path("/sessions"), Some(&stranger)).await.is_problem(403, "forbidden");
    let one = format!("/v1/sessions/{}", admitted.session);
    control.get(&one, Some(&stranger)).await.is_problem(404, "session-not-found");
    control.delete(&one, Some(&stranger)).await.is_problem(404, "session-not-found");
    control.get("/v1/sessions", None).await.is_problem(401, "unauthenticated");
    let admin = control.admin("admin").await;
    let everything = control.get("/v1/sessions", Some(&admin)).await.is(200).body;
    assert_eq!(ids(&everything).len(), 4);
    let live = control.get(&scene.path(""), None).await.is(200).body;
    assert_eq!(live["live"]["viewers"], 3);
    scene.stop().await;
}

#[actix_web::test]
async fn invalid_query_parameters_are_named() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    control.get("/v1/sessions?limit=0", owner).await.is_problem(422, "invalid-value");
    for query in ["cursor=x", "colour=red", "role=dance"] {
        control.get(&format!("/v1/sessions?{query}"), owner).await.is_problem(400, "bad-request");
    }
    for id in ["x".to_owned(), new_session().to_string()] {
        control.get(&format!("/v1/sessions/{id}"), owner).await.is_problem(404, "session-not-found");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_kick_ends_a_viewer_and_a_publisher() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let owner = Some(&scene.owner);
    let admitted = scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    node.connect("v1", scene.stream.as_str(), false, 0);
    let viewers = control.get("/v1/sessions?role=play", owner).await.is(200).body;
    let viewer = format!("/v1/sessions/{}", ids(&viewers)[0]);
    control.delete(&viewer, owner).await.is(204);
    node.has_kicked("v1").await;
    control.delete(&viewer, owner).await.is(204);
    let shown = control.get(&viewer, owner).await.is(200).body;
    assert_eq!(shown["reason"], "kicked");
    assert_eq!(node.hook(control, &node.body("on_stop", "rtmp", "v1", scene.stream.as_str(), "")).await, 0);

    control.delete(&format!("/v1/sessions/{}", admitted.session), owner).await.is(204);
    node.has_kicked("c1").await;
    assert_eq!(scene.placement().await, None);
    let broadcasts = control.get(&scene.path("/broadcasts"), owner).await.is(200).body;
    assert_eq!(broadcasts["items"][0]["reason"], "kicked");
    assert_eq!(node.hook(control, &node.publish(&admitted, "c1")).await, 409, "its ticket is spent");
    scene.stop().await;
}

/// The publishing page checks for a kick before it reconnects automatically.
#[actix_web::test]
async fn a_kick_right_after_a_publisher_was_lost_counts() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let owner = Some(&scene.owner);
    let admitted = scene.live("c1").await;
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    let last = async || control.get(&scene.path("/broadcasts"), owner).await.is(200).body["items"][0].clone();
    assert_eq!(last().await["session"], admitted.session.to_string());
    scene.expire_window().await;
    assert_eq!(last().await["reason"], "reconciled");
    control.delete(&format!("/v1/sessions/{}", admitted.session), owner).await.is(204);
    assert_eq!(last().await["reason"], "kicked");
    scene.stop().await;
}

#[actix_web::test]
async fn a_viewer_that_leaves_is_no_longer_counted() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    scene.live("c1").await;
    for client in ["v1", "v2"] {
        assert_eq!(scene.play("rtmp", client, "").await, 0);
    }
    // RTMP reports the end twice.
    for action in ["on_stop", "on_close"] {
        assert_eq!(node.hook(control, &node.body(action, "rtmp", "v1", scene.stream.as_str(), "")).await, 0);
    }
    let live = control.get(&scene.path(""), None).await.is(200).body;
    assert_eq!(live["live"]["viewers"], json!(1));
    scene.stop().await;
}
