//! The rows of the matrix. Pure.

use super::{
    case::{
        BrowserVideo, Case, Check, Credential,
        Output::{Flv, Hls, LlHls, Mp4, Page, Recording, Restream, Rtmp, Whep},
        Publisher, STILL, Selection, Setting, Subject,
    },
    clip::Clip,
    documented::Command,
    dropout::Dropout,
    flv::Edit,
    signal::Layout,
};
use proto::session::Protocol;

const HOUR_MS: i32 = 3_600_000;

fn rtmp(name: &str, title: &str) -> Case {
    Case::new(Protocol::Rtmp, &format!("rtmp-{name}"), title)
}

fn srt(name: &str, title: &str) -> Case {
    Case::new(Protocol::Srt, &format!("srt-{name}"), title)
}

fn whip(name: &str, title: &str) -> Case {
    let case = Case::new(Protocol::Webrtc, name, title).publisher(Publisher::Str0m { lost_hellos: 0 });
    case.audio("-c:a libopus")
}

fn browser(name: &str, title: &str, video: BrowserVideo) -> Case {
    whip(name, title).publisher(Publisher::Chromium(video)).setting(Setting::Alone)
}

/// Ideal input. If this does not play, the other results say little about the product.
pub(crate) fn control() -> Case {
    Case::new(Protocol::Rtmp, "control", "H.264 Baseline, a keyframe each second, AAC stereo")
}

/// Every case but the control.
pub(crate) fn all(commands: &[Command]) -> Vec<Case> {
    let documented = commands.iter().map(documented).collect();
    [
        publishers(),
        documented,
        super::sources::cases(),
        video(),
        renditions(),
        super::tracks::cases(),
        audio(),
        multiplexes(),
        timestamps(),
        reconnects(),
        dropouts(),
        connections(),
        troubled_nodes(),
        vec![long()],
    ]
    .concat()
}

fn publishers() -> Vec<Case> {
    let cases = [
        Case::new(Protocol::Rtmp, "rtmp", "FFmpeg").check(Check::Cleanup),
        rtmp("gstreamer", "GStreamer").publisher(Publisher::Gstreamer),
        Case::new(Protocol::Srt, "srt", "FFmpeg"),
        srt("lossy", "FFmpeg, with 40 ms of round trip and 5% loss each way").publisher(Publisher::Lossy),
        srt("gstreamer", "GStreamer").publisher(Publisher::Gstreamer),
        srt("live-transmit", "srt-live-transmit").publisher(Publisher::SrtLiveTransmit),
        srt("encrypted", "FFmpeg with the stream's passphrase").credential(Credential::WithPassphrase),
        whip("whip", "str0m"),
        browser("whip-browser", "Chromium", BrowserVideo::H264),
        browser("whip-vp8", "Chromium with VP8 only", BrowserVideo::Vp8).warns(&["unsupported_video_codec"]),
    ];
    cases.map(|case| case.check(Check::Aiortc).check(Check::Str0m)).into()
}

fn documented(command: &Command) -> Case {
    let case = Case::new(command.protocol, &command.name, &format!("the command in {}", command.file));
    let mut case = case.publisher(Publisher::Documented(command.line.clone()));
    if command.line.contains("-i sine") {
        case.clip = MONO;
    } else if command.line.contains("-f lavfi") {
        case.clip.audio = None;
    }
    match (command.makes_b_frames(), case.clip.audio.is_some()) {
        (true, true) => case.warns(&["b_frames"]),
        (true, false) => case.warns(&["b_frames", "no_audio"]),
        (false, true) => case,
        (false, false) => case.warns(&["no_audio"]),
    }
}

