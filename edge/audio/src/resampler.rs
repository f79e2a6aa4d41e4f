//! Resamples to the output rate, at a ratio that can be adjusted for drift.

use crate::{CHANNELS, Error, SAMPLE_RATE, decoder::Pcm, drift::STRETCH_MAX};
use media::MediaTime;
use rubato::{
    Adjustable as _, Async, FixedAsync, Resampler as _, SincInterpolationParameters, SincInterpolationType,
    WindowFunction, audioadapter_buffers::direct::InterleavedSlice,
};

const FILTER_LEN: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct Resampler {
    /// With the sample rate and frame size that it was made for.
    current: Option<((u32, usize), Async<f32>)>,
}

impl Resampler {
    /// Prepares for frames like this one.
    pub(crate) fn configure(&mut self, pcm: &Pcm) -> Result<(), Error> {
        let format @ (rate, len) = (pcm.sample_rate, pcm.samples.len() / CHANNELS);
        if self.current.as_ref().is_none_or(|(current, _)| *current != format) {
            let filter = SincInterpolationParameters::new(FILTER_LEN, WindowFunction::Blackman2)
                .interpolation(SincInterpolationType::Linear);
            let ratio = f64::from(SAMPLE_RATE) / f64::from(rate);
            let range = 1.0 + 2.0 * STRETCH_MAX;
            let resampler = Async::new_sinc(ratio, range, &filter, len, CHANNELS, FixedAsync::Input).map_err(failed)?;
            self.current = Some((format, resampler));
        }
        Ok(())
    }

    /// How much later a sample leaves than it entered.
    pub(crate) fn delay(&self) -> MediaTime {
        crate::duration(self.current.as_ref().map_or(0, |(_, resampler)| resampler.output_delay() * CHANNELS))
    }

    /// Makes the output `ratio` times as long.
    pub(crate) fn stretch(&mut self, ratio: f64) -> Result<(), Error> {
        let Some((_, resampler)) = &mut self.current else { return Ok(()) };
        resampler.set_resample_ratio_relative(ratio, true).map_err(failed)
    }

    pub(crate) fn process(&mut self, pcm: &Pcm, out: &mut Vec<f32>) -> Result<(), Error> {
        let Some(((_, len), resampler)) = &mut self.current else { return Ok(()) };
        let input = InterleavedSlice::new(&pcm.samples, CHANNELS, *len).map_err(failed)?;
        out.extend(resampler.process(&input, None).map_err(failed)?.take_data());
        Ok(())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn failed(error: impl ToString) -> Error {
    Error::Resampler(error.to_string())
}
