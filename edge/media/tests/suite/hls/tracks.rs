//! Languages, and audio that starts late, changes or arrives apart from the video.

use super::{
    codecs::Clip,
    decoding::decode,
    packager::{OPTIONS, Packager},
    source::{Tags, arriving, audio, merge, ms, stamp, video, without},
};
use media::{
    Frame, Language, Track, TrackId, TrackKind,
    format::{
        cmaf::{self, Selection},
        flv::{Demuxer, Tag},
    },
    hls::{AudioRequest, Choice, Container, Presentation, Variant},
};
use proto::api::Rendition;

const H264: &str = "-c:v libx264 -g 30 -sc_threshold 0";

fn tone(hertz: u32, options: &str) -> Clip {
    Clip::new(&format!("sine={hertz}:r=48000 -t 5 -c:a aac -aac_coder fast {options}"))
}

pub(super) fn frames(tags: Tags, id: TrackId) -> Vec<Frame> {
    let mut demuxer = Demuxer::default();
    tags.into_iter().filter_map(|(_, tag)| Some(demuxer.push(tag)?.moved_to(id))).collect()
}

#[test]
fn each_language_plays_alone_and_with_every_rendition() {
    let image = Clip::video(H264);
    let tones = [tone(300, ""), tone(500, "-ar 44100 -ac 2"), tone(700, "")];
    let [english, german, unnamed] = [(0, "eng"), (1, "ger"), (2, "und")].map(|(index, code)| {
        tones[usize::from(index)]
            .as_track(TrackId::audio(index), |track| Track { language: Language::parse(code), ..track })
    });
    let small = image.as_track(TrackId::video(1), |track| Track { rendition: Some(Rendition::P144), ..track });
    let packager =
        Packager::record_tracks(&[(&image.frames, 0), (&english, 0), (&german, 0), (&unnamed, 90), (&small, 0)]);
    let images = image.decoded();
    let sounds = tones.each_ref().map(Clip::decoded);
    let play = |rendition, tracks, container| decode(&packager.play(Variant { rendition, tracks }, container)[0]);
    assert_eq!(play(None, Selection::Stored, Container::Fmp4), [&*images, &sounds[0]]);
    for container in [Container::Fmp4, Container::Ts] {
        assert_eq!(play(None, Selection::Video, container), [&*images, &[]]);
        assert_eq!(play(None, Selection::Audio(2), container), [&*sounds[2], &[]]);
        assert_eq!(play(Some(Rendition::P144), Selection::Muxed(1), container), [&*images, &sounds[1]]);
    }

    let presentation = Presentation::new(packager.window.init());
    let selected = ["de-CH", "2", "fr", "9"].map(|text| presentation.select(AudioRequest::parse(text)));
    assert_eq!(selected, [1, 2, 0, 0].map(Selection::Muxed));
    let list = packager.multivariant(OPTIONS.layout, Choice { tracks: presentation.select(None), ..Choice::default() });
    assert!(list.variants.iter().map(|(_, uri)| uri).eq(["v.m3u8", "144p.v.m3u8"]));
    let expected =
        r#"TYPE=AUDIO,GROUP-ID="audio",NAME="de",LANGUAGE="de",DEFAULT=NO,AUTOSELECT=YES,CHANNELS="2",URI="a1.m3u8""#;
    assert_eq!((list.values("MEDIA").len(), list.values("MEDIA")[1].as_str()), (3, expected));
}

#[test]
fn a_language_that_starts_late_lags_pauses_or_ends_keeps_its_frames_and_stays_in_sync() {
    let images = frames(video(0..20_000, &[40], 50), TrackId::VIDEO);
    let main = frames(audio(0..20_000, 48_000), TrackId::AUDIO);
    for (tags, delay, discontinuities) in [
        (audio(4_700..20_000, 48_000), 0, 1),
        (audio(0..20_000, 44_100), 700, 1),
        (without(audio(0..20_000, 48_000), 3_000..7_000), 0, 0),
        (audio(0..3_000, 48_000), 0, 1),
    ] {
        let further = frames(tags, TrackId::audio(1));
        let packager = Packager::record_tracks(&[(&images, 0), (&main, 0), (&further, delay)]);
        packager.assert_lossless();
        assert_eq!(packager.discontinuities(), discontinuities);
        assert!(packager.recording.iter().all(|segment| segment.independent));
        let runs =
            packager.recording.iter().flat_map(|one| cmaf::embedded_audio(&one.init, &one.data)).map(Result::unwrap);
        let stored: Vec<_> = runs.flat_map(|run| cmaf::frames(&run.init, &run.data).unwrap()).collect();
        assert!(stored.iter().filter_map(|one| stamp(one.data())).eq(further.iter().map(|one| one.dts.millis())));
        let error = |one: &Frame| Some((one.dts - packager.recording[0].start - ms(stamp(one.data())?)).abs());
        assert!(stored.iter().filter_map(error).max() <= Some(ms(22)));
    }
}

