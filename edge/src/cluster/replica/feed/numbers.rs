//! Detects lost events by their sequence numbers.

use std::cmp::Ordering;

/// The action that the feed must take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Fine,
    /// A published event may still be in flight: call [`Numbers::late`] after a delay.
    Wait,
    /// Events were missed: load a new snapshot, then call [`Numbers::restart`].
    Missed,
}

/// The sequence numbers of the snapshot and of the received events.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Numbers {
    /// The sequence number of the last snapshot; `None` before the first.
    read: Option<u64>,
    /// The number of the last message since then.
    last_message: Option<u64>,
    /// A polled sequence number whose event must arrive before the next call of [`Numbers::late`].
    awaited: Option<u64>,
}

impl Numbers {
    /// Starts from a snapshot. `number` was read before it.
    pub(super) fn restart(&mut self, number: u64) {
        *self = Self { read: Some(number), last_message: None, awaited: None };
    }

    /// Handles a received event. 0 means that it has no sequence number.
    pub(super) fn message(&mut self, number: u64) -> Verdict {
        let Some(read) = self.read else { return Verdict::Fine };
        if number == 0 {
            return Verdict::Fine;
        }
        let fits = match self.last_message {
            // Redis delivers in order, so any other number means a gap or a counter reset.
            Some(last) => number == last.saturating_add(1),
            // Events up to the snapshot may still have been in flight.
            None => number <= read.saturating_add(1),
        };
        self.last_message = Some(number);
        if fits { Verdict::Fine } else { Verdict::Missed }
    }

    /// Handles a sequence number that was polled after all received events. A lower one means that the counter was reset.
    pub(super) fn asked(&mut self, number: u64) -> Verdict {
        if self.read.is_none() {
            return Verdict::Fine;
        }
        if self.read > Some(number) {
            return Verdict::Missed;
        }
        match number.cmp(&self.last()) {
            Ordering::Less => Verdict::Missed,
            Ordering::Equal => Verdict::Fine,
            Ordering::Greater => {
                self.awaited = Some(number);
                Verdict::Wait
            }
        }
    }

    /// Checks for the awaited event, after the delay that follows [`Verdict::Wait`].
    pub(super) fn late(&mut self) -> Verdict {
        match self.awaited.take() {
            Some(awaited) if self.last() < awaited => Verdict::Missed,
            Some(_) | None => Verdict::Fine,
        }
    }

    /// An event from before the snapshot takes the replica back to its number, until the following ones arrive.
    fn last(&self) -> u64 {
        self.last_message.or(self.read).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::{Verdict::*, *};
    use proptest::prelude::*;

    fn at(number: u64) -> Numbers {
        let mut numbers = Numbers::default();
        numbers.restart(number);
        numbers
    }

    #[test]
    fn a_gap_in_the_sequence_is_detected() {
        let mut numbers = at(10);
        assert_eq!([8, 9, 10, 11, 12].map(|n| numbers.message(n)), [Fine; 5], "the first were on their way");
        assert_eq!(numbers.message(0), Fine, "not numbered");
        assert_eq!(numbers.message(14), Missed);
        assert_eq!(at(10).message(12), Missed, "the first after the reading was lost");
        assert_eq!(at(10).message(11), Fine);
        let mut numbers = Numbers::default();
        assert_eq!(
            (numbers.message(7), numbers.message(9), numbers.asked(3)),
            (Fine, Fine, Fine),
            "nothing was read yet"
        );
    }

    #[test]
    fn a_number_without_its_message_counts_as_missed_a_moment_later() {
        let mut numbers = at(10);
        assert_eq!((numbers.asked(10), numbers.late()), (Fine, Fine));
        assert_eq!(
            (numbers.asked(12), numbers.message(11), numbers.message(12), numbers.late()),
            (Wait, Fine, Fine, Fine)
        );
        assert_eq!((numbers.asked(13), numbers.late()), (Wait, Missed));
    }

    #[test]
    fn an_event_older_than_the_snapshot_needs_its_successors() {
        let mut numbers = at(10);
        assert_eq!((numbers.message(9), numbers.asked(10), numbers.late()), (Fine, Wait, Missed));
        assert_eq!(numbers.asked(9), Missed, "Redis has gone back");
        assert_eq!((numbers.message(10), numbers.asked(10)), (Fine, Fine));
    }

    #[test]
    fn a_counter_reset_is_detected() {
        assert_eq!(at(10).asked(0), Missed);
        let mut numbers = at(10);
        assert_eq!((numbers.message(11), numbers.message(1)), (Fine, Missed));
    }

    proptest! {
        /// Every loss is detected by the next poll, and nothing is reloaded without a loss.
        #[test]
        fn every_loss_is_noticed_and_only_losses(lost in proptest::collection::vec(any::<bool>(), 1..40), reads in proptest::collection::vec(any::<bool>(), 40), start in 0_u64..1000) {
            let mut numbers = at(start);
            let mut missed = false;
            let mut lost_any = false;
            for (n, (lost, read)) in (start + 1..).zip(lost.iter().zip(&reads)) {
                if *read {
                    missed |= numbers.asked(n) == Missed;
                }
                if *lost {
                    lost_any = true;
                } else {
                    missed |= numbers.message(n) == Missed;
                }
                missed |= numbers.late() == Missed;
            }
            missed |= numbers.asked(start + lost.len() as u64) == Missed;
            missed |= numbers.late() == Missed;
            prop_assert_eq!(missed, lost_any);
        }
    }
}
