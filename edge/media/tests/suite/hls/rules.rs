//! Checks each version of a window's playlists against the rules, and that the window has what they list.

use super::packager::{OPTIONS, playlist};
use media::{
    format::cmaf::Selection,
    hls::{Container, Found, Layout, Name, PlaylistOptions, Window},
};
use playlists::Playlist;
use proto::stream::Latency;

#[derive(Debug)]
pub(crate) struct Rules {
    layout: Layout,
    previous: Option<Playlist>,
}

impl Default for Rules {
    fn default() -> Self {
        Self::of(Layout::short(Container::Fmp4))
    }
}

pub(crate) fn fetch(window: &Window, uri: &str) -> Vec<u8> {
    fetch_tracks(window, uri, Selection::Stored)
}

pub(crate) fn fetch_tracks(window: &Window, uri: &str, tracks: Selection) -> Vec<u8> {
    match window.find_tracks(&Name::parse(uri).unwrap(), tracks) {
        Found::Ready(data) => data.into(),
        Found::Assemble(assembly) => assembly.build().unwrap().into(),
        Found::Pending | Found::Absent => panic!("{uri} is not available"),
    }
}

impl Rules {
    pub(crate) const fn of(layout: Layout) -> Self {
        Self { layout, previous: None }
    }

    pub(crate) fn check(&mut self, window: &Window) {
        let text = playlist(window, &PlaylistOptions { layout: self.layout, ..OPTIONS });
        let list = playlists::check(&text).unwrap_or_else(|violation| panic!("{violation}"));
        for segment in list.segments.values().filter(|segment| !segment.is_gap) {
            segment.map.iter().for_each(|map| _ = fetch(window, map));
            let parts: Vec<_> = segment.parts.iter().map(|part| fetch(window, &part.uri)).collect();
            assert!(!parts.iter().any(|part| part.ends_with(b"mdat")), "an empty part\n{text}");
            if let Some(data) = segment.uri.as_ref().filter(|_| !parts.is_empty()).map(|uri| fetch(window, uri)) {
                assert_eq!(data, parts.concat());
                // A part with a very long frame is listed with the target duration.
                let unlisted = segment.duration - segment.parts.iter().map(|part| part.duration).sum::<i64>();
                let has_long_part = segment.parts.iter().any(|part| Some(part.duration) == list.part_target());
                assert!(unlisted == 0 || (unlisted > 0 && has_long_part), "{text}");
            }
        }
        for (previous, segment) in list.segments.values().zip(list.segments.values().skip(1)) {
            let Some((before, date)) = previous.date.zip(segment.date).filter(|_| !self.layout.whole_gops) else {
                continue;
            };
            assert!(date + 1 >= before + previous.duration, "{text}");
            let is_marked = segment.discontinuity != previous.discontinuity;
            assert_eq!(segment.map != previous.map || date >= before + previous.duration + 500, is_marked, "{text}");
        }
        let hint = |list: &Playlist| list.attribute("PRELOAD-HINT", "URI");
        assert!(hint(&list).is_none_or(|hint| window.find(&Name::parse(&hint).unwrap()) == Found::Pending), "{text}");
        if let Some(old) = &self.previous {
            playlists::check_update(old, &list).unwrap_or_else(|violation| panic!("{violation}"));
            let removed =
                old.segments.iter().filter(|(sequence, was)| !list.segments.contains_key(sequence) && !was.is_gap);
            removed.for_each(|(_, was)| _ = fetch(window, was.uri.as_ref().unwrap()));
            let is_same_run = |(old, new): &(String, String)| old != new && old[..9] == new[..9];
            hint(old).zip(hint(&list)).filter(is_same_run).inspect(|(old, _)| _ = fetch(window, old));
        }
        self.previous = Some(list).filter(|_| !window.is_ended());
    }
}

/// Every layout of fragmented MP4.
pub(crate) fn layouts() -> impl Iterator<Item = Layout> {
    let layout = |latency, whole_gops| Layout { container: Container::Fmp4, latency, whole_gops };
    Latency::ALL.into_iter().flat_map(move |latency| [layout(latency, false), layout(latency, true)])
}
