//! `keystone-trials players`: third-party HLS players, with their default settings, play a stream live, through a dropout, and recorded.

mod captions;
mod dropout;

use super::{
    browser::Samples,
    cell::in_real_time,
    clip::{self, Clip},
    edge_address, ffmpeg,
    judge::{self, Expected, Fault, Frame, Playback, Verdict},
    lab::poll,
    programme::{self, Programme},
    viewers::trace,
};
use crate::{
    cli::{self, HlsInput, HlsPlayer},
    expected::{ExpectedFailure, Results, Violation},
    trial::{self, Place},
};
use anyhow::Context as _;
use clap::ValueEnum;
use proto::{api::CreateStream, stream::Visibility};
use reqwest::Method;
use std::{ops::Range, process::ExitCode, time::Duration};
use supervisor::{cluster::Cluster, config::Config, plan::Options, ports::Shape, say};

/// Players join a broadcast that has run for this long, which is less than two GOPs of x264.
const HEAD_START: Duration = Duration::from_secs(14);
/// After the second of its first frame, a player has this long to settle.
const SETTLE_SECONDS: u32 = 2;
/// Longer than a GOP of x264.
const JUDGED_SECONDS: u32 = 9;
/// The most frames by which a browser's counter runs ahead of what it draws.
const COUNTER_LEAD_MAX: u32 = 2;
const STATE_TIMEOUT: Duration = Duration::from_secs(30);
const X264_GOP_FRAMES: u32 = 250;
/// Chromium's own player skips this much if it has loaded all of its segments when playback begins.
const CHROMIUM_SKIP_SECONDS: u32 = 4;
const KNOWN: [ExpectedFailure; 4] = [
    // If its first seek aborts a part of the subtitles, hls.js loads none until the next segment.
    ExpectedFailure::sometimes("x264-live-hls-js", "the caption is \"\""),
    // video.js gives up if ten parts add nothing to its buffer. It can drop most of its first GOP, whose parts then count together with the gaps.
    ExpectedFailure::sometimes("dropout-10s-video-js", "Playback cannot continue"),
    ExpectedFailure::sometimes("dropout-26s-video-js", "Playback cannot continue"),
    // The first half of Chromium's skip is within the time to settle, and the second is missed.
    ExpectedFailure::always("short-gop-live-chromium", "210 of 270 frames"),
];

/// How a player is started.
#[derive(Debug, Clone, Copy)]
struct Start<'a> {
    url: &'a str,
    /// For `hls-player.mjs`.
    flags: &'a [&'a str],
    /// After the second of the first frame, these are not judged.
    settle_seconds: u32,
}

impl<'a> Start<'a> {
    const fn at(url: &'a str) -> Self {
        Self { url, flags: &[], settle_seconds: SETTLE_SECONDS }
    }
}

/// Runs the command. The exit code is 1 if a player failed or is not installed.
pub async fn command(args: cli::Players, mut config: Config) -> anyhow::Result<ExitCode> {
    config.passed_on.push(("RECONNECT_WINDOW_SECONDS".into(), dropout::RECONNECT_WINDOW_SECONDS.into()));
    trial::command("players", (args.data.clone(), None), config, async |place| {
        let options = Options { shape: Shape { controls: 1, edges: 2, nodes: 1 }, ..place.options() };
        let played = place.with_cluster(options, async |cluster| {
            let mut results = Results::default();
            for input in trial::chosen(&args.input) {
                broadcast(place, cluster, *input, trial::chosen(&args.only), &mut results).await?;
            }
            Ok(results)
        });
        Ok((String::new(), Box::pin(played).await?.0))
    })
    .await
}

