//! Captions, timed metadata and ad markers.

use super::{
    packager::{OPTIONS, Packager, START_MS, playlist},
    rules::{fetch_tracks, layouts},
    source::{ms, stamp, video},
    tracks::frames,
};
use media::{
    Frame, Language, TrackId,
    cue::{Cue, CueKind},
    format::cmaf::{self, Selection},
    hls::{CaptionRequest, Choice, Container, Layout, PlaylistOptions, Variant, Window},
};
use proto::{CaptionLanguage, api::Rendition, wire::subtitles};

fn cue(at: i64, kind: CueKind, data: &[u8]) -> Frame {
    Cue { id: at.unsigned_abs() + 1, language: Language::parse("en"), ..Cue::new(kind, data.to_vec()) }.to_frame(ms(at))
}

fn images(from: i64, to: i64) -> Vec<Frame> {
    frames(video(from..to, &[40], 50), TrackId::VIDEO)
}

/// A `splice_insert` that takes effect at once.
fn splice(at: i64, is_out: bool) -> Frame {
    let flags = [if is_out { 0xDF } else { 0x5F }];
    cue(
        at,
        CueKind::Scte35,
        &[&b"\xFC\x30\x1B\0\0\0\0\0\0\0\xFF\xF0\x0A\x05\0\0\0\x07\x7F"[..], &flags, &[0; 10]].concat(),
    )
}

/// What a player shows, by the source's timestamps.
fn shown(window: &Window, layout: Layout) -> Vec<(u64, u64, String)> {
    let tracks = Selection::Captions(CaptionLanguage(Language::parse("en")));
    let text = window.media_playlist(Variant { rendition: None, tracks }, &PlaylistOptions { layout, ..OPTIONS });
    let load = |uri: &String| {
        let file = fetch_tracks(window, uri.strip_suffix(".vtt").unwrap(), tracks);
        subtitles::parse(str::from_utf8(&file).unwrap()).unwrap()
    };
    let mut all = Vec::<(u64, u64, String)>::new();
    for segment in playlists::check(&text.unwrap()).unwrap().segments.values() {
        let of_parts = Vec::from_iter(segment.parts.iter().flat_map(|part| load(&part.uri)));
        let pieces = segment.uri.as_ref().map_or(of_parts.clone(), load);
        assert!(segment.parts.is_empty() || pieces == of_parts);
        for piece in pieces {
            let earlier = all.pop_if(|last| (last.1 + 10_000, &last.2) == (piece.start_ms, &piece.text));
            all.push((earlier.map_or(piece.start_ms - 10_000, |last| last.0), piece.end_ms - 10_000, piece.text));
        }
    }
    all
}

#[test]
fn captions_stay_text_and_end_with_the_next_in_every_layout() {
    let texts = [(1_000, "<b>Q&A\n\n00:01.000 --> 00:02.000"), (3_080, "two"), (7_000, "three"), (7_520, "")];
    let mut packager = Packager::new(Vec::new());
    packager.push_tracks(&[
        (&texts.map(|(at, text)| cue(at, CueKind::Caption, text.as_bytes())), 0),
        (&images(0, 9_500), 0),
    ]);
    packager.resubscribe();
    let expected = [(1_000, 3_080, "<b>Q&A\n00:01.000 --> 00:02.000"), (3_080, 6_080, "two"), (7_000, 7_520, "three")]
        .map(|(start, end, text)| (start, end, text.to_owned()));
    for layout in layouts().chain([Layout::short(Container::Ts)]) {
        assert_eq!(shown(&packager.window, layout), expected, "{layout:?}");
    }
    assert_eq!(shown(&packager.window.since(START_MS + 3_500), OPTIONS.layout), expected[2..], "after a rehearsal");
    for (request, count) in [("all", 1), ("none", 0), ("de,ger,und", 2)] {
        let choice = Choice { captions: CaptionRequest::parse(request).unwrap(), ..Choice::default() };
        assert_eq!(packager.multivariant(OPTIONS.layout, choice).values("MEDIA").len(), count);
    }
}

