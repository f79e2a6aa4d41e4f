//! Reads an uploaded caption file, in the encoding that its editor chose.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use proto::{
    CaptionLanguage,
    api::Caption,
    wire::subtitles::{self, Error, Fault},
};

pub const BYTES_MAX: usize = 2 * 1024 * 1024;
/// Edges read no response of over 4 MiB.
pub const JSON_BYTES_MAX: usize = 4_000_000;
/// The languages that Windows-1252 covers. Any other code page would be misread without an error.
const WESTERN: &str = "af ca da de en es eu fi fo fr ga gd gl id is it lb ms nb nl nn no pt rm sv sw tl";

pub fn parse(bytes: &[u8], language: CaptionLanguage) -> Result<Vec<Caption>, Error> {
    let (text, _, is_damaged) = encoding(bytes, language).decode(bytes);
    if is_damaged {
        let line = text.lines().take_while(|line| !line.contains(char::REPLACEMENT_CHARACTER)).count() + 1;
        return Err(Error { line, fault: Fault::Encoding });
    }
    subtitles::parse(&text)
}

/// A byte order mark overrides this.
fn encoding(bytes: &[u8], language: CaptionLanguage) -> &'static Encoding {
    let is_western = language.0.is_none_or(|tag| WESTERN.split(' ').any(|code| code == tag.primary()));
    // Some pairs of Windows-1252, such as `ß“`, are valid UTF-8 by chance.
    let valid = bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).filter(|letter| !letter.is_ascii()).count();
    let invalid = bytes.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count();
    match bytes {
        [_, 0, ..] => UTF_16LE,
        [0, ..] => UTF_16BE,
        _ if is_western && invalid > valid => WINDOWS_1252,
        _ => UTF_8,
    }
}
