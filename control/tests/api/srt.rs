//! SRT passphrases, and publishers that successive node failures have in common.

use super::{edge::new_session, media::Scene};
use serde_json::{Value, json};

#[actix_web::test]
async fn passphrase_is_sealed_shown_once_and_given_to_edges() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("/srt-passphrase");
    let at_edge = async || scene.edge.get(control, &format!("/internal{path}")).await;
    let is_set = async || control.get(&scene.path("/ingest"), owner).await.is(200).body["srt_passphrase_set"] == true;
    at_edge().await.is(404);

    let generated = control.put(&path, owner, json!({})).await.is(200).body;
    assert_eq!(generated["passphrase"].as_str().unwrap().len(), 32);
    assert_eq!(at_edge().await.is(200).body["passphrase"], generated["passphrase"]);
    for invalid in ["too short", "has a space inside", &"x".repeat(80), "pässphrase-ü"] {
        control.put(&path, owner, json!({ "passphrase": invalid })).await.is(422);
    }
    control.put(&path, owner, json!({ "passphrase": " pasted-passphrase\n" })).await.is(200);
    assert_eq!(at_edge().await.is(200).body["passphrase"], "pasted-passphrase");
    assert!(is_set().await);
    let sql =
        "SELECT encode(passphrase, 'escape') || (SELECT string_agg(a::text, '') FROM audit_log a) FROM srt_passphrases";
    let stored: String = scene.test.database.client().await.query_one(sql, &[]).await.unwrap().get(0);
    assert!(!stored.contains("pasted-passphrase") && stored.contains("stream.set_srt_passphrase"));

    control.delete(&path, owner).await.is(204);
    at_edge().await.is(404);
    assert!(!is_set().await);
}

#[actix_web::test]
async fn second_node_failure_under_a_stream_names_it() {
    let scene = Scene::start("public").await;
    let session = new_session();
    let control = scene.control();
    let root = scene.control().admin("webhooks").await;
    control
        .post("/v1/webhooks", Some(&root), json!({ "url": control.url, "events": ["stream.crash_suspected"] }))
        .await
        .is(201);
    let database = scene.test.database.client().await;
    let fail = async |node: &str| -> Vec<Value> {
        let failure = json!({ "stream": scene.stream, "session": session, "node": node, "service": "run1" });
        scene.edge.post(control, "/internal/v1/publishers:node-failed", &failure).await.is(204);
        let rows = database.query("SELECT data FROM events WHERE type = 'stream.crash_suspected'", &[]).await.unwrap();
        rows.iter().map(|row| row.get(0)).collect()
    };
    assert!(fail("old").await.is_empty());
    scene.test.database.run("UPDATE node_failures SET at = now() - interval '6 minutes'").await;
    assert!(fail("a").await.is_empty() && fail("a").await.is_empty());
    let events = fail("b").await;
    assert_eq!(fail("b").await, events, "a repeated report creates no event");
    let [event] = &events[..] else { panic!("{events:?}") };
    assert_eq!(
        [&event["stream"], &event["session"], &event["nodes"]],
        [&json!(scene.stream), &json!(session), &json!(["a", "b"])]
    );
}
