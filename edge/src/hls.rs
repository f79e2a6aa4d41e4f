//! Live HLS (docs/hls.md).
//!
//! One edge packages a stream, and other edges with viewers or a recording replicate its window of segments. Every request is served from the local
//! copy, so a URL has the same content at all edges.
//!
//! | Module | Job |
//! |---|---|
//! | [`channel`] | one stream's window at this edge |
//! | [`channels`] | all of them |
//! | [`supervisor`], [`presence`], [`core`] | whether this edge packages a stream or follows another edge |
//! | [`packager`], [`replication`] | the two ways to fill a window |
//! | [`access`], [`viewers`] | authorization and sessions |
//! | [`playlist`], [`serve`], [`blocked`], [`thumbnail`] | responses |
//! | [`legacy`] | rolling upgrades from 0.1 |

mod access;
mod blocked;
mod channel;
mod channels;
mod core;
mod legacy;
mod packager;
mod playlist;
mod presence;
mod replication;
mod serve;
mod supervisor;
mod thumbnail;
mod viewers;

pub(crate) use channel::Subscription;
pub(crate) use playlist::{Variant, gzip, split_rendition};
pub(crate) use replication::{PEER_PATH, SNAPSHOT_HEADER};
pub(crate) use serve::{Directives, Format, Freshness};
pub(crate) use thumbnail::{Jpeg, KEPT_FOR};

use crate::{
    admit::{self, Admission},
    broker::Broker,
    cluster::Cluster,
    config::Config,
    error::ApiError,
    metrics::gauge,
    stream::Lookup,
};
use access::Lookups;
use channels::Channels;
use proto::{SessionId, StreamId, fleet::Placement, secret::sha256_hex};
use std::{net::IpAddr, sync::Arc, time::Duration};
use thumbnail::Thumbnails;
use tokio::sync::Semaphore;

/// How long the result of an authorization check is reused.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// An entity tag of content, with its quotes.
fn etag(bytes: &[u8]) -> String {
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
    relays: Semaphore,
    remuxed: serve::Remuxed,
    thumbnails: Thumbnails,
}

proto::debug_fields!(Hls { cdn });

impl Hls {
    pub(crate) fn new(broker: &Broker, lookup: Lookup, config: &Config) -> Self {
        let remuxed_bytes = config.hls_cache_bytes / 4;
        let window_bytes = usize::try_from(config.hls_cache_bytes - remuxed_bytes).unwrap_or(usize::MAX);
        Self {
            channels: Arc::new(Channels::new(broker, lookup, window_bytes)),
            cluster: broker.cluster.clone(),
            admission: broker.admission.clone(),
            cdn: config.hls_cdn,
            lookups: Lookups::default(),
            blocked: blocked::Blocked::new(config.hls_blocked_max),
            relays: Semaphore::new(legacy::RELAYS_MAX),
            remuxed: serve::remux_cache(remuxed_bytes),
            thumbnails: Thumbnails::new(config.ffmpeg.clone()),
        }
    }

    /// Updates the gauges.
    pub(crate) fn count(&self) {
        let metrics = &self.cluster.metrics.hls;
        metrics.viewers.set(gauge(self.cluster.replica.sessions.hls_count()));
        metrics.packaged.set(gauge(self.channels.packaged()));
        let remuxed = usize::try_from(self.remuxed.weighted_size()).unwrap_or(usize::MAX);
        metrics.cache_bytes.set(gauge(self.channels.memory.used().saturating_add(remuxed)));
    }

    /// Keeps the stream's window at this edge current.
    pub(crate) fn subscribe(&self, stream: &StreamId) -> Result<Subscription, ApiError> {
        self.channels.open(stream).map(Subscription::new)
    }

    /// Where a stream is live now.
    pub(crate) async fn placement(&self, stream: &StreamId) -> Result<Arc<Placement>, ApiError> {
        self.channels.placement(stream).await
    }
}
