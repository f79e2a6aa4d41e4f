//! Decodes an uploaded text file: a camera list, a caption file or a list of people.
//!
//! A file in a legacy code page does not say which, and a detector always has a guess, even for one word. So a guess counts only if the file
//! has enough words to support it, and the result is spelled like text.

mod spelling;
#[cfg(test)]
mod tests;

use crate::Language;
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{
    BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_874, WINDOWS_1250, WINDOWS_1251,
    WINDOWS_1252, WINDOWS_1253, WINDOWS_1254, WINDOWS_1255, WINDOWS_1256, WINDOWS_1257,
};
use std::collections::BTreeSet;

/// The languages that Windows-1252 covers.
const WESTERN: &str = "af ca da de en es eu fi fo fr ga gd gl id is it lb ms nb nl nn no pt rm sv sw tl";
/// What Windows uses elsewhere. The ISO and Macintosh code pages differ from these in too few letters to be sure of.
static CODE_PAGES: [&Encoding; 12] = [
    WINDOWS_874,
    WINDOWS_1250,
    WINDOWS_1251,
    WINDOWS_1253,
    WINDOWS_1254,
    WINDOWS_1255,
    WINDOWS_1256,
    WINDOWS_1257,
    GBK,
    BIG5,
    SHIFT_JIS,
    EUC_KR,
];
/// The detector reads this many different words that are not ASCII.
const SAMPLE_WORDS_MAX: usize = 1_000;
const WORD_BYTES_MAX: usize = 128;
/// With fewer, the detector is often wrong.
const SAMPLE_WORDS_MIN: usize = 20;
/// A long text has loanwords and typos.
const WORDS_PER_ODDITY: usize = 15;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("this is a workbook or a document; save it as plain text first (in Excel, as \"CSV UTF-8\")")]
    Document,
    #[error("line {line}: a character is damaged or in another encoding; correct it, and save the file as UTF-8")]
    Damaged { line: usize },
    #[error("line {line}: the encoding is uncertain; save the file as UTF-8 (in Excel, as \"CSV UTF-8\")")]
    Uncertain { line: usize },
    #[error("the encoding is uncertain; save the file as UTF-8 with a byte order mark (in Excel, as \"CSV UTF-8\")")]
    Unmarked,
}

/// The text of a file, with its line endings, and without a byte order mark or padding at its end.
pub fn decode(bytes: &[u8]) -> Result<String, Error> {
    decode_in(bytes, None)
}

/// Like [`decode`], for a file whose language may be known.
pub fn decode_in(bytes: &[u8], language: Option<Language>) -> Result<String, Error> {
    if matches!(bytes, [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..]) {
        return Err(Error::Document);
    }
    let unicode = match Encoding::for_bom(bytes) {
        Some((encoding, _)) => Some(encoding),
        None => unmarked_utf16(bytes),
    };
    let mut text = match (unicode, str::from_utf8(bytes)) {
        (Some(encoding), _) => decode_as(bytes, encoding)?,
        (None, Ok(text)) if !text.is_ascii() && spelling::is_utf8_by_chance(text) => {
            western(bytes, language).ok_or(Error::Unmarked)?
        }
        (None, Ok(text)) => text.to_owned(),
        (None, Err(_)) if has_utf8_line(bytes) => decode_as(bytes, UTF_8)?,
        (None, Err(error)) => match western(bytes, language).or_else(|| detected(bytes)) {
            Some(text) => text,
            None => return Err(Error::Uncertain { line: line_at(bytes, error.valid_up_to()) }),
        },
    };
    text.truncate(text.trim_end_matches(['\0', '\u{1a}']).len());
    // UTF-32 and ISO-2022 get this far.
    match text.find('\0').or_else(|| text.find("\u{1b}$")) {
        Some(at) => Err(Error::Damaged { line: line_at(text.as_bytes(), at) }),
        None => Ok(text),
    }
}

