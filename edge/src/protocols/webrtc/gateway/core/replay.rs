//! Protects SRTP and SRTCP against replays, by remembering which recent indexes have arrived (RFC 3711 section 3.3.2).

/// Which of the newest `64 * BLOCKS` indexes were received, as a circular bitmap.
#[derive(Debug)]
pub(in crate::protocols::webrtc::gateway) struct ReplayWindow<const BLOCKS: usize> {
    /// The highest index plus one.
    next: u64,
    seen: [u64; BLOCKS],
}

impl<const BLOCKS: usize> ReplayWindow<BLOCKS> {
    pub(in crate::protocols::webrtc::gateway) const EMPTY: Self = Self { next: 0, seen: [0; BLOCKS] };
    const LEN: u64 = 64 * BLOCKS as u64;

    /// The index of a sequence number: the one nearest to the highest index (RFC 3711 appendix A).
    pub(in crate::protocols::webrtc::gateway) fn index(&self, sequence: u16) -> Option<u64> {
        let Some(highest) = self.next.checked_sub(1) else { return Some(sequence.into()) };
        let [.., high, low] = highest.to_be_bytes();
        let distance = sequence.wrapping_sub(u16::from_be_bytes([high, low])).cast_signed();
        highest.checked_add_signed(distance.into())
    }

    /// Whether the index was not received yet and is not older than the window.
    pub(in crate::protocols::webrtc::gateway) fn is_new(&self, index: u64) -> bool {
        let (block, bit) = Self::position(index);
        index >= self.next || (self.next - index <= Self::LEN && self.seen[block] & bit == 0)
    }

    /// Records an authentic packet.
    pub(in crate::protocols::webrtc::gateway) fn add(&mut self, index: u64) {
        if index.saturating_sub(self.next) >= Self::LEN {
            self.seen = [0; BLOCKS];
        } else {
            (self.next..index).map(Self::position).for_each(|(block, bit)| self.seen[block] &= !bit);
        }
        let (block, bit) = Self::position(index);
        self.seen[block] |= bit;
        self.next = self.next.max(index + 1);
    }

    /// Makes `index` the highest index. All before it count as received.
    pub(in crate::protocols::webrtc::gateway) const fn rewind(&mut self, index: u64) {
        *self = Self { next: index + 1, seen: [u64::MAX; BLOCKS] };
    }

    fn position(index: u64) -> (usize, u64) {
        (usize::try_from(index % Self::LEN / 64).unwrap_or_default(), 1 << (index % 64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};
    use std::collections::BTreeSet;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(3711), ..ProptestConfig::default() })]

        #[test]
        fn window_agrees_with_a_set(steps in prop::collection::vec(-140_i64..140, 1..200)) {
            let mut window = ReplayWindow::<2>::EMPTY;
            let mut seen = BTreeSet::<u64>::new();
            for step in steps {
                let highest = seen.last().copied().unwrap_or_default();
                let index = highest.saturating_add_signed(step);
                let new = index + 128 > highest && seen.insert(index);
                prop_assert_eq!(window.is_new(index), new);
                if new {
                    window.add(index);
                }
            }
        }
    }
}
