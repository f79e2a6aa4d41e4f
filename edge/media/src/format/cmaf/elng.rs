//! The extended language box (ISO/IEC 14496-12, 8.4.6), which `mp4_atom` lacks. The media header has no room for a region or script.

use super::{Error, take_box};
use crate::Language;
use mp4_atom::{Atom as _, Encode as _, FourCC, Hdlr, Header, Mdia, Moov, Trak};

const KIND: FourCC = FourCC::new(b"elng");
const VERSION_AND_FLAGS: &[u8] = &[0; 4];

/// The box for a track. Empty if its media header says the same.
pub fn extended_language(language: Option<Language>) -> Vec<u8> {
    let Some(language) = language.filter(|own| Language::parse(own.iso639_2()) != language) else { return Vec::new() };
    let content = [&b"elng"[..], VERSION_AND_FLAGS, language.as_str().as_bytes(), &[0]].concat();
    [&u32::try_from(4 + content.len()).unwrap_or_default().to_be_bytes()[..], &content].concat()
}

/// `languages` has an item for each track.
pub(super) fn encode(moov: &Moov, mut languages: impl Iterator<Item = Option<Language>>) -> Result<Vec<u8>, Error> {
    let mut data = Vec::new();
    moov.encode(&mut data)?;
    rewrite(&data, &[Moov::KIND, Trak::KIND, Mdia::KIND], &mut |kind, _| {
        Some(if kind == Hdlr::KIND { extended_language(languages.next().flatten()) } else { Vec::new() })
    })
}

/// Decodes the body of a `moov` box, and the extended language of its audio track.
pub(super) fn decode(body: &[u8]) -> Result<(Moov, Option<Language>), Error> {
    let mut language = None;
    // The library would log a warning for each.
    let known = rewrite(body, &[Trak::KIND, Mdia::KIND], &mut |kind, body| {
        if kind == KIND {
            language =
                Language::parse(str::from_utf8(body.strip_prefix(VERSION_AND_FLAGS)?).ok()?.trim_end_matches('\0'));
        }
        (kind != KIND).then(Vec::new)
    })?;
    Ok((Moov::decode_body(&mut &*known)?, language))
}

/// Copies boxes. For each one within `path`, `edit` returns the bytes to insert after it, or `None` to remove it.
fn rewrite(
    mut data: &[u8],
    path: &[FourCC],
    edit: &mut impl FnMut(FourCC, &[u8]) -> Option<Vec<u8>>,
) -> Result<Vec<u8>, Error> {
    let mut out = Vec::new();
    while !data.is_empty() {
        let (kind, body) = take_box(&mut data)?;
        let Some(inserted) = (if path.is_empty() { edit(kind, body) } else { Some(Vec::new()) }) else { continue };
        let body = path.strip_prefix(&[kind]).map_or_else(|| Ok(body.to_vec()), |rest| rewrite(body, rest, edit))?;
        Header { kind, size: Some(body.len()) }.encode(&mut out)?;
        out.extend(body.into_iter().chain(inserted));
    }
    Ok(out)
}
