//! Pre-encoded frames sent in a loop: a source that is cheap enough to simulate many publishers.

use super::{
    h264::AccessUnits,
    signal::MediaError,
    source::{Frame, missing},
};
use std::{process::Stdio, sync::Arc, time::Duration};
use tokio::{process::Command, sync::mpsc, time::MissedTickBehavior};

/// The video RTP clock rate.
const TICKS_PER_MS: u64 = 90;

/// Where frame numbers are written: after the parameter sets and slice header, and at least once per packet.
const MARKED_FROM: usize = 120;
const MARK_INTERVAL_BYTES: usize = 500;

/// The frames, starting with a keyframe, and their interval. Clones share them.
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

    /// 2 s of a test pattern at about 250 kbit/s, with one keyframe.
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
        let mut units = AccessUnits::default();
        let mut pictures = Vec::<Arc<[u8]>>::new();
        units.push(&output.stdout);
        // A frame is complete only when the next delimiter arrives.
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

    /// Sends until the receiver is dropped.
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

/// Writes the frame's number into each of its packets, because edges identify frames by content, which is unique in a
/// real stream. The frame is no longer decodable, but its headers are intact.
fn marked(picture: &[u8], number: u32) -> Arc<[u8]> {
    let mut marked: Arc<[u8]> = picture.into();
    let last = picture.len().saturating_sub(1);
    if let Some(bytes) = Arc::get_mut(&mut marked) {
        for at in (MARKED_FROM..last).step_by(MARK_INTERVAL_BYTES).chain([last]).filter(|at| *at >= MARKED_FROM) {
            for (place, shift) in (at.saturating_sub(3)..=at).zip([0, 7, 14, 21]) {
                // At least 128, so that it cannot form a start code.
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
    fn every_packet_of_a_repeated_frame_is_unique() {
        let picture: Vec<u8> = (0..5_000_u32).map(|at| u8::try_from(at % 251).unwrap()).collect();
        let one = marked(&picture, 1);
        let other = marked(&picture, 1 + 60 * 250);
        assert_eq!(one[..100], picture[..100]);
        assert!(one.chunks(1_000).zip(other.chunks(1_000)).all(|(one, other)| one != other));
        assert_eq!(marked(&picture[..50], 1)[..], picture[..50]);
    }
}
