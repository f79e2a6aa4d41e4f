//! Reads `WebVTT` and `SubRip` files as editors save them. Only times and plain text are kept.

use crate::api::Caption;
use std::{iter, mem};

const ARROW: &str = "-->";
const TEXT_LEN_MAX: usize = 4_096;
/// A caption every second for 30 hours. It limits the memory that a file of tiny ones takes.
pub const CAPTIONS_MAX: usize = 110_000;
/// Other text in angle brackets is not markup, and stays.
const TAGS: [&str; 11] = ["b", "i", "u", "s", "c", "v", "font", "span", "lang", "ruby", "rt"];
/// `YouTube` shows a finished line for this long, before it scrolls up.
const ECHO_MS_MAX: u64 = 10;
const MARKUP_LEN_MAX: usize = 200;
const ENTITIES: [(&str, char); 8] = [
    ("amp", '&'),
    ("lt", '<'),
    ("gt", '>'),
    ("quot", '"'),
    ("apos", '\''),
    ("nbsp", '\u{a0}'),
    ("lrm", '\u{200e}'),
    ("rlm", '\u{200f}'),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {fault}")]
pub struct Error {
    pub line: usize,
    pub fault: Fault,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("expected the times of a WebVTT or SubRip caption, such as 00:01:02.500 --> 00:01:04.000")]
    Timing,
    #[error("the caption ends before it starts")]
    Reversed,
    #[error("the caption is longer than {TEXT_LEN_MAX} bytes")]
    TooLong,
    #[error("the file has more than {CAPTIONS_MAX} captions")]
    TooMany,
    #[error("a character is damaged or not text; save the file as UTF-8")]
    Encoding,
}

#[derive(Debug, Clone, Copy)]
struct Line<'a> {
    number: usize,
    /// Trimmed.
    text: &'a str,
    is_timing: bool,
    /// It follows a blank line.
    starts_block: bool,
}

/// What `,1000` means in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fractions {
    /// A second: speech tools round up without carrying.
    Milliseconds,
    /// A tenth, because other times have four digits too.
    Decimal,
}

/// The captions in order of their start. Only a `WebVTT` file may have none.
///
/// Nothing is kept per line, because a file can have millions.
pub fn parse(text: &str) -> Result<Vec<Caption>, Error> {
    let text = text.trim_end_matches(['\0', '\u{1a}']).replace("\r\r\n", "\n").replace("\r\n", "\n");
    if let Some(line) = lines(&text).find(|line| line.text.contains(|it: char| it.is_control() && it != '\t')) {
        return Err(Error { line: line.number, fault: Fault::Encoding });
    }
    let is_webvtt = keyword(lines(&text).next().ok_or(Error { line: 1, fault: Fault::Timing })?) == "WEBVTT";
    let fractions = fractions(&text);
    let mut lines = blocks(&text, is_webvtt).peekable();
    let mut captions = Vec::new();
    while let Some(first) = lines.next() {
        let mut block = iter::from_fn(|| lines.next_if(|line| !line.starts_block));
        let timing = if is_webvtt && matches!(keyword(first), "WEBVTT" | "NOTE" | "STYLE" | "REGION") {
            block.find(|line| line.is_timing)
        } else {
            Some(first_timing(first, &mut block)?)
        };
        read_block(timing, block, fractions, &mut captions)?;
    }
    captions.sort_by_key(|caption| caption.start_ms);
    remove_echoes(&mut captions);
    Ok(captions)
}

/// The lines that are not blank.
fn lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    let mut follows_timing = false;
    let mut follows_blank = true;
    (1..).zip(text.split(['\n', '\r'])).filter_map(move |(number, line)| {
        // YouTube starts captions with a line that has only a space.
        if follows_timing && line == " " {
            return None;
        }
        let text = line.trim_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}');
        follows_timing = !text.is_empty() && is_timing(text);
        let starts_block = mem::replace(&mut follows_blank, text.is_empty());
        (!text.is_empty()).then_some(Line { number, text, is_timing: follows_timing, starts_block })
    })
}