fn video() -> Vec<Case> {
    const IN_BAND: &str =
        "-c:v libx264 -preset veryfast -profile:v baseline -g 30 -sc_threshold 0 -x264-params repeat-headers=1";
    let defaults = |case: Case| {
        let case = case.video("-c:v libx264 -preset veryfast").window(9..18);
        case.warns(&["b_frames", "long_keyframe_interval"])
    };
    let unsupported = |case: Case| case.warns(&["unsupported_video_codec"]);
    let video_only = |case: Case| case.clip(Clip { audio: None, ..Clip::CLEAN });
    vec![
        defaults(rtmp("x264", "x264's defaults: B-frames, keyframes 250 frames apart")).check(Check::Thumbnails),
        defaults(srt("x264", "x264's defaults")),
        rtmp("portrait", "portrait, High profile, 25 fps")
            .clip(Clip { frame_rate: 25, ..Clip::CLEAN })
            .video("-s 192x324 -c:v libx264 -preset veryfast -bf 0 -g 50")
            .check(Check::Thumbnails),
        rtmp("first-viewer", "keyframes 2 s apart, and no other viewer")
            .video("-c:v libx264 -preset veryfast -profile:v baseline -g 60 -sc_threshold 0")
            .only(&[])
            .window(4..6)
            .check(Check::Startup),
        rtmp("nal-sizes", "slices of about one RTP payload")
            .video("-vf scale=320:180:flags=neighbor,noise=c0s=16:c0f=t -c:v libx264 -preset ultrafast -qp 29 -g 30 -x264-params slice-max-size=1230")
            .check(Check::NalSize),
        rtmp("50-mbit", "50 Mbit/s with keyframes of 1.3 MB")
            .publisher(Publisher::Edited(Edit::Pad { keyframe: 1_300_000, other: 170_000 }))
            .only(&[LlHls, Hls, Flv, Rtmp, Restream])
            .check(Check::Bitrate)
            .setting(Setting::Alone),
        rtmp("new-sps", "players connect first; SPS and PPS change after ten frames")
            .clip(Clip { opening: Some("-s 256x144 -c:v libx264 -profile:v baseline"), ..Clip::CLEAN })
            .publisher(Publisher::Hesitant),
        srt("television", "no IDR frame, and recovery points after another SEI message")
            .video("-c:v libx264 -preset veryfast -g 30 -sc_threshold 0 -x264-params open-gop=1:repeat-headers=1")
            .publisher(Publisher::Edited(Edit::Television))
            .warns(&["b_frames", "no_keyframes"]),
        rtmp("in-band", "SPS and PPS only inside keyframes").video(IN_BAND).publisher(Publisher::Edited(Edit::NoVideoHeader)),
        rtmp("start-codes", "no sequence headers, start codes and ADTS").video(IN_BAND).publisher(Publisher::Edited(Edit::StartCodes)),
        rtmp("still", "no video frame for 11 s")
            .video(r"-vf select=not(between(n\,90\,419)) -fps_mode passthrough -c:v libx264 -preset veryfast -bf 0 -g 60 -sc_threshold 0")
            .publisher(Publisher::Edited(Edit::Unchanged))
            .window(STILL.end..STILL.end + 6)
            .check(Check::Still)
            .check(Check::HlsJs),
        rtmp("anamorphic", "240 × 180 pixels for 16:9")
            .video("-s 240x180 -aspect 16:9 -c:v libx264 -preset veryfast -profile:v baseline -g 30 -sc_threshold 0")
            .warns(&["unsupported_video_format"])
            .check(Check::Shape),
        rtmp("captions", "CEA-608 captions")
            .publisher(Publisher::Edited(Edit::Captions))
            .check(Check::Captions)
            .check(Check::CaptionsButton),
        rtmp("intra-refresh", "intra refresh instead of keyframes")
            .video("-c:v libx264 -preset veryfast -profile:v baseline -g 30 -sc_threshold 0 -intra-refresh 1")
            .warns(&["no_keyframes"]),
        rtmp("10-bit", "10-bit 4:2:2, which not every browser decodes")
            .video("-pix_fmt yuv422p10le -c:v libx264 -preset veryfast -bf 0 -g 30")
            .warns(&["unsupported_video_format"]),
        srt("interlaced", "interlaced H.264")
            .video("-c:v libx264 -preset veryfast -bf 0 -g 30 -flags +ildct+ilme")
            .warns(&["unsupported_video_format"]),
        unsupported(rtmp("flv1", "Sorenson H.263, FFmpeg's default").video("-c:v flv1 -q:v 4")),
        unsupported(srt("hevc", "HEVC with `video: h264`").converted().video("-c:v libx265 -preset ultrafast -g 30 -x265-params log-level=error")),
        unsupported(srt("mpeg2", "MPEG-2, FFmpeg's default").video("-c:v mpeg2video -q:v 4")),
        video_only(rtmp("video-only", "no audio track")).warns(&["no_audio"]),
        video_only(srt("video-only", "no audio track")).warns(&["no_audio"]),
        video_only(whip("whip-video-only", "no audio is sent")).warns(&["no_audio"]),
    ]
}

