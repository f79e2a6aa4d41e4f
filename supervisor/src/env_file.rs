//! Files of `NAME=value` lines, as shells, Docker Compose, systemd and Windows editors write them (docs/config.md).

use std::{io::Read as _, path::Path};

/// Largest file that is read, in bytes.
const SIZE_MAX: u64 = 1 << 20;
/// What a shell would expand. A `$` in any other form is literal, as passwords need.
const EXPANSIONS: [&str; 4] = ["${", "$(", "$HOME", "$PWD"];
/// No setting has a shorter name.
const NAME_LEN_MIN: usize = 7;
const BOM: char = '\u{feff}';

/// One assignment.
#[derive(Clone)]
pub struct Entry {
    /// Counted from 1.
    pub line: usize,
    pub name: String,
    pub value: String,
}

// The value may be a secret.
proto::debug_fields!(Entry { line, name });

/// Why a line cannot be read. The messages never quote it, because it may hold a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LineError {
    #[error("expected NAME=value, with only letters, digits and _ in the name")]
    NotAnAssignment,
    #[error("the closing quote is missing")]
    UnclosedQuote,
    #[error("a second setting follows on this line; put each on its own line, or quote the value")]
    SecondAssignment,
    #[error("text follows the closing quote; put a value that contains double quotes in single quotes")]
    TextAfterQuote,
    #[error("the value starts with a typographic quote; use \" or '")]
    TypographicQuote,
    #[error("# could start a value or a comment; quote a value, or put a space after the # of a comment")]
    AmbiguousHash,
    #[error("variables and commands are not expanded; write the value out, or put it in single quotes to keep the $")]
    Expansion,
    #[error("the text is not UTF-8; save the file as UTF-8")]
    Encoding,
}

/// The contents of a file.
#[derive(Debug, Default)]
pub struct EnvFile {
    /// In the file's order. The last entry of a name takes precedence.
    pub entries: Vec<Entry>,
    /// Lines that were skipped, counted from 1.
    pub errors: Vec<(usize, LineError)>,
}

