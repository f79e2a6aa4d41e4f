//! Makes a window's media playlists.
//!
//! This module selects the segments to list, and ends a low-latency playlist with its preload hint and rendition reports. [`writer`] formats the
//! header tags and the segments.

mod writer;

use super::{Container, HOLD_BACK, Layout, Name, Variant, Window, gap::GapListing, layout::Unit, webvtt};
use crate::{MediaTime, format::cmaf::Selection};
use std::fmt::{self, Formatter};
use writer::MediaPlaylist;

/// Apple's players need this many segments in a low-latency playlist. At the start of a broadcast, gaps make up the number.
const SEGMENTS_MIN: usize = 6;

pub struct PlaylistOptions<'a> {
    /// Written before and after every [`Name`].
    pub prefix: &'a str,
    pub suffix: &'a str,
    pub layout: Layout,
    /// Asks for a delta update, which only playlists with parts have.
    pub skip: bool,
    pub gaps: GapListing,
    /// The URI of each media playlist, as the multivariant playlist has it.
    pub uri: &'a dyn Fn(Variant) -> String,
}

impl fmt::Debug for PlaylistOptions<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("PlaylistOptions").field("layout", &self.layout).finish_non_exhaustive()
    }
}

/// The newest media of a playlist, as a rendition report names it.
struct LastPart {
    sequence: u64,
    /// `None` if that segment is a gap.
    index: Option<u32>,
}

impl Window {
    /// `None` if there is no such rendition.
    pub fn media_playlist(&self, variant: Variant, options: &PlaylistOptions<'_>) -> Option<String> {
        let window = self.variant(variant)?;
        let is_captions = variant.tracks.is_captions();
        let mut layout = options.layout;
        if is_captions && !layout.has_parts() {
            layout.container = Container::Ts;
        }
        let extension = if is_captions { webvtt::EXTENSION } else { "" };
        let suffix = format!("{extension}{}", options.suffix);
        // Blocking reloads and rendition reports always count gaps.
        let listing = if layout.has_parts() { GapListing::Listed } else { options.gaps };
        let options = &PlaylistOptions { suffix: &suffix, gaps: listing, ..*options };

        let mut units = window.listed_units(layout.grouping());
        let leading_gaps = window.leading_gaps(&units, variant, layout);
        let next_part = units.last().map(|unit| next_part_name(unit, layout));
        units.pop_if(|unit| !has_listable_media(unit, layout));
        if listing != GapListing::Listed && !window.is_ended() {
            hold_back_after_dropout(&mut units, window.gaps);
        }

        let end = units.last().map_or(MediaTime::ZERO, Unit::end);
        let tracks = variant.tracks;
        let mut text =
            MediaPlaylist { window, options, layout, units, leading_gaps, end, tracks, parent: self }.to_string();
        if window.is_ended() {
            text += "#EXT-X-ENDLIST\n";
        } else if layout.has_parts()
            && let Some(name) = next_part
        {
            text += &format!("#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"{}{name}{}\"\n", options.prefix, options.suffix);
            for (sibling, sibling_window) in self.siblings(variant, layout) {
                if let Some(last) = sibling_window.last_part(layout) {
                    text += &rendition_report(&(options.uri)(sibling), last);
                }
            }
        }
        Some(text)
    }

    /// How many gaps its playlists have had.
    pub const fn gap_count(&self) -> u64 {
        self.gaps
    }

    /// How many gaps precede `units`, to make up [`SEGMENTS_MIN`] at the start of a low-latency playlist.
    fn leading_gaps(&self, units: &[Unit<'_>], variant: Variant, layout: Layout) -> u64 {
        let Some(unit) = units.first() else { return 0 };
        // A rendition can start at any segment of a broadcast.
        let may_start_late = variant.rendition.is_some() && !layout.whole_gops;
        let starts_restricted_copy = self.first_permitted == Some(unit.first.header.sequence);
        let is_start = may_start_late || unit.first.starts_broadcast() || starts_restricted_copy;
        if !is_start || !layout.has_parts() || self.is_ended() {
            return 0;
        }
        let complete = units.iter().filter(|unit| unit.is_complete).count();
        let missing = SEGMENTS_MIN.saturating_sub(complete);
        unit.sequence().min(missing as u64)
    }

    /// The other media playlists that a player of `variant` can switch to.
    fn siblings(&self, variant: Variant, layout: Layout) -> impl Iterator<Item = (Variant, &Self)> {
        let is_demuxed = variant.tracks.is_demuxed();
        let tracks = if is_demuxed { Selection::Video } else { variant.tracks };
        let video = self
            .variants(layout)
            .filter(move |(_, window)| window.init().is_some_and(|init| !tracks.is_empty(init)))
            .map(move |(rendition, window)| (Variant { rendition, tracks }, window));
        let audio_init = if is_demuxed { self.init() } else { None };
        let audio =
            audio_init.into_iter().flat_map(|init| init.audio()).map(move |(index, _)| (Variant::audio(index), self));
        video.chain(audio).filter(move |(other, _)| *other != variant)
    }

    fn last_part(&self, layout: Layout) -> Option<LastPart> {
        let progress = self.progress(layout)?;
        if progress.parts > 0 {
            return Some(LastPart { sequence: progress.sequence, index: progress.parts.checked_sub(1) });
        }
        let previous = progress.sequence.checked_sub(1)?;
        match progress.previous {
            Some(complete) => Some(LastPart { sequence: complete.sequence, index: complete.parts.checked_sub(1) }),
            None => Some(LastPart { sequence: previous, index: None }),
        }
    }
}

/// The name of the part that follows the complete parts of `unit`.
fn next_part_name(unit: &Unit<'_>, layout: Layout) -> Name {
    let runs = unit.parts(layout);
    let number = match runs.last().and_then(|run| run.last()) {
        Some(part) => part.number + 1,
        None => unit.first.first_part(),
    };
    Name { kind: layout.part_kind(), run: unit.first.header.run, number }
}

/// An open segment is listed only by its complete parts.
fn has_listable_media(unit: &Unit<'_>, layout: Layout) -> bool {
    unit.is_complete || (layout.has_parts() && !unit.parts(layout).is_empty())
}

fn rendition_report(uri: &str, LastPart { sequence, index }: LastPart) -> String {
    let part = match index {
        Some(index) => format!(",LAST-PART={index}"),
        None => String::new(),
    };
    format!("#EXT-X-RENDITION-REPORT:URI=\"{uri}\",LAST-MSN={sequence}{part}\n")
}

/// Leaves out what follows the last of `gaps` until it refills a player's buffer. VLC would play each segment as it appears, and stall after each.
fn hold_back_after_dropout(units: &mut Vec<Unit<'_>>, gaps: u64) {
    let before = units.partition_point(|unit| unit.first.header.gaps < gaps);
    let resumed = units.iter().skip(before).fold(MediaTime::ZERO, |sum, unit| sum + unit.duration());
    if before > 0 && resumed < HOLD_BACK {
        units.truncate(before);
    }
}
