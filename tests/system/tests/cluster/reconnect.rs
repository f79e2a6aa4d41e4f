//! One broadcast continues through an encoder's reconnect and a backup takeover.
use crate::{
    operator::keystone,
    rtmp::publish_filtered,
    support::{PATIENCE, Up, eventually, keeps_playing},
};
use proto::{
    api::{CreateStream, NewStream},
    stream::Visibility,
};
use reqwest::Method;
use std::process::Stdio;
use tokio::{
    io::AsyncReadExt as _,
    process::{Child, Command},
};

/// Each encoder marks the corner of its video with its own grey level.
const FIRST: u8 = 40;
const RECONNECTED: u8 = 120;
const BACKUP: u8 = 200;
const LEVEL_TOLERANCE: u8 = 20;
/// Consecutive frames that a player must decode from each encoder: more than one GOP.
const FRAMES: usize = 30;

#[tokio::test]
async fn viewers_stay_through_a_reconnect_and_a_backup_takeover() {
    let up = Up::start_default(&[]).await;
    let body = CreateStream { title: "Match".to_owned(), visibility: Visibility::Public, ..CreateStream::default() };
    let NewStream { stream, stream_key, .. } = up.user.create_stream(&body).await.unwrap();
    let id = stream.id;
    let get = async |what| up.user.value(Method::GET, &format!("/v1/streams/{id}/{what}"), None).await.unwrap();
    let ingest = |edge| format!("{}?token={stream_key}", up.rtmp(edge, &id));

    let mut primary = encoder(&ingest(0), FIRST);
    let viewer = up.play_whep(0, &id).await;
    let mut players = [up.rtmp(1, &id), format!("{}/live/{id}.flv", up.cluster.origin())].map(|url| player(&url));
    expect_frames(&mut players, FIRST).await;

    primary.kill().await.unwrap();
    eventually("the broadcast waits for its encoder", async || up.user.stream(&id).await.ok()?.reconnecting).await;
    let (_, health, _) = keystone(&up, &["health", &format!("{}/watch/{id}", up.cluster.origin())]).await;
    assert!(health.starts_with(&format!("{id}: reconnecting")), "{health}");
    let mut primary = encoder(&ingest(1), RECONNECTED);
    expect_frames(&mut players, RECONNECTED).await;
    keeps_playing(&viewer).await;

    let server = get("ingest").await["rtmp_server_backup"].as_str().unwrap().to_owned();
    let _backup = encoder(&format!("{server}/{stream_key}"), BACKUP);
    eventually("the backup is ready", async || (get("health").await["standby"]["state"] == "ready").then_some(()))
        .await;
    assert_eq!(get("health").await["active_encoder"], "primary");
    primary.kill().await.unwrap();
    expect_frames(&mut players, BACKUP).await;
    keeps_playing(&viewer).await;

    assert_eq!(get("health").await["active_encoder"], "backup");
    let broadcasts = get("broadcasts").await;
    assert_eq!(broadcasts["items"].as_array().unwrap().len(), 1, "{broadcasts}");
    assert!(broadcasts["items"][0]["ended_at"].is_null(), "{broadcasts}");
    drop(players);
    up.stop().await;
}

pub(crate) fn encoder(url: &str, level: u8) -> Child {
    publish_filtered(url, &format!("drawbox=w=32:h=32:t=fill:c=0x{level:02x}{level:02x}{level:02x}"))
}

/// An ffmpeg that does not reconnect, and writes one byte per decoded frame: the grey level of its corner.
pub(crate) fn player(url: &str) -> Child {
    let args = format!(
        "-v error -nostdin -analyzeduration 500000 -i {url} -map 0:v -vf crop=16:16:0:0,scale=1:1 -pix_fmt gray \
         -fps_mode passthrough -flush_packets 1 -f rawvideo -"
    );
    Command::new("ffmpeg").args(args.split(' ')).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap()
}

pub(crate) async fn expect_frames(players: &mut [Child], level: u8) {
    for (index, player) in players.iter_mut().enumerate() {
        let decode = async {
            let mut matching = 0;
            while matching < FRAMES {
                let decoded = player.stdout.as_mut().unwrap().read_u8().await.expect("the player stays connected");
                matching = if decoded.abs_diff(level) < LEVEL_TOLERANCE { matching + 1 } else { 0 };
            }
        };
        assert!(tokio::time::timeout(PATIENCE, decode).await.is_ok(), "player {index} has no video of level {level}");
    }
}
