//! Live HLS (docs/hls.md).
//!
//! One edge packages a stream, and other edges with viewers or a recording replicate its window of segments. Every request is served from the local
//! copy, so a URL has the same content at all edges.
//!
//! | Module | Job |
//! |---|---|
//! | [`channel`], [`channels`] | one stream's window at this edge, and what all share |
//! | [`supervisor`] | whether this edge packages a stream or follows another, by [`media::hls::election`] |
//! | [`packager`], [`peers`] | the two ways to fill a window |
//! | [`snapshot`] | how a window is copied to another edge |
//! | [`access`], [`viewer`], [`sharing`] | authorization and sessions |
//! | [`choice`], [`demand`] | which variants a player gets, and what it needs of the packager |
//! | [`playlist`], [`serve`], [`push`], [`blocked`], [`chromium`], [`thumbnail`] | responses |

mod access;
mod blocked;
mod channel;
mod channels;
mod choice;
mod chromium;
mod demand;
mod gzip;
mod packager;
mod peers;
mod playlist;
mod push;
mod serve;
mod sharing;
mod snapshot;
mod supervisor;
mod thumbnail;
mod viewer;

pub(crate) use access::{Playback, Rewind};
pub(crate) use channel::{HeldWindow, PREROLL_MS, Purpose};
pub(crate) use channels::Channels;
pub(crate) use choice::Format;
pub(crate) use gzip::gzip;
pub(crate) use peers::PEER_PATH;
pub(crate) use playlist::parse_layout;
pub(crate) use push::{PushCursor, PushedUpdate};
pub(crate) use serve::{Directives, Freshness, Opening};
pub(crate) use thumbnail::{Jpeg, KEPT_FOR};

use crate::{
    clients::{
        admit::{
            Admission, {self},
        },
        broker::Broker,
    },
    cluster::{Cluster, control::Control},
    config::Config,
    error::ApiError,
    metrics::gauge,
    pipeline::transcode::{Policy, Transcoder},
};
use access::Lookups;
use proto::{SessionId, StreamId, fleet::Placement, secret::sha256_hex};
use std::{net::IpAddr, sync::Arc, time::Duration};
use thumbnail::Thumbnails;

/// How long the result of an authorization check is reused.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);
/// A result that is still in use at this age is renewed in the background, so that no request waits for the timeouts of Redis and control-api.
const REFRESH_AGE: Duration = Duration::from_secs(3);

/// The part of `EDGE_HLS_CACHE` for remuxed segments. The rest is for windows.
const fn remuxed_bytes(config: &Config) -> u64 {
    config.hls_cache_bytes / 4
}

/// An entity tag of content, with its quotes.
pub(crate) fn etag(bytes: &[u8]) -> String {
    format!("\"{:.20}\"", sha256_hex(bytes))
}

/// A client and its credentials.
pub(crate) struct Ask {
    /// A token.
    pub(crate) credential: Option<String>,
    /// The viewer value from the multivariant playlist.
    pub(crate) viewer: Option<String>,
    pub(crate) client: IpAddr,
}

impl Ask {
    fn right_to<'a>(&'a self, stream: &'a StreamId, session: SessionId) -> admit::Ask<'a> {
        admit::Ask { stream, credential: self.credential.as_deref(), client: self.client, session }
    }
}

pub(crate) struct Hls {
    pub(crate) channels: Arc<Channels>,
    cluster: Arc<Cluster>,
    admission: Admission,
    cdn: bool,
    lookups: Lookups,
    blocked: blocked::Blocked,
    remuxed: serve::Remuxed,
    thumbnails: Thumbnails,
}

proto::debug_fields!(Hls { cdn });

impl Hls {
    pub(crate) fn new(broker: &Broker, channels: Arc<Channels>, config: &Config) -> Self {
        Self {
            channels,
            cluster: broker.cluster.clone(),
            admission: broker.admission.clone(),
            cdn: config.hls_cdn,
            lookups: Lookups::default(),
            blocked: blocked::Blocked::new(config.hls_blocked_max),
            remuxed: serve::remux_cache(remuxed_bytes(config)),
            thumbnails: Thumbnails::new(config.ffmpeg.clone()),
        }
    }

    /// Updates the gauges.
    pub(crate) fn count(&self) {
        let metrics = &self.cluster.metrics.hls;
        metrics.viewers.set(gauge(self.cluster.replica.sessions.hls_count()));
        metrics.packaged.set(gauge(self.channels.packaged()));
        // The cache drops expired segments only when it is used.
        self.remuxed.run_pending_tasks();
        let remuxed = usize::try_from(self.remuxed.weighted_size()).unwrap_or(usize::MAX);
        metrics.cache_bytes.set(gauge(self.channels.memory.used().saturating_add(remuxed)));
    }

    /// Keeps the stream's window at this edge current.
    pub(crate) fn subscribe(&self, stream: &StreamId, purpose: Purpose) -> Result<HeldWindow, ApiError> {
        Ok(HeldWindow::new(self.channels.open(stream)?, purpose))
    }

    /// The part of `EDGE_HLS_CACHE` for windows.
    pub(crate) fn window_bytes_max(&self) -> usize {
        self.channels.memory.limit
    }

    /// What a conversion of the stream's recordings needs.
    pub(crate) fn transcoder(&self, stream: &StreamId) -> Result<(Arc<Transcoder>, Policy), ApiError> {
        let transcoder = &self.channels.upstream.transcoder;
        Ok((transcoder.clone(), transcoder.policy(&self.channels.streams.get(stream)?)))
    }

    pub(crate) fn has_transcoder(&self) -> bool {
        self.channels.upstream.transcoder.is_configured()
    }

    pub(crate) fn control(&self) -> &Control {
        &self.cluster.control
    }

    /// Where a stream is live now.
    pub(crate) async fn placement(&self, stream: &StreamId) -> Result<Arc<Placement>, ApiError> {
        self.channels.placement(stream).await
    }
}
