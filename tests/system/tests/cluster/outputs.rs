//! A stream that is sent on to another platform: here, to another stream of the same cluster.
use crate::{
    recordings::ffmpeg,
    rtmp::{play_frames, publish},
    srt::PASSPHRASE,
    support::{PATIENCE, Up, eventually, metric},
};
use proto::{
    api::{CreateStream, NewStream, Output, OutputState, Page},
    session::Protocol,
    stream::Visibility,
};
use reqwest::Method;
use serde_json::json;
use uuid::Uuid;

const FRAMES: usize = 50;

#[tokio::test]
async fn a_stream_goes_on_to_another_platform_until_its_output_is_switched_off() {
    let mut up = Up::start_default(&[]).await;
    let new = async |title: &str| {
        let title = title.to_owned();
        let visibility = Visibility::Public;
        up.user.create_stream(&CreateStream { title, visibility, ..CreateStream::default() }).await.unwrap()
    };
    let NewStream { stream, stream_key, .. } = new("Here").await;
    let there = new("There").await;
    let server = format!("rtmp://127.0.0.1:{}/live", up.cluster.plan().ports.edge_rtmp(0));
    let path = format!("/v1/streams/{}/outputs", stream.id);
    let add = async |name: &str, key: &str| {
        let body = json!({ "name": name, "url": server, "stream_key": format!("{}?token={key}", there.stream.id) });
        let made = up.user.value(Method::POST, &path, Some(&body)).await.unwrap();
        serde_json::from_value::<Output>(made).unwrap()
    };
    let output = async |id| output(&up, &path, id).await;
    let good = add("Good", &there.stream_key).await;
    let wrong = add("Wrong", "sk_wrong").await;
    assert_eq!(good.state, OutputState::Off);

    let _publisher = publish(&format!("{server}/{}?token={stream_key}", stream.id));
    let live = async || output(good.id).await.filter(|output| output.state == OutputState::Live && output.kbps > 0);
    eventually("it is sent there", live).await;
    let played = tokio::time::timeout(PATIENCE, play_frames(&format!("{server}/{}", there.stream.id), FRAMES)).await;
    let played = String::from_utf8(played.unwrap().stdout).unwrap();
    assert_eq!(played.lines().filter(|line| line.starts_with("0,")).count(), FRAMES);
    let refused = async || output(wrong.id).await.filter(|output| output.state == OutputState::Failed)?.error;
    let why = eventually("the other is refused", refused).await;
    assert!(why.contains("check the stream key") && !why.contains("sk_wrong"), "{why}");

    // The edge without the publisher sends it. Another goes on.
    let carried = metric(up.cluster.plan().ports.edge_http(1), "keystone_edge_outputs").await;
    assert_eq!(carried, 2);
    let epoch = async || Some(up.user.stream(&there.stream.id).await.ok()?.live?.epoch);
    let before = epoch().await.unwrap();
    up.cluster.children().kill("edge-1").await.unwrap();
    eventually("another edge sends it", async || epoch().await.filter(|now| *now > before)).await;

    let one = format!("{path}/{}", good.id);
    up.user.value(Method::PATCH, &one, Some(&json!({ "enabled": false }))).await.unwrap();
    let over = async || up.user.stream(&there.stream.id).await.ok()?.live.is_none().then_some(());
    eventually("nothing is sent any more", over).await;
    assert!(up.user.stream(&stream.id).await.unwrap().live.is_some());
    up.cluster.children().start_again("edge-1").await.unwrap();
    up.stop().await;
}

#[tokio::test]
async fn a_restream_without_audio_gets_silence_and_warns_of_long_gops() {
    const SAMPLE_BYTES: usize = 48_000 * 2 * 2 * 3;
    let up = Up::start_default(&[]).await;
    let (stream, ingest) = up.recorded_stream().await;
    let address = kit::testing::free_address();
    let receive = format!(
        "-xerror -listen 1 -i rtmp://{address}/live/key -map 0:a -t 3 -f s16le - -map 0:v -t 3 -f null /dev/null"
    );
    let platform = ffmpeg(&receive).output();
    let path = format!("/v1/streams/{}/outputs", stream.id);
    let body = json!({ "name": "Platform", "url": format!("rtmp://{address}/live"), "stream_key": "key" });
    let made: Output = serde_json::from_value(up.user.value(Method::POST, &path, Some(&body)).await.unwrap()).unwrap();
    let camera =
        ffmpeg(&format!("-re -f lavfi -i testsrc2=s=160x90:r=30 -c:v libx264 -f flv {ingest}")).spawn().unwrap();
    up.live(&stream.id).await;
    let warnings = async || Some(output(&up, &path, made.id).await?.warnings).filter(|all| all.len() == 2);

    let received = tokio::time::timeout(PATIENCE, platform).await.unwrap().unwrap();
    assert!(received.status.success(), "{}", String::from_utf8_lossy(&received.stderr));
    assert!(received.stdout.len().abs_diff(SAMPLE_BYTES) <= 4_096, "{} bytes", received.stdout.len());
    assert!(received.stdout.iter().all(|byte| *byte == 0));
    let codes: Vec<_> = eventually("the output warns", warnings).await.into_iter().map(|it| it.code).collect();
    assert_eq!(codes, ["long_keyframe_interval", "silent_audio"]);
    drop(camera);
    up.stop().await;
}

async fn output(up: &Up, path: &str, id: Uuid) -> Option<Output> {
    let all = up.user.value(Method::GET, path, None).await.ok()?;
    serde_json::from_value::<Page<Output>>(all).unwrap().items.into_iter().find(|output| output.id == id)
}

pub(crate) async fn restreams_by_encrypted_srt(up: &Up) {
    let new = async || {
        up.user.create_stream(&CreateStream { title: "SRT".to_owned(), ..CreateStream::default() }).await.unwrap()
    };
    let here = new().await;
    let there = new().await;
    let ports = up.cluster.plan().ports;
    let path = format!("/v1/streams/{}/outputs", here.stream.id);
    let server = format!("srt://127.0.0.1:{}", ports.edge_srt(0));
    let stream_id = format!("#!::r=live/{},m=publish,token={}", there.stream.id, there.stream_key);
    let add = async |passphrase: &str| {
        let body = json!({ "name": "SRT", "url": server, "stream_key": stream_id, "passphrase": passphrase });
        let made = up.user.value(Method::POST, &path, Some(&body)).await.unwrap();
        serde_json::from_value::<Output>(made).unwrap().id
    };
    let wrong = add("quite-another-one").await;
    let _publisher =
        publish(&format!("rtmp://127.0.0.1:{}/live/{}?token={}", ports.edge_rtmp(0), here.stream.id, here.stream_key));
    let refused = async || output(up, &path, wrong).await.filter(|output| output.state == OutputState::Failed)?.error;
    let why = eventually("it is refused", refused).await;
    assert!(why.contains("check the address, the stream ID and the passphrase"), "{why}");

    let good = add(PASSPHRASE).await;
    let live =
        async || output(up, &path, good).await.filter(|output| output.state == OutputState::Live && output.kbps > 0);
    eventually("it is sent there", live).await;
    let live = up.user.stream(&there.stream.id).await.unwrap().live.unwrap();
    assert_eq!(live.protocol, Protocol::Srt);
    up.user.value(Method::DELETE, &format!("{path}/{good}"), None).await.unwrap();
    let over = async || up.user.stream(&there.stream.id).await.ok()?.live.is_none().then_some(());
    eventually("nothing is sent any more", over).await;
}
