//! Reads an uploaded caption file, in the encoding that its editor chose.

use proto::{
    CaptionLanguage,
    api::Caption,
    wire::{subtitles, text},
};

pub const BYTES_MAX: usize = 2 * 1024 * 1024;
/// Edges read no response of over 4 MiB.
pub const JSON_BYTES_MAX: usize = 4_000_000;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Text(#[from] text::Error),
    #[error(transparent)]
    Format(#[from] subtitles::Error),
}

pub fn parse(bytes: &[u8], language: CaptionLanguage) -> Result<Vec<Caption>, Error> {
    Ok(subtitles::parse(&text::decode_in(bytes, language.0)?)?)
}
