//! What a window serves.

use super::{
    packager::{OPTIONS, Packager, START_MS, playlist},
    source::{arriving, both, ms, video},
};
use bytes::BytesMut;
use media::{
    codec::h264::annex_b_to_sample,
    format::flv::Tag,
    hls::{Choice, Container, Error, Event, Found, Name, PlaylistOptions, Reload, Variant, Window},
};
use std::time::Duration;

fn find(window: &Window, name: &str) -> Found {
    window.find(&Name::parse(name).unwrap())
}

#[test]
fn a_reload_blocks_until_its_part_exists() {
    let window = Packager::new(both(0..2_500, 50)).window;
    let open = window.position().unwrap().0;
    for (msn, part, expected) in [
        (0, None, Reload::Ready),
        (open - 1, Some(10), Reload::Ready),
        (open, Some(1), Reload::Ready),
        (open, Some(2), Reload::Pending),
        (open, None, Reload::Pending),
        (open + 1, Some(0), Reload::Pending),
        (open, Some(17), Reload::TooFar),
        (open + 3, None, Reload::TooFar),
    ] {
        assert_eq!(window.reload(OPTIONS.layout, msn, part), expected, "{msn} {part:?}");
    }
    let mut window = Packager::new(both(0..2_100, 50)).window;
    assert_eq!(
        [9, 10].map(|part| window.reload(OPTIONS.layout, open - 1, Some(part))),
        [Reload::Ready, Reload::Pending]
    );
    window.apply(Event::End).unwrap();
    assert_eq!(window.reload(OPTIONS.layout, open + 3, None), Reload::Ready);
    assert!(!playlist(&window, &OPTIONS).contains("#EXT-X-PART:"));
}

#[test]
fn a_successor_continues_the_playlist_and_a_new_broadcast_replaces_it() {
    let mut packager = Packager::new(both(0..2_500, 50));
    assert_eq!(find(&packager.window, "p00000002-12.m4s"), Found::Pending);
    packager.hand_over();
    packager.push(arriving(both(0..2_100, 50), |at| at + 3_000));
    assert_eq!(find(&packager.window, "p00000001-12.m4s"), Found::Absent);
    assert_eq!((packager.durations(), packager.discontinuities()), (vec![2_000, 400, 2_000], 1));
    assert_eq!(packager.window.first_epoch(), 1);
    packager.end();
    packager.hand_over();
    packager.push(arriving(both(0..500, 50), |at| at + 9_000));
    let window = &packager.window;
    assert_eq!((window.first_epoch(), window.is_ended(), window.is_playable(OPTIONS.layout)), (3, false, false));
    assert!(matches!(find(window, "p00000002-12.m4s"), Found::Ready(_)));
}

#[test]
fn segments_outlive_their_listing_unless_memory_is_short() {
    let mut window = Packager::new(video(0..40_500, &[200], 10)).window;
    let listed = |window: &Window, skip| playlist(window, &PlaylistOptions { skip, ..OPTIONS });
    assert_eq!((listed(&window, false).matches("#EXTINF").count(), window.segments().count()), (7, 16));
    let delta = listed(&window, true);
    assert!(delta.contains("SKIPPED-SEGMENTS=1\n") && delta.matches("#EXTINF").count() == 6, "{delta}");
    window.shrink(0);
    assert_eq!((listed(&window, false).matches("#EXTINF").count(), window.segments().count()), (3, 3));
}

#[test]
fn dropping_unlisted_segments_keeps_the_preroll_and_a_takeover() {
    let mut window = Packager::new(video(0..40_500, &[200], 10)).window;
    let before_ms = window.segments().nth(3).unwrap().unix_ms;
    window.drop_unlisted(before_ms, Duration::from_secs(16));
    assert_eq!(window.segments().next().unwrap().unix_ms, before_ms);
    window.drop_unlisted(u64::MAX, Duration::from_secs(16));
    assert_eq!(window.segments().count(), 8);
}

#[test]
fn dropping_unlisted_segments_leaves_a_first_player_the_same_segments() {
    for gop_frames in [10, 20, 50] {
        let mut window = Packager::new(video(0..80_500, &[200], gop_frames)).window;
        let first_playlist = |window: &Window| {
            playlist(window, &PlaylistOptions { layout: window.layout(Container::Fmp4, None), ..OPTIONS })
        };
        let whole = window.clone();
        window.drop_unlisted(u64::MAX, Duration::ZERO);
        assert!(window.size() < whole.size() && window.can_start_chromium(), "{gop_frames}");
        assert_eq!(first_playlist(&window), first_playlist(&whole));
    }
}

