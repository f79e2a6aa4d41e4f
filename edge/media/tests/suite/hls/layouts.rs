//! Longer parts and segments, gaps, and rendition reports.

use super::{
    packager::{OPTIONS, Packager, playlist},
    rules::{Rules, fetch, layouts},
    source::{arriving, audio, both, merge, video},
};
use media::{
    TrackKind,
    format::{cmaf, flv::Tag},
    hls::{Choice, Container, Event, GapListing, Layout, PlaylistOptions, Reload, Variant, Window},
};
use playlists::Playlist;
use proto::{api::Rendition, stream::Latency};

const SHORT: Layout = Layout::short(Container::Fmp4);
const GOPS: Layout = Layout { whole_gops: true, ..SHORT };

fn list(window: &Window, layout: Layout) -> Playlist {
    playlists::check(&playlist(window, &PlaylistOptions { layout, ..OPTIONS })).unwrap()
}

fn checking_all_layouts() -> Packager {
    let mut packager = Packager::new(Vec::new());
    packager.rules = layouts().map(Rules::of).collect();
    packager
}

#[test]
fn every_layout_keeps_the_rules_at_common_frame_rates() {
    for (steps, gop) in [(&[42, 41, 42][..], 250), (&[33, 34, 33], 60)] {
        let mut packager = checking_all_layouts();
        packager.push(merge([video(0..22_000, steps, gop), audio(0..22_000, 48_000)]));
        packager.end();
    }
}

#[test]
fn long_gops_become_segments_that_start_with_a_keyframe() {
    assert_eq!(Packager::new(both(0..9_000, 50)).window.layout(Container::Fmp4, None), SHORT);
    let packager = Packager::new(video(0..75_000, &[200], 50));
    let window = &packager.window;
    let init = &packager.recording[0].init;
    assert_eq!(window.layout(Container::Fmp4, None), GOPS);
    let young = Packager::new(video(0..23_000, &[200], 50)).window;
    assert_eq!([window, &young].map(|window| window.layout(Container::Ts, None).whole_gops), [true, false]);
    let segments: Vec<_> = list(window, GOPS).segments.into_values().filter_map(|segment| segment.uri).collect();
    assert_eq!(segments.len(), 4);
    for uri in segments {
        let samples = cmaf::samples(init, &fetch(window, &uri)).unwrap();
        assert!(samples.len() == 50 && samples[0].keyframe && samples[0].track == TrackKind::Video);
        assert_eq!(fetch(window, &uri.replace(".m4s", ".ts"))[0], 0x47);
    }
    assert!(
        window.multivariant_playlist(|_| "m".into(), GOPS, Choice::default()).contains("#EXT-X-INDEPENDENT-SEGMENTS")
    );
    assert!(
        !window.multivariant_playlist(|_| "m".into(), SHORT, Choice::default()).contains("#EXT-X-INDEPENDENT-SEGMENTS")
    );
}

#[test]
fn long_parts_of_whole_gops_state_where_players_start() {
    let window = Packager::new(video(0..75_000, &[200], 50)).window;
    let text = |latency| playlist(&window, &PlaylistOptions { layout: Layout { latency, ..GOPS }, ..OPTIONS });
    // Four GOPs of 10 s and 4.8 s of the next are listed. Players hold back 3.15 s.
    assert!(
        text(Latency::Mobile).contains("#EXT-X-START:TIME-OFFSET=41.650,PRECISE=YES\n"),
        "{}",
        text(Latency::Mobile)
    );
    assert!(!text(Latency::Standard).contains("#EXT-X-START"));
}

