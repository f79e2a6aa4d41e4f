//! Closed captions in the layout that OBS writes.

use super::decoding::{encode, ffmpeg, tags};
use media::{
    Demuxed, Frame, TrackId,
    codec::{Codec, captions::move_before_slices, h264::length_prefixed},
    format::{flv, normalize::Normalizer},
    transcode::{Input, Job, VideoProfile},
};

/// An SEI unit with one caption of 70 entries in three messages.
fn caption(header: &[u8]) -> Vec<u8> {
    let mut unit = header.to_vec();
    for count in [31, 31, 8] {
        unit.extend([4, 11 + 3 * count]);
        unit.extend(b"\xB5\x00\x31GA94\x03");
        unit.extend([0x40 | count, 0]);
        unit.extend([0xFC, 0x4F, 0xCB].repeat(count.into()));
        unit.push(0xFF);
    }
    unit.push(0x80);
    unit
}

fn sample(units: &[&[u8]]) -> Vec<u8> {
    units.iter().flat_map(|unit| [&u32::try_from(unit.len()).unwrap().to_be_bytes(), *unit].concat()).collect()
}

/// Frames that each end with a caption.
fn published() -> Vec<Frame> {
    let frames = flv::read_file(&encode("-frames:v 8 -an -c:v libx264 -bf 2"));
    let video = frames.iter().filter(|frame| frame.track == TrackId::VIDEO);
    video.map(|frame| frame.with_data([frame.data(), &sample(&[&caption(&[6])])].concat())).collect()
}

fn assert_one_caption_before_each_slice(frames: &[Frame]) {
    assert_eq!(frames.len(), 8);
    for frame in frames {
        let units: Vec<_> = length_prefixed(frame.data(), 4).collect();
        let captions: Vec<_> = units.iter().copied().filter(|unit| unit.starts_with(&[6, 4])).collect();
        assert_eq!(captions, [caption(&[6])]);
        assert!(units.is_sorted_by_key(|unit| matches!(unit[0] & 0x1F, 1 | 5)));
    }
}

#[test]
fn ingest_moves_captions_before_the_slices() {
    let mut normalizer = Normalizer::default();
    let mut items = Vec::new();
    published().into_iter().for_each(|frame| normalizer.push(Demuxed::Frame(frame), &mut items));
    assert_one_caption_before_each_slice(&items.iter().filter_map(Demuxed::frame).cloned().collect::<Vec<_>>());
}

#[test]
fn a_rendition_keeps_long_captions() {
    let frames = published();
    let (mut input, header) = Input::new(&frames[0], 30);
    let file: Vec<_> = header.into_iter().chain(frames.iter().flat_map(|frame| input.write(frame))).collect();
    let source = VideoProfile {
        width: 64,
        height: 36,
        frame_rate: 30,
        interlaced: false,
        webrtc_safe: false,
        needs_copy: false,
    };
    let job = Job::Renditions { source, outputs: source.webrtc_copies()[..1].into(), start_ms: 0 };
    let arguments = format!("-copyts -f matroska -i - {}", job.output_arguments("libx264", 1).join(" "));
    let output = tags(&ffmpeg(&arguments, &file), 0);
    assert_one_caption_before_each_slice(
        &output.into_iter().filter_map(|(_, tag)| input.read(0, tag)).collect::<Vec<_>>(),
    );
}

#[test]
fn only_captions_after_the_last_slice_move() {
    let slice = [2, 1, 0x80];
    let picture_hash = [80, 1, 132, 1, 9, 0x80];
    let moved = move_before_slices(Codec::Hevc, &sample(&[&slice, &picture_hash, &caption(&[80, 1])]));
    assert_eq!(moved, Some(sample(&[&caption(&[78, 1]), &slice, &picture_hash])));
    let two_fields = sample(&[&caption(&[6]), &[0x41, 0x9A]]).repeat(2);
    assert_eq!(move_before_slices(Codec::H264, &two_fields), None);
}
