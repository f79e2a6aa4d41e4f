//! Walks the elements of a `raw_data_block` (ISO/IEC 14496-3, 4.4.2) to count its channels. Elements have no length, so each is parsed to its end.

use super::{
    Config,
    lookup::{self, Lookup},
    tables::{self, Codebook},
};
use std::ops::Range;

const MAIN: u8 = 1;
const LONG_TERM_PREDICTION: u8 = 4;
const EIGHT_SHORT_WINDOWS: usize = 2;
const NOISE_CODEBOOK: u8 = 13;
const ESCAPE_PREFIX_MAX: usize = 8;
/// Eight groups of short windows have 15 bands each.
const SECTIONS_MAX: usize = 120;
/// A word has at least this many bits after any position in its first byte.
const PEEK_BITS: usize = 57;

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
}

/// A single channel or a pair, but no LFE channel.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Element {
    pub(super) channels: u8,
    /// Where it is in the frame.
    pub(super) bits: Range<usize>,
}

pub(super) fn layout(config: &Config, frame: &[u8]) -> Result<Layout> {
    walk(config, frame, drop)
}

/// Finds a frame's [`layout`], and passes each of its elements to `visit`.
pub(super) fn walk(config: &Config, frame: &[u8], mut visit: impl FnMut(Element)) -> Result<Layout> {
    let mut parser = Parser { config, frame, position: 0 };
    let mut layout = Layout::default();
    loop {
        let start = parser.position;
        let element = parser.read(3)?;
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
            visit(Element { channels: if element == 0 { 1 } else { 2 }, bits: start..parser.position });
        }
    }
}

/// The `ics_info` of a channel.
#[derive(Clone, Copy)]
struct Windows {
    short: bool,
    /// The number of windows in each group, followed by zeros.
    group_sizes: [u8; 8],
    groups: usize,
    /// The number of coded bands, and their bounds in spectral lines.
    bands: usize,
    offsets: &'static [usize],
}

/// Adjacent bands of one group that have the same codebook.
#[derive(Clone, Copy, Default)]
struct Section {
    codebook: u8,
    bands: u8,
    lines: u16,
}

impl Section {
    /// `None` if it exceeds the coded bands.
    fn new(codebook: usize, bands: Range<usize>, group_size: u8, windows: &Windows) -> Option<Self> {
        let width = windows.offsets.get(bands.end)? - windows.offsets.get(bands.start)?;
        let lines = width * usize::from(group_size);
        Some(Self {
            codebook: codebook.try_into().ok()?,
            bands: bands.len().try_into().ok()?,
            lines: lines.try_into().ok()?,
        })
    }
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

    /// Reads 1 to 32 bits.
    fn read(&mut self, bits: usize) -> Result<usize> {
        let value = (self.peek() >> 32) as usize >> (32 - bits);
        self.skip(bits);
        if self.position <= 8 * self.frame.len() { Ok(value) } else { Err(Error::Damaged) }
    }

    /// The next [`PEEK_BITS`] in the highest bits. Zeros follow the end of the frame.
    fn peek(&self) -> u64 {
        let rest = self.frame.get(self.position / 8..).unwrap_or_default();
        let word = match rest.first_chunk() {
            Some(bytes) => u64::from_be_bytes(*bytes),
            None => rest.iter().rfold(0, |word, byte| word >> 8 | u64::from(*byte) << 56),
        };
        word << (self.position % 8)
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
        let mut offset = 0;
        let mut shorter = 0;
        for &count in codebook.counts {
            offset = offset * 2 + usize::from(self.flag()?);
            let Some(rest) = offset.checked_sub(count.into()) else { return Ok(shorter + offset) };
            offset = rest;
            shorter += usize::from(count);
        }
        Err(Error::Damaged)
    }

    fn channel_pair(&mut self) -> Result<()> {
        let common = if self.flag()? { Some(self.windows(2)?) } else { None };
        if let Some(windows) = &common
            && self.read(2)? == 1
        {
            // One mid/side flag per band.
            self.skip(windows.groups * windows.bands);
        }
        self.channel(common)?;
        self.channel(common)
    }

