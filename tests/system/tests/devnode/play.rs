//! What RTMP viewers of the built-in media node get, counted by ffprobe, and the hooks of their coming and going.

use std::process::Output;

use crate::support::hooks::HookServer;
use crate::support::{PATIENCE, encoder, eventually, need};
use devnode::{DevNode, DevNodeConfig};
use serde_json::Value;
use tokio::process::Command;

async fn node(hooks: &HookServer) -> DevNode {
    devnode::start(DevNodeConfig { hook_url: Some(hooks.url.clone()), ..DevNodeConfig::local("node-a") }).await.unwrap()
}

/// Frames by codec that ffprobe decodes of two seconds of `url`.
pub(crate) async fn probe(url: &str) -> Vec<(String, u32)> {
    let args = "-v error -count_frames -show_entries stream=codec_name,nb_read_frames -of json -read_intervals %+2";
    let Output { stdout, stderr, .. } =
        Command::new("ffprobe").args(args.split_whitespace()).arg(url).kill_on_drop(true).output().await.unwrap();
    assert!(stderr.is_empty(), "{url}: {}", String::from_utf8_lossy(&stderr));
    let found: Value = serde_json::from_slice(&stdout).unwrap();
    let frames = |stream: &Value| stream["nb_read_frames"].as_str().unwrap_or("0").parse::<u32>().unwrap();
    let streams = found["streams"].as_array().unwrap();
    streams.iter().map(|stream| (stream["codec_name"].as_str().unwrap().to_owned(), frames(stream))).collect()
}

pub(crate) fn enough(found: &[(String, u32)], codec: &str, least: u32) {
    println!("{found:?}");
    assert!(found.iter().any(|(name, frames)| name == codec && *frames >= least), "{codec} < {least}: {found:?}");
}

#[tokio::test]
async fn a_player_by_rtmp_gets_pictures_and_sound() {
    need("ffprobe");
    let hooks = HookServer::yes().await;
    let node = node(&hooks).await;
    let rtmp = format!("rtmp://{}/live", node.endpoints().rtmp);
    let mut encoder = encoder(&rtmp, "cam?token=P");
    hooks.until("on_publish", |body| body["action"] == "on_publish").await;
    let found = probe(&format!("{rtmp}/cam?token=V&kst=x")).await;
    enough(&found, "h264", 45);
    enough(&found, "aac", 60);
    let play = hooks.until("on_play", |body| body["action"] == "on_play").await;
    // The player came and went as at SRS.
    let actions = || {
        let all = hooks.bodies().into_iter().filter(|body| body["client_id"] == play["client_id"]);
        all.map(|body| body["action"].as_str().unwrap().to_owned()).collect::<Vec<_>>().join(" ")
    };
    eventually("the player left", || async { actions().ends_with("on_close").then_some(()) }).await;
    assert_eq!(actions(), "on_connect on_play on_stop on_close");
    assert_eq!((&play["param"], &play["tcUrl"]), (&"?token=V&kst=x".into(), &rtmp.as_str().into()), "{play}");
    assert_eq!((&play["stream"], &play["stream_url"]), (&"cam".into(), &"/live/cam".into()), "{play}");
    encoder.start_kill().unwrap();
}

#[tokio::test]
async fn a_refused_or_kicked_viewer_is_cut_off() {
    need("ffprobe");
    let hooks = HookServer::start(|body| match body["param"].as_str() {
        Some(param) if param.contains("token=bad") => r#"{"code":403}"#,
        _ => "0",
    });
    let hooks = hooks.await;
    let node = node(&hooks).await;
    let rtmp = format!("rtmp://{}/live", node.endpoints().rtmp);
    let mut encoder = encoder(&rtmp, "cam");
    let clients = format!("{}/api/v1/clients", node.api_url());
    let of = |kind: &'static str| {
        let clients = &clients;
        async move {
            let body: Value = reqwest::get(clients).await.ok()?.json().await.ok()?;
            let found = body["clients"].as_array()?.iter().find(|client| client["type"] == kind)?.clone();
            (found["send_bytes"].as_u64()? > 0 || kind == "fmle-publish")
                .then(|| found["id"].as_str().unwrap().to_owned())
        }
    };
    eventually("the encoder is on", || of("fmle-publish")).await;
    let refused =
        Command::new("ffprobe").args(["-v", "quiet", &format!("{rtmp}/cam?token=bad")]).status().await.unwrap();
    assert!(!refused.success());
    let mut viewer = Command::new("ffmpeg")
        .args(["-v", "quiet", "-nostdin", "-i", &format!("{rtmp}/cam"), "-f", "null", "-"])
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let id = eventually("the player is on", || of("rtmp-play")).await;
    reqwest::Client::new().delete(format!("{clients}/{id}")).send().await.unwrap();
    tokio::time::timeout(PATIENCE, viewer.wait()).await.unwrap().unwrap();
    hooks.until("on_stop", |body| body["action"] == "on_stop" && body["client_id"] == id.as_str()).await;
    encoder.start_kill().unwrap();
}
