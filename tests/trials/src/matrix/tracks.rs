//! Checks of streams with other codecs, further tracks, or tracks that change.

mod cases;

pub(super) use cases::cases;

use super::{
    case::Output,
    ffmpeg::{self, RAW_INPUT, RAW_OUTPUT},
    judge::{self, Expected, Fault, Playback, Verdict},
    lab::{Lab, Stream, poll},
    low_latency::{self, Sections},
    nodes, publish,
    signal::{self, Layout, Tones},
    viewers::{Capture, Schedule, capture_file, in_browser},
};
use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use serde_json::json;
use std::{
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::{Instant, sleep, sleep_until};

const METRICS_INTERVAL: Duration = Duration::from_millis(500);
const JOBS_TIMEOUT: Duration = Duration::from_secs(20);
/// The name and height of each rendition, in the order of the multivariant playlist.
const RENDITIONS: [(&str, u32); 3] = [("source", 360), ("240p", 240), ("144p", 144)];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Check {
    Hashes,
    KilledNode,
    NoTranscoder,
    Ladder,
    Languages,
    RecordedLanguages,
}

impl Check {
    pub(super) const fn title(self) -> &'static str {
        match self {
            Self::Hashes => "hashes",
            Self::KilledNode => "killed node",
            Self::NoTranscoder => "no transcoder",
            Self::Ladder => "ladder",
            Self::Languages => "languages",
            Self::RecordedLanguages => "recorded languages",
        }
    }

    /// `None` for a check that runs [afterwards](Self::afterwards).
    pub(super) async fn while_live(self, stream: &Stream<'_>, schedule: Schedule) -> Option<anyhow::Result<Verdict>> {
        let result = match self {
            Self::KilledNode => Box::pin(killed_node(stream, schedule)).await,
            Self::NoTranscoder => no_transcoder(stream, schedule).await,
            Self::Ladder => return Some(ladder(stream, schedule).await),
            Self::Languages => return Some(Box::pin(languages(stream, schedule)).await),
            Self::Hashes | Self::RecordedLanguages => return None,
        };
        Some(result.map(|()| Verdict::default()))
    }

    pub(super) async fn afterwards(self, stream: &Stream<'_>) -> anyhow::Result<()> {
        match self {
            Self::Hashes => hashes(stream).await,
            Self::RecordedLanguages => recorded_languages(stream).await,
            Self::KilledNode | Self::NoTranscoder | Self::Ladder | Self::Languages => {
                bail!("this check needs a live stream")
            }
        }
    }
}

async fn no_transcoder(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    while Instant::now() < schedule.end {
        sleep(METRICS_INTERVAL).await;
        ensure_no_jobs(stream.lab).await?;
    }
    Ok(())
}

/// The previous case's H.264 copy outlasts its last HLS request.
pub(super) async fn until_no_jobs(lab: &Lab<'_>) -> anyhow::Result<()> {
    poll(JOBS_TIMEOUT, async || ensure_no_jobs(lab).await.ok()).await.context("an earlier case's transcoder still runs")
}

async fn ensure_no_jobs(lab: &Lab<'_>) -> anyhow::Result<()> {
    for edge in [&lab.ingest, &lab.egress] {
        let metrics = lab.http.get(format!("{}/metrics", edge.http)).send().await?.text().await?;
        let jobs: Vec<_> = metrics.lines().filter(|line| line.starts_with("keystone_edge_transcode_jobs")).collect();
        ensure!(!jobs.is_empty() && jobs.iter().all(|line| line.ends_with(" 0")), "an edge reports {jobs:?}");
    }
    Ok(())
}

/// HLS and recordings do not pass through a node, so this adds a viewer that does.
async fn killed_node(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    let url = format!("rtmp://{}/live/{}?video=original", stream.lab.egress.rtmp, stream.id);
    let viewer = save(stream, &url, "enhanced.flv", schedule);
    let (file, ()) = tokio::try_join!(viewer, nodes::kill(stream, schedule))?;
    equals_clip(stream, &[file], stream.case.window.start).await.context("Enhanced RTMP")
}

