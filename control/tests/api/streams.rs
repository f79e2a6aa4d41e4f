//! Streams, their keys and their addresses.
use crate::helpers::{Test, send, signed};
use proto::{
    api::{NewStream, Stream},
    keys,
    secret::ClusterSecret,
    stream_key::StreamKey,
};
use reqwest::Method;
use serde_json::{Value, json};

#[actix_web::test]
async fn create_show_change_delete() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let made = control.stream(&ann, "private").await;
    let id = made.stream.id.clone();
    let path = format!("/v1/streams/{id}");
    assert_eq!(id.as_str().len(), 12);
    assert!(control.parts.ports.kv.json::<proto::fleet::StreamCache>(&keys::stream(&id)).await.unwrap().is_some());

    control.get(&path, Some(&ann)).await.is(200);
    control.get(&path, Some(&bob)).await.is_problem(404, "stream-not-found");
    control.get(&path, None).await.is_problem(404, "stream-not-found");
    control.patch(&path, Some(&bob), json!({ "title": "x" })).await.is_problem(404, "stream-not-found");
    control.delete(&path, None).await.is_problem(401, "unauthenticated");

    let changed = control.patch(&path, Some(&ann), json!({ "visibility": "unlisted" })).await.is(200);
    let changed: Stream = changed.read();
    assert_eq!((changed.title.as_str(), changed.visibility.as_str()), ("A stream", "unlisted"));
    control.get(&path, None).await.is(200);
    control.patch(&path, Some(&bob), json!({ "title": "x" })).await.is_problem(403, "forbidden");
    let cached: proto::fleet::StreamCache = control.parts.ports.kv.json(&keys::stream(&id)).await.unwrap().unwrap();
    assert_eq!(cached.visibility.as_str(), "unlisted");

    control.delete(&path, Some(&ann)).await.is(204);
    control.delete(&path, Some(&ann)).await.is_problem(404, "stream-not-found");
    control.get(&path, Some(&ann)).await.is_problem(404, "stream-not-found");
    assert!(control.parts.ports.kv.one(kit::kv::Cmd::get(&keys::stream(&id))).await.unwrap().is_nil());
    test.stop().await;
}

#[actix_web::test]
async fn bad_names_and_bodies_are_refused() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    for name in ["a.b", "a%2Eb", "a%2Fb", "%20", "..%2f", "a;b", "ä", &"x".repeat(65)] {
        control.get(&format!("/v1/streams/{name}"), Some(&ann)).await.is_problem(404, "stream-not-found");
    }
    let cases = [
        (json!({}), 400, "title"),
        (json!({ "title": "x", "colour": 1 }), 400, "colour"),
        (json!({ "title": "x", "visibility": "secret" }), 400, "visibility"),
        (json!({ "title": "" }), 422, "title"),
        (json!({ "title": "x".repeat(121) }), 422, "title"),
    ];
    for (body, status, field) in cases {
        let answer = control.post("/v1/streams", Some(&ann), body).await.is(status);
        assert_eq!(answer.body["field"], field, "{answer:?}");
    }
    let post = || signed(control.request(Method::POST, "/v1/streams"), Some(&ann));
    send(post().body("title=x")).await.is_problem(415, "content-type");
    send(post().header("content-type", "application/json").body("{")).await.is_problem(400, "bad-request");
    let huge = json!({ "title": "x".repeat(20_000) });
    send(post().json(&huge)).await.is_problem(413, "body-too-large");
    let wrong = control.request(Method::PUT, "/v1/streams");
    let answer = send(wrong).await;
    answer.is_problem(405, "method-not-allowed");
    assert_eq!(answer.header("allow"), Some("GET, POST"));
    test.stop().await;
}

#[actix_web::test]
async fn lists_are_paginated() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let root = control.admin("root").await;
    let mut ids = Vec::new();
    for _ in 0..5 {
        ids.insert(0, control.stream(&ann, "private").await.stream.id.to_string());
    }
    let mut found = Vec::new();
    let mut path = "/v1/streams?owner=me&limit=2".to_owned();
    loop {
        let page = control.get(&path, Some(&ann)).await.is(200).body;
        found.extend(page["items"].as_array().unwrap().iter().map(|item| item["id"].as_str().unwrap().to_owned()));
        let Some(cursor) = page["next_cursor"].as_str() else { break };
        path = format!("/v1/streams?owner=me&limit=2&cursor={cursor}");
    }
    assert_eq!(found, ids);
    assert_eq!(control.get("/v1/streams", None).await.is(200).body["items"], json!([]), "no stream is live");
    control.get("/v1/streams?owner=me", None).await.is_problem(401, "unauthenticated");
    control.get("/v1/streams?owner=all", Some(&ann)).await.is_problem(403, "forbidden");
    let all = control.get("/v1/streams?owner=all", Some(&root)).await.is(200);
    assert_eq!(all.body["items"].as_array().unwrap().len(), 5);
    for bad in ["limit=0", "limit=201"] {
        control.get(&format!("/v1/streams?{bad}"), None).await.is_problem(422, "invalid-value");
    }
    for bad in ["cursor=junk", "limit=x", "owner=bob", "colour=red"] {
        control.get(&format!("/v1/streams?{bad}"), None).await.is_problem(400, "bad-request");
    }
    test.stop().await;
}

