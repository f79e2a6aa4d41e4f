//! Why a broadcast ended, as its streamer reads it the day after: an encoder that stops says so, and one that is lost does not.
use crate::{
    demo::kill,
    support::{SHORT_RECONNECT_WINDOW, Up, eventually, within},
};
use futures_util::future::join_all;
use proto::{
    StreamId,
    api::{CreateStream, NewStream},
    session::EndReason,
    stream::Visibility,
};
use reqwest::Method;
use serde_json::json;
use std::time::Duration;

/// Longer than the 30 s after which WebRTC consent expires.
const END_TIMEOUT: Duration = Duration::from_secs(50);

#[tokio::test]
async fn history_tells_a_lost_streamer_from_one_who_stopped() {
    let mut up = Up::start_default(&[SHORT_RECONNECT_WINDOW]).await;
    let webhook = json!({ "url": "https://webhooks.invalid/", "events": ["stream.ended"] });
    let webhook = up.admin.value(Method::POST, "/v1/webhooks", Some(&webhook)).await.unwrap();
    let lost = webrtc(&up).await;
    let ports = up.cluster.plan().ports;
    let rtmp = |id: &StreamId, key: &str| format!("rtmp://127.0.0.1:{}/live/{id}?token={key}", ports.edge_rtmp(0));
    let srt = |id: &StreamId, key: &str| {
        format!("srt://127.0.0.1:{}?streamid=%23!::r=live/{id},m=publish,token={key}", ports.edge_srt(0))
    };
    let publish = async |by: &str| {
        let body = CreateStream { title: by.to_owned(), visibility: Visibility::Public, ..CreateStream::default() };
        let NewStream { stream, stream_key, .. } = up.user.create_stream(&body).await.unwrap();
        let encoder = match by {
            "srt" => crate::srt::publish(&srt(&stream.id, &stream_key)),
            _ => crate::rtmp::publish(&rtmp(&stream.id, &stream_key)),
        };
        eventually("the stream is live", async || up.user.stream(&stream.id).await.ok()?.live).await;
        (stream.id, encoder)
    };
    let protocols = ["rtmp", "srt"];
    join_all(protocols.into_iter().map(async |by| {
        for (how, expected) in [
            ("-INT", EndReason::ClientLeft),
            ("-KILL", EndReason::ConnectionLost),
            ("-STOP", EndReason::ConnectionLost),
        ] {
            let (stream, encoder) = publish(by).await;
            if expected == EndReason::ClientLeft {
                // FFmpeg does not unpublish when it is interrupted before it has started encoding.
                let path = format!("/v1/streams/{stream}/health");
                within(END_TIMEOUT, "media has arrived", async || {
                    let health = up.user.value(Method::GET, &path, None).await.unwrap();
                    (health["status"] != "pending" && health["status"] != "offline").then_some(())
                })
                .await;
            }
            kill(encoder.id().unwrap(), how).await;
            assert_eq!(reason(&up, &stream).await, expected, "{by}, {how}");
        }
    }))
    .await;
    let (stream, _encoder) = publish("rtmp").await;
    up.cluster.children().kill("edge-0").await.unwrap();
    assert_eq!(reason(&up, &stream).await, EndReason::Reconciled, "nobody knows any more");
    up.cluster.children().start_again("edge-0").await.unwrap();
    let (stream, _encoder) = publish("rtmp").await;
    up.cluster.children().stop_one("edge-0").await.unwrap();
    assert_eq!(reason(&up, &stream).await, EndReason::StreamMoved, "its edge was stopped");
    assert_eq!(reason(&up, &lost).await, EndReason::ConnectionLost, "WebRTC");
    up.cluster.children().start_again("edge-0").await.unwrap();
    let path = format!("/v1/webhooks/{}/deliveries", webhook["webhook"]["id"].as_str().unwrap());
    let sent = up.admin.value(Method::GET, &path, None).await.unwrap();
    let sent = sent["items"].as_array().unwrap();
    assert_eq!(sent.len(), 3 * protocols.len() + 4);
    for event in sent {
        let data = &event["data"];
        let path = format!("/v1/streams/{}/broadcasts", data["stream"].as_str().unwrap());
        let broadcasts = up.user.value(Method::GET, &path, None).await.unwrap();
        assert_eq!(data["reason"], broadcasts["items"][0]["reason"], "webhooks are sent the same reason");
    }
    // RFC 9725: expired consent also frees the stream for the next publisher.
    up.publish_whip(1, &lost).await.stop().await.unwrap();
    up.stop().await;
}

/// One browser stops, and another one is lost: its stream is given back, for a WebRTC client may be silent for 30 s. The other edge is to end meanwhile.
async fn webrtc(up: &Up) -> StreamId {
    let stopped = up.stream(Visibility::Public).await.id;
    let lost = up.stream(Visibility::Public).await.id;
    up.publish_whip(1, &stopped).await.stop().await.unwrap();
    assert_eq!(reason(up, &stopped).await, EndReason::ClientLeft);
    up.publish_whip(1, &lost).await.abandon();
    lost
}

/// Waits for a stream's broadcast to have ended.
async fn reason(up: &Up, stream: &StreamId) -> EndReason {
    let path = format!("/v1/streams/{stream}/broadcasts");
    let last = within(END_TIMEOUT, "the broadcast has ended", async || {
        let all = up.user.value(Method::GET, &path, None).await.unwrap();
        Some(all["items"][0].clone()).filter(|last| !last["ended_at"].is_null())
    })
    .await;
    serde_json::from_value(last["reason"].clone()).unwrap()
}