async fn hashes(stream: &Stream<'_>) -> anyhow::Result<()> {
    let last = capture_file(Output::LlHls);
    let earlier = (1..).map(|index| stream.dir.join(format!("{last}.{index}"))).take_while(|file| file.exists());
    let mut sections: Vec<_> = std::iter::once(stream.dir.join(&last)).chain(earlier).collect();
    sections.reverse();
    equals_clip(stream, &sections, 0).await.context("LL-HLS")?;
    equals_clip(stream, &[stream.dir.join(capture_file(Output::Mp4))], 0).await.context("MP4")
}

/// From `second` to the end of the window, `files` must decode to exactly the encoder's frames.
async fn equals_clip(stream: &Stream<'_>, files: &[PathBuf], second: u32) -> anyhow::Result<()> {
    let clip = publish::clips(stream.case, stream.lab.root).await?.pop().context("the case has no clip")?;
    let sent = frame_hashes(stream, &clip).await?;
    let mut received = Vec::new();
    for file in files {
        received.extend(frame_hashes(stream, file).await?);
    }
    let frame = |second: u32| (second * stream.case.clip.frame_rate) as usize;
    match first_difference(&sent, &received, frame(second)..frame(stream.case.window.end)) {
        Some(number) => bail!("frame {number} is missing or differs from the encoder's"),
        None => Ok(()),
    }
}

fn first_difference<T: PartialEq>(sent: &[T], received: &[T], mut frames: Range<usize>) -> Option<usize> {
    let first = sent.get(frames.start);
    let mut received = received.iter().skip_while(|hash| Some(*hash) != first);
    frames.find(|number| received.next().is_none_or(|hash| sent.get(*number) != Some(hash)))
}

async fn frame_hashes(stream: &Stream<'_>, file: &Path) -> anyhow::Result<Vec<String>> {
    let mut command = stream.lab.with_recent_ffmpeg(&ffmpeg::command("-threads 1 -i")).await?;
    command.arg(file).args("-map 0:v:0 -fps_mode passthrough -f framemd5 pipe:1".split(' '));
    let index = String::from_utf8(ffmpeg::run(&mut command).await?)?;
    let frames = index.lines().filter(|line| !line.starts_with('#'));
    Ok(frames.filter_map(|line| line.rsplit(' ').next()).map(str::to_owned).collect())
}

