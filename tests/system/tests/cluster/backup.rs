//! `keystone backup` and `keystone restore`.
use crate::{
    operator::keystone,
    recordings::{decode, ffmpeg},
    support::{Scratch, Up, eventually, program},
};
use proto::api::RecordingState;
use std::{os::unix::fs::PermissionsExt as _, path::Path, process::Stdio};
use supervisor::{config::Media, plan::Options, ports::Shape};
use tokio::process::Command;

fn small(options: Options) -> Options {
    Options { shape: Shape { controls: 1, edges: 1, nodes: 1 }, ..options }
}

async fn restore(file: &Path, data: &Path, flags: &[&str]) -> Result<String, String> {
    let mut command = Command::new(program("keystone"));
    let output = command
        .arg("restore")
        .arg(file)
        .arg("--data")
        .arg(data)
        .args(flags)
        .stdin(Stdio::null())
        .output()
        .await
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[tokio::test]
async fn backup_of_a_live_cluster_plays_after_a_restore() {
    let folder = Scratch::new("backup");
    let target = Scratch::new("restored");
    let file = folder.path().join("backup.zip");
    let source = folder.path().join("source.flv");
    let data = target.path().join("data");
    let encode = "-f lavfi -i testsrc2=s=160x90:r=25 -t 90 -c:v libx264 -preset ultrafast -g 25";
    assert!(ffmpeg(encode).arg(&source).status().await.unwrap().success());
    let publish = |url: &str| ffmpeg("-re -i").arg(&source).args(["-c", "copy", "-f", "flv", url]).spawn().unwrap();
    let up = Up::start_with(Media::Builtin, small).await;
    let (stream, url) = up.recorded_stream().await;
    let mut publisher = publish(&url);
    up.grows(&eventually("it is recorded", async || up.recording(&stream).await).await, 2).await;
    let recorded = decode(&up.complete(&stream).await.mp4).await;

    let arguments = ["backup", "--recordings", file.to_str().unwrap()];
    let (code, _, error) = keystone(&up, &arguments).await;
    assert_eq!(code, 0, "{error}");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert!(keystone(&up, &arguments).await.2.contains("already exists"));
    assert!(restore(&file, up.cluster.plan().data.root(), &["--yes"]).await.unwrap_err().contains("is in use"));
    assert!(publisher.try_wait().unwrap().is_none(), "the encoder is still connected");
    publisher.kill().await.unwrap();
    up.stop().await;

    restore(&file, &data, &[]).await.unwrap();
    assert!(restore(&file, &data, &[]).await.unwrap_err().contains("add --yes"));
    assert!(restore(&file, &data, &["--yes"]).await.unwrap().contains("before-restore-"));
    let mut up = Up::launch_in(target, Media::Builtin, &[], small).await;
    up.user = up.admin.clone();
    let recording = up.recording(&stream).await.unwrap();
    assert_eq!((recording.state, decode(&recording.mp4).await), (RecordingState::Ready, recorded));
    eventually("the lost broadcast has ended", async || {
        up.user.stream(&stream.id).await.ok()?.live.is_none().then_some(())
    })
    .await;
    let (_, key) = url.split_once('?').unwrap();
    let _publisher = publish(&format!("{}?{key}", up.rtmp(0, &stream.id)));
    up.live(&stream.id).await;
    up.stop().await;
}
