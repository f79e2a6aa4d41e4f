//! The work of one ffmpeg. A job consists of numbers and enums, so no text of a user can reach the command line.

use super::cost::{COST_MIN, CostMeter, FRAME_RATE_DEFAULT, FRAME_RATE_MAX, Preset, Size, cost};
use proto::api::{Rendition, RenditionInfo};
use serde::{Deserialize, Serialize};
use std::fmt::Write as _;

/// Larger input is refused by the decoder.
const INPUT_PIXELS_MAX: u32 = 4_096 * 2_304;
/// Converted video is scaled down to this shorter side.
const SHORT_SIDE_MAX: u32 = 1_080;
const KBPS_720P30: f64 = 2_500.0;
/// Video that is not part of a ladder may use this many times the bitrate, because nobody asked to reduce it.
const CONVERSION_HEADROOM: u32 = 2;
const INGEST_KBPS_MAX: u32 = 12_000;
/// The shorter sides and presets of the copy for WebRTC, best first. Speed is raised before the size is reduced, which keeps slides legible.
const COPIES: [(u32, Preset); 6] = [
    (SHORT_SIDE_MAX, Preset::Veryfast),
    (SHORT_SIDE_MAX, Preset::Superfast),
    (720, Preset::Superfast),
    (720, Preset::Ultrafast),
    (480, Preset::Ultrafast),
    (360, Preset::Ultrafast),
];

/// Video as an encoder sends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VideoProfile {
    /// In square pixels.
    pub width: u32,
    pub height: u32,
    pub frame_rate: u32,
    pub interlaced: bool,
    pub webrtc_safe: bool,
    /// It is not H.264.
    pub needs_copy: bool,
}

impl VideoProfile {
    /// Whether a job that was made for `other` also suits this. Measured frame rates vary.
    pub fn is_like(&self, other: &Self) -> bool {
        (self.width, self.height, self.interlaced) == (other.width, other.height, other.interlaced)
            && self.frame_rate.abs_diff(other.frame_rate) <= self.frame_rate.max(other.frame_rate) / 3
    }

