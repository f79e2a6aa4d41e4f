//! Media playlists, rendered and compressed once per change of the window.

use super::{
    etag,
    gzip::{GzipTemplate, gzip},
};
use bytes::Bytes;
use media::hls::{Container, GapListing, Layout, PlaylistOptions, Variant, Window};
use parking_lot::{Mutex, RwLock};
use proto::{StreamId, stream::Latency, viewer, wire::hls_push::VIEWER_VARIABLE};
use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, OnceLock},
};

/// Stand for the viewer's query in a rendered playlist: after segments, and after other playlists.
const PLACEHOLDER: &str = "\u{1}";
const PLAYLIST_PLACEHOLDER: &str = "\u{2}";

/// The most playlists cached per state of a window. The limit is needed because clients can name any caption language.
const CACHED_MAX: usize = 512;

const LAYOUTS: usize = 8;
/// The media playlists of a stream, by what follows the stream id and its dot.
const FILES: [(&str, Layout); LAYOUTS] = [
    ("fmp4.m3u8", Layout { container: Container::Fmp4, latency: Latency::Low, whole_gops: false }),
    ("ts.m3u8", Layout { container: Container::Ts, latency: Latency::Low, whole_gops: false }),
    ("mobile.fmp4.m3u8", Layout { container: Container::Fmp4, latency: Latency::Mobile, whole_gops: false }),
    ("standard.fmp4.m3u8", Layout { container: Container::Fmp4, latency: Latency::Standard, whole_gops: false }),
    ("gop.fmp4.m3u8", Layout { container: Container::Fmp4, latency: Latency::Low, whole_gops: true }),
    ("gop.ts.m3u8", Layout { container: Container::Ts, latency: Latency::Low, whole_gops: true }),
    ("gop.mobile.fmp4.m3u8", Layout { container: Container::Fmp4, latency: Latency::Mobile, whole_gops: true }),
    ("gop.standard.fmp4.m3u8", Layout { container: Container::Fmp4, latency: Latency::Standard, whole_gops: true }),
];

pub(crate) fn parse_layout(file: &str) -> Option<Layout> {
    FILES.into_iter().find(|(name, _)| *name == file).map(|(_, layout)| layout)
}

/// Its place in [`FILES`]. MPEG-TS is the same at every latency.
fn index(layout: Layout) -> usize {
    let latency = if layout.container == Container::Ts { Latency::Low } else { layout.latency };
    FILES.iter().position(|(_, known)| *known == Layout { latency, ..layout }).unwrap_or_default()
}

pub(super) fn uri(stream: &StreamId, (variant, layout): (Variant, Layout), value: Option<&str>) -> String {
    format!("{stream}.{variant}{}{}", FILES[index(layout)].0, query(value))
}

fn query(value: Option<&str>) -> String {
    value.map(|value| format!("?{}={value}", viewer::PARAM)).unwrap_or_default()
}

/// A response body and its entity tag.
pub(crate) type Playlist = (Bytes, Arc<str>);

fn tagged(body: Bytes) -> Playlist {
    let tag = etag(&body).into();
    (body, tag)
}

/// The playlists of one state of a window, by variant, by layout, by whether they are delta updates, and by their gaps.
#[derive(Debug, Default)]
pub(super) struct Playlists(RwLock<HashMap<Key, Option<Arc<Template>>>>);

type Key = (Variant, usize, bool, GapListing);

#[derive(Debug)]
pub(super) struct Template {
    text: String,
    names_playlists: bool,
    anonymous: Playlist,
    anonymous_gzip: OnceLock<Playlist>,
    /// By whether media URIs have the viewer value.
    pushed: [OnceLock<Bytes>; 2],
    /// By whether media URIs have the viewer value, and by its length, of which there are few.
    personal: Mutex<BTreeMap<(bool, usize), Arc<Personal>>>,
}

/// The playlist for all viewer values of one length. Each has its own URL, so they can share entity tags.
#[derive(Debug)]
struct Personal {
    /// The text around the values.
    pieces: Vec<String>,
    tag: Arc<str>,
    gzip: OnceLock<(GzipTemplate, Arc<str>)>,
}

impl Template {
    /// The playlist without a viewer value.
    pub(super) fn anonymous(&self, compressed: bool) -> Playlist {
        let compress = || tagged(gzip(&self.anonymous.0));
        if compressed { self.anonymous_gzip.get_or_init(compress) } else { &self.anonymous }.clone()
    }

    /// The playlist for a viewer. The URIs of other playlists always have the viewer value, and those of media if `is_private`.
    pub(super) fn fill(&self, value: Option<&str>, is_private: bool, compressed: bool) -> Playlist {
        let Some(value) = value.filter(|_| is_private || self.names_playlists) else {
            return self.anonymous(compressed);
        };
        let personal = self.personal(is_private, value.len());
        let text = personal.pieces.join(value);
        if !compressed {
            return (text.into(), personal.tag.clone());
        }
        let (template, tag) = personal
            .gzip
            .get_or_init(|| (GzipTemplate::new(&personal.pieces, value.len()), etag(personal.tag.as_bytes()).into()));
        (template.compress(text.as_bytes()), tag.clone())
    }

    /// The gzipped playlist of pushed responses, into which each player puts its own viewer value.
    pub(super) fn pushed(&self, is_private: bool) -> &Bytes {
        let compressed = false;
        let compress = || gzip(&self.fill(Some(VIEWER_VARIABLE), is_private, compressed).0);
        self.pushed[usize::from(is_private)].get_or_init(compress)
    }

    fn personal(&self, is_private: bool, len: usize) -> Arc<Personal> {
        let mut all = self.personal.lock();
        if let Some(known) = all.get(&(is_private, len)) {
            return known.clone();
        }
        let text = self.text.replace(PLACEHOLDER, if is_private { PLAYLIST_PLACEHOLDER } else { "" });
        let text = text.replace(PLAYLIST_PLACEHOLDER, &query(Some(PLACEHOLDER)));
        let pieces = text.split(PLACEHOLDER).map(str::to_owned).collect();
        let tag = etag(text.as_bytes()).into();
        let personal = Arc::new(Personal { pieces, tag, gzip: OnceLock::new() });
        all.insert((is_private, len), personal.clone());
        personal
    }
}

impl Playlists {
    /// `None` if the window has no such rendition.
    pub(super) fn get(
        &self,
        window: &Window,
        stream: &StreamId,
        (variant, layout): (Variant, Layout),
        skip: bool,
        gaps: GapListing,
    ) -> Option<Arc<Template>> {
        let render = || {
            let uri = &|other| uri(stream, (other, layout), None) + PLAYLIST_PLACEHOLDER;
            let options = PlaylistOptions {
                prefix: &format!("{stream}.{variant}"),
                suffix: PLACEHOLDER,
                layout,
                skip,
                gaps,
                uri,
            };
            let text = window.media_playlist(variant, &options)?;
            let anonymous = tagged(text.replace(PLACEHOLDER, "").replace(PLAYLIST_PLACEHOLDER, "").into());
            Some(Arc::new(Template {
                names_playlists: text.contains(PLAYLIST_PLACEHOLDER),
                text,
                anonymous,
                anonymous_gzip: OnceLock::new(),
                pushed: Default::default(),
                personal: Mutex::default(),
            }))
        };
        let key = (variant, index(layout), skip, gaps);
        let known = self.0.read().get(&key).cloned();
        known.unwrap_or_else(|| {
            let mut all = self.0.write();
            if all.len() < CACHED_MAX { all.entry(key).or_insert_with(render).clone() } else { render() }
        })
    }
}
