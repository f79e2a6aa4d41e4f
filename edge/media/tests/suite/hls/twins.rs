//! A second packager continues a window from its own copy of the frames.

use super::{
    packager::Packager,
    source::{audio, video},
    tracks::frames,
};
use media::{
    Frame, TrackId,
    format::cmaf::{self, Selection},
    hls::{Container, Variant},
};
use proto::api::Rendition;

/// Video with a GOP of 2 s, a rendition and two languages.
fn programme(from: i64, to: i64) -> Vec<Frame> {
    let images = |id| frames(video(0..9_000, &[33, 33, 34], 60), id);
    let small =
        images(TrackId::video(1)).into_iter().map(|one| one.with_format(|it| it.rendition = Some(Rendition::P144)));
    let [main, further] =
        [(0, 48_000), (1, 44_100)].map(|(index, rate)| frames(audio(0..9_000, rate), TrackId::audio(index)));
    let mut all = [images(TrackId::VIDEO), small.collect(), main, further].concat();
    all.retain(|frame| (from..to).contains(&frame.dts.millis()));
    all.sort_by_key(|frame| frame.dts);
    all
}

/// The stamp and timestamp of every frame, track by track.
fn content(packager: &Packager) -> Vec<Vec<(Option<i64>, i64)>> {
    let small = Variant { rendition: Some(Rendition::P144), tracks: Selection::Video };
    let list = |variant: Variant| {
        assert_eq!(packager.play(variant, Container::Fmp4).len(), 1, "players keep their initialization section");
        let frames = packager.window.variant(variant).unwrap().segments().flat_map(|one| {
            let init = variant.tracks.init(&one.init).unwrap();
            let data = variant.tracks.fmp4(&one.init, &one.data).unwrap();
            cmaf::frames(&init, &data).unwrap()
        });
        frames.map(|frame| (super::source::stamp(frame.data()), frame.dts.millis())).collect()
    };
    [Variant { rendition: None, ..small }, small, Variant::audio(0), Variant::audio(1)].map(list).into()
}

#[test]
fn a_twin_continues_every_track_at_the_next_frame_wherever_the_packager_stops() {
    let expected = content(&Packager::record_tracks(&[(&programme(0, 9_000), 0)]));
    for (stop, lead) in (3_300..5_400).step_by(290).zip([400, 1_900, -700].into_iter().cycle()) {
        let mut packager = Packager::new(Vec::new());
        packager.push_tracks(&[(&programme(0, stop), 0)]);
        assert!(packager.resume(&programme(2_000, stop + lead)));
        packager.push_tracks(&[(&programme(stop + lead, 9_000), 0)]);
        packager.end();
        packager.resubscribe();
        assert_eq!(packager.discontinuities(), 0, "at {stop}");
        assert_eq!(content(&packager), expected, "at {stop}");
    }
}

#[test]
fn frames_that_do_not_overlap_follow_a_discontinuity() {
    let mut packager = Packager::new(Vec::new());
    packager.push_tracks(&[(&programme(0, 3_000), 0)]);
    assert!(!packager.resume(&programme(4_000, 5_000)));
    packager.end();
    assert_eq!(packager.discontinuities(), 1);
}