async fn ladder(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<Verdict> {
    let mut faults = Vec::new();
    for played in join_all((0..RENDITIONS.len()).map(|index| rendition(stream, index, schedule))).await {
        faults.extend(played?);
    }
    Ok(Verdict { faults, ..Verdict::default() })
}

/// Returns the faults of the WHEP viewer, which drops what comes late. Any other fault is an error.
async fn rendition(stream: &Stream<'_>, index: usize, schedule: Schedule) -> anyhow::Result<Vec<Fault>> {
    let (name, height) = RENDITIONS[index];
    let expected = stream.case.expected(Output::Whep);
    let query = format!("?rendition={name}");
    let (whep, hls) = tokio::join!(by_whep(stream, &query, schedule), by_hls(stream, "", index, name, schedule));
    let (whep, shown) = whep?;
    passes(&format!("{name} by LL-HLS"), &hls?, &expected)?;
    ensure!(shown == height, "{name} has {shown} lines by WHEP");
    let packaged = probe(stream, name, "v", "stream=height").await?;
    ensure!(packaged == [height.to_string()], "{name} has {packaged:?} lines by LL-HLS");
    let faults = judge::judge(&whep, &expected).faults;
    for fault in &faults {
        supervisor::say::note(&format!("matrix: {name} by WHEP: {fault}"));
    }
    Ok(faults)
}

/// Returns the faults of the WHEP viewer, which drops what comes late. The wrong language, or any other fault, is an error.
async fn languages(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<Verdict> {
    let query = "?audio=de";
    let url = format!("{}/live/{}.flv{query}", stream.lab.egress.http, stream.id);
    let (whep, hls, flv) = tokio::join!(
        by_whep(stream, query, schedule),
        by_hls(stream, query, 0, "second-hls", schedule),
        save(stream, &url, "second.flv", schedule)
    );
    flv?;
    let status = stream.get("").await?;
    let tracks = status["live"]["media"]["audio_tracks"].as_array().into_iter().flatten();
    let listed: Vec<_> = tracks.map(|track| track["language"].as_str()).collect();
    ensure!(listed == [Some("en"), Some("de")], "the status lists {listed:?}");
    let expected = second_language(stream);
    passes("LL-HLS", &hls?, &expected)?;
    passes("FLV", &ffmpeg::decode("second.flv", &stream.dir, "second-flv").await?, &expected)?;
    let (whep, _) = whep?;
    let faults = judge::judge(&whep, &expected).faults;
    if faults.iter().any(|fault| matches!(fault, Fault::WrongTones(_))) {
        let as_first = signal::analyse(&whep.audio, stream.case.clip.layout);
        ensure!(as_first.iter().all(|block| block.tones != Tones::Correct), "WHEP plays the first language");
    }
    Ok(Verdict { faults, ..Verdict::default() })
}

async fn recorded_languages(stream: &Stream<'_>) -> anyhow::Result<()> {
    let file = capture_file(Output::Mp4);
    let named = probe(stream, &file, "a", "stream_tags=language").await?;
    ensure!(named == ["eng", "deu"], "the MP4 has {named:?}");
    let playback = ffmpeg::decode_tracks(&file, "-map 0:v -map 0:a:1", &stream.dir, "second-mp4").await?;
    passes("MP4", &playback, &second_language(stream))
}

fn second_language(stream: &Stream<'_>) -> Expected {
    Expected { layout: Some(Layout::Mono), ..stream.case.expected(Output::Whep) }
}

fn passes(what: &str, playback: &Playback, expected: &Expected) -> anyhow::Result<()> {
    let faults: Vec<_> = judge::judge(playback, expected).faults.iter().map(ToString::to_string).collect();
    ensure!(faults.is_empty(), "{what}: {}", faults.join(", "));
    Ok(())
}

/// What Chromium played, and the height of its video.
async fn by_whep(stream: &Stream<'_>, query: &str, schedule: Schedule) -> anyhow::Result<(Playback, u32)> {
    sleep_until(schedule.join).await;
    let request = json!({ "role": "whep", "url": stream.whep_url() + query });
    let Capture::Played(playback, player) = in_browser(stream, Output::Whep, &request, schedule).await? else {
        bail!("nothing was played");
    };
    Ok((playback, player.height))
}

async fn by_hls(
    stream: &Stream<'_>,
    query: &str,
    variant: usize,
    file: &str,
    schedule: Schedule,
) -> anyhow::Result<Playback> {
    sleep_until(schedule.join).await;
    let follower = low_latency::open_variant(stream, query, variant, schedule.end).await?;
    Sections::follow(follower, schedule.deadline()).await?.decode(stream, file).await
}

/// Saves the bytes that an RTMP or HTTP-FLV viewer receives.
async fn save(stream: &Stream<'_>, url: &str, file: &str, schedule: Schedule) -> anyhow::Result<PathBuf> {
    let path = stream.dir.join(file);
    let command = ffmpeg::command(&format!("{RAW_INPUT} {url} {RAW_OUTPUT}"));
    let mut command = stream.lab.with_recent_ffmpeg(&command).await?;
    sleep_until(schedule.join).await;
    let mut viewer = ffmpeg::spawn(command.arg(&path), &path.with_extension("log"))?;
    sleep_until(schedule.deadline()).await;
    viewer.kill().await?;
    Ok(path)
}

/// One value for each track of a kind.
async fn probe(stream: &Stream<'_>, file: &str, kind: &str, entry: &str) -> anyhow::Result<Vec<String>> {
    let args = format!("-v error -select_streams {kind} -show_entries {entry} -of default=nw=1:nk=1 {file}");
    let values = ffmpeg::run(ffmpeg::program("ffprobe", &args).current_dir(&stream.dir)).await?;
    Ok(String::from_utf8(values)?.lines().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_repeated_or_changed_frame_is_a_difference() {
        let of = |received: &str| first_difference(b"abcdef", received.as_bytes(), 1..5);
        assert_eq!(["abcdef", "bcde"].map(of), [None; 2]);
        assert_eq!(["", "cde", "bde", "bccde", "bcXe", "bcd"].map(of), [1, 1, 2, 3, 3, 4].map(Some));
    }
}
