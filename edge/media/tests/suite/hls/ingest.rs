//! What encoders really send decodes to the same frames on every output.

use super::{
    decoding::{decode, encode, ffmpeg, ffmpeg_except, files, tags},
    packager::Packager,
    source::{Tags, ms},
};
use media::{
    Cataloger, Demuxed, PerTrack, StillFiller, TrackKind,
    codec::h264::{DecoderConfig, annex_b_units},
    format::normalize::Normalizer,
    format::{
        flv::{self, Demuxer, Tag},
        mpegts::LiveMuxer,
    },
    hls::{Choice, Container, Layout},
    rtp::Bridge,
};
use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use std::{sync::LazyLock, time::Duration};

static CLIP: LazyLock<Vec<u8>> =
    LazyLock::new(|| encode("-t 2 -c:v libx264 -g 20 -bf 0 -slices 2 -c:a aac -aac_coder fast -ac 2"));
static DECODED: LazyLock<[Vec<String>; 2]> = LazyLock::new(|| decode(&CLIP));

/// The main tracks as a node gets them. `repair` takes each item with its arrival time.
fn remux(input: Tags, mut repair: impl FnMut(Duration, Demuxed) -> Vec<Demuxed>) -> Tags {
    let mut parser = flv::Parser::default();
    let mut cataloger = Cataloger::default();
    let mut muxer = flv::Muxer::absolute();
    let mut output = Vec::new();
    for (at, tag) in input {
        let mut items = Vec::new();
        let mut tags = Vec::new();
        parser.push(tag, &mut items);
        let repaired = items.into_iter().flat_map(|item| repair(Duration::from_millis(at.cast_unsigned()), item));
        repaired.filter_map(|item| cataloger.push(item)).for_each(|frame| _ = muxer.push(&frame, &mut tags));
        output.extend(tags.into_iter().map(|tag| (at, tag.into())));
    }
    output
}

fn unrepaired(input: Tags) -> Tags {
    remux(input, |_, item| vec![item])
}

fn normalize(input: Tags) -> Tags {
    let mut normalizer = Normalizer::default();
    let mut stills = StillFiller::default();
    remux(input, |now, item| {
        let mut items = Vec::new();
        let mut frames = Vec::new();
        normalizer.push(item, &mut items);
        items.iter().filter_map(Demuxed::frame).for_each(|frame| stills.push(now, frame.clone(), false, &mut frames));
        items.into_iter().filter(|item| item.frame().is_none()).chain(frames.into_iter().map(Demuxed::Frame)).collect()
    })
}

fn to_annex_b<'a>(units: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    units.flat_map(|unit| [&[0, 0, 0, 1], unit].concat()).collect()
}

fn to_flv(tags: &Tags) -> Vec<u8> {
    let mut file = flv::file_header(PerTrack { audio: true, video: true }).to_vec();
    tags.iter().for_each(|(_, tag)| tag.write(&mut file));
    file
}

/// What an RTMP, an SRT and an HLS viewer get.
fn outputs(tags: &Tags) -> [Vec<u8>; 3] {
    let mut demuxer = Demuxer::default();
    let mut muxer = LiveMuxer::default();
    let mut stream = Vec::new();
    let (headers, media): (Vec<_>, Vec<_>) = tags.iter().map(|(_, tag)| tag.clone()).partition(Tag::is_header);
    headers
        .into_iter()
        .chain(media)
        .filter_map(|tag| demuxer.push(tag))
        .for_each(|frame| muxer.push(&frame, &mut stream));
    let mut packager = Packager::new(tags.clone());
    packager.end();
    assert_eq!(packager.discontinuities(), 0);
    let [mp4, _] = files(&packager);
    [to_flv(tags), stream, mp4]
}

