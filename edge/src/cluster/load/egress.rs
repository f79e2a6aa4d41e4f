//! Measures the bitrate that an edge sends to the viewers of each stream, as the mean of recent samples.

use proto::StreamId;
use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    time::Duration,
};

/// With a sample each second, this covers the interval of the history, and evens out HLS segments.
const SAMPLES_MAX: usize = 10;

#[derive(Debug, Default)]
pub(super) struct Egress {
    /// The length of each sample, and the bytes sent during it.
    samples: VecDeque<(Duration, HashMap<StreamId, u64>)>,
}

impl Egress {
    pub(super) fn sample(&mut self, duration: Duration, bytes: HashMap<StreamId, u64>) {
        self.samples.truncate(SAMPLES_MAX - 1);
        self.samples.push_front((duration, bytes));
    }

    /// The mean over the samples. Streams that sent nothing are absent.
    pub(super) fn kbps(&self) -> BTreeMap<StreamId, u64> {
        let duration: Duration = self.samples.iter().map(|(duration, _)| *duration).sum();
        let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX).max(1);
        let mut totals = BTreeMap::<&StreamId, u64>::new();
        for (stream, bytes) in self.samples.iter().flat_map(|(_, bytes)| bytes) {
            *totals.entry(stream).or_default() += bytes;
        }
        totals.into_iter().map(|(stream, bytes)| (stream.clone(), bytes.saturating_mul(8).div_ceil(millis))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_are_evened_out_and_a_stream_without_viewers_disappears() {
        let mut egress = Egress::default();
        let cam = StreamId::parse("cam").unwrap();
        for second in 0..15 {
            let segment = (second % 2 == 0).then(|| (cam.clone(), 250_000));
            egress.sample(Duration::from_secs(1), segment.into_iter().collect());
        }
        assert_eq!(egress.kbps(), [(cam, 1_000)].into());
        (0..SAMPLES_MAX).for_each(|_| egress.sample(Duration::from_secs(1), HashMap::new()));
        assert!(egress.kbps().is_empty());
    }
}
