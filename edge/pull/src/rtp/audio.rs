//! Extracts audio frames from RTP payloads.
//!
//! A packet has several whole frames or a fragment of one, and each codec marks them in its own way, which is its
//! [`Framing`]. This covers AAC (RFC 3640, RFC 6416), MPEG audio (RFC 2250), AC-3 (RFC 4184), AMR (RFC 4867), and the
//! codecs without a payload header (RFC 3551).

use super::{Packet, Unit};
use crate::{sdp::Format, text};
use h264_reader::rbsp::{BitRead as _, BitReader};
use media::{
    MediaTime,
    codec::{Codec, audio::AudioConfig, mp3},
};

const PARTIAL_LEN_MAX: usize = 16 << 10;
const PACKET_FRAMES_MAX: usize = 256;
const AAC_RATES: [u32; 13] =
    [96_000, 88_200, 64_000, 48_000, 44_100, 32_000, 24_000, 22_050, 16_000, 12_000, 11_025, 8_000, 7_350];
pub(super) const AAC_FRAME_SAMPLES: u32 = 1_024;

/// How many bits the fields in the header of an AAC frame have.
#[derive(Debug, Clone, Copy)]
pub(super) struct AacHeaderBits {
    size: u32,
    first_index: u32,
    later_index: u32,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Framing {
    Whole,
    /// Big-endian samples of this many bytes.
    Linear(usize),
    /// Samples of this many bits, the first one in the lowest bits.
    G726(usize),
    Aac(AacHeaderBits),
    Latm,
    /// LATM with its configuration in the stream.
    Loas,
    Mpeg,
    Ac3,
    /// With the length of each type of frame.
    Amr(&'static [usize]),
}

#[derive(Debug)]
pub(super) struct Audio {
    framing: Framing,
    frame_duration: MediaTime,
    /// The fragments of a frame, and their timestamp.
    partial: Vec<u8>,
    timestamp: u32,
}

impl Audio {
    pub(super) const fn new(framing: Framing, frame_duration: MediaTime) -> Self {
        Self { framing, frame_duration, partial: Vec::new(), timestamp: 0 }
    }

    /// Only the frames of MPEG audio reveal its `codec`.
    pub(super) fn push(&mut self, packet: Packet<'_>, codec: &mut Codec, out: &mut Vec<Unit>) {
        let is_new = std::mem::replace(&mut self.timestamp, packet.timestamp) != packet.timestamp;
        if (is_new || packet.follows_loss || self.partial.len() > PARTIAL_LEN_MAX)
            && !std::mem::take(&mut self.partial).is_empty()
        {
            out.push(Unit::Damaged);
        }
        let Some(frames) = self.frames(packet, codec) else {
            self.partial.clear();
            return out.push(Unit::Damaged);
        };
        let offsets = std::iter::successors(Some(MediaTime::ZERO), |offset| Some(*offset + self.frame_duration));
        let frames: Vec<_> = offsets.zip(frames).filter(|frame| !frame.1.is_empty()).take(PACKET_FRAMES_MAX).collect();
        if !frames.is_empty() {
            out.push(Unit::Audio { timestamp: packet.timestamp, frames });
        }
    }

    /// The frames that this packet completes. Returns `None` if it is malformed.
    fn frames(&mut self, Packet { payload, marker, .. }: Packet<'_>, codec: &mut Codec) -> Option<Vec<Vec<u8>>> {
        Some(match self.framing {
            Framing::Whole => vec![payload.to_vec()],
            Framing::Linear(1) => vec![payload.iter().flat_map(|sample| [0, sample ^ 0x80]).collect()],
            Framing::Linear(len) => {
                vec![payload.chunks_exact(len).flat_map(|sample| sample.iter().take(2).rev()).copied().collect()]
            }
            Framing::G726(bits) => vec![payload.chunks_exact(bits).flat_map(reverse_samples).collect()],
            Framing::Aac(lengths) => {
                self.aac(lengths, payload).or_else(|| Some(vec![without_adts(payload)?.to_vec()]))?
            }
            Framing::Latm => self.split(payload, |data| {
                let digits = data.split_off(..=data.iter().position(|byte| *byte < 0xFF)?)?;
                data.split_off(..digits.iter().copied().map(usize::from).sum::<usize>())
            }),
            Framing::Mpeg => {
                let data = payload.get(4..)?;
                if self.partial.is_empty()
                    && let Some((header, is_layer_3)) = mp3::Header::parse_any_layer(data)
                {
                    self.frame_duration = header.frame_duration;
                    *codec = if is_layer_3 { Codec::Mp3 } else { Codec::Mp2 };
                }
                self.split(data, |data| data.split_off(..mp3::Header::parse_any_layer(data)?.0.frame_len.max(1)))
            }
            Framing::Amr(lengths) => {
                let mut data = payload.get(1..)?;
                let entries = data.split_off(..=data.iter().position(|entry| entry & 0x80 == 0)?)?;
                let frame = |entry: &u8| {
                    Some([&[entry & 0x7C], data.split_off(..*lengths.get(usize::from(entry >> 3 & 15))?)?].concat())
                };
                entries.iter().map(frame).map(Option::unwrap_or_default).collect()
            }
            Framing::Loas => self.join(payload, marker).and_then(loas).into_iter().collect(),
            Framing::Ac3 => match payload.split_first_chunk()? {
                ([0, count], data) => {
                    data.chunks(data.len().checked_div((*count).into())?.max(1)).map(<[u8]>::to_vec).collect()
                }
                (_, data) => self.join(data, marker).into_iter().collect(),
            },
        })
    }

    /// Collects fragments, and returns their frame with the last one.
    fn join(&mut self, fragment: &[u8], is_last: bool) -> Option<Vec<u8>> {
        self.partial.extend_from_slice(fragment);
        is_last.then(|| std::mem::take(&mut self.partial))
    }

    /// A packet has either whole frames, or a fragment of one.
    fn split(&mut self, data: &[u8], take: impl for<'a> Fn(&mut &'a [u8]) -> Option<&'a [u8]>) -> Vec<Vec<u8>> {
        self.partial.extend_from_slice(data);
        let mut rest = &*self.partial;
        let frames: Vec<_> =
            std::iter::from_fn(|| take(&mut rest).map(<[u8]>::to_vec)).take(PACKET_FRAMES_MAX).collect();
        if !frames.is_empty() {
            self.partial.clear();
        }
        frames
    }

    fn aac(&mut self, bits: AacHeaderBits, payload: &[u8]) -> Option<Vec<Vec<u8>>> {
        let (len, mut data) = payload.split_first_chunk()?;
        let mut headers = BitReader::new(data.split_off(..usize::from(u16::from_be_bytes(*len)).div_ceil(8))?);
        let mut frames = Vec::new();
        while let Ok(size) = headers.read_var::<u16>(bits.size, "AU-size").map(usize::from)
            && headers.skip(if frames.is_empty() { bits.first_index } else { bits.later_index }, "AU-Index").is_ok()
            && frames.len() < PACKET_FRAMES_MAX
        {
            let frame = match data.split_off(..size) {
                Some(frame) => frame.to_vec(),
                None if frames.is_empty() => {
                    let is_last = self.partial.len() + data.len() >= size;
                    let Some(frame) = self.join(std::mem::take(&mut data), is_last) else { return Some(frames) };
                    frame
                }
                None => break,
            };
            frames.push(without_adts(&frame).map(<[u8]>::to_vec).unwrap_or(frame));
        }
        if frames.is_empty() { None } else { Some(frames) }
    }
}

/// Removes an ADTS header, if there is one. No raw frame starts with its bits, because they would end it.
fn without_adts(frame: &[u8]) -> Option<&[u8]> {
    let [0xFF, flags @ 0xF0..=0xF9, ..] = frame else { return None };
    frame.get(if flags & 1 == 0 { 9 } else { 7 }..)
}

/// Puts the sync word and length of LOAS before a LATM frame.
fn loas(frame: Vec<u8>) -> Option<Vec<u8>> {
    let [high, low] = u16::try_from(frame.len()).ok().filter(|len| *len < 1 << 13)?.to_be_bytes();
    Some([vec![0x56, 0xE0 | high, low], frame].concat())
}

/// Repacks eight samples, so that the first one is in the highest bits.
fn reverse_samples(group: &[u8]) -> impl Iterator<Item = u8> {
    let bits = group.len();
    let input = group.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte));
    let output = (0..8).fold(0_u64, |word, sample| word << bits | input >> (sample * bits) & ((1 << bits) - 1));
    output.to_be_bytes().into_iter().skip(8 - bits)
}

