//! Protocol scenarios that share a cluster. Each uses its own streams and stops no process.
use crate::{
    files, outputs, private, rtmp, srt,
    support::{PATIENCE, SHORT_RECONNECT_WINDOW, Up},
};
use proto::stream::Visibility;

#[tokio::test]
async fn rtmp_hls_and_http_flv() {
    let up = Up::start_default(&[SHORT_RECONNECT_WINDOW]).await;
    let connections = async {
        rtmp::publishes_and_is_kicked(&up).await;
        let url = format!("rtmp://127.0.0.1:{}/live/ID?token=KEY", up.cluster.plan().ports.edge_rtmp(0));
        private::becomes_private(&up, ("flv", &url), &["rtmp", "flv"]).await;
    };
    let files = async {
        files::hls_plays_and_is_a_session(&up).await;
        files::flv_and_pictures(&up).await;
    };
    tokio::join!(Box::pin(connections), Box::pin(files), Box::pin(whip_plays_by_http_flv(&up)));
    up.stop().await;
}

#[tokio::test]
async fn rtmp_takeover() {
    let up = Up::start_default(&[SHORT_RECONNECT_WINDOW]).await;
    rtmp::a_replaced_encoder_learns_why(&up).await;
    up.stop().await;
}

#[tokio::test]
async fn srt_publishers_and_players() {
    let up = Up::start_default(&[]).await;
    let port = up.cluster.plan().ports.edge_srt(0);
    let url = format!("srt://127.0.0.1:{port}?streamid=%23!::r=live/ID,m=publish,token=KEY");
    let visibility = private::becomes_private(&up, ("mpegts", &url), &["rtmp", "flv", "srt", "webrtc"]);
    tokio::join!(Box::pin(srt::plain(&up)), Box::pin(visibility));
    tokio::join!(Box::pin(srt::broadcast_feed(&up)), Box::pin(srt::other_container(&up)));
    up.stop().await;
}

#[tokio::test]
async fn encrypted_srt() {
    let up = Up::start_default(&[("EDGE_SRT_PASSPHRASE", srt::PASSPHRASE)]).await;
    tokio::join!(Box::pin(srt::own_passphrase(&up)), Box::pin(outputs::restreams_by_encrypted_srt(&up)));
    up.stop().await;
}

async fn whip_plays_by_http_flv(up: &Up) {
    let stream = up.stream(Visibility::Public).await.id;
    let publisher = up.publish_whip(0, &stream).await;
    publisher.until(PATIENCE, |stats| stats.frames_video >= 10 && stats.frames_audio >= 10).await.unwrap();
    up.live(&stream).await;
    let args =
        format!("-v error -nostdin -i {}/live/{stream}.flv -map 0:v -map 0:a -t 5 -f framecrc -", up.cluster.origin());
    let player = tokio::process::Command::new("ffmpeg").args(args.split(' ')).kill_on_drop(true).output();
    let output = tokio::time::timeout(PATIENCE, player).await.unwrap().unwrap();
    for track in ["\n0,", "\n1,"] {
        let frames = String::from_utf8_lossy(&output.stdout).matches(track).count();
        assert!(frames >= 50, "{track} {frames} frames: {}", String::from_utf8_lossy(&output.stderr));
    }
    publisher.stop().await.unwrap();
}
