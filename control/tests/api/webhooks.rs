//! Webhooks: events arrive signed, in order and once, whatever their receiver and the control-apis do.

mod accounts;

use super::{
    helpers::{Control, Session, Test, until},
    media::{Node, Scene},
};
use actix_web::{App, HttpRequest, HttpResponse, HttpServer, dev::ServerHandle, web};
use aws_lc_rs::hmac;
use data_encoding::BASE64;
use proto::{
    api::{DeliveryState, NewWebhook, Webhook},
    node::NodeState,
};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

/// A received webhook request, and its response.
#[derive(Debug, Clone)]
struct Got {
    id: String,
    signed: String,
    signatures: Vec<String>,
    body: Value,
    status: u16,
}

/// Maps a request's index to its response status and delay.
type ResponsePolicy = fn(usize) -> (u16, Duration);

struct Receiver {
    port: u16,
    got: Arc<Mutex<Vec<Got>>>,
    server: ServerHandle,
}

impl Drop for Receiver {
    fn drop(&mut self) {
        drop(self.server.stop(false));
    }
}

impl Receiver {
    fn start(port: u16, policy: ResponsePolicy) -> Self {
        let got = Arc::new(Mutex::new(Vec::new()));
        let data = web::Data::new(Arc::clone(&got));
        let take = move |req: HttpRequest, body: String, got: web::Data<Arc<Mutex<Vec<Got>>>>| async move {
            let header = |name: &str| req.headers().get(name).unwrap().to_str().unwrap().to_owned();
            let id = header("webhook-id");
            let signed = format!("{id}.{}.{body}", header("webhook-timestamp"));
            let signatures = header("webhook-signature").split(' ').map(str::to_owned).collect();
            let (number, status, pause) = {
                let mut got = got.lock().unwrap();
                let (status, pause) = policy(got.len());
                got.push(Got { id, signed, signatures, body: serde_json::from_str(&body).unwrap(), status: 0 });
                (got.len() - 1, status, pause)
            };
            tokio::time::sleep(pause).await;
            got.lock().unwrap()[number].status = status;
            let mut response = HttpResponse::build(status.try_into().unwrap());
            if status == 429 {
                response.insert_header(("retry-after", "1800"));
            }
            response.finish()
        };
        let server = HttpServer::new(move || App::new().app_data(data.clone()).default_service(web::to(take)));
        let server = server.workers(1).disable_signals().bind(("127.0.0.1", port)).unwrap();
        let port = server.addrs()[0].port();
        let server = server.run();
        let handle = server.handle();
        actix_web::rt::spawn(server);
        Self { port, got, server: handle }
    }

    fn url(&self) -> String {
        format!("http://127.0.0.1:{}/events?code=7", self.port)
    }

    fn got(&self) -> Vec<Got> {
        self.got.lock().unwrap().clone()
    }

    async fn has(&self, count: usize) -> Vec<Got> {
        until("the events", async || Some(self.got()).filter(|got| got.len() >= count)).await
    }
}

const FINE: ResponsePolicy = |_| (204, Duration::ZERO);

fn signature(secret: &str, signed: &str) -> String {
    let key = BASE64.decode(secret.strip_prefix("whsec_").unwrap().as_bytes()).unwrap();
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), signed.as_bytes());
    format!("v1,{}", BASE64.encode(tag.as_ref()))
}

async fn create(control: &Control, admin: &Session, body: Value) -> NewWebhook {
    control.post("/v1/webhooks", Some(admin), body).await.is(201).read()
}

