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
    /// The fragments of a frame.
    partial: Vec<u8>,
    /// The timestamp of the previous packet.
    timestamp: u32,
}

impl Audio {
    pub(super) const fn new(framing: Framing, frame_duration: MediaTime) -> Self {
        Self { framing, frame_duration, partial: Vec::new(), timestamp: 0 }
    }

    /// Only the frames of MPEG audio reveal its `codec`.
    pub(super) fn push(&mut self, packet: Packet<'_>, codec: &mut Codec, out: &mut Vec<Unit>) {
        let is_new = packet.timestamp != self.timestamp;
        self.timestamp = packet.timestamp;
        let drops_partial = is_new || packet.follows_loss || self.partial.len() > PARTIAL_LEN_MAX;
        if drops_partial && !std::mem::take(&mut self.partial).is_empty() {
            out.push(Unit::Damaged);
        }
        let Some(frames) = self.frames(packet, codec) else {
            self.partial.clear();
            out.push(Unit::Damaged);
            return;
        };
        let offsets = std::iter::successors(Some(MediaTime::ZERO), |offset| Some(*offset + self.frame_duration));
        let timed = offsets.zip(frames).filter(|(_, frame)| !frame.is_empty());
        let frames: Vec<_> = timed.take(PACKET_FRAMES_MAX).collect();
        if !frames.is_empty() {
            out.push(Unit::Audio { timestamp: packet.timestamp, frames });
        }
    }

    /// The frames that this packet completes. Returns `None` if it is malformed.
    fn frames(&mut self, Packet { payload, marker, .. }: Packet<'_>, codec: &mut Codec) -> Option<Vec<Vec<u8>>> {
        match self.framing {
            Framing::Whole => Some(vec![payload.to_vec()]),
            Framing::Linear(sample_len) => Some(vec![to_pcm16(payload, sample_len)]),
            Framing::G726(bits) => {
                let frame = payload.chunks_exact(bits).flat_map(reverse_samples).collect();
                Some(vec![frame])
            }
            Framing::Aac(bits) => {
                if let Some(frames) = self.aac(bits, payload) {
                    return Some(frames);
                }
                let frame = without_adts(payload)?;
                Some(vec![frame.to_vec()])
            }
            Framing::Latm => Some(self.split(payload, take_latm_frame)),
            Framing::Mpeg => self.mpeg(payload, codec),
            Framing::Amr(lengths) => amr(payload, lengths),
            Framing::Loas => {
                let frame = self.join(payload, marker).and_then(loas);
                Some(frame.into_iter().collect())
            }
            Framing::Ac3 => self.ac3(payload, marker),
        }
    }

    fn mpeg(&mut self, payload: &[u8], codec: &mut Codec) -> Option<Vec<Vec<u8>>> {
        let data = payload.get(4..)?;
        if self.partial.is_empty()
            && let Some((header, is_layer_3)) = mp3::Header::parse_any_layer(data)
        {
            self.frame_duration = header.frame_duration;
            *codec = if is_layer_3 { Codec::Mp3 } else { Codec::Mp2 };
        }
        Some(self.split(data, take_mpeg_frame))
    }

    /// The payload header has the type of the fragment, which is zero for whole frames, and their number.
    fn ac3(&mut self, payload: &[u8], marker: bool) -> Option<Vec<Vec<u8>>> {
        let (&[fragment_type, count], data) = payload.split_first_chunk()?;
        if fragment_type != 0 {
            return Some(self.join(data, marker).into_iter().collect());
        }
        let frame_len = data.len().checked_div(count.into())?.max(1);
        Some(data.chunks(frame_len).map(<[u8]>::to_vec).collect())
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
        let whole = std::iter::from_fn(|| take(&mut rest));
        let frames: Vec<_> = whole.take(PACKET_FRAMES_MAX).map(<[u8]>::to_vec).collect();
        if !frames.is_empty() {
            self.partial.clear();
        }
        frames
    }

    fn aac(&mut self, bits: AacHeaderBits, payload: &[u8]) -> Option<Vec<Vec<u8>>> {
        let (headers_bits, mut data) = payload.split_first_chunk()?;
        let headers_len = usize::from(u16::from_be_bytes(*headers_bits)).div_ceil(8);
        let mut headers = BitReader::new(data.split_off(..headers_len)?);
        let mut frames = Vec::new();
        while let Ok(size) = headers.read_var::<u16>(bits.size, "AU-size").map(usize::from) {
            let index_bits = if frames.is_empty() { bits.first_index } else { bits.later_index };
            if headers.skip(index_bits, "AU-Index").is_err() || frames.len() >= PACKET_FRAMES_MAX {
                break;
            }
            let frame = match data.split_off(..size) {
                Some(frame) => frame.to_vec(),
                None if frames.is_empty() => {
                    let is_last = self.partial.len() + data.len() >= size;
                    let Some(frame) = self.join(std::mem::take(&mut data), is_last) else { return Some(frames) };
                    frame
                }
                None => break,
            };
            match without_adts(&frame) {
                Some(raw) => frames.push(raw.to_vec()),
                None => frames.push(frame),
            }
        }
        if frames.is_empty() { None } else { Some(frames) }
    }
}

