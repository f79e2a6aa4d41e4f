//! HLS in front of the media nodes: playlists and segments with the cluster's own names, rights, cache and sessions.
//!
//! | file | holds |
//! |---|---|
//! | [`listing`] | a node's playlist as viewers see it, and which segments it names |
//! | [`cache`] | the latest playlists and segments, each fetched once from its node however many ask |
//! | [`access`] | who may have what: a token at first, a viewer value from then on |
//! | [`jumps`] | playlists and segments across timestamp jumps |
//! | [`thumbnail`] | pictures of live streams |
//! | [`recording`] | segments for recordings |
//!
//! The first playlist is a multivariant one with a single entry under the viewer's own value; it opens the session. All that follows carries that
//! value, on a public stream's playlist only, so that its segments are the same for everybody and any cache may keep them.

mod access;
mod cache;
mod jumps;
mod listing;
mod recording;
mod thumbnail;

pub(crate) use cache::Cached;
pub(crate) use recording::{Listed, Window};
pub(crate) use thumbnail::{Jpeg, KEPT_FOR};

use crate::{
    admit::{self, Admission, Admitted, Standing},
    config::Config,
    error::{ApiError, Fault},
    metrics::gauge,
    nodes::Keeper,
    sessions::{Session, Sessions, new_session_id},
    stream::Lookup,
};
use access::{Lookups, Media, Pass};
use bytes::Bytes;
use cache::{Cache, Origin};
use listing::Listing;
use proto::{
    EdgeId, SessionId, StreamId,
    fleet::Placement,
    internal::{Credential, EdgeSession},
    secret::sha256_hex,
    session::{EndReason, Protocol, Role},
    viewer::{self, LIFE_SECONDS},
    wire::m3u8::{SegmentName, master},
};
use std::{
    net::IpAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use thumbnail::Thumbnails;

/// What a multivariant playlist says of the bitrate, in bit/s: the tag must be there, and players with one choice do not use it.
const BANDWIDTH: u64 = 4_000_000;

/// An entity tag of content, with its quotes.
fn etag(bytes: &[u8]) -> String {
    format!("\"{:.20}\"", sha256_hex(bytes))
}

/// The HLS front.
#[derive(Debug)]
pub(crate) struct Hls {
    edge: EdgeId,
    admission: Admission,
    keeper: Keeper,
    lookup: Lookup,
    sessions: Sessions,
    origin: Origin,
    cache: Cache,
    lookups: Lookups,
    thumbnails: Thumbnails,
}

/// A playlist to answer with.
#[derive(Debug)]
pub(crate) enum Playlist {
    /// The one that names the viewer's own; never kept by anybody.
    Master(String),
    Media {
        body: Bytes,
        etag: String,
        /// How long the viewer may keep it.
        fresh: Duration,
    },
}

impl Hls {
    pub(crate) fn new(
        edge: EdgeId,
        admission: Admission,
        keeper: Keeper,
        lookup: Lookup,
        config: &Config,
    ) -> reqwest::Result<Self> {
        let origin = Origin::new(keeper.metrics.clone())?;
        let (cache, thumbnails) = (Cache::new(config.hls_cache_bytes), Thumbnails::new(config.ffmpeg.clone()));
        let sessions = keeper.replica.sessions.clone();
        Ok(Self { edge, admission, keeper, lookup, sessions, origin, cache, lookups: Lookups::default(), thumbnails })
    }

    /// Writes down how many watch, and what cached segments take.
    pub(crate) fn count(&self) {
        let metrics = &self.keeper.metrics.hls;
        metrics.viewers.set(gauge(self.sessions.hls_count()));
        metrics.cache_bytes.set(i64::try_from(self.cache.bytes()).unwrap_or(i64::MAX));
    }

    /// The playlist of a stream for whoever asks; the first opens a session unless only the head is wanted.
    /// A single-use token is not held after a refusal.
    pub(crate) async fn playlist(
        self: &Arc<Self>,
        stream: &StreamId,
        ask: &Ask,
        head: bool,
    ) -> Result<Playlist, ApiError> {
        let Some(value) = &ask.viewer else {
            let first = self.first(stream, ask, head).await;
            let verdict = first.as_ref().map_or_else(|error| error.row().code, |_| "ok");
            self.keeper.metrics.admission(Role::Play, verdict);
            return first;
        };
        let (viewer, token) = self.live_viewer(stream, ask).await?.ok_or(ApiError::SessionNotFound)?;
        let listing = self.listing(stream).await?;
        viewer.polling.seen(self.sessions.now_ms(), listing.target);
        let body = if token { listing.for_viewer(value) } else { listing.public.clone() };
        if !head {
            viewer.traffic.sent(u64::try_from(body.len()).unwrap_or(0));
        }
        let fresh = Duration::from_secs((listing.target.as_secs() / 2).max(1));
        Ok(Playlist::Media { body, etag: listing.etag.clone(), fresh })
    }

    /// Whether whoever asks may watch a stream that is live, without a session of its own.
    pub(crate) async fn may_watch(self: &Arc<Self>, stream: &StreamId, ask: &Ask) -> Result<(), ApiError> {
        self.live_viewer(stream, ask).await?;
        self.placement(stream).await.map(drop)
    }

    /// A segment that a playlist named, and for whom it is, if the request said so.
    pub(crate) async fn segment(
        self: &Arc<Self>,
        name: &SegmentName,
        value: Option<&str>,
        client: IpAddr,
    ) -> Result<(Arc<Cached>, Option<Arc<Session>>), ApiError> {
        let ask = Ask { credential: None, viewer: value.map(str::to_owned), client };
        let viewer = self.live_viewer(&name.stream, &ask).await?.map(|(viewer, _)| viewer);
        Ok((self.file(name).await?, viewer))
    }

    /// The first playlist: admits, makes sure that there is something to play, opens the session.
    async fn first(self: &Arc<Self>, stream: &StreamId, ask: &Ask, head: bool) -> Result<Playlist, ApiError> {
        let session = new_session_id();
        let admitted = self.admission.play(ask.right_to(stream, session), false).await?;
        let made = match self.live_listing(stream).await {
            Ok(listing) => self.open(stream, session, &admitted, ask.client, &listing, head),
            Err(error) => Err(error),
        };
        if let Some(jti) = admitted.taken
            && (head || made.is_err())
        {
            self.admission.give_back(jti, session).await;
        }
        Ok(Playlist::Master(master(stream, &made?, BANDWIDTH)))
    }

    /// Where a stream is live now.
    pub(crate) async fn placement(&self, stream: &StreamId) -> Result<Arc<Placement>, ApiError> {
        let replica = &self.keeper.replica;
        if replica.events_healthy()
            && let Some(placement) = replica.placements(|all| all.get(stream).cloned())
        {
            return Ok(Arc::new(placement));
        }
        match self.lookup.place(stream).await {
            Ok(Some(placement)) => Ok(placement),
            Ok(None) => Err(ApiError::StreamNotLive),
            Err(()) => Err(ApiError::Unavailable { dependency: "control-api" }),
        }
    }
}

/// How long an answer is believed (design: HLS alone uses a cached verdict).
const BELIEVED: Duration = Duration::from_secs(5);
/// How long control-api may take to hear of a session after its value was minted, in seconds: until then nobody knowing it says nothing.
const REPORTED_WITHIN_SECONDS: u64 = 15;

/// Who asks, and what lets them have it.
pub(crate) struct Ask {
    /// A token, at the first playlist.
    pub(crate) credential: Option<String>,
    /// The value that the first playlist gave.
    pub(crate) viewer: Option<String>,
    pub(crate) client: IpAddr,
}

impl Ask {
    fn right_to<'a>(&'a self, stream: &'a StreamId, session: SessionId) -> admit::Ask<'a> {
        admit::Ask { stream, credential: self.credential.as_deref(), client: self.client, session }
    }
}

impl Hls {
    /// Opens the session of an admitted viewer, unless only the head is wanted, and mints its value.
    fn open(
        &self,
        stream: &StreamId,
        session: SessionId,
        admitted: &Admitted,
        client: IpAddr,
        listing: &Listing,
        head: bool,
    ) -> Result<String, ApiError> {
        let value = self.mint(stream, session, admitted)?;
        if !head {
            let record = record(stream, session, admitted.credential.clone(), client, listing);
            self.hold(record, true)?.polling.seen(self.sessions.now_ms(), listing.target);
        }
        Ok(value)
    }

    /// The viewer value of an admitted client.
    fn mint(&self, stream: &StreamId, session: SessionId, admitted: &Admitted) -> Result<String, ApiError> {
        let secrets =
            self.keeper.replica.secrets().ok_or(ApiError::Unavailable { dependency: "the cluster secret" })?;
        let now = kit::clock::unix();
        let value = viewer::Viewer {
            session,
            token: admitted.credential.token(),
            client: admitted.bounds.client,
            edge: self.edge.clone(),
            minted_at: now,
            expires_at: admitted.bounds.expires_at.unwrap_or_else(|| now.saturating_add(LIFE_SECONDS)),
        };
        Ok(value.seal(&secrets.keyring.current, stream))
    }

    fn hold(&self, record: EdgeSession, mine: bool) -> Result<Arc<Session>, ApiError> {
        self.sessions.insert_hls(record, mine).ok_or(ApiError::EdgeFull)
    }

    /// Authorizes a request for live media. For a viewer value, returns its session and whether a token stands behind it.
    async fn live_viewer(
        self: &Arc<Self>,
        stream: &StreamId,
        ask: &Ask,
    ) -> Result<Option<(Arc<Session>, bool)>, ApiError> {
        let pass = self.authorize(stream, Media::Live, ask).await?;
        self.release(&pass).await;
        let Pass::Value(value) = pass else { return Ok(None) };
        let (now_ms, changes) = (self.sessions.now_ms(), self.keeper.replica.changes());
        let known = self.sessions.get(&value.session).filter(|known| !known.ended.is_cancelled());
        if let Some(known) = &known
            && known.polling.checked_at.load(Ordering::Relaxed) == changes
            && now_ms.saturating_sub(known.polling.checked_ms.load(Ordering::Relaxed)) < millis(BELIEVED)
        {
            known.polling.seen_ms.store(now_ms, Ordering::Relaxed);
            return Ok(Some((known.clone(), value.token.is_some())));
        }
        let viewer = self.look(stream, &value, ask.client, known).await?;
        viewer.polling.checked_ms.store(now_ms, Ordering::Relaxed);
        viewer.polling.checked_at.store(changes, Ordering::Relaxed);
        viewer.polling.seen_ms.store(now_ms, Ordering::Relaxed);
        Ok(Some((viewer, value.token.is_some())))
    }

    /// Asks what stands behind a value, and takes its session up here: as another edge's, or anew where nobody has it any more.
    async fn look(
        self: &Arc<Self>,
        stream: &StreamId,
        value: &viewer::Viewer,
        client: IpAddr,
        known: Option<Arc<Session>>,
    ) -> Result<Arc<Session>, ApiError> {
        let standing = self.admission.standing(stream, value).await?;
        let now = kit::clock::unix();
        let mine = match standing {
            Standing::Ended(reason) if reason.is_final() => {
                self.keeper.replica.learn_ended(value.session, reason);
                return Err(ApiError::SessionNotFound);
            }
            Standing::Open | Standing::Unasked => false,
            Standing::Unknown if now.saturating_sub(value.minted_at) < REPORTED_WITHIN_SECONDS || known.is_some() => {
                false
            }
            // Its edge is gone, and it was not the viewer's doing.
            Standing::Ended(EndReason::NodeLost) => true,
            Standing::Ended(_) | Standing::Unknown if now < value.expires_at => true,
            Standing::Ended(_) | Standing::Unknown => return Err(ApiError::TokenInvalid(Fault::Expired)),
        };
        if let Some(known) = known.filter(|_| !mine) {
            return Ok(known);
        }
        let listing = self.listing(stream).await?;
        let credential = value.token.map_or(Credential::Open, |jti| Credential::Token { jti });
        if mine {
            self.keeper.replica.learn_opened(&value.session);
        }
        self.hold(record(stream, value.session, credential, client, &listing), mine)
    }
}

fn record(stream: &StreamId, id: SessionId, credential: Credential, client: IpAddr, listing: &Listing) -> EdgeSession {
    let at = &listing.at;
    EdgeSession {
        id,
        stream: stream.clone(),
        protocol: Protocol::Hls,
        node: at.node.clone(),
        service: at.service.clone(),
        epoch: at.epoch,
        client,
        credential,
        opened_ms: kit::clock::unix_ms(),
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