fn renditions() -> Vec<Case> {
    let ladder = |case: Case| case.only(&[Page, Whep, LlHls, Recording]).check(Check::Rendition);
    vec![
        ladder(rtmp("ladder", "a ladder")),
        ladder(rtmp("ladder-x264", "a ladder of x264's defaults"))
            .video("-c:v libx264 -preset veryfast")
            .window(9..18)
            .warns(&["b_frames", "long_keyframe_interval"]),
        ladder(srt("ladder-hevc", "a ladder of HEVC with `video: h264`"))
            .converted()
            .video("-c:v libx265 -preset ultrafast -g 30 -x265-params log-level=error")
            .warns(&["unsupported_video_codec"]),
        ladder(whip("whip-ladder", "a ladder")),
        browser("whip-simulcast", "Chromium with two layers", BrowserVideo::Simulcast)
            .only(&[Page, Whep, Flv])
            .check(Check::Rendition),
    ]
}

const MONO: Clip = Clip { audio: Some("-c:a aac -aac_coder fast -ar 44100"), layout: Layout::Mono, ..Clip::CLEAN };

fn audio() -> Vec<Case> {
    let audio_only = |mut case: Case| {
        case.clip.video = None;
        case
    };
    let unsupported = |case: Case| case.warns(&["unsupported_audio_codec"]);
    let with_pce = |new: fn(&str, &str) -> Case| {
        new("pce", "5.1 (side), whose layout is in a program config element")
            .clip(Clip { layout: Layout::Surround, ..Clip::CLEAN })
            .audio("-af channelmap=channel_layout=5.1(side) -c:a aac -aac_coder fast")
    };
    let after = |audio| Publisher::ChangingAudio { first: Clip { audio: Some(audio), ..Clip::CLEAN } };
    vec![
        audio_only(rtmp("audio-only", "no video track")).warns(&["no_video"]),
        audio_only(srt("audio-only", "no video track")).warns(&["no_video"]),
        audio_only(whip("whip-audio-only", "no video is sent")).warns(&["no_video"]),
        srt("mono", "44.1 kHz mono").clip(MONO),
        rtmp("surround", "5.1 channels").clip(Clip { layout: Layout::Surround, ..Clip::CLEAN }),
        with_pce(rtmp),
        // FFmpeg sends the element only in its first frame, and SRT viewers get the original from where they join.
        unsupported(with_pce(srt)).only(&[Page, Whep, LlHls, Hls, Flv, Rtmp, Restream, Recording, Mp4]),
        rtmp("aac-main", "AAC Main").audio("-c:a aac -aac_coder fast -profile:a aac_main"),
        rtmp("fewer-channels", "5.1 channels become stereo").publisher(after("-c:a aac -aac_coder fast -ac 6")),
        rtmp("new-rate", "44.1 kHz becomes 48 kHz").publisher(after("-c:a aac -aac_coder fast -ar 44100")),
        rtmp("damaged-aac", "one AAC frame is cut in half")
            .publisher(Publisher::Edited(Edit::DamageAudio))
            .warns(&["damaged_audio"]),
        rtmp("mp3", "MP3").audio("-c:a libmp3lame -ar 44100"),
        srt("mp3", "MP3").audio("-c:a libmp3lame"),
        unsupported(rtmp("g711", "G.711").clip(MONO).audio("-c:a pcm_alaw -ar 8000")),
        unsupported(srt("mp2", "MP2, FFmpeg's default").audio("-c:a mp2")),
        unsupported(srt("ac3", "AC-3").audio("-c:a ac3")),
        unsupported(srt("302m", "SMPTE 302M").audio("-c:a s302m -strict -2")),
        unsupported(srt("opus", "Opus").audio("-c:a libopus")),
        srt("ffmpeg-defaults", "MPEG-2 and MP2, as FFmpeg sends without options")
            .video("-c:v mpeg2video -q:v 4")
            .audio("-c:a mp2")
            .warns(&["unsupported_audio_codec", "unsupported_video_codec"]),
    ]
}

