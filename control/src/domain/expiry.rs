//! Decides when the expiry of recordings is paused, because the database or the clocks cannot be trusted.

use proto::api::{ExpiryPause, ExpiryPauseReason};
use time::{Duration, OffsetDateTime};

const CLOCK_TOLERANCE: Duration = Duration::minutes(5);
/// A longer time without a check means an outage, a stepped clock, or an older copy of the database.
const CHECK_GAP_MAX: Duration = Duration::DAY;
/// How often a check that changes nothing is stored.
const SAVE_INTERVAL: Duration = Duration::minutes(10);

/// What the database remembers of the last check.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Check {
    pub checked_at: Option<OffsetDateTime>,
    pub pause: Option<ExpiryPause>,
    /// A backup was restored since.
    pub is_restored: bool,
}

#[derive(Debug, Clone, Copy)]
pub struct Clocks {
    pub database: OffsetDateTime,
    pub cluster: OffsetDateTime,
}

impl Clocks {
    pub fn agree(self) -> bool {
        (self.database - self.cluster).abs() <= CLOCK_TOLERANCE
    }
}

impl Check {
    /// The pause that holds now.
    pub fn pause(&self, clocks: Clocks, grace: Duration) -> Option<ExpiryPause> {
        let now = clocks.cluster;
        let begins = |reason| Some(ExpiryPause { reason, since: Some(now) });
        if self.pause.is_some_and(|pause| pause.reason == ExpiryPauseReason::Restored) {
            return self.pause;
        }
        if self.is_restored {
            return begins(ExpiryPauseReason::Restored);
        }
        if !clocks.agree() {
            return Some(ExpiryPause { reason: ExpiryPauseReason::Clock, since: None });
        }
        let elapsed = self.checked_at.map_or(Duration::ZERO, |checked_at| clocks.database - checked_at);
        if elapsed > CHECK_GAP_MAX || elapsed < -CLOCK_TOLERANCE {
            return begins(ExpiryPauseReason::TimeJump);
        }
        self.pause.filter(|pause| pause.since.is_some_and(|since| now - since < grace))
    }

    /// Whether a check with this outcome is to be stored. Nothing is stored while the clocks disagree.
    pub fn needs_saving(&self, pause: Option<ExpiryPause>, clocks: Clocks) -> bool {
        let is_stale = self.checked_at.is_none_or(|checked_at| (clocks.database - checked_at).abs() > SAVE_INTERVAL);
        clocks.agree() && (is_stale || pause != self.pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ExpiryPauseReason::{Clock, Restored, TimeJump};

    const NOW: OffsetDateTime = time::macros::datetime!(2026-12-01 12:00 UTC);
    const GRACE: Duration = Duration::days(3);

    fn reason(check: Check, database_ahead: Duration) -> Option<ExpiryPauseReason> {
        check.pause(Clocks { database: NOW + database_ahead, cluster: NOW }, GRACE).map(|pause| pause.reason)
    }

    fn checked(ago: Duration) -> Check {
        Check { checked_at: Some(NOW - ago), ..Check::default() }
    }

    #[test]
    fn a_wrong_clock_pauses_only_while_it_is_wrong() {
        let ahead = [Duration::days(365), Duration::minutes(-6), Duration::minutes(4)];
        assert_eq!(ahead.map(|ahead| reason(checked(Duration::MINUTE), ahead)), [Some(Clock), Some(Clock), None]);
        let wrong = Clocks { database: NOW + Duration::days(365), cluster: NOW };
        let check = checked(Duration::HOUR);
        assert!(!check.needs_saving(check.pause(wrong, GRACE), wrong));
    }

    #[test]
    fn a_jump_of_both_clocks_pauses_for_the_grace_period() {
        let ago = [Duration::hours(23), Duration::hours(25), Duration::hours(-1)];
        assert_eq!(ago.map(|ago| reason(checked(ago), Duration::ZERO)), [None, Some(TimeJump), Some(TimeJump)]);
        assert_eq!(reason(Check::default(), Duration::ZERO), None);
        for (paused_for, expected) in [(Duration::days(2), Some(TimeJump)), (GRACE, None)] {
            let pause = Some(ExpiryPause { reason: TimeJump, since: Some(NOW - paused_for) });
            assert_eq!(reason(Check { pause, ..checked(Duration::MINUTE) }, Duration::ZERO), expected);
        }
    }

    #[test]
    fn a_restore_pauses_until_somebody_resumes() {
        assert_eq!(reason(Check { is_restored: true, ..checked(Duration::WEEK) }, Duration::ZERO), Some(Restored));
        let pause = Some(ExpiryPause { reason: Restored, since: Some(NOW - Duration::WEEK) });
        assert_eq!(reason(Check { pause, ..checked(Duration::MINUTE) }, Duration::ZERO), Some(Restored));
    }
}