#[actix_web::test]
async fn a_streams_events_arrive_signed_and_in_order() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let receiver = Receiver::start(0, FINE);
    let admin = control.admin("admin").await;
    let made =
        create(control, &admin, json!({ "url": receiver.url(), "events": ["stream.live", "stream.ended"] })).await;
    scene.live("pub1").await;
    receiver.has(1).await;
    // Another encoder takes over in one statement: the first broadcast ends before the second begins.
    let param = format!("?token={}&takeover=1", scene.made.stream_key);
    let taken = scene.node.body("on_publish", "rtmp", "pub2", scene.stream.as_str(), &param);
    assert_eq!(scene.node.hook(control, &taken).await, 0);
    scene.node.hook(control, &scene.node.unpublish(&scene.stream, "pub2")).await;
    let got = receiver.has(4).await;
    let types: Vec<_> = got.iter().map(|got| got.body["type"].as_str().unwrap()).collect();
    assert_eq!(types, ["stream.live", "stream.ended", "stream.live", "stream.ended"]);
    let reasons: Vec<_> = got.iter().map(|got| got.body["data"]["reason"].clone()).collect();
    assert_eq!(reasons, [Value::Null, json!("taken_over"), Value::Null, json!("client_left")]);
    let data = &got[1].body["data"];
    assert_eq!((&data["stream"], &data["title"]), (&json!(scene.stream), &json!("A stream")));
    assert_eq!(data["broadcast"], got[0].body["data"]["broadcast"]);
    let path = format!("/v1/streams/{}", scene.stream);
    let shown = control.get(&path, Some(&scene.owner)).await.is(200).body;
    assert_eq!(data["owner"], shown["owner"], "an id as the API writes it");
    assert!(data["ended_at"].as_str().unwrap().ends_with('Z'), "{data}");
    for got in &got {
        assert_eq!(got.signatures, [signature(&made.secret, &got.signed)]);
    }

    // After a rotation, both secrets are valid for a day.
    let path = format!("/v1/webhooks/{}", made.webhook.id);
    let rotated: NewWebhook =
        control.post(&format!("{path}:rotate-secret"), Some(&admin), json!({})).await.is(200).read();
    assert!(rotated.webhook.previous_secret_valid_until.is_some() && rotated.secret != made.secret);
    control.post(&format!("{path}:test"), Some(&admin), json!({})).await.is(200);
    let last = receiver.has(5).await.pop().unwrap();
    assert_eq!(last.body["type"], "webhook.test");
    assert_eq!(last.signatures, [&rotated.secret, &made.secret].map(|secret| signature(secret, &last.signed)));

    // Deliveries are listed, and a replayed event keeps its id.
    let list = async || control.get(&format!("{path}/deliveries?limit=2"), Some(&admin)).await.is(200).body;
    until("the delivery is stored", async || (list().await["items"][0]["state"] == "delivered").then_some(())).await;
    let page = list().await;
    assert_eq!((&page["items"][0]["id"], &page["items"][0]["status"]), (&json!(last.id), &json!(204)));
    let cursor = page["next_cursor"].as_str().unwrap();
    let older = control.get(&format!("{path}/deliveries?cursor={cursor}"), Some(&admin)).await.is(200).body;
    assert_eq!(older["items"].as_array().unwrap().len(), 3);
    let again = json!({ "from": "2020-01-01T00:00:00Z" });
    let replayed = control.post(&format!("{path}:replay"), Some(&admin), again).await.is(200).body;
    assert_eq!(replayed["events"], 4);
    let all = receiver.has(9).await;
    let ids = |got: &[Got]| got.iter().map(|got| got.id.clone()).collect::<Vec<_>>();
    assert_eq!(ids(&all[5..]), ids(&all[..4]));
    scene.stop().await;
}

#[actix_web::test]
async fn viewer_events_go_to_subscribers_without_the_address() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let receiver = Receiver::start(0, FINE);
    let admin = control.admin("admin").await;
    let view = |id: &str| {
        format!(
            "INSERT INTO views (id, stream_id, protocol, ip, started_at, ended_at, reason, bytes)
             VALUES ('{id}', '{}', 'webrtc', '192.0.2.1', now(), now(), 'client_left', 7)",
            scene.stream
        )
    };
    create(control, &admin, json!({ "url": receiver.url(), "events": ["stream.ended"] })).await;
    let unasked = "00000000-0000-0000-0000-000000000001";
    let asked = "00000000-0000-0000-0000-000000000002";
    scene.test.database.run(&view(unasked)).await;
    create(control, &admin, json!({ "url": receiver.url(), "events": ["session.ended"] })).await;
    scene.test.database.run(&view(asked)).await;
    let got = receiver.has(1).await;
    let data = &got[0].body["data"];
    assert_eq!(
        (&got[0].body["type"], &data["session"], &data["bytes"]),
        (&json!("session.ended"), &json!(asked.replace('-', "")), &json!(7))
    );
    assert!(data.get("ip").is_none() && got.len() == 1, "{got:?}");
    scene.stop().await;
}

#[actix_web::test]
async fn a_viewer_joining_and_leaving_gives_two_ordered_events() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let receiver = Receiver::start(0, FINE);
    let admin = control.admin("admin").await;
    create(control, &admin, json!({ "url": receiver.url(), "events": ["session.started", "session.ended"] })).await;
    scene.live("pub").await;
    assert_eq!(scene.play("rtmp", "viewer", "").await, 0);
    let stop = scene.node.body("on_stop", "rtmp", "viewer", scene.stream.as_str(), "");
    assert_eq!(scene.node.hook(control, &stop).await, 0);
    let got = receiver.has(2).await;
    let events: Vec<_> = got.iter().map(|got| (&got.body["type"], &got.body["data"]["session"])).collect();
    let session = events[0].1;
    assert_eq!(events, [(&json!("session.started"), session), (&json!("session.ended"), session)]);
    assert_eq!(
        (&got[0].body["data"]["stream"], &got[0].body["data"]["protocol"]),
        (&json!(scene.stream), &json!("rtmp"))
    );
    scene.stop().await;
}

