//! The test camera, as viewers and owners see it.

use crate::{
    recordings::ffmpeg,
    support::{PATIENCE, Up, eventually},
};
use camera::{AAC, Camera, Clip, H264, Quirk};
use proto::StreamId;
use reqwest::Method;
use serde_json::json;

/// `None` if two seconds decode without an error, to moving video and the camera's tone.
async fn fault(url: &str, name: &str) -> Option<String> {
    let outputs = [
        "-an -frames 20 -fps_mode passthrough -s 160x96 -pix_fmt gray -f rawvideo",
        "-vn -ss 1 -t 1 -ac 1 -ar 8000 -f s8",
    ];
    let [video, audio] = outputs.map(async |output| {
        let mut player = ffmpeg(&format!("-xerror -analyzeduration 1000000 -i {url} {output} -"));
        tokio::time::timeout(PATIENCE, player.kill_on_drop(true).output()).await.expect(name).unwrap()
    });
    let (video, audio) = tokio::join!(video, audio);
    let errors = String::from_utf8_lossy(&[video.stderr, audio.stderr].concat()).into_owned();
    let video = video.stdout;
    let audio = audio.stdout;
    let frames: std::collections::HashSet<_> = video.chunks(160 * 96).collect();
    let periods = |samples: &[u8]| samples.windows(2).filter(|pair| pair[0] >= 0x80 && pair[1] < 0x80).count();
    let parts: Vec<_> = audio
        .chunks(400)
        .map(|part| (periods(part), part.iter().fold(0, |peak, it| it.cast_signed().max(peak))))
        .collect();
    let is_good = frames.len() == 20 && (430..=450).contains(&periods(&audio));
    (!is_good).then(|| format!("{name} at {url}: {} frames; periods and peaks {parts:?}; {errors}", frames.len()))
}

async fn health(up: &Up, id: &StreamId) -> String {
    up.user.value(Method::GET, &format!("/v1/streams/{id}/health"), None).await.unwrap_or_default().to_string()
}

#[tokio::test]
async fn awkward_cameras_play_with_sound_in_one_session() {
    let up = Up::start_default(&[("SOURCE_NETWORKS", "127.0.0.1/32")]).await;
    let mut faults = Vec::new();
    for (video, audio, quirks) in [
        (
            H264,
            AAC,
            &[Quirk::Tls, Quirk::ExpiringNonce, Quirk::TwoPictureSets, Quirk::StepBack, Quirk::WrongChannels][..],
        ),
        (H264, "-c:a g726le -ar 8000", &[Quirk::UdpOnly, Quirk::Reordering]),
        ("-c:v mjpeg -huffman default -pix_fmt yuvj420p", "-c:a pcm_alaw", &[Quirk::TalkBack]),
        ("-c:v mpeg4", "-c:a pcm_s16be", &[]),
        (H264, "-c:a libopus", &[]),
        (H264, "-c:a g722", &[]),
    ] {
        let clip = Clip::encode_for(30, video, Some(audio)).await.unwrap();
        let camera = Camera::start(([127, 0, 0, 1], 0).into(), clip, quirks).await.unwrap();
        let id = up.sourced(json!({ "url": camera.url(), "fingerprint": camera.fingerprint() })).await;
        up.live(&id).await;
        let urls = [format!("{}/live/{id}.m3u8", up.cluster.origin()), up.rtmp(1, &id)];
        let (hls, rtmp) = tokio::join!(fault(&urls[0], audio), fault(&urls[1], audio));
        faults.extend(hls.into_iter().chain(rtmp));
        assert_eq!(camera.sessions(), 1, "{audio}");
        up.admin.value(Method::DELETE, &format!("/v1/streams/{id}/source"), None).await.unwrap();
    }
    assert!(faults.is_empty(), "{faults:#?}");
    up.stop().await;
}

#[tokio::test]
async fn health_names_audio_that_is_left_out_and_shows_a_reconnect() {
    let up = Up::start_default(&[("SOURCE_NETWORKS", "127.0.0.1/32")]).await;
    let clip = Clip::encode(H264, Some(AAC)).await.unwrap();
    let camera = Camera::start(([127, 0, 0, 1], 0).into(), clip.clone(), &[Quirk::UnknownAudio]).await.unwrap();
    let id = up.sourced(json!({ "url": camera.url() })).await;
    let at = camera.address();
    let first =
        eventually("health names the codec", async || Some(health(&up, &id).await).filter(|it| it.contains("G.729")))
            .await;
    assert!(!first.contains("reconnected"), "{first}");
    drop(camera);
    let _camera = eventually("the camera restarts", async || Camera::start(at, clip.clone(), &[]).await.ok()).await;
    eventually("health shows the reconnect", async || health(&up, &id).await.contains("reconnected").then_some(()))
        .await;
    up.stop().await;
}
