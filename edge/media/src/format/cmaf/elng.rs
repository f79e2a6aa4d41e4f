//! Reads and writes the extended language box (ISO/IEC 14496-12, 8.4.6).
//!
//! The media header has no room for a region or script. `mp4_atom` lacks this box, so it is inserted after that library
//! has encoded a `moov` box, and removed before it decodes one.

use super::{Error, take_box};
use crate::Language;
use mp4_atom::{Atom as _, Encode as _, FourCC, Hdlr, Header, Mdia, Moov, Trak};

const KIND: FourCC = FourCC::new(b"elng");
const VERSION_AND_FLAGS: &[u8] = &[0; 4];

/// The box for a track. Empty if its media header says the same.
pub fn extended_language(language: Option<Language>) -> Vec<u8> {
    let Some(language) = language else { return Vec::new() };
    if Language::parse(language.iso639_2()) == Some(language) {
        return Vec::new();
    }
    let content = [&b"elng"[..], VERSION_AND_FLAGS, language.as_str().as_bytes(), &[0]].concat();
    [&u32::try_from(4 + content.len()).unwrap_or_default().to_be_bytes()[..], &content].concat()
}

/// Encodes a `moov` box with extended languages. `languages` has an item for each track.
pub(super) fn encode(moov: &Moov, mut languages: impl Iterator<Item = Option<Language>>) -> Result<Vec<u8>, Error> {
    let mut data = Vec::new();
    moov.encode(&mut data)?;
    rewrite(&data, &[Moov::KIND, Trak::KIND, Mdia::KIND], &mut |kind, _| {
        if kind == Hdlr::KIND { Edit::InsertAfter(extended_language(languages.next().flatten())) } else { Edit::Keep }
    })
}

/// Decodes the body of a `moov` box, and the extended language of its audio track.
pub(super) fn decode(body: &[u8]) -> Result<(Moov, Option<Language>), Error> {
    let mut language = None;
    // The library would log a warning for each box that it does not know.
    let known = rewrite(body, &[Trak::KIND, Mdia::KIND], &mut |kind, body| {
        if kind != KIND {
            return Edit::Keep;
        }
        if let Some(tag) = body.strip_prefix(VERSION_AND_FLAGS)
            && let Ok(tag) = str::from_utf8(tag)
        {
            language = Language::parse(tag.trim_end_matches('\0'));
        }
        Edit::Remove
    })?;
    Ok((Moov::decode_body(&mut &*known)?, language))
}

/// What [`rewrite`] does with a box.
enum Edit {
    Keep,
    InsertAfter(Vec<u8>),
    Remove,
}

/// Copies boxes, and asks `edit` about each one within `path`.
fn rewrite(mut data: &[u8], path: &[FourCC], edit: &mut impl FnMut(FourCC, &[u8]) -> Edit) -> Result<Vec<u8>, Error> {
    let mut out = Vec::new();
    while !data.is_empty() {
        let (kind, body) = take_box(&mut data)?;
        let change = if path.is_empty() { edit(kind, body) } else { Edit::Keep };
        let inserted = match change {
            Edit::Keep => Vec::new(),
            Edit::InsertAfter(inserted) => inserted,
            Edit::Remove => continue,
        };
        let body = match path.strip_prefix(&[kind]) {
            Some(inner_path) => rewrite(body, inner_path, edit)?,
            None => body.to_vec(),
        };
        Header { kind, size: Some(body.len()) }.encode(&mut out)?;
        out.extend(body.into_iter().chain(inserted));
    }
    Ok(out)
}