#[actix_web::test]
async fn nodes_joining_and_failing_produce_events() {
    let test = Test::start().await;
    let control = &test.control;
    let receiver = Receiver::start(0, FINE);
    let admin = control.admin("admin").await;
    create(control, &admin, json!({ "url": receiver.url() })).await;
    let other = test.another(&[]).await;
    let node = Node::start(control).await;
    receiver.has(1).await;
    node.die().await;
    node.is(control, NodeState::Down).await;
    let got = receiver.has(2).await;
    let events: Vec<_> = got.iter().map(|got| (got.body["type"].clone(), got.body["data"]["node"].clone())).collect();
    assert_eq!(events, [(json!("node.up"), json!("n1")), (json!("node.down"), json!("n1"))]);
    other.stop().await;
    test.stop().await;
}

#[actix_web::test]
async fn private_networks_and_bad_input_are_refused() {
    let test = Test::start().await;
    let control = &test.control;
    let admin = control.admin("admin").await;
    let user = control.user("user").await;
    let body = json!({ "url": "https://example.com/hook/private-part" });
    for (url, events) in [
        ("http://10.0.0.1/", json!(["stream.live"])),
        ("http://169.254.169.254/latest", json!(["stream.live"])),
        ("http://[::1]:8081/", json!(["stream.live"])),
        ("ftp://example.com/", json!(["stream.live"])),
        ("https://user:secret@example.com/", json!(["stream.live"])),
        ("example.com", json!(["stream.live"])),
        ("https://example.com/", json!([])),
        ("https://example.com/", json!(["webhook.test"])),
        (&format!("https://example.com/{}", "x".repeat(2_000)), json!(["stream.live"])),
    ] {
        for who in [&admin, &user] {
            let refused = control.post("/v1/webhooks", Some(who), json!({ "url": url, "events": events })).await;
            refused.is_problem(422, "invalid-value");
        }
    }
    let made = create(control, &admin, body.clone()).await;
    assert_eq!(made.webhook.events.len(), 6);
    let path = format!("/v1/webhooks/{}", made.webhook.id);
    let changed: Webhook =
        control.patch(&path, Some(&admin), json!({ "events": ["node.down"], "enabled": false })).await.is(200).read();
    assert_eq!((changed.enabled, changed.events.len(), changed.url), (false, 1, made.webhook.url));
    // The audit log has neither the secret nor the rest of the URL, which may be secret too.
    let log = control.get("/v1/audit", Some(&admin)).await.is(200).body.to_string();
    assert!(log.contains("webhook.create") && log.contains("example.com"), "{log}");
    assert!(!log.contains("private-part") && !log.contains(&made.secret), "{log}");
    for _ in 1..20 {
        create(control, &admin, body.clone()).await;
    }
    control.post("/v1/webhooks", Some(&admin), body).await.is_problem(409, "too-many-webhooks");
    control.delete(&path, Some(&admin)).await.is(204);
    control.delete(&path, Some(&admin)).await.is_problem(404, "webhook-not-found");
    control.post(&format!("{path}:test"), Some(&admin), json!({})).await.is_problem(404, "webhook-not-found");
    test.stop().await;
}

const SUBJECTS: usize = 6;
const EVENTS: usize = 8;

/// Writes an event of each subject, as a change in Postgres does.
async fn emit_events(control: &Control, number: usize) {
    let client = control.parts.ports.pg.get().await.unwrap();
    let sql = format!(
        "INSERT INTO events (type, subject, data)
         SELECT 'stream.live', 'stream/s' || s, jsonb_build_object('stream', s, 'number', {number})
         FROM generate_series(1, {SUBJECTS}) s"
    );
    client.batch_execute(&sql).await.unwrap();
}

