//! Outputs: what owners may set, and that keys of other platforms are shown to edges only.

use super::{
    edge::Edge,
    helpers::{Control, JWT_SECRET, until},
    media::Scene,
};
use proto::{
    api::{ClusterProblem, Output, Page},
    internal::OutputWork,
};
use serde_json::{Value, json};

const URL: &str = "rtmps://live.example.com/app";
const SRT: &str = "srt://live.example.com:9000";
const PASSPHRASE: &str = "a-secret-of-srt";

fn output(url: &str, key: &str) -> Value {
    json!({ "name": "Elsewhere", "url": url, "stream_key": key })
}

async fn work(control: &Control, edge: &Edge, reports: Value) -> Vec<OutputWork> {
    let body = json!({ "edge": edge.id(), "room": 4, "reports": reports, "leaving": false });
    edge.work(control, "outputs", &body).await.is(200).read()
}

#[actix_web::test]
async fn edges_are_given_the_outputs_of_live_streams_with_their_keys() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("/outputs");
    let stranger = control.user("stranger").await;
    control.get(&path, Some(&stranger)).await.is_problem(403, "forbidden");
    for (url, key) in [
        ("https://example.com/live", "k"),
        ("rtmp://example.com", "k"),
        ("rtmp://user:secret@example.com/live", "k"),
        (&format!("rtmp://example.com/{}", "x".repeat(500)), "k"),
        (URL, " "),
        (URL, "two words"),
        ("srt://live.example.com", "k"),
        ("srt://live.example.com:9000?streamid=k", "k"),
        ("srt://live.example.com:9000", "two words"),
        (URL, &"x".repeat(501)),
    ] {
        control.post(&path, owner, output(url, key)).await.is_problem(422, "invalid-value");
    }
    let srt = |url: &str, passphrase: &str| json!({ "name": "Elsewhere", "url": url, "stream_key": "", "passphrase": passphrase });
    for (url, passphrase) in [(SRT, "too short"), (SRT, "with a space in it"), (URL, PASSPHRASE)] {
        control.post(&path, owner, srt(url, passphrase)).await.is_problem(422, "invalid-value");
    }
    let made: Output = control.post(&path, owner, output(URL, " live_123-secret ")).await.is(201).read();
    let encrypted: Output = control.post(&path, owner, srt(SRT, PASSPHRASE)).await.is(201).read();
    let set_latency =
        async |millis| control.patch(&format!("{path}/{}", encrypted.id), owner, json!({ "latency_ms": millis })).await;
    set_latency(8_001).await.is_problem(422, "invalid-value");
    assert_eq!(set_latency(900).await.is(200).body["latency_ms"], 900);
    for _ in 2..10 {
        control.post(&path, owner, output(URL, "other")).await.is(201);
    }
    control.post(&path, owner, output(URL, "other")).await.is_problem(409, "too-many-outputs");
    let shown = control.get(&path, owner).await.is(200).body.to_string();
    assert!(shown.contains("live.example.com") && !shown.contains("secret"), "{shown}");
    let hidden =
        "DO $$ BEGIN ASSERT (SELECT bool_and(position('live_123'::bytea IN stream_key) = 0) FROM outputs); END $$";
    scene.test.database.run(hidden).await;

    let edge = Edge::named("edge-2");
    assert_eq!(work(control, &edge, json!([])).await, [], "the stream is not live");
    scene.live("pub").await;
    let given = until("the edge has it", async || {
        work(control, &edge, json!([])).await.into_iter().find(|work| work.id == made.id)
    })
    .await;
    assert_eq!((given.url.as_str(), given.stream_key.as_str()), (URL, "live_123-secret"));
    let other = work(control, &edge, json!([])).await.into_iter().find(|work| work.id == encrypted.id).unwrap();
    assert_eq!(
        (other.url.as_str(), other.stream_key.as_str(), other.passphrase.as_deref()),
        (SRT, "", Some(PASSPHRASE))
    );
    assert_eq!((given.latency_ms, other.latency_ms), (None, Some(900)));
    let report = json!([{ "id": made.id, "state": "failed", "kbps": 0, "error": "no luck" }]);
    work(control, &edge, report.clone()).await;
    let listed = control.get(&path, owner).await.is(200).body["items"][0].clone();
    assert_eq!((&listed["state"], &listed["error"]), (&json!("failed"), &json!("no luck")));
    work(control, &scene.edge, json!([{ "id": made.id, "state": "live", "kbps": 1 }])).await;
    assert_eq!(control.get(&path, owner).await.body["items"][0]["state"], "failed", "another edge's report is ignored");

    // After a rotation, keys can be decrypted as long as the previous secret is configured.
    let next = "another secret of 32 bytes or more, for later";
    let rotated = scene.test.another(&[("JWT_SECRET", next), ("JWT_SECRET_PREVIOUS", JWT_SECRET)]).await;
    assert!(work(&rotated, &edge, json!([])).await.contains(&given));
    rotated.stop().await;

    let one = format!("{path}/{}", made.id);
    let off: Output = control.patch(&one, owner, json!({ "enabled": false })).await.is(200).read();
    assert!(!off.enabled);
    control.delete(&one, owner).await.is(204);
    control.delete(&one, owner).await.is_problem(404, "output-not-found");
    scene.stop().await;
}

