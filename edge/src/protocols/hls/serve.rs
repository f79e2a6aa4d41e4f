//! Answers players' requests for playlists, parts and segments.
//!
//! Each request is authorized, and then served from the window of the stream's [`Channel`]. A request for something that
//! the window does not have yet waits for it, within limits. The multivariant playlist also opens the player's session,
//! and is in [`multivariant`].

mod multivariant;

use super::{
    Ask, Hls,
    access::Right,
    channel::{Channel, ChannelState},
    choice::{Format, NO_COPY},
    chromium,
    demand::{COPY_IDLE_TIMEOUT, VIEWER_IDLE_TIMEOUT},
    playlist::Playlist,
    sharing::Fetches,
};
use crate::{
    clients::sessions::{Listed, Session},
    error::ApiError,
    pipeline::stream::Held,
};
use bytes::Bytes;
use media::hls::{Container, Found, GapListing, Layout, Name, Reload, Variant, Window, webvtt};
use moka::{policy::EvictionPolicy, sync::Cache};
use proto::{StreamId, api::Rendition};
use std::{sync::Arc, time::Duration};

/// How long a request waits for a stream's first media.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(8);
/// A request for a future part or playlist waits for this many target durations (RFC 8216bis, section 6.2.5.2).
const BLOCK_TARGET_DURATIONS: u32 = 3;
/// A viewer's session lasts this many target durations after a request, plus a margin.
const POLL_TARGET_DURATIONS: u32 = 2;
const REMUXED_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) type Remuxed = Cache<(StreamId, Variant, Name), Bytes>;

pub(super) fn remux_cache(bytes: u64) -> Remuxed {
    Cache::builder()
        .max_capacity(bytes)
        .weigher(|_, segment: &Bytes| u32::try_from(segment.len()).unwrap_or(u32::MAX))
        .eviction_policy(EvictionPolicy::lru())
        .time_to_live(REMUXED_TIMEOUT)
        .build()
}

/// The delivery directives of RFC 8216bis, section 6.2.5.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Directives {
    /// `_HLS_msn` and `_HLS_part`.
    pub(crate) block_until: Option<(u64, Option<u32>)>,
    pub(crate) skip: bool,
    pub(crate) gaps: GapListing,
    /// The client accepts gzip.
    pub(crate) compressed: bool,
    /// The request is from Chromium's built-in player.
    pub(crate) is_chromium: bool,
}

/// Whether shared caches may keep a playlist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Freshness {
    Private,
    /// It is outdated by the next part.
    Latest,
    /// It is the response to a blocking request, whose URL is not used again.
    Versioned,
}

/// A request for the multivariant playlist.
pub(crate) struct Opening {
    pub(crate) format: Format,
    pub(crate) head: bool,
    pub(crate) query: String,
    pub(crate) page: Option<String>,
}

/// A response, and the session that its bytes count for.
pub(crate) struct Served<T> {
    pub(crate) content: T,
    pub(crate) viewer: Option<Arc<Session>>,
}

/// A request for a media playlist, after its wait.
pub(super) struct Awaited {
    pub(super) channel: Held<Channel>,
    /// The wait did not time out.
    reached: bool,
}

impl Hls {
    pub(crate) async fn media_playlist(
        &self,
        stream: &StreamId,
        (variant, layout): (Variant, Layout),
        ask: &Ask,
        directives: Directives,
    ) -> Result<Served<(Playlist, Freshness)>, ApiError> {
        let (right, viewer) = self.playlist_viewer(stream, ask).await?;
        let chromium_viewer = viewer.as_deref().filter(|_| directives.is_chromium);
        let block_until = match chromium_viewer {
            Some(viewer) => self.chromium_position(stream, (variant, layout), viewer)?,
            None if layout.has_parts() => directives.block_until,
            None => None,
        };
        let Awaited { channel, reached } = self.await_playlist(stream, (variant, layout), right, block_until).await?;
        // Players give up after a few errors, so a request that outlasts an encoder's dropout gets the unchanged playlist instead of 503.
        let current = channel.read(|state| {
            state.view(right.from_ms, |window, playlists| {
                if window.position().is_none() {
                    return Err(ApiError::StreamNotLive);
                }
                if let Some(viewer) = chromium_viewer {
                    *viewer.polling.listed.lock() = listed(window, (variant, layout));
                }
                match playlists.get(window, stream, (variant, layout), directives.skip, directives.gaps) {
                    Some(template) => Ok((template, window.has_ladder())),
                    None if variant.is_copy() && !window.is_ended() => Err(NO_COPY),
                    None => Err(ApiError::SegmentNotFound),
                }
            })
        });
        let (template, has_ladder) = current?;
        let Some(viewer) = viewer else {
            let freshness = if reached && block_until.is_some() { Freshness::Versioned } else { Freshness::Latest };
            let playlist = template.anonymous(directives.compressed);
            return Ok(Served { content: (playlist, freshness), viewer: None });
        };
        self.note_playlist(&viewer, layout, has_ladder.then_some(variant));
        let is_private = self.names_viewer(right, &viewer);
        let playlist = template.fill(ask.viewer.as_deref(), is_private, directives.compressed);
        Ok(Served { content: (playlist, Freshness::Private), viewer: Some(viewer) })
    }

