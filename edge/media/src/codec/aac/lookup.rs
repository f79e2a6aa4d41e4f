//! Turns the [`tables`] into lookup tables, with which skipping AAC's coded data takes one step per codeword and per section.

use super::tables::{self, Bands, Codebook};
use std::sync::LazyLock;

/// Nearly all codewords in a frame are no longer than this.
const LOOKUP_BITS: usize = 10;
/// The most bits in a [`Step`]: a codeword and four signs.
pub(super) const STEP_BITS_MAX: usize = LOOKUP_BITS + 4;

pub(super) static SCALE_FACTORS: LazyLock<Lookup> = LazyLock::new(|| Lookup::new(tables::SCALE_FACTORS));
pub(super) static SPECTRUM: LazyLock<[Lookup; 11]> = LazyLock::new(|| tables::SPECTRUM.map(Lookup::new));
/// By the index of the sample rate: the first spectral line of each band, and the end of the last band.
pub(super) static LONG_OFFSETS: LazyLock<Vec<Vec<usize>>> = LazyLock::new(|| offsets(tables::long_bands));
pub(super) static SHORT_OFFSETS: LazyLock<Vec<Vec<usize>>> = LazyLock::new(|| offsets(tables::short_bands));

/// How to skip a codeword.
#[derive(Clone, Copy, Default)]
pub(super) struct Step {
    /// The length of the codeword and its signs. Zero if the codeword is too long for the table.
    pub(super) bits: u8,
    pub(super) escapes: u8,
}

pub(super) struct Lookup {
    pub(super) codebook: Codebook,
    steps: [Step; 1 << LOOKUP_BITS],
}

impl Lookup {
    fn new(codebook: Codebook) -> Self {
        let counts = (1_u8..).zip(codebook.counts).take(LOOKUP_BITS);
        let lengths = counts.flat_map(|(len, count)| std::iter::repeat_n(len, (*count).into()));
        let mut entries = lengths.enumerate().flat_map(|(index, len)| {
            let (signs, escapes) = codebook.suffix(index);
            std::iter::repeat_n(Step { bits: len + signs, escapes }, 1 << LOOKUP_BITS >> len)
        });
        let steps = std::array::from_fn(|_| entries.next().unwrap_or_default());
        Self { codebook, steps }
    }

    /// The step for the codeword in the highest bits.
    pub(super) fn step(&self, bits: u64) -> Step {
        self.steps.get((bits >> (64 - LOOKUP_BITS)) as usize).copied().unwrap_or_default()
    }
}

fn offsets(bands: fn(u8) -> Bands) -> Vec<Vec<usize>> {
    let of_rate = |rate_index| {
        let mut offsets = vec![0];
        let mut end = 0;
        for width in bands(rate_index).iter().flat_map(|&(width, count)| std::iter::repeat_n(width, count.into())) {
            end += usize::from(width);
            offsets.push(end);
        }
        offsets
    };
    // The index has four bits.
    (0..16).map(of_rate).collect()
}