#[test]
fn the_latency_setting_selects_the_parts() {
    let mut window = Packager::new(both(0..3_500, 50)).window;
    window.apply(Event::Latency(Latency::Mobile)).unwrap();
    let mobile = window.layout(Container::Fmp4, None);
    let listed = list(&window, mobile);
    let parts: Vec<_> = listed.segments.values().flat_map(|segment| &segment.parts).map(|part| part.duration).collect();
    assert_eq!((listed.part_target(), parts), (Some(1_050), vec![1_000; 3]));
    let open = *listed.segments.keys().last().unwrap();
    assert_eq!([0, 1].map(|part| window.reload(mobile, open, Some(part))), [Reload::Ready, Reload::Pending]);
    let standard = list(&window, window.layout(Container::Fmp4, Some(Latency::Standard)));
    assert_eq!((standard.part_target(), standard.segments.len()), (None, 1));
}

#[test]
fn playlists_grow_through_a_dropout_and_recordings_get_no_gap() {
    let mut packager = checking_all_layouts();
    packager.push(both(0..5_000, 50));
    packager.idle();
    for _ in 0..5 {
        let next = layouts()
            .map(|layout| list(&packager.window, layout).segments.keys().last().unwrap() + 1)
            .collect::<Vec<_>>();
        packager.idle();
        for (layout, next) in layouts().zip(next) {
            let listed = list(&packager.window, layout);
            assert!(listed.segments.last_key_value().is_some_and(|(last, segment)| *last >= next && segment.is_gap));
            assert_eq!(packager.window.reload(layout, next, Some(0)), Reload::Ready);
        }
        packager.resubscribe();
    }
    packager.push(arriving(both(5_000..25_000, 50), |at| at + 13_000));
    packager.end();
    packager.assert_lossless();
    assert_eq!(packager.discontinuities(), 0);
    assert!(packager.recording.array_windows().all(|[a, b]| (a.sequence + 1, a.end()) == (b.sequence, b.start)));
}

#[test]
fn gaps_are_padding_that_video_js_accepts_and_every_sixth_is_empty() {
    let mut packager = Packager::new(both(0..4_000, 50));
    (0..=18).for_each(|_| packager.idle());
    let files = |container| -> Vec<Vec<u8>> {
        let segments = list(&packager.window, Layout::short(container)).segments.into_values();
        // An empty window has them too, so they depend on no media.
        segments.filter(|one| one.is_gap).map(|gap| fetch(&Window::default(), &gap.uri.unwrap())).collect()
    };
    let free_box = |body: &[u8]| [&u32::try_from(body.len() + 8).unwrap().to_be_bytes()[..], b"free", body].concat();
    let dropout = |file: Vec<u8>| vec![[vec![file; 5], vec![Vec::new()]].concat(); 3].concat();
    let packet = [&[0x47_u8, 0x1F, 0xFF, 0x10][..], &[0xFF; 184]].concat();
    let mp4 = files(Container::Fmp4);
    let (leading, trailing) = mp4.split_at(mp4.len() - 18);
    assert_eq!(leading[0], free_box(&[]));
    assert_eq!(trailing, dropout(free_box(&packet.repeat(2))));
    assert_eq!(files(Container::Ts), dropout(packet));
}

#[test]
fn the_last_empty_gap_stays_listed_as_long_as_the_segment_after_the_dropout() {
    let mut packager = Packager::new(Vec::new());
    // A window of short GOPs offers no playlist of whole GOPs, and does not keep enough for one.
    packager.rules = layouts().filter(|layout| !layout.whole_gops).map(Rules::of).collect();
    packager.push(both(0..16_000, 50));
    (0..=7).for_each(|_| packager.idle());
    let mut heads = Vec::new();
    for tag in arriving(both(16_000..36_000, 50), |at| at + 17_000) {
        packager.push(vec![tag]);
        let gaps = list(&packager.window, SHORT).segments.into_values().take_while(|segment| segment.is_gap);
        heads.push(Vec::from_iter(gaps.map(|gap| fetch(&packager.window, &gap.uri.unwrap()).len())));
    }
    heads.dedup();
    assert_eq!(heads, [vec![], vec![0, 384], vec![]]);
}

