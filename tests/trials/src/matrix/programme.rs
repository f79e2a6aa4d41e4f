//! The test signal as an endless live source, whose frames tell when they were sent.

use super::{
    clip::{self, Clip},
    ffmpeg::{self, RAW_INPUT, RAW_OUTPUT},
    flv::{self, Edit, Tag},
    judge::Frame,
    publish::CLIP_CACHE,
};
use anyhow::Context as _;
use std::{
    path::Path,
    process::Stdio,
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, ChildStdin, Command},
    time::{Instant, sleep_until},
};

const LOOP_MS: u32 = clip::SECONDS * 1_000;
/// An encoder that starts together with the programme gets its first keyframe.
const JOIN_TOLERANCE: Duration = Duration::from_millis(200);
const FRAME_RATE: u32 = Clip::CLEAN.frame_rate;
/// Bare packets of one size, because older versions of FFmpeg cannot write Opus to FLV.
const OPUS: &str = "-map 1:a -c:a libopus -b:a 96k -vbr off -f data";
const OPUS_PACKET_BYTES: usize = 240;
const OPUS_PACKET_MS: usize = 20;
const OPUS_DELAY_MS: u32 = 6;

/// A clip that loops in real time, as a camera runs whether or not an encoder is connected.
#[derive(Debug, Clone)]
pub struct Programme {
    headers: Arc<[u8]>,
    frames: Arc<[Tag]>,
    start: Instant,
    first_video_unix_ms: f64,
    edit: Option<Edit>,
}

impl Programme {
    /// `video` are FFmpeg's options for H.264. The clip is cached in the repository `root`.
    pub async fn start(root: &Path, video: &'static str) -> anyhow::Result<Self> {
        let clip = Clip { video: Some(video), ..Clip::CLEAN };
        let file = tokio::fs::read(clip.file(&root.join(CLIP_CACHE), "flv").await?).await?;
        let (headers, mut frames): (Vec<_>, Vec<_>) = flv::tags(&file).partition(Tag::is_header);
        let first = |track: fn(&Tag) -> bool| frames.iter().find(|tag| track(tag)).map_or(0, |tag| tag.timestamp);
        let video_ms = first(Tag::is_video_frame);
        let audio_ms = first(Tag::is_audio);
        // The AAC encoder's delay adds a frame, which would overlap the next loop.
        frames.retain(|tag| tag.is_video_frame() || tag.is_audio() && tag.timestamp < audio_ms + LOOP_MS - 1);
        Ok(Self {
            headers: file
                .iter()
                .copied()
                .take(flv::HEADER_BYTES)
                .chain(headers.iter().flat_map(Tag::to_bytes))
                .collect(),
            frames: frames.into(),
            start: Instant::now(),
            first_video_unix_ms: SystemTime::UNIX_EPOCH.elapsed()?.as_secs_f64() * 1_000.0 + f64::from(video_ms),
            edit: None,
        })
    }

    /// The same with Opus instead of AAC, by Enhanced RTMP.
    pub async fn with_opus(self, root: &Path) -> anyhow::Result<Self> {
        let clip = Clip { video: None, audio: Some(OPUS), ..Clip::CLEAN };
        let packets = tokio::fs::read(clip.file(&root.join(CLIP_CACHE), "bin").await?).await?;
        let mut frames: Vec<_> = self.frames.iter().filter(|tag| tag.is_video()).cloned().collect();
        let first_ms = frames.first().context("the clip has no video")?.timestamp.saturating_sub(OPUS_DELAY_MS);
        let times = (first_ms..first_ms + LOOP_MS).step_by(OPUS_PACKET_MS);
        frames.extend(times.zip(packets.chunks(OPUS_PACKET_BYTES)).map(|(time, packet)| Tag::opus(time, packet)));
        frames.sort_by_key(|tag| tag.timestamp);
        let tags = flv::tags(&self.headers).filter(Tag::is_video).chain([Tag::opus_header()]);
        let file_header = self.headers.iter().copied().take(flv::HEADER_BYTES);
        let headers = file_header.chain(tags.flat_map(|tag| tag.to_bytes())).collect();
        Ok(Self { headers, frames: frames.into(), ..self })
    }