/// Whether each frame that a WHEP viewer gets is a keyframe.
fn webrtc(tags: &Tags) -> Vec<bool> {
    let mut demuxer = Demuxer::default();
    let mut bridge = Bridge::default();
    let frames = tags.iter().filter_map(|(_, tag)| demuxer.push(tag.clone()));
    frames.filter_map(|frame| bridge.video(Duration::ZERO, &frame, None)).map(|frame| frame.keyframe).collect()
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Units {
    Lengths(usize),
    StartCodes(&'static [u8]),
    CodesInLengths,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Sets {
    Record,
    RecordAsFrame,
    StartCodeHeader,
    InKeyframes,
    OwnTag,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Audio {
    Raw,
    Adts,
    ConfigAsFrame,
    NoConfig,
    MonoLabel,
}

#[derive(Debug, Clone)]
struct Framing {
    units: Units,
    sets: Sets,
    /// The keyframe flag of all frames, in place of the right one.
    flag: Option<bool>,
    is_multitrack: bool,
    audio: Audio,
}

fn framing() -> impl Strategy<Value = Framing> {
    use {Audio::*, Sets::*, Units::*};
    let units = select(vec![
        Lengths(4),
        Lengths(3),
        Lengths(2),
        StartCodes(b"\0\0\x01"),
        StartCodes(b"\0\0\0\x01"),
        CodesInLengths,
    ]);
    let sets = select(vec![Record, RecordAsFrame, StartCodeHeader, InKeyframes, OwnTag]);
    let audio = select(vec![Raw, Adts, ConfigAsFrame, NoConfig, MonoLabel]);
    (units, sets, any::<Option<bool>>(), any::<bool>(), audio).prop_map(|(units, sets, flag, is_multitrack, audio)| {
        // Only a record can announce other lengths.
        let sets = if matches!(units, Lengths(2 | 3)) { Record } else { sets };
        Framing { units, sets, flag, is_multitrack, audio }
    })
}

impl Framing {
    fn join(&self, annex_b: &[u8]) -> Vec<u8> {
        let with_length =
            |size: usize, unit: &[u8]| [&unit.len().to_be_bytes()[size_of::<usize>() - size..], unit].concat();
        match self.units {
            Units::Lengths(size) => annex_b_units(annex_b).flat_map(|unit| with_length(size, unit)).collect(),
            Units::StartCodes(code) => annex_b_units(annex_b).flat_map(|unit| [code, unit].concat()).collect(),
            Units::CodesInLengths => with_length(4, annex_b),
        }
    }

    fn video(&self, tag: &Tag, record: &[u8]) -> Vec<Tag> {
        let config = DecoderConfig::parse(record).unwrap();
        let at = ms(tag.timestamp.into());
        let data = tag.packet().unwrap().data;
        let sets = to_annex_b(config.units(&[], true));
        let frame = |data: &[u8]| Tag::avc_frame(at, at, self.flag.unwrap_or(tag.is_keyframe()), data);
        let size = if let Units::Lengths(size) = self.units { u8::try_from(size).unwrap() } else { 4 };
        match (self.sets, tag.is_header()) {
            (Sets::Record, true) => {
                vec![Tag::avc_config(at, &[&record[..4], &[0xFC | (size - 1)], &record[5..]].concat())]
            }
            (Sets::RecordAsFrame, true) => vec![frame(record)],
            (Sets::StartCodeHeader, true) => vec![Tag::avc_config(at, &sets)],
            (Sets::InKeyframes, true) => vec![Tag::avc_config(at, &[])],
            (Sets::OwnTag, true) => vec![frame(&self.join(&sets))],
            (_, false) => {
                vec![frame(
                    &self.join(&to_annex_b(config.units(data, self.sets == Sets::InKeyframes && tag.is_keyframe()))),
                )]
            }
        }
    }

    fn audio(&self, tag: &Tag) -> Option<Tag> {
        let at = ms(tag.timestamp.into());
        let data = tag.packet().unwrap().data;
        let [.., high, middle, low] = ((data.len() + 7) << 5 | 0x80_001F).to_be_bytes();
        match (self.audio, tag.is_header()) {
            (Audio::Adts | Audio::NoConfig, true) => None,
            (Audio::ConfigAsFrame, true) => Some(Tag::aac_frame(at, data)),
            (Audio::MonoLabel, true) => Some(Tag::aac_config(at, &[0x11, 0x88])),
            (Audio::Adts, false) => {
                Some(Tag::aac_frame(at, &[&[0xFF, 0xF1, 0x4C, high, middle, low, 0xFC], data].concat()))
            }
            _ => Some(tag.clone()),
        }
    }

    fn apply(&self, tags: &Tags) -> Tags {
        let record =
            tags.iter().find(|(_, tag)| tag.track() == Some(TrackKind::Video)).unwrap().1.packet().unwrap().data;
        let wrap = |tag: Tag, id: u8| {
            let packet_type = tag.body[1];
            let data = &tag.body[if tag.body[1] == 1 { 2 } else { 5 }..];
            Tag::new(9, tag.timestamp, [&[0x86 | tag.body[0] & 0x70, packet_type][..], b"avc1", &[id], data].concat())
        };
        let rewrite = |tag: &Tag| match tag.track() {
            Some(TrackKind::Video) if tag.body[1] == 2 => Vec::new(),
            Some(TrackKind::Video) if self.is_multitrack => {
                self.video(tag, record).into_iter().flat_map(|tag| [wrap(tag.clone(), 0), wrap(tag, 1)]).collect()
            }
            Some(TrackKind::Video | TrackKind::Data) => self.video(tag, record),
            Some(TrackKind::Audio) => self.audio(tag).into_iter().collect(),
            None => vec![tag.clone()],
        };
        tags.iter().flat_map(|(at, tag)| rewrite(tag).into_iter().map(|tag| (*at, tag))).collect()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, max_shrink_iters: 0, ..ProptestConfig::with_cases(20) })]

    #[test]
    fn equivalent_framings_give_the_same_frames(framing in framing()) {
        let original = tags(&CLIP, 0);
        let normalized = normalize(framing.apply(&original));
        prop_assert_eq!(webrtc(&normalized), webrtc(&original));
        for (index, file) in outputs(&normalized).iter().enumerate() {
            prop_assert!(decode(file) == *DECODED, "output {index}");
        }
    }
}

#[test]
fn normal_tags_stay_as_they_are_and_a_damaged_frame_is_dropped() {
    let original = unrepaired(tags(&CLIP, 0));
    assert_eq!(normalize(original.clone()), original);
    let mut damaged = original.clone();
    let at = original.iter().rposition(|(_, tag)| tag.is_keyframe()).unwrap();
    damaged[at].1.body.truncate(100);
    assert_eq!(normalize(damaged), [&original[..at], &original[at + 1..]].concat());
}

/// Television has no IDR frames. Its recovery points follow other SEI messages, or are missing.
#[test]
fn video_starts_at_intra_frames() {
    let flv = encode("-an -c:v libx264 -g 25 -x264-params open-gop=1:repeat-headers=1:scenecut=0");
    let expected = decode(&flv);
    let original = tags(&flv, 0);
    let config = DecoderConfig::parse(original[1].1.packet().unwrap().data).unwrap();
    for replacement in [&b"\x06\x03\x01\xff\x06"[..], b"\x06\x03"] {
        let edit = |(at, tag): &(i64, Tag)| {
            let units = config.units(tag.packet()?.data, false);
            let units = units.map(|unit| {
                unit.strip_prefix(b"\x06\x06").map_or_else(|| unit.to_vec(), |rest| [replacement, rest].concat())
            });
            let data: Vec<u8> = units.flat_map(|unit| [&[0, 0, 1], &*unit].concat()).collect();
            Some((*at, Tag::new(9, tag.timestamp, [&[0x27], &tag.body[1..5], &*data].concat())))
        };
        let normalized = normalize(original.iter().filter(|(at, _)| *at >= 500).filter_map(edit).collect());
        assert_eq!(normalized.iter().filter(|(_, tag)| tag.is_keyframe()).count(), 3);
        let mut packager = Packager::new(normalized);
        packager.end();
        // An open GOP releases references that precede the start.
        let frames = ffmpeg_except("mmco: unref", "-i - -vsync passthrough -f framecrc -", &files(&packager)[1]);
        assert!(expected[0][25..].iter().all(|checksum| str::from_utf8(&frames).unwrap().contains(checksum)));
    }
}

#[test]
fn a_still_screen_keeps_its_frame_and_its_audio() {
    for (options, pause) in [("-profile:v baseline", 11), ("-bf 0", 30), ("-bf 0 -flags +ildct", 3)] {
        let flv = ffmpeg(
            &format!(
                "-f lavfi -i testsrc2=s=96x64:r=25 -f lavfi -i sine=r=8000 -t {} -vf select=not(between(t\\,1.3\\,{pause}+1.3)) -vsync passthrough \
                 -c:v libx264 -g 50 {options} -c:a aac -f flv -",
                pause + 3
            ),
            &[],
        );
        let [video, audio] = decode(&flv);
        let normalized = normalize(tags(&flv, 0));
        // After 25 s the GOP is replayed, for new viewers.
        let expected = [&video[..33], if pause > 25 { &video[..33] } else { &[] }, &video[33..]].concat();
        let times =
            normalized.iter().filter(|(_, tag)| tag.track() == Some(TrackKind::Video)).map(|(_, tag)| tag.timestamp);
        // The frame rate stays, also at the end of the pause. The first tag is the sequence header.
        let longest = times.clone().skip(1).zip(times.skip(2)).map(|(at, next)| next - at).max();
        assert!(longest <= Some(40 + 16), "{options}: {longest:?}");
        for file in outputs(&normalized) {
            let [mut shown, heard] = decode(&file);
            assert!(shown.len() > video.len() + 9 * pause && heard == audio, "{options}");
            shown.dedup();
            assert_eq!(shown, expected, "{options}");
        }
    }
}

#[test]
fn a_still_screen_after_a_b_pyramid_keeps_the_frame_shown_last() {
    let flv = encode("-t 4 -vf trim=end_frame=33 -c:v libx264 -bf 3 -b_strategy 0 -c:a aac");
    let [video, _] = decode(&flv);
    let [mut shown, _] = decode(&to_flv(&normalize(tags(&flv, 0))));
    assert!(shown.len() > video.len() + 20, "{} frames", shown.len());
    shown.dedup();
    assert_eq!(shown, video);
}

/// libwebrtc resynchronizes, and drops frames, when the delay of video changes by more than 6,600 ticks.
#[test]
fn repeats_are_not_late_enough_to_disturb_a_webrtc_receiver() {
    let flv = encode("-t 6 -vf select=not(between(t\\,1\\,5)) -vsync passthrough -c:v libx264 -bf 0 -c:a aac");
    let repeats = normalize(tags(&flv, 0))
        .into_iter()
        .filter(|(_, tag)| tag.track() == Some(TrackKind::Video) && (1_500..4_900).contains(&tag.timestamp));
    let longest_delay = repeats.map(|(at, tag)| at - i64::from(tag.timestamp)).max().unwrap();
    assert!(longest_delay < 6_600 / 90, "{longest_delay} ms");
}

#[test]
fn slow_or_late_video_is_no_still_screen() {
    let flv = encode("-c:v libx264 -bf 0 -c:a aac");
    let mut late = tags(&flv, 0);
    late.iter_mut().filter(|(_, tag)| tag.track() == Some(TrackKind::Video)).for_each(|(at, _)| *at += 1_500);
    late.sort_by_key(|(at, _)| *at);
    assert_eq!(normalize(late.clone()), unrepaired(late));
    let mut bursts = tags(&flv, 0);
    let is_video = |tag: &Tag| tag.track() == Some(TrackKind::Video);
    bursts.iter_mut().filter(|(at, tag)| is_video(tag) && *at > 0).for_each(|(at, _)| *at += 1_000 - *at % 1_000);
    bursts.sort_by_key(|(at, _)| *at);
    let after_first = |tags: Tags| tags.into_iter().filter(|(at, _)| *at > 2_000).collect::<Vec<_>>();
    assert_eq!(after_first(normalize(bursts.clone())), after_first(unrepaired(bursts)));
    let slow = tags(&encode("-t 8 -r 1 -c:v libx264 -bf 0 -c:a aac"), 0);
    let after_start = |tags: Tags| tags.into_iter().filter(|(at, _)| *at > 2_500).collect::<Vec<_>>();
    assert_eq!(after_start(normalize(slow.clone())), after_start(unrepaired(slow)));
}

#[test]
fn non_square_pixels_keep_their_shape() {
    let packager = Packager::record(tags(&encode("-an -s 96x72 -aspect 16:9 -c:v libx264"), 0));
    let multivariant =
        packager.window.multivariant_playlist(|_| "m".into(), Layout::short(Container::Fmp4), Choice::default());
    assert!(multivariant.contains("RESOLUTION=128x72"), "{multivariant}");
    assert!(packager.recording[0].init.data.windows(12).any(|bytes| bytes == b"pasp\0\0\0\x04\0\0\0\x03"));
}

#[test]
fn an_encoder_cannot_forge_an_envelope() {
    let original = unrepaired(tags(&CLIP, 0));
    let mut forged = original.clone();
    let at = original.iter().rposition(|(_, tag)| tag.is_keyframe()).unwrap();
    let (header, units) = original[at].1.body.split_at(5);
    forged[at].1.body = [header, b"\0\0\0\x02\x1f\x01", units].concat().into();
    assert_eq!(normalize(forged), original);
}
