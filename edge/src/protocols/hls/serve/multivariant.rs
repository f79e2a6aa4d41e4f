//! Answers a player's first request, for the multivariant playlist.
//!
//! The client is admitted as for every other protocol, and gets a session. The playlist's URIs carry a viewer value that
//! names this session in later requests. Behind a CDN, anonymous viewers share one playlist without such a value, unless
//! the stream needs sessions.

use super::{Freshness, Opening};
use crate::{
    clients::{
        admit::{Applicant, Arrival, Lookup, Occupant, player_of},
        sessions::new_session_id,
    },
    error::ApiError,
    pipeline::stream::Held,
    protocols::hls::{
        Ask, Hls,
        access::Right,
        channel::{Channel, ChannelState},
        choice::Format,
        demand::VIEWER_IDLE_TIMEOUT,
        playlist,
        viewer::Ownership,
    },
};
use media::hls::{Container, Layout, Window};
use proto::{
    StreamId,
    limits::SeatClaim,
    session::{Protocol, Role},
};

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
                let text = self.describe(&channel, right, format, None).await?;
                return Ok((text, Freshness::Latest));
            }
        }
        let result = self.admit(stream, ask, opening).await;
        let outcome = match &result {
            Ok(_) => "ok",
            Err(error) => error.row().code,
        };
        self.cluster.metrics.admission(Role::Play, outcome);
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
                let page = page.as_deref();
                let applicant = Applicant { ask, role: Role::Play, protocol: Protocol::Hls, query, page };
                self.admission.approve(applicant).await?;
            }
            let channel = self.live_channel(stream).await?;
            let value = self.mint(occupant, &admitted)?;
            let right = Right::admitted(&admitted, ask.client);
            let text = self.describe(&channel, right, format, Some(&value)).await?;
            let arrival = if head { Arrival::Asking } else { Arrival::New };
            let seat = self.admission.take_seat(occupant, arrival).await?;
            if !head {
                let room = self.cluster.load.admit_viewer();
                if room.is_err() {
                    self.admission.vacate(seat).await;
                }
                room?;
                let session = self.insert_session(occupant, Ownership::Owned).await?;
                self.cluster.replica.sessions.replace_previous(&self.cluster.kv, &session).await;
            }
            Ok(text)
        };
        let result = open.await;
        let has_opened = !head && result.is_ok();
        if !has_opened && let Some(token) = admitted.taken {
            self.admission.give_back(token, session).await;
        }
        result
    }

    /// The channel of a stream that is live or in its reconnect window.
    async fn live_channel(&self, stream: &StreamId) -> Result<Held<Channel>, ApiError> {
        let replica = &self.cluster.replica;
        let is_reconnecting = replica.placements(|all| all.awaiting_publisher(stream, kit::clock::unix_ms()).is_some());
        if !is_reconnecting {
            match self.placement(stream).await {
                Ok(_) => {}
                Err(offline @ ApiError::StreamNotLive) => {
                    let actor = self.channels.streams.get(stream)?;
                    let demands = &self.channels.upstream.demands;
                    demands.start_source(&self.cluster.control, &actor).await.ok_or(offline)?;
                }
                Err(error) => return Err(error),
            }
        }
        let channel = self.channels.open(stream)?;
        channel.viewers.renew(VIEWER_IDLE_TIMEOUT);
        Ok(channel)
    }

    /// Waits until the player can start, and returns its playlist. `value` is the viewer value for its URIs.
    async fn describe(
        &self,
        channel: &Channel,
        right: Right,
        format: Format,
        value: Option<&str>,
    ) -> Result<String, ApiError> {
        let render = |_: &ChannelState, window: &Window| render_playlist(&channel.stream, window, format, value);
        let short = Layout::short(Container::Fmp4);
        let rendered = self.block("playlist", (channel, short), right, &render).await?;
        let text = rendered.ok_or(ApiError::StreamNotLive)??;
        if !format.is_chromium {
            return Ok(text);
        }
        let can_start =
            |_: &ChannelState, window: &Window| (window.can_start_chromium() || window.is_ended()).then_some(());
        let whole_gops = Layout { whole_gops: true, ..short };
        self.block("playlist", (channel, whole_gops), right, can_start).await?;
        let rendered = self.block("playlist", (channel, short), right, &render).await?;
        rendered.ok_or(ApiError::StreamNotLive)?
    }
}

/// `None` while the request has to wait.
fn render_playlist(
    stream: &StreamId,
    window: &Window,
    format: Format,
    value: Option<&str>,
) -> Option<Result<String, ApiError>> {
    let (layout, choice) = match format.choose(window)? {
        Ok(chosen) => chosen,
        Err(error) => return Some(Err(error)),
    };
    let omits_gaps = format.stops_at_gaps && !layout.has_parts();
    let gaps = if omits_gaps { format!("&gaps={}", window.gap_count()) } else { String::new() };
    let uri = |variant| playlist::uri(stream, (variant, layout), value) + &gaps;
    Some(Ok(window.multivariant_playlist(uri, layout, choice)))
}