#[actix_web::test]
async fn a_failing_restream_is_a_problem_until_it_sends_or_stops() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let admin = control.admin("admin").await;
    let edge = Edge::named("edge-2");
    let made: Output = control.post(&scene.path("/outputs"), owner, output(URL, "a-secret")).await.is(201).read();
    scene.live("pub").await;
    until("the edge has it", async || work(control, &edge, json!([])).await.pop()).await;
    let problems = async || {
        let listed: Page<ClusterProblem> = control.get("/v1/problems", Some(&admin)).await.is(200).read();
        Vec::from_iter(listed.items.into_iter().filter(|problem| problem.code == "restream_failed"))
    };
    let problems_after = async |state: &str| {
        let error = (state == "failed").then_some("no luck");
        work(control, &edge, json!([{ "id": made.id, "state": state, "kbps": 0, "error": error }])).await;
        problems().await
    };
    assert_eq!(problems_after("connecting").await, []);
    let failed = problems_after("failed").await;
    let [problem] = &failed[..] else { panic!("{failed:?}") };
    assert_eq!(problem.subject, made.id.to_string());
    assert_eq!(problem.stream.as_ref(), Some(&scene.stream));
    assert_eq!(
        problem.detail,
        format!(r#"the restream "Elsewhere" of "A stream" ({}) is failing: no luck"#, scene.stream)
    );

    assert_eq!(problems_after("connecting").await, failed, "a retry does not end it");
    let retrying: Page<Output> = control.get(&scene.path("/outputs"), owner).await.is(200).read();
    assert_eq!(retrying.items[0].error, None, "only the state `failed` shows an error");
    assert_eq!(problems_after("live").await, []);

    assert_eq!(problems_after("failed").await, failed);
    control.patch(&scene.path(&format!("/outputs/{}", made.id)), owner, json!({ "enabled": false })).await.is(200);
    assert_eq!(problems().await, []);
    scene.stop().await;
}

#[actix_web::test]
async fn a_changed_destination_reaches_the_edge_while_live() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let edge = Edge::named("edge-2");
    let made: Output = control.post(&scene.path("/outputs"), owner, output(URL, "wrong")).await.is(201).read();
    let path = scene.path(&format!("/outputs/{}", made.id));
    scene.live("pub").await;
    assert_eq!(work(control, &edge, json!([])).await[0].stream_key, "wrong");
    let moved = control.patch(&path, owner, json!({ "url": "rtmps://other.example.com/app" })).await;
    assert_eq!(moved.is_problem(422, "invalid-value").body["field"], "stream_key");
    for (change, expected) in [
        (json!({ "stream_key": "right" }), (URL, "right", None)),
        (json!({ "name": "Renamed" }), (URL, "right", None)),
        (json!({ "url": SRT, "stream_key": "id", "passphrase": PASSPHRASE }), (SRT, "id", Some(PASSPHRASE))),
        (json!({ "stream_key": "" }), (SRT, "", Some(PASSPHRASE))),
        (json!({ "passphrase": "" }), (SRT, "", None)),
    ] {
        control.patch(&path, owner, change).await.is(200);
        let given = work(control, &edge, json!([])).await.remove(0);
        assert_eq!((given.url.as_str(), given.stream_key.as_str(), given.passphrase.as_deref()), expected);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_key_pasted_into_the_url_stays_secret() {
    let scene = Scene::start("public").await;
    for key in ["", "secret?a=b/c"] {
        let body = output(&format!("{URL}/secret?a=b/c"), key);
        assert_eq!(
            scene.control().post(&scene.path("/outputs"), Some(&scene.owner), body).await.is(201).body["url"],
            URL
        );
    }
    scene.live("pub").await;
    let given = work(scene.control(), &Edge::named("edge-2"), json!([])).await;
    assert_eq!([&given[0].stream_key, &given[1].stream_key], ["secret?a=b/c"; 2]);
    assert_eq!(scene.test.database.count("audit_log WHERE detail::text ~ 'secret|/app'").await, 0);
    scene.stop().await;
}

#[actix_web::test]
async fn an_unreadable_key_fails_only_its_own_output() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("/outputs");
    let broken: Output = control.post(&path, owner, output(URL, "one")).await.is(201).read();
    scene.test.database.run("UPDATE outputs SET stream_key = 'damaged'").await;
    control.post(&path, owner, output(URL, "two")).await.is(201);
    scene.live("pub").await;
    let edge = Edge::named("edge-2");
    assert_eq!(work(control, &edge, json!([])).await.len(), 1);
    assert_eq!(control.get(&path, owner).await.body["items"][0]["state"], "failed");
    control.patch(&format!("{path}/{}", broken.id), owner, json!({ "stream_key": "one" })).await.is(200);
    assert_eq!(work(control, &edge, json!([])).await.len(), 2);
    scene.stop().await;
}

#[actix_web::test]
async fn running_rtmp_outputs_warn_of_audio_that_platforms_reject() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("/outputs");
    for url in [URL, SRT] {
        control.post(&path, owner, output(url, "k")).await.is(201);
    }
    let session = scene.live("pub").await.session;
    for (channels, rate, code) in
        [(6, 48_000, Some("surround_audio")), (1, 16_000, Some("audio_sample_rate")), (2, 44_100, None)]
    {
        let audio = json!({ "codec": "AAC", "channels": channels, "sample_rate": rate, "kbps": 128 });
        let health = json!({ "status": "good", "stalls": 0, "warnings": [], "audio": audio });
        let media = json!({ "video": true, "audio": true, "webrtc": true, "unplayable_video": false, "unplayable_audio": false });
        let report = json!([{ "session": session, "health": health, "media": media }]);
        scene.edge.post(control, "/internal/v1/health", &report).await.is(204);
        assert_eq!(work(control, &Edge::named("edge-2"), json!([])).await.len(), 2);
        let items = &control.get(&path, owner).await.is(200).body["items"];
        assert_eq!([0, 1].map(|index| items[index]["warnings"][0]["code"].as_str()), [code, None]);
    }
    scene.stop().await;
}
