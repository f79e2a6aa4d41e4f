//! Reads the timing and meaning of an ad marker (ANSI/SCTE 35, `splice_info_section`).

use crate::MediaTime;
use bytes::Buf as _;

const TABLE_ID: u8 = 0xFC;
const SPLICE_INSERT: u8 = 5;
const TIME_SIGNAL: u8 = 6;
const SEGMENTATION_DESCRIPTOR: u8 = 2;
const TIMESCALE: u32 = 90_000;
const TICKS_MASK: i64 = (1 << 33) - 1;
/// The segmentation types that start a break, an advertisement, a placement opportunity or an ad block. The next number ends each.
const OUT_TYPES: [u8; 7] = [0x22, 0x30, 0x32, 0x34, 0x36, 0x44, 0x46];

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Signal {
    /// A break starts.
    Out,
    /// A break ends.
    In,
    /// An announced event does not take place.
    Cancel,
    #[default]
    Other,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Splice {
    pub event_id: Option<u32>,
    pub signal: Signal,
    pub duration: Option<MediaTime>,
    /// On the encoder's clock, with `pts_adjustment` and modulo 2^33 ticks. `None` means at once.
    pub pts: Option<MediaTime>,
}

impl Splice {
    /// `None` unless it is an unencrypted `splice_insert` or `time_signal`. The CRC is not checked.
    pub fn parse(section: &[u8]) -> Option<Self> {
        let &[TABLE_ID, _, _, 0, high @ 0..0x80, a, b, c, d, _, _, _, _, command, ref body @ ..] = section else {
            return None;
        };
        let adjustment = i64::from_be_bytes([0, 0, 0, high & 1, a, b, c, d]);
        let mut body = body;
        let mut splice = Self::default();
        match command {
            SPLICE_INSERT => splice.read_insert(&mut body)?,
            TIME_SIGNAL => splice.read_time_signal(&mut body)?,
            _ => return None,
        }
        Some(Self { pts: splice.pts.map(|pts| time(pts.ticks(TIMESCALE) + adjustment)), ..splice })
    }

    fn read_insert(&mut self, body: &mut &[u8]) -> Option<()> {
        if self.read_event(body)? == Signal::Cancel {
            return Some(());
        }
        let flags = body.try_get_u8().ok()?;
        let [is_out, is_program, has_duration, is_immediate] = [0x80, 0x40, 0x20, 0x10].map(|bit| flags & bit != 0);
        self.signal = if is_out { Signal::Out } else { Signal::In };
        let components = if is_program { 1 } else { body.try_get_u8().ok()? };
        for _ in 0..components {
            let _component_tag = body.split_off(..usize::from(!is_program))?;
            if !is_immediate {
                self.read_time(body)?;
            }
        }
        if has_duration {
            self.duration = Some(time(body.try_get_int(5).ok()?));
        }
        Some(())
    }

    /// Of several segmentation descriptors, the first that is about a break decides.
    fn read_time_signal(&mut self, body: &mut &[u8]) -> Option<()> {
        self.read_time(body)?;
        let len = usize::from(body.try_get_u16().ok()?);
        let mut descriptors = body.get(..len)?;
        while self.signal == Signal::Other
            && let Some(&[tag, len]) = descriptors.split_off(..2)
        {
            let descriptor = descriptors.split_off(..usize::from(len))?;
            if tag == SEGMENTATION_DESCRIPTOR
                && let Some(mut fields) = descriptor.strip_prefix(b"CUEI")
            {
                self.read_segmentation(&mut fields)?;
            }
        }
        Some(())
    }

    fn read_segmentation(&mut self, fields: &mut &[u8]) -> Option<()> {
        if self.read_event(fields)? == Signal::Cancel {
            return Some(());
        }
        let flags = fields.try_get_u8().ok()?;
        let components = if flags & 0x80 == 0 { fields.try_get_u8().ok()? } else { 0 };
        fields.split_off(..6 * usize::from(components))?;
        self.duration = if flags & 0x40 == 0 { None } else { Some(time(fields.try_get_int(5).ok()?)) };
        let [_upid_type, upid_len] = fields.try_get_u16().ok()?.to_be_bytes();
        let segmentation_type = fields.get(usize::from(upid_len))?;
        if OUT_TYPES.contains(&(segmentation_type & !1)) {
            self.signal = if segmentation_type & 1 == 0 { Signal::Out } else { Signal::In };
        }
        Some(())
    }

    /// The event's ID and its cancel indicator.
    fn read_event(&mut self, body: &mut &[u8]) -> Option<Signal> {
        self.event_id = Some(body.try_get_u32().ok()?);
        self.signal = if body.try_get_u8().ok()? & 0x80 == 0 { Signal::Other } else { Signal::Cancel };
        Some(self.signal)
    }

    /// A `splice_time`. The first component's stands for all.
    fn read_time(&mut self, body: &mut &[u8]) -> Option<()> {
        let is_specified = body.first()? & 0x80 != 0;
        let ticks = body.try_get_int(if is_specified { 5 } else { 1 }).ok()?;
        self.pts = self.pts.or_else(|| is_specified.then(|| time(ticks)));
        Some(())
    }
}

const fn time(ticks: i64) -> MediaTime {
    MediaTime::from_ticks(ticks & TICKS_MASK, TIMESCALE)
}
