//! Stores audio beside a file's own tracks, in `uuid` boxes at the top level. Readers that do not know them, such as
//! Keystone 0.3, see an ordinary file.
//!
//! A box holds the index of an audio track, followed by one of these:
//!
//! | In | Content | For |
//! |---|---|---|
//! | an initialization section | an initialization section | a further track |
//! | a segment | a fragment | a further track |
//! | a segment | both | deferred audio of any track: it has started or changed, and will be declared at the next keyframe |

use super::{Error, Init, Sample, fragment, take_box};
use crate::PerTrack;
use bytes::Bytes;
use mp4_atom::{Atom as _, Encode as _, FourCC, Ftyp, Header};
use std::borrow::Cow;

const KIND: FourCC = FourCC::new(b"uuid");
const UUID: &[u8] = &0x8d3f_6a52_c1e4_4b07_9a5e_27d0_b6f8_413c_u128.to_be_bytes();

/// One fragment of one audio track.
#[derive(Debug)]
pub struct EmbeddedAudio<'a> {
    pub index: u8,
    /// The segment's initialization section declares another format for the track, or none.
    pub is_deferred: bool,
    pub init: Cow<'a, Init>,
    pub data: Bytes,
}

/// The embedded audio of a segment, in the order in which it is stored.
pub fn embedded_audio<'a>(init: &'a Init, data: &'a Bytes) -> impl Iterator<Item = Result<EmbeddedAudio<'a>, Error>> {
    boxes(data).map(|(index, mut data)| {
        let mut rest = &*data;
        let is_deferred = take_box(&mut rest)?.0 == Ftyp::KIND;
        let init = if is_deferred {
            take_box(&mut rest)?;
            let len = data.len() - rest.len();
            Cow::Owned(Init::parse_audio(data.split_to(len))?)
        } else {
            Cow::Borrowed(init.further_audio.get(&index).ok_or(Error::Invalid("unknown track"))?)
        };
        Ok(EmbeddedAudio { index, is_deferred, init, data })
    })
}

/// Appends samples of one format. They are deferred unless it is `declared`.
pub(crate) fn embed(out: &mut Vec<u8>, index: u8, declared: Option<&Init>, audio: Vec<Sample>) -> Result<(), Error> {
    let samples = PerTrack { audio, video: Vec::new() };
    let Some(first) = samples.audio.first() else { return Ok(()) };
    if let Some(init) = declared {
        return write_box(out, index, &fragment(init, 0, &samples, &[])?);
    }
    let init = Init::new(PerTrack { audio: Some(&first.format), video: None }, [])?;
    write_box(out, index, &[init.data.clone(), fragment(&init, 0, &samples, &[])?].concat())
}

/// The boxes of a part, for the same part of a rendition.
pub(crate) fn copy_embedded(data: &Bytes) -> Result<Vec<u8>, Error> {
    let mut out = Vec::new();
    boxes(data).try_for_each(|(index, content)| write_box(&mut out, index, &content)).map(|()| out)
}

pub(super) fn write_box(out: &mut Vec<u8>, index: u8, content: &[u8]) -> Result<(), Error> {
    Header { kind: KIND, size: Some(UUID.len() + 1 + content.len()) }.encode(out)?;
    [UUID, &[index], content].into_iter().for_each(|bytes| out.extend_from_slice(bytes));
    Ok(())
}

/// The index and content of each box.
pub(super) fn boxes(data: &Bytes) -> impl Iterator<Item = (u8, Bytes)> {
    let mut rest = &**data;
    std::iter::from_fn(move || take_box(&mut rest).ok()).filter(|(kind, _)| *kind == KIND).filter_map(|(_, body)| {
        let (index, content) = body.strip_prefix(UUID)?.split_first()?;
        Some((*index, data.slice_ref(content)))
    })
}
