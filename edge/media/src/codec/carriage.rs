//! Describes each codec that passes unchanged, so that ingest, FLV and HLS need no cases of their own for it.

use super::{av1, h264, h265, nal::Syntax, vp9};
use mp4_atom::{Av01, Codec as Entry, Visual, Vp09};

/// Width and height in pixels.
type Size = (u32, u32);

/// How a codec reaches HLS and recordings.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Carriage {
    Video(&'static Video),
    Audio(Audio),
    /// Only after a conversion, if there is a decoder for it.
    Converted,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Audio {
    Aac,
    Mp3,
}

#[derive(Debug)]
pub(crate) struct Video {
    /// Every player and media node takes it.
    pub(crate) is_universal: bool,
    pub(crate) bitstream: Bitstream,
    pub(crate) flv: Flv,
    pub(crate) size: fn(config: &[u8], keyframe: &[u8]) -> Option<Size>,
    /// The name by which a player asks its browser about it (RFC 6381).
    pub(crate) codec_string: fn(config: &[u8]) -> Option<String>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Bitstream {
    Units(Syntax),
    Whole(&'static WholeFrames),
}

/// A bitstream without NAL units, whose keyframes describe the format.
#[derive(Debug)]
pub(crate) struct WholeFrames {
    pub(crate) is_keyframe: fn(frame: &[u8]) -> bool,
    pub(crate) config: fn(keyframe: &[u8]) -> Option<Vec<u8>>,
    /// Whether an encoder's configuration describes the format without a keyframe.
    pub(crate) is_complete: fn(config: &[u8]) -> bool,
    /// The part of a frame that MP4 stores.
    pub(crate) sample: fn(frame: &[u8]) -> &[u8],
    /// What MP4 needs in front of a keyframe that does not describe the format.
    pub(crate) sync_header: fn(config: &[u8]) -> &[u8],
    pub(crate) sample_entry: fn(config: &[u8], keyframe: &[u8]) -> Option<Entry>,
}

/// The headers of FLV tags.
#[derive(Debug)]
pub(crate) struct Flv {
    pub(crate) config: &'static [u8],
    /// Its first byte lacks the frame type. With a composition time, it has at most eight bytes.
    pub(crate) frame: &'static [u8],
    pub(crate) has_composition_time: bool,
}

pub(super) const H264: Video = Video {
    is_universal: true,
    bitstream: Bitstream::Units(Syntax::H264),
    flv: Flv { config: &[0x17, 0, 0, 0, 0], frame: &[0x07, 1], has_composition_time: true },
    size: h264::size,
    codec_string: h264::codec_string,
};

pub(super) const HEVC: Video = Video {
    is_universal: false,
    bitstream: Bitstream::Units(Syntax::H265),
    flv: Flv { config: b"\x90hvc1", frame: b"\x81hvc1", has_composition_time: true },
    size: |config, _| h265::size(config),
    codec_string: h265::codec_string,
};

pub(super) const AV1: Video = Video {
    is_universal: false,
    bitstream: Bitstream::Whole(&WholeFrames {
        is_keyframe: av1::is_keyframe,
        config: av1::config,
        is_complete: |config| av1::size(config).is_some(),
        sample: av1::without_delimiter,
        // A sync sample must have the sequence header (AV1-ISOBMFF, 2.4).
        sync_header: av1::config_obus,
        sample_entry: |_, keyframe| av1_entry(keyframe),
    }),
    flv: Flv { config: b"\x90av01", frame: b"\x81av01", has_composition_time: false },
    size: |config, _| av1::size(config),
    codec_string: av1::codec_string,
};

pub(super) const VP9: Video = Video {
    is_universal: false,
    bitstream: Bitstream::Whole(&WholeFrames {
        is_keyframe: vp9::is_keyframe,
        config: vp9::config,
        is_complete: |_| false,
        sample: |frame| frame,
        sync_header: |_| &[],
        sample_entry: vp9_entry,
    }),
    // Its record starts with a version and flags.
    flv: Flv { config: b"\x90vp09\x01\0\0\0", frame: b"\x81vp09", has_composition_time: false },
    size: |_, keyframe| vp9::size(keyframe),
    codec_string: vp9::codec_string,
};

fn av1_entry(keyframe: &[u8]) -> Option<Entry> {
    let (av1c, size) = av1::describe(keyframe)?;
    Some(Av01 { visual: visual(size)?, av1c, ..Av01::default() }.into())
}

/// Only the encoder's `config` has the transfer function, which HDR needs.
fn vp9_entry(config: &[u8], keyframe: &[u8]) -> Option<Entry> {
    let (mut vpcc, size) = vp9::describe(keyframe)?;
    if let [_, _, _, primaries @ 1..=u8::MAX, transfer @ 1..=u8::MAX, _, 0, 0] = *config {
        vpcc.color_primaries = primaries;
        vpcc.transfer_characteristics = transfer;
    }
    Some(Vp09 { visual: visual(size)?, vpcc, ..Vp09::default() }.into())
}

/// What the sample entries of all video have in common.
pub(crate) fn visual((width, height): Size) -> Option<Visual> {
    let width = width.try_into().ok()?;
    let height = height.try_into().ok()?;
    Some(Visual { data_reference_index: 1, width, height, ..Visual::default() })
}