impl EnvFile {
    /// Reads a file or a pipe.
    ///
    /// # Errors
    /// It cannot be read or is too large. The message names it.
    pub fn read(path: &Path) -> std::io::Result<Self> {
        let mut bytes = Vec::new();
        std::fs::File::open(path)
            .and_then(|file| file.take(SIZE_MAX + 1).read_to_end(&mut bytes))
            .and_then(|size| match u64::try_from(size) {
                Ok(..=SIZE_MAX) => Ok(()),
                Ok(_) | Err(_) => Err(std::io::Error::other("a settings file has at most 1 MiB")),
            })
            .map_err(|error| std::io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        Ok(Self::parse(&bytes))
    }

    /// Parses UTF-8, or UTF-16 with a byte order mark.
    pub fn parse(bytes: &[u8]) -> Self {
        let text = decode(bytes).replace("\r\n", "\n").replace('\r', "\n");
        let mut file = Self::default();
        let mut rest = text.as_str();
        let mut line = 1;
        while !rest.is_empty() {
            let (first, mut next) = split_line(rest);
            let content = first.trim_start_matches(is_blank);
            if !content.is_empty() && !content.starts_with(['#', ';']) {
                match assignment(rest) {
                    Ok((name, value, after)) => {
                        file.entries.push(Entry { line, name: name.to_owned(), value });
                        next = after;
                    }
                    Err(error) => file.errors.push((line, error)),
                }
            }
            line += rest.strip_suffix(next).unwrap_or(rest).matches('\n').count();
            rest = next;
        }
        file
    }

    /// One message per skipped line.
    pub fn error_messages(&self, path: &Path) -> Vec<String> {
        self.errors.iter().map(|(line, error)| format!("{}, line {line}: {error}", path.display())).collect()
    }
}

/// A value in single quotes, for this parser and for shells.
pub fn quoted(value: &str) -> String {
    format!("'{}'", value.replace('\'', "'\\''"))
}

fn decode(bytes: &[u8]) -> String {
    let unit = match bytes {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => return String::from_utf8_lossy(bytes).into_owned(),
    };
    String::from_utf16_lossy(&bytes.as_chunks::<2>().0.iter().copied().map(unit).collect::<Vec<_>>())
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

/// Concatenated files have a byte order mark at the start of a later line.
fn is_blank(letter: char) -> bool {
    letter == BOM || (letter.is_whitespace() && letter != '\n')
}

/// Parses the assignment at the start of `text` into its name, its value and the lines after it.
fn assignment(text: &str) -> Result<(&str, String, &str), LineError> {
    let is_garbled = |text: &str| text.contains(['\0', char::REPLACEMENT_CHARACTER]);
    let line = split_line(text).0;
    if is_garbled(line) {
        return Err(LineError::Encoding);
    }
    if !line.contains('=') {
        return Err(LineError::NotAnAssignment);
    }
    let (left, right) = text.split_once('=').ok_or(LineError::NotAnAssignment)?;
    let left = left.trim_matches(is_blank);
    let name = left.strip_prefix("export").filter(|name| name.starts_with(is_blank)).map_or(left, str::trim_start);
    let is_name = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if !is_name {
        return Err(LineError::NotAnAssignment);
    }
    let (value, rest) = value(right)?;
    if is_garbled(&value) { Err(LineError::Encoding) } else { Ok((name, value, rest)) }
}

/// Parses what follows `=` into the value and the lines after it.
fn value(text: &str) -> Result<(String, &str), LineError> {
    let start = text.trim_start_matches(is_blank);
    let (value, after) = if let Some(inside) = start.strip_prefix('\'') {
        single_quoted(inside)?
    } else if let Some(inside) = start.strip_prefix('"') {
        double_quoted(inside)?
    } else {
        let (line, rest) = split_line(text);
        return Ok((unquoted(line)?.to_owned(), rest));
    };
    if value.lines().skip(1).any(starts_with_setting) {
        return Err(LineError::UnclosedQuote);
    }
    let (tail, rest) = split_line(after);
    match tail.trim_start().chars().next() {
        None | Some('#') => Ok((value, rest)),
        Some(_) => Err(LineError::TextAfterQuote),
    }
}

fn unquoted(line: &str) -> Result<&str, LineError> {
    let comment = line.match_indices('#').map(|(at, _)| line.split_at(at)).find(|(value, _)| value.ends_with(is_blank));
    let (value, comment) = comment.unwrap_or((line, ""));
    let value = value.trim();
    // As in `SITE_COLOR = #0c6f66`.
    if value.is_empty() && comment.chars().nth(1).is_some_and(char::is_alphanumeric) {
        Err(LineError::AmbiguousHash)
    } else if value.starts_with(['“', '”', '„', '‘', '’']) {
        Err(LineError::TypographicQuote)
    } else if EXPANSIONS.iter().any(|expansion| value.contains(expansion)) {
        Err(LineError::Expansion)
    } else if value.split_whitespace().skip(1).any(starts_with_setting) {
        Err(LineError::SecondAssignment)
    } else {
        Ok(value)
    }
}

/// Whether text inside a value looks like another assignment. The padding of base64 and libpq's `host=db` do not.
fn starts_with_setting(text: &str) -> bool {
    let text = text.trim_start().trim_start_matches("export ");
    text.split_once('=').is_some_and(|(name, value)| {
        let is_name = name.len() >= NAME_LEN_MIN && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
        is_name && !value.trim_start_matches('=').is_empty()
    })
}

/// Everything is literal. A shell's `'\''` stands for a single quote.
fn single_quoted(mut text: &str) -> Result<(String, &str), LineError> {
    let mut value = String::new();
    loop {
        let (part, after) = text.split_once('\'').ok_or(LineError::UnclosedQuote)?;
        value.push_str(part);
        let Some(more) = after.strip_prefix("\\''") else { return Ok((value, after)) };
        value.push('\'');
        text = more;
    }
}

/// A backslash escapes the same characters as in a shell.
fn double_quoted(text: &str) -> Result<(String, &str), LineError> {
    let mut value = String::new();
    let mut letters = text.chars();
    loop {
        if EXPANSIONS.iter().any(|expansion| letters.as_str().starts_with(expansion)) {
            return Err(LineError::Expansion);
        }
        match letters.next().ok_or(LineError::UnclosedQuote)? {
            '"' => return Ok((value, letters.as_str())),
            '\\' if letters.as_str().starts_with(['"', '\\', '$', '`']) => value.extend(letters.next()),
            letter => value.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(bytes: impl AsRef<[u8]>) -> Vec<String> {
        let file = EnvFile::parse(bytes.as_ref());
        assert_eq!(file.errors, []);
        file.entries.iter().map(|entry| format!("{} {}={}", entry.line, entry.name, entry.value)).collect()
    }

    #[test]
    fn accepts_any_line_ending_and_byte_order_mark() {
        let text = "\u{feff}A=Zoë\r\n\r\n# note\rB=2\n\u{feff}C=3";
        let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
        for bytes in [text.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(entries(bytes), ["1 A=Zoë", "4 B=2", "5 C=3"]);
        }
        assert_eq!(entries(b"# caf\xe9\n; other\nA=1"), ["3 A=1"]);
    }

    #[test]
    fn reads_values_as_people_write_them() {
        for (line, value) in [
            ("export A=1", "1"),
            ("\texport \t A = two words \u{a0}", "two words"),
            ("A=", ""),
            ("A= # unset", ""),
            ("A=1 # it's a comment", "1"),
            ("A=#0c6f66", "#0c6f66"),
            ("A=#0c6f66\t#green", "#0c6f66"),
            ("A=postgres://u:pa$$w#rd@host/db?a=b", "postgres://u:pa$$w#rd@host/db?a=b"),
            ("A=Ada's", "Ada's"),
            ("A=host=db password=x", "host=db password=x"),
            (r#"A=[{"iss": "x"}]"#, r#"[{"iss": "x"}]"#),
            (r#"A=" a # b " # comment"#, " a # b "),
            (r#"A="\"x\" \\ \${y} \n""#, r#""x" \ ${y} \n"#),
            (r#"A = '"${x}" \'"#, r#""${x}" \"#),
        ] {
            assert_eq!(entries(line), [format!("1 A={value}")], "{line}");
        }
        assert_eq!(entries("exported=1"), ["1 exported=1"]);
    }

    #[test]
    fn quoted_values_span_lines_and_round_trip() {
        let value = "it's\n# \"two\" ${lines}";
        assert_eq!(entries(format!("A={}\nB=2", quoted(value))), [format!("1 A={value}"), "3 B=2".to_owned()]);
    }

    #[test]
    fn reports_a_bad_line_and_reads_the_others() {
        let cases: [(&[u8], _); 14] = [
            (b"A=Acme REGISTRATION=closed", LineError::SecondAssignment),
            (b"A", LineError::NotAnAssignment),
            (b"A: 1", LineError::NotAnAssignment),
            (b"=1", LineError::NotAnAssignment),
            (b"set A=1", LineError::NotAnAssignment),
            (b"A='x", LineError::UnclosedQuote),
            (b"A=\"x", LineError::TextAfterQuote),
            (br#"A="[{"iss": 1}]""#, LineError::TextAfterQuote),
            ("A=“x”".as_bytes(), LineError::TypographicQuote),
            (b"A = #0c6f66", LineError::AmbiguousHash),
            (b"A=$HOME/x", LineError::Expansion),
            (b"A=\"${B}\"", LineError::Expansion),
            (b"A=caf\xe9", LineError::Encoding),
            (b"A\0=\x001\0", LineError::Encoding),
        ];
        for (line, error) in cases {
            let file = EnvFile::parse(&[b"B=1\n", line, b"\nC=\"3\"\n"].concat());
            assert_eq!((file.errors, file.entries.len()), (vec![(2, error)], 2), "{}", line.escape_ascii());
        }
    }

    #[test]
    fn a_missing_quote_does_not_swallow_later_settings() {
        let file = EnvFile::parse(b"SITE_NAME=\"Acme\nREGISTRATION=closed\nSITE_COLOR=\"#112233\"\n");
        assert_eq!((file.errors, file.entries.len()), (vec![(1, LineError::UnclosedQuote)], 2));
        assert_eq!(entries("A='key\nABCDEFGHIJ==\n'"), ["1 A=key\nABCDEFGHIJ==\n"]);
    }

    #[test]
    fn unreadable_and_endless_files_are_named() {
        for (path, why) in [("/no/such.env", "No such file"), ("/dev/zero", "at most 1 MiB")] {
            let error = EnvFile::read(Path::new(path)).unwrap_err().to_string();
            assert!(error.starts_with(path) && error.contains(why), "{error}");
        }
    }
}
