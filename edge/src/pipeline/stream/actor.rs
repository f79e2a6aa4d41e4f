//! Runs the actor of one stream.
//!
//! It applies cluster events and lookups to the stream's placement, and publishes the state that follows. It also ends
//! the sessions that cannot go on, and stops the children that nobody needs. Frames never pass through it.

use super::{
    Stream, Streams,
    core::{Lifecycle, Phase, PlacementCache, Seen, Update},
    handle::{Command, Responder, Shared, supervise},
};
use crate::{clients::sessions::Session, cluster::replica::Replica, pipeline::pace::next_tick};
use actix::{
    Actor, ActorContext as _, ActorFutureExt as _, AsyncContext as _, Context, SpawnHandle, StreamHandler,
    WrapFuture as _,
};
use futures_util::stream::poll_fn;
use proto::{TokenId, fleet::Placement, session::EndReason};
use std::{
    cell::RefCell,
    rc::Rc,
    sync::{
        Arc, Weak,
        atomic::Ordering::{Relaxed, SeqCst},
    },
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// The actor stops after this long without a session, child or request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a stream is looked up that has ended according to events. Any other expired placement is looked up at each tick.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);
/// How often control-api is asked where a stream is while no events arrive.
const VERIFY_INTERVAL: Duration = Duration::from_secs(2);
/// How often sessions are compared with Redis, in case the event of their end was lost.
const AUDIT_INTERVAL: Duration = Duration::from_secs(60);
const AUDIT_RETRY_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct StreamActor {
    streams: Arc<Streams>,
    stream: Stream,
    started: Instant,
    placement: PlacementCache,
    lifecycle: Lifecycle,
    /// Fires when the reconnect window closes.
    window_timer: Option<SpawnHandle>,
    waiters: Vec<Responder<Option<Seen>>>,
    used_at: Instant,
    looked_up_at: Instant,
    audit_at: Instant,
    /// `None` while control-api is being asked.
    verify_at: Option<Instant>,
}

impl StreamActor {
    /// Runs a stream's actor until the stream is unused. After a panic, a new actor takes over the mailbox.
    pub(super) async fn run(streams: Arc<Streams>, stream: Weak<Shared>, mailbox: mpsc::Receiver<Command>) {
        let mailbox = Rc::new(RefCell::new(mailbox));
        while let Some(shared) = stream.upgrade() {
            let mailbox = mailbox.clone();
            let mut ctx = Context::<Self>::new();
            ctx.add_stream(poll_fn(move |task| mailbox.borrow_mut().poll_recv(task)));
            let actor = ctx.into_future(Self::new(streams.clone(), Stream(shared)));
            if !supervise(stream.clone(), "stream actor", Box::pin(actor)).await {
                return;
            }
        }
    }

    fn new(streams: Arc<Streams>, stream: Stream) -> Self {
        // The snapshot of a predecessor would keep this actor from looking the placement up.
        *stream.0.snapshot.write() = None;
        let now = Instant::now();
        Self {
            placement: PlacementCache::new(streams.lookup.replica.events_healthy()),
            lifecycle: Lifecycle::default(),
            window_timer: None,
            streams,
            stream,
            started: now,
            waiters: Vec::new(),
            used_at: now,
            looked_up_at: now,
            audit_at: now + AUDIT_INTERVAL,
            verify_at: Some(now),
        }
    }

    fn replica(&self) -> &Replica {
        &self.streams.lookup.replica
    }

    fn tick(&mut self, ctx: &mut Context<Self>) {
        let now = Instant::now();
        let shared = &self.stream.0;
        let unused = shared.children.lock().take_unused(now);
        drop(unused);
        if shared.requested.swap(false, Relaxed) || !self.stream.is_unused() {
            self.used_at = now;
        } else if now >= self.used_at + IDLE_TIMEOUT && self.streams.remove_if_unused(&self.stream) {
            return ctx.stop();
        }
        let has_ended = self.replica().events_healthy() && self.reconnect_window().is_some();
        if !has_ended || now >= self.looked_up_at + LOOKUP_INTERVAL {
            self.refresh(ctx);
        }
        if !self.replica().events_healthy()
            && !self.stream.is_unused()
            && self.verify_at.take_if(|at| now >= *at).is_some()
        {
            self.verify(ctx);
        }
        if now >= self.audit_at {
            self.audit(ctx);
        }
        self.share_state(ctx);
    }

    /// What is left of the reconnect window, if the stream's end was announced.
    fn reconnect_window(&self) -> Option<Duration> {
        let deadline_ms = self.replica().placements(|all| all.reconnect_deadline_ms(self.stream.id()))?;
        Some(Duration::from_millis(deadline_ms.saturating_sub(kit::clock::unix_ms())))
    }

    fn update(&mut self, update: &Update) {
        // A placement that was read from Redis can be overtaken by the event of its end.
        if !matches!(update, Update::Live(placement) if self.streams.lookup.has_ended(placement)) {
            self.placement.update(self.started.elapsed(), update);
            self.share_snapshot();
        }
    }

    fn share_snapshot(&self) {
        *self.stream.0.snapshot.write() = self.placement.get().map(|(seen, expiry)| (seen, self.started + expiry));
    }

    fn share_state(&mut self, ctx: &mut Context<Self>) {
        let now = self.started.elapsed();
        let window = self.reconnect_window();
        let state = self.lifecycle.state(now, &self.placement, window, |publisher| self.stream.ingest(publisher));
        if let Some(timer) = self.window_timer.take() {
            ctx.cancel_future(timer);
        }
        if let Some(left) = window.filter(|left| state.phase == Phase::Interrupted && !left.is_zero()) {
            self.window_timer = Some(ctx.run_later(left, Self::share_state));
        }
        self.stream.0.state.send_if_modified(|shared| std::mem::replace(shared, state) != *shared);
    }

    fn respond_to_waiters(&mut self) {
        let seen = self.placement.get().map(|(seen, _)| seen);
        self.waiters.drain(..).for_each(|waiter| waiter.respond(seen.clone()));
    }

    /// Serves the waiters from the cache, or starts one lookup for them and the readers of the state.
    fn refresh(&mut self, ctx: &mut Context<Self>) {
        if self.stream.peek().is_some() {
            return self.respond_to_waiters();
        }
        if (self.waiters.is_empty() && self.stream.0.state.is_closed()) || !self.placement.start_lookup() {
            return;
        }
        self.looked_up_at = Instant::now();
        let lookup = self.streams.lookup.clone();
        let stream = self.stream.id().clone();
        ctx.spawn(async move { lookup.place(&stream).await }.into_actor(self).map(|result, actor, ctx| {
            let result = result.map(|found| found.filter(|placement| !actor.streams.lookup.has_ended(placement)));
            actor.placement.finish_lookup(actor.started.elapsed(), result == Ok(None));
            match result {
                Ok(Some(placement)) => actor.update(&Update::Live(placement)),
                Ok(None) | Err(()) => actor.share_snapshot(),
            }
            actor.share_state(ctx);
            actor.respond_to_waiters();
        }));
    }

    /// Follows a failover whose event cannot arrive. Requests do not wait for this, because control-api may be unavailable too.
    fn verify(&self, ctx: &mut Context<Self>) {
        let control = self.streams.lookup.control.clone();
        let stream = self.stream.id().clone();
        ctx.spawn(async move { control.route(&stream).await }.into_actor(self).map(|result, actor, ctx| {
            actor.verify_at = Some(Instant::now() + VERIFY_INTERVAL);
            let is_newer =
                |found: &Placement| actor.placement.placement().is_some_and(|known| known.epoch < found.epoch);
            if let Some(placement) = result.ok().flatten().filter(is_newer) {
                actor.replica().change_placements(|all| all.live(placement.clone()));
                actor.update(&Update::Live(Arc::new(placement)));
                actor.share_state(ctx);
            }
        }));
    }

    /// Ends the sessions whose end or revocation this edge has missed.
    fn audit(&mut self, ctx: &mut Context<Self>) {
        self.audit_at = Instant::now() + AUDIT_INTERVAL;
        self.end_revoked(|token| self.replica().revoked(&token));
        let ids: Vec<_> = self.stream.sessions(|_| true).iter().map(|session| session.id()).collect();
        let lookup = self.streams.lookup.clone();
        ctx.spawn(async move { lookup.end_closed(&ids).await }.into_actor(self).map(|result, actor, _| {
            if result.is_err() {
                actor.audit_at = Instant::now() + AUDIT_RETRY_INTERVAL;
            }
        }));
    }

    fn end_revoked(&self, is_revoked: impl Fn(TokenId) -> bool) {
        let has_revoked_token = |session: &Session| session.record.credential.token().is_some_and(&is_revoked);
        let sessions = self.stream.sessions(has_revoked_token);
        if sessions.is_empty() {
            return;
        }
        tracing::info!(stream.id = %self.stream.id(), sessions = sessions.len(), reason = "token revoked", "ending sessions");
        self.streams.metrics.nodes.expelled.inc_by(sessions.len() as u64);
        for session in sessions {
            self.replica().learn_ended(session.id(), EndReason::Revoked);
        }
    }
}

impl Actor for StreamActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        self.streams.metrics.edge.streams.inc();
        ctx.run_interval_at(next_tick(TICK_INTERVAL), TICK_INTERVAL, Self::tick);
    }

    fn stopped(&mut self, _: &mut Self::Context) {
        self.streams.metrics.edge.streams.dec();
    }
}

impl StreamHandler<Command> for StreamActor {
    fn handle(&mut self, command: Command, ctx: &mut Self::Context) {
        let mut done = None;
        match command {
            Command::Revoked(revoked) => return self.end_revoked(|token| token == revoked),
            Command::Update(update) => {
                self.update(&update);
                self.stream.0.pending_updates.fetch_sub(1, SeqCst);
                if update == (Update::EventBus { healthy: true }) {
                    self.audit(ctx);
                }
            }
            Command::StandIn(stand_in) => self.lifecycle.stand_in(self.started.elapsed(), stand_in),
            Command::Refresh => {}
            Command::Locate(responder) => self.waiters.push(responder),
            Command::Sync(responder) => done = Some(responder),
        }
        self.share_state(ctx);
        self.refresh(ctx);
        if let Some(responder) = done {
            responder.respond(());
        }
    }
}