/// Like [`lines`], but in `SubRip` a blank line ends a caption only if another caption follows.
///
/// A caption with damaged times counts too, so that it is reported.
fn blocks(text: &str, is_webvtt: bool) -> impl Iterator<Item = Line<'_>> {
    let mut lines = lines(text).peekable();
    let mut follows_timing = false;
    iter::from_fn(move || {
        let mut line = lines.next()?;
        let is_first_text = mem::replace(&mut follows_timing, line.is_timing);
        if is_webvtt || !line.starts_block || resembles_timing(line) {
            return Some(line);
        }
        let is_counter = is_number(line.text);
        match lines.peek_mut() {
            Some(next) if resembles_timing(*next) && (is_counter || !next.starts_block) => next.starts_block = false,
            next => line.starts_block = is_counter && !is_first_text && next.is_none_or(|next| !next.starts_block),
        }
        Some(line)
    })
}

fn resembles_timing(line: Line<'_>) -> bool {
    let is_time = |word: &str| {
        word.starts_with(char::is_numeric)
            && word.contains(':')
            && word.bytes().filter(u8::is_ascii_digit).count() > "0000".len()
    };
    line.is_timing || is_time(keyword(line)) || (line.text.contains(ARROW) && line.text.contains(':'))
}

/// The automatic captions of `YouTube` scroll: each line comes again in a very short caption, and then above the next line.
fn remove_echoes(captions: &mut Vec<Caption>) {
    let mut follows_echo = false;
    captions.dedup_by(|caption, previous| {
        let last_line = previous.text.lines().next_back();
        let is_adjacent = caption.start_ms.abs_diff(previous.end_ms) <= ECHO_MS_MAX;
        let is_brief = caption.end_ms.abs_diff(caption.start_ms) <= ECHO_MS_MAX;
        let is_echo = last_line == Some(&caption.text) && (is_brief || (follows_echo && is_adjacent));
        if is_echo && is_adjacent {
            previous.end_ms = caption.end_ms;
        } else if let Some((first, rest)) = caption.text.split_once('\n')
            && follows_echo
            && last_line == Some(first)
        {
            caption.text = rest.to_owned();
        }
        follows_echo = is_echo;
        is_echo
    });
}

fn keyword(line: Line<'_>) -> &str {
    line.text.split_whitespace().next().unwrap_or_default()
}