/// The first ASCII character shows the byte order.
fn unmarked_utf16(bytes: &[u8]) -> Option<&'static Encoding> {
    match bytes {
        [_, 0, ..] => Some(UTF_16LE),
        [0, ..] => Some(UTF_16BE),
        _ => None,
    }
}

fn decode_as(bytes: &[u8], encoding: &'static Encoding) -> Result<String, Error> {
    let (text, is_damaged) = encoding.decode_with_bom_removal(bytes);
    match text.find(char::REPLACEMENT_CHARACTER) {
        Some(at) if is_damaged => Err(Error::Damaged { line: line_at(text.as_bytes(), at) }),
        Some(_) | None => Ok(text.into_owned()),
    }
}

fn line_at(bytes: &[u8], offset: usize) -> usize {
    let ends = bytes.windows(2).take(offset).filter(|pair| matches!(pair, [b'\n' | b'\r', _]) && pair != b"\r\n");
    ends.count().saturating_add(1)
}

/// Whether a line is in UTF-8, so that no one code page reads the whole file.
fn has_utf8_line(bytes: &[u8]) -> bool {
    let mut lines = bytes.split(|byte| b"\r\n".contains(byte)).filter_map(|line| str::from_utf8(line).ok());
    lines.any(|line| spelling::has_utf8(line) && !spelling::is_utf8_by_chance(line))
}

/// The text in Windows-1252, if it reads as a Western language. Unlike the detector, spelling can tell that from one word.
fn western(bytes: &[u8], language: Option<Language>) -> Option<String> {
    let is_western = language.is_none_or(|tag| WESTERN.split(' ').any(|code| code == tag.primary()));
    if !is_western || bytes.utf8_chunks().any(|chunk| spelling::has_utf8(chunk.valid())) {
        return None;
    }
    let text = read(bytes, WINDOWS_1252)?;
    let words = sample(bytes);
    // A known language rules out the other Latin code pages, and may quote any name.
    let foreign_letters = if language.is_some() { 0 } else { spelling::foreign_letters(&text) };
    let oddities: usize =
        [spelling::oddities(&text), spelling::foreign_words(&text), foreign_letters].into_iter().sum();
    let is_sure = oddities == 0 || (oddities <= words.len() / WORDS_PER_ODDITY && guess(&words) == WINDOWS_1252);
    is_sure.then_some(text)
}

/// The text in the code page that the detector finds in both halves of the words.
fn detected(bytes: &[u8]) -> Option<String> {
    let words = sample(bytes);
    let encoding = guess(&words);
    let is_sure = words.len() >= SAMPLE_WORDS_MIN
        && CODE_PAGES.contains(&encoding)
        && (0..2).all(|half| guess(words.iter().skip(half).step_by(2)) == encoding);
    let text = read(bytes, encoding)?;
    if !is_sure || spelling::oddities(&text) > 0 {
        return None;
    }
    Some(text)
}

/// `None` if the code page does not assign one of the bytes.
fn read(bytes: &[u8], encoding: &'static Encoding) -> Option<String> {
    let text = encoding.decode_without_bom_handling_and_without_replacement(bytes)?;
    let is_unassigned = |letter| matches!(letter, '\u{80}'..='\u{9f}' | '\u{e000}'..='\u{f8ff}');
    if text.contains(is_unassigned) {
        return None;
    }
    Some(text.into_owned())
}

/// Different words, because a list that repeats one is no more evidence than the word.
fn sample(bytes: &[u8]) -> BTreeSet<&[u8]> {
    let mut words = BTreeSet::new();
    // No byte below `@` is the second half of a character.
    for word in bytes.split(|byte| *byte < b'@').filter(|word| !word.is_ascii() && word.len() <= WORD_BYTES_MAX) {
        if words.insert(word) && words.len() == SAMPLE_WORDS_MAX {
            break;
        }
    }
    words
}

fn guess<'a>(words: impl IntoIterator<Item = &'a &'a [u8]>) -> &'static Encoding {
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    for word in words {
        detector.feed(word, false);
        detector.feed(b" ", false);
    }
    detector.feed(b"", true);
    detector.guess(None, Utf8Detection::Deny)
}