    /// `channels` is the number of channels that share them.
    fn windows(&mut self, channels: usize) -> Result<Windows> {
        self.skip(1);
        let short = self.read(2)? == EIGHT_SHORT_WINDOWS;
        self.skip(1);
        let bands = self.read(if short { 4 } else { 6 })?;
        let mut group_sizes = [1, 0, 0, 0, 0, 0, 0, 0];
        let mut groups = 1;
        if short {
            for _ in 1..8 {
                groups += usize::from(!self.flag()?);
                *group_sizes.get_mut(groups - 1).ok_or(Error::Damaged)? += 1;
            }
        } else if self.flag()? {
            self.prediction(bands, channels)?;
        }
        let by_rate = if short { &lookup::SHORT_OFFSETS } else { &lookup::LONG_OFFSETS };
        let offsets = by_rate.get(usize::from(self.config.rate_index)).and_then(|offsets| offsets.get(..=bands));
        Ok(Windows { short, group_sizes, groups, bands, offsets: offsets.ok_or(Error::Damaged)? })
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
        let mut sections = [Section::default(); SECTIONS_MAX];
        let count = self.sections(&windows, &mut sections)?;
        let sections = sections.get(..count).unwrap_or_default();
        self.scale_factors(sections)?;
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
        sections.iter().try_for_each(|section| self.spectrum(*section))
    }

    /// Stores the sections that have scale factors, and returns their number.
    fn sections(&mut self, windows: &Windows, sections: &mut [Section]) -> Result<usize> {
        let bits = if windows.short { 3 } else { 5 };
        let mut count = 0;
        for &group_size in windows.group_sizes.iter().take(windows.groups) {
            let mut end = 0;
            while end < windows.bands {
                let start = end;
                let codebook = self.read(4)?;
                let mut len = (1 << bits) - 1;
                while len == (1 << bits) - 1 {
                    len = self.read(bits)?;
                    end += len;
                }
                let section = Section::new(codebook, start..end, group_size, windows).ok_or(Error::Damaged)?;
                if codebook != 0 && end > start {
                    *sections.get_mut(count).ok_or(Error::Damaged)? = section;
                    count += 1;
                }
            }
        }
        Ok(count)
    }

    /// Each band has a codeword, except that the first band of noise has nine bits.
    fn scale_factors(&mut self, sections: &[Section]) -> Result<()> {
        let bands = |section: &Section| usize::from(section.bands);
        let total: usize = sections.iter().map(bands).sum();
        let before_noise = sections.iter().take_while(|section| section.codebook != NOISE_CODEBOOK).map(bands).sum();
        self.skip_codewords(&lookup::SCALE_FACTORS, before_noise)?;
        if before_noise < total {
            self.skip(9);
            self.skip_codewords(&lookup::SCALE_FACTORS, total - before_noise - 1)?;
        }
        Ok(())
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

    fn spectrum(&mut self, section: Section) -> Result<()> {
        let Some(lookup) = lookup::SPECTRUM.get(usize::from(section.codebook) - 1) else { return Ok(()) };
        let lines_per_codeword = if section.codebook <= 4 { 4 } else { 2 };
        self.skip_codewords(lookup, usize::from(section.lines) / lines_per_codeword)
    }

    /// Skips codewords with their signs and escapes. The next read notices if this passes the end.
    fn skip_codewords(&mut self, lookup: &Lookup, mut count: usize) -> Result<()> {
        while count > 0 {
            let mut bits = self.peek();
            for _ in 0..count.min(PEEK_BITS / lookup::STEP_BITS_MAX) {
                count -= 1;
                let step = lookup.step(bits);
                if step.bits == 0 {
                    let (signs, escapes) = lookup.codebook.suffix(self.codeword(&lookup.codebook)?);
                    self.skip(signs.into());
                    self.skip_escapes(escapes)?;
                    break;
                }
                self.skip(step.bits.into());
                if step.escapes > 0 {
                    self.skip_escapes(step.escapes)?;
                    break;
                }
                bits <<= step.bits;
            }
        }
        Ok(())
    }

    fn skip_escapes(&mut self, count: u8) -> Result<()> {
        for _ in 0..count {
            let prefix = self.peek().leading_ones() as usize;
            if prefix > ESCAPE_PREFIX_MAX {
                // A prefix that reaches the end of the frame is damage.
                while self.flag()? {}
                return Err(Error::Unsupported);
            }
            // A zero ends the prefix, and the value has four bits more than it.
            self.skip(prefix + 1 + prefix + 4);
        }
        Ok(())
    }

    fn data_stream(&mut self) -> Result<()> {
        let aligned = self.flag()?;
        let mut len = self.read(8)?;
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
        let low_frequency = self.read(2)?;
        let data = self.read(3)?;
        let coupling = self.read(4)?;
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
        let end = self.position + 8 * len;
        let mut has_sbr = false;
        while self.position < end {
            match self.read(4)? {
                11 => self.dynamic_range()?,
                13 | 14 if !follows_channel => return Err(Error::Unsupported),
                extension => {
                    has_sbr = matches!(extension, 13 | 14);
                    self.position = end;
                }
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
