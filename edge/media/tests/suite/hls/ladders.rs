//! The encoder's renditions, and the H.264 copy.

use super::{
    codecs::{Clip, HEVC},
    decoding::decode,
    packager::{OPTIONS, Packager},
};
use media::{
    Frame, Track, TrackId,
    format::cmaf,
    hls::{Choice, Container, Variant, Window},
};
use proto::api::{Rendition, VideoMode};

const H264: &str = "-c:v libx264 -g 32 -sc_threshold 0";

/// The clip as a rendition whose first frame is presented with that of `main`.
fn rendition(clip: &Clip, main: &Clip, name: Rendition) -> Vec<Frame> {
    let derived_from = (name == Rendition::Source).then_some(TrackId::VIDEO);
    let frames = clip.as_track(TrackId::video(1), |track| Track { rendition: Some(name), derived_from, ..track });
    frames.iter().map(|frame| frame.clone().at(frame.dts + main.frames[0].pts - clip.frames[0].pts)).collect()
}

fn presentation_times(window: &Window) -> Vec<i64> {
    let frames: Vec<_> = window.segments().flat_map(|one| cmaf::frames(&one.init, &one.data).unwrap()).collect();
    assert!(frames.is_sorted_by(|a, b| a.dts < b.dts && b.dts <= b.pts));
    let mut times: Vec<_> = frames.iter().map(|frame| frame.pts.millis()).collect();
    times.sort_unstable();
    times
}

#[test]
fn a_rendition_has_every_frame_at_the_time_of_the_main_video() {
    let [reordered, plain, half_rate] =
        ["", "-bf 0", "-vf framestep=2 -g 16"].map(|options| Clip::video(&format!("{H264} {options}")));
    let hevc = Clip::video(HEVC);
    let variant = Variant::of(Rendition::P144);
    let pairs = [
        (&reordered, &reordered),
        (&reordered, &plain),
        (&plain, &reordered),
        (&reordered, &half_rate),
        (&hevc, &plain),
        (&hevc, &hevc),
    ];
    for (case, (main, small)) in pairs.into_iter().enumerate() {
        let packager = Packager::record_tracks(&[(&main.frames, 0), (&rendition(small, main, Rendition::P144), 200)]);
        let window = packager.window.variant(variant).unwrap();
        let expected = presentation_times(&packager.window).into_iter().step_by(main.frames.len() / small.frames.len());
        assert_eq!(presentation_times(window), expected.collect::<Vec<_>>(), "case {case}");
        assert!(window.segments().all(|segment| segment.independent), "case {case}");
        assert_eq!(decode(&packager.play(variant, Container::Fmp4)[0])[0], small.decoded(), "case {case}");
        assert_eq!(packager.multivariant(OPTIONS.layout, Choice::default()).variants.len(), 2);
    }
}

#[test]
fn the_copy_is_listed_before_it_runs_starts_at_an_open_gop_and_is_withdrawn() {
    let main = Clip::video(HEVC);
    let converted = Clip::video(&format!("{H264} -bf 0"));
    let mut packager = Packager::new(Vec::new());
    let listed = |packager: &Packager, video| {
        let variants = packager.multivariant(OPTIONS.layout, Choice { video, ..Choice::default() }).variants;
        Vec::from_iter(variants.iter().map(|(tags, uri)| format!("{:.4} {} {uri}", tags["CODECS"], tags["RESOLUTION"])))
    };
    packager.ladder.plan.copy_offer = Some((64, 36));
    packager.push_tracks(&[(&main.frames[..50], 0)]);
    let original = "hvc1 96x54 m3u8";
    let copy = "avc1 64x36 h264.m3u8";
    assert_eq!(listed(&packager, None), [original, copy]);
    assert_eq!(
        [VideoMode::Original, VideoMode::H264].map(|video| listed(&packager, Some(video))),
        [[original], [copy]]
    );

    packager
        .push_tracks(&[(&main.frames[50..110], 0), (&rendition(&converted, &main, Rendition::Source)[32..100], 600)]);
    for container in [Container::Fmp4, Container::Ts] {
        assert_eq!(decode(&packager.play(Variant::COPY, container)[0])[0], converted.decoded()[32..96]);
    }
    packager.resubscribe();
    packager.push_tracks(&[(&main.frames[110..], 0)]);
    assert!(packager.window.variant(Variant::COPY).is_none());
    assert_eq!(listed(&packager, None), [original, copy]);
}

#[test]
fn a_copy_that_falls_behind_and_continues_smaller_loses_no_frame() {
    let main = Clip::video(&format!("{H264} -t 10"));
    let large = Clip::video(&format!("{H264} -t 10 -bf 0"));
    // It has a keyframe within the second segment, as a new process has.
    let keyframes = "-force_key_frames expr:eq(n,40)+not(mod(n,32))";
    let small = Clip::video(&format!("{H264} -t 10 -bf 0 -s 64x36 -preset ultrafast {keyframes}"));
    let mut packager = Packager::new(Vec::new());
    packager.ladder.plan.copy_offer = Some((96, 54));
    packager.ladder.plan.is_copy_wanted = true;
    packager.push_tracks(&[
        (&main.frames, 0),
        (&rendition(&large, &main, Rendition::Source)[..40], 200),
        (&rendition(&small, &main, Rendition::Source)[40..], 8_000),
    ]);
    packager.end();
    packager.resubscribe();
    let expected = [&large.decoded()[..40], &small.decoded()[40..]].concat();
    for container in [Container::Fmp4, Container::Ts] {
        assert_eq!(decode(&packager.play(Variant::COPY, container)[0])[0], expected, "{container:?}");
    }
}
