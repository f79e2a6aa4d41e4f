//! The captions and markers of a window. They outlive their segments, because they can last longer.

use crate::{
    cue::{CAPTION_DURATION_MAX_MS, CueKind},
    format::cmaf::TimedCue,
};
use bytes::{Buf as _, BufMut as _, Bytes};
use proto::{CaptionLanguage, api::CAPTION_LANGUAGES_MAX};
use std::collections::VecDeque;

const CUES_MAX: usize = 1_024;
/// The longest break whose end is matched with its start.
const MARKER_LIFETIME_MS: u64 = 3_600_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Indexed {
    pub(super) timed: TimedCue,
    pub(super) unix_ms: u64,
    /// The `received_ms` in the header of its segment.
    pub(super) received_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CueIndex {
    pub(super) cues: VecDeque<Indexed>,
    /// Every language that the broadcast has had.
    pub(super) languages: Vec<CaptionLanguage>,
}

impl CueIndex {
    pub(super) fn add(&mut self, indexed: Indexed) {
        if indexed.timed.cue.kind == CueKind::Caption {
            self.add_language(CaptionLanguage(indexed.timed.cue.language));
        }
        self.cues.drain(..self.cues.len().saturating_sub(CUES_MAX - 1));
        self.cues.push_back(indexed);
    }

    fn add_language(&mut self, language: CaptionLanguage) {
        if self.languages.len() < CAPTION_LANGUAGES_MAX && !self.languages.contains(&language) {
            self.languages.push(language);
        }
    }

    /// Drops what cannot affect the media from this timestamp on.
    pub(super) fn expire(&mut self, start_ms: u64) {
        self.cues.retain(|Indexed { timed, .. }| {
            let is_caption = timed.cue.kind == CueKind::Caption;
            start_ms <= timed.pts_ms + if is_caption { CAPTION_DURATION_MAX_MS.into() } else { MARKER_LIFETIME_MS }
        });
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.languages.iter().flat_map(|language| format!("{language},").into_bytes()).chain([0]));
        out.put_u16(self.cues.len().try_into().unwrap_or(u16::MAX));
        for Indexed { timed, unix_ms, received_ms } in &self.cues {
            timed.write(out);
            out.put_u64(*unix_ms);
            out.put_u64(*received_ms);
        }
    }

    pub(super) fn read(mut input: Bytes) -> Option<Self> {
        let mut index = Self::default();
        let languages = input.split_to(input.iter().position(|byte| *byte == 0)? + 1);
        str::from_utf8(&languages)
            .ok()?
            .split(',')
            .filter_map(CaptionLanguage::parse)
            .for_each(|it| index.add_language(it));
        for _ in 0..input.try_get_u16().ok()? {
            let timed = TimedCue::read(&mut input)?;
            index.add(Indexed { timed, unix_ms: input.try_get_u64().ok()?, received_ms: input.try_get_u64().ok()? });
        }
        Some(index)
    }
}
