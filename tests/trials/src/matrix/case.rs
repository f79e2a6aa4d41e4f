//! What a row of the matrix consists of: a clip, a way of publishing it, and what is expected. Pure.

use super::{clip::Clip, dropout::Dropout, ffmpeg::TRACKS, file::MediaFile, flv::Edit, judge::Expected, tracks};
use proto::{api::Rendition, session::Protocol};
use std::{ops::Range, sync::Arc, time::Duration};

/// The second of the clip at which an encoder that reconnects is interrupted, and resumes.
pub(crate) const INTERRUPTION_SECOND: u32 = 6;
pub(crate) const INTERRUPTION: Duration = Duration::from_secs(3);

/// The seconds in which the clip of [`Check::Still`] has no video.
pub(crate) const STILL: Range<u32> = 3..14;

/// How a clip reaches the edge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Publisher {
    /// `ffmpeg -c copy` with these further output options.
    Ffmpeg(&'static str),
    /// The same by Enhanced RTMP.
    Enhanced(&'static str),
    /// Edited FLV tags through FFmpeg's RTMP client.
    Edited(Edit),
    /// Connects by RTMP, and sends its first tag only when players are waiting.
    Hesitant,
    /// FFmpeg stops cleanly, and another one continues with the case's clip and timestamps from zero.
    Reconnecting {
        first: Clip,
    },
    /// The audio is that of `first` at the start, and changes to the case's within one connection.
    ChangingAudio {
        first: Clip,
    },
    /// The clean clip's encoder fails, and one with the case's clip continues.
    Failing(Dropout),
    /// FFmpeg by SRT with its default latency, across 40 ms of round trip and 5% loss each way.
    Lossy,
    /// FFmpeg without `-re`, which ends with the clip.
    Unpaced,
    Gstreamer,
    /// It forwards the transport stream that FFmpeg sends it by UDP.
    SrtLiveTransmit,
    /// This crate's WHIP client. It loses this many of the edge's `ClientHello` messages.
    Str0m {
        lost_hellos: u32,
    },
    Chromium(BrowserVideo),
    /// A shell command from the documentation.
    Documented(String),
    /// A file without the test signal, in a loop.
    File(Arc<MediaFile>),
    /// An edge pulls the clip from another server.
    Pulled(super::sources::Server),
}

/// The form in which the stream key is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Credential {
    Standard,
    KeyAlone,
    KeyAsUser,
    TrailingSpace,
    PercentEncoded,
    /// The standard form. The stream also has its own SRT passphrase.
    WithPassphrase,
}

/// The part of a transport stream that carries the test signal. Any other part fails when it is judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Selection {
    Default,
    SecondAudio,
    SecondProgram,
}

impl Selection {
    /// What the publisher appends to its SRT stream ID.
    pub(crate) const fn option(self) -> &'static str {
        match self {
            Self::Default => "",
            Self::SecondAudio => ",audio=2",
            Self::SecondProgram => ",program=2",
        }
    }

    /// FFmpeg's options for the same tracks, for an SRT viewer, which receives all of them.
    pub(crate) const fn tracks(self) -> &'static str {
        match self {
            Self::Default => TRACKS,
            Self::SecondAudio => "-map 0:v -map 0:a:1",
            Self::SecondProgram => "-map 0:p:2:v -map 0:p:2:a",
        }
    }
}

/// What Chromium publishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum BrowserVideo {
    H264,
    Vp8,
    /// H.264 at twice the size, and at the usual one.
    Simulcast,
}

/// The cluster on which a case runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setting {
    Shared,
    /// The shared cluster, with no other case running.
    Alone,
    /// A cluster whose nodes may be killed, with no other case running.
    Expendable,
}

impl Setting {
    pub(crate) const fn is_exclusive(self) -> bool {
        matches!(self, Self::Alone | Self::Expendable)
    }
}

/// What decides the watch page's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PageMode {
    Automatic,
    /// The browser has no WebRTC.
    WithoutWebrtc,
    /// The stream has `real_time` set. Frames must be in order from the first one on.
    RealTime,
}

/// The columns of the matrix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Output {
    Page,
    Whep,
    LlHls,
    Hls,
    Flv,
    Rtmp,
    Srt,
    Restream,
    Recording,
    Mp4,
}

impl Output {
    pub(crate) const ALL: [Self; 10] = [
        Self::Page,
        Self::Whep,
        Self::LlHls,
        Self::Hls,
        Self::Flv,
        Self::Rtmp,
        Self::Srt,
        Self::Restream,
        Self::Recording,
        Self::Mp4,
    ];

    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Page => "Page",
            Self::Whep => "WHEP",
            Self::LlHls => "LL-HLS",
            Self::Hls => "HLS",
            Self::Flv => "FLV",
            Self::Rtmp => "RTMP",
            Self::Srt => "SRT",
            Self::Restream => "Restream",
            Self::Recording => "Recording",
            Self::Mp4 => "MP4",
        }
    }
}

/// What is verified besides the outputs. `how.txt` describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Check {
    Health,
    Sessions,
    Aiortc,
    Str0m,
    HlsJs,
    Startup,
    Continuity,
    Rendition,
    Cleanup,
    Segments,
    Thumbnails,
    Captions,
    CaptionsButton,
    NalSize,
    Bitrate,
    Still,
    Shape,
    Delivery,
    FrozenNode,
    Overload,
    Tracks(tracks::Check),
}