/// Clients can forge cursors, so invalid ones must be rejected before they reach PostgreSQL.
#[actix_web::test]
async fn invalid_cursors_never_reach_the_database() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let root = control.admin("root").await;
    let stream = control.stream(&ann, "public").await.stream.id;
    let of_stream = |list: &str| format!("/v1/streams/{stream}/{list}?");
    let lists = [
        ("/v1/streams?".to_owned(), None),
        ("/v1/streams?owner=me&".to_owned(), Some(&ann)),
        (of_stream("tokens"), Some(&ann)),
        (of_stream("broadcasts"), Some(&ann)),
        (of_stream("sessions"), Some(&ann)),
        ("/v1/sessions?".to_owned(), Some(&ann)),
        ("/v1/users?".to_owned(), Some(&root)),
        ("/v1/audit?".to_owned(), Some(&root)),
    ];
    let id = "00000000000000000000000000000001";
    let cursors = [
        json!({ "t": 0, "i": "\0" }),
        json!({ "t": 0, "i": "" }),
        // A time outside PostgreSQL's range, and an invalid one.
        json!({ "t": -300_000_000_000_000_000_i64, "i": id }),
        json!({ "t": i64::MAX, "i": id }),
        json!("\0"),
    ];
    for (list, who) in &lists {
        for cursor in &cursors {
            let text = data_encoding::BASE64URL_NOPAD.encode(cursor.to_string().as_bytes());
            let answer = control.get(&format!("{list}cursor={text}"), *who).await;
            assert_eq!((answer.status.as_u16(), &answer.body["field"]), (400, &json!("cursor")), "{list}{cursor}");
        }
    }
    control.get("/v1/audit?target=%00", Some(&root)).await.is_problem(422, "invalid-value");
    test.stop().await;
}

#[actix_web::test]
async fn the_directory_shows_live_public_streams() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let public = control.stream(&ann, "public").await.stream.id;
    for visibility in ["public", "unlisted", "private"] {
        let id = if visibility == "public" { public.clone() } else { control.stream(&ann, visibility).await.stream.id };
        test.database.run(&claim(&id.to_string())).await;
    }
    control.stream(&ann, "public").await;
    let page = control.get("/v1/streams", None).await.is(200).body;
    assert_eq!(page["items"].as_array().unwrap().len(), 1, "{page}");
    assert_eq!(page["items"][0]["id"], public.as_str());
    assert_eq!(page["items"][0]["live"]["protocol"], "webrtc");
    let path = format!("/v1/streams/{public}");
    let bob = control.user("bob").await;
    let root = control.admin("root").await;
    let one = async |who| control.get(&path, who).await.is(200).body["live"].clone();
    for own in [one(Some(&ann)).await, one(Some(&root)).await] {
        assert_eq!((&own["node"], own["session"].is_string()), (&json!("n1"), true));
    }
    for foreign in [page["items"][0]["live"].clone(), one(Some(&bob)).await, one(None).await] {
        assert_eq!((foreign.get("node"), foreign.get("session")), (None, None), "{foreign}");
    }
    test.stop().await;
}