#[test]
fn a_playlist_without_gaps_pauses_and_continues_with_a_full_buffer() {
    let layout = Layout::short(Container::Ts);
    let uris = |list: Playlist| Vec::from_iter(list.segments.into_iter().map(|(sequence, one)| (sequence, one.uri)));
    let gapless = |window: &Window, counted| {
        let options = PlaylistOptions { layout, gaps: GapListing::Omitted { counted }, ..OPTIONS };
        uris(playlists::check(&playlist(window, &options)).unwrap())
    };
    let mut packager = Packager::new(both(0..6_000, 50));
    packager.idle();
    let before = uris(list(&packager.window, layout));
    (0..5).for_each(|_| packager.idle());
    assert_eq!(gapless(&packager.window, 0), before);

    let resumed = arriving(both(6_000..25_000, 50), |at| at + 13_000);
    let during = |span: std::ops::Range<i64>| resumed.iter().filter(|(at, _)| span.contains(at)).cloned().collect();
    packager.push(during(0..24_000));
    assert_eq!(gapless(&packager.window, 0), before);
    packager.push(during(24_000..28_000));
    let after = gapless(&packager.window, 0);
    assert!(after.starts_with(&before) && after.len() == before.len() + 4, "{after:?}");

    packager.push(during(28_000..40_000));
    assert!(after.contains(&gapless(&packager.window, 0)[0]));
    assert_eq!(packager.window.gap_count(), 5);
    assert_eq!(gapless(&packager.window, 5), uris(list(&packager.window, layout)));
}

#[test]
fn each_variant_reports_the_others() {
    let mut window = Packager::new(both(0..2_500, 50)).window;
    let uri = &|name: Variant| format!("{name}m3u8?v=1");
    for event in window.snapshot() {
        window.apply(Event::Rendition { name: Rendition::P240, event: Box::new(event) }).unwrap();
    }
    let multivariant = playlists::check(&window.multivariant_playlist(uri, SHORT, Choice::default())).unwrap();
    for name in [Variant::ORIGINAL, Variant::of(Rendition::P240)] {
        let media =
            playlists::check(&window.media_playlist(name, &PlaylistOptions { uri, ..OPTIONS }).unwrap()).unwrap();
        playlists::check_reports(&multivariant, &uri(name), &media).unwrap();
        let last = ["LAST-MSN", "LAST-PART"].map(|name| media.attribute("RENDITION-REPORT", name).unwrap());
        assert_eq!(last, [window.position().unwrap().0.to_string(), "1".into()]);
    }
}

#[test]
fn a_rendition_that_starts_late_has_enough_segments() {
    let mut window = Packager::new(both(0..6_500, 50)).window;
    let starts_segment = |event: &Event| matches!(event, Event::Part { header: Some(_), .. });
    let snapshot = window.snapshot();
    let (second, _) = snapshot.iter().enumerate().filter(|(_, event)| starts_segment(event)).nth(1).unwrap();
    for event in snapshot.into_iter().skip(second).filter(|event| matches!(event, Event::Part { .. })) {
        window.apply(Event::Rendition { name: Rendition::P240, event: Box::new(event) }).unwrap();
    }
    playlists::check(&window.media_playlist(Variant::of(Rendition::P240), &OPTIONS).unwrap()).unwrap();
}

#[test]
fn the_bandwidth_is_at_least_what_the_encoder_announced() {
    let metadata =
        [&b"\0\x0dvideodatarate\0"[..], &2_500_f64.to_be_bytes(), b"\0\x0daudiodatarate\0", &160_f64.to_be_bytes()];
    let tags = [vec![(0, Tag::new(18, 0, metadata.concat()))], both(0..2_100, 50)].concat();
    assert!(
        Packager::new(tags)
            .window
            .multivariant_playlist(|_| "m".into(), SHORT, Choice::default())
            .contains(":BANDWIDTH=2660000,")
    );
}
