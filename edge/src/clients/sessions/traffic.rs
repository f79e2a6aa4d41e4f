//! Counts the bytes and keeps the connection quality of a session. Data threads write these values, and reporting tasks read them.

use proto::{
    api::Rendition,
    traffic::{Quality, Sample},
};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering};

/// The bytes and connection quality of one session.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    received: AtomicU64,
    sent: AtomicU64,
    /// `sent` at the previous [`Self::take_sent`].
    taken: AtomicU64,
    /// The fields of [`Quality`] plus one, so that 0 means "not measured".
    quality: [AtomicU32; 5],
    /// The position in [`Rendition::ALL`] plus one.
    rendition: AtomicU8,
}

impl Traffic {
    pub(crate) fn received(&self, bytes: u64) {
        self.received.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn sent(&self, bytes: u64) {
        self.sent.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn total_sent(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    /// The bytes sent since the previous call.
    pub(crate) fn take_sent(&self) -> u64 {
        let sent = self.sent.load(Ordering::Relaxed);
        sent.saturating_sub(self.taken.fetch_max(sent, Ordering::Relaxed))
    }

    /// Updates the fields that `quality` has.
    pub(crate) fn measured(&self, quality: Quality) {
        for (kept, number) in self.quality.iter().zip(quality.numbers()) {
            if let Some(number) = number {
                kept.store(number.saturating_add(1), Ordering::Relaxed);
            }
        }
    }

    /// Notes what a viewer of a stream with several renditions gets.
    pub(crate) fn watching(&self, rendition: Rendition) {
        self.rendition.store(rendition as u8 + 1, Ordering::Relaxed);
    }

    pub(crate) fn sample(&self, at_ms: u64) -> Sample {
        let quality = Quality::of(self.quality.each_ref().map(|kept| kept.load(Ordering::Relaxed).checked_sub(1)));
        let [received, sent] = [&self.received, &self.sent].map(|bytes| bytes.load(Ordering::Relaxed));
        let position = usize::from(self.rendition.load(Ordering::Relaxed)).checked_sub(1);
        let rendition = position.and_then(|position| Rendition::ALL.get(position).copied());
        Sample { received, sent, kbps: 0, at_ms, quality, rendition }
    }
}

/// Whether a publisher sends media.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    received: AtomicBool,
}

impl Activity {
    pub(crate) fn media_received(&self) {
        self.received.store(true, Ordering::Relaxed);
    }

    /// Whether it was active since the previous call.
    pub(crate) fn take(&self) -> bool {
        self.received.swap(false, Ordering::Relaxed)
    }
}
