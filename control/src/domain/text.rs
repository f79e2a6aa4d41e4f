//! Names and titles that are shown to other people.

/// Control characters, line separators, and the bidirectional embeddings, overrides and isolates of UAX #9, which reorder the surrounding text.
pub fn is_forbidden(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Spaces, Unicode's default ignorable code points, and the blank Braille pattern. Emoji and several scripts need some of them between letters.
pub fn is_invisible(c: char) -> bool {
    c.is_whitespace()
        || matches!(c,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}'
            | '\u{200b}'..='\u{200f}' | '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}'
            | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fff8}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}'
            | '\u{e0000}'..='\u{e0fff}')
}

/// Trims a name. `None` if it is too long, invisible, or contains a forbidden character.
pub fn name(text: &str, chars_max: usize) -> Option<String> {
    let text = text.trim();
    let valid = text.chars().count() <= chars_max && !text.chars().all(is_invisible) && !text.contains(is_forbidden);
    valid.then(|| text.to_owned())
}

const EXCERPT_CHARS_MAX: usize = 400;

/// Another server's message as one short line, for a log or a report.
pub fn excerpt(text: &str) -> String {
    text.chars().take(EXCERPT_CHARS_MAX).map(|c| if is_forbidden(c) { ' ' } else { c }).collect()
}
