//! Who may set a source, and that only edges learn its address.

mod cameras;
mod programmes;

use super::{edge::Edge, helpers::until, media::Scene};
use proto::internal::{SourceInput, SourceWork, SourcesRequest};
use serde_json::json;

const URL: &str = "rtsp://admin:p@ss#w%rd@camera.example.com/main?token=hidden";

#[actix_web::test]
async fn administrators_set_a_source_whose_address_only_its_edge_gets() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("/source");
    let root = control.admin("root").await;
    let stranger = control.user("stranger").await;
    control.get(&path, owner).await.is_problem(404, "source-not-found");
    control.put(&path, owner, json!({ "url": URL })).await.is_problem(403, "sources-restricted");
    for body in [
        json!({}),
        json!({ "url": "file:///a.mp4" }),
        json!({ "url": URL, "loop": true }),
        json!({ "url": URL, "mode": "on_demand", "role": "backup" }),
        json!({ "recordings": [] }),
        json!({ "recordings": [uuid::Uuid::new_v4()] }),
    ] {
        control.put(&path, Some(&root), body).await.is_problem(422, "invalid-value");
    }
    control.put(&path, Some(&root), json!({ "url": URL, "zone": "plant" })).await.is(200);
    control.get(&path, Some(&stranger)).await.is_problem(403, "forbidden");
    control.delete(&path, Some(&stranger)).await.is_problem(403, "forbidden");
    let shown = control.get(&path, owner).await.is(200).body;
    assert_eq!(shown["server"], "rtsp://camera.example.com");
    assert_eq!(shown["error"], "No edge that pulls sources is running in the zone plant.");
    let audit = control.get("/v1/audit", Some(&root)).await.is(200).body;
    assert!(!format!("{shown}{audit}").contains("hidden"), "{shown} {audit}");
    assert_eq!(scene.test.database.count("sources WHERE position('hidden'::bytea IN address) > 0").await, 0);

    let work = async |edge: &str, zone: &str| -> Vec<SourceWork> {
        let request = SourcesRequest { zone: Some(zone.to_owned()), ..SourcesRequest::default() };
        Edge::named(edge).work(control, "sources", &json!(request)).await.is(200).read()
    };
    assert_eq!(work("edge-1", "office").await, []);
    let given = until("an edge of the zone has it", async || work("edge-2", "plant").await.pop()).await;
    let SourceInput::Address(address) = given.input else { panic!("not an address") };
    assert_eq!(address.url, "rtsp://camera.example.com/main?token=hidden");
    assert_eq!(address.logins, [("admin".to_owned(), "p@ss#w%rd".to_owned())]);
    assert_eq!(work("edge-3", "plant").await, []);
    control.delete(&path, owner).await.is(204);
    assert_eq!(work("edge-2", "plant").await, []);
    scene.stop().await;
}

#[actix_web::test]
async fn viewers_learn_whether_the_owner_asks_for_real_time() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let path = scene.path("");
    for (wanted, shown) in [(true, json!(true)), (false, json!(null))] {
        control.patch(&path, Some(&scene.owner), json!({ "real_time": wanted })).await.is(200);
        assert_eq!(control.get(&path, None).await.is(200).body["real_time"], shown);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_slate_is_a_setting_of_the_owner_and_needs_an_interrupted_broadcast() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let path = scene.path("");
    let on = json!({ "slate": true });
    let stranger = control.user("stranger").await;
    control.patch(&path, Some(&stranger), on.clone()).await.is_problem(403, "forbidden");
    assert_eq!(control.patch(&path, Some(&scene.owner), on).await.is(200).body["slate"], true);
    scene.live("pub").await;
    assert_eq!(scene.edge.post(control, "/internal/v1/slate", &json!(scene.stream)).await.is(200).body, json!(null));
    scene.stop().await;
}

#[actix_web::test]
async fn a_watched_on_demand_source_outlasts_a_database_outage() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = scene.control().admin("root").await;
    control.put(&scene.path("/source"), Some(&root), json!({ "url": URL, "mode": "on_demand" })).await.is(200);
    scene.edge.post(control, "/internal/v1/sources:demand", &json!(scene.stream)).await.is(200);
    let request = json!(SourcesRequest::default());
    let work = async || scene.edge.work(control, "sources", &request).await.read::<Vec<SourceWork>>().pop();
    until("the edge has it", work).await;
    scene.live("pub").await;
    assert_eq!(scene.play("rtmp", "viewer", "").await, 0);
    scene.test.database.run("UPDATE sources SET wanted_until = now() - interval '1 minute', lease_until = now()").await;
    assert!(work().await.is_some());
    scene.stop().await;
}