async fn expect_every_event_in_order(receiver: &Receiver) {
    let good = async {
        loop {
            let good: Vec<_> = receiver.got().into_iter().filter(|got| (200..300).contains(&got.status)).collect();
            if good.iter().map(|got| &got.id).collect::<BTreeSet<_>>().len() >= SUBJECTS * EVENTS {
                return good;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    // A killed sender's leases expire after 20 s, and rejections cause a backoff.
    let good = tokio::time::timeout(Duration::from_secs(90), good).await.expect("every event arrives");
    let mut seen: BTreeMap<i64, Vec<(String, i64)>> = BTreeMap::new();
    for got in &good {
        let data = &got.body["data"];
        let event = (got.id.clone(), data["number"].as_i64().unwrap());
        let of = seen.entry(data["stream"].as_i64().unwrap()).or_default();
        // An event that was acknowledged just as its sender was killed arrives twice, with the same id.
        if !of.contains(&event) {
            of.push(event);
        }
    }
    assert_eq!(seen.len(), SUBJECTS);
    for events in seen.values() {
        let numbers: Vec<_> = events.iter().map(|(_, number)| *number).collect();
        assert_eq!(numbers, (0..i64::try_from(EVENTS).unwrap()).collect::<Vec<_>>());
    }
}

/// One receiver is down, then slow and flaky, while control-apis are killed. Another does not wait for it.
#[actix_web::test]
async fn nothing_is_missing_or_reordered_despite_failures() {
    let test = Test::start().await;
    let admin = test.control.admin("admin").await;
    let quick = Receiver::start(0, FINE);
    let port = kit::testing::free_port();
    for port in [port, quick.port] {
        create(&test.control, &admin, json!({ "url": format!("http://127.0.0.1:{port}/") })).await;
    }
    let mut others = vec![test.another(&[]).await, test.another(&[]).await];
    for number in 0..EVENTS / 2 {
        emit_events(&test.control, number).await;
    }
    assert_eq!(quick.has(SUBJECTS * EVENTS / 2).await.len(), SUBJECTS * EVENTS / 2);
    // One request in five is rejected, and one in seven is delayed.
    let flaky = Receiver::start(port, |number| {
        let pause = if number.is_multiple_of(7) { Duration::from_millis(400) } else { Duration::ZERO };
        (if number.is_multiple_of(5) { 500 } else { 200 }, pause)
    });
    for number in EVENTS / 2..EVENTS {
        emit_events(&test.control, number).await;
        // It is killed while it waits for a response, so other control-apis must resend the request.
        flaky.has(1).await;
        until("a request is in flight", async || flaky.got().iter().any(|got| got.status == 0).then_some(())).await;
        drop(others.pop());
    }
    // A killed sender may have leased events of both receivers.
    tokio::join!(expect_every_event_in_order(&flaky), expect_every_event_in_order(&quick));
    let left = async || {
        let hooks = test.control.get("/v1/webhooks", Some(&admin)).await.is(200).body;
        hooks["items"].as_array().unwrap().iter().all(|hook| hook["pending"] == 0).then_some(())
    };
    until("no delivery is pending", left).await;
    let state = json!(DeliveryState::Delivered);
    let hooks = test.control.get("/v1/webhooks", Some(&admin)).await.is(200).body;
    for hook in hooks["items"].as_array().unwrap() {
        let path = format!("/v1/webhooks/{}/deliveries?limit=200", hook["id"].as_str().unwrap());
        let all = test.control.get(&path, Some(&admin)).await.is(200).body;
        assert!(all["items"].as_array().unwrap().iter().all(|delivery| delivery["state"] == state));
    }
    test.stop().await;
}

#[actix_web::test]
async fn gone_disables_a_webhook_and_retry_after_pauses_it() {
    let test = Test::start().await;
    let control = &test.control;
    let admin = test.control.admin("admin").await;
    let gone = Receiver::start(0, |_| (410, Duration::ZERO));
    let busy = Receiver::start(0, |_| (429, Duration::ZERO));
    let mut ids = Vec::new();
    for receiver in [&gone, &busy] {
        let id = create(control, &admin, json!({ "url": receiver.url() })).await.webhook.id;
        control.post(&format!("/v1/webhooks/{id}:test"), Some(&admin), json!({})).await.is(200);
        ids.push(id);
    }
    until("one is disabled and one is failing", async || {
        let counts = control.get("/v1/diagnostics", Some(&admin)).await.is(200).body["webhooks"].clone();
        (counts["disabled"] == 1 && counts["failing"] == 1).then_some(())
    })
    .await;
    assert_eq!(
        test.database.count("deliveries WHERE status = 429 AND next_at = tried_at + interval '1800 s'").await,
        1
    );
    test.database.run("INSERT INTO events (type, subject, data) VALUES ('stream.live', 'stream/other', '{}')").await;
    for id in ids {
        assert!(control::store::pg::webhooks::take(&control.parts.ports.pg, id, 9, 9).await.unwrap().is_empty());
    }
    assert_eq!((gone.got().len(), busy.got().len()), (1, 1));
    test.stop().await;
}
