//! The actor of one stream.

use super::{
    core::{PlacementCache, Seen, Update},
    handle::{Command, Mailbox, Snapshot},
    lookup::Lookup,
    pulls::Pulls,
};
use crate::{sessions::Session, upstream::Upstream};
use actix::{
    Actor, ActorContext as _, ActorFutureExt as _, AsyncContext as _, Context, StreamHandler, WrapFuture as _,
};
use kit::metrics::IntCounter;
use proto::{StreamId, TokenId};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{oneshot, watch},
    task::JoinSet,
};
use tokio_stream::wrappers::ReceiverStream;

const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// The actor stops after this long without a session, pull or request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How often an expired placement is looked up for the pulls, unless one is failing over.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);
/// How often sessions are compared with Redis, in case the event of their end was lost.
const AUDIT_INTERVAL: Duration = Duration::from_secs(60);
const AUDIT_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The limit on requests that wait for one lookup.
const WAITERS_MAX: usize = 4_096;

pub(super) struct StreamActor {
    stream: StreamId,
    upstream: Arc<Upstream>,
    lookup: Lookup,
    started: Instant,
    placement: PlacementCache,
    snapshot: Snapshot,
    waiters: Vec<oneshot::Sender<Option<Seen>>>,
    pulls: Pulls,
    /// The encoder on air and the standby, if they are connected to this edge.
    publishers: JoinSet<()>,
    encoders_changed: watch::Sender<()>,
    used_at: Instant,
    looked_up_at: Instant,
    audit_at: Instant,
}

impl StreamActor {
    pub(super) fn start(stream: StreamId, mailbox: Mailbox, upstream: Arc<Upstream>, lookup: Lookup) {
        Self::create(move |ctx| {
            ctx.add_stream(ReceiverStream::new(mailbox.commands));
            let now = Instant::now();
            Self {
                placement: PlacementCache::new(lookup.replica.events_healthy()),
                pulls: Pulls::new(upstream.clone(), stream.clone()),
                stream,
                upstream,
                lookup,
                started: now,
                snapshot: mailbox.snapshot,
                waiters: Vec::new(),
                publishers: JoinSet::new(),
                encoders_changed: watch::Sender::new(()),
                used_at: now,
                looked_up_at: now,
                audit_at: now + AUDIT_INTERVAL,
            }
        });
    }

    fn tick(&mut self, ctx: &mut Context<Self>) {
        while self.publishers.try_join_next().is_some() {}
        self.pulls.stop_unused();
        if self.pulls.is_failing_over() || self.looked_up_at.elapsed() >= LOOKUP_INTERVAL {
            self.refresh(ctx);
        }
        if Instant::now() >= self.audit_at {
            self.audit(ctx);
        }
        if !self.pulls.is_empty() || self.lookup.replica.sessions.has_connections(&self.stream) {
            self.used_at = Instant::now();
        } else if self.used_at.elapsed() >= IDLE_TIMEOUT && self.publishers.is_empty() {
            ctx.stop();
        }
    }

    fn update(&mut self, update: &Update) {
        self.placement.update(self.started.elapsed(), update);
        self.share_placement();
        self.end_stranded(update);
    }

    fn share_placement(&mut self) {
        *self.snapshot.write() = self.placement.get().map(|(seen, expiry)| (seen, self.started + expiry));
        self.pulls.follow(self.placement.placement());
    }

    fn respond_to_waiters(&mut self) {
        let seen = self.placement.get().map(|(seen, _)| seen);
        self.waiters.drain(..).for_each(|waiter| drop(waiter.send(seen.clone())));
    }

