//! Writes a recording's playlists, and reads those in the store. No I/O.

use super::{
    cues::Cues,
    name::{FileName, SegmentName},
    segments::{Details, Entry, Segments},
    version,
};
use media::hls::{Container, DateRanges, date_time};

/// Comment lines that store [`Entry::follows_loss`] and [`Entry::details`].
const LOSS_COMMENT: &str = "#KEYSTONE-FOLLOWS-LOSS";
const DETAILS_COMMENT: &str = "#KEYSTONE-SEGMENT:";
/// The target duration must not change as a playlist grows (RFC 8216, 6.2.1). MPEG-TS may include the longer segments of a media node.
const TARGET_SECONDS: u64 = 2;
const TS_TARGET_SECONDS: u64 = 4;
/// A delta update lists this many target durations. The specification requires six, and more lets a player with a stale playlist use one.
const DELTA_TARGETS: u64 = 15;

/// Where the files of a recording are, from one of its segments on.
#[derive(Debug)]
pub(super) struct Location {
    pub(super) first: SegmentName,
    pub(super) prefix: String,
    pub(super) suffix: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) enum WholeOrDelta {
    #[default]
    Whole,
    /// A Playlist Delta Update, if the playlist is still growing.
    Delta,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Options<'a> {
    /// Written before and after every file name.
    pub(super) prefix: &'a str,
    pub(super) suffix: &'a str,
    /// What a viewer gets. `None` writes a playlist for the store, which [`parse`] reads back.
    pub(super) container: Option<Container>,
    pub(super) complete: bool,
    /// One per recording in a viewer's playlist. Each replaces `prefix` and `suffix` from its first segment on.
    pub(super) locations: &'a [Location],
    pub(super) form: WholeOrDelta,
    /// For the markers.
    pub(super) cues: Option<&'a Cues>,
}

/// Writes the tags before the first segment, and returns them with the number of segments that a delta update skips.
fn header(segments: &Segments, Options { container, complete, form, .. }: Options<'_>) -> (String, usize) {
    let longest = segments.all().map(|entry| entry.duration_ms).max().unwrap_or(0);
    let has_fmp4 = segments.all().any(|entry| entry.name.fmp4.is_some());
    let target = (longest.saturating_add(500) / 1_000).max(if has_fmp4 { TARGET_SECONDS } else { TS_TARGET_SECONDS });
    let skip_seconds = DELTA_TARGETS * target;
    let is_delta = form == WholeOrDelta::Delta && !complete;
    let boundary_ms = if is_delta { segments.duration_ms().saturating_sub(skip_seconds * 1_000) } else { 0 };
    let skipped =
        segments.timeline().take_while(|(position, entry)| position + entry.duration_ms < boundary_ms).count();
    let version = match skipped {
        1.. => 9,
        0 if has_fmp4 && container != Some(Container::Ts) => 6,
        0 => 3,
    };
    let kind = if complete { "VOD" } else { "EVENT" };
    let mut out = format!(
        "#EXTM3U\n#EXT-X-VERSION:{version}\n#EXT-X-TARGETDURATION:{target}\n#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-PLAYLIST-TYPE:{kind}\n"
    );
    match container {
        Some(_) => out.push_str(&format!("#EXT-X-SERVER-CONTROL:CAN-SKIP-UNTIL={skip_seconds}.0\n")),
        None => out.push_str(&version::mark()),
    }
    if skipped > 0 {
        out.push_str(&format!("#EXT-X-SKIP:SKIPPED-SEGMENTS={skipped}\n"));
    }
    (out, skipped)
}

pub(super) fn render(segments: &Segments, options: Options<'_>) -> String {
    let Options { mut prefix, mut suffix, container, complete, locations, .. } = options;
    let is_ts = container == Some(Container::Ts);
    let is_stored = container.is_none();
    let (mut out, skipped) = header(segments, options);
    let mut locations = locations.iter().peekable();
    let mut map = String::new();
    let mut is_map_due = false;
    let dated = |entry| Some(options.cues?.of(entry, entry.date()?));
    let mut ranges = DateRanges::new(segments.all().filter_map(dated).flatten(), 0);
    for (number, (previous, entry)) in segments.with_previous().enumerate() {
        if let Some(location) = locations.next_if(|location| location.first == entry.name) {
            prefix = &location.prefix;
            suffix = &location.suffix;
        }
        let previous_init = previous.and_then(|previous| previous.name.init());
        if let Some(init) = entry.name.init().filter(|init| !is_ts && previous_init != Some(*init)) {
            map = format!("#EXT-X-MAP:URI=\"{prefix}{}{suffix}\"\n", FileName::Init(init));
            is_map_due = true;
        }
        if number < skipped {
            continue;
        }
        if previous.map_or(is_stored && entry.discontinuity, |previous| entry.is_discontinuous(previous)) {
            out.push_str("#EXT-X-DISCONTINUITY\n");
        }
        if std::mem::take(&mut is_map_due) {
            out.push_str(&map);
        }
        if is_stored && entry.follows_loss {
            out.extend([LOSS_COMMENT, "\n"]);
        }
        if is_stored && let Some(details) = entry.details {
            out.push_str(&format!("{DETAILS_COMMENT}{details}\n"));
        }
        out.extend(entry.date().map(|date| ranges.take(date.saturating_add(entry.duration_ms))));
        if let Some(date) = entry.details.and_then(|details| date_time(details.unix_ms)) {
            out.extend(["#EXT-X-PROGRAM-DATE-TIME:", &date, "\n"]);
        }
        let file = if is_ts { FileName::MpegTs(entry.name) } else { FileName::Segment(entry.name) };
        let seconds = entry.duration_ms / 1_000;
        let ms = entry.duration_ms % 1_000;
        out.push_str(&format!("#EXTINF:{seconds}.{ms:03},\n{prefix}{file}{suffix}\n"));
    }
    if complete {
        out.push_str("#EXT-X-ENDLIST\n");
    }
    out
}

