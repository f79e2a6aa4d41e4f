//! Passes a viewer's reports to the controller, which chooses its rendition, and to the throttle where it cannot step down.

use super::Sender;
use crate::{
    rtp::Video,
    select::{Congestion, Report, Throttle},
};
use std::time::Duration;

impl Sender {
    /// See [`Estimator::feedback`](crate::select::Estimator::feedback).
    pub fn feedback(&mut self, now: Duration, arrivals: impl Iterator<Item = (u16, Option<i64>)>, video: Video<'_>) {
        if let Some(estimator) = &mut self.estimator
            && let Some(report) = estimator.feedback(now, arrivals)
        {
            self.observe(now, report, video);
        }
    }

    /// The fraction lost of a receiver report, in 256ths. It counts only without transport-wide feedback.
    pub fn receiver_report(&mut self, now: Duration, fraction: u8, video: Video<'_>) {
        if self.estimator.is_none() {
            let report = Report { received: 256 - u64::from(fraction), lost: fraction.into(), timing: None };
            self.observe(now, report, video);
            // Feedback costs too much to request it of every viewer.
            if report.is_lossy() {
                self.start_estimator();
            }
        }
    }

    pub(super) fn observe(&mut self, now: Duration, report: Report, video: Video<'_>) {
        let choices = video.renditions.choices();
        let target = self.controller.target(choices).map(|choice| choice.name);
        // Until a step down has taken effect, reports describe the previous rendition.
        if target > self.rendition() {
            self.forget_estimates();
            return;
        }
        if let Some(floor) = self.controller.floor(choices)
            && self.controller.probe_rate(now) == 0
        {
            if self.throttle.observe(now, report, floor.rate) {
                self.paused = true;
                self.forget_estimates();
            }
            if self.throttle.is_active() {
                return;
            }
        } else {
            self.throttle = Throttle::default();
        }
        if let Some(Congestion { pause }) = self.controller.observe(now, report, choices) {
            self.paused = pause;
            self.forget_estimates();
        }
    }

    pub(super) fn start_estimator(&mut self) {
        if self.options.rtx && self.options.transport_wide {
            self.estimator.get_or_insert_default();
        }
    }

    fn forget_estimates(&mut self) {
        if let Some(estimator) = &mut self.estimator {
            estimator.forget();
        }
    }
}
