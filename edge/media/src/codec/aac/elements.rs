//! Walks the elements of a `raw_data_block` (ISO/IEC 14496-3, 4.4.2) to count its channels. Elements have no length, so each is parsed to its end.

use super::{
    Config,
    tables::{self, Codebook},
};
use std::{ops::Range, sync::LazyLock};

const MAIN: u8 = 1;
const LONG_TERM_PREDICTION: u8 = 4;
const EIGHT_SHORT_WINDOWS: usize = 2;
const NOISE_CODEBOOK: usize = 13;
const ESCAPE_PREFIX_MAX: usize = 8;
/// Most spectral codewords are no longer than this.
const LOOKUP_BITS: usize = 9;

/// For each spectral codebook, by the next bits: the length of a codeword and its signs. Zero if the codeword is longer, or has escapes.
static SPECTRUM_LENGTHS: LazyLock<[Vec<u8>; 11]> = LazyLock::new(|| tables::SPECTRUM.each_ref().map(lengths));

fn lengths(codebook: &Codebook) -> Vec<u8> {
    let counts = (1_u8..).zip(codebook.counts).take(LOOKUP_BITS);
    let mut table = Vec::new();
    for (index, len) in counts.flat_map(|(len, count)| std::iter::repeat_n(len, (*count).into())).enumerate() {
        let total = if let (signs, 0) = codebook.suffix(index) { len + signs } else { 0 };
        table.resize(table.len() + (1 << LOOKUP_BITS >> len), total);
    }
    table
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Error {
    /// Truncated or invalid. Decoders reject it.
    Damaged,
    /// A decoder may read on, but not necessarily where this parser would.
    Unsupported,
}

type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Layout {
    pub(super) channels: usize,
    /// The channels that a program config element in the frame announces.
    pub(super) announced: Option<usize>,
    pub(super) has_sbr: bool,
    /// The single channels and pairs, without LFE channels.
    pub(super) elements: Vec<Element>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Element {
    pub(super) channels: u8,
    /// Where it is in the frame.
    pub(super) bits: Range<usize>,
}

pub(super) fn layout(config: &Config, frame: &[u8]) -> Result<Layout> {
    let (mut parser, mut layout) = (Parser { config, frame, position: 0 }, Layout::default());
    loop {
        let (start, element) = (parser.position, parser.read(3)?);
        if element == 7 {
            return Ok(layout);
        }
        let tag = parser.read(4)?;
        match element {
            0 | 3 => layout.channels += parser.channel(None).map(|()| 1)?,
            1 => layout.channels += parser.channel_pair().map(|()| 2)?,
            4 => parser.data_stream()?,
            5 if layout.announced.is_none() => layout.announced = Some(parser.program_config()?),
            6 => layout.has_sbr |= parser.fill(tag, layout.channels > 0)?,
            _ => return Err(Error::Unsupported),
        }
        if element <= 1 {
            layout.elements.push(Element { channels: if element == 0 { 1 } else { 2 }, bits: start..parser.position });
        }
    }
}

/// The `ics_info` of a channel.
#[derive(Clone)]
struct Windows {
    short: bool,
    /// The number of windows in each group.
    groups: Vec<usize>,
    /// The widths of the coded bands.
    bands: Vec<usize>,
}

struct Parser<'a> {
    config: &'a Config,
    frame: &'a [u8],
    /// In bits.
    position: usize,
}

impl Parser<'_> {
    fn flag(&mut self) -> Result<bool> {
        let byte = self.frame.get(self.position / 8).ok_or(Error::Damaged)?;
        let bit = byte << (self.position % 8) & 0x80 != 0;
        self.position += 1;
        Ok(bit)
    }

    fn read(&mut self, bits: usize) -> Result<usize> {
        (0..bits).try_fold(0, |value, _| Ok(value << 1 | usize::from(self.flag()?)))
    }

    /// The next [`LOOKUP_BITS`]. `None` in the last byte.
    fn peek(&self) -> Option<usize> {
        let word = u16::from_be_bytes(*self.frame.get(self.position / 8..)?.first_chunk()?);
        Some(usize::from(word << (self.position % 8) >> (16 - LOOKUP_BITS)))
    }

    /// The next read notices if this passes the end.
    const fn skip(&mut self, bits: usize) {
        self.position += bits;
    }

    fn skip_if_present(&mut self, bits: usize) -> Result<()> {
        self.flag().map(|present| self.skip(usize::from(present) * bits))
    }

    const fn align(&mut self) {
        self.position = self.position.next_multiple_of(8);
    }

    /// Returns the codeword's index in code order.
    fn codeword(&mut self, codebook: &Codebook) -> Result<usize> {
        let (mut offset, mut shorter) = (0, 0);
        for &count in codebook.counts {
            offset = offset * 2 + usize::from(self.flag()?);
            let Some(rest) = offset.checked_sub(count.into()) else { return Ok(shorter + offset) };
            (offset, shorter) = (rest, shorter + usize::from(count));
        }
        Err(Error::Damaged)
    }

    fn channel_pair(&mut self) -> Result<()> {
        let common = if self.flag()? { Some(self.windows(2)?) } else { None };
        if let Some(windows) = &common
            && self.read(2)? == 1
        {
            // One mid/side flag per band.
            self.skip(windows.groups.len() * windows.bands.len());
        }
        self.channel(common.clone())?;
        self.channel(common)
    }

    /// `channels` is the number of channels that share them.
    fn windows(&mut self, channels: usize) -> Result<Windows> {
        self.skip(1);
        let short = self.read(2)? == EIGHT_SHORT_WINDOWS;
        self.skip(1);
        let (count, mut groups) = (self.read(if short { 4 } else { 6 })?, vec![1]);
        if short {
            for _ in 1..8 {
                match (self.flag()?, groups.last_mut()) {
                    (true, Some(group)) => *group += 1,
                    _ => groups.push(1),
                }
            }
        } else if self.flag()? {
            self.prediction(count, channels)?;
        }
        let widths = if short { tables::short_bands } else { tables::long_bands }(self.config.rate_index).iter();
        let widths = widths.flat_map(|&(width, bands)| std::iter::repeat_n(usize::from(width), bands.into()));
        let mut bands = Vec::with_capacity(count);
        bands.extend(widths.take(count));
        if bands.len() < count { Err(Error::Damaged) } else { Ok(Windows { short, groups, bands }) }
    }

    fn prediction(&mut self, bands: usize, channels: usize) -> Result<()> {
        match self.config.object_type {
            MAIN => {
                self.skip_if_present(5).map(|()| self.skip(bands.min(tables::predicted_bands(self.config.rate_index))))
            }
            LONG_TERM_PREDICTION => (0..channels).try_for_each(|_| self.skip_if_present(14 + bands.min(40))),
            _ => Err(Error::Unsupported),
        }
    }

    /// An `individual_channel_stream`.
    fn channel(&mut self, common: Option<Windows>) -> Result<()> {
        self.skip(8);
        let windows = common.map_or_else(|| self.windows(1), Ok)?;
        let codebooks = self.sections(&windows)?;
        let first_noise = codebooks.iter().position(|codebook| *codebook == NOISE_CODEBOOK);
        for (band, _) in codebooks.iter().enumerate().filter(|(_, codebook)| **codebook != 0) {
            if Some(band) == first_noise {
                self.skip(9);
            } else {
                self.codeword(&tables::SCALE_FACTORS)?;
            }
        }
        if self.flag()? {
            let pulses = self.read(2)? + 1;
            self.skip(6 + 9 * pulses);
        }
        if self.flag()? {
            self.noise_shaping(windows.short)?;
        }
        let has_gain_control = self.flag()?;
        if has_gain_control {
            return Err(Error::Unsupported);
        }
        let lines = windows.groups.iter().flat_map(|group| windows.bands.iter().map(move |width| group * width));
        lines.zip(codebooks).try_for_each(|(lines, codebook)| self.spectrum(codebook, lines))
    }

    /// The codebook of each band in each group.
    fn sections(&mut self, windows: &Windows) -> Result<Vec<usize>> {
        let (bits, mut codebooks) = (if windows.short { 3 } else { 5 }, Vec::with_capacity(windows.bands.len()));
        for group in 1..=windows.groups.len() {
            let end = group * windows.bands.len();
            while codebooks.len() < end {
                let codebook = self.read(4)?;
                let mut len = (1 << bits) - 1;
                while len == (1 << bits) - 1 {
                    len = self.read(bits)?;
                    codebooks.extend(std::iter::repeat_n(codebook, len));
                    if codebooks.len() > end {
                        return Err(Error::Damaged);
                    }
                }
            }
        }
        Ok(codebooks)
    }

    fn noise_shaping(&mut self, short: bool) -> Result<()> {
        let (windows, count_bits, length_bits, order_bits) = if short { (8, 1, 4, 3) } else { (1, 2, 6, 5) };
        for _ in 0..windows {
            let filters = self.read(count_bits)?;
            let resolution = if filters > 0 { 3 + self.read(1)? } else { 0 };
            for _ in 0..filters {
                self.skip(length_bits);
                if let order @ 1.. = self.read(order_bits)? {
                    self.skip(1);
                    let compressed = self.read(1)?;
                    self.skip(order * (resolution - compressed));
                }
            }
        }
        Ok(())
    }

    fn spectrum(&mut self, number: usize, lines: usize) -> Result<()> {
        let found =
            number.checked_sub(1).and_then(|index| tables::SPECTRUM.get(index).zip(SPECTRUM_LENGTHS.get(index)));
        let Some((codebook, lengths)) = found else { return Ok(()) };
        for _ in 0..lines / if number <= 4 { 4 } else { 2 } {
            if let Some(len @ 1..) = self.peek().and_then(|bits| lengths.get(bits).copied()) {
                self.skip(len.into());
                continue;
            }
            let (signs, escapes) = codebook.suffix(self.codeword(codebook)?);
            self.skip(signs.into());
            for _ in 0..escapes {
                let mut prefix = 0;
                while self.flag()? {
                    prefix += 1;
                }
                if prefix > ESCAPE_PREFIX_MAX {
                    return Err(Error::Unsupported);
                }
                self.skip(prefix + 4);
            }
        }
        Ok(())
    }

    fn data_stream(&mut self) -> Result<()> {
        let (aligned, mut len) = (self.flag()?, self.read(8)?);
        if len == 255 {
            len += self.read(8)?;
        }
        if aligned {
            self.align();
        }
        self.skip(8 * len);
        Ok(())
    }

    /// Returns the number of channels.
    fn program_config(&mut self) -> Result<usize> {
        self.skip(6);
        let elements = self.read(4)? + self.read(4)? + self.read(4)?;
        let (low_frequency, data, coupling) = (self.read(2)?, self.read(3)?, self.read(4)?);
        [4, 4, 3].into_iter().try_for_each(|mixdown| self.skip_if_present(mixdown))?;
        let pairs = (0..elements).map(|_| Ok(self.read(5)? >> 4)).sum::<Result<usize>>()?;
        self.skip(4 * (low_frequency + data) + 5 * coupling);
        self.align();
        let comment_len = self.read(8)?;
        self.skip(8 * comment_len);
        Ok(elements + pairs + low_frequency)
    }

    /// Returns whether the element has spectral band replication, which must follow a channel.
    fn fill(&mut self, count: usize, follows_channel: bool) -> Result<bool> {
        let len = if count == 15 { 14 + self.read(8)? } else { count };
        let (end, mut has_sbr) = (self.position + 8 * len, false);
        while self.position < end {
            match self.read(4)? {
                11 => self.dynamic_range()?,
                13 | 14 if !follows_channel => return Err(Error::Unsupported),
                extension => (has_sbr, self.position) = (matches!(extension, 13 | 14), end),
            }
        }
        if self.position == end { Ok(has_sbr) } else { Err(Error::Unsupported) }
    }

    fn dynamic_range(&mut self) -> Result<()> {
        self.skip_if_present(8)?;
        // Excluded channels come in masks of seven. Two cover every layout.
        let mut masks = 0;
        while self.flag()? {
            self.skip(7);
            masks += 1;
        }
        let mut bands = 1;
        if self.flag()? {
            bands += self.read(4)?;
            self.skip(4 + 8 * bands);
        }
        self.skip_if_present(8)?;
        self.skip(8 * bands);
        if masks > 2 { Err(Error::Unsupported) } else { Ok(()) }
    }
}
