//! FFmpeg as an RTMP or SRT publisher and an RTMP viewer. Clips are encoded in advance, so that publishing takes little CPU.

use crate::{cluster::root, random};
use anyhow::{Context as _, ensure};
use std::{
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, BufReader},
    process::{Child, ChildStdout, Command},
};
use trials::trial::Scratch;

pub(crate) const KEYFRAME_INTERVAL: Duration = Duration::from_secs(2);
pub(crate) const FRAME_RATE: u64 = 30;
pub(crate) const CLIP_SECONDS: u32 = 16;
const CLIP_CACHE: &str = ".keystone/bench-clips";
const FLV_HEADER_BYTES: usize = 13;
const VIDEO_TAG: u8 = 9;
/// How an FLV video tag with an H.264 keyframe begins.
const AVC_KEYFRAME: [u8; 2] = [0x17, AVC_NALU];
/// The packet type of a frame, as opposed to a sequence header.
const AVC_NALU: u8 = 1;

/// The last bytes of a keyframe, as in [`trials::media::Stats::keyframe_tail`].
pub(crate) type KeyframeTail = [u8; 4];

/// A hash of the slices of an H.264 frame. Containers and servers add and remove its other units.
pub(crate) type Fingerprint = u64;

/// Sleeps until a uniformly random point of the keyframe interval.
pub(crate) async fn random_phase() {
    tokio::time::sleep(random::duration(Duration::ZERO..KEYFRAME_INTERVAL)).await;
}

