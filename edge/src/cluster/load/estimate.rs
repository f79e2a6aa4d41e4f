//! Estimates an edge's load, including viewers that are too new to show in its measurements.

/// Assumed for a new viewer while there are none to measure.
const VIEWER_DEFAULT: Usage = Usage { cores: 0.001, mbps: 2.5 };
/// The process's CPU time also includes publishers, so the share of few viewers would be far too high.
const VIEWER_CORES_MAX: f64 = 0.004;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Usage {
    pub(crate) cores: f64,
    pub(crate) mbps: f64,
}

#[derive(Debug, Default)]
pub(super) struct Estimate {
    /// The two newest samples. Their mean evens out keyframes and HLS segments.
    samples: [Usage; 2],
    /// Viewers that received anything during the newest sample.
    viewers: u32,
    /// Viewers admitted since the newest sample, during it, and during the one before.
    admitted: [u32; 3],
}

impl Estimate {
    pub(super) const fn sample(&mut self, usage: Usage, viewers: u32) {
        self.samples = [usage, self.samples[0]];
        (self.viewers, self.admitted) = (viewers, [0, self.admitted[0], self.admitted[1]]);
    }

    pub(super) fn measured(&self) -> Usage {
        let [newest, previous] = self.samples;
        Usage { cores: newest.cores.midpoint(previous.cores), mbps: newest.mbps.midpoint(previous.mbps) }
    }

    /// Counts a new viewer if it fits within `limit`. A viewer always fits on an edge that has none.
    pub(super) fn admit(&mut self, limit: Usage) -> bool {
        let (measured, recent) = (self.measured(), self.admitted.iter().sum::<u32>());
        let each = if self.viewers == 0 {
            VIEWER_DEFAULT
        } else {
            let ([newest, _], viewers) = (self.samples, f64::from(self.viewers));
            Usage {
                cores: (newest.cores / viewers).min(VIEWER_CORES_MAX),
                mbps: newest.mbps.max(measured.mbps) / viewers,
            }
        };
        let unmeasured = f64::from(recent + 1);
        let fits = measured.cores + unmeasured * each.cores <= limit.cores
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
        let (mut estimate, mut viewers) = (Estimate::default(), 0);
        for _ in 0..60 {
            let count = f64::from(viewers);
            estimate.sample(Usage { cores: base_cores + count * each.cores, mbps: count * each.mbps }, viewers);
            viewers += (0..arrivals).map(|_| u32::from(estimate.admit(limit))).sum::<u32>();
        }
        viewers
    }

    #[test]
    fn crowd_fills_the_bandwidth_without_exceeding_it() {
        let limit = Usage { cores: f64::INFINITY, mbps: 100.0 };
        for arrivals in [5, 30, 5_000] {
            assert_eq!(crowd(limit, 0.0, Usage { cores: 0.0, mbps: 2.0 }, arrivals), 50, "{arrivals} a second");
            assert_eq!(crowd(limit, 0.0, Usage { cores: 0.0, mbps: 0.5 }, arrivals), 200, "{arrivals} a second");
        }
    }

    #[test]
    fn crowd_fills_the_cores_that_publishers_leave() {
        let (limit, each) = (Usage { cores: 1.7, mbps: f64::INFINITY }, Usage { cores: 0.001, mbps: 2.0 });
        assert!((1_190..=1_200).contains(&crowd(limit, 0.5, each, 100)));
        assert_eq!(crowd(limit, 3.6, each, 100), 0);
    }

    #[test]
    fn first_viewer_fits_a_limit_below_the_assumed_bitrate() {
        let each = Usage { cores: 0.0, mbps: 0.25 };
        assert_eq!(crowd(Usage { cores: f64::INFINITY, mbps: 1.0 }, 0.0, each, 10), 4);
    }

    #[test]
    fn room_returns_when_viewers_leave() {
        let (mut estimate, limit) = (Estimate::default(), Usage { cores: 1.0, mbps: 10.0 });
        let mut admits_at = |mbps, viewers| {
            (0..2).for_each(|_| estimate.sample(Usage { cores: 0.0, mbps }, viewers));
            estimate.admit(limit)
        };
        assert_eq!([admits_at(10.0, 5), admits_at(8.0, 4)], [false, true]);
    }
}
