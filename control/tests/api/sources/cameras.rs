//! Imports, failing sources, handovers, and the exchange in which edges get them.

use super::URL;
use crate::{
    edge::Edge,
    helpers::{send, signed},
    media::Scene,
};
use proto::{
    StreamId,
    internal::{RecorderStatus, WorkResponse, source_hash},
};
use reqwest::Method;
use serde_json::{Value, json};

fn request(stream: &StreamId, draining: bool, error: Option<&str>) -> Value {
    let reports = Vec::from_iter(error.map(|error| json!({ "stream": stream, "state": "failed", "error": error })));
    json!({ "sources": { "draining": draining, "awaited": [], "reports": reports } })
}

#[actix_web::test]
async fn an_import_adds_all_new_cameras_or_none() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = scene.control().admin("root").await;
    let database = &scene.test.database;
    let import = async |who, query: &str, csv: &str| {
        send(
            signed(control.request(Method::POST, &format!("/v1/sources:import{query}")), Some(who))
                .body(csv.to_owned()),
        )
        .await
    };
    let good = format!("Name;URL;Zone;Record\nDoor;{URL}\nGate;{URL};plant\n");
    import(&scene.owner, "", &good).await.is_problem(403, "sources-restricted");
    control
        .post("/v1/sources:test", Some(&scene.owner), json!({ "url": URL }))
        .await
        .is_problem(403, "sources-restricted");

    let bad = format!("{good}Roof;roof\nYard;rtsp://yard.example.com;;yes");
    let detail = import(&root, "", &bad).await.is(400).body["detail"].to_string();
    assert!(detail.contains("line 4: url") && detail.contains("line 5: this installation does not record"), "{detail}");
    let plan = import(&root, "?dry_run=true", &bad).await.is(200).body;
    assert_eq!([0, 1, 2, 3].map(|row| &plan["rows"][row]["outcome"]), ["new", "new", "invalid", "invalid"]);
    assert!(!plan.to_string().contains("hidden"), "{plan}");
    assert_eq!(database.count("streams").await, 1);

    let (first, second) = tokio::join!(import(&root, "", &good), import(&root, "", &good));
    let [first, second] = [first, second].map(|response| response.is(200).body["rows"][0].clone());
    assert!(first["stream"] == second["stream"] && first["outcome"] != second["outcome"], "{first} {second}");
    assert_eq!(database.count("sources JOIN streams t ON t.id = stream_id WHERE visibility = 'private'").await, 2);
    control.delete(&format!("/v1/streams/{}", first["stream"].as_str().unwrap()), Some(&root)).await.is(204);
    let again = import(&root, "", &good).await.is(200).body;
    assert_eq!([0, 1].map(|row| &again["rows"][row]["outcome"]), ["new", "exists"]);
    scene.stop().await;
}

#[actix_web::test]
async fn a_second_import_corrects_names_on_request() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = control.admin("root").await;
    let import = async |query: &str, name: &[u8], more: &str| {
        let request = control.request(Method::POST, &format!("/v1/sources:import?{query}"));
        send(
            signed(request, Some(&root)).body([format!("url;name\n{URL};").as_bytes(), name, more.as_bytes()].concat()),
        )
        .await
    };
    let first = import("", "Ñêëàä".as_bytes(), "").await.is(200).body;
    let path = format!("/v1/streams/{}", first["rows"][0]["stream"].as_str().unwrap());
    let refusal = import("rename=true", b"\xd1\xea\xeb\xe0\xe4", "").await.is(400).body["detail"].to_string();
    assert!(refusal.contains("line 2: ") && refusal.contains("UTF-8"), "{refusal}");
    import("rename=true", "Склад".as_bytes(), "\nroof;Roof").await.is(400);
    for (query, previous, stored) in [
        ("", Some("Ñêëàä"), "Ñêëàä"),
        ("rename=true&dry_run=true", Some("Ñêëàä"), "Ñêëàä"),
        ("rename=true", Some("Ñêëàä"), "Склад"),
        ("rename=true", None, "Склад"),
    ] {
        let report = import(query, "Склад".as_bytes(), "").await.is(200).body;
        assert_eq!(report["rows"][0]["previous_title"].as_str(), previous, "{query}");
        assert_eq!(control.get(&path, Some(&root)).await.is(200).body["title"], stored, "{query}");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn owners_and_operators_learn_of_a_failing_source() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = scene.control().admin("root").await;
    control.put(&scene.path("/source"), Some(&root), json!({ "url": URL })).await.is(200);
    let shows = async |error: Option<&str>| {
        assert_eq!(
            control.get("/v1/sources", Some(&scene.owner)).await.is(200).body["items"][0]["error"].as_str(),
            error
        );
        let problems = control.get("/v1/cluster", Some(&root)).await.is(200).body["problems"].to_string();
        assert_eq!(problems.contains(error.unwrap_or("source_failed")), error.is_some(), "{problems}");
        assert_eq!(
            control.get("/v1/diagnostics", Some(&root)).await.body["sources_failing"],
            u64::from(error.is_some())
        );
    };
    shows(None).await;
    scene.test.database.run("UPDATE sources SET lease_until = now() - interval '1 minute'").await;
    shows(Some("No edge has taken it.")).await;
    for error in [None, Some("The camera rejected the password.")] {
        scene.edge.post(control, "/internal/v1/work", &request(&scene.stream, false, error)).await.is(200);
        shows(error).await;
    }
    assert_eq!(control.get("/v1/sources", Some(&control.user("stranger").await)).await.body["items"], json!([]));
    scene.stop().await;
}