/// The usual lengths apply where the SDP has none.
pub(super) fn aac_framing(format: &Format) -> Framing {
    let length = |name| format.parameter(name).and_then(text::number::<u32>).filter(|bits| *bits <= 16);
    let is_low_rate = format.parameter("mode").is_some_and(|mode| mode.eq_ignore_ascii_case("AAC-lbr"));
    let size = length("sizelength").filter(|bits| *bits > 0).unwrap_or(if is_low_rate { 6 } else { 13 });
    let index = length("indexlength").unwrap_or(size.next_multiple_of(8) - size);
    Framing::Aac(AacHeaderBits { size, first_index: index, later_index: length("indexdeltalength").unwrap_or(index) })
}

/// The `AudioSpecificConfig` of the SDP, or else that of AAC-LC as `a=rtpmap` describes it.
pub(super) fn aac_config(format: &Format) -> Option<Vec<u8>> {
    if let Some(given) = format.parameter("config").and_then(text::hex)
        && given.first() >= Some(&8)
        && AudioConfig::from_aac(&given).is_some()
    {
        return Some(given);
    }
    let (index, _) = (0_u8..).zip(AAC_RATES).find(|(_, rate)| Some(*rate) == format.rate)?;
    Some(vec![0x10 | index >> 1, index << 7 | format.channels.unwrap_or(1).min(7) << 3])
}

/// The `AudioSpecificConfig` that starts at bit 15 of a `StreamMuxConfig`.
pub(super) fn latm_config(format: &Format) -> Option<Vec<u8>> {
    let is_in_stream = format.parameter("cpresent") == Some("1");
    if is_in_stream {
        return None;
    }
    let mut mux = text::hex(format.parameter("config")?)?;
    mux.resize(8, 0);
    let bits = u64::from_be_bytes(mux.try_into().ok()?) << 15;
    let len: usize = if matches!(bits >> 59, 5 | 29) { 25 } else { 16 };
    let config = (bits & !(u64::MAX >> len)).to_be_bytes().into_iter().take(len.div_ceil(8));
    (bits != 0).then(|| config.collect())
}

/// The rate at which a frame has [`AAC_FRAME_SAMPLES`].
pub(super) fn aac_core_rate(config: &[u8]) -> Option<u32> {
    let config = AudioConfig::from_aac(config)?;
    let is_he_aac = config.profile.is_some_and(|name| name.starts_with("HE"));
    let rate = if is_he_aac { config.sample_rate / 2 } else { config.sample_rate };
    (rate > 0).then_some(rate)
}