impl Check {
    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Health => "health",
            Self::Sessions => "sessions",
            Self::Aiortc => "aiortc",
            Self::Str0m => "str0m",
            Self::HlsJs => "hls.js",
            Self::Startup => "startup",
            Self::Continuity => "continuity",
            Self::Rendition => "rendition",
            Self::Cleanup => "cleanup",
            Self::Segments => "segments",
            Self::Thumbnails => "thumbnails",
            Self::Captions => "captions",
            Self::CaptionsButton => "CC button",
            Self::NalSize => "NAL size",
            Self::Bitrate => "bitrate",
            Self::Still => "still",
            Self::Shape => "shape",
            Self::Delivery => "delivery",
            Self::FrozenNode => "frozen node",
            Self::Overload => "overload",
            Self::Tracks(check) => check.title(),
        }
    }
}

/// What a cell is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    Output(Output),
    Check(Check),
}

impl Subject {
    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Output(output) => output.title(),
            Self::Check(check) => check.title(),
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Case {
    /// What `--only` takes.
    pub(crate) name: String,
    pub(crate) title: String,
    pub(crate) protocol: Protocol,
    pub(crate) clip: Clip,
    pub(crate) publisher: Publisher,
    pub(crate) credential: Credential,
    pub(crate) selection: Selection,
    pub(crate) setting: Setting,
    pub(crate) page: PageMode,
    /// The stream has `video: h264` instead of the default.
    pub(crate) converted: bool,
    /// The seconds of the clip that are judged.
    pub(crate) window: Range<u32>,
    pub(crate) subjects: Vec<Subject>,
    /// The codes that stream health must report.
    pub(crate) warnings: &'static [&'static str],
}

impl Case {
    /// The clean clip, sent by FFmpeg and played on every output.
    pub(crate) fn new(protocol: Protocol, name: &str, title: &str) -> Self {
        let case = Self {
            name: name.to_owned(),
            title: title.to_owned(),
            protocol,
            clip: Clip::CLEAN,
            publisher: Publisher::Ffmpeg(""),
            credential: Credential::Standard,
            selection: Selection::Default,
            setting: Setting::Shared,
            page: PageMode::Automatic,
            converted: false,
            // A restream may take 6 s to start.
            window: 7..13,
            subjects: Output::ALL.map(Subject::Output).into(),
            warnings: &[],
        };
        case.check(Check::Health).check(Check::Sessions)
    }

    pub(crate) fn clip(self, clip: Clip) -> Self {
        Self { clip, ..self }
    }

    pub(crate) fn video(mut self, options: &'static str) -> Self {
        self.clip.video = Some(options);
        self
    }

    pub(crate) fn audio(mut self, options: &'static str) -> Self {
        self.clip.audio = Some(options);
        self
    }

    pub(crate) fn publisher(self, publisher: Publisher) -> Self {
        Self { publisher, ..self }
    }

    pub(crate) fn credential(self, credential: Credential) -> Self {
        Self { credential, ..self }
    }

    pub(crate) fn selection(self, selection: Selection) -> Self {
        Self { selection, ..self }
    }

    pub(crate) fn setting(self, setting: Setting) -> Self {
        Self { setting, ..self }
    }

    pub(crate) fn page(self, page: PageMode) -> Self {
        Self { page, ..self }
    }

    pub(crate) fn converted(self) -> Self {
        Self { converted: true, ..self }
    }

    pub(crate) fn window(self, window: Range<u32>) -> Self {
        Self { window, ..self }
    }

    pub(crate) fn warns(self, warnings: &'static [&'static str]) -> Self {
        Self { warnings, ..self }
    }

    pub(crate) fn only(mut self, outputs: &[Output]) -> Self {
        self.subjects.retain(|subject| !matches!(subject, Subject::Output(output) if !outputs.contains(output)));
        self
    }

    pub(crate) fn check(mut self, check: Check) -> Self {
        self.subjects.push(Subject::Check(check));
        self
    }

    pub(crate) const fn dropout(&self) -> Option<Dropout> {
        if let Publisher::Failing(dropout) = self.publisher { Some(dropout) } else { None }
    }

    pub(crate) fn file(&self) -> Option<&MediaFile> {
        if let Publisher::File(file) = &self.publisher { Some(file) } else { None }
    }

    pub(crate) fn plays(&self, output: Output) -> bool {
        self.subjects.contains(&Subject::Output(output))
    }

    /// The rendition that WHEP and LL-HLS play instead of the source.
    pub(crate) fn rendition(&self) -> Option<Rendition> {
        self.checks(Check::Rendition).then_some(Rendition::P144)
    }

    pub(crate) fn checks(&self, check: Check) -> bool {
        self.subjects.contains(&Subject::Check(check))
    }

    pub(crate) fn expected(&self, output: Output) -> Expected {
        // These players are connected when the encoder starts or returns, so they must get its first frame. So must a recording.
        let start = match (&self.publisher, output) {
            (Publisher::Hesitant, Output::Rtmp | Output::Flv) => 0,
            (Publisher::Reconnecting { .. }, Output::Rtmp | Output::Flv | Output::Srt | Output::Restream) => {
                INTERRUPTION_SECOND + 1
            }
            (Publisher::Documented(_) | Publisher::Unpaced, Output::Recording | Output::Mp4) => 0,
            _ => self.window.start,
        };
        Expected {
            window: start..self.window.end,
            frame_rate: self.clip.video.map(|_| self.clip.frame_rate),
            layout: self.clip.audio.map(|_| self.clip.layout),
            synchronized: true,
        }
    }
}
