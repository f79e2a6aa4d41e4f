//! What a row of the matrix consists of: a clip, a way of publishing it, and what is expected. Pure.

use super::{
    clip::Clip,
    dropout::Dropout,
    flv::Edit,
    judge::{Expected, Fault},
};
use proto::{session::Protocol, wire::srt::reject};
use std::{ops::Range, time::Duration};

/// The second of the clip at which an encoder that reconnects is interrupted, and resumes.
pub(crate) const INTERRUPTION_SECOND: u32 = 6;
pub(crate) const INTERRUPTION: Duration = Duration::from_secs(3);

/// How a clip reaches the edge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Publisher {
    /// `ffmpeg -c copy` with these further output options.
    Ffmpeg(&'static str),
    /// Edited FLV tags through FFmpeg's RTMP client.
    Edited(Edit),
    /// Connects by RTMP, and sends its first tag only when players are waiting.
    Hesitant,
    /// FFmpeg stops cleanly, and another one continues with the case's clip and timestamps from zero.
    Reconnecting {
        first: Clip,
    },
    /// The clean clip's encoder fails, and one with the case's clip continues.
    Failing(Dropout),
    Gstreamer,
    /// This crate's WHIP client. It loses this many of the edge's `ClientHello` messages.
    Str0m {
        lost_hellos: u32,
    },
    Chromium,
    /// A shell command from the documentation.
    Documented(String),
}

/// The form in which the stream key is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Credential {
    Standard,
    KeyAlone,
    TrailingSpace,
    PercentEncoded,
}

/// The cluster on which a case runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setting {
    Shared,
    /// The shared cluster, with no other case running.
    Alone,
    /// Nodes with an SRT passphrase.
    Encrypted,
    /// A cluster of its own, because the case may crash a node.
    Isolated,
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
    Notice,
    Cleanup,
    Segments,
    Thumbnails,
    Captions,
    CaptionsButton,
    NalSize,
    Bitrate,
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
            Self::Notice => "notice",
            Self::Cleanup => "cleanup",
            Self::Segments => "segments",
            Self::Thumbnails => "thumbnails",
            Self::Captions => "captions",
            Self::CaptionsButton => "CC button",
            Self::NalSize => "NAL size",
            Self::Bitrate => "bitrate",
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

/// The faults that a known limit explains. Any other fault still fails the cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Video,
    Audio,
    Sync,
    Latency,
    Refusal(u32),
    Everything,
}

/// Something that the product is known not to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limit {
    pub(crate) scope: Scope,
    pub(crate) reason: &'static str,
}

impl Limit {
    pub(crate) fn explains(&self, fault: &Fault) -> bool {
        let scope = match fault {
            Fault::NoVideo
            | Fault::MissingFrames { .. }
            | Fault::Damaged(_)
            | Fault::Reordered(_)
            | Fault::Freeze(_)
            | Fault::Skip(_)
            | Fault::Speed(_) => Scope::Video,
            Fault::NoAudio | Fault::WrongTones(_) | Fault::Dropout(_) => Scope::Audio,
            Fault::Latency(_) => Scope::Latency,
            Fault::OutOfSync(_) => Scope::Sync,
            Fault::Refused(code) => Scope::Refusal(*code),
            Fault::Stall(_) | Fault::Other(_) => Scope::Everything,
            Fault::Untested(_) => return false,
        };
        self.scope == scope || self.scope == Scope::Everything
    }
}

const SRT_FROM_SRT_ONLY: Limit = Limit {
    scope: Scope::Refusal(reject::NOT_SUPPORTED_MEDIA),
    reason: "Only streams published by SRT play by SRT. For others, the edge refuses the player with code 1415.",
};

#[derive(Debug, Clone)]
pub(crate) struct Case {
    /// What `--only` takes.
    pub(crate) name: String,
    pub(crate) title: String,
    pub(crate) protocol: Protocol,
    pub(crate) clip: Clip,
    pub(crate) publisher: Publisher,
    pub(crate) credential: Credential,
    pub(crate) setting: Setting,
    /// The seconds of the clip that are judged.
    pub(crate) window: Range<u32>,
    pub(crate) subjects: Vec<Subject>,
    /// The codes that stream health must report. `a|b` accepts either.
    pub(crate) warnings: &'static [&'static str],
    pub(crate) limits: Vec<(Subject, Limit)>,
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
            setting: Setting::Shared,
            // A restream may take 6 s to start.
            window: 7..13,
            subjects: Output::ALL.map(Subject::Output).into(),
            warnings: &[],
            limits: Vec::new(),
        };
        let refused: &[Output] = if protocol == Protocol::Srt { &[] } else { &[Output::Srt] };
        case.check(Check::Health).check(Check::Sessions).limit(refused, SRT_FROM_SRT_ONLY)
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

    pub(crate) fn setting(self, setting: Setting) -> Self {
        Self { setting, ..self }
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

    pub(crate) fn limit(mut self, outputs: &[Output], limit: Limit) -> Self {
        self.limits.extend(outputs.iter().map(|output| (Subject::Output(*output), limit)));
        self
    }

    pub(crate) fn limited_check(mut self, check: Check, limit: Limit) -> Self {
        self.limits.push((Subject::Check(check), limit));
        self.check(check)
    }

    /// For a limit that ends the broadcast.
    pub(crate) fn limit_all(mut self, limit: Limit) -> Self {
        self.limits.extend(self.subjects.iter().map(|subject| (*subject, limit)));
        self
    }

    pub(crate) const fn dropout(&self) -> Option<Dropout> {
        if let Publisher::Failing(dropout) = self.publisher { Some(dropout) } else { None }
    }

    pub(crate) fn plays(&self, output: Output) -> bool {
        self.subjects.contains(&Subject::Output(output))
    }

    pub(crate) fn checks(&self, check: Check) -> bool {
        self.subjects.contains(&Subject::Check(check))
    }

    pub(crate) fn expected(&self, output: Output) -> Expected {
        // These players are connected when the encoder starts or returns, so they must get its first frame.
        let start = match (&self.publisher, output) {
            (Publisher::Hesitant, Output::Rtmp | Output::Flv) => 0,
            (Publisher::Reconnecting { .. }, Output::Rtmp | Output::Flv | Output::Restream) => INTERRUPTION_SECOND + 1,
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
