//! `--file`: a case from any media file, which is sent in a loop.

use super::{
    case::{Case, Check, Publisher, Subject},
    ffmpeg,
    judge::Playback,
};
use anyhow::{Context as _, ensure};
use proto::session::Protocol;
use serde::Deserialize;
use std::{
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::io::AsyncWriteExt as _;

/// A longer step between two timestamps is a discontinuity, and takes no time.
const STEP_MAX_SECONDS: f64 = 1.0;
const LENGTH_MIN: Duration = Duration::from_millis(900);
/// More than any output is played for.
const REFERENCE_SECONDS: u32 = 40;

#[derive(Debug)]
pub(crate) struct MediaFile {
    pub(crate) path: PathBuf,
    /// FFmpeg's options for the tracks that are judged.
    pub(crate) tracks: String,
    /// The same selection in an SRT stream ID.
    pub(crate) selection: String,
    /// A transport stream is sent byte for byte: each of these ranges, followed by its duration. Any other file is remuxed.
    pub(crate) pace: Vec<(Range<usize>, Duration)>,
    /// FFmpeg's own decode.
    pub(crate) reference: Playback,
}

impl PartialEq for MediaFile {
    fn eq(&self, other: &Self) -> bool {
        self.path == other.path
    }
}

impl Eq for MediaFile {}

#[derive(Deserialize)]
struct Probe {
    programs: Vec<Program>,
    streams: Vec<ProbedTrack>,
    format: Format,
}

#[derive(Deserialize)]
struct Format {
    format_name: String,
}

#[derive(Deserialize)]
struct Program {
    program_num: u16,
    streams: Vec<ProbedTrack>,
}

#[derive(Deserialize)]
struct ProbedTrack {
    index: u32,
    #[serde(default)]
    id: String,
    #[serde(default)]
    codec_name: String,
    #[serde(default)]
    width: u32,
    #[serde(default)]
    channels: u32,
}

/// The first video and the first audio track that FFmpeg can decode.
fn usable(tracks: &[ProbedTrack]) -> [Option<&ProbedTrack>; 2] {
    [tracks.iter().find(|track| track.width > 0), tracks.iter().find(|track| track.channels > 0)]
}

async fn ffprobe(options: &str, path: &Path) -> anyhow::Result<Vec<u8>> {
    ffmpeg::run(ffmpeg::program("ffprobe", &format!("-v error {options}")).arg(path)).await
}

/// Decodes the file in `dir`. H.264 with AAC is published by RTMP, unless it is a transport stream; everything else by SRT.
pub(crate) async fn case(path: &Path, dir: &Path) -> anyhow::Result<Case> {
    let name = path.file_name().context("no file name")?.to_string_lossy();
    let path = path.canonicalize()?;
    let probe: Probe =
        serde_json::from_slice(&ffprobe("-of json -show_programs -show_streams -show_format", &path).await?)?;
    let program = probe.programs.iter().find(|program| usable(&program.streams)[0].is_some());
    let tracks: Vec<_> =
        usable(program.map_or(&probe.streams, |program| &program.streams)).into_iter().flatten().collect();
    let first = tracks.first().context("FFmpeg finds no video or audio in it")?;
    let codecs: Vec<_> = tracks.iter().map(|track| track.codec_name.as_str()).collect();
    let is_ts = probe.format.format_name == "mpegts";
    // An SRT viewer that joins later may number the tracks differently, but their PIDs stay.
    let map =
        |track: &&ProbedTrack| if is_ts { format!("-map 0:i:{}", track.id) } else { format!("-map 0:{}", track.index) };
    let maps = tracks.iter().map(map).collect::<Vec<_>>().join(" ");
    let mut pace = Vec::new();
    let mut selection = String::new();
    let mut bytes = std::fs::read(&path)?;
    if is_ts {
        let options = format!("-of csv=p=0 -select_streams {} -show_entries packet=dts_time,pos", first.index);
        pace = pace_of(&String::from_utf8(ffprobe(&options, &path).await?)?, bytes.len());
        let length: Duration = pace.iter().map(|(_, duration)| *duration).sum();
        ensure!(length >= LENGTH_MIN, "it lasts {length:?}, and a loop needs {LENGTH_MIN:?}");
        if let Some(program) = program.filter(|_| probe.programs.len() > 1) {
            selection = format!(",program={}", program.program_num);
        }
        // The second pass shows what a decoder makes of the loop's seam.
        bytes = bytes.repeat(if length.as_secs() < REFERENCE_SECONDS.into() { 2 } else { 1 });
    }
    std::fs::create_dir_all(dir)?;
    std::fs::write(dir.join("input"), bytes)?;
    let mut reference = ffmpeg::decode_tracks(&format!("input -t {REFERENCE_SECONDS}"), &maps, dir, "input").await?;
    ensure!(!reference.frames.is_empty() || !reference.audio.is_empty(), "FFmpeg decodes nothing of it");
    reference.frames.sort_by(|a, b| a.at_ms.total_cmp(&b.at_ms));

    let fits_rtmp = !is_ts && codecs.iter().all(|codec| ["h264", "aac"].contains(codec));
    let mut case = Case::new(if fits_rtmp { Protocol::Rtmp } else { Protocol::Srt }, &name, &codecs.join(", "));
    case.subjects.retain(|subject| *subject != Subject::Check(Check::Health));
    let file = MediaFile { path, tracks: maps, selection, pace, reference };
    Ok(case.publisher(Publisher::File(Arc::new(file))).check(Check::Delivery))
}

/// `packets` has a line of `seconds,offset` for each packet of one track.
fn pace_of(packets: &str, file_bytes: usize) -> Vec<(Range<usize>, Duration)> {
    let parse = |line: &str| {
        let mut fields = line.split(',');
        Some((fields.next()?.parse::<f64>().ok()?, fields.next()?.parse::<usize>().ok()?))
    };
    let packets: Vec<_> = packets.lines().filter_map(parse).collect();
    let mut pace = Vec::new();
    let mut start = 0;
    let mut step = Duration::ZERO;
    for pair in packets.windows(2) {
        let seconds = pair[1].0 - pair[0].0;
        let end = pair[1].1.clamp(start, file_bytes);
        step = Duration::from_secs_f64(if (0.0..=STEP_MAX_SECONDS).contains(&seconds) { seconds } else { 0.0 });
        pace.push((start..end, step));
        start = end;
    }
    pace.push((start..file_bytes, step));
    pace
}

impl MediaFile {
    /// Writes the transport stream in real time, again and again.
    pub(crate) async fn send(self: Arc<Self>, mut pipe: tokio::process::ChildStdin) -> std::io::Result<()> {
        let bytes = tokio::fs::read(&self.path).await?;
        let mut due = tokio::time::Instant::now();
        for (range, duration) in self.pace.iter().cycle() {
            pipe.write_all(bytes.get(range.clone()).ok_or(std::io::ErrorKind::UnexpectedEof)?).await?;
            due += *duration;
            tokio::time::sleep_until(due).await;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_is_sent_at_the_pace_of_the_timestamps() {
        let pace = pace_of("10.0,376,\n10.5,564\nN/A,600\n2.0,752\n2.25,940\n", 1_128);
        let expected = [(0..564, 500), (564..752, 0), (752..940, 250), (940..1_128, 250)];
        assert_eq!(pace, expected.map(|(range, ms)| (range, Duration::from_millis(ms))));
    }
}
