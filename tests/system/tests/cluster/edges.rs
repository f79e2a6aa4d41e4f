//! Edges that are drained through the API, and edges at their limits.
use crate::{
    rtmp::{play_frames, publish},
    support::{PATIENCE, Up, eventually, keeps_playing, metric},
};
use proto::{session::Role, stream::Visibility};
use reqwest::Method;
use serde_json::{Value, json};
use trials::media::{self, MediaError, PlayOptions};

async fn listed(up: &Up, edge: u16) -> Option<Value> {
    let url = format!("http://127.0.0.1:{}", up.cluster.plan().ports.edge_http(edge));
    let mut page = up.admin.value(Method::GET, "/v1/edges", None).await.unwrap();
    page["items"].as_array_mut().unwrap().drain(..).find(|info| info["url"] == url)
}

pub(crate) async fn drain(up: &Up, edge: u16, seconds: u64) -> Result<Value, String> {
    let path = format!("/v1/edges/{}:drain", listed(up, edge).await.unwrap()["id"].as_str().unwrap());
    let body = json!({ "deadline_seconds": seconds });
    up.admin.value(Method::POST, &path, Some(&body)).await.map_err(|error| error.to_string())
}

async fn is_asked_to_move(session_url: &str) -> bool {
    let response = reqwest::get(session_url).await.unwrap();
    assert_eq!(response.status(), 204);
    response.headers().contains_key("x-keystone-draining")
}

#[tokio::test]
async fn drained_edge_hands_over_its_work_and_exits_when_its_last_viewer_leaves() {
    let mut up = Up::start_default(&[]).await;
    let stream = up.stream(Visibility::Public).await.id;
    let copy = up.stream(Visibility::Public).await.id;
    let key = format!("{copy}?token={}", up.token(&copy, Role::Publish).await.token);
    let server = format!("rtmp://127.0.0.1:{}/live", up.cluster.plan().ports.edge_rtmp(0));
    let output = json!({ "name": "Copy", "url": server, "stream_key": key });
    up.user.value(Method::POST, &format!("/v1/streams/{stream}/outputs"), Some(&output)).await.unwrap();
    let _encoder = publish(&format!("{}?token={}", up.rtmp(0, &stream), up.token(&stream, Role::Publish).await.token));
    up.live(&stream).await;
    let staying = up.play_whep(0, &stream).await;
    let leaving = up.play_whep(1, &stream).await;
    let outputs_at = async |edge| metric(up.cluster.plan().ports.edge_http(edge), "keystone_edge_outputs").await;
    eventually("the edge without the publisher restreams", async || (outputs_at(1).await == 1).then_some(())).await;
    up.live(&copy).await;

    assert_eq!(drain(&up, 1, 3_600).await.unwrap()["state"], "draining");
    assert!(drain(&up, 0, 3_600).await.unwrap_err().contains("last-edge"));

    eventually("the viewer is asked to move", async || is_asked_to_move(leaving.session_url()).await.then_some(()))
        .await;
    assert!(!is_asked_to_move(staying.session_url()).await);
    eventually("the other edge restreams", async || (outputs_at(0).await == 1).then_some(())).await;
    assert_eq!(outputs_at(1).await, 0);
    up.live(&copy).await;
    assert!(play_frames(&up.rtmp(0, &copy), 25).await.status.success());
    let broadcasts = up.user.value(Method::GET, &format!("/v1/streams/{copy}/broadcasts"), None).await.unwrap();
    assert_eq!(broadcasts["items"].as_array().unwrap().len(), 1, "the platform saw the broadcast end: {broadcasts}");
    keeps_playing(&leaving).await;
    assert_eq!(listed(&up, 1).await.unwrap()["state"], "draining");

    reqwest::Client::new().delete(leaving.session_url()).send().await.unwrap().error_for_status().unwrap();
    eventually("the edge has signed off", async || listed(&up, 1).await.is_none().then_some(())).await;
    keeps_playing(&staying).await;
    up.cluster.children().start_again("edge-1").await.unwrap();
    up.stop().await;
}

