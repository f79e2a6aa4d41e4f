//! WHEP viewers of RTMP and SRT streams, which their edge packetizes and converts.
use crate::{
    rtmp::publish,
    support::{Scratch, Up, eventually, keeps_playing},
};
use proto::{
    StreamId,
    session::{Protocol, Role},
    stream::Visibility,
};
use supervisor::config::Media;
use tokio::process::Command;

const INPUT: &str = "-f lavfi -i testsrc2=s=160x90:r=25 -f lavfi -i sine";
const CODECS: &str = "-c:v libx264 -preset ultrafast -g 25 -c:a aac -aac_coder fast";

fn ffmpeg(arguments: &str) -> Command {
    let mut command = Command::new("ffmpeg");
    command.args(["-v", "error", "-nostdin"]).args(arguments.split_whitespace()).kill_on_drop(true);
    command
}

async fn rtmp_url(up: &Up, stream: &StreamId) -> String {
    format!("{}?token={}", up.rtmp(0, stream), up.token(stream, Role::Publish).await.token)
}

/// The name of the last segment in the stream's playlist.
async fn newest_segment(up: &Up, stream: &StreamId) -> Option<String> {
    let get =
        async |name: &str| reqwest::get(format!("{}/live/{name}", up.cluster.origin())).await.ok()?.text().await.ok();
    let playlist = get(get(&format!("{stream}.m3u8")).await?.lines().last()?).await?;
    Some(playlist.lines().rfind(|line| !line.starts_with('#'))?.split('?').next()?.to_owned())
}

#[tokio::test]
async fn whep_and_hls_continue_when_the_publisher_changes_its_protocol() {
    let up = Up::start_default(&[]).await;
    let stream = up.stream(Visibility::Public).await.id;
    let mut encoder = publish(&rtmp_url(&up, &stream).await);
    let viewers = [up.play_whep(0, &stream).await, up.play_whep(1, &stream).await];
    let plays = async |protocol: Protocol| {
        eventually("it is on air", async || {
            up.user.stream(&stream).await.ok()?.live.filter(|live| live.protocol == protocol)
        })
        .await;
        tokio::join!(keeps_playing(&viewers[0]), keeps_playing(&viewers[1]));
        // The first new segment may be the previous publisher's last.
        for _ in 0..2 {
            let listed = newest_segment(&up, &stream).await;
            eventually("HLS advances", async || {
                newest_segment(&up, &stream).await.filter(|new| Some(new) != listed.as_ref())
            })
            .await;
        }
    };
    let offline = async || {
        eventually("it is offline", async || up.user.stream(&stream).await.ok()?.live.is_none().then_some(())).await
    };
    encoder.kill().await.unwrap();
    offline().await;
    let browser = up.publish_whip(0, &stream).await;
    plays(Protocol::Webrtc).await;
    browser.stop().await.unwrap();
    offline().await;
    let _encoder = publish(&rtmp_url(&up, &stream).await);
    plays(Protocol::Rtmp).await;
    assert_eq!(viewers.each_ref().map(|viewer| viewer.stats().frames_bad), [0, 0]);
    up.stop().await;
}

/// One publisher lists its channels in a PCE, and the other changes from six channels to two.
#[tokio::test]
async fn unusual_audio_plays_through_real_srs() {
    let up = Up::start(Media::Srs).await;
    let folder = Scratch::new("bridge");
    let mut feed = Vec::new();
    for options in ["-t 2 -ac 6", "-t 60 -ac 2 -output_ts_offset 2"] {
        feed.extend(ffmpeg(&format!("{INPUT} {CODECS} {options} -f mpegts -")).output().await.unwrap().stdout);
    }
    std::fs::write(folder.path().join("feed.ts"), feed).unwrap();
    let listed = up.stream(Visibility::Public).await.id;
    let changing = up.stream(Visibility::Public).await.id;
    let port = up.cluster.plan().ports.edge_srt(0);
    let token = up.token(&changing, Role::Publish).await.token;
    let srt = format!("srt://127.0.0.1:{port}?streamid=%23!::r=live/{changing},m=publish,token={token}");
    let commands = [
        (listed.clone(), format!("-re {INPUT} {CODECS} -ac 2 -aac_pce 1 -f flv {}", rtmp_url(&up, &listed).await)),
        (changing, format!("-re -i feed.ts -c copy -f mpegts {srt}")),
    ];
    let play = async |(stream, command): &(StreamId, String)| {
        let mut encoder = ffmpeg(command).current_dir(folder.path()).spawn().unwrap();
        let node = up.live(stream).await.node;
        let viewer = up.play_whep(1, stream).await;
        for _ in 0..4 {
            keeps_playing(&viewer).await;
        }
        assert!(encoder.try_wait().unwrap().is_none(), "{stream} was disconnected");
        assert_eq!(up.live(stream).await.node, node);
    };
    tokio::join!(play(&commands[0]), play(&commands[1]));
    up.stop().await;
}
