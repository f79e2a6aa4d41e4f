use super::*;
use crate::{
    Budget, Buffer, Demuxed, Payload as _, Receiver, Track,
    codec::Codec,
    format::envelope::{Unwrapper, Wrapper},
    time::ms,
};
use proptest::prelude::*;
use std::{ops::Range, time::Duration};

fn caption(at: i64) -> Cue {
    Cue { id: at.cast_unsigned() * 1_000, ..Cue::new(CueKind::Caption, at.to_string()) }
}

fn video(codec: Codec, at: i64) -> Frame {
    let data = [&[0, 0, 0, 10, 0x41, 0x80][..], &at.to_be_bytes()].concat();
    Frame::new(&Track::new(TrackId::VIDEO, codec, "config"), (ms(at), ms(at)), at % 1_000 == 0, data)
}

/// What a pull gets of a push with 25 frames and 5 cues a second, if the node's cache starts at `from`.
fn pull(codec: Codec, pushed: Range<i64>, from: i64, id_offset: u64) -> Vec<(i64, Demuxed)> {
    let mut wrapper = Wrapper::default();
    let mut unwrapper = Unwrapper::default();
    let mut pulled = Vec::new();
    for at in pushed.step_by(40) {
        if at % 200 == 0 {
            assert_eq!(wrapper.wrap(&Cue { id: caption(at).id + id_offset, ..caption(at) }.to_frame(ms(at))), None);
        }
        let wrapped = wrapper.wrap(&video(codec, at)).unwrap();
        let mut items = Vec::new();
        if at >= from {
            unwrapper.push(Demuxed::Frame(wrapped), &mut items);
        }
        // An envelope needs the catalog that comes with a keyframe.
        if at - at % 1_000 >= from {
            assert_eq!(items.last().unwrap().frame().unwrap().data(), video(codec, at).data());
        }
        pulled.extend(items.into_iter().map(|item| (at, item)));
    }
    pulled
}

#[test]
fn every_cue_is_buffered_once_after_a_replay_a_twin_and_lost_frames() {
    for codec in [Codec::H264, Codec::Hevc, Codec::Vp9] {
        for (from, id_offset) in [(1_000, 0), (1_000, 1), (2_000, 0), (1_720, 0)] {
            let mut receiver = Receiver::default();
            let mut buffer = Buffer::new(Budget::new(1 << 20).share(1 << 20));
            for (start, items) in
                [(0, pull(codec, 0..1_500, 0, 0)), (1_500, pull(codec, 1_000..3_200, from, id_offset))]
            {
                receiver.switch_source();
                for (at, item) in items {
                    receiver.push(Duration::from_millis(at.max(start).cast_unsigned()), item, &mut buffer);
                }
            }
            let frames: Vec<_> = buffer.frames_from(1).collect();
            let times = frames.iter().filter_map(|frame| frame.cue()).map(|cue| cue.unix_ms());
            assert_eq!(times.collect::<Vec<_>>(), Vec::from_iter((200..3_200).step_by(200)), "{codec:?} {from}");
            for [cue, next] in frames.array_windows() {
                if let Some(at) = cue
                    .cue()
                    .map(|cue| cue.unix_ms().cast_signed())
                    .filter(|at| from < 1_500 || !(1_500..2_000).contains(at))
                {
                    assert_eq!((cue.pts, next.data()), (next.pts, video(codec, at).data()));
                }
            }
        }
    }
}

#[test]
fn each_rendition_carries_a_cue_at_its_time_and_repeats_it_at_keyframes() {
    let mut embedder = Embedder::default();
    for at in [100, 200] {
        embedder.add(caption(at), ms(at));
    }
    let mut ages = |index, at, not_before_ms: u64| {
        let mut frame = embedder.embed(video(Codec::H264, at).moved_to(TrackId::video(index)), || not_before_ms);
        sei::extract(&mut frame).unwrap_or_default().iter().map(|(age, _)| age.millis()).collect::<Vec<_>>()
    };
    assert_eq!([80, 120, 160, 200].map(|at| ages(0, at, u64::MAX)), [vec![], vec![20], vec![], vec![0]]);
    assert_eq!(ages(1, 240, 0), [140, 40]);
    assert_eq!(ages(0, 0, 0), [0, 0], "a keyframe that steps back");
    assert_eq!(ages(0, 1_000, 0), [900, 800]);
    assert_eq!([ages(0, 2_000, 150), ages(2, 2_000, 150)], [[1_800]; 2], "the first is of a rehearsal");
    assert!(ages(0, 11_000, 0).is_empty() && embedder.is_empty());
}

#[test]
fn posted_cues_keep_their_order_among_b_frames() {
    let mut scheduler = Scheduler::default();
    let times = [120, 40, 80, 240].map(|at| Some(scheduler.pop(&video(Codec::H264, at), || Some(caption(0)))?.1));
    assert_eq!(times, [Some(ms(120)), None, None, Some(ms(240))]);
}

proptest! {
    #[test]
    fn sei_keeps_any_bytes_and_the_fingerprint(id: u64, data in prop::collection::vec(0..5_u8, 0..600)) {
        let cue = Cue { id, language: Language::parse("pt-BR"), ..Cue::new(CueKind::Id3, data) };
        let unit = sei::write([(ms(0), &cue), (ms(3), &cue)]);
        let plain = video(Codec::H264, 0);
        prop_assert!(!unit.windows(3).any(|bytes| matches!(bytes, [0, 0, 0..3])));
        let mut frame = plain.with_data(sei::insert(plain.data(), &unit));
        prop_assert_eq!(frame.payload.fingerprint(), plain.payload.fingerprint());
        prop_assert_eq!(sei::extract(&mut frame), Some(vec![(ms(0), cue.clone()), (ms(3), cue)]));
        prop_assert_eq!(frame.data(), plain.data());
    }
}
