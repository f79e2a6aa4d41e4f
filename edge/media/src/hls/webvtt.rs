//! Writes captions as `WebVTT`. Times are in milliseconds.

use crate::cue::{Cue, CueKind};
use proto::{CaptionLanguage, api::Caption};
use std::ops::Range;

/// A subtitle segment is named like the media that it covers, followed by this.
pub const EXTENSION: &str = ".vtt";
pub const CONTENT_TYPE: &str = "text/vtt; charset=utf-8";
const HOUR_MS: u64 = 3_600_000;
const TICKS_PER_MS: u64 = 90;
const TICKS_PERIOD: u64 = 1 << 33;

/// The captions of one language, from cues and their times. Each ends when the next starts, at the latest.
pub fn captions<'a>(cues: impl Iterator<Item = (u64, &'a Cue)>, language: CaptionLanguage) -> Vec<Caption> {
    let mut all = Vec::<Caption>::new();
    for (start_ms, cue) in cues.filter(|(_, cue)| cue.kind == CueKind::Caption && cue.language == language.0) {
        if let Some(last) = all.last_mut() {
            last.end_ms = last.end_ms.min(start_ms);
        }
        let text = cue.text().unwrap_or_default().trim().to_owned();
        all.push(Caption { start_ms, end_ms: start_ms + u64::from(cue.duration_ms), text });
    }
    all.retain(|caption| caption.start_ms < caption.end_ms && !caption.text.is_empty());
    all
}

/// What a span shows of the captions.
pub fn clip(captions: &[Caption], span: Range<u64>) -> impl Iterator<Item = Caption> {
    captions.iter().filter_map(move |caption| {
        let start_ms = caption.start_ms.max(span.start);
        let end_ms = caption.end_ms.min(span.end);
        (start_ms < end_ms).then(|| Caption { start_ms, end_ms, text: caption.text.clone() })
    })
}

pub fn file(captions: impl IntoIterator<Item = Caption>) -> String {
    write("WEBVTT\n\n".into(), captions)
}

/// A subtitle segment, whose captions have the media's timestamps.
pub fn segment(start_ms: u64, captions: impl IntoIterator<Item = Caption>) -> String {
    // Players recognize a repeated caption by its exact times, so the mapping seldom changes.
    let origin = start_ms / HOUR_MS * HOUR_MS;
    let ticks = origin.wrapping_mul(TICKS_PER_MS) % TICKS_PERIOD;
    write(format!("WEBVTT\nX-TIMESTAMP-MAP=MPEGTS:{ticks},LOCAL:{}\n\n", timestamp(origin)), captions)
}

fn write(mut out: String, captions: impl IntoIterator<Item = Caption>) -> String {
    for Caption { start_ms, end_ms, text } in captions {
        out += &format!("{} --> {}\n", timestamp(start_ms), timestamp(end_ms));
        let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        let lines = text.split(['\n', '\r']).map(|line| line.replace(char::is_control, " "));
        // An empty line would end the caption.
        out.extend(lines.filter(|line| !line.trim().is_empty()).map(|line| line + "\n"));
        out.push('\n');
    }
    out
}

fn timestamp(ms: u64) -> String {
    format!("{:02}:{:02}:{:02}.{:03}", ms / HOUR_MS, ms / 60_000 % 60, ms / 1_000 % 60, ms % 1_000)
}