#[actix_web::test]
async fn an_edge_pulls_until_the_next_is_on_air_and_keeps_what_that_cannot_pull() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = scene.control().admin("root").await;
    let next = Edge::named("edge-2");
    control.put(&scene.path("/source"), Some(&root), json!({ "url": URL })).await.is(200);
    scene.live("pub").await;
    let given_up = format!(
        "UPDATE claims SET credential_kind = 'stream_key', credential = '{}';
         UPDATE sources SET edge = NULL, lease_until = now(), previous_edge = '{}', released_at = now() - interval '30 seconds'",
        source_hash(&scene.stream), scene.edge.id()
    );
    let is_leaving = async |edge: &Edge, draining, error| {
        let response = edge.post(control, "/internal/v1/work", &request(&scene.stream, draining, error)).await;
        response.is(200).read::<WorkResponse>().sources.unwrap().pop().map(|work| work.leaving)
    };
    // A draining edge disconnects, in case the camera accepts only one client.
    for (draining, after_failure) in [(false, Some(false)), (true, None)] {
        scene.test.database.run(&given_up).await;
        assert_eq!(is_leaving(&next, false, None).await, Some(false));
        assert_eq!(is_leaving(&scene.edge, draining, None).await, Some(true));
        is_leaving(&next, false, Some("The camera is busy.")).await;
        assert_eq!(is_leaving(&scene.edge, draining, None).await, after_failure);
    }
    scene.test.database.run("UPDATE claims SET edge = 'edge-2'").await;
    assert_eq!(is_leaving(&scene.edge, false, None).await, None);
    scene.stop().await;
}

#[actix_web::test]
async fn one_exchange_has_all_parts_and_survives_the_failure_of_one() {
    let scene = Scene::start("public").await;
    let mut all = request(&scene.stream, false, None);
    all["transcoding"] = json!({ "streams": [scene.stream] });
    all["recordings"] = json!({ "edge": scene.edge.id(), "room": 4, "status": RecorderStatus::default() });
    for (edge, outputs) in [(json!(scene.edge.id()), Some(vec![])), (json!("edge-other"), None)] {
        all["outputs"] = json!({ "edge": edge, "room": 4, "leaving": false });
        let response: WorkResponse = scene.edge.post(scene.control(), "/internal/v1/work", &all).await.is(200).read();
        assert_eq!(
            (response.outputs, response.sources, response.transcoding.unwrap().len()),
            (outputs, Some(vec![]), 1)
        );
        assert!(response.recordings.is_some());
    }
    scene.stop().await;
}

#[actix_web::test]
async fn new_cameras_get_their_retention() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = control.admin("root").await;
    for (days, cell, status) in [(0, "7", 422), (30, "soon", 400), (30, "7", 200)] {
        let csv = format!("name,url,Retention days\nDoor,{URL}1,{cell}\nRoof,{URL}2,");
        let request = control.request(Method::POST, &format!("/v1/sources:import?retention_days={days}"));
        send(signed(request, Some(&root)).header("content-type", "text/csv").body(csv)).await.is(status);
    }
    for (days, status) in [(0, 422), (3, 201)] {
        control
            .post("/v1/streams", Some(&root), json!({ "title": "Yard", "retention": { "days": days } }))
            .await
            .is(status);
    }
    let limits = "recording_retention JOIN streams ON id = stream_id WHERE (title, days) IN (('Door', 7), ('Roof', 30), ('Yard', 3))";
    assert_eq!(scene.test.database.count(limits).await, 3);
    scene.stop().await;
}

#[actix_web::test]
async fn a_camera_that_does_not_record_and_a_filling_disk_are_problems() {
    let (scene, _) = Scene::recorded("public").await;
    let root = scene.control().admin("root").await;
    let database = &scene.test.database;
    let lists = async |text: &str| {
        scene.control().get("/v1/problems", Some(&root)).await.is(200).body.to_string().contains(text)
    };
    scene.control().put(&scene.path("/source"), Some(&root), json!({ "url": URL })).await.is(200);
    assert!(!lists("not_recording").await && !lists("disk_filling").await);
    database.run("UPDATE claims SET since = now() - interval '1 minute'").await;
    database.run("UPDATE recordings SET started_at = now() - interval '1 minute', bytes = 1000000").await;
    assert!(lists("no edge has taken its recording").await);
    database.run("UPDATE recordings SET lease_until = now() + interval '1 minute'").await;
    assert!(!lists("not_recording").await);
    let status = RecorderStatus {
        capacity: 4,
        delete_room: 4,
        store_room_bytes: Some(3_600_000_000),
        ..RecorderStatus::default()
    };
    let report = json!({ "edge": scene.edge.id(), "room": 4, "status": status });
    scene.edge.work(scene.control(), "recordings", &report).await.is(200);
    assert!(lists("disk_filling").await);
    scene.stop().await;
}
