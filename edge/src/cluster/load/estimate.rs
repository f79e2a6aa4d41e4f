//! Estimates an edge's load, including viewers that are too new to show in its measurements.

/// Assumed for a new viewer while there are none to measure.
const VIEWER_DEFAULT: Usage = Usage { cores: 0.001, mbps: 2.5, link: 0.0 };
/// The process's CPU time also includes publishers and handshakes, so the share of few viewers would be far too high. It is limited to the
/// default plus this much per Mbit/s, and to the maximum.
const CORES_PER_MBPS_MAX: f64 = 0.001;
const VIEWER_CORES_MAX: f64 = 0.004;
/// The share of the time for which the link may be busy.
pub(super) const LINK_LIMIT: f64 = 0.95;
/// A full link has room again below this share, so that the noise of the measurement admits nobody.
const LINK_RELIEVED: f64 = 0.9;
/// The link counts as full for this many samples, because viewers that skip video relieve it for a moment.
const LINK_FULL_SAMPLES: u32 = 5;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Usage {
    pub(crate) cores: f64,
    pub(crate) mbps: f64,
    /// The share of the time for which the link is busy.
    pub(crate) link: f64,
}

#[derive(Debug, Default)]
pub(super) struct Estimate {
    /// The two newest samples. Their mean evens out keyframes and HLS segments.
    samples: [Usage; 2],
    /// Viewers that received anything during the newest sample.
    viewers: u32,
    /// Viewers admitted since the newest sample, during it, and during the one before.
    admitted: [u32; 3],
    /// For how many more samples the link counts as full.
    link_full_for: u32,
}

impl Estimate {
    pub(super) fn sample(&mut self, usage: Usage, viewers: u32) {
        self.samples = [usage, self.samples[0]];
        self.viewers = viewers;
        self.admitted = [0, self.admitted[0], self.admitted[1]];
        let link = self.measured().link;
        let limit = if self.is_link_full() { LINK_RELIEVED } else { LINK_LIMIT };
        let is_full = link + link / f64::from(viewers.max(1)) > limit;
        self.link_full_for = if is_full { LINK_FULL_SAMPLES } else { self.link_full_for.saturating_sub(1) };
    }

    /// Whether the link has lately had no room for another viewer.
    pub(super) const fn is_link_full(&self) -> bool {
        self.link_full_for > 0
    }

    pub(super) fn measured(&self) -> Usage {
        let [newest, previous] = self.samples;
        Usage {
            cores: newest.cores.midpoint(previous.cores),
            mbps: newest.mbps.midpoint(previous.mbps),
            link: newest.link.midpoint(previous.link),
        }
    }