    fn scaled(&self, name: Rendition, short_side: u32, headroom: u32) -> Output {
        let (width, height) = fit((self.width, self.height), short_side);
        // Bitrate grows more slowly than the pixel rate.
        let share = (f64::from(width) * f64::from(height) / (1_280.0 * 720.0)).powf(0.85)
            * (f64::from(self.frame_rate.max(15)) / 30.0).sqrt();
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "positive, and the cast saturates")]
        let kbps = (KBPS_720P30 * share) as u32;
        Output {
            info: RenditionInfo { name, width, height },
            kbps: kbps.max(64).saturating_mul(headroom),
            preset: Preset::default(),
        }
    }

    /// The possible copies for WebRTC viewers, each cheaper than the one before.
    pub fn webrtc_copies(&self) -> Vec<Output> {
        let copy = |(side, preset)| Output { preset, ..self.scaled(Rendition::Source, side, CONVERSION_HEADROOM) };
        let mut copies = Vec::from(COPIES.map(copy));
        copies.dedup();
        copies
    }

    /// The possible replacements for some of its frames, each cheaper than the one before. They have its size.
    pub fn replacements(&self) -> Vec<Output> {
        let output = self.scaled(Rendition::Source, u32::MAX, CONVERSION_HEADROOM);
        [Preset::Veryfast, Preset::Superfast, Preset::Ultrafast].map(|preset| Output { preset, ..output }).into()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Output {
    pub info: RenditionInfo,
    /// The upper limit. Simple content takes less.
    pub kbps: u32,
    pub preset: Preset,
}

/// The wanted renditions that are smaller than the source, largest first.
pub fn ladder(source: &VideoProfile, wanted: &[Rendition]) -> Vec<Output> {
    let rung = |name: Rendition| {
        let side =
            name.short_side().filter(|side| wanted.contains(&name) && *side < source.width.min(source.height))?;
        Some(source.scaled(name, side, 1))
    };
    Rendition::ALL.into_iter().filter_map(rung).collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Container {
    Flv,
    Matroska,
}

impl Container {
    pub const fn demuxer(self) -> &'static str {
        match self {
            Self::Flv => "flv",
            Self::Matroska => "matroska",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Job {
    /// Any audio to AAC-LC. `surround` is the number of channels, if it is more than two.
    Audio { container: Container, surround: Option<u8> },
    /// Any video to H.264. `size` and `frame_rate` are those of the input, if they are known.
    Video { container: Container, deinterlace: bool, size: Option<Size>, frame_rate: Option<u32> },
    /// Video to H.264 renditions. Frames before `start_ms` are only decoded.
    Renditions { source: VideoProfile, outputs: Vec<Output>, start_ms: u32 },
}

impl Job {
    pub const OUTPUTS_MAX: usize = Rendition::ALL.len();
    /// The configuration that ffmpeg writes for [`Self::Audio`] without `surround`: AAC-LC, 48 kHz, stereo, no SBR.
    pub const STEREO_CONFIG: &[u8] = &[0x11, 0x90, 0x56, 0xE5, 0];

    pub const fn container(&self) -> Container {
        match self {
            Self::Audio { container, .. } | Self::Video { container, .. } => *container,
            Self::Renditions { .. } => Container::Matroska,
        }
    }

    pub const fn outputs(&self) -> usize {
        match self {
            Self::Audio { .. } | Self::Video { .. } => 1,
            Self::Renditions { outputs, .. } => outputs.len(),
        }
    }

    /// Whether its track would not play at all for its viewers without it.
    pub fn is_required(&self) -> bool {
        let Self::Renditions { source, outputs, .. } = self else { return true };
        source.needs_copy && outputs.iter().all(|output| output.info.name == Rendition::Source)
    }

    pub const fn encodes_video(&self) -> bool {
        !matches!(self, Self::Audio { .. })
    }

    /// Estimated thousandths of a core. For [`Self::Video`], [`Self::cost_meter`] refines it.
    pub fn cost(&self) -> u32 {
        match self {
            Self::Audio { .. } | Self::Video { size: None, .. } => COST_MIN,
            Self::Video { size: Some(size), frame_rate, .. } => {
                cost(*size, [(fit(*size, SHORT_SIDE_MAX), Preset::default())], frame_rate.unwrap_or(FRAME_RATE_DEFAULT))
            }
            Self::Renditions { source, outputs, .. } => {
                let sizes = outputs.iter().map(|one| ((one.info.width, one.info.height), one.preset));
                // The other codecs take about half as long again to decode.
                let width = if source.needs_copy { source.width.saturating_mul(3) / 2 } else { source.width };
                cost((width, source.height), sizes, source.frame_rate)
            }
        }
    }

    pub const fn cost_meter(&self) -> Option<CostMeter> {
        if let Self::Video { size, frame_rate, .. } = self { Some(CostMeter::new(*size, *frame_rate)) } else { None }
    }

    /// The options before `-i`. Probing is off, because it would delay the first frame.
    pub fn input_arguments() -> Vec<String> {
        words(&format!("-probesize 32 -analyzeduration 1 -fpsprobesize 0 -max_pixels {INPUT_PIXELS_MAX} -copyts"))
    }

    /// The options after `-i`. Output `n` is written as FLV to the file descriptor `first_fd + n`.
    pub fn output_arguments(&self, encoder: &str, first_fd: usize) -> Vec<String> {
        let mut text = String::from("-filter_threads 1 -filter_complex_threads 1");
        let mut add = |options: &str, index: usize| {
            let flv = "-flush_packets 1 -avoid_negative_ts disabled -flvflags no_duration_filesize+no_metadata -f flv";
            write!(text, " {options} {flv} pipe:{}", first_fd + index).expect("writing to a string cannot fail");
        };
        match self {
            Self::Audio { surround, .. } => {
                let (channels, kbps) = surround.map_or((2, 160), |channels| (channels.min(8), 384));
                add(
                    &format!(
                        "-map 0:a:0 -af aresample=48000:async=1 -ac {channels} -c:a aac -aac_coder fast -b:a {kbps}k"
                    ),
                    0,
                );
            }
            Self::Video { deinterlace, .. } => {
                // WebRTC receivers ignore the sample aspect ratio, so pixels are made square.
                let factor = format!("min(1,{SHORT_SIDE_MAX}/min(iw*sar,ih))");
                let scale = format!("scale='round(iw*sar*{factor}/2)*2':'round(ih*{factor}/2)*2',setsar=1");
                // SRS starts to bridge a WebRTC publisher at its second keyframe, and HLS waits only so long for video.
                let keyframes = "-force_key_frames expr:if(isnan(prev_forced_t),1,gte(t,prev_forced_t+0.98)) -g 600";
                let video = encode(encoder, Preset::default(), INGEST_KBPS_MAX, FRAME_RATE_DEFAULT, 0);
                add(&format!("-map 0:v:0 -vf {}{scale} {keyframes} {video}", deinterlacer(*deinterlace)), 0);
            }
            Self::Renditions { source, outputs, start_ms } => {
                let rate = source.frame_rate.clamp(1, FRAME_RATE_MAX);
                let mut graph = format!(
                    "-filter_complex [0:v:0]trim=start={start_ms}ms,{}split={}",
                    deinterlacer(source.interlaced),
                    outputs.len()
                );
                graph.extend((0..outputs.len()).map(|index| format!("[in{index}]")));
                graph.extend(outputs.iter().enumerate().map(|(index, Output { info, .. })| {
                    format!(";[in{index}]scale={}:{}:flags=bilinear,setsar=1[out{index}]", info.width, info.height)
                }));
                for (index, Output { info, kbps, preset }) in outputs.iter().enumerate() {
                    let threads = cost((0, 0), [((info.width, info.height), *preset)], rate).div_ceil(600);
                    let graph = std::mem::take(&mut graph);
                    let video = encode(encoder, *preset, *kbps, rate, threads);
                    add(&format!("{graph} -map [out{index}] -force_key_frames source -g {rate} {video}"), index);
                }
            }
        }
        words(&text)
    }
}

/// Scales down to a shorter side of at most `short_side`, in even numbers of pixels.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "positive, and the cast saturates")]
fn fit((width, height): Size, short_side: u32) -> Size {
    let own = width.min(height).max(1);
    let scale = |side: u32| (f64::from(side) * f64::from(short_side.min(own)) / f64::from(own) / 2.0).round() * 2.0;
    [width, height].map(|side| scale(side).max(2.0) as u32).into()
}

const fn deinterlacer(wanted: bool) -> &'static str {
    if wanted { "yadif=deint=interlaced," } else { "" }
}

/// H.264 without B-frames or lookahead, with the input's timestamps. Zero threads lets the encoder choose.
pub(crate) fn encode(encoder: &str, preset: Preset, kbps: u32, frame_rate: u32, threads: u32) -> String {
    let tuning = match encoder {
        "libx264" => {
            let preset = preset.name();
            format!("-preset {preset} -tune zerolatency -crf 22 -forced-idr 1 -x264-params scenecut=0:fps={frame_rate}")
        }
        "h264_nvenc" => format!("-zerolatency 1 -delay 0 -forced-idr 1 -b:v {kbps}k"),
        _ => format!("-b:v {kbps}k"),
    };
    format!(
        "-c:v {encoder} {tuning} -threads {threads} -pix_fmt yuv420p -bf 0 -maxrate {kbps}k -bufsize {}k \
         -fps_mode passthrough -enc_time_base 1:1000",
        kbps / 2
    )
}

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use Rendition::{P240, P480, P720, Source};

    fn profile(width: u32, height: u32) -> VideoProfile {
        VideoProfile { width, height, frame_rate: 30, interlaced: false, webrtc_safe: true, needs_copy: false }
    }

    #[test]
    fn ladder_keeps_the_aspect_ratio_and_never_upscales() {
        let sizes = |width, height| {
            let outputs = ladder(&profile(width, height), &[P240, Source, P720, P480]);
            outputs.iter().map(|output| (output.info.width, output.info.height)).collect::<Vec<_>>()
        };
        assert_eq!(sizes(1920, 1080), [(1280, 720), (854, 480), (426, 240)]);
        assert_eq!(sizes(720, 1280), [(480, 854), (240, 426)]);
        assert_eq!(sizes(320, 240), []);
    }

    #[test]
    fn webrtc_copy_is_at_most_1080p_and_costs_by_its_pixels() {
        let size = |output: Output| (output.info.width, output.info.height);
        assert_eq!(size(profile(3840, 2160).webrtc_copies()[0]), (1920, 1080));
        let source = profile(1280, 720);
        assert_eq!(size(source.webrtc_copies()[0]), (1280, 720));
        assert_eq!(Job::Renditions { source, outputs: vec![source.webrtc_copies()[0]], start_ms: 0 }.cost(), 600);
    }

    #[test]
    fn cheaper_copies_are_faster_and_then_smaller() {
        let source = profile(1920, 1080);
        let job = |copy: Output| Job::Renditions { source, outputs: vec![copy], start_ms: 0 };
        let costs: Vec<_> =
            source.webrtc_copies().into_iter().map(|copy| (copy.info.height, job(copy).cost())).collect();
        assert_eq!(costs, [(1080, 1_350), (1080, 922), (720, 610), (720, 470), (480, 408), (360, 387)]);
        assert!(job(source.webrtc_copies()[1]).output_arguments("libx264", 3).join(" ").contains("-preset superfast"));
        assert_eq!(profile(320, 180).webrtc_copies().len(), 3);
    }

    #[test]
    fn conversion_costs_by_its_input_too() {
        let cost =
            |size| Job::Video { container: Container::Matroska, deinterlace: false, size, frame_rate: None }.cost();
        assert_eq!([None, Some((1_920, 1_080)), Some((3_840, 2_160))].map(cost), [30, 1_350, 2_430]);
    }

    #[test]
    fn a_slow_camera_is_charged_at_its_frame_rate_and_a_fast_one_gets_a_copy_that_fits_one_core() {
        let job = Job::Video {
            container: Container::Matroska,
            deinterlace: false,
            size: Some((2_560, 1_440)),
            frame_rate: Some(10),
        };
        assert_eq!(job.cost(), 543);
        let source = VideoProfile { needs_copy: true, ..profile(1_920, 1_080) };
        let job = |copy| Job::Renditions { source, outputs: vec![copy], start_ms: 0 };
        let copy = source.webrtc_copies().into_iter().find(|copy| job(*copy).cost() <= 1_000).unwrap();
        assert_eq!((copy.info.height, job(copy).is_required()), (720, true));
    }
}
