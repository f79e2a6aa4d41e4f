//! A publisher's frames: a live test picture with audio, a looped clip, or encoded bytes.
//!
//! The test picture comes from two `ffmpeg` children, with one pipe each.
//! The children run in real time (`-re`); each frame is given a timestamp by its number, not by its arrival, and is
//! paced by it, so that a burst from a pipe never becomes a burst on the network. They end when their pipe closes, thus
//! also when this process is killed. Both tracks start together, although one child may take much longer to start.

use super::{clip::Clip, h264::AccessUnits, ogg::OggPackets, signal::MediaError};
use bytes::Bytes;
use std::{process::Stdio, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    process::{Child, Command},
    sync::{Barrier, OnceCell, mpsc},
    time::Instant,
};

/// Frames queued between the pipes and the session: 1 s of video and audio. A slow session applies backpressure.
const QUEUE_FRAMES: usize = 80;
/// Bytes read from a pipe at once.
const READ_BYTES: usize = 16 * 1024;
/// How much of a child's stderr is kept.
const STDERR_BYTES_MAX: usize = 1_000;
/// Opus packets of 20 ms at 48 kHz.
const OPUS_TICKS: u64 = 960;
/// RTP clock of video, Hz.
const VIDEO_HZ: u64 = 90_000;

/// Where a publisher's media comes from.
#[derive(Debug, Clone)]
pub enum Source {
    /// `ffmpeg` draws and encodes it live.
    TestPicture(TestPicture),
    /// A loop of video frames, without audio.
    Clip(Clip),
    /// Annex B video with access unit delimiters, and Opus packets of 20 ms, sent once. Either may be empty.
    Encoded { h264: Bytes, ogg_opus: Bytes, fps: u32 },
}

impl Default for Source {
    fn default() -> Self {
        Self::TestPicture(TestPicture::default())
    }
}

/// The test pattern: moving colour bars, with the time and a label burnt in if fonts are installed.
#[derive(Debug, Clone)]
pub struct TestPicture {
    pub width: u32,
    pub height: u32,
    /// Frames a second, 1 to 60.
    pub fps: u32,
    pub keyframe_seconds: u32,
    pub video_kbps: u32,
    /// The frequency of the audio tone.
    pub tone_hz: u32,
    /// Overlaid on the video. Only letters, digits, space, `-` and `_` are kept.
    pub label: String,
}

impl Default for TestPicture {
    fn default() -> Self {
        Self {
            width: 640,
            height: 360,
            fps: 30,
            keyframe_seconds: 1,
            video_kbps: 800,
            tone_hz: 440,
            label: String::new(),
        }
    }
}

/// One encoded frame; ticks are 90 kHz for video, 48 kHz for audio, from 0.
#[derive(Debug)]
pub(crate) enum Frame {
    Video {
        ticks: u64,
        data: Arc<[u8]>,
    },
    Audio {
        ticks: u64,
        data: Arc<[u8]>,
    },
    /// The source has ended, with the reason.
    End(String),
}