/// The lines that add these segments to a playlist in the store.
pub(super) fn render_continuation(segments: &Segments, options: Options<'_>) -> String {
    let (header, _) = header(segments, options);
    render(segments, options).split_off(header.len())
}

/// The segments of a playlist in the store. Unknown lines are skipped.
pub(super) fn parse(text: &str) -> impl Iterator<Item = Entry> {
    let mut duration_ms = 0;
    let mut discontinuity = false;
    let mut follows_loss = false;
    let mut details = None;
    text.lines().filter_map(move |line| {
        if let Some(duration) = line.strip_prefix("#EXTINF:") {
            let (seconds, ms) = duration.trim_end_matches(',').split_once('.').unwrap_or((duration, "0"));
            let number = |text: &str| text.parse::<u32>().map_or(0, u64::from);
            duration_ms = number(seconds) * 1_000 + number(ms);
        } else if let Some(text) = line.strip_prefix(DETAILS_COMMENT) {
            details = Details::parse(text);
        }
        discontinuity |= line == "#EXT-X-DISCONTINUITY";
        follows_loss |= line == LOSS_COMMENT;
        if line.starts_with('#') {
            return None;
        }
        let name = SegmentName::parse(line.rsplit('/').next()?)?;
        let entry = Entry { name, duration_ms, discontinuity, follows_loss, details };
        discontinuity = false;
        follows_loss = false;
        details = None;
        Some(entry)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::{fmp4, legacy};
    use proptest::{prelude::*, test_runner::RngSeed};

    #[test]
    fn a_viewers_playlist_has_dates_and_no_discontinuity_at_a_failover() {
        let segments = Segments::from_iter([Entry { discontinuity: true, ..fmp4(1, 3) }, fmp4(2, 4), fmp4(2, 7)]);
        let options = Options { prefix: "x/", suffix: "?v=1", container: Some(Container::Fmp4), ..Options::default() };
        let expected = "#EXTM3U\n#EXT-X-VERSION:6\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-PLAYLIST-TYPE:EVENT\n\
            #EXT-X-SERVER-CONTROL:CAN-SKIP-UNTIL=30.0\n\
            #EXT-X-MAP:URI=\"x/init-0000000a.mp4?v=1\"\n\
            #EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00:06.000Z\n#EXTINF:2.000,\nx/1-3-0000000a-0000000b.m4s?v=1\n\
            #EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00:08.000Z\n#EXTINF:2.000,\nx/2-4-0000000a-0000000b.m4s?v=1\n\
            #EXT-X-DISCONTINUITY\n\
            #EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00:14.000Z\n#EXTINF:2.000,\nx/2-7-0000000a-0000000b.m4s?v=1\n";
        assert_eq!(render(&segments, options), expected);
        let ts = render(&segments, Options { container: Some(Container::Ts), complete: true, ..options });
        assert!(!ts.contains("MAP") && ts.ends_with("0000000b.ts?v=1\n#EXT-X-ENDLIST\n"), "{ts}");
    }

    #[test]
    fn a_delta_update_does_not_grow_with_the_recording() {
        let options = Options { container: Some(Container::Fmp4), form: WholeOrDelta::Delta, ..Options::default() };
        let text = render(&(0..21_600).map(|number| fmp4(1, number)).collect(), options);
        assert!(text.contains("VERSION:9\n") && text.contains("SKIPPED-SEGMENTS=21584\n#EXT-X-MAP"), "{text}");
        assert_eq!(text.matches("#EXTINF").count(), 16);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(64) })]

        #[test]
        fn stored_playlists_round_trip(values: Vec<(u8, u8, u16, [bool; 3])>, junk: String) {
            let entries = values.into_iter().map(|(epoch, number, duration, [is_fmp4, discontinuity, follows_loss])| {
                let entry = if is_fmp4 { fmp4 } else { legacy };
                Entry { duration_ms: duration.into(), discontinuity, follows_loss, ..entry(epoch.into(), number.into()) }
            });
            let segments = entries.collect();
            let options = Options { prefix: "../", ..Options::default() };
            let text = render(&segments, options);
            let parsed: Segments = parse(&format!("{text}{junk}\n{DETAILS_COMMENT}{junk}\n#EXTINF:{junk}")).collect();
            prop_assert_eq!(parsed.gaps(), segments.gaps());
            prop_assert_eq!(render(&parsed, options), text);
        }
    }
}
