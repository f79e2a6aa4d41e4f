//! Keeps the count of samples in step with the encoder's timestamps, which may be rounded, jittery or on another clock.

use media::MediaTime;

/// The largest change of speed. It shifts the pitch by 5 cents.
pub(crate) const STRETCH_MAX: f64 = 0.003;
/// Of an error up to [`JITTER_MAX`], only the part that persists for this long is corrected.
const WINDOW: MediaTime = MediaTime::from_millis(500);
/// Stretching removes an error in about this many seconds.
const STRETCH_SECONDS: f64 = 4.0;
/// A lasting error of this size would take too long to remove by stretching.
const GAP_MIN: MediaTime = MediaTime::from_millis(15);
/// A larger error is not jitter, and is corrected at once.
const JITTER_MAX: MediaTime = MediaTime::from_millis(400);

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Correction {
    /// Move the output by this distance.
    Jump(MediaTime),
    /// From now on, make the output this many times as long.
    Stretch(f64),
}

#[derive(Debug, Clone, Copy)]
struct Window {
    start: MediaTime,
    least: MediaTime,
    greatest: MediaTime,
}

#[derive(Debug, Default)]
pub(crate) struct Drift(Option<Window>);

impl Drift {
    /// `error` is how far a frame's timestamp, `time`, is ahead of where the sample count puts it.
    pub(crate) fn observe(&mut self, time: MediaTime, error: MediaTime) -> Option<Correction> {
        if error.abs() > JITTER_MAX {
            self.0 = None;
            return Some(Correction::Jump(error));
        }
        let window = self.0.get_or_insert(Window { start: time, least: error, greatest: error });
        window.least = window.least.min(error);
        window.greatest = window.greatest.max(error);
        let Window { least, greatest, .. } = self.0.take_if(|window| (time - window.start).abs() >= WINDOW)?;
        let lasting = MediaTime::ZERO.clamp(least, greatest);
        if lasting.abs() >= GAP_MIN {
            return Some(Correction::Jump(lasting));
        }
        let seconds = lasting.ticks(48_000) as f64 / 48_000.0;
        Some(Correction::Stretch(1.0 + (seconds / STRETCH_SECONDS).clamp(-STRETCH_MAX, STRETCH_MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The corrections for frames 20 ms apart with these errors in milliseconds.
    fn corrections(errors: impl IntoIterator<Item = i64>) -> Vec<Correction> {
        let mut drift = Drift::default();
        let ms = MediaTime::from_millis;
        (0..).zip(errors).filter_map(|(index, error)| drift.observe(ms(index * 20), ms(error))).collect()
    }

    #[test]
    fn timestamps_of_batches_need_no_correction() {
        assert_eq!(corrections((0..52).map(|index| index % 6 * -20)), [Correction::Stretch(1.0); 2]);
    }

    #[test]
    fn a_small_error_is_stretched_and_a_gap_is_skipped() {
        assert_eq!(corrections([4; 26]), [Correction::Stretch(1.001)]);
        assert_eq!(corrections([-14; 26]), [Correction::Stretch(1.0 - STRETCH_MAX)]);
        assert_eq!(corrections([43; 26]), [Correction::Jump(MediaTime::from_millis(43))]);
        assert_eq!(corrections([0, -900]), [Correction::Jump(MediaTime::from_millis(-900))]);
    }
}
