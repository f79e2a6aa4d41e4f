//! HEVC, AV1 and VP9 pass unchanged.

use super::{
    decoding::{decode, ffmpeg},
    packager::{OPTIONS, Packager},
};
use media::{
    Frame, Track, TrackId,
    codec::{av1, h265, vp9},
    format::cmaf,
    hls::{Choice, Container, Variant},
};
use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

/// Open GOPs, as by x265's defaults, each with leading pictures.
pub(crate) const HEVC: &str = "-c:v libx265 -preset ultrafast -g 32 -x265-params bframes=4:b-adapt=0 -tag:v hvc1";
const AV1: &str = "-c:v libaom-av1 -usage realtime -cpu-used 8 -g 32";
const VP9: &str = "-c:v libvpx-vp9 -deadline realtime -g 32";

/// One track as FFmpeg writes it to MP4.
pub(crate) struct Clip {
    file: Vec<u8>,
    pub(crate) frames: Vec<Frame>,
}

impl Clip {
    pub(crate) fn new(options: &str) -> Self {
        let flags = "-movflags empty_moov+delay_moov+default_base_moof -use_editlist 0";
        let file = ffmpeg(&format!("-f lavfi -i {options} {flags} -f mp4 -"), &[]);
        let init = cmaf::Init::parse(file[..file.len().min(8_192)].to_vec().into()).unwrap();
        Self { frames: cmaf::frames(&init, &file.clone().into()).unwrap(), file }
    }

    pub(crate) fn video(options: &str) -> Self {
        Self::new(&format!("testsrc2=s=96x54:r=30000/1001 -t 5 -video_track_timescale 90000 {options}"))
    }

    pub(crate) fn track(&self) -> &Track {
        self.frames[0].format().unwrap()
    }

    pub(crate) fn as_track(&self, id: TrackId, change: impl Fn(Track) -> Track) -> Vec<Frame> {
        let track = change(Track { id, ..self.track().clone() });
        self.frames
            .iter()
            .map(|one| Frame::new(&track, (one.dts, one.pts), one.keyframe, one.data().to_vec()))
            .collect()
    }

    /// The checksums of its decoded frames.
    pub(crate) fn decoded(&self) -> Vec<String> {
        decode(&self.file)[0].clone()
    }
}

#[test]
fn every_frame_decodes_as_the_encoders() {
    for (options, codecs) in [(HEVC, "hvc1.1.6.L30.90"), (AV1, "av01.0.00M.08"), (VP9, "vp09.00.30.08")] {
        let clip = Clip::video(options);
        let packager = Packager::record_tracks(&[(&clip.frames, 0)]);
        let expected = clip.decoded();
        let [file] = &packager.play(Variant::ORIGINAL, Container::Fmp4)[..] else {
            panic!("{codecs} has a discontinuity")
        };
        assert_eq!((expected.len(), &decode(file)[0]), (150, &expected), "{codecs}");
        assert_eq!(decode(&packager.window.keyframe().unwrap())[0][0], expected[128], "{codecs}");
        let (attributes, _) = &packager.multivariant(OPTIONS.layout, Choice::default()).variants[0];
        assert_eq!([&attributes["CODECS"], &attributes["RESOLUTION"]], [codecs, "96x54"]);
    }
}

#[test]
fn hdr_video_names_its_range() {
    for codec in [HEVC, AV1, VP9] {
        for (transfer, range) in [("arib-std-b67", Some("HLG")), ("smpte2084", Some("PQ")), ("bt709", None)] {
            let clip = Clip::video(&format!("{codec} -frames:v 2 -color_primaries bt2020 -color_trc {transfer}"));
            let init = cmaf::Init::parse(clip.file[..clip.file.len().min(8_192)].to_vec().into()).unwrap();
            let presentation = media::hls::Presentation::new([&init]);
            let attributes = presentation.attributes(Variant::ORIGINAL);
            assert_eq!(attributes.split(",VIDEO-RANGE=").nth(1), range, "{codec} {transfer}");
            assert_eq!(presentation.hdr_range(Variant::COPY), None);
        }
    }
}

#[test]
fn leading_pictures_are_dropped_only_at_the_start() {
    let clip = Clip::video(HEVC);
    assert_eq!(h265::size(&clip.track().config), Some((96, 54)));
    let packager = Packager::record_tracks(&[(&clip.frames[5..], 0)]);
    let has_leading = packager.recording.iter().map(|segment| {
        cmaf::frames(&segment.init, &segment.data).unwrap().iter().any(|frame| h265::is_leading(frame.data()))
    });
    assert_eq!(has_leading.collect::<Vec<_>>(), [false, true, true, true]);
    assert_eq!(decode(&packager.play(Variant::ORIGINAL, Container::Fmp4)[0])[0], clip.decoded()[32..]);
}

#[test]
fn headers_are_read_as_ffmpeg_reads_them() {
    for format in ["yuv420p", "yuv420p10le", "yuv444p", "yuv422p12le"] {
        let [av1, vp9] = [AV1, VP9].map(|codec| Clip::video(&format!("{codec} -frames:v 3 -pix_fmt {format}")));
        let config = av1::config(av1.frames[0].data()).unwrap();
        assert_eq!((&config[..4], av1::size(&config)), (&av1.track().config[..4], Some((96, 54))), "{format}");
        let config = vp9::config(vp9.frames[0].data()).unwrap();
        let expected = &vp9.track().config;
        assert_eq!([config[0], config[2]], [expected[0], expected[2]], "{format}");
        assert!(av1.frames.iter().map(|frame| av1::is_keyframe(frame.data())).eq([true, false, false]));
        assert!(vp9.frames.iter().map(|frame| vp9::size(frame.data())).eq([Some((96, 54)), None, None]));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(4_096) })]

    #[test]
    fn any_header_that_parses_has_a_size_and_a_codec_string(first: u8, bytes in vec(any::<u8>(), 0..80)) {
        if let Some(config) = av1::config(&[&[first & 0x06 | 0x08], &*bytes].concat()) {
            prop_assert!(av1::size(&config).is_some() && av1::codec_string(&config).is_some());
        }
        let frame = [&[first & 0x33 | 0x80, 0x49, 0x83, 0x42], &*bytes].concat();
        prop_assert_eq!(vp9::config(&frame).and_then(|config| vp9::codec_string(&config)).is_some(), vp9::is_keyframe(&frame));
    }
}