#[test]
fn audio_that_arrives_after_the_video_is_in_the_first_segment() {
    let announcement = vec![(0, Tag::new(18, 0, b"\x02\0\x0aonMetaData\x03\0\x0caudiocodecid".to_vec()))];
    for (metadata, gop) in [(Vec::new(), 50), (announcement, 25)] {
        let late = arriving(audio(0..6_000, 48_000), |at| at + 1_300);
        assert_eq!(Packager::record(merge([metadata, video(0..6_000, &[40], gop), late])).discontinuities(), 0);
    }
}

#[test]
fn audio_that_starts_or_changes_within_a_gop_costs_no_frame() {
    let image = Clip::video(H264);
    let stereo = tone(300, "-ac 2");
    let surround = tone(300, "-ac 6");
    for (before, change) in [(0, 160), (160, 160), (183, 183), (190, 190)] {
        let audio = [&surround.frames[..before], &stereo.frames[change..]].concat();
        let packager = Packager::record_tracks(&[(&image.frames, 0), (&audio, 0)]);
        let sections = packager.play(Variant::ORIGINAL, Container::Fmp4);
        assert_eq!(
            Vec::from_iter(sections.iter().flat_map(|file| decode(file)[0].clone())),
            image.decoded(),
            "{change}"
        );
        assert_eq!(sections.len(), 2);
        assert!(
            packager.stored(TrackKind::Audio).array_windows().all(|[one, next]| (next.dts - one.end).abs() < ms(1))
        );
        let stored = packager.recording.iter().flat_map(|one| cmaf::frames(&one.init, &one.data).unwrap());
        let stored: Vec<_> = stored.filter(|frame| frame.track == TrackId::AUDIO).collect();
        assert!(stored.iter().map(Frame::data).eq(audio.iter().map(Frame::data)), "{change}");
        let transport_stream = media::format::mpegts::frames(&packager.play(Variant::ORIGINAL, Container::Ts)[0]);
        assert_eq!(transport_stream.len(), image.frames.len() + audio.len());
    }
}

#[test]
fn audio_does_not_wait_for_a_keyframe_for_ever() {
    let packager = Packager::record(merge([video(0..20_000, &[40], 9_999), audio(3_000..20_000, 48_000)]));
    assert_eq!(packager.recording.iter().position(|segment| segment.init.tracks.audio.is_some()), Some(6));
}

#[test]
fn video_that_pauses_while_audio_is_awaited_is_written() {
    let mut packager = Packager::new(Vec::new());
    packager.flush();
    packager.push(video(0..2_000, &[40], 50));
    packager.idle();
    assert_eq!(packager.durations(), [2_000]);
}

#[test]
fn a_language_keeps_its_region() {
    let [portugal, brazil] = [(0, "pt-PT"), (1, "pt-BR")].map(|(index, tag)| {
        let all = frames(audio(0..3_000, 48_000), TrackId::audio(index)).into_iter();
        Vec::from_iter(all.map(|frame| frame.with_format(|track| track.language = Language::parse(tag))))
    });
    let packager = Packager::record_tracks(&[
        (&frames(video(0..3_000, &[40], 50), TrackId::VIDEO), 0),
        (&portugal, 0),
        (&brazil, 0),
    ]);
    let stored = cmaf::Init::parse(packager.recording[0].init.data.clone()).unwrap();
    assert!(stored.audio().map(|(_, format)| format.language).eq(["pt-PT", "pt-BR"].map(Language::parse)));
    let selected = ["pt-BR", "pt-PT", "pt"].map(|tag| Presentation::new([&stored]).select(AudioRequest::parse(tag)));
    assert_eq!(selected, [1, 0, 0].map(Selection::Muxed));
}