async fn broadcast(
    place: &Place,
    cluster: &Cluster,
    input: HlsInput,
    players: &[HlsPlayer],
    results: &mut Results,
) -> anyhow::Result<()> {
    let video = match input {
        HlsInput::X264 => "-c:v libx264",
        HlsInput::ShortGop | HlsInput::Dropout => "-c:v libx264 -preset veryfast -g 60 -sc_threshold 0",
    };
    let owner = trial::account(cluster).await?;
    let title = name(&input);
    let body = CreateStream { title, record: true, visibility: Visibility::Public, ..CreateStream::default() };
    let created = owner.create_stream(&body).await?;
    let id = &created.stream.id;
    let ingest = format!("rtmp://{}/live/{}", edge_address(cluster, 0).rtmp, created.stream_key);
    let programme = Programme::start(&place.root, video).await?;
    let process = programme.publish(&ingest)?;
    poll(STATE_TIMEOUT, async || owner.stream(id).await.ok()?.live).await.context("the stream does not go live")?;
    let url = format!("{}/live/{id}.m3u8", cluster.origin());
    if input == HlsInput::Dropout {
        tokio::time::sleep(HEAD_START).await;
        dropout::play_all(place, players, &url, dropout::Encoder { programme, ingest, process }, results).await;
        return Ok(());
    }
    let cues = format!("{}/rtc/v1/cues/{id}", cluster.origin());
    let live = async {
        tokio::time::sleep(HEAD_START).await;
        for &player in players {
            play_live(place, player, input, &url, &programme, results).await;
        }
    };
    tokio::select! {
        () = live => {}
        Err(error) = captions::post(&cues, &created.stream_key, &programme) => return Err(error.context("posting a caption")),
    }

    owner.value(Method::POST, &format!("/v1/streams/{id}:end"), None).await?;
    let recorded = poll(STATE_TIMEOUT, async || {
        let list = owner.value(Method::GET, &format!("/v1/streams/{id}/recordings"), None).await.ok()?;
        list["items"][0]["hls"].as_str().filter(|_| list["items"][0]["state"] == "ready").map(str::to_owned)
    });
    let url = recorded.await.context("the recording does not become ready")?;
    let http = reqwest::Client::builder().no_proxy().build()?;
    let listed = async || http.get(&url).send().await.ok()?.text().await.ok().filter(|text| text.contains("SUBTITLES"));
    poll(STATE_TIMEOUT, listed).await.context("the recording lists no captions")?;
    for &player in players {
        let classify = |fault: &Fault| in_recording(player, fault);
        play_one(place, player, Start::at(&url), &format!("{}-recorded", body.title), classify, results).await;
    }
    Ok(())
}

/// Players are started in the way that is hardest for them. Chromium's has a known defect, and plays once more to judge what works.
async fn play_live(
    place: &Place,
    player: HlsPlayer,
    input: HlsInput,
    url: &str,
    programme: &Programme,
    results: &mut Results,
) {
    let source = format!("{}-live", name(&input));
    let mut play = async |start, source| play_one(place, player, start, source, in_real_time, results).await;
    match (input, player) {
        (HlsInput::X264, HlsPlayer::VideoJs) => {
            await_x264_keyframe(programme).await;
            play(Start::at(url), &source).await;
        }
        (HlsInput::ShortGop, HlsPlayer::Chromium) => {
            let preloaded = Start { flags: &["--preload"], ..Start::at(url) };
            play(preloaded, &source).await;
            let after_skip = Start { settle_seconds: CHROMIUM_SKIP_SECONDS + SETTLE_SECONDS, ..preloaded };
            play(after_skip, "short-gop-skipped").await;
        }
        _ => play(Start::at(url), &source).await,
    }
}

/// A player may drop some frames and audio to keep up, but no caption. FFmpeg drops nothing.
fn in_recording(player: HlsPlayer, fault: &Fault) -> Violation {
    if player == HlsPlayer::Ffmpeg || matches!(fault, Fault::Slow(_)) {
        Violation::Wrong(fault.to_string())
    } else {
        in_real_time(fault)
    }
}

/// Waits for the start of a GOP of full length, so that a player which is started now joins far from the next keyframe.
async fn await_x264_keyframe(programme: &Programme) {
    let length = clip::SECONDS * Clip::CLEAN.frame_rate;
    let position = programme.frames_sent() % length;
    let next = position.next_multiple_of(X264_GOP_FRAMES);
    let keyframe = if next + X264_GOP_FRAMES <= length { next } else { length };
    tokio::time::sleep(Duration::from_secs((keyframe - position).into()) / Clip::CLEAN.frame_rate).await;
}

async fn play_one(
    place: &Place,
    player: HlsPlayer,
    start: Start<'_>,
    source: &str,
    classify: impl Fn(&Fault) -> Violation,
    results: &mut Results,
) {
    let label = format!("{source}-{}", name(&player));
    let judged = if shows_captions(player) { "audio and captions" } else { "audio" };
    report(&label, judged, Box::pin(play(place, player, start, &label)), classify, results).await;
}

/// Runs one case. `judged` names what it checks besides the frames.
async fn report(
    label: &str,
    judged: &str,
    case: impl Future<Output = anyhow::Result<Verdict>>,
    classify: impl Fn(&Fault) -> Violation,
    results: &mut Results,
) {
    let verdict = case.await.unwrap_or_else(|error| Fault::from(error).into());
    let faults: Vec<_> = verdict.faults.iter().map(ToString::to_string).collect();
    say::out(&match verdict.frames_percent.filter(|_| faults.is_empty()) {
        Some(percent) => format!("{label}: {percent}% of the frames, and the right {judged}"),
        None => format!("{label}: MISSED {}", faults.join(", ")),
    });
    let violations: Vec<_> = verdict.faults.iter().map(classify).collect();
    results.add(label, &violations, &KNOWN);
}

