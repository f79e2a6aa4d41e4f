//! What draft-pantos-hls-rfc8216bis requires of successive versions of a media playlist, checked on their text.

use crate::packager::OPTIONS;
use media::hls::{Found, Name, Window};
use std::collections::BTreeMap;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// Durations and dates are in milliseconds. An open segment has no URI.
#[derive(Debug, Clone, Default, PartialEq)]
struct Listed {
    discontinuity: u64,
    map: Option<Name>,
    date: i128,
    parts: Vec<(i128, Name)>,
    duration: i128,
    uri: Option<Name>,
}

#[derive(Debug, Default)]
struct Playlist {
    target: i128,
    part_target: i128,
    segments: BTreeMap<u64, Listed>,
    hint: Option<Name>,
}

impl Playlist {
    fn parse(text: &str) -> Self {
        let (mut playlist, mut next, mut sequence) = (Self::default(), Listed::default(), 0);
        let millis = |seconds: &str| seconds.replace('.', "").parse::<i128>().unwrap();
        for line in text.lines() {
            let (tag, value) = line.split_once(':').unwrap_or((line, ""));
            let uri = || Name::parse(value.split('"').nth(1).unwrap()).unwrap();
            let first_attribute = || millis(value.split(['=', ',']).nth(1).unwrap());
            match tag.trim_start_matches("#EXT-X-") {
                "TARGETDURATION" => playlist.target = value.parse::<i128>().unwrap() * 1_000,
                "PART-INF" => playlist.part_target = first_attribute(),
                "MEDIA-SEQUENCE" => sequence = value.parse().unwrap(),
                "DISCONTINUITY-SEQUENCE" => next.discontinuity = value.parse().unwrap(),
                "DISCONTINUITY" => next.discontinuity += 1,
                "MAP" => next.map = Some(uri()),
                "PROGRAM-DATE-TIME" => {
                    next.date = OffsetDateTime::parse(value, &Rfc3339).unwrap().unix_timestamp_nanos() / 1_000_000
                }
                "PART" => next.parts.push((first_attribute(), uri())),
                "PRELOAD-HINT" => playlist.hint = Some(uri()),
                "#EXTINF" => next.duration = millis(value.trim_end_matches(',')),
                _ if line.starts_with('#') => {}
                _ => {
                    let (uri, parts) = (Some(Name::parse(line).unwrap()), std::mem::take(&mut next.parts));
                    playlist.segments.insert(sequence, Listed { uri, parts, ..next });
                    (sequence, next.duration) = (sequence + 1, 0);
                }
            }
        }
        playlist.segments.extend((!next.parts.is_empty()).then_some((sequence, next)));
        playlist
    }

    fn duration(&self) -> i128 {
        self.segments.values().map(|segment| segment.duration).sum()
    }
}

#[derive(Debug, Default)]
pub(crate) struct Rules {
    previous: Option<Playlist>,
}

fn fetch(window: &Window, name: Name) -> Vec<u8> {
    let Found::Ready(data) = window.find(&name) else { panic!("{name} is not available") };
    data.into()
}

impl Rules {
    pub(crate) fn check(&mut self, window: &Window) {
        let text = window.media_playlist(&OPTIONS);
        let playlist = Playlist::parse(&text);
        let mut previous: Option<&Listed> = None;
        for segment in playlist.segments.values() {
            assert!(segment.duration < playlist.target + 500, "4.4.3.1\n{text}");
            for (index, (duration, _)) in segment.parts.iter().enumerate() {
                let is_final = segment.uri.is_some() && index + 1 == segment.parts.len();
                assert!((1..=playlist.part_target).contains(duration), "4.4.4.9\n{text}");
                assert!(is_final || duration * 100 >= playlist.part_target * 85, "4.4.4.9\n{text}");
            }
            fetch(window, segment.map.unwrap());
            let parts: Vec<_> = segment.parts.iter().map(|(_, name)| fetch(window, *name)).collect();
            assert!(!parts.iter().any(|part| part.ends_with(b"mdat")), "an empty part\n{text}");
            if let Some(data) = segment.uri.map(|uri| fetch(window, uri)).filter(|_| !parts.is_empty()) {
                assert_eq!(data, parts.concat());
                // A part with a very long frame is listed with the target duration.
                let unlisted = segment.duration - segment.parts.iter().map(|(duration, _)| duration).sum::<i128>();
                assert!(
                    unlisted == 0
                        || (unlisted > 0
                            && segment.parts.iter().any(|(duration, _)| *duration == playlist.part_target)),
                    "{text}"
                );
            }
            if let Some(previous) = previous.replace(segment) {
                assert!(segment.date + 1 >= previous.date + previous.duration, "6.2.1\n{text}");
                let date_jumps = segment.date >= previous.date + previous.duration + 500;
                let is_marked = segment.discontinuity != previous.discontinuity;
                assert_eq!(segment.map != previous.map || date_jumps, is_marked, "{text}");
            }
        }
        assert_eq!(playlist.hint.is_none(), text.ends_with("#EXT-X-ENDLIST\n"), "4.4.5.3\n{text}");
        assert!(playlist.hint.is_none_or(|hint| window.find(&hint) == Found::Pending));
        if let Some(old) = &self.previous {
            check_update(old, &playlist, window);
        }
        self.previous = Some(playlist).filter(|_| !window.is_ended());
    }
}

/// Sections 6.2.1 and 6.2.2.
fn check_update(old: &Playlist, new: &Playlist, window: &Window) {
    assert_eq!((old.target, old.part_target), (new.target, new.part_target));
    assert!(old.segments.keys().next() <= new.segments.keys().next());
    for (sequence, was) in &old.segments {
        let Some(is) = new.segments.get(sequence) else {
            assert!(Some(sequence) < new.segments.keys().next() && new.duration() >= 3 * new.target);
            fetch(window, was.uri.unwrap());
            continue;
        };
        assert_eq!((was.discontinuity, was.map, was.date), (is.discontinuity, is.map, is.date));
        assert!(was.uri.is_none() || (was.uri, was.duration) == (is.uri, is.duration));
        assert!(is.parts.is_empty() || is.parts.starts_with(&was.parts));
    }
    let run = |name: Name| name.to_string()[..9].to_owned();
    if let Some((hint, _)) = old.hint.zip(new.hint).filter(|(old, new)| old != new && run(*old) == run(*new)) {
        fetch(window, hint);
    }
}
