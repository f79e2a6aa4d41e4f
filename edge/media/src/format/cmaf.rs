//! Writes and reads fragmented MP4 (ISO/IEC 14496-12), and converts it to MPEG-TS.
//!
//! Players see at most one audio and one video track. Any other audio is embedded in boxes that they skip, and a [`Selection`] extracts it.

mod elng;
mod embedded;
mod emsg;
mod excerpt;
mod fragment;
mod init;
mod remux;
mod selection;
mod track;

pub use elng::extended_language;
pub use embedded::{EmbeddedAudio, embedded_audio};
pub(crate) use embedded::{copy_embedded, embed};
pub(crate) use emsg::with_cues;
pub use emsg::{TimedCue, cues};
pub use excerpt::{Excerpt, Outline, Picture, Timing, nearest_ms};
pub(crate) use fragment::{Sample, fragment, read};
pub use fragment::{SampleInfo, samples};
pub use init::Init;
pub use remux::{frames, to_mpegts, with_video};
pub use selection::Selection;
pub use track::{Format, InitTrack};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("invalid MP4 box: {0}")]
    Box(#[from] mp4_atom::Error),
    #[error("invalid fragmented MP4: {0}")]
    Invalid(&'static str),
}

/// Takes one box from the front of `data`, and returns its type and body.
fn take_box<'a>(data: &mut &'a [u8]) -> Result<(mp4_atom::FourCC, &'a [u8]), Error> {
    let header: mp4_atom::Header = mp4_atom::Decode::decode(data)?;
    let body = data.split_off(..header.size.unwrap_or(data.len())).ok_or(Error::Invalid("truncated box"))?;
    Ok((header.kind, body))
}