async fn play(place: &Place, player: HlsPlayer, start: Start<'_>, label: &str) -> anyhow::Result<Verdict> {
    let Start { url, flags, settle_seconds } = start;
    // These start with audio or damaged video, up to a GOP before their first keyframe.
    let starts_early = matches!(
        player,
        HlsPlayer::Ffmpeg | HlsPlayer::Playbin | HlsPlayer::Playbin3 | HlsPlayer::Vlc | HlsPlayer::Mpv
    );
    let seconds = settle_seconds + JUDGED_SECONDS + if starts_early { JUDGED_SECONDS } else { 1 };
    let path = place.data.join(label);
    let playback = capture(place, player, url, label, seconds, flags).await?;
    let frame_rate = Clip::CLEAN.frame_rate;
    let start =
        playback.frames.iter().find_map(|frame| frame.number).ok_or(Fault::NoVideo)? / frame_rate + settle_seconds;
    let mut verdict = judge_window(player, &playback, start..start + JUDGED_SECONDS);
    if shows_captions(player) {
        let shown: captions::Shown = serde_json::from_slice(&std::fs::read(path.with_extension("json"))?)?;
        let settled =
            playback.frames.iter().find(|frame| frame.number >= Some(start * frame_rate)).ok_or(Fault::NoVideo)?;
        verdict.faults.extend(shown.check(&playback.frames, settled.at_ms, JUDGED_SECONDS as usize - 1)?);
    }
    Ok(verdict)
}

/// What a player presents in `seconds`. `flags` are for `hls-player.mjs`.
async fn capture(
    place: &Place,
    player: HlsPlayer,
    url: &str,
    label: &str,
    seconds: u32,
    flags: &[&str],
) -> anyhow::Result<Playback> {
    let path = place.data.join(label);
    let mut playback = Playback::default();
    if player == HlsPlayer::Ffmpeg {
        playback = ffmpeg::decode(&format!("{url} -t {seconds}"), &place.data, label).await?;
    } else {
        let log = path.with_extension("log");
        let samples = path.with_extension("json");
        let script = place.root.join("tests/clients/node/hls-player.mjs");
        let mut command = ffmpeg::program("node", "");
        command.arg(script).args([&name(&player), url, &seconds.to_string()]).arg(&samples).args(flags);
        // It ends by itself within its own timeout, and has children to stop first.
        let status = ffmpeg::spawn(command.kill_on_drop(false), &log)?.wait().await?;
        ffmpeg::ensure_success(status, &std::fs::read(log)?)?;
        serde_json::from_slice::<Samples>(&std::fs::read(samples)?)?.append_to(&mut playback)?;
    }
    programme::unroll(&mut playback.frames);
    if player == HlsPlayer::Firefox {
        align_uninspected(&mut playback.frames);
    }
    std::fs::write(path.with_extension("trace"), trace(&playback, Clip::CLEAN.layout))?;
    Ok(playback)
}

fn judge_window(player: HlsPlayer, playback: &Playback, window: Range<u32>) -> Verdict {
    let Clip { frame_rate, layout, .. } = Clip::CLEAN;
    let synchronized = player == HlsPlayer::Ffmpeg;
    judge::judge(playback, &Expected { window, frame_rate: Some(frame_rate), layout: Some(layout), synchronized })
}

const fn shows_captions(player: HlsPlayer) -> bool {
    matches!(player, HlsPlayer::HlsJs | HlsPlayer::Shaka)
}

/// Firefox calls back 25 times a second, and counts a frame as presented before it draws it. This moves each count to its gap.
fn align_uninspected(frames: &mut [Frame]) {
    let mut previous = 0;
    let mut pending = 0;
    for frame in frames {
        let Some(number) = frame.number else { continue };
        let counted = pending + frame.uninspected;
        frame.uninspected = counted.min(number.saturating_sub(previous + 1));
        previous = number;
        pending = (counted - frame.uninspected).min(COUNTER_LEAD_MAX);
    }
}

fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_does_not_excuse_the_content_of_a_recording() {
        let caption = Fault::Slow("a caption".into());
        let freeze = Fault::Freeze(600.0);
        assert!(matches!(in_real_time(&caption), Violation::Slow(_)));
        assert!(matches!(in_recording(HlsPlayer::Shaka, &caption), Violation::Wrong(_)));
        assert!(matches!(in_recording(HlsPlayer::Shaka, &freeze), Violation::Slow(_)));
        assert!(matches!(in_recording(HlsPlayer::Ffmpeg, &freeze), Violation::Wrong(_)));
    }

    #[test]
    fn an_early_count_fills_one_gap() {
        let frame = |(number, uninspected)| Frame { at_ms: 0.0, number: Some(number), uninspected };
        let mut frames = [(1, 1), (2, 0), (4, 0), (6, 0)].map(frame);
        align_uninspected(&mut frames);
        assert_eq!(frames.map(|frame| frame.uninspected), [0, 0, 1, 0]);
    }
}
