//! Sends a stream to one receiver.
//!
//! [`ViewerSender`] and [`NodeSender`] decide which packets their receiver gets, and under which sequence numbers. For each track, an
//! [`rtp::RtpSender`] encrypts them.

mod node;
mod rtp;
mod viewer;

pub(super) use node::NodeSender;
pub(super) use viewer::ViewerSender;

use super::{
    core::{Mono, SeqNo, Share},
    feed::Feed,
    send_queue::SendQueue,
    socket::Destination,
    srtp::Encryptor,
};
use media::TrackKind;
use proto::wire::rtcp::Nack;
use std::{ops::Range, time::Duration};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Sender reports are this frequent while no media flows, because `keystone-rtc` leaves an edge that sends nothing. They go out with a
/// feed's second idle pass, so a stream with audio or at least 10 fps needs none.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(95);

/// Where a receiver's packets go.
pub(super) struct Link<'a> {
    pub(super) srtp: &'a Encryptor,
    pub(super) to: &'a Destination,
    pub(super) batch: &'a mut SendQueue,
}

impl Link<'_> {
    fn flush(&mut self) {
        self.batch.end_message(self.to);
        self.batch.flush();
    }
}

#[derive(Debug, Default)]
struct ReportTimer {
    due_at: Mono,
    /// When the receiver last got anything.
    sent_at: Mono,
}

impl ReportTimer {
    fn is_due(&self, now: Mono) -> bool {
        now >= self.due_at.min(self.sent_at + KEEPALIVE_INTERVAL)
    }

    fn reported(&mut self, now: Mono) {
        self.due_at = now + REPORT_INTERVAL;
        self.sent_at = now;
    }
}

/// A random initial sequence number. SRS treats a publisher's packets as late if they begin within 128 of where its predecessor ended.
fn first_sequence() -> SeqNo {
    SeqNo(u64::from(u16::from_ne_bytes(kit::random::bytes()) >> 1).max(1))
}

/// A member of a feed.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all are viewers")]
pub(super) enum Sender {
    Viewer(ViewerSender),
    Node(Box<NodeSender>),
}

impl Sender {
    /// Sends new packets as far as pacing allows, and returns whether more may be waiting.
    /// A viewer's packets stay in the [`SendQueue`] until it is flushed.
    #[inline]
    pub(super) fn send_new(&mut self, now: Mono, feed: &Feed, share: Share, link: &mut Link<'_>) -> bool {
        match self {
            Self::Viewer(viewer) => viewer.send_new(now, feed, share, link),
            Self::Node(node) => node.send_new(now, feed, link),
        }
    }

    /// Sends the packets that arrived after later ones, if the receiver has passed them.
    pub(super) fn send_late(&mut self, now: Mono, feed: &Feed, late: &[(TrackKind, Range<u64>)], link: &mut Link<'_>) {
        for (kind, number) in late.iter().flat_map(|(kind, numbers)| numbers.clone().map(|number| (*kind, number))) {
            match self {
                Self::Viewer(viewer) => viewer.send_late(now, feed, kind, number, link),
                Self::Node(node) => node.send_late(now, feed, kind, number, link),
            }
        }
        link.flush();
    }

    pub(super) fn retransmit(&mut self, now: Mono, feed: &Feed, nack: &Nack<'_>, link: &mut Link<'_>) {
        match self {
            Self::Viewer(viewer) => viewer.retransmit(now, feed, nack, link),
            Self::Node(node) => link.batch.sent.resent += node.retransmit(now, feed, nack, link),
        }
        link.flush();
    }

    /// Appends the sender reports that are due. `unix` is the wall clock.
    #[inline]
    pub(super) fn report(&mut self, now: Mono, unix: Duration, feed: &Feed, out: &mut Vec<u8>) {
        match self {
            Self::Viewer(viewer) => viewer.report(now, unix, feed, out),
            Self::Node(node) => node.report(now, unix, feed, out),
        }
    }

    pub(super) fn awaits_keyframe(&self) -> bool {
        match self {
            Self::Viewer(viewer) => viewer.awaits_keyframe(),
            Self::Node(node) => node.awaits_keyframe(),
        }
    }
}
