//! `GET /v1/events`: server-sent events, named by their kind, with the event's JSON as data.
//!
//! A stream closes when its access token expires, or as soon as the account's rights or sign-ins change. A client that is still authorized
//! reconnects.
//!
//! `Last-Event-ID` is ignored, because Redis keeps no backlog; a reconnecting client fetches the lists again. A client that overflows its
//! queue is disconnected with a final `overrun` event. All clients are disconnected with `gap` if events were lost before they reached this
//! process.

use super::{caller::User, query::Query};
use crate::{
    domain::stream::is_owner_or_admin,
    error::ApiError,
    event_bus::{BusEvent, EventBus, Item, Permit},
    metrics::Metrics,
    store::pg::{Pg, people, refresh},
};
use actix_web::{HttpResponse, http::header, web::Data};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use kit::clock;
use proto::{StreamId, UserId, api::UserRole, event::Event};
use serde::Deserialize;
use std::{collections::HashSet, sync::Arc, time::Duration};
use tokio::{
    sync::broadcast::{Receiver, error::RecvError},
    time::{Instant, Interval, MissedTickBehavior, interval, sleep_until},
};
use tokio_util::sync::CancellationToken;

/// The interval between the comments that keep proxies from closing an idle connection.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// Sets the browser's reconnection delay, in milliseconds.
const HELLO: &[u8] = b"retry: 2000\n\n";

/// `?stream=`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EventsQuery {
    /// Only events of this stream.
    pub stream: Option<String>,
}

struct Listener {
    events: Receiver<Item>,
    who: (UserId, UserRole),
    only: Option<StreamId>,
    /// The streams that the account owned or managed when the event stream was opened.
    managed: HashSet<StreamId>,
    comments: Interval,
    until: Instant,
    metrics: Data<Metrics>,
    stopping: Data<CancellationToken>,
    over: bool,
    _permit: Permit,
}

/// Open an event stream
///
/// Owners and managers get the events of their streams, and administrators all events. Reconnect when it ends: it closes when the access token expires, or
/// the account's rights or sign-ins change.
#[utoipa::path(get, path = "/v1/events", tag = "events", security(("bearer" = [])), params(EventsQuery),
    responses((status = 200, content_type = "text/event-stream", body = String), (status = 409, description = "too-many-event-streams"), (status = 503, description = "too-many-listeners")))]
pub async fn events(
    user: User,
    query: Query<EventsQuery>,
    bus: Data<EventBus>,
    pg: Data<Pg>,
    metrics: Data<Metrics>,
    stopping: Data<CancellationToken>,
) -> Result<HttpResponse, ApiError> {
    let only = query.stream.as_deref().map(StreamId::parse).transpose().map_err(|_| ApiError::StreamNotFound)?;
    let identity = user.identity;
    let permit = bus.permit(identity.user)?;
    // Subscribe first, so that a change that PostgreSQL does not show yet arrives as an event.
    let events = bus.listen().ok_or(ApiError::TooManyListeners)?;
    let role = if identity.by_key { Some(identity.role) } else { refresh::role_of(&**pg, identity.family).await? };
    let role = role.ok_or(ApiError::Unauthenticated)?;
    let left = Duration::from_millis(identity.until.saturating_mul(1000).saturating_sub(clock::unix_ms()));
    let mut comments = interval(KEEPALIVE_INTERVAL);
    comments.set_missed_tick_behavior(MissedTickBehavior::Delay);
    comments.reset();
    let mut managed = people::streams_of(&**pg, identity.user).await?;
    // A manager who has not accepted yet gets a stream's events only by naming it.
    if let Some(stream) = only.as_ref().filter(|stream| !identity.is_admin() && !managed.contains(stream))
        && super::sessions::manages(&user, &pg, stream).await?
    {
        managed.push(stream.clone());
    }
    let managed = managed.into_iter().collect();
    let who = (identity.user, role);
    let until = Instant::now() + left;
    let listener =
        Listener { events, who, only, managed, comments, until, metrics, stopping, over: false, _permit: permit };
    let hello = stream::once(async { Ok::<_, std::convert::Infallible>(Bytes::from_static(HELLO)) });
    Ok(HttpResponse::Ok()
        .insert_header((header::CONTENT_TYPE, "text/event-stream"))
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .insert_header(("x-accel-buffering", "no"))
        .streaming(hello.chain(events_of(listener))))
}

fn events_of(listener: Listener) -> impl Stream<Item = Result<Bytes, std::convert::Infallible>> {
    stream::unfold(listener, |mut listener| async move {
        let bytes = listener.next().await?;
        Some((Ok(bytes), listener))
    })
}

impl Listener {
    async fn next(&mut self) -> Option<Bytes> {
        if self.over {
            return None;
        }
        loop {
            tokio::select! {
                biased;
                () = sleep_until(self.until) => return None,
                item = self.events.recv() => match item {
                    Ok(Item::Event(event)) if self.takes(&event) => return Some(event.text.clone()),
                    Ok(Item::Event(_)) => {}
                    Ok(Item::AccountChanged(user)) if user == self.who.0 => return None,
                    Ok(Item::AccountChanged(_)) => {}
                    Ok(Item::Gap) => return Some(self.last("gap")),
                    Err(RecvError::Lagged(_)) => {
                        self.metrics.media.events.with_label_values(&["slow"]).inc();
                        return Some(self.last("overrun"));
                    }
                    Err(RecvError::Closed) => return None,
                },
                () = self.stopping.cancelled() => return None,
                _ = self.comments.tick() => return Some(Bytes::from_static(b": still here\n\n")),
            }
        }
    }

    fn last(&mut self, name: &str) -> Bytes {
        self.over = true;
        Bytes::from(format!("event: {name}\ndata: {{}}\n\n"))
    }

    fn takes(&self, event: &Arc<BusEvent>) -> bool {
        let stream = event.stream.as_ref();
        if self.only.as_ref().is_some_and(|only| stream != Some(only)) {
            return false;
        }
        match &event.event {
            // These are for edges and control-apis. Users see the resulting session ends instead.
            Event::SecretsChanged
            | Event::StreamLive { moved: true, .. }
            | Event::MembersChanged { .. }
            | Event::KeyRevoked { .. }
            | Event::TokenRevoked { .. } => false,
            Event::NodeUp { .. } | Event::NodeDown { .. } => self.who.1 == UserRole::Admin,
            Event::StreamLive { owner, .. }
            | Event::StreamEnded { owner, .. }
            | Event::SessionOpened { owner, .. }
            | Event::SessionClosed { owner, .. }
            | Event::StreamChanged { owner, .. } => {
                is_owner_or_admin(*owner, self.who) || stream.is_some_and(|id| self.managed.contains(id))
            }
        }
    }
}