#[test]
fn new_viewers_of_a_long_gop_are_sent_to_its_keyframe() {
    assert!(!playlist(&Packager::new(both(0..9_000, 50)).window, &OPTIONS).contains("#EXT-X-START"));
    let packager = Packager::new(video(0..29_000, &[200], 150));
    let playlist = playlist(&packager.window, &OPTIONS);
    assert!(playlist.contains(&format!("MEDIA-SEQUENCE:{}\n", packager.recording[0].sequence)), "{playlist}");
    assert!(playlist.contains("#EXT-X-START:TIME-OFFSET=2.190\n"), "{playlist}");
    let mut endless = Packager::new(video(0..70_000, &[200], 9_999));
    assert!(endless.window.segments().all(|segment| !segment.independent));
    assert_eq!(endless.window.keyframe().unwrap(), packager.window.keyframe().unwrap());
    endless.resubscribe();
}

#[test]
fn a_restricted_window_starts_at_a_keyframe_that_was_received_late_enough() {
    let starts = |window: &Window| Vec::from_iter(window.segments().map(|segment| segment.start.millis() - 10_000));
    // GOPs of 4 s have two segments each.
    let mut window = Packager::new(video(0..16_500, &[200], 20)).window;
    let name = proto::api::Rendition::P240;
    for event in window.snapshot() {
        window.apply(Event::Rendition { name, event: Box::new(event) }).unwrap();
    }
    assert!(!window.has_media_before(START_MS) && window.since(START_MS) == window);
    assert!(window.has_media_before(START_MS + 1));
    assert_eq!(starts(&window.since(START_MS + 4_000))[0], 4_000);
    assert_eq!(starts(&window.since(START_MS + 4_001))[0], 8_000);
    assert_eq!(starts(window.since(START_MS + 4_001).variant(Variant::of(name)).unwrap())[0], 8_000);
    let empty = window.since(START_MS + 16_001);
    assert_eq!((empty.size(), empty.keyframe()), (0, None));

    // The dates of an encoder that sends faster than real time run ahead.
    let hurried = Packager::new(arriving(video(0..16_500, &[200], 10), |at| at / 4)).window;
    assert!(hurried.segments().any(|segment| segment.unix_ms > START_MS + 5_000));
    assert_eq!(hurried.since(START_MS + 5_000).size(), 0);

    let mut endless = Packager::new(video(0..70_000, &[200], 9_999));
    endless.resubscribe();
    assert!(endless.window.since(START_MS).keyframe().is_some() && endless.window.has_media_before(START_MS + 1));
    assert_eq!(endless.window.since(START_MS + 1).keyframe(), None);

    let mut cached = Packager::new(Vec::new());
    cached.segmenter.expect_cached_gop(START_MS, START_MS - 60_000);
    cached.push(video(0..16_500, &[200], 20));
    assert_eq!([60_000, 59_999].map(|age| starts(&cached.window.since(START_MS - age))[0]), [0, 4_000]);
}

#[test]
fn the_multivariant_playlist_is_measured_and_declares_captions() {
    let mut tags = both(0..2_100, 50);
    let window = Packager::new(tags.clone()).window;
    let rate = window.size() * 8 / 2;
    let expected = format!(
        "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH={rate},AVERAGE-BANDWIDTH={rate},CODECS=\"avc1.42c01e,mp4a.40.2\",\
         RESOLUTION=640x360,FRAME-RATE=25.000\nmedia.m3u8\n"
    );
    assert_eq!(window.multivariant_playlist(|_| "media.m3u8".into(), OPTIONS.layout, Choice::default()), expected);
    let sei = annex_b_to_sample(b"\0\0\x01\x06\x04\x0e\xb5\0\x31GA94\x03\xc1\xff\xfc\x94\x20\xff\x80");
    tags.insert(1, (0, Tag::avc_frame(ms(0), ms(0), false, &sei)));
    let playlist =
        Packager::new(tags).window.multivariant_playlist(|_| String::new(), OPTIONS.layout, Choice::default());
    assert!(
        playlist.contains("INSTREAM-ID=\"CC1\"") && playlist.contains("25.000,CLOSED-CAPTIONS=\"cc\""),
        "{playlist}"
    );
}

#[test]
fn events_are_decoded_from_any_chunks_and_applied_only_in_order() {
    let mut window = Packager::new(both(0..900, 50)).window;
    let events = window.snapshot();
    let mut input = BytesMut::new();
    let mut decoded = Vec::new();
    let unknown = [0, 0, 0, 2, 99, 1];
    for byte in events.iter().flat_map(|event| [Event::KEEPALIVE, &unknown, &event.encode()].concat()) {
        input.extend([byte]);
        decoded.extend(Event::decode(&mut input).unwrap());
    }
    assert_eq!(decoded, events);
    assert!(matches!(Event::decode(&mut BytesMut::from(&[0xff; 4][..])), Err(Error::TooLarge)));
    assert!(matches!(window.apply(events[1].clone()), Err(Error::OutOfOrder)));
    assert_eq!(window.snapshot(), events);
}
