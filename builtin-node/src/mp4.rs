//! Opus in fragmented MP4, the input of the audio transcoder: an init segment, then one fragment per packet.
//!
//! Source: ISO/IEC 14496-12:2022 8, "Encapsulation of Opus in ISO Base Media File Format" 0.8.1.

use super::frame::Frame;

const TRACK_ID: u32 = 1;
const SAMPLE_RATE: u32 = 48_000;
/// The usual 20 ms. The decoder takes the real duration from the packet.
const PACKET_SAMPLES: u32 = 960;
/// Bytes of a fragment before its sample; all boxes there have a fixed size.
const HEAD_BYTES: u32 = 104;
/// The identity matrix.
const MATRIX: [u32; 9] = [0x1_0000, 0, 0, 0, 0x1_0000, 0, 0, 0, 0x4000_0000];

/// A box: its length, its name and its parts.
fn atom(name: &[u8; 4], parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = u32::try_from(content.len().saturating_add(8)).unwrap_or(u32::MAX);
    [&length.to_be_bytes(), &name[..], &content].concat()
}

fn words<const N: usize>(numbers: [u32; N]) -> Vec<u8> {
    numbers.into_iter().flat_map(u32::to_be_bytes).collect()
}

pub(crate) fn fragment(frame: &Frame) -> Vec<u8> {
    let size = u32::try_from(frame.payload.0.len()).unwrap_or(u32::MAX);
    let track = atom(
        b"traf",
        &[
            // Offsets are relative to the start of the fragment.
            &atom(b"tfhd", &[&words([0x2_0000, TRACK_ID])]),
            &atom(b"tfdt", &[&words([0x0100_0000]), &frame.dts.ticks(SAMPLE_RATE).to_be_bytes()]),
            &atom(b"trun", &[&words([0x301, 1, HEAD_BYTES, PACKET_SAMPLES, size])]),
        ],
    );
    let head = atom(b"moof", &[&atom(b"mfhd", &[&words([0, 1])]), &track]);
    [head, atom(b"mdat", &[&frame.payload.0])].concat()
}

pub(crate) fn init_segment() -> Vec<u8> {
    let head =
        [&words([0, 0, 0, 1_000, 0, 0x1_0000, 0x100_0000, 0, 0]), &words(MATRIX)[..], &words([0, 0, 0, 0, 0, 0, 2])];
    let extends = atom(b"trex", &[&words([0, TRACK_ID, 1, 0, 0, 0])]);
    let movie = atom(b"moov", &[&atom(b"mvhd", &head), &track(), &atom(b"mvex", &[&extends])]);
    [atom(b"ftyp", &[b"iso5", &words([512]), b"iso5iso6"]), movie].concat()
}

/// A track of which all samples are in fragments.
fn track() -> Vec<u8> {
    // Two channels, 312 samples that a decoder drops at the start, 48 kHz.
    let config = atom(b"dOps", &[&[0, 2, 1, 56, 0, 0, 0xbb, 0x80, 0, 0, 0]]);
    let entry = atom(b"Opus", &[&words([0, 1, 0, 0, 2 << 16 | 16, 0, SAMPLE_RATE << 16]), &config]);
    let samples = [
        atom(b"stsd", &[&words([0, 1]), &entry]),
        atom(b"stts", &[&words([0, 0])]),
        atom(b"stsc", &[&words([0, 0])]),
        atom(b"stsz", &[&words([0, 0, 0])]),
        atom(b"stco", &[&words([0, 0])]),
    ];
    // The data is in this file.
    let place = atom(b"dinf", &[&atom(b"dref", &[&words([0, 1]), &atom(b"url ", &[&words([1])])])]);
    let media = [
        // The language is undetermined (`und`).
        atom(b"mdhd", &[&words([0, 0, 0, SAMPLE_RATE, 0, 0x55c4_0000])]),
        atom(b"hdlr", &[&words([0, 0]), b"soun", &[0; 13]]),
        atom(b"minf", &[&atom(b"smhd", &[&words([0, 0])]), &place, &atom(b"stbl", &[&samples.concat()])]),
    ];
    let place = words([7, 0, 0, TRACK_ID, 0, 0, 0, 0, 0, 0x100_0000]);
    let head = atom(b"tkhd", &[&place, &words(MATRIX), &words([0, 0])]);
    atom(b"trak", &[&head, &atom(b"mdia", &[&media.concat()])])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_offset_points_at_the_sample() {
        let frame = crate::frame::from_rtp(media::TrackKind::Audio, 960, false, [7, 8, 9].into());
        assert_eq!(fragment(&frame)[usize::try_from(HEAD_BYTES).unwrap()..], [7, 8, 9]);
    }
}
