//! The same tracks by HTTP-FLV, through the node and at another edge.

use super::*;
use media::{
    Frame, TrackKind,
    codec::Codec,
    format::flv::{Demuxer, read_file},
};
use proto::api::{HealthStatus, Rendition};

/// Reads a response until it has this many video frames.
pub(crate) async fn watch(world: &World, edge: usize, query: &str, frames: usize) -> Vec<u8> {
    let mut response = world.get(edge, &format!("/live/cam.flv?{query}")).await;
    let mut file = Vec::new();
    assert_eq!(response.status(), 200);
    while track(&file, TrackKind::Video).len() < frames {
        file.extend(response.chunk().await.unwrap().unwrap());
    }
    let mut rest = &file[13..];
    while Tag::take(&mut rest).is_some() {}
    file[..file.len() - rest.len()].to_vec()
}

fn track(file: &[u8], kind: TrackKind) -> Vec<Frame> {
    read_file(file).into_iter().filter(|frame| frame.kind() == kind).collect()
}

/// Whether `received` are consecutive frames of `sent`.
fn is_run_of(received: &[Frame], sent: &[Tag]) -> bool {
    let mut demuxer = Demuxer::default();
    let sent: Vec<_> = sent.iter().filter_map(|tag| demuxer.push(tag.clone())).collect();
    sent.windows(received.len()).any(|run| run.iter().map(Frame::data).eq(received.iter().map(Frame::data)))
}

async fn has_job(world: &World) -> bool {
    !world.get(0, "/metrics").await.text().await.unwrap().contains(&format!("\n{JOBS} 0\n"))
}

async fn two_edges() -> (World, Vec<FakeRtmp>, usize) {
    let (mut world, nodes) = World::with_media(1, &[("EDGE_TRANSCODE_CORES", "1")]).await;
    world.truth.set_video(VideoMode::Original);
    let other = add_peer(&mut world).await;
    (world, nodes, other)
}

#[actix_web::test]
async fn a_viewer_gets_the_original_on_request_and_otherwise_a_copy_that_runs_while_it_watches() {
    let (world, _nodes, other) = two_edges().await;
    let (video, _) = enhanced(60, HEVC);
    let check = async {
        let original = track(&watch(&world, other, "video=original", 15).await, TrackKind::Video);
        assert!(original[0].codec() == Codec::Hevc && is_run_of(&original, &video) && !has_job(&world).await);
        until("health is known", || async { world.truth.health().is_some() }).await;
        let report = world.truth.health().unwrap();
        assert!(report.media.video && report.media.webrtc && report.media.original_codec.unwrap().starts_with("hvc1."));
        assert_eq!((report.health.status, report.health.video.unwrap().width), (HealthStatus::Good, Some(64)));
        let copy = watch(&world, other, "", 20).await;
        assert!(copy[4] == 5 && track(&copy, TrackKind::Video)[0].codec() == Codec::H264 && has_job(&world).await);
        let (frames, audio) = crate::helpers::live::decode(copy);
        assert!(frames >= 20 && audio >= 80, "{frames} video and {audio} audio frames");
        until("the copy has stopped", || async { !has_job(&world).await }).await;
    };
    during(&world, &merge(&[&video, &clip(60, "-vn")]), Box::pin(check)).await;
}

#[actix_web::test]
async fn a_viewer_of_h264_plays_on_when_the_encoder_changes_to_hevc() {
    let (world, _nodes, other) = two_edges().await;
    let later = enhanced(60, HEVC).0.into_iter().map(|tag| Tag { timestamp: tag.timestamp + 3_000, ..tag });
    let check = async {
        let file = watch(&world, other, "", 50).await;
        assert!(
            track(&file, TrackKind::Video).is_sorted_by(|one, next| one.dts < next.dts && next.codec() == Codec::H264)
        );
        assert!(crate::helpers::live::decode(file).0 >= 50);
    };
    during(&world, &[clip(3, "-an -bf 0"), later.collect()].concat(), Box::pin(check)).await;
}

#[actix_web::test]
async fn a_viewer_gets_one_video_and_the_audio_that_it_chooses() {
    let (world, _nodes, other) = two_edges().await;
    let [large, small, first, second] =
        ["-an -bf 0 -s 128x128", "-an -bf 0", "-vn", "-vn -ar 16000"].map(|options| clip(30, options));
    let check = async {
        for (query, sent) in [("audio=1", &second), ("audio=5", &first)] {
            let file = watch(&world, other, query, 15).await;
            assert!(
                is_run_of(&track(&file, TrackKind::Audio), sent) && is_run_of(&track(&file, TrackKind::Video), &large),
                "{query}"
            );
        }
        until("health is known", || async { world.truth.health().is_some() }).await;
        let media = world.truth.health().unwrap().media;
        assert!(
            media
                .renditions
                .iter()
                .map(|info| (info.name, info.width))
                .eq([(Rendition::Source, 128), (Rendition::P144, 64)])
        );
        assert!(media.audio_tracks.len() == 2 && !has_job(&world).await);
    };
    during(&world, &merge(&[&large, &second_track(&small), &first, &second_track(&second)]), Box::pin(check)).await;
}