    /// The `_HLS_msn` for which a request of Chromium's built-in player waits, if any.
    fn chromium_position(
        &self,
        stream: &StreamId,
        (variant, layout): (Variant, Layout),
        viewer: &Session,
    ) -> Result<Option<(u64, Option<u32>)>, ApiError> {
        let channel = self.channels.open(stream)?;
        let Some(current) = channel.read(|state| listed(&state.window, (variant, layout))) else { return Ok(None) };
        let previous = *viewer.polling.listed.lock();
        if chromium::awaits_segment(layout, previous, current) {
            Ok(Some((current.next_sequence, None)))
        } else {
            Ok(None)
        }
    }

    /// Authorizes a request for a media playlist. Only one that a CDN may share needs no session.
    pub(super) async fn playlist_viewer(
        &self,
        stream: &StreamId,
        ask: &Ask,
    ) -> Result<(Right, Option<Arc<Session>>), ApiError> {
        let (right, viewer) = self.live_viewer(stream, ask).await?;
        if viewer.is_none() && (!self.cdn || self.admission.needs_sessions(stream)) {
            return Err(ApiError::SessionNotFound);
        }
        Ok((right, viewer))
    }

    /// Waits until a media playlist has the position.
    pub(super) async fn await_playlist(
        &self,
        stream: &StreamId,
        (variant, layout): (Variant, Layout),
        right: Right,
        block_until: Option<(u64, Option<u32>)>,
    ) -> Result<Awaited, ApiError> {
        let channel = self.channels.open(stream)?;
        channel.viewers.renew(VIEWER_IDLE_TIMEOUT);
        if variant.is_copy() {
            let longest_wait = target_duration(layout) * BLOCK_TARGET_DURATIONS;
            channel.copy.renew(COPY_IDLE_TIMEOUT.max(longest_wait));
        }
        let reload = |state: &ChannelState, window: &Window| {
            self.reload(stream, state.settled, window, (variant, layout), block_until)
        };
        let reached = match self.block("playlist", (&channel, layout), right, reload).await? {
            Some(Ok(())) => true,
            Some(Err(error)) => return Err(error),
            None => false,
        };
        Ok(Awaited { channel, reached })
    }

    /// Keeps the session open, and records which variant of a ladder it has chosen.
    pub(super) fn note_playlist(&self, viewer: &Session, layout: Layout, chosen: Option<Variant>) {
        let now_ms = self.cluster.replica.sessions.now_ms();
        viewer.polling.seen(now_ms, target_duration(layout) * POLL_TARGET_DURATIONS);
        if let Some(variant) = chosen
            && variant.tracks.has_video()
        {
            viewer.traffic.watching(variant.rendition.unwrap_or(Rendition::Source));
        }
    }

    /// Whether media URIs have the viewer value. A CDN keeps caching the segments of a public stream that has a limit.
    pub(super) fn names_viewer(&self, right: Right, viewer: &Session) -> bool {
        right.token.is_some() || self.admission.callback.decides_play() || (!self.cdn && Fetches::of(viewer).is_some())
    }

    /// Whether a media playlist can be served; `None` while the request has to wait.
    fn reload(
        &self,
        stream: &StreamId,
        settled: bool,
        source: &Window,
        (variant, layout): (Variant, Layout),
        block_until: Option<(u64, Option<u32>)>,
    ) -> Option<Result<(), ApiError>> {
        if !source.is_playable(layout) && !source.is_ended() {
            let is_offline = self.cluster.replica.placements(|all| all.get(stream).is_none());
            return if settled && is_offline { Some(Ok(())) } else { None };
        }
        // Another edge may already have admitted this viewer to the next broadcast.
        if source.is_ended() && self.cluster.replica.placements(|all| all.get(stream).is_some()) {
            return None;
        }
        let Some(window) = source.variant(variant) else {
            let is_starting = variant.is_copy() && source.copy_offer().is_some() && !source.is_ended();
            return if is_starting { None } else { Some(Ok(())) };
        };
        if !window.is_playable(layout) && !window.is_ended() {
            return None;
        }
        let Some((msn, part)) = block_until else { return Some(Ok(())) };
        match window.reload(layout, msn, part) {
            Reload::Ready => Some(Ok(())),
            Reload::Pending => None,
            // A player that switches takes the position from the source, which is ahead.
            Reload::TooFar if source.reload(layout, msn, part) != Reload::TooFar => None,
            Reload::TooFar => {
                Some(Err(ApiError::BadRequest("_HLS_msn or _HLS_part is too far ahead of the playlist".into())))
            }
        }
    }