/// Transport streams with further tracks. Those are mono or upside down, so they cannot pass for the signal.
fn multiplexes() -> Vec<Case> {
    vec![
        srt("two-audio-tracks", "a stereo and a mono track")
            .audio("-map 0 -map 1 -map 1 -c:a aac -aac_coder fast -ac:a:1 1"),
        srt("second-audio", "a mono and a stereo track, with `audio=2`")
            .audio("-map 0 -map 1 -map 1 -c:a aac -aac_coder fast -ac:a:0 1")
            .selection(Selection::SecondAudio),
        // MPEG-TS has no stream type for G.711, so FFmpeg writes it as private data.
        srt("second-program", "two programs, a data PID and null packets, with `program=2`")
            .audio(
                "-map 0 -map 1 -map 1 -map 0 -map 1 -filter:v:0 vflip -c:a aac -aac_coder fast -ac:a:0 1 \
                 -c:a:1 pcm_alaw -ac:a:1 1 -ar:a:1 8000",
            )
            .publisher(Publisher::Ffmpeg(
                "-program program_num=1:st=0:st=1 -program program_num=2:st=2:st=3:st=4 -muxrate 2M",
            ))
            .selection(Selection::SecondProgram),
    ]
}

/// Each event happens 10 s into the clip.
fn timestamps() -> Vec<Case> {
    let edited = |name, title, edit| rtmp(name, title).publisher(Publisher::Edited(edit));
    vec![
        rtmp("24-bit", "extended timestamps begin").publisher(Publisher::Ffmpeg("-output_ts_offset 16767")),
        edited("wrap-31", "timestamps wrap at 31 bits", Edit::Wrap(31)),
        edited("wrap-32", "timestamps wrap at 32 bits", Edit::Wrap(32)),
        srt("wrap-33", "timestamps wrap at 33 bits").publisher(Publisher::Ffmpeg("-output_ts_offset 95432")),
        edited("jump", "timestamps jump an hour forward", Edit::Jump { from: 0, by: HOUR_MS }),
        edited("jump-back", "timestamps jump an hour back", Edit::Jump { from: HOUR_MS.unsigned_abs(), by: -HOUR_MS }),
        Case {
            subjects: [Recording, Mp4].map(Subject::Output).into(),
            ..rtmp("unpaced", "a file without `-re`").publisher(Publisher::Unpaced).window(0..Clip::CLEAN.seconds - 1)
        },
        edited("late-video", "video arrives 0.6 s after its audio", Edit::DelayVideo(600)),
        edited("stall", "the encoder stalls for 5 s and catches up", Edit::Stall(5_000)).window(12..18),
        srt("jump", "timestamps jump an hour forward")
            .publisher(Publisher::Ffmpeg(r"-bsf setts=ts=TS+gte(TS*TB\,10)*3600/TB")),
    ]
}

fn reconnects() -> Vec<Case> {
    let cases = [
        rtmp("reconnect", "the encoder stops, and starts again after 3 s"),
        srt("reconnect", "the encoder stops, and starts again after 3 s"),
        rtmp("reconnect-mono", "it starts again with 44.1 kHz mono").clip(MONO),
    ];
    cases.map(|case| case.publisher(Publisher::Reconnecting { first: Clip::CLEAN }).window(13..19)).into()
}

fn dropouts() -> Vec<Case> {
    let fails = |case: Case, dropout: Dropout| {
        // Two encoders do not produce the same bytes.
        case.video("-c:v libx264 -preset veryfast -profile:v baseline -g 30 -sc_threshold 0 -crf 21")
            .publisher(Publisher::Failing(dropout))
            .window(if dropout.backup { 14..19 } else { 16..21 })
            .check(Check::Continuity)
    };
    let killed = Dropout { freezes: false, backup: false };
    let frozen = Dropout { freezes: true, backup: false };
    let lost = |new: fn(&str, &str) -> Case| {
        fails(new("reconnect-lost", "it is killed, and returns through another edge"), killed)
    };
    let backup = |new: fn(&str, &str) -> Case| {
        fails(
            new("backup", "it is killed, and a backup on another edge takes over"),
            Dropout { backup: true, ..killed },
        )
    };
    vec![
        lost(rtmp).check(Check::HlsJs),
        lost(srt),
        fails(rtmp("reconnect-stale", "it returns while its old connection is open"), frozen),
        backup(rtmp).check(Check::HlsJs),
        backup(srt),
        fails(rtmp("backup-stale", "it freezes, and the backup takes over"), Dropout { backup: true, ..frozen }),
    ]
}