/// The process ends with the benchmark, even while it is frozen.
pub(crate) fn ffmpeg(args: &str) -> Command {
    let mut command = Command::new("setpriv");
    command.args("--pdeathsig KILL -- ffmpeg -loglevel fatal -nostdin".split(' ')).args(args.split_whitespace());
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// The file that FFmpeg writes with these arguments, which name its format. It is kept for later runs.
pub(crate) async fn cached(args: &str) -> anyhow::Result<PathBuf> {
    let mut hasher = DefaultHasher::new();
    args.hash(&mut hasher);
    let cache = root()?.join(CLIP_CACHE);
    let file = cache.join(format!("{:016x}", hasher.finish()));
    if !file.exists() {
        fs::create_dir_all(cache)?;
        // An interrupted run must not leave half a clip under the final name.
        let partial = file.with_extension(std::process::id().to_string());
        ensure!(ffmpeg(args).arg("-y").arg(&partial).status().await?.success(), "FFmpeg has failed with {args}");
        fs::rename(partial, &file)?;
    }
    Ok(file)
}

/// An FLV tag.
pub(crate) struct Tag {
    pub(crate) kind: u8,
    pub(crate) timestamp: u32,
    pub(crate) body: Vec<u8>,
}

/// H.264 Baseline with AAC.
pub(crate) struct Clip(PathBuf);

impl Clip {
    /// 640 × 360 at 1 Mbit/s. Clips with different seeds have the same settings, but different noise in every frame.
    pub(crate) async fn encode(dir: &Scratch, seed: u8) -> anyhow::Result<Self> {
        Self::encode_as(dir, seed, "640x360", "1M").await
    }

    pub(crate) async fn encode_as(dir: &Scratch, seed: u8, size: &str, rate: &str) -> anyhow::Result<Self> {
        Self::encode_with(dir, seed, size, rate, "").await
    }

    /// The same with more options for x264.
    pub(crate) async fn encode_with(
        dir: &Scratch,
        seed: u8,
        size: &str,
        rate: &str,
        options: &str,
    ) -> anyhow::Result<Self> {
        let file = dir.path().join(format!("{seed}-{size}.flv"));
        let mut command = ffmpeg(&Self::arguments(seed, size, rate, options));
        ensure!(command.arg(&file).status().await?.success(), "FFmpeg with libx264 is required");
        Ok(Self(file))
    }

    /// The same, kept for later runs.
    pub(crate) async fn cached(size: &str, rate: &str, options: &str) -> anyhow::Result<Self> {
        cached(&Self::arguments(1, size, rate, options)).await.map(Self)
    }

    fn arguments(seed: u8, size: &str, rate: &str, options: &str) -> String {
        let gop = FRAME_RATE * KEYFRAME_INTERVAL.as_secs();
        format!(
            "-f lavfi -i testsrc2=s={size}:r={FRAME_RATE},noise=alls=30:all_seed={seed} -f lavfi -i anoisesrc=c=pink:seed={seed} \
             -t {CLIP_SECONDS} -c:v libx264 -preset ultrafast -profile:v baseline -g {gop} -b:v {rate} -maxrate {rate} -bufsize {rate} \
             {options} -c:a aac -aac_coder fast -ac 2 -f flv"
        )
    }

    pub(crate) fn bytes_per_second(&self) -> std::io::Result<f64> {
        Ok(fs::metadata(&self.0)?.len() as f64 / f64::from(CLIP_SECONDS))
    }

    /// Publishes in a loop until the child is dropped.
    pub(crate) fn publish(&self, url: &str) -> anyhow::Result<Child> {
        self.publish_with(&[], url)
    }

    /// The same with more output options.
    pub(crate) fn publish_with(&self, options: &[&str], url: &str) -> anyhow::Result<Child> {
        let format = if url.starts_with("srt:") { "mpegts" } else { "flv" };
        Ok(ffmpeg("-re -stream_loop -1 -i")
            .arg(&self.0)
            .args(["-c", "copy"])
            .args(options)
            .args(["-f", format, url])
            .spawn()?)
    }

    /// The clip as MPEG-TS, padded to a constant rate in bit/s.
    pub(crate) async fn transport_stream(&self, rate: usize) -> anyhow::Result<Vec<u8>> {
        let options = format!("-c copy -muxrate {rate} -f mpegts pipe:1");
        let output = ffmpeg("-i").arg(&self.0).args(options.split(' ')).output().await?;
        ensure!(output.status.success(), "FFmpeg could not write MPEG-TS");
        Ok(output.stdout)
    }

    /// Copies the video at `url` into `dir`.
    pub(crate) async fn download(url: &str, dir: &Scratch) -> anyhow::Result<Self> {
        let file = dir.path().join("download.flv");
        let mut command = ffmpeg(&format!("-seekable 0 -i {url} -map 0:v -c copy -copyinkf"));
        ensure!(command.arg(&file).status().await?.success(), "FFmpeg could not read {url}");
        Ok(Self(file))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) async fn frames(&self) -> anyhow::Result<Vec<Fingerprint>> {
        let video = self.tags().await?.into_iter().filter(|tag| tag.kind == VIDEO_TAG);
        Ok(video.filter_map(|tag| fingerprint(&tag.body)).collect())
    }

    pub(crate) async fn keyframes(&self) -> anyhow::Result<Vec<KeyframeTail>> {
        let video = self.tags().await?.into_iter().filter(|tag| tag.kind == VIDEO_TAG);
        Ok(video.filter_map(|tag| keyframe_tail(&tag.body)).collect())
    }

    pub(crate) async fn tags(&self) -> anyhow::Result<Vec<Tag>> {
        let file = tokio::fs::read(&self.0).await?;
        let mut rest = file.get(FLV_HEADER_BYTES..).unwrap_or_default();
        let mut tags = Vec::new();
        while !rest.is_empty() {
            tags.push(read_tag(&mut rest).await?);
        }
        Ok(tags)
    }
}

pub(crate) struct RtmpViewer {
    tags: BufReader<ChildStdout>,
    _child: Child,
}

impl RtmpViewer {
    /// With the `data` format, FFmpeg passes each message on at once instead of probing and interleaving.
    pub(crate) async fn open(url: &str) -> anyhow::Result<Self> {
        let args = format!(
            "-nofind_stream_info -f data -raw_packet_size 65536 -i {url} -map 0 -c copy -flush_packets 1 -f data pipe:1"
        );
        let mut child = ffmpeg(&args).stdout(Stdio::piped()).spawn()?;
        let mut tags = BufReader::new(child.stdout.take().context("no pipe from FFmpeg")?);
        tags.read_exact(&mut [0; FLV_HEADER_BYTES]).await.context("the RTMP viewer was refused")?;
        Ok(Self { tags, _child: child })
    }

    /// Reads until one of these keyframes has arrived completely.
    pub(crate) async fn until(&mut self, keyframes: &[KeyframeTail]) -> std::io::Result<()> {
        while !keyframe_tail(&read_video(&mut self.tags).await?).is_some_and(|tail| keyframes.contains(&tail)) {}
        Ok(())
    }

    pub(crate) async fn next_frame(&mut self) -> std::io::Result<Fingerprint> {
        loop {
            if let Some(frame) = fingerprint(&read_video(&mut self.tags).await?) {
                return Ok(frame);
            }
        }
    }

    /// The longest time between two video frames, until the first frame after `duration`.
    pub(crate) async fn longest_gap(&mut self, duration: Duration) -> std::io::Result<Duration> {
        let started = Instant::now();
        let mut longest = Duration::ZERO;
        while started.elapsed() < duration {
            let last = Instant::now();
            while read_video(&mut self.tags).await?.get(1) != Some(&AVC_NALU) {}
            longest = longest.max(last.elapsed());
        }
        Ok(longest)
    }
}

/// Takes the body of an FLV video tag. Returns `None` for a header, and for a truncated frame.
fn fingerprint(video: &[u8]) -> Option<Fingerprint> {
    const SLICE_TYPES: [u8; 2] = [1, 5];
    let ([_, 1, ..], mut units) = video.split_first_chunk::<5>()? else { return None };
    let mut hasher = DefaultHasher::new();
    while let Some((length, rest)) = units.split_first_chunk() {
        units = rest;
        let unit = units.split_off(..u32::from_be_bytes(*length) as usize)?;
        if SLICE_TYPES.contains(&(unit.first()? & 0x1f)) {
            hasher.write(unit);
        }
    }
    Some(hasher.finish())
}

fn keyframe_tail(video: &[u8]) -> Option<KeyframeTail> {
    video.last_chunk().copied().filter(|_| video.starts_with(&AVC_KEYFRAME))
}

/// Reads one FLV tag. The body of any tag but video is empty.
async fn read_video(tags: &mut (impl AsyncRead + Unpin)) -> std::io::Result<Vec<u8>> {
    let tag = read_tag(tags).await?;
    Ok(if tag.kind == VIDEO_TAG { tag.body } else { Vec::new() })
}

/// Reads one FLV tag and the size that follows it.
async fn read_tag(tags: &mut (impl AsyncRead + Unpin)) -> std::io::Result<Tag> {
    let mut header = [0; 11];
    tags.read_exact(&mut header).await?;
    let mut body = vec![0; u32::from_be_bytes([0, header[1], header[2], header[3]]) as usize];
    tags.read_exact(&mut body).await?;
    tags.read_u32().await?;
    Ok(Tag { kind: header[0], timestamp: u32::from_be_bytes([header[7], header[4], header[5], header[6]]), body })
}