    /// The same with timestamps that wrap at `bits` bits, seconds after each start of an encoder.
    #[must_use]
    pub fn wrapping(self, bits: u32) -> Self {
        Self { edit: Some(Edit::Wrap(bits)), ..self }
    }

    /// Publishes by RTMP from the next keyframe, with timestamps from zero, until the child exits or is dropped.
    pub fn publish(&self, url: &str) -> anyhow::Result<Child> {
        self.feed(
            ffmpeg::command(&format!("{RAW_INPUT} pipe:0 {RAW_OUTPUT} -tcp_nodelay 1 {url}")).stderr(Stdio::null()),
        )
    }

    /// The same for a command that reads FLV from its standard input.
    pub(crate) fn feed(&self, command: &mut Command) -> anyhow::Result<Child> {
        let mut child = command.stdin(Stdio::piped()).spawn().context("starting FFmpeg")?;
        let send = self.clone().send(child.stdin.take().context("no pipe to FFmpeg")?);
        // On a thread of its own, so that a crowd of clients in this process does not delay the frames.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        std::thread::spawn(move || runtime.block_on(send));
        Ok(child)
    }

    async fn send(self, mut pipe: ChildStdin) -> std::io::Result<()> {
        pipe.write_all(&self.headers).await?;
        let joined = Instant::now();
        let mut origin = None;
        for offset in (0..u32::MAX - 2 * LOOP_MS).step_by(LOOP_MS as usize) {
            for tag in self.frames.iter() {
                let timestamp = offset + tag.timestamp;
                let due = self.start + Duration::from_millis(timestamp.into());
                origin = origin.or((due + JOIN_TOLERANCE >= joined && tag.is_keyframe()).then_some(timestamp));
                let Some(origin) = origin else { continue };
                let mut tag = tag.clone();
                tag.timestamp = timestamp.saturating_sub(origin);
                self.edit.into_iter().for_each(|edit| edit.apply(&mut tag));
                sleep_until(due).await;
                pipe.write_all(&tag.to_bytes()).await?;
            }
        }
        Ok(())
    }

    /// The frames since its start.
    pub(crate) fn frames_sent(&self) -> u32 {
        u32::try_from((self.start.elapsed() * FRAME_RATE).as_secs()).unwrap_or(u32::MAX)
    }

    /// How many frames lie between two frame numbers, also across the end of the loop.
    pub(crate) fn frames_between(before: u32, after: u32) -> u32 {
        let length = clip::SECONDS * FRAME_RATE;
        (after % length + length - before % length - 1) % length
    }

    /// How long before `unix_ms` the frame with this number was last sent.
    pub(crate) fn age_ms(&self, number: u32, unix_ms: f64) -> f64 {
        let sent = self.first_video_unix_ms + f64::from(number) * 1_000.0 / f64::from(FRAME_RATE);
        (unix_ms - sent).rem_euclid(LOOP_MS.into())
    }
}

/// Makes frame numbers count on where the clip starts over.
pub(crate) fn unroll(frames: &mut [Frame]) {
    let length = clip::SECONDS * FRAME_RATE;
    let mut previous = 0;
    for number in frames.iter_mut().flat_map(|frame| &mut frame.number) {
        *number += (previous + length / 2).saturating_sub(*number) / length * length;
        previous = *number;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unrolling_removes_the_loop_but_not_disorder() {
        let mut frames =
            [1_438, 0, 1_439, 2, 1].map(|number| Frame { at_ms: 0.0, number: Some(number), uninspected: 0 });
        unroll(&mut frames);
        assert_eq!(frames.map(|frame| frame.number.unwrap()), [1_438, 1_440, 1_439, 1_442, 1_441]);
    }
}