#[test]
fn every_rendition_has_each_cue_once_at_its_frame_across_a_jump_and_a_twin() {
    let main = [images(0, 4_000), images(60_000, 66_000)].concat();
    let mut all = Vec::new();
    for image in &main {
        let at = image.dts.millis();
        all.extend((at % 200 == 0).then(|| cue(at, CueKind::Metadata, format!("{at:08}").as_bytes())));
        all.extend([
            image.clone(),
            image.clone().moved_to(TrackId::video(1)).with_format(|it| it.rendition = Some(Rendition::P144)),
        ]);
    }
    let [replayed, stop, resumed] = [62_000, 63_100, 63_500].map(|at| all.partition_point(|frame| frame.dts < ms(at)));
    let mut packager = Packager::new(Vec::new());
    packager.push_tracks(&[(&all[..stop], 0)]);
    assert!(packager.resume(&all[replayed..resumed]));
    packager.push_tracks(&[(&all[resumed..], 0)]);
    packager.end();
    for variant in [Variant::ORIGINAL, Variant { rendition: Some(Rendition::P144), tracks: Selection::Video }] {
        let found = cmaf::cues(&packager.play(variant, Container::Fmp4).concat());
        assert!(found.iter().map(|timed| timed.cue.clone()).eq(all.iter().filter_map(Frame::cue)), "{found:?}");
        let segments = packager.window.variant(variant).unwrap().segments();
        let stored = Vec::from_iter(segments.flat_map(|one| cmaf::frames(&one.init, &one.data).unwrap()));
        for timed in found {
            let frame = stored.iter().find(|frame| stamp(frame.data()) == stamp(&timed.cue.data)).unwrap();
            assert_eq!(frame.pts.millis().unsigned_abs(), timed.pts_ms);
        }
    }
}

#[test]
fn a_new_packager_skips_the_cues_that_the_window_has() {
    let mut packager = Packager::new(Vec::new());
    let cues = [1_000, 3_000].map(|at| cue(at, CueKind::Id3, b"ID3"));
    packager.push_tracks(&[(&cues[..1], 0), (&images(0, 2_500), 0)]);
    packager.hand_over();
    packager.push_tracks(&[(&cues, 0), (&images(4_000, 6_000), 0)]);
    packager.end();
    let found = cmaf::cues(&packager.play(Variant::ORIGINAL, Container::Fmp4).concat());
    assert!(found.iter().map(|timed| timed.cue.id).eq([1_001, 3_001]), "{found:?}");
}

#[test]
fn a_break_starts_a_segment_and_stays_listed_until_its_end_has_left_the_playlist() {
    let ranges = |window: &Window| playlists::check(&playlist(window, &OPTIONS)).unwrap().values("DATERANGE").to_vec();
    let mut packager = Packager::new(Vec::new());
    packager.push_tracks(&[(&[splice(2_400, true)], 0), (&[images(0, 2_400), images(2_400, 42_400)].concat(), 0)]);
    packager.resubscribe();
    assert_eq!(packager.durations()[..3], [2_000, 400, 2_000]);
    let start = r#"ID="2401",START-DATE="2027-01-15T08:00:02.400Z""#;
    assert!(ranges(&packager.window)[0].starts_with(&format!("{start},SCTE35-OUT=0xFC301B")));
    assert!(ranges(&packager.window.since(START_MS + 3_000)).is_empty(), "it was part of a rehearsal");
    packager.push_tracks(&[(&[splice(42_400, false)], 0), (&images(42_400, 44_400), 0)]);
    assert!(ranges(&packager.window)[1].starts_with(&format!("{start},DURATION=40.000,SCTE35-IN=0x")));
    packager.push_tracks(&[(&images(44_400, 62_000), 0)]);
    assert!(ranges(&packager.window).is_empty());
}
