//! What a window makes of the cues in its parts.

use super::{Entry, Found, Window};
use crate::{
    format::cmaf::{self, TimedCue},
    hls::{Container, DateRanges, cue_index::Indexed, event::Part, webvtt},
};
use proto::CaptionLanguage;

impl Entry {
    pub(super) fn index(&self, part: &Part) -> impl Iterator<Item = Indexed> {
        let header = &self.header;
        cmaf::cues(&part.data).into_iter().filter(TimedCue::is_listed).map(|timed| Indexed {
            unix_ms: header.unix_ms + timed.pts_ms.saturating_sub(header.start.millis().unsigned_abs()),
            received_ms: header.received_ms,
            timed,
        })
    }
}

impl Window {
    pub(in crate::hls) fn date_ranges(&self, from_ms: u64) -> DateRanges {
        DateRanges::new(self.index.cues.iter().map(|indexed| (indexed.unix_ms, &indexed.timed.cue)), from_ms)
    }

    /// The `WebVTT` file for the parts with these numbers. `container` is MPEG-TS for any playlist without parts, whose
    /// captions are cut only at the end of the segment.
    ///
    /// A caption is cut at the end of each part, because the next may replace it. Players that load a segment after its parts get the same pieces.
    pub(super) fn subtitles(&self, language: CaptionLanguage, container: Container, parts: &[u64]) -> Found {
        let mut spans = Vec::new();
        for entry in self.entries() {
            let mut start = entry.header.start.millis().unsigned_abs();
            for part in &entry.parts {
                let end = start + part.duration.millis().unsigned_abs();
                spans.extend(parts.contains(&part.number).then_some(start..end));
                start = end;
            }
        }
        let Some(whole) = spans.first().zip(spans.last()).map(|(first, last)| first.start..last.end) else {
            return Found::Absent;
        };
        let start = whole.start;
        let spans = if container == Container::Ts { vec![whole] } else { spans };
        let captions = webvtt::captions(self.index.cues.iter().map(|it| (it.timed.pts_ms, &it.timed.cue)), language);
        Found::Ready(webvtt::segment(start, spans.into_iter().flat_map(|span| webvtt::clip(&captions, span))).into())
    }
}
