//! Pictures that were encoded once and are sent over and over: a source that costs next to nothing, for crowds of publishers.

use super::{
    h264::AccessUnits,
    signal::MediaError,
    source::{Frame, missing},
};
use std::{process::Stdio, sync::Arc, time::Duration};
use tokio::{process::Command, sync::mpsc, time::MissedTickBehavior};

/// RTP clock of video, ticks a millisecond.
const TICKS_PER_MS: u64 = 90;

/// Where numbers are written, bytes: behind parameter sets and slice header, and more often than there are packets.
const MARKED_FROM: usize = 120;
const MARK_INTERVAL_BYTES: usize = 500;

/// The pictures, of which the first is a keyframe, and how often one is sent. Cloning shares them.
#[derive(Clone)]
pub struct Clip {
    pictures: Arc<[Arc<[u8]>]>,
    every: Duration,
}

impl std::fmt::Debug for Clip {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Clip").field("pictures", &self.pictures.len()).field("every", &self.every).finish()
    }
}

impl Clip {
    /// One grey keyframe of 64 × 64 pixels, to be sent each `every`.
    pub async fn still(every: Duration) -> Result<Self, MediaError> {
        Self::encode("color=gray:size=64x64", "-frames:v 1", every).await
    }

    /// 2 s of a test picture with about 250 kbit/s, so many pictures a second and one keyframe.
    pub async fn moving(fps: u32) -> Result<Self, MediaError> {
        let frames = fps * 2;
        let args =
            format!("-frames:v {frames} -g {frames} -bf 0 -tune zerolatency -b:v 250k -maxrate 250k -bufsize 125k");
        Self::encode(&format!("testsrc2=size=320x180:rate={fps}"), &args, Duration::from_secs(1) / fps).await
    }

    async fn encode(input: &str, args: &str, every: Duration) -> Result<Self, MediaError> {
        let mut command = Command::new("ffmpeg");
        command
            .args(["-hide_banner", "-loglevel", "error", "-nostdin", "-f", "lavfi", "-i", input])
            .args(args.split(' '));
        command.args(["-c:v", "libx264", "-profile:v", "baseline", "-pix_fmt", "yuv420p"]);
        command.args(["-x264-params", "aud=1:repeat-headers=1:sliced-threads=0", "-f", "h264", "pipe:1"]);
        let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await.map_err(|error| missing(&error))?;
        let (mut units, mut pictures) = (AccessUnits::default(), Vec::<Arc<[u8]>>::new());
        units.push(&output.stdout);
        // Only the next picture's delimiter ends one.
        units.push(&[0, 0, 0, 1, 9, 0xf0]);
        while let Some(unit) = units.next_unit().map_err(|why| MediaError::Source(why.to_owned()))? {
            pictures.push(unit.as_ref().into());
        }
        if pictures.is_empty() {
            let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
            return Err(MediaError::Source(format!("ffmpeg encoded nothing: {stderr}")));
        }
        Ok(Self { pictures: pictures.into(), every })
    }

    /// Sends until nobody takes.
    pub(crate) async fn send(self, frames: mpsc::Sender<Frame>) {
        let mut beats = tokio::time::interval(self.every);
        beats.set_missed_tick_behavior(MissedTickBehavior::Burst);
        let began = tokio::time::Instant::now();
        for (number, picture) in (0_u32..).zip(self.pictures.iter().cycle()) {
            let due = beats.tick().await;
            let ms = u64::try_from(due.saturating_duration_since(began).as_millis()).unwrap_or(u64::MAX);
            let frame = Frame::Video { ticks: ms.saturating_mul(TICKS_PER_MS), data: marked(picture, number) };
            if frames.send(frame).await.is_err() {
                return;
            }
        }
    }
}

/// The picture with its number in each part of it that may become a packet: no two pictures of a real stream are equal, and edges know them by that.
/// It cannot be decoded any more; its headers are untouched.
fn marked(picture: &[u8], number: u32) -> Arc<[u8]> {
    let mut marked: Arc<[u8]> = picture.into();
    let last = picture.len().saturating_sub(1);
    if let Some(bytes) = Arc::get_mut(&mut marked) {
        for at in (MARKED_FROM..last).step_by(MARK_INTERVAL_BYTES).chain([last]).filter(|at| *at >= MARKED_FROM) {
            for (place, shift) in (at.saturating_sub(3)..=at).zip([0, 7, 14, 21]) {
                // At least 128, so that no start code comes about.
                let digit = u8::try_from(number >> shift & 127).unwrap_or_default();
                if let Some(byte) = bytes.get_mut(place) {
                    *byte = 128 | digit;
                }
            }
        }
    }
    marked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_packet_of_a_picture_is_sent_twice() {
        let picture: Vec<u8> = (0..5_000_u32).map(|at| u8::try_from(at % 251).unwrap()).collect();
        let (one, other) = (marked(&picture, 1), marked(&picture, 1 + 60 * 250));
        assert_eq!(one[..100], picture[..100]);
        assert!(one.chunks(1_000).zip(other.chunks(1_000)).all(|(one, other)| one != other));
        assert_eq!(marked(&picture[..50], 1)[..], picture[..50]);
    }
}
