//! Fragmented MP4 of H.264 with Opus or AAC, as HLS wants it: an init segment, then one fragment a sample. Pure.
//!
//! Source: ISO/IEC 14496-12:2022 8, 14496-14:2020 5.6, 14496-15:2022 5.3, "Encapsulation of Opus in ISO Base Media File Format" 0.8.1.

use super::frame::Frame;
use media::{
    MediaTime, Track, TrackKind,
    codec::{
        Codec,
        audio::AudioConfig,
        h264::{DecoderConfig, annex_b_to_sample},
    },
};

/// Bytes of a fragment before its sample; all boxes there have a fixed size.
const HEAD_BYTES: u32 = 112;
/// The identity matrix.
const MATRIX: [u32; 9] = [0x1_0000, 0, 0, 0, 0x1_0000, 0, 0, 0, 0x4000_0000];

/// How a stream's audio is coded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AudioFormat {
    /// Over WebRTC: two channels at 48 kHz, whatever is in the packets.
    Opus,
    /// With the first two bytes of its `AudioSpecificConfig`, which name rate and channels.
    Aac { config: [u8; 2], hz: u32 },
}

impl AudioFormat {
    /// `None` for other codecs.
    pub(crate) fn aac(track: &Track) -> Option<Self> {
        let config = *track.config.first_chunk().filter(|_| track.codec == Codec::Aac)?;
        Some(Self::Aac { config, hz: AudioConfig::from_aac(&track.config)?.sample_rate })
    }

    /// The track's timescale.
    pub(crate) fn hz(self) -> u32 {
        match self {
            Self::Opus => 48_000,
            Self::Aac { hz, .. } => hz,
        }
    }

    fn entry(self) -> Vec<u8> {
        let (name, channels, config) = match self {
            // Two channels, 312 samples that a decoder drops at the start, 48 kHz.
            Self::Opus => (b"Opus", 2, atom(b"dOps", &[&[0, 2, 1, 56, 0, 0, 0xbb, 0x80, 0, 0, 0]])),
            Self::Aac { config: [a, b], .. } => {
                // Descriptors within descriptors, each with its length: the stream, its decoder, the decoder's configuration.
                let decoder = [&[4, 17, 0x40, 0x15][..], &[0; 11], &[5, 2, a, b]].concat();
                let stream = [&[3, 25, 0, 0, 0], &decoder[..], &[6, 1, 2]].concat();
                (b"mp4a", u32::from(b >> 3 & 0xf), atom(b"esds", &[&words([0]), &stream]))
            }
        };
        atom(name, &[&words([0, 1, 0, 0, channels << 16 | 16, 0, self.hz() << 16]), &config])
    }
}

/// A box: its length, its name and its parts.
fn atom(name: &[u8; 4], parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = u32::try_from(content.len().saturating_add(8)).unwrap_or(u32::MAX);
    [&length.to_be_bytes(), &name[..], &content].concat()
}

fn words<const N: usize>(numbers: [u32; N]) -> Vec<u8> {
    numbers.into_iter().flat_map(u32::to_be_bytes).collect()
}

fn track_id(track: TrackKind) -> u32 {
    match track {
        TrackKind::Video => 1,
        TrackKind::Audio => 2,
    }
}

/// One frame that lasts until `end`.
pub(crate) fn fragment(sequence: u32, frame: &Frame, end: MediaTime, timescale: u32) -> Vec<u8> {
    let dts = frame.dts.ticks(timescale);
    let [duration, composition_offset] =
        [end, frame.pts].map(|time| u32::try_from(time.ticks(timescale) - dts).unwrap_or_default());
    let data = match frame.track {
        TrackKind::Audio => frame.payload.0.to_vec(),
        TrackKind::Video => annex_b_to_sample(&frame.payload.0),
    };
    let size = u32::try_from(data.len()).unwrap_or(u32::MAX);
    // Depends on no other sample, or does and is no place to start.
    let flags = if frame.is_independent() { 0x0200_0000 } else { 0x0101_0000 };
    let track = atom(
        b"traf",
        &[
            // Offsets count from the fragment's begin.
            &atom(b"tfhd", &[&words([0x2_0000, track_id(frame.track)])]),
            &atom(b"tfdt", &[&words([0x0100_0000]), &dts.to_be_bytes()]),
            &atom(b"trun", &[&words([0xf01, 1, HEAD_BYTES, duration, size, flags, composition_offset])]),
        ],
    );
    let head = atom(b"moof", &[&atom(b"mfhd", &[&words([0, sequence])]), &track]);
    [head, atom(b"mdat", &[&data])].concat()
}

