//! Media playlists, rendered and compressed once per change of the window.

use super::etag;
use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use media::hls::{Container, PlaylistOptions, Window};
use proto::{StreamId, api::Rendition, viewer};
use std::{
    borrow::Cow,
    io::Write as _,
    sync::{Arc, OnceLock},
};

/// Stands for the viewer's query in a rendered playlist.
const PLACEHOLDER: &str = "\u{1}";
/// Edges of 0.1 number segments from `epoch << 26` and discontinuities from `epoch << 8`.
const LEGACY_SHIFTS: (u32, u32) = (26, 8);
/// How many reconnects and failovers a stream may have during an upgrade before its numbers at an edge of 0.1 overtake ours.
const LEGACY_EPOCH_LEAD: u64 = 16;

/// The media playlists of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Variant {
    Fmp4,
    Ts,
    /// MPEG-TS under the URL that edges of 0.1 hand out.
    Legacy,
}

impl Variant {
    /// What follows the stream id and its dot.
    pub(super) const fn file(self) -> &'static str {
        match self {
            Self::Fmp4 => "fmp4.m3u8",
            Self::Ts => "ts.m3u8",
            Self::Legacy => "m3u8",
        }
    }

    pub(crate) fn parse(file: &str) -> Option<Self> {
        [Self::Fmp4, Self::Ts, Self::Legacy].into_iter().find(|variant| variant.file() == file)
    }

    pub(super) const fn container(self) -> Container {
        match self {
            Self::Fmp4 => Container::Fmp4,
            Self::Ts | Self::Legacy => Container::Ts,
        }
    }

    pub(super) fn uri(self, stream: &StreamId, rendition: Rendition, value: Option<&str>) -> String {
        format!("{}{}{}", prefix(stream, rendition), self.file(), query(value))
    }
}

/// What the names of a rendition's playlists and segments start with, such as `cam.480p.`.
fn prefix(stream: &StreamId, rendition: Rendition) -> String {
    if rendition == Rendition::Source { format!("{stream}.") } else { format!("{stream}.{}.", rendition.as_str()) }
}

/// Splits what follows the stream id and its dot.
pub(crate) fn split_rendition(file: &str) -> (Rendition, &str) {
    let named = file.split_once('.').and_then(|(name, rest)| Some((Rendition::parse(name)?, rest)));
    named.filter(|(name, _)| *name != Rendition::Source).unwrap_or((Rendition::Source, file))
}

pub(super) fn query(value: Option<&str>) -> String {
    value.map(|value| format!("?{}={value}", viewer::PARAM)).unwrap_or_default()
}

pub(crate) fn gzip(text: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text).and_then(|()| encoder.finish()).expect("writing to memory cannot fail").into()
}

#[derive(Debug)]
pub(crate) struct Playlist {
    plain: (Bytes, String),
    compressed: OnceLock<(Bytes, String)>,
}

impl Playlist {
    pub(super) fn new(text: String) -> Arc<Self> {
        let etag = etag(text.as_bytes());
        Arc::new(Self { plain: (text.into(), etag), compressed: OnceLock::new() })
    }

    /// The body and its entity tag.
    pub(crate) fn encoded(&self, compressed: bool) -> &(Bytes, String) {
        if !compressed {
            return &self.plain;
        }
        self.compressed.get_or_init(|| {
            let body = gzip(&self.plain.0);
            (body.clone(), etag(&body))
        })
    }
}

/// The playlists of one state of a window, by rendition, by variant and by whether they are delta updates.
#[derive(Debug, Default)]
pub(super) struct Playlists([[[OnceLock<Arc<Template>>; 2]; 3]; Rendition::ALL.len()]);

#[derive(Debug)]
pub(super) struct Template {
    text: String,
    anonymous: Arc<Playlist>,
}

impl Template {
    /// The playlist, with a viewer value in every URI if one is given.
    pub(super) fn fill(&self, value: Option<&str>) -> Arc<Playlist> {
        if value.is_some() {
            Playlist::new(self.text.replace(PLACEHOLDER, &query(value)))
        } else {
            self.anonymous.clone()
        }
    }
}

impl Playlists {
    /// `window` is that of `rendition`.
    pub(super) fn get(
        &self,
        window: &Window,
        stream: &StreamId,
        (rendition, variant): (Rendition, Variant),
        skip: bool,
    ) -> Arc<Template> {
        let render = || {
            let (mut window, mut epoch) = (Cow::Borrowed(window), 0);
            if variant == Variant::Legacy {
                // A player that comes from an edge of 0.1 restarts at the oldest segment, so a short playlist repeats less.
                window.to_mut().shrink(0);
                epoch = window.first_epoch().saturating_add(LEGACY_EPOCH_LEAD);
            }
            let text = window.media_playlist(&PlaylistOptions {
                prefix: &prefix(stream, rendition),
                suffix: PLACEHOLDER,
                container: variant.container(),
                skip,
                sequence_offset: epoch << LEGACY_SHIFTS.0,
                discontinuity_offset: epoch << LEGACY_SHIFTS.1,
            });
            Arc::new(Template { anonymous: Playlist::new(text.replace(PLACEHOLDER, "")), text })
        };
        self.0[rendition as usize][variant as usize][usize::from(skip)].get_or_init(render).clone()
    }
}
