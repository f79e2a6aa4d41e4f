//! Hands every frame of a buffer to the HLS packager as it is written, so that a burst cannot evict frames that were not read yet. Simulcast layers
//! are left out.

use media::{Buffer, Frame};
use proto::{SessionId, fleet::Placement};
use tokio::sync::mpsc;

/// About 40 s of 60 fps video with audio.
const QUEUE_FRAMES_MAX: usize = 4_096;

/// The publisher and claim that a frame belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Publish {
    pub(crate) session: SessionId,
    pub(crate) epoch: u64,
    /// When the claim began, in Unix milliseconds. It dates a cached GOP, which local publishers do not have.
    pub(crate) since_ms: u64,
}

impl From<&Placement> for Publish {
    fn from(at: &Placement) -> Self {
        Self { session: at.session, epoch: at.epoch, since_ms: at.since_ms }
    }
}

pub(crate) type Frames = mpsc::Receiver<(Publish, Frame)>;

#[derive(Debug, Default)]
pub(super) struct Tap {
    pub(super) publish: Option<Publish>,
    /// The position of the first frame of the current publisher.
    pub(super) first: u64,
    /// The position of the next frame to hand over.
    next: u64,
    output: Option<mpsc::Sender<(Publish, Frame)>>,
}

impl Tap {
    /// Frames of an earlier publisher are never handed over under a later one.
    pub(super) fn follow(&mut self, publish: Publish, buffer: &Buffer) {
        if self.publish.replace(publish).is_some_and(|previous| previous.session != publish.session) {
            self.first = buffer.positions().end;
            self.next = self.first;
        }
    }

    /// Starts with the buffered frames of the current publisher that no earlier reader was given.
    pub(super) fn open(&mut self, buffer: &Buffer) -> Frames {
        let (output, frames) = mpsc::channel(QUEUE_FRAMES_MAX);
        self.output = Some(output);
        self.next = self.next.max(buffer.positions().start);
        self.forward(buffer);
        frames
    }

    /// Returns the number of frames that were evicted while the queue was full.
    pub(super) fn forward(&mut self, buffer: &Buffer) -> u64 {
        let output = self.output.as_ref().filter(|output| !output.is_closed());
        let Some((output, publish)) = output.zip(self.publish) else { return 0 };
        let mut skipped = 0;
        if self.next < buffer.positions().start {
            let Some((entry_point, _)) = buffer.entry_points().next() else { return 0 };
            skipped = entry_point - std::mem::replace(&mut self.next, entry_point);
        }
        while buffer
            .get(self.next)
            .is_some_and(|frame| frame.track.is_layer() || output.try_send((publish, frame.clone())).is_ok())
        {
            self.next += 1;
        }
        skipped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use media::{
        Budget, MediaTime,
        format::flv::{Demuxer, Tag},
    };

    #[test]
    fn starts_with_the_current_publisher_and_keeps_a_burst_whole() {
        let (mut tap, mut demuxer) = (Tap::default(), Demuxer::default());
        let mut buffer = Buffer::new(Budget::new(1 << 30).share(1 << 30));
        let mut frames = None;
        for second in 0..60 {
            let publisher = u8::from(second >= 2);
            tap.follow(
                Publish { session: SessionId::from_bytes([publisher; 16]), epoch: publisher.into(), since_ms: 0 },
                &buffer,
            );
            let at = MediaTime::from_millis(second * 1_000);
            buffer.push(demuxer.push(Tag::avc_frame(at, at, true, &[1])).unwrap());
            assert_eq!(tap.forward(&buffer), 0);
            if second == 3 {
                frames = Some(tap.open(&buffer));
            }
        }
        let mut frames = frames.unwrap();
        let received = std::iter::from_fn(|| frames.try_recv().ok());
        assert!(
            received.map(|(publish, frame)| (publish.epoch, frame.dts.ticks(1))).eq((2..60).map(|second| (1, second)))
        );
    }
}
