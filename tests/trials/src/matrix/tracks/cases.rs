//! The rows whose names start with `tracks-`. Pure.

use super::Check::{self, Hashes, KilledNode, Ladder, Languages, NoTranscoder, RecordedLanguages};
use crate::matrix::{
    case::{
        self, Case,
        Output::{Flv, Hls, LlHls, Mp4, Page, Recording, Whep},
        PageMode, Publisher, Setting,
    },
    clip::Clip,
    flv::Edit,
};
use proto::session::Protocol;

/// With x265's default of open GOPs and B-frames.
const HEVC: &str = "-c:v libx265 -preset ultrafast -g 30 -x265-params log-level=error";
const AV1: &str = "-c:v libaom-av1 -usage realtime -cpu-used 8 -crf 20 -g 30";
const VP9: &str = "-c:v libvpx-vp9 -deadline realtime -cpu-used 8 -b:v 500k -g 30";
const ORIGINAL: &[&str] = &["original_codec"];
const THREE_SIZES: &str = "-map 0 -map 0 -map 0 -map 1 -s:v:0 640x360 -s:v:1 426x240 -s:v:2 256x144 \
                           -c:v libx264 -preset veryfast -bf 0 -g 30 -sc_threshold 0";
/// The second track has the left tone on both sides, so neither can pass for the other.
const TWO_LANGUAGES: &str = "-map 0 -map 1 -map 1 -filter:a:1 pan=stereo|c0=c0|c1=c0 -c:a aac -aac_coder fast \
                             -metadata:s:a:0 language=eng -metadata:s:a:1 language=deu";

fn row(protocol: Protocol, name: &str, title: &str, checks: &[Check]) -> Case {
    let case = Case::new(protocol, &format!("tracks-{name}"), title);
    checks.iter().copied().map(case::Check::Tracks).fold(case, Case::check)
}

fn enhanced(name: &str, title: &str, checks: &[Check]) -> Case {
    row(Protocol::Rtmp, name, &format!("Enhanced RTMP: {title}"), checks).publisher(Publisher::Enhanced(""))
}

pub(crate) fn cases() -> Vec<Case> {
    [unconverted(), irregular(), copies()].concat()
}

fn unconverted() -> Vec<Case> {
    vec![
        row(Protocol::Srt, "hevc-srt", "SRT: HEVC", &[Hashes]).video(HEVC).warns(ORIGINAL),
        enhanced("hevc", "HEVC", &[Hashes]).video(HEVC).warns(ORIGINAL),
        enhanced("av1", "AV1", &[Hashes]).video(AV1).warns(ORIGINAL),
        enhanced("vp9", "VP9", &[Hashes]).video(VP9).warns(ORIGINAL),
        enhanced("av1-page", "AV1, which the only viewer decodes", &[NoTranscoder])
            .video(AV1)
            .warns(ORIGINAL)
            .only(&[Page])
            .setting(Setting::Alone),
        enhanced("ladder", "three renditions", &[Ladder, NoTranscoder])
            .video(THREE_SIZES)
            .only(&[Page, Flv, Mp4])
            .setting(Setting::Alone),
        enhanced("languages", "English and German", &[Languages, RecordedLanguages])
            .publisher(Publisher::Enhanced("-metadata languages=en,de"))
            .audio(TWO_LANGUAGES),
        row(Protocol::Srt, "languages-srt", "SRT: English and German", &[Languages, RecordedLanguages])
            .audio(TWO_LANGUAGES),
        enhanced("killed-node", "HEVC, and the stream's node is killed", &[KilledNode, Hashes, NoTranscoder])
            .video(HEVC)
            .warns(ORIGINAL)
            .only(&[LlHls, Mp4])
            .setting(Setting::Expendable),
    ]
}

fn irregular() -> Vec<Case> {
    let surround = Clip { audio: Some("-c:a aac -aac_coder fast -ac 6"), ..Clip::CLEAN };
    vec![
        row(Protocol::Rtmp, "delayed-audio", "RTMP: audio arrives 1.3 s after its video", &[Hashes])
            .publisher(Publisher::Edited(Edit::DelayAudio(1_300)))
            .only(&[LlHls, Hls, Recording, Mp4]),
        row(Protocol::Srt, "fewer-channels", "SRT: 5.1 channels become stereo", &[Hashes])
            .publisher(Publisher::ChangingAudio { first: surround })
            .only(&[LlHls, Hls, Recording, Mp4]),
        row(Protocol::Rtmp, "late-audio", "RTMP: audio starts after 8 s", &[Hashes])
            .publisher(Publisher::Edited(Edit::StartAudio(8_000)))
            .only(&[LlHls, Flv, Mp4])
            .window(10..16),
    ]
}

fn copies() -> Vec<Case> {
    let real_time = |name, title| row(Protocol::Rtmp, name, title, &[]).page(PageMode::RealTime).only(&[Page, Whep]);
    vec![
        row(Protocol::Srt, "television", "SRT: no IDR frame, in a browser without WebRTC", &[])
            .video("-c:v libx264 -preset veryfast -g 30 -sc_threshold 0 -x264-params open-gop=1:repeat-headers=1")
            .publisher(Publisher::Edited(Edit::Television))
            .page(PageMode::WithoutWebrtc)
            .only(&[Page])
            .warns(&["b_frames", "no_keyframes"]),
        real_time("order-b-frames", "RTMP: B-frames, with `real_time`")
            .video("-c:v libx264 -preset veryfast -g 60")
            .warns(&["b_frames"]),
        real_time("order-anamorphic", "RTMP: 240 × 180 pixels for 16:9, with `real_time`")
            .video("-s 240x180 -aspect 16:9 -c:v libx264 -preset veryfast -profile:v baseline -g 30 -sc_threshold 0")
            .warns(&["unsupported_video_format"]),
        real_time("order-interlaced", "RTMP: the same, interlaced")
            .video("-s 240x180 -aspect 16:9 -c:v libx264 -preset veryfast -bf 0 -g 30 -flags +ildct+ilme")
            .warns(&["unsupported_video_format"]),
    ]
}
