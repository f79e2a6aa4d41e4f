//! Requests to an edge that is frozen, or cut from this one.

use super::helpers::{
    World,
    live::clip,
    refused, until,
    wire::{self, Reply},
};
use media::hls::election::Status;
use parking_lot::Mutex;
use proto::{internal::ForwardRequest, keys};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};

const PEER: &str = "other";

fn from_peer(body: &Value) -> Reply {
    Reply::Http(200, vec![("x-keystone-edge", PEER.into())], body.to_string().into_bytes())
}

/// The paths that the other edge was asked for directly.
#[derive(Clone, Default)]
struct Requests(Arc<Mutex<Vec<String>>>);

impl Requests {
    fn count(&self, text: &str) -> usize {
        self.0.lock().iter().filter(|path| path.contains(text)).count()
    }
}

/// Registers another edge, and waits until it has failed a probe.
async fn add_suspect(world: &World, respond: fn() -> Reply) -> Requests {
    let requests = Requests::default();
    let log = requests.clone();
    let address = wire::serve(move |request| {
        log.0.lock().push(request.path.clone());
        if request.path.starts_with("/internal/") { respond() } else { Reply::Close }
    })
    .await;
    let url = format!("http://{address}");
    let seen_at_ms = kit::clock::unix_ms() + 600_000;
    let info =
        json!({ "id": PEER, "listen": "x", "url": url, "version": "1", "sessions": 0, "seen_at_ms": seen_at_ms });
    world.truth.redis(&["HSET", keys::EDGES, PEER, &info.to_string()]);
    until("it is probed again", || async { requests.count("/readyz") >= 2 }).await;
    requests
}

#[actix_web::test]
async fn a_new_publisher_does_not_wait_for_a_suspect() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    // An edge that awaited this status would go on to copy the window.
    let late_status = || {
        let status = Status { position: Some((9, 0)), ..Status::default() };
        Reply::Later(Duration::from_millis(900), Box::new(from_peer(&json!(status))))
    };
    let tags = clip(4, "");
    let requests = add_suspect(&world, late_status).await;
    let mut publisher = world.publish_rtmp().await;
    publisher.send_tags(&tags).await;
    world.viewer(0, "").await;
    assert!(requests.count("/hls/cam/status") > 0);
    assert_eq!(requests.count("/subscriptions/cam/hls"), 0);
}

#[actix_web::test]
async fn a_cue_takes_the_detour_and_is_never_sent_twice() {
    let world = World::start().await;
    let replies = Arc::new(Mutex::new(Vec::new()));
    let unused = replies.clone();
    world.truth.set_detour(move |ForwardRequest { body, .. }| match body {
        Some(_) => unused.lock().pop().expect("the cue is forwarded once"),
        None => from_peer(&json!({})),
    });
    world.truth.live_on(world.node(), "cam", 1);
    let direct = add_suspect(&world, || from_peer(&json!({ "id": "direct" }))).await;
    let key = world.stream_key("cam");
    let post = async |reply: Reply| {
        replies.lock().push(reply);
        let cue = json!({ "kind": "caption", "data": "Hello" });
        world.http.post(world.url("/rtc/v1/cues/cam")).bearer_auth(&key).json(&cue).send().await.unwrap()
    };
    let response = post(from_peer(&json!({ "id": "detour" }))).await;
    assert_eq!(response.json::<Value>().await.unwrap(), json!({ "id": "detour" }));
    // This cue may have arrived.
    refused(post(Reply::Close).await, 503, "dependency-unavailable").await;
    assert_eq!(direct.count("/cues/"), 0);
}
