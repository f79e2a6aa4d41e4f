//! The sample index has the size and timing of every frame, so that an MP4 header is built without reading any media.
//!
//! Each segment has one comment line in a partial playlist. It holds LEB128 integers in base64: per sample its size and flags, then the values that
//! the previous sample of its track does not predict. Embedded audio has a further line per track.

use super::name::SegmentName;
use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use media::{
    PerTrack, TrackId, TrackKind,
    format::cmaf::{self, Init, SampleInfo},
};
use std::{
    collections::{BTreeMap, HashMap},
    fmt::Display,
};

const COMMENT: &str = "#KEYSTONE-SAMPLES:";
/// Audio tracks have indexes below this.
pub(super) const AUDIO_TRACKS_MAX: u8 = TrackId::PUBLISHED_MAX.audio;
const VIDEO: u64 = 1;
const KEYFRAME: u64 = 1 << 1;
const HAS_DTS: u64 = 1 << 2;
const HAS_DURATION: u64 = 1 << 3;
const HAS_OFFSET: u64 = 1 << 4;
const FLAG_BITS: u32 = 5;

/// Times are in the ticks of its track.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sample {
    pub(super) track: TrackKind,
    pub(super) dts: i64,
    pub(super) duration: u32,
    pub(super) composition_offset: i32,
    /// False for audio.
    pub(super) keyframe: bool,
    pub(super) size: u32,
}

impl From<&SampleInfo> for Sample {
    fn from(info: &SampleInfo) -> Self {
        Self {
            track: info.track,
            dts: info.dts.cast_signed(),
            duration: info.duration,
            composition_offset: info.composition_offset,
            keyframe: info.keyframe && info.track == TrackKind::Video,
            size: info.range.len().try_into().unwrap_or(u32::MAX),
        }
    }
}

/// The samples and data of embedded audio, by index. Deferred audio counts only if no silence takes its place.
pub(super) fn embedded(init: &Init, data: &Bytes) -> Result<BTreeMap<u8, Vec<(Sample, Bytes)>>, cmaf::Error> {
    let mut tracks = BTreeMap::<_, Vec<_>>::new();
    for audio in cmaf::embedded_audio(init, data) {
        let audio = audio?;
        if !audio.is_deferred || init.audio().all(|(index, _)| index != audio.index) {
            let samples = cmaf::samples(&audio.init, &audio.data)?.into_iter();
            tracks
                .entry(audio.index)
                .or_default()
                .extend(samples.map(|info| (Sample::from(&info), audio.data.slice(info.range))));
        }
    }
    Ok(tracks)
}

/// All lines of a segment.
pub(super) fn lines(name: SegmentName, init: &Init, data: &Bytes) -> Result<String, cmaf::Error> {
    lines_of(name, init, data, &cmaf::samples(init, data)?)
}

/// All lines of a segment whose `samples` have been read already.
pub(super) fn lines_of(
    name: SegmentName,
    init: &Init,
    data: &Bytes,
    samples: &[SampleInfo],
) -> Result<String, cmaf::Error> {
    let mut text = line(name, samples.iter().map(Sample::from));
    for (index, samples) in embedded(init, data)? {
        text += &line(format!("{name}/{index}"), samples.into_iter().map(|(sample, _)| sample));
    }
    Ok(text)
}

/// The values that the next sample of a track has, unless its flags say otherwise.
#[derive(Clone, Copy, Default)]
struct Prediction {
    dts: i64,
    duration: u32,
}

fn line(name: impl Display, samples: impl IntoIterator<Item = Sample>) -> String {
    let mut out = Vec::new();
    let mut predicted = PerTrack::<Prediction>::default();
    for Sample { track, dts, duration, composition_offset, keyframe, size } in samples {
        let fields = [
            (dts != predicted[track].dts).then_some((HAS_DTS, dts.cast_unsigned())),
            (duration != predicted[track].duration).then_some((HAS_DURATION, duration.into())),
            (composition_offset != 0).then_some((HAS_OFFSET, composition_offset.cast_unsigned().into())),
        ];
        let kind = (u64::from(track == TrackKind::Video) * VIDEO) | (u64::from(keyframe) * KEYFRAME);
        let flags = fields.iter().flatten().fold(kind, |flags, (flag, _)| flags | flag);
        write_integer(&mut out, (u64::from(size) << FLAG_BITS) | flags);
        fields.iter().flatten().for_each(|(_, value)| write_integer(&mut out, *value));
        predicted[track] = Prediction { dts: dts.wrapping_add(duration.into()), duration };
    }
    format!("{COMMENT}{name}:{}\n", BASE64URL_NOPAD.encode(&out))
}

