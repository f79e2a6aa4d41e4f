//! Splits the text of RTSP, SDP and playlists into lines, fields and numbers. It is lenient, because few servers follow the grammar.

use std::str::FromStr;

/// Trimmed lines that are not empty. None contains a control character other than a tab, so they can be quoted in a
/// request.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| letter.is_control() && letter != '\t').map(str::trim).filter(|line| !line.is_empty())
}

/// The digits at the start.
pub(crate) fn number<T: FromStr>(text: &str) -> Option<T> {
    text.trim_start().split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// Splits at separators outside quotes.
pub(crate) fn split<'a>(text: &'a str, separators: &'static str) -> impl Iterator<Item = &'a str> {
    let mut is_quoted = false;
    let mut previous = ' ';
    let separates = move |letter| {
        is_quoted ^= letter == '"' && previous != '\\';
        previous = letter;
        !is_quoted && separators.contains(letter)
    };
    text.split(separates)
}

/// `name=value` pairs without their quotes. A lone word has an empty value.
pub(crate) fn fields<'a>(text: &'a str, separators: &'static str) -> impl Iterator<Item = (&'a str, &'a str)> {
    split(text, separators).map(|field| field.split_once('=').unwrap_or((field, ""))).map(|(name, value)| {
        let value = value.trim();
        (name.trim(), value.strip_prefix('"').and_then(|value| value.strip_suffix('"')).unwrap_or(value))
    })
}

pub(crate) fn field<'a>(text: &'a str, separators: &'static str, name: &str) -> Option<&'a str> {
    fields(text, separators).find(|field| field.0.eq_ignore_ascii_case(name)).map(|field| field.1)
}

pub(crate) fn hex(text: &str) -> Option<Vec<u8>> {
    data_encoding::HEXLOWER_PERMISSIVE.decode(text.get(..text.len() & !1)?.as_bytes()).ok()
}

/// With or without padding.
pub(crate) fn base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim().trim_end_matches('=');
    data_encoding::BASE64_MIME_PERMISSIVE
        .decode([text, &"=".repeat(text.len().wrapping_neg() % 4)].concat().as_bytes())
        .ok()
}

pub(crate) fn find(data: &[u8], wanted: &[u8]) -> Option<usize> {
    data.windows(wanted.len()).position(|bytes| bytes == wanted)
}