#[tokio::test]
async fn signalled_edge_waits_for_its_encoder_only_while_another_edge_is_ready() {
    let mut up = Up::start_default(&[("EDGE_DRAIN_DEADLINE_SECONDS", "3600")]).await;
    let stream = up.stream(Visibility::Public).await.id;
    let token = up.token(&stream, Role::Publish).await.token;
    let mut encoder = publish(&format!("{}?token={token}", up.rtmp(0, &stream)));
    up.live(&stream).await;

    up.cluster.children().signal("edge-0", rustix::process::Signal::TERM).unwrap();
    let draining = async || listed(&up, 0).await.filter(|info| info["state"] == "draining");
    eventually("it is draining", draining).await;
    assert!(play_frames(&up.rtmp(1, &stream), 125).await.status.success());
    assert!(encoder.try_wait().unwrap().is_none(), "the encoder was disconnected");

    up.cluster.children().stop_one("edge-1").await.unwrap();
    tokio::time::timeout(PATIENCE, encoder.wait()).await.expect("the lone edge stops").unwrap();
    up.stop().await;
}

#[tokio::test]
async fn repeated_request_moves_the_deadline_at_which_clients_are_disconnected() {
    let mut up = Up::start_default(&[]).await;
    let stream = up.stream(Visibility::Public).await.id;
    let mut publisher = up.publish_whip(0, &stream).await;
    up.live(&stream).await;

    let deadline = drain(&up, 0, 3_600).await.unwrap()["drain_deadline_ms"].take();
    let reported = async || listed(&up, 0).await.filter(|info| info["drain_deadline_ms"] == deadline);
    eventually("the edge reports its deadline", reported).await;
    drain(&up, 0, 0).await.unwrap();

    assert!(tokio::time::timeout(PATIENCE, publisher.ended()).await.is_ok(), "the publisher stays connected");
    let unknown = up.admin.value(Method::POST, "/v1/edges/edge-unknown:drain", Some(&json!({}))).await;
    assert!(unknown.unwrap_err().to_string().contains("edge-not-found"));
    up.cluster.children().start_again("edge-0").await.unwrap();
    up.stop().await;
}

#[tokio::test]
async fn edge_at_its_bandwidth_limit_turns_new_viewers_away_and_keeps_the_others() {
    let up = Up::start_default(&[("EDGE_BANDWIDTH_LIMIT", "1")]).await;
    let stream = up.stream(Visibility::Public).await.id;
    let _encoder = publish(&format!("{}?token={}", up.rtmp(0, &stream), up.token(&stream, Role::Publish).await.token));
    up.live(&stream).await;
    let origin = format!("http://127.0.0.1:{}", up.cluster.plan().ports.edge_http(1));
    let local_ip = Some(up.cluster.plan().options.host);
    let whep = PlayOptions { url: format!("{origin}/rtc/v1/whep/{stream}"), local_ip, ..Default::default() };

    let mut admitted = Vec::new();
    eventually("the edge is more than half full and refuses a viewer", async || {
        match media::play(whep.clone()).await {
            Ok(viewer) => {
                admitted.push(viewer);
                None
            }
            Err(error) => {
                assert!(matches!(error, MediaError::Refused { status: 503, .. }), "{error:?}");
                listed(&up, 1).await.filter(|info| info["load"]["utilization_percent"].as_u64() > Some(50))
            }
        }
    })
    .await;

    // HLS viewers that fetch nothing leave the measured load as it is, so a burst of them must be refused by the estimate.
    let burst = (0..20).map(|_| reqwest::get(format!("{origin}/live/{stream}.m3u8")));
    let responses = futures_util::future::try_join_all(burst).await.unwrap();
    let refusal = responses.into_iter().find(|response| response.status() == 503).expect("a refusal");
    assert!(refusal.headers().contains_key("retry-after"));
    assert!(refusal.text().await.unwrap().contains("edge-full"));
    for viewer in &admitted {
        keeps_playing(viewer).await;
    }
    keeps_playing(&up.play_whep(0, &stream).await).await;
    up.stop().await;
}