/// The index lines of a partial playlist, by file name.
pub(super) struct Index<'a>(HashMap<&'a str, &'a str>);

impl<'a> Index<'a> {
    pub(super) fn new(playlist: &'a [u8]) -> Self {
        let lines = str::from_utf8(playlist).unwrap_or_default().lines();
        Self(lines.filter_map(|line| line.strip_prefix(COMMENT)?.split_once(':')).collect())
    }

    /// `None` if the segment's line is missing or damaged.
    pub(super) fn samples(&self, name: SegmentName) -> Option<Vec<Sample>> {
        self.get(&name.to_string())
    }

    /// The samples of one track of a segment's embedded audio. `None` if its line is missing or damaged.
    pub(super) fn embedded(&self, name: SegmentName, index: u8) -> Option<Vec<Sample>> {
        self.get(&format!("{name}/{index}"))
    }

    fn get(&self, key: &str) -> Option<Vec<Sample>> {
        decode(&BASE64URL_NOPAD.decode(self.0.get(key)?.as_bytes()).ok()?)
    }
}

fn decode(mut input: &[u8]) -> Option<Vec<Sample>> {
    let mut samples = Vec::new();
    let mut predicted = PerTrack::<Prediction>::default();
    while !input.is_empty() {
        let head = read_integer(&mut input)?;
        let track = if head & VIDEO == 0 { TrackKind::Audio } else { TrackKind::Video };
        let mut field =
            |flag: u64, default: u64| if head & flag == 0 { Some(default) } else { read_integer(&mut input) };
        let dts = field(HAS_DTS, predicted[track].dts.cast_unsigned())?.cast_signed();
        let duration = u32::try_from(field(HAS_DURATION, predicted[track].duration.into())?).ok()?;
        let composition_offset = u32::try_from(field(HAS_OFFSET, 0)?).ok()?.cast_signed();
        let size = u32::try_from(head >> FLAG_BITS).ok()?;
        samples.push(Sample { track, dts, duration, composition_offset, keyframe: head & KEYFRAME != 0, size });
        predicted[track] = Prediction { dts: dts.wrapping_add(duration.into()), duration };
    }
    Some(samples)
}

fn write_integer(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    out.push(value.to_le_bytes()[0]);
}

fn read_integer(input: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    let mut shift = 0;
    loop {
        let byte = *input.split_off_first()?;
        value |= u64::from(byte & 0x7F).checked_shl(shift)?;
        if byte < 0x80 {
            return Some(value);
        }
        shift += 7;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::fmp4;
    use proptest::{prelude::*, test_runner::RngSeed};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn samples_round_trip(values: Vec<(bool, i64, u32, i32, bool, u32)>) {
            let samples = Vec::from_iter(values.into_iter().flat_map(|(video, dts, duration, composition_offset, keyframe, size)| {
                let first = Sample { track: TrackKind::ALL[usize::from(video)], dts, duration, composition_offset, keyframe, size };
                [first, Sample { dts: dts.wrapping_add(duration.into()), composition_offset: 0, ..first }]
            }));
            let name = fmp4(1, 1).name;
            let text = line(name, samples.clone());
            prop_assert_eq!(Index::new(text.as_bytes()).samples(name), Some(samples));
        }

        #[test]
        fn arbitrary_input_yields_at_most_one_sample_per_byte(bytes: Vec<u8>) {
            prop_assert!(decode(&bytes).is_none_or(|samples| samples.len() <= bytes.len()));
        }
    }
}