/// One line before the times is the caption's identifier.
fn first_timing<'a>(first: Line<'a>, rest: &mut impl Iterator<Item = Line<'a>>) -> Result<Line<'a>, Error> {
    if first.is_timing {
        return Ok(first);
    }
    match rest.next() {
        Some(second) if second.is_timing => Ok(second),
        Some(second) if is_number(first.text) => Err(Error { line: second.number, fault: Fault::Timing }),
        Some(_) | None => Err(Error { line: first.number, fault: Fault::Timing }),
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a line is meant as times, even if they are mistyped.
fn is_timing(line: &str) -> bool {
    line.split_once("->").is_some_and(|(start, _)| {
        start.contains(':')
            && (line.contains(ARROW) || start.contains([',', '.']))
            && start.chars().all(|letter| letter.is_ascii_digit() || ":,.- \t".contains(letter))
    })
}

/// Reads the `rest` of a block after its first times. It has several captions if the blank lines between them are missing.
fn read_block<'a>(
    mut next: Option<Line<'a>>,
    mut rest: impl Iterator<Item = Line<'a>>,
    fractions: Fractions,
    captions: &mut Vec<Caption>,
) -> Result<(), Error> {
    while let Some(timing) = next.take() {
        let error = |fault| Error { line: timing.number, fault };
        let (start_ms, end_ms) = times(timing.text, fractions).ok_or(error(Fault::Timing))?;
        let mut marked = String::new();
        for line in rest.by_ref() {
            if line.is_timing {
                next = Some(line);
                break;
            }
            marked.push('\n');
            marked.push_str(line.text);
        }
        let text = match marked.rsplit_once('\n') {
            // The last line is the identifier of the next caption.
            Some((before, last)) if next.is_some() && is_number(last) => plain(before),
            Some(_) | None => plain(&marked),
        };
        if end_ms < start_ms {
            return Err(error(Fault::Reversed));
        }
        if text.len() > TEXT_LEN_MAX {
            return Err(error(Fault::TooLong));
        }
        if !text.is_empty() && start_ms < end_ms {
            captions.push(Caption { start_ms, end_ms, text });
        }
        if captions.len() > CAPTIONS_MAX {
            return Err(error(Fault::TooMany));
        }
    }
    Ok(())
}

fn fractions(text: &str) -> Fractions {
    let timings = lines(text).filter(|line| line.is_timing);
    let mut digits = timings
        .flat_map(|line| line.text.split([',', '.']).skip(1))
        .filter_map(|rest| rest.split([' ', '\t', '-']).next());
    if digits.any(|digits| digits.len() == 4 && is_number(digits) && digits != "1000") {
        Fractions::Decimal
    } else {
        Fractions::Milliseconds
    }
}

fn times(line: &str, fractions: Fractions) -> Option<(u64, u64)> {
    let (start, rest) = line.split_once(ARROW)?;
    let end = rest.split_whitespace().next()?;
    Some((millis(start.trim(), fractions)?, millis(end, fractions)?))
}

fn millis(time: &str, fractions: Fractions) -> Option<u64> {
    let number = |text: &str| if is_number(text) { text.parse::<u16>().ok().map(u64::from) } else { None };
    let (clock, fraction) = time.split_once([',', '.']).unwrap_or((time, "0"));
    let mut fields = clock.rsplitn(3, ':').map(number);
    // 60 comes from rounding up. More is a typo, except for minutes without hours.
    let seconds = fields.next()?.filter(|seconds| *seconds <= 60)?;
    let minutes = fields.next()??;
    let hours = match fields.next() {
        None => 0,
        Some(hours) if minutes <= 60 => hours?,
        Some(_) => return None,
    };
    let ms = match (fraction, fractions) {
        ("1000", Fractions::Milliseconds) => 1_000,
        _ if is_number(fraction) => number(&format!("{fraction:0<3.3}"))?,
        _ => return None,
    };
    let terms = [(hours, 3_600_000), (minutes, 60_000), (seconds, 1_000), (ms, 1)];
    Some(terms.into_iter().map(|(count, unit)| count.saturating_mul(unit)).sum())
}

fn plain(mut text: &str) -> String {
    let mut out = String::new();
    while let Some(letter) = text.chars().next() {
        let len = match markup(text) {
            Some((replacement, len)) => {
                out.push_str(&replacement);
                len
            }
            None => {
                out.push(letter);
                letter.len_utf8()
            }
        };
        text = text.split_at(len).1;
    }
    let lines = out.lines().map(str::trim).filter(|line| !line.is_empty());
    lines.flat_map(|line| ["\n", line]).skip(1).collect()
}

/// What replaces the tag or character reference at the start of `text`, and its length.
fn markup(text: &str) -> Option<(String, usize)> {
    let close = match text.as_bytes() {
        [b'<', ..] => b'>',
        [b'&', ..] => b';',
        [b'{', b'\\', ..] => b'}',
        _ => return None,
    };
    let end = text.bytes().take(MARKUP_LEN_MAX).position(|byte| byte == close)?;
    let content = text.get(1..end)?;
    let replacement = match close {
        b'>' => tag(content)?,
        b';' => character(content)?.into(),
        _ => String::new(),
    };
    Some((replacement, end.saturating_add(1)))
}

fn tag(content: &str) -> Option<String> {
    let name = content.trim_start_matches('/').split([' ', '.', '/']).next()?.to_ascii_lowercase();
    match (name.as_str(), content.split_once(' ')) {
        ("br", _) => Some("\n".into()),
        ("v", Some((_, speaker))) => Some(format!("{}: ", plain(speaker))),
        (name, _) => (TAGS.contains(&name) || millis(content, Fractions::Decimal).is_some()).then(String::new),
    }
}

fn character(name: &str) -> Option<char> {
    let Some(number) = name.strip_prefix('#') else {
        return ENTITIES.into_iter().find(|(known, _)| *known == name).map(|(_, letter)| letter);
    };
    let code = match number.strip_prefix(['x', 'X']) {
        Some(hex) => u32::from_str_radix(hex, 16),
        None => number.parse(),
    };
    char::from_u32(code.ok()?).filter(|letter| !letter.is_control())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SUBRIP: &str =
        "1\n00:00:01,500 --> 00:00:03,000\nAnn: Q&A\n1 < 2 --> <script>\n\n2\n01:00:00,000 --> 01:00:02,000\n42\n";

    #[test]
    fn every_spelling_gives_the_same_captions() {
        let expected = [(1_500, 3_000, "Ann: Q&A\n1 < 2 --> <script>"), (3_600_000, 3_602_000, "42")]
            .map(|(start_ms, end_ms, text)| Caption { start_ms, end_ms, text: text.into() });
        for text in [
            SUBRIP,
            &format!("\u{feff}\n{}\u{1a}", SUBRIP.replace('\n', " \r\n")),
            &SUBRIP.replace('\n', "\r"),
            &SUBRIP.replace("\n\n", "\n"),
            &SUBRIP.replace("Q&A\n", "Q&A\n\n"),
            &SUBRIP.replace('\n', "\n\n"),
            &SUBRIP.replace("03,000", "02,1000").replace("01:00:00", "00:59:60").replace("01:00:02", "00:60:02"),
            &SUBRIP.replace("00:00:01,500 --> 00:00:03,000", "0:0:1.5-->00:00:03 X1:40 X2:600"),
            &SUBRIP.replace("42", "{\\an8}<font color=\"#fff\"><I>42</I></font>"),
            "WEBVTT - Town hall\nKind: captions\n\nSTYLE\n::cue { color: red }\n\nNOTE checked\n\n\
             last\n01:00:00.000 --> 01:00:02.000 line:0\n<c.loud>4</c><01:00:01.000>&#x32;\n\n00:05.000 --> 00:06.000\n\n\
             00:01.500 --> 00:03.000\n<v.host Ann>Q&amp;A</v><br/>1 &lt; 2 --&gt; &lt;script&gt;",
        ] {
            assert_eq!(parse(text).unwrap(), expected, "{text}");
        }
        assert_eq!(parse("WEBVTT\n"), Ok(Vec::new()));
        let automatic = parse("WEBVTT\n\n00:01.000 --> 00:02.000\n \nafter a space\n").unwrap();
        assert_eq!(automatic[0].text, "after a space");
    }

    #[test]
    fn four_digits_throughout_are_a_fraction() {
        assert_eq!(
            parse("00:05,1000 --> 75:06,2500\na").unwrap(),
            [Caption { start_ms: 5_100, end_ms: 4_506_250, text: "a".into() }]
        );
    }

    #[test]
    fn a_scrolling_line_is_kept_as_often_as_it_is_said() {
        let cues = "00:01.000 --> 00:01.990\n \nwell<00:01.500><c> then</c>\n\n00:01.990 --> 00:02.000\nwell then\n \n\n\
                    00:02.000 --> 00:02.990\nwell then\nno\n\n00:02.990 --> 00:03.000\nno\n \n\n\
                    00:03.000 --> 00:04.000\nno\nno\n\n00:04.000 --> 00:05.000\nno\nthanks\n";
        let expected = [(1_000, "well then"), (2_000, "no"), (3_000, "no"), (4_000, "no\nthanks")]
            .map(|(start_ms, text)| Caption { start_ms, end_ms: start_ms + 1_000, text: text.into() });
        assert_eq!(parse(&format!("WEBVTT\n\n{cues}")).unwrap(), expected);
        assert_eq!(parse(&cues.replace("\n \n", "\n\n")).unwrap(), expected);
    }

    #[test]
    fn a_fault_names_its_line() {
        for (right, wrong, line, fault) in [
            (SUBRIP, " \n", 1, Fault::Timing),
            (SUBRIP, "[Script Info]\nTitle: x", 1, Fault::Timing),
            ("000 --> 01", "000 -> 01", 7, Fault::Timing),
            ("01:00:00", "01:0O:00", 7, Fault::Timing),
            ("01:00:02", "01:00:62", 7, Fault::Timing),
            ("01:00:02", "00:00:02", 7, Fault::Reversed),
            ("2\n01:00:00,000 -->", "01:00:00,000 to", 6, Fault::Timing),
            ("01:00:00,000 --> 01:00:02,000\n", "", 7, Fault::Timing),
            ("42\n", "42\n\n3\n", 10, Fault::Timing),
            (SUBRIP, "WEBVTT\n\n00:01.000 --> 00:02.000\nQ&A\n\nmore", 6, Fault::Timing),
            ("42", &"4".repeat(5_000), 7, Fault::TooLong),
            ("42", "4\u{0}2", 8, Fault::Encoding),
        ] {
            assert_eq!(parse(&SUBRIP.replace(right, wrong)), Err(Error { line, fault }), "{wrong}");
        }
    }
}