/// The init segment of a stream with this keyframe; `None` without parameter sets that can be read.
pub(crate) fn init_segment(keyframe: &[u8], audio: Option<AudioFormat>) -> Option<Vec<u8>> {
    let config = DecoderConfig::from_annex_b(keyframe)?;
    let (width, height) = config.dimensions()?;
    let picture = atom(
        b"avc1",
        &[
            // 72 dots an inch, one frame a sample, no name, 24 bits a pixel.
            &words([0, 1, 0, 0, 0, 0, width << 16 | height, 0x48_0000, 0x48_0000, 0, 0x1_0000, 0, 0, 0, 0, 0, 0, 0]),
            &[0, 0, 0, 24, 0xff, 0xff],
            &atom(b"avcC", &[&config.to_record()?]),
        ],
    );
    let video = (TrackKind::Video, track(TrackKind::Video, TrackKind::Video.clock_rate(), [width, height], &picture));
    Some(movie([video].into_iter().chain(audio.map(audio_track))))
}

pub(crate) fn audio_init_segment(audio: AudioFormat) -> Vec<u8> {
    movie([audio_track(audio)])
}

fn audio_track(audio: AudioFormat) -> (TrackKind, Vec<u8>) {
    (TrackKind::Audio, track(TrackKind::Audio, audio.hz(), [0, 0], &audio.entry()))
}

fn movie(tracks: impl IntoIterator<Item = (TrackKind, Vec<u8>)>) -> Vec<u8> {
    let head =
        [&words([0, 0, 0, 1_000, 0, 0x1_0000, 0x100_0000, 0, 0]), &words(MATRIX)[..], &words([0, 0, 0, 0, 0, 0, 3])];
    let in_fragments = |track: TrackKind| atom(b"trex", &[&words([0, track_id(track), 1, 0, 0, 0])]);
    let (extends, tracks): (Vec<_>, Vec<_>) =
        tracks.into_iter().map(|(kind, track)| (in_fragments(kind), track)).unzip();
    let movie = atom(b"moov", &[&atom(b"mvhd", &head), &tracks.concat(), &atom(b"mvex", &[&extends.concat()])]);
    [atom(b"ftyp", &[b"iso5", &words([512]), b"iso5iso6avc1"]), movie].concat()
}

/// A track of which all samples are in fragments.
fn track(track: TrackKind, hz: u32, [width, height]: [u32; 2], entry: &[u8]) -> Vec<u8> {
    let (handler, volume, header) = match track {
        TrackKind::Video => (b"vide", 0, atom(b"vmhd", &[&words([1, 0, 0])])),
        TrackKind::Audio => (b"soun", 0x100_0000, atom(b"smhd", &[&words([0, 0])])),
    };
    let samples = [
        atom(b"stsd", &[&words([0, 1]), entry]),
        atom(b"stts", &[&words([0, 0])]),
        atom(b"stsc", &[&words([0, 0])]),
        atom(b"stsz", &[&words([0, 0, 0])]),
        atom(b"stco", &[&words([0, 0])]),
    ];
    // The data is in this file.
    let place = atom(b"dinf", &[&atom(b"dref", &[&words([0, 1]), &atom(b"url ", &[&words([1])])])]);
    let media = [
        // In no language.
        atom(b"mdhd", &[&words([0, 0, 0, hz, 0, 0x55c4_0000])]),
        atom(b"hdlr", &[&words([0, 0]), handler, &[0; 13]]),
        atom(b"minf", &[&header, &place, &atom(b"stbl", &[&samples.concat()])]),
    ];
    let place = words([7, 0, 0, track_id(track), 0, 0, 0, 0, 0, volume]);
    let head = atom(b"tkhd", &[&place, &words(MATRIX), &words([width << 16, height << 16])]);
    atom(b"trak", &[&head, &atom(b"mdia", &[&media.concat()])])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fragment_says_where_its_sample_begins() {
        let data = [0, 0, 0, 1, 0x65, 9, 0, 0, 1, 0x41, 8];
        let frame = crate::frame::from_rtp(TrackKind::Video, 90, true, data.into());
        let fragment = fragment(1, &frame, MediaTime::from_millis(34), 90_000);
        assert_eq!(fragment[usize::try_from(HEAD_BYTES).unwrap()..], [0, 0, 0, 2, 0x65, 9, 0, 0, 0, 2, 0x41, 8]);
    }

    #[test]
    fn without_parameter_sets_there_is_no_init_segment() {
        assert_eq!(init_segment(&[0, 0, 1, 0x65, 9], Some(AudioFormat::Opus)), None);
        assert_eq!(init_segment(&[0, 0, 1, 0x67, 0, 0, 1, 0x68], Some(AudioFormat::Opus)), None);
    }
}