/// Converts linear samples to signed 16 bits in little-endian order. Samples of one byte are unsigned.
fn to_pcm16(payload: &[u8], sample_len: usize) -> Vec<u8> {
    if sample_len == 1 {
        return payload.iter().flat_map(|sample| [0, sample ^ 0x80]).collect();
    }
    let samples = payload.chunks_exact(sample_len);
    samples.flat_map(|sample| sample.iter().take(2).rev()).copied().collect()
}

/// A frame follows its length, which is the sum of all bytes up to and including the first below 255.
fn take_latm_frame<'a>(data: &mut &'a [u8]) -> Option<&'a [u8]> {
    let last_digit = data.iter().position(|byte| *byte < 0xFF)?;
    let digits = data.split_off(..=last_digit)?;
    let len: usize = digits.iter().copied().map(usize::from).sum();
    data.split_off(..len)
}

fn take_mpeg_frame<'a>(data: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (header, _) = mp3::Header::parse_any_layer(data)?;
    data.split_off(..header.frame_len.max(1))
}

/// A table of contents has one entry for each frame. A frame that cannot be read is returned empty, so that later ones keep their times.
fn amr(payload: &[u8], lengths: &[usize]) -> Option<Vec<Vec<u8>>> {
    let mut data = payload.get(1..)?;
    let last_entry = data.iter().position(|entry| entry & 0x80 == 0)?;
    let entries = data.split_off(..=last_entry)?;
    let frames = entries.iter().map(|entry| take_amr_frame(&mut data, *entry, lengths).unwrap_or_default());
    Some(frames.collect())
}

/// The frame gets its entry in the table of contents as a header.
fn take_amr_frame(data: &mut &[u8], entry: u8, lengths: &[usize]) -> Option<Vec<u8>> {
    let frame_type = usize::from(entry >> 3 & 15);
    let speech = data.split_off(..*lengths.get(frame_type)?)?;
    Some([&[entry & 0x7C], speech].concat())
}

/// The frame without its ADTS header, or `None` if it has none. A raw frame cannot start like one, because those bits
/// are its end marker.
fn without_adts(frame: &[u8]) -> Option<&[u8]> {
    let [0xFF, flags @ 0xF0..=0xF9, ..] = frame else { return None };
    let has_crc = flags & 1 == 0;
    let header_len = if has_crc { 9 } else { 7 };
    frame.get(header_len..)
}

/// Puts the sync word and length of LOAS before a LATM frame.
fn loas(frame: Vec<u8>) -> Option<Vec<u8>> {
    let len = u16::try_from(frame.len()).ok()?;
    if len >= 1 << 13 {
        return None;
    }
    let [high, low] = len.to_be_bytes();
    Some([vec![0x56, 0xE0 | high, low], frame].concat())
}

/// Repacks eight samples, so that the first one is in the highest bits.
fn reverse_samples(group: &[u8]) -> impl Iterator<Item = u8> {
    let bits = group.len();
    let input = group.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte));
    let mask: u64 = (1 << bits) - 1;
    let samples = (0..8).map(|index| input >> (index * bits) & mask);
    let output = samples.fold(0_u64, |word, sample| word << bits | sample);
    output.to_be_bytes().into_iter().skip(8 - bits)
}

/// The usual lengths apply where the SDP has none.
pub(super) fn aac_framing(format: &Format) -> Framing {
    let length = |name| format.parameter(name).and_then(text::number::<u32>).filter(|bits| *bits <= 16);
    let is_low_rate = format.parameter("mode").is_some_and(|mode| mode.eq_ignore_ascii_case("AAC-lbr"));
    let size = match length("sizelength") {
        Some(bits @ 1..) => bits,
        _ if is_low_rate => 6,
        _ => 13,
    };
    let first_index = length("indexlength").unwrap_or(size.next_multiple_of(8) - size);
    let later_index = length("indexdeltalength").unwrap_or(first_index);
    Framing::Aac(AacHeaderBits { size, first_index, later_index })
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
    let channels = format.channels.unwrap_or(1).min(7);
    Some(vec![0x10 | index >> 1, index << 7 | channels << 3])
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
    if bits == 0 {
        return None;
    }
    let object_type = bits >> 59;
    let is_he_aac = matches!(object_type, 5 | 29);
    let config_bits: usize = if is_he_aac { 25 } else { 16 };
    let config = bits & !(u64::MAX >> config_bits);
    Some(config.to_be_bytes().into_iter().take(config_bits.div_ceil(8)).collect())
}

/// The rate at which a frame has [`AAC_FRAME_SAMPLES`].
pub(super) fn aac_core_rate(config: &[u8]) -> Option<u32> {
    let config = AudioConfig::from_aac(config)?;
    let is_he_aac = config.profile.is_some_and(|name| name.starts_with("HE"));
    let rate = if is_he_aac { config.sample_rate / 2 } else { config.sample_rate };
    (rate > 0).then_some(rate)
}