    /// Serves the waiters and pulls from the cache, or starts one lookup for all of them.
    fn refresh(&mut self, ctx: &mut Context<Self>) {
        if self.snapshot.read().as_ref().is_some_and(|(_, expiry)| Instant::now() < *expiry) {
            return self.respond_to_waiters();
        }
        if (self.waiters.is_empty() && self.pulls.is_empty()) || !self.placement.start_lookup() {
            return;
        }
        self.looked_up_at = Instant::now();
        let (lookup, stream) = (self.lookup.clone(), self.stream.clone());
        ctx.spawn(async move { lookup.place(&stream).await }.into_actor(self).map(|result, actor, _| {
            actor.placement.finish_lookup(actor.started.elapsed(), result == Ok(None));
            match result {
                Ok(Some(placement)) => actor.update(&Update::Live(placement)),
                Ok(None) | Err(()) => actor.share_placement(),
            }
            actor.respond_to_waiters();
        }));
    }

    /// Ends the sessions whose end or revocation this edge has missed.
    fn audit(&mut self, ctx: &mut Context<Self>) {
        self.audit_at = Instant::now() + AUDIT_INTERVAL;
        self.end_revoked(|token| self.lookup.replica.revoked(&token));
        let (lookup, ids) = (self.lookup.clone(), self.lookup.replica.sessions.of_stream(&self.stream, |_| true));
        ctx.spawn(async move { lookup.end_closed(&ids).await }.into_actor(self).map(|result, actor, _| {
            if result.is_err() {
                actor.audit_at = Instant::now() + AUDIT_RETRY_INTERVAL;
            }
        }));
    }

    fn end_stranded(&self, update: &Update) {
        let counter = &self.upstream.cluster.metrics.nodes.sessions_lost;
        self.end_sessions("node lost", counter, |session| session.is_relayed() && update.strands(&session.record));
    }

    fn end_revoked(&self, is_revoked: impl Fn(TokenId) -> bool) {
        let counter = &self.upstream.cluster.metrics.nodes.expelled;
        self.end_sessions("token revoked", counter, |session| {
            session.record.credential.token().is_some_and(&is_revoked)
        });
    }

    fn end_sessions(&self, reason: &str, counter: &IntCounter, ends: impl Fn(&Session) -> bool) {
        let ids = self.lookup.replica.sessions.of_stream(&self.stream, ends);
        if !ids.is_empty() {
            tracing::info!(stream.id = %self.stream, sessions = ids.len(), reason, "ending sessions");
            counter.inc_by(ids.len() as u64);
            ids.into_iter().for_each(|id| self.lookup.replica.learn_closed(id));
        }
    }

    /// The stream may have moved while the session was being opened.
    fn attach(&self, session: &Session) {
        let placement = self.placement.placement().cloned().map(Update::Live);
        if let Some(moved) = placement.filter(|update| update.strands(&session.record)) {
            self.end_stranded(&moved);
        }
    }
}

impl Actor for StreamActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        self.upstream.cluster.metrics.edge.streams.inc();
        ctx.run_interval(TICK_INTERVAL, Self::tick);
    }

    fn stopped(&mut self, _: &mut Self::Context) {
        self.upstream.cluster.metrics.edge.streams.dec();
    }
}

impl StreamHandler<Command> for StreamActor {
    /// A response to a caller that has gone is dropped, with whatever it holds.
    fn handle(&mut self, command: Command, ctx: &mut Self::Context) {
        match command {
            Command::Revoked(revoked) => return self.end_revoked(|token| token == revoked),
            Command::EncodersChanged => return self.encoders_changed.send_replace(()),
            Command::Update(update) => {
                self.update(&update);
                if update == (Update::EventBus { healthy: true }) {
                    self.audit(ctx);
                }
                return self.refresh(ctx);
            }
            Command::Locate(_) if self.waiters.len() >= WAITERS_MAX => {}
            Command::Locate(response) => self.waiters.push(response),
            Command::Attach(session, done) => {
                self.attach(&session);
                done.send(()).ok();
            }
            Command::Publish(publisher) => {
                self.publishers.spawn_local(publisher.run(self.upstream.clone(), self.encoders_changed.subscribe()));
            }
            Command::Watch(response) => drop(response.send(self.pulls.watch())),
            Command::Tap(response) => drop(response.send(self.pulls.tap())),
            Command::WatchWebrtc(response) => drop(response.send(self.pulls.watch_webrtc())),
        }
        self.used_at = Instant::now();
        self.refresh(ctx);
    }
}
