//! Encodes the test signal into clips, which are kept for later runs.

use super::{
    ffmpeg, flv,
    signal::{self, HEIGHT, Layout, SAMPLE_RATE, WIDTH},
};
use std::{
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::{Path, PathBuf},
};

/// The usual length, with which an HLS player reaches the end of the window while the stream is still live.
pub(crate) const SECONDS: u32 = 48;
/// After this many frames, a clip with [`Clip::opening`] changes its encoding.
const OPENING_FRAMES: u32 = 10;

/// How a clip is encoded. Video is 320 × 180 and 4:2:0, and audio 48 kHz, unless the options say otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Clip {
    /// FFmpeg's output options for each track; `None` leaves the track out.
    pub(crate) video: Option<&'static str>,
    pub(crate) audio: Option<&'static str>,
    pub(crate) frame_rate: u32,
    pub(crate) seconds: u32,
    pub(crate) layout: Layout,
    /// Different video options for the first frames, so that a second sequence header follows them. FLV only.
    pub(crate) opening: Option<&'static str>,
}

impl Clip {
    /// What every player can play.
    pub(crate) const CLEAN: Self = Self {
        video: Some("-c:v libx264 -preset veryfast -profile:v baseline -g 30 -sc_threshold 0"),
        audio: Some("-c:a aac -aac_coder fast"),
        frame_rate: 30,
        seconds: SECONDS,
        layout: Layout::Stereo,
        opening: None,
    };

    /// The clip's file in `cache`, encoded now if it is not there. `extension` selects the container.
    pub(crate) async fn file(&self, cache: &Path, extension: &str) -> anyhow::Result<PathBuf> {
        let mut hasher = DefaultHasher::new();
        (self, include_str!("signal.rs"), include_str!("clip.rs")).hash(&mut hasher);
        let file = cache.join(format!("{:016x}.{extension}", hasher.finish()));
        if !file.exists() {
            // An interrupted run must not leave half a clip under the final name.
            let scratch = cache.join(uuid::Uuid::new_v4().to_string());
            fs::create_dir_all(&scratch)?;
            let name = format!("clip.{extension}");
            self.encode(&scratch, &name).await?;
            fs::rename(scratch.join(name), &file)?;
            fs::remove_dir_all(scratch)?;
        }
        Ok(file)
    }

    /// The unencoded signal: greyscale frames, and interleaved 16-bit samples.
    pub(crate) fn raw(&self) -> (Vec<u8>, Vec<u8>) {
        let frames = (0..self.seconds * self.frame_rate).flat_map(signal::draw).collect();
        (frames, signal::synthesize(self.layout, self.seconds).into_iter().flat_map(i16::to_le_bytes).collect())
    }

    async fn encode(&self, dir: &Path, name: &str) -> anyhow::Result<()> {
        let rate = self.frame_rate;
        let channels = self.layout.channels();
        let (frames, samples) = self.raw();
        fs::write(dir.join("video"), frames)?;
        fs::write(dir.join("audio"), samples)?;
        // With audio in batches, `ffmpeg -re` would send video in bursts, as no live encoder does.
        let muxer = if name.ends_with(".ts") { "-pes_payload_size 0" } else { "" };
        let encode = async |video: Option<&str>| {
            let video = video.unwrap_or("-vn");
            let audio = self.audio.unwrap_or("-an");
            let mut command = ffmpeg::command(&format!(
                "-f rawvideo -pixel_format gray -video_size {WIDTH}x{HEIGHT} -framerate {rate} -i video \
                 -f s16le -ar {SAMPLE_RATE} -ac {channels} -i audio \
                 -s 320x180 -sws_flags neighbor -pix_fmt yuv420p -ar 48000 -threads 1 {video} {audio} {muxer} {name}"
            ));
            ffmpeg::run(command.current_dir(dir)).await?;
            anyhow::Ok(fs::read(dir.join(name))?)
        };
        let Some((opening, video)) = self.opening.zip(self.video) else { return encode(self.video).await.map(drop) };
        let first = encode(Some(&format!("{opening} -frames:v {OPENING_FRAMES}"))).await?;
        let rest = encode(Some(&format!("{video} -force_key_frames expr:eq(n,{OPENING_FRAMES})"))).await?;
        Ok(fs::write(dir.join(name), flv::with_opening(&first, &rest))?)
    }
}
