//! Responses to players: playlists, parts and segments.

use super::{
    Ask, Hls,
    access::Right,
    channel::{Channel, ChannelState},
    choice::{Format, NO_COPY},
    demand::{COPY_IDLE_TIMEOUT, VIEWER_IDLE_TIMEOUT},
    playlist::{self, Playlist},
    sharing::Fetches,
};
use crate::{
    clients::{
        admit::{Applicant, Arrival, Lookup, Occupant, player_of},
        sessions::{Session, new_session_id},
    },
    error::ApiError,
    pipeline::stream::Held,
};
use bytes::Bytes;
use media::hls::{Container, Found, GapListing, Layout, Name, Reload, Variant, Window, webvtt};
use moka::{policy::EvictionPolicy, sync::Cache};
use proto::{
    StreamId,
    api::Rendition,
    limits::SeatClaim,
    session::{Protocol, Role},
};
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
    /// The multivariant playlist. It opens a session, unless it is shared through a CDN or only its head is requested.
    pub(crate) async fn multivariant(
        &self,
        stream: &StreamId,
        ask: &Ask,
        opening: &Opening,
    ) -> Result<(String, Freshness), ApiError> {
        if self.cdn && ask.credential.is_none() {
            let (right, _) = self.live_viewer(stream, ask).await?;
            self.admission.check_traffic(stream, None)?;
            if !self.admission.needs_sessions(stream) {
                let channel = self.live_channel(stream).await?;
                let format = Format { preferred: None, is_chromium: false, stops_at_gaps: false, ..opening.format };
                return Ok((self.describe(&channel, right, format, None).await?, Freshness::Latest));
            }
        }
        let result = self.admit(stream, ask, opening).await;
        self.cluster.metrics.admission(Role::Play, result.as_ref().map_or_else(|error| error.row().code, |_| "ok"));
        Ok((result?, Freshness::Private))
    }

    /// A single-use token is spent only if a session opens.
    async fn admit(&self, stream: &StreamId, ask: &Ask, opening: &Opening) -> Result<String, ApiError> {
        let Opening { format, head, ref query, ref page } = *opening;
        let session = new_session_id();
        let ask = ask.right_to(stream, session);
        let admitted = self.admission.play(ask, Lookup::Rights).await?;
        let claim = SeatClaim { player: player_of(query), ..admitted.bounds.seat };
        let occupant = Occupant { session, stream, token: admitted.credential.token(), client: ask.client, claim };
        let open = async {
            self.admission.check_traffic(stream, occupant.token)?;
            if !head {
                self.admission
                    .approve(Applicant { ask, role: Role::Play, protocol: Protocol::Hls, query, page: page.as_deref() })
                    .await?;
            }
            let channel = self.live_channel(stream).await?;
            let value = self.mint(occupant, &admitted)?;
            let text = self.describe(&channel, Right::admitted(&admitted, ask.client), format, Some(&value)).await?;
            let seat = self.admission.take_seat(occupant, if head { Arrival::Asking } else { Arrival::New }).await?;
            if !head {
                let room = self.cluster.load.admit_viewer();
                self.admission.vacate(seat.filter(|_| room.is_err())).await;
                room?;
                self.insert_session(occupant, true).await?;
            }
            Ok(text)
        };
        let result = open.await;
        if let Some(token) = admitted.taken.filter(|_| head || result.is_err()) {
            self.admission.give_back(token, session).await;
        }
        result
    }

    /// The channel of a stream that is live or in its reconnect window.
    async fn live_channel(&self, stream: &StreamId) -> Result<Held<Channel>, ApiError> {
        if self.cluster.replica.placements(|all| all.awaiting_publisher(stream, kit::clock::unix_ms()).is_none()) {
            match self.placement(stream).await {
                Err(offline @ ApiError::StreamNotLive) => {
                    let actor = self.channels.streams.get(stream)?;
                    let demands = &self.channels.upstream.demands;
                    demands.start_source(&self.cluster.control, &actor).await.ok_or(offline)?;
                }
                placed => drop(placed?),
            }
        }
        self.channels.open(stream).inspect(|channel| channel.viewers.renew(VIEWER_IDLE_TIMEOUT))
    }

    async fn describe(
        &self,
        channel: &Channel,
        right: Right,
        format: Format,
        value: Option<&str>,
    ) -> Result<String, ApiError> {
        let render = |_: &ChannelState, window: &Window| {
            Some(format.choose(window)?.map(|(layout, choice)| {
                let omits_gaps = format.stops_at_gaps && !layout.has_parts();
                let gaps = if omits_gaps { format!("&gaps={}", window.gap_count()) } else { String::new() };
                window.multivariant_playlist(
                    |variant| playlist::uri(&channel.stream, (variant, layout), value) + &gaps,
                    layout,
                    choice,
                )
            }))
        };
        let short = Layout::short(Container::Fmp4);
        let text = self.block("playlist", (channel, short), right, &render).await?.ok_or(ApiError::StreamNotLive)??;
        if !format.is_chromium {
            return Ok(text);
        }
        let can_start =
            |_: &ChannelState, window: &Window| (window.can_start_chromium() || window.is_ended()).then_some(());
        self.block("playlist", (channel, Layout { whole_gops: true, ..short }), right, can_start).await?;
        self.block("playlist", (channel, short), right, &render).await?.ok_or(ApiError::StreamNotLive)?
    }

    pub(crate) async fn media_playlist(
        &self,
        stream: &StreamId,
        (variant, layout): (Variant, Layout),
        ask: &Ask,
        directives: Directives,
    ) -> Result<Served<(Playlist, Freshness)>, ApiError> {
        let block_until = directives.block_until.filter(|_| layout.has_parts());
        let (right, viewer) = self.playlist_viewer(stream, ask).await?;
        let Awaited { channel, reached } = self.await_playlist(stream, (variant, layout), right, block_until).await?;
        // Players give up after a few errors, so a request that outlasts an encoder's dropout gets the unchanged playlist instead of 503.
        let current = channel.read(|state| {
            state.view(right.from_ms, |window, playlists| {
                window.position().ok_or(ApiError::StreamNotLive)?;
                let template = playlists.get(window, stream, (variant, layout), directives.skip, directives.gaps);
                let missing = if variant.is_copy() && !window.is_ended() { NO_COPY } else { ApiError::SegmentNotFound };
                Ok::<_, ApiError>((template.ok_or(missing)?, window.has_ladder()))
            })
        });
        let (template, has_ladder) = current?;
        let Some(viewer) = viewer else {
            let freshness = if reached && block_until.is_some() { Freshness::Versioned } else { Freshness::Latest };
            return Ok(Served {
                content: (template.fill(None, false, directives.compressed), freshness),
                viewer: None,
            });
        };
        self.note_playlist(&viewer, layout, has_ladder.then_some(variant));
        let playlist = template.fill(ask.viewer.as_deref(), self.names_viewer(right, &viewer), directives.compressed);
        Ok(Served { content: (playlist, Freshness::Private), viewer: Some(viewer) })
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
            channel.copy.renew(COPY_IDLE_TIMEOUT.max(target_duration(layout) * BLOCK_TARGET_DURATIONS));
        }
        let reload = |state: &ChannelState, window: &Window| {
            self.reload(stream, state.settled, window, (variant, layout), block_until)
        };
        let reached = self.block("playlist", (&channel, layout), right, reload).await?.transpose()?.is_some();
        Ok(Awaited { channel, reached })
    }

    /// Keeps the session open, and records which variant of a ladder it has chosen.
    pub(super) fn note_playlist(&self, viewer: &Session, layout: Layout, chosen: Option<Variant>) {
        viewer.polling.seen(self.cluster.replica.sessions.now_ms(), target_duration(layout) * POLL_TARGET_DURATIONS);
        if let Some(variant) = chosen.filter(|variant| variant.tracks.has_video()) {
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
            return (settled && is_offline).then_some(Ok(()));
        }
        // Another edge may already have admitted this viewer to the next broadcast.
        if source.is_ended() && self.cluster.replica.placements(|all| all.get(stream).is_some()) {
            return None;
        }
        let Some(window) = source.variant(variant) else {
            let is_starting = variant.is_copy() && source.copy_offer().is_some() && !source.is_ended();
            return (!is_starting).then_some(Ok(()));
        };
        if !window.is_playable(layout) && !window.is_ended() {
            return None;
        }
        match block_until.map_or(Reload::Ready, |(msn, part)| window.reload(layout, msn, part)) {
            Reload::Ready => Some(Ok(())),
            Reload::Pending => None,
            // A player that switches takes the position from the source, which is ahead.
            Reload::TooFar
                if block_until.is_some_and(|(msn, part)| source.reload(layout, msn, part) != Reload::TooFar) =>
            {
                None
            }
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
        let find_in = |window: &Window| {
            window.variant(variant).map_or(Found::Absent, |window| window.find_tracks(&name, variant.tracks))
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
        Ok(Served { content: (body, if is_captions { webvtt::CONTENT_TYPE } else { name.content_type() }), viewer })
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
        self.remuxed.try_get_with((stream.clone(), variant, name), || assembly.build()).map_err(|error| {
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
        match channel.wait_for(timeout, check).await {
            None if channel.read(|state| state.closed) => Err(ApiError::Leaving),
            result => self.confirm(&channel.stream, right).await.map(|()| result),
        }
    }
}

const fn target_duration(layout: Layout) -> Duration {
    Duration::from_millis(layout.target_duration().millis().cast_unsigned())
}