#[actix_web::test]
async fn the_directory_is_searched_and_sorted() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    for (who, title, visibility) in [
        (&ann, "Chess for all", "public"),
        (&bob, "Cooking", "public"),
        (&ann, "Chess in private", "private"),
        (&ann, "Chess, unlisted", "unlisted"),
    ] {
        let body = json!({ "title": title, "visibility": visibility });
        let made: NewStream = control.post("/v1/streams", Some(who), body).await.is(201).read();
        test.database.run(&claim(made.stream.id.as_str())).await;
    }
    let titles = async |query: &str| -> Vec<String> {
        let page = control.get(&format!("/v1/streams?{query}"), Some(&ann)).await.is(200).body;
        page["items"].as_array().unwrap().iter().map(|item| item["title"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(titles("").await, ["Cooking", "Chess for all"]);
    assert_eq!(titles("q=CHESS").await, ["Chess for all"]);
    assert_eq!(titles("q=bob%20cook&sort=viewers").await, ["Cooking"]);
    assert_eq!(titles("q=unlisted").await, [""; 0]);
    let first = control.get("/v1/streams?sort=viewers&limit=1", None).await.is(200).body;
    let cursor = first["next_cursor"].as_str().unwrap();
    assert_eq!(first["items"][0]["title"], "Cooking", "as many viewers, but newer");
    assert_eq!(titles(&format!("sort=viewers&limit=1&cursor={cursor}")).await, ["Chess for all"]);
    control.get(&format!("/v1/streams?q={}", "x".repeat(81)), None).await.is_problem(422, "invalid-value");
    control.get("/v1/streams?owner=me&q=x", Some(&ann)).await.is_problem(422, "invalid-value");
    control.get("/v1/streams?sort=title", None).await.is_problem(400, "bad-request");
    test.stop().await;
}

pub(crate) fn claim(stream: &str) -> String {
    format!(
        "INSERT INTO claims (stream_id, epoch, state, session_id, node, service, client_id, protocol, credential_kind,
                             credential, broadcast_id)
         VALUES ('{stream}', 1, 'live', gen_random_uuid(), 'n1', 's1', 'c1', 'webrtc', 'open', '', gen_random_uuid())"
    )
}

async fn check_secret(test: &Test) -> Vec<u8> {
    let published: proto::secret::PublishedSecrets = crate::helpers::until("secrets are published", async || {
        test.control.parts.ports.kv.json(keys::SECRETS).await.unwrap()
    })
    .await;
    let decoded = ClusterSecret::decode(&published.stream_key).unwrap();
    data_encoding::BASE64URL_NOPAD.decode(decoded.encode().as_bytes()).unwrap()
}

#[actix_web::test]
async fn keys_rotate_with_overlap() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let made: NewStream = control.stream(&ann, "public").await;
    let path = format!("/v1/streams/{}:rotate-key", made.stream.id);
    let secret = check_secret(&test).await;
    let first = StreamKey::parse(&made.stream_key, &secret).unwrap();
    assert_eq!(first.stream(), &made.stream.id);

    control.post(&path, Some(&bob), json!({})).await.is_problem(403, "forbidden");
    control.post(&path, Some(&ann), json!({ "overlap_seconds": 604_801 })).await.is_problem(422, "invalid-value");
    let rotated = control.post(&path, Some(&ann), json!({ "overlap_seconds": 600 })).await.is(200).body;
    let second = StreamKey::parse(rotated["stream_key"].as_str().unwrap(), &secret).unwrap();
    let valid = async |key: &StreamKey| {
        control::store::pg::stream_keys::find(&control.parts.ports.pg, &key.hash()).await.unwrap()
    };
    assert!(valid(&first).await.unwrap().expires_at.is_some() && valid(&second).await.unwrap().expires_at.is_none());
    let copied = async || {
        let reply =
            control.parts.ports.kv.one(kit::kv::Cmd::on("HGET", keys::COPIES).arg(made.stream.id.as_str())).await;
        reply.unwrap().json::<proto::internal::StreamCopy>().unwrap().unwrap().keys
    };
    assert_eq!(copied().await[&first.hash()], valid(&first).await.unwrap().expires_at);
    assert_eq!(copied().await[&second.hash()], None);

    // Without a body there is no overlap, and keys in an earlier overlap expire too.
    send(signed(control.request(Method::POST, &path), Some(&ann))).await.is(200);
    assert!(valid(&first).await.is_none() && valid(&second).await.is_none());
    let copied = copied().await;
    assert!(!copied.contains_key(&first.hash()) && !copied.contains_key(&second.hash()));
    test.stop().await;
}

#[actix_web::test]
async fn addresses_come_from_settings_or_from_the_request() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let id = control.stream(&ann, "public").await.stream.id;
    let ingest = format!("/v1/streams/{id}/ingest");
    let playback = format!("/v1/streams/{id}/playback");
    let request = signed(control.request(Method::GET, &ingest), Some(&ann));
    let proxied = request.header("x-forwarded-proto", "https").header("x-forwarded-host", "live.example.org");
    let urls = send(proxied).await.is(200).body;
    assert_eq!(urls["whip"], format!("https://live.example.org/rtc/v1/whip/{id}"));
    assert_eq!(urls["rtmp_server"], "rtmp://live.example.org:1935/live");
    assert_eq!(urls["rtmp_stream_key"], format!("{id}?token={{key}}"));
    let srt = format!("srt://live.example.org:10080?streamid=%23!::r=live/{id},m=publish,token={{key}}");
    assert_eq!(urls["srt"], srt);
    control.get(&ingest, Some(&bob)).await.is_problem(403, "forbidden");
    control.get(&ingest, None).await.is_problem(401, "unauthenticated");

    let set = [
        ("EDGE_BASE_URL", "https://edge.example"),
        ("HLS_BASE_URL", "https://cdn.example/x"),
        ("RTMP_BASE_URL", "rtmps://r.example"),
    ];
    let other = test.another(&set).await;
    let urls: Value = other.get(&playback, None).await.is(200).body;
    assert_eq!(urls["whep"], format!("https://edge.example/rtc/v1/whep/{id}"));
    assert_eq!(urls["hls"], format!("https://cdn.example/x/live/{id}.m3u8"));
    assert_eq!(urls["http_flv"], format!("https://cdn.example/x/live/{id}.flv"));
    let urls = other.get(&ingest, Some(&ann)).await.is(200).body;
    assert_eq!(urls["rtmp_server"], "rtmps://r.example/live");
    assert_eq!(urls["srt"].as_str().unwrap().split('?').next(), Some("srt://edge.example:10080"));
    other.stop().await;
    test.stop().await;
}