/// The running children, which are killed on drop.
#[derive(Debug)]
pub(crate) struct Running {
    pub(crate) frames: mpsc::Receiver<Frame>,
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl Source {
    pub(crate) async fn start(&self) -> Result<Running, MediaError> {
        let picture = match self {
            Self::TestPicture(picture) => picture,
            Self::Encoded { h264, ogg_opus, fps } => {
                let (tx, frames) = mpsc::channel(QUEUE_FRAMES);
                let video = h264.clone();
                let audio = ogg_opus.clone();
                let fps = *fps;
                let task = tokio::spawn(async move {
                    tokio::join!(pump_video(Some(&video[..]), fps, None, &tx), pump_audio(Some(&audio[..]), None, &tx));
                });
                return Ok(Running { frames, tasks: vec![task] });
            }
            Self::Clip(clip) => {
                let (tx, frames) = mpsc::channel(QUEUE_FRAMES);
                return Ok(Running { frames, tasks: vec![tokio::spawn(clip.clone().send(tx))] });
            }
        };
        let filter = picture.filter(fonts().await?);
        let (tx, frames) = mpsc::channel(QUEUE_FRAMES);
        let fps = picture.fps;
        let mut video = ffmpeg(&picture.video_args(), Some(&filter))?;
        let mut audio = ffmpeg(&picture.audio_args(), None)?;
        let video_out = video.stdout.take();
        let audio_out = audio.stdout.take();
        let audio_tx = tx.clone();
        let video_start = Arc::new(Barrier::new(2));
        let audio_start = video_start.clone();
        let tasks = vec![
            tokio::spawn(async move {
                let why = pump_video(video_out, fps, Some(&video_start), &tx).await;
                end(video, why, "video", &tx).await;
            }),
            tokio::spawn(async move {
                let why = pump_audio(audio_out, Some(&audio_start), &audio_tx).await;
                end(audio, why, "audio", &audio_tx).await;
            }),
        ];
        Ok(Running { frames, tasks })
    }
}

async fn pump_video(
    pipe: Option<impl AsyncRead + Unpin>,
    fps: u32,
    together: Option<&Barrier>,
    tx: &mpsc::Sender<Frame>,
) -> String {
    let mut units = AccessUnits::default();
    let cut = move |data: &[u8]| {
        units.push(data);
        std::iter::from_fn(|| units.next_unit().transpose()).collect()
    };
    let clock = (VIDEO_HZ / u64::from(fps.clamp(1, 60)), VIDEO_HZ);
    pump(pipe, cut, |ticks, data| Frame::Video { ticks, data }, clock, together, tx).await
}

async fn pump_audio(
    pipe: Option<impl AsyncRead + Unpin>,
    together: Option<&Barrier>,
    tx: &mpsc::Sender<Frame>,
) -> String {
    let mut packets = OggPackets::default();
    let cut = move |data: &[u8]| {
        packets.push(data);
        std::iter::from_fn(|| packets.next_packet().transpose()).filter(|packet| !is_header(packet)).collect()
    };
    pump(pipe, cut, |ticks, data| Frame::Audio { ticks, data }, (OPUS_TICKS, 48_000), together, tx).await
}

impl TestPicture {
    fn filter(&self, fonts: bool) -> String {
        let label: String =
            self.label.chars().filter(|c| c.is_ascii_alphanumeric() || matches!(c, ' ' | '-' | '_')).take(40).collect();
        if !fonts {
            return "null".into();
        }
        format!(
            "drawtext=text='%{{localtime\\:%T}} {label}':x=16:y=16:fontsize={}:fontcolor=white:box=1:boxcolor=black@0.6",
            (self.height / 12).max(12)
        )
    }

    fn video_args(&self) -> String {
        let Self { width, height, video_kbps, .. } = self;
        let fps = self.fps.clamp(1, 60);
        let gop = fps * self.keyframe_seconds;
        format!(
            "-re -f lavfi -i testsrc2=size={width}x{height}:rate={fps} -c:v libx264 -preset ultrafast -tune zerolatency \
             -profile:v baseline -pix_fmt yuv420p -bf 0 -g {gop} -keyint_min {gop} -sc_threshold 0 -b:v {video_kbps}k \
             -maxrate {video_kbps}k -bufsize {video_kbps}k -threads 1 -x264-params aud=1:sliced-threads=0:repeat-headers=1 \
             -flush_packets 1 -f h264"
        )
    }

