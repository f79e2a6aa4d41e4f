//! Media playlists, rendered and compressed once per change of the window.

use super::etag;
use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use media::hls::{Container, Layout, PlaylistOptions, Window};
use proto::{StreamId, api::Rendition, stream::Latency, viewer};
use std::{
    io::Write as _,
    sync::{Arc, OnceLock},
};

/// Stand for the viewer's query in a rendered playlist: after segments, and after other playlists.
const PLACEHOLDER: &str = "\u{1}";
const PLAYLIST_PLACEHOLDER: &str = "\u{2}";

const LAYOUTS: usize = 8;
/// The media playlists of a stream, by what follows the stream id and its dot.
const FILES: [(&str, Layout); LAYOUTS] = {
    const fn layout(container: Container, latency: Latency, whole_gops: bool) -> Layout {
        Layout { container, latency, whole_gops }
    }
    [
        ("fmp4.m3u8", layout(Container::Fmp4, Latency::Low, false)),
        ("ts.m3u8", layout(Container::Ts, Latency::Low, false)),
        ("mobile.fmp4.m3u8", layout(Container::Fmp4, Latency::Mobile, false)),
        ("standard.fmp4.m3u8", layout(Container::Fmp4, Latency::Standard, false)),
        ("gop.fmp4.m3u8", layout(Container::Fmp4, Latency::Low, true)),
        ("gop.ts.m3u8", layout(Container::Ts, Latency::Low, true)),
        ("gop.mobile.fmp4.m3u8", layout(Container::Fmp4, Latency::Mobile, true)),
        ("gop.standard.fmp4.m3u8", layout(Container::Fmp4, Latency::Standard, true)),
    ]
};

pub(crate) fn parse_layout(file: &str) -> Option<Layout> {
    FILES.into_iter().find(|(name, _)| *name == file).map(|(_, layout)| layout)
}

/// Its place in [`FILES`]. MPEG-TS is the same at every latency.
fn index(layout: Layout) -> usize {
    let latency = if layout.container == Container::Ts { Latency::Low } else { layout.latency };
    FILES.iter().position(|(_, known)| *known == Layout { latency, ..layout }).unwrap_or_default()
}

pub(super) fn uri(stream: &StreamId, (rendition, layout): (Rendition, Layout), value: Option<&str>) -> String {
    format!("{}{}{}", prefix(stream, rendition), FILES[index(layout)].0, query(value))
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

fn query(value: Option<&str>) -> String {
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
    fn new(text: String) -> Arc<Self> {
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

/// The playlists of one state of a window, by rendition, by layout and by whether they are delta updates.
#[derive(Debug, Default)]
pub(super) struct Playlists([[[Rendered; 2]; LAYOUTS]; Rendition::ALL.len()]);

type Rendered = OnceLock<Option<Arc<Template>>>;

#[derive(Debug)]
pub(super) struct Template {
    text: String,
    names_playlists: bool,
    anonymous: Arc<Playlist>,
}

impl Template {
    /// The playlist for a viewer. The URIs of other playlists always have the viewer value, and those of media if `is_private`.
    pub(super) fn fill(&self, value: Option<&str>, is_private: bool) -> Arc<Playlist> {
        if value.is_none() || !(is_private || self.names_playlists) {
            return self.anonymous.clone();
        }
        let text = self.text.replace(PLACEHOLDER, &query(value.filter(|_| is_private)));
        Playlist::new(text.replace(PLAYLIST_PLACEHOLDER, &query(value)))
    }
}

impl Playlists {
    /// `None` if the window has no such rendition.
    pub(super) fn get(
        &self,
        window: &Window,
        stream: &StreamId,
        (rendition, layout): (Rendition, Layout),
        skip: bool,
    ) -> Option<Arc<Template>> {
        let render = || {
            let uri = &|other| uri(stream, (other, layout), None) + PLAYLIST_PLACEHOLDER;
            let options =
                PlaylistOptions { prefix: &prefix(stream, rendition), suffix: PLACEHOLDER, layout, skip, uri };
            let text = window.media_playlist(rendition, &options)?;
            let anonymous = Playlist::new(text.replace(PLACEHOLDER, "").replace(PLAYLIST_PLACEHOLDER, ""));
            Some(Arc::new(Template { anonymous, names_playlists: text.contains(PLAYLIST_PLACEHOLDER), text }))
        };
        self.0[rendition as usize][index(layout)][usize::from(skip)].get_or_init(render).clone()
    }
}