/// These differ from a clean case only in how clients connect, so one output suffices.
fn connections() -> Vec<Case> {
    let cases = [
        rtmp("key-alone", "the key alone as stream name").credential(Credential::KeyAlone),
        rtmp("key-space", "a space after the key").credential(Credential::TrailingSpace),
        srt("key-alone", "the key alone as stream ID").credential(Credential::KeyAlone),
        srt("key-user", "the key as the user name, without a resource").credential(Credential::KeyAsUser),
        srt("key-space", "a space after the key").credential(Credential::TrailingSpace),
        srt("key-encoded", "a percent-encoded stream ID").credential(Credential::PercentEncoded),
        whip("whip-lossy", "four DTLS ClientHellos are lost").publisher(Publisher::Str0m { lost_hellos: 4 }),
        rtmp("round-robin", "HLS requests alternate between edges").check(Check::Segments),
    ];
    cases.map(|case| case.only(&[Flv]).window(4..8)).into()
}

/// HLS and the recording do not pass through a node, so they must have every frame.
fn troubled_nodes() -> Vec<Case> {
    let cases = [
        rtmp("frozen-node", "the stream's node freezes for 4 s")
            .only(&[LlHls, Hls, Recording, Mp4])
            .check(Check::FrozenNode),
        rtmp("overload", "ten busy threads per core").only(&[Recording, Mp4]).check(Check::Overload),
    ];
    cases.map(|case| case.window(4..18).setting(Setting::Alone)).into()
}

/// Drift and rare stalls show only over minutes. The noise makes the encoder use its bitrate.
fn long() -> Case {
    const SECONDS: u32 = 5 * 60;
    let case = rtmp("720p", "720p at 2.5 Mbit/s for five minutes").setting(Setting::Alone);
    let window = case.window.start..case.window.start + SECONDS;
    case.window(window).clip(Clip { seconds: Clip::CLEAN.seconds + SECONDS, ..Clip::CLEAN }).video(
        "-s 1280x720 -vf scale=1280:720:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset superfast \
         -profile:v baseline -g 60 -sc_threshold 0 -b:v 2500k -maxrate 2500k -bufsize 2500k",
    )
}

/// The cases that `--only` names, or all. A trailing `*` matches any rest of a name.
pub(crate) fn select(mut cases: Vec<Case>, only: &[String]) -> anyhow::Result<Vec<Case>> {
    let matches = |pattern: &String, case: &Case| {
        pattern.strip_suffix('*').map_or(case.name == *pattern, |prefix| case.name.starts_with(prefix))
    };
    let known = |pattern: &String| matches(pattern, &control()) || cases.iter().any(|case| matches(pattern, case));
    if let Some(unknown) = only.iter().find(|pattern| !known(pattern)) {
        let names: Vec<_> = cases.iter().map(|case| case.name.as_str()).collect();
        anyhow::bail!("--only {unknown}: no such case. The cases are: control, {}", names.join(", "));
    }
    cases.retain(|case| only.is_empty() || only.iter().any(|pattern| matches(pattern, case)));
    Ok(cases)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(only: &str) -> anyhow::Result<Vec<String>> {
        let only: Vec<_> = only.split(',').map(str::to_owned).collect();
        Ok(select(all(&[]), &only)?.into_iter().map(|case| case.name).collect())
    }

    #[test]
    fn every_name_selects_exactly_one_case() {
        for case in all(&[]) {
            assert_eq!(selected(&case.name).unwrap(), [case.name]);
        }
    }

    #[test]
    fn only_takes_publishers_and_prefixes_and_rejects_unknown_names() {
        let publishers = "rtmp,rtmp-gstreamer,srt,srt-encrypted,whip,whip-browser";
        assert_eq!(selected(publishers).unwrap().join(","), publishers);
        assert_eq!(selected("rtmp-wrap*").unwrap(), ["rtmp-wrap-31", "rtmp-wrap-32"]);
        assert!(selected("rtpm").unwrap_err().to_string().contains("no such case"));
    }
}