    /// Counts a new viewer if it fits within `limit`. The first viewer is exempt from the bandwidth limit.
    pub(super) fn admit(&mut self, limit: Usage) -> bool {
        let measured = self.measured();
        let recent = self.admitted.iter().sum::<u32>();
        let each = if self.viewers == 0 {
            VIEWER_DEFAULT
        } else {
            let [newest, _] = self.samples;
            let viewers = f64::from(self.viewers);
            let mbps = newest.mbps.max(measured.mbps) / viewers;
            let cores_max = (VIEWER_DEFAULT.cores + mbps * CORES_PER_MBPS_MAX).min(VIEWER_CORES_MAX);
            Usage {
                cores: (newest.cores / viewers).min(cores_max),
                mbps,
                link: newest.link.max(measured.link) / viewers,
            }
        };
        let unmeasured = f64::from(recent + 1);
        // The newest sample has the CPU time of everybody who was admitted before it.
        let joining = unmeasured - f64::from(self.admitted[2]);
        let fits = measured.cores.max(self.samples[0].cores) + joining * each.cores <= limit.cores
            && measured.link.max(self.samples[0].link) + unmeasured * each.link <= limit.link
            && !self.is_link_full()
            && (measured.mbps + unmeasured * each.mbps <= limit.mbps || self.viewers + recent == 0);
        self.admitted[0] += u32::from(fits);
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `arrivals` viewers ask each second for a minute, and each admitted one uses `each`. Returns how many there are in the end.
    fn crowd(limit: Usage, base_cores: f64, each: Usage, arrivals: u32) -> u32 {
        let mut estimate = Estimate::default();
        let mut viewers = 0;
        for _ in 0..60 {
            let count = f64::from(viewers);
            estimate.sample(
                Usage { cores: base_cores + count * each.cores, mbps: count * each.mbps, link: count * each.link },
                viewers,
            );
            viewers += (0..arrivals).map(|_| u32::from(estimate.admit(limit))).sum::<u32>();
        }
        viewers
    }

    #[test]
    fn crowd_fills_the_bandwidth_without_exceeding_it() {
        let limit = Usage { cores: f64::INFINITY, mbps: 100.0, link: 0.0 };
        for arrivals in [5, 30, 5_000] {
            assert_eq!(
                crowd(limit, 0.0, Usage { cores: 0.0, mbps: 2.0, link: 0.0 }, arrivals),
                50,
                "{arrivals} a second"
            );
            assert_eq!(
                crowd(limit, 0.0, Usage { cores: 0.0, mbps: 0.5, link: 0.0 }, arrivals),
                200,
                "{arrivals} a second"
            );
        }
    }

    #[test]
    fn crowd_fills_the_cores_that_publishers_leave() {
        let limit = Usage { cores: 1.7, mbps: f64::INFINITY, link: 0.0 };
        let each = Usage { cores: 0.001, mbps: 2.0, link: 0.0 };
        assert!((1_190..=1_200).contains(&crowd(limit, 0.5, each, 100)));
        assert_eq!(crowd(limit, 3.6, each, 100), 0);
    }

    #[test]
    fn handshakes_do_not_turn_away_a_crowd_that_fits() {
        let mut estimate = Estimate::default();
        let limit = Usage { cores: 1.7, ..UNLIMITED };
        for viewers in (100..1_000).step_by(200) {
            assert!((0..200).all(|_| estimate.admit(limit)), "at {viewers} viewers");
            let count = f64::from(viewers);
            estimate.sample(Usage { cores: 0.6 + count * 0.000_65, mbps: count * 0.4, link: 0.0 }, viewers);
        }
    }

    #[test]
    fn first_viewer_fits_a_limit_below_the_assumed_bitrate() {
        let each = Usage { cores: 0.0, mbps: 0.25, link: 0.0 };
        assert_eq!(crowd(Usage { cores: f64::INFINITY, mbps: 1.0, link: 0.0 }, 0.0, each, 10), 4);
    }

    const UNLIMITED: Usage = Usage { cores: f64::INFINITY, mbps: f64::INFINITY, link: LINK_LIMIT };

    #[test]
    fn crowd_fills_a_link_of_unknown_capacity() {
        for arrivals in [5, 50, 100] {
            let viewers = crowd(UNLIMITED, 0.0, Usage { cores: 0.0, mbps: 2.0, link: 0.004 }, arrivals);
            assert_eq!(viewers, 237, "{arrivals} a second");
        }
    }

    #[test]
    fn a_full_link_refuses_viewers_until_it_has_had_room_for_seconds() {
        let mut estimate = Estimate::default();
        let refusals = [0.1, 1.0, 0.1, 1.0, 1.0, 0.1, 0.1, 0.1, 0.1, 0.1].map(|link| {
            estimate.sample(Usage { link, ..Usage::default() }, 100);
            assert_eq!(estimate.admit(UNLIMITED), link < 1.0 && !estimate.is_link_full());
            u8::from(estimate.is_link_full())
        });
        assert_eq!(refusals, [0, 0, 0, 0, 1, 1, 1, 1, 1, 0]);
    }

    #[test]
    fn a_link_for_45_admits_no_more_although_its_speed_is_known_late_and_inexactly() {
        let mut estimate = Estimate::default();
        let mut viewers = 0;
        for second in 0..60 {
            let error = if second < 30 { 1.0 } else { 0.96 };
            let link = if viewers < 35 { 0.0 } else { error * f64::from(viewers) / 45.0 };
            estimate.sample(Usage { link, ..Usage::default() }, viewers);
            viewers += (0..5).map(|_| u32::from(estimate.admit(UNLIMITED))).sum::<u32>();
        }
        assert_eq!(viewers, 42);
    }

    #[test]
    fn room_returns_when_viewers_leave() {
        let mut estimate = Estimate::default();
        let limit = Usage { cores: 1.0, mbps: 10.0, link: 0.0 };
        let mut admits_at = |mbps, viewers| {
            (0..2).for_each(|_| estimate.sample(Usage { cores: 0.0, mbps, link: 0.0 }, viewers));
            estimate.admit(limit)
        };
        assert_eq!([admits_at(10.0, 5), admits_at(8.0, 4)], [false, true]);
    }
}