    /// A part, segment or initialization section, and its content type.
    pub(crate) async fn file(
        &self,
        stream: &StreamId,
        file: &str,
        ask: &Ask,
    ) -> Result<Served<(Bytes, &'static str)>, ApiError> {
        let (right, viewer) = self.live_viewer(stream, ask).await?;
        if viewer.is_none() && self.admission.callback.decides_play() {
            return Err(ApiError::SessionNotFound);
        }
        let (variant, name) = Variant::split(file);
        let is_captions = variant.tracks.is_captions();
        let name = if is_captions { name.strip_suffix(webvtt::EXTENSION) } else { Some(name) };
        let name = name.and_then(Name::parse).ok_or(ApiError::SegmentNotFound)?;
        let find_in = |window: &Window| match window.variant(variant) {
            Some(window) => window.find_tracks(&name, variant.tracks),
            None => Found::Absent,
        };
        let find = |state: &ChannelState, permitted: &Window| match find_in(&state.window) {
            Found::Ready(_) | Found::Assemble(_) => Some(find_in(permitted)),
            Found::Pending | Found::Absent if !state.settled => None,
            Found::Pending if state.placement.is_some() => None,
            Found::Pending | Found::Absent => Some(Found::Absent),
        };
        let channel = self.channels.open(stream)?;
        let found = self.block("segment", (&*channel, Layout::short(Container::Fmp4)), right, find).await?;
        let body = self.body_of(stream, variant, name, found.unwrap_or(Found::Absent))?;
        let content_type = if is_captions { webvtt::CONTENT_TYPE } else { name.content_type() };
        Ok(Served { content: (body, content_type), viewer })
    }

    pub(super) fn body_of(
        &self,
        stream: &StreamId,
        variant: Variant,
        name: Name,
        found: Found,
    ) -> Result<Bytes, ApiError> {
        let assembly = match found {
            Found::Ready(body) => return Ok(body),
            Found::Assemble(assembly) => assembly,
            Found::Pending | Found::Absent => return Err(ApiError::SegmentNotFound),
        };
        let key = (stream.clone(), variant, name);
        self.remuxed.try_get_with(key, || assembly.build()).map_err(|error| {
            tracing::error!(stream.id = %stream, %error, "cannot remux a segment");
            ApiError::Internal
        })
    }

    /// Waits for `check` to have a result, within the limits on the number and duration of blocked requests. It gets the part of the
    /// window that the client may have.
    async fn block<T>(
        &self,
        kind: &str,
        (channel, layout): (&Channel, Layout),
        right: Right,
        check: impl Fn(&ChannelState, &Window) -> Option<T>,
    ) -> Result<Option<T>, ApiError> {
        let check = |state: &ChannelState| state.view(right.from_ms, |window, _| check(state, window));
        let result = channel.read(check);
        self.cluster.metrics.hls.asked(kind, result.is_some());
        if result.is_some() {
            return Ok(result);
        }
        let _place = self.blocked.enter(right.client).ok_or(ApiError::EdgeFull)?;
        let timeout = channel.read(|state| {
            state.view(right.from_ms, |window, _| {
                let is_running = window.position().is_some() && !window.is_ended();
                if is_running { target_duration(layout) * BLOCK_TARGET_DURATIONS } else { START_TIMEOUT }
            })
        });
        let result = channel.wait_for(timeout, check).await;
        if result.is_none() && channel.read(|state| state.closed) {
            return Err(ApiError::Leaving);
        }
        self.confirm(&channel.stream, right).await?;
        Ok(result)
    }
}

/// `None` while the variant has no media.
fn listed(source: &Window, (variant, layout): (Variant, Layout)) -> Option<Listed> {
    let (next_sequence, _) = source.variant(variant)?.next_position(layout)?;
    Some(Listed { variant, next_sequence })
}

const fn target_duration(layout: Layout) -> Duration {
    Duration::from_millis(layout.target_duration().millis().cast_unsigned())
}