    fn audio_args(&self) -> String {
        format!(
            "-re -f lavfi -i sine=frequency={}:sample_rate=48000 -c:a libopus -b:a 48k -ac 2 -ar 48000 -frame_duration 20 \
             -page_duration 20000 -flush_packets 1 -f ogg",
            self.tone_hz
        )
    }
}

/// What an Ogg stream of Opus begins with.
fn is_header(packet: &Result<Bytes, &'static str>) -> bool {
    packet.as_ref().is_ok_and(|packet| packet.starts_with(b"OpusHead") || packet.starts_with(b"OpusTags"))
}

/// Reads and paces frames until the pipe ends, and returns the reason. `clock` is ticks per frame and per second.
///
/// The first frame waits at `together` for that of the other track.
async fn pump(
    pipe: Option<impl AsyncRead + Unpin>,
    mut cut: impl FnMut(&[u8]) -> Result<Vec<Bytes>, &'static str>,
    frame: fn(u64, Arc<[u8]>) -> Frame,
    clock: (u64, u64),
    mut together: Option<&Barrier>,
    tx: &mpsc::Sender<Frame>,
) -> String {
    let Some(mut pipe) = pipe else { return "has no pipe".to_owned() };
    let mut buffer = vec![0; READ_BYTES];
    let mut number = 0_u64;
    let mut start = None;
    loop {
        let read = match pipe.read(&mut buffer).await {
            Ok(0) => return "ended".into(),
            Ok(read) => read,
            Err(error) => return error.to_string(),
        };
        let frames = match cut(buffer.get(..read).unwrap_or_default()) {
            Ok(frames) => frames,
            Err(why) => return why.to_owned(),
        };
        for data in frames {
            if let Some(barrier) = together.take() {
                barrier.wait().await;
            }
            let ticks = number.saturating_mul(clock.0);
            let begin = *start.get_or_insert_with(Instant::now);
            let due = begin + Duration::from_micros(ticks.saturating_mul(1_000_000) / clock.1);
            tokio::time::sleep_until(due).await;
            if tx.send(frame(ticks, Arc::from(data.as_ref()))).await.is_err() {
                return "the session is over".into();
            }
            number = number.saturating_add(1);
        }
    }
}

/// Collects a child's stderr, and tells the session that the source has ended.
async fn end(mut child: Child, why: String, what: &str, tx: &mpsc::Sender<Frame>) {
    let mut words = String::new();
    if let Some(stderr) = child.stderr.take() {
        let limit = u64::try_from(STDERR_BYTES_MAX).unwrap_or(u64::MAX);
        if let Err(error) = stderr.take(limit).read_to_string(&mut words).await {
            tracing::debug!(%error, "ffmpeg's last words were unreadable");
        }
    }
    // The session may already have ended, and then the reason is not needed.
    drop(tx.send(Frame::End(format!("ffmpeg's {what} {why}: {}", words.trim()))).await);
}

/// Starts an ffmpeg that writes to its stdout. `filter` may contain spaces.
fn ffmpeg(args: &str, filter: Option<&str>) -> Result<Child, MediaError> {
    Command::new("ffmpeg")
        .args(["-hide_banner", "-loglevel", "error", "-nostdin"])
        .args(args.split_whitespace())
        .args(filter.into_iter().flat_map(|filter| ["-vf", filter]))
        .arg("pipe:1")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| missing(&error))
}

pub(crate) fn missing(error: &std::io::Error) -> MediaError {
    MediaError::Source(format!("ffmpeg cannot be started ({error}): `make setup` installs it"))
}

/// Whether this machine's `ffmpeg` can draw text; asked once, since it depends on fonts being installed.
async fn fonts() -> Result<bool, MediaError> {
    static FONTS: OnceCell<bool> = OnceCell::const_new();
    let ask = || async {
        let args = "-loglevel quiet -nostdin -f lavfi -i color=size=64x64:duration=0.1 -vf drawtext=text=0 -frames:v 1 -f null -";
        let mut command = Command::new("ffmpeg");
        command.args(args.split(' ')).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let status = command.kill_on_drop(true).status().await.map_err(|error| missing(&error))?;
        Ok(status.success())
    };
    FONTS.get_or_try_init(ask).await.copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt as _;

    #[tokio::test(start_paused = true)]
    async fn the_early_track_waits_for_the_late_one() {
        const LATE: Duration = Duration::from_millis(700);
        let (tx, mut frames) = mpsc::channel(QUEUE_FRAMES);
        let (mut writer, late_pipe) = tokio::io::duplex(16);
        let together = Barrier::new(2);
        let whole = |data: &[u8]| Ok(vec![Bytes::copy_from_slice(data)]);
        let frame = |ticks, data| Frame::Audio { ticks, data };
        let began = Instant::now();
        let early = pump(Some(&b"early"[..]), whole, frame, (1, 1), Some(&together), &tx);
        let late = pump(Some(late_pipe), whole, frame, (1, 1), Some(&together), &tx);
        let write = async move {
            tokio::time::sleep(LATE).await;
            writer.write_all(b"late").await.unwrap();
        };
        let first_frame = async {
            frames.recv().await.unwrap();
            began.elapsed()
        };
        let (.., waited) = tokio::join!(early, late, write, first_frame);
        assert!(waited >= LATE, "{waited:?}");
        assert!(frames.try_recv().is_ok(), "the other track has started too");
    }
}
