//! Uploaded captions.

use super::{access::access, work};
use crate::{
    helpers::{client, send, signed},
    media::Scene,
};
use reqwest::{Method, redirect::Policy};
use serde_json::{Value, json};

const FILE: &str = "1\r\n00:00:01,000 --> 00:00:02,500\r\n<i>„Gruß“ für 5 €</i>\r\n";

#[actix_web::test]
async fn a_file_in_any_usual_encoding_replaces_the_captions_and_a_bad_one_nothing() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = |language: &str| scene.path(&format!("/recordings/{id}/captions/{language}"));
    let upload =
        |language: &str, body: Vec<u8>| send(signed(control.request(Method::PUT, &path(language)), owner).body(body));
    let request = json!({ "recording": id, "language": "de" });
    let stored = async || scene.edge.post(control, "/internal/v1/recordings:captions", &request).await.is(200).body;
    let revision = async || access(&scene, scene.stream.as_str(), id, &Value::Null).await.captions_revision;
    let expected =
        json!({ "languages": ["de"], "captions": [{ "start_ms": 1_000, "end_ms": 2_500, "text": "„Gruß“ für 5 €" }] });
    let marked = format!("\u{feff}{FILE}");
    let windows = encoding_rs::WINDOWS_1252.encode(FILE).0.into_owned();
    let utf16 = [FILE, &marked].map(|text| {
        [u16::to_le_bytes, u16::to_be_bytes].map(|order| text.encode_utf16().flat_map(order).collect::<Vec<_>>())
    });
    for file in [FILE.into(), marked.into(), windows.clone()].into_iter().chain(utf16.concat()) {
        let before = revision().await;
        assert_eq!(upload("ger", file).await.is(200).body, json!({ "language": "de", "captions": 1 }));
        assert_eq!((&stored().await, revision().await > before), (&expected, true));
    }
    for (language, file, line) in [
        ("de", FILE.replace("-->", "to").into(), 2),
        ("de", [FILE.as_bytes(), b"\xFF"].concat(), 4),
        ("ru", windows, 3),
    ] {
        let response = upload(language, file).await;
        let detail = response.is_problem(400, "bad-request").body["detail"].as_str().unwrap();
        assert!(detail.contains(&format!("line {line}: ")), "{detail}");
    }
    scene.test.database.run("UPDATE recordings SET stopped_at = now(), finished_at = now(), duration_ms = 36000").await;
    let late = upload("de", FILE.replace("00:00:", "01:00:").into()).await;
    let detail = late.is_problem(400, "bad-request").body["detail"].as_str().unwrap();
    assert!(detail.contains("starts at 3601 s, but the recording ends at 36 s"), "{detail}");
    upload("German", FILE.into()).await.is_problem(422, "invalid-value");
    assert_eq!(stored().await, expected);
    let request = signed(control.request(Method::GET, &path("de")), owner).build().unwrap();
    let download = client().redirect(Policy::none()).build().unwrap().execute(request).await.unwrap();
    assert!(download.headers()["location"].to_str().unwrap().contains(&format!("/{id}/captions.vtt?language=de&v=")));

    upload("en", FILE.into()).await.is(200);
    control.delete(&path("de"), owner).await.is(204);
    assert_eq!(stored().await, json!({ "languages": ["en"], "captions": [] }));
    control.delete(&scene.path(&format!("/recordings/{id}")), owner).await.is(204);
    upload("de", FILE.into()).await.is_problem(404, "recording-not-found");
    work(control, &scene.edge, json!({ "deleted": [id] })).await;
    assert_eq!(scene.test.database.count("recording_captions").await, 0);
    scene.stop().await;
}
