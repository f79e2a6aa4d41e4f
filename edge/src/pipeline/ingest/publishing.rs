//! Runs the task of an RTMP or SRT publisher, or of a source.
//!
//! It writes the encoder's frames into the stream's buffer, and runs the push that reads them. The stream's actor decides
//! which node that goes to, and whether there is one yet.

use super::{Ingest, feed::PublisherFeed, push::Push, readmission::Readmission};
use crate::{
    clients::{
        broker::Grant,
        sessions::{Lease, Session},
    },
    error::ApiError,
    metrics::Ended,
    pipeline::{
        buffer::{BufferReader, Publish},
        pace::{Pace, Urgency},
        stream::{StandIn, Stream},
        transcode::Policy,
        upstream::{
            Target, Upstream,
            node::{PushCommand, Reconnect, RtmpPush},
        },
    },
};
use futures_util::future::{Fuse, FusedFuture as _, FutureExt as _};
use media::{Frame, MediaTime, Selection};
use proto::{
    SessionId,
    session::{EndReason, Role},
    wire::rtmp::session::Connect,
};
use std::{
    pin::pin,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

/// How long a publisher may send nothing. The node cannot time it out, because it keeps getting this edge's pings.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// A node that a stand-in reaches late gets at most this much of the past, besides the rest of a GOP.
const REPLAY_MAX: MediaTime = MediaTime::from_millis(2_000);

/// A failover replays from this long before the old node's last acknowledgement. That node has forwarded older media.
const FORWARDING_DELAY_MAX: MediaTime = MediaTime::from_millis(1_000);
/// A publisher that goes on air has full pace for this long. By then the edges whose viewers were waiting for it have asked for that.
const STARTUP_DURATION: Duration = Duration::from_secs(3);
/// How long the batch that is waiting in the socket gets when the edge ends a publisher.
const LAST_BATCH_TIMEOUT: Duration = Duration::from_millis(5);

/// A publisher's connection.
pub(crate) trait Encoder {
    /// Waits for input, and appends the frames that are due, also when it fails. Cancel safe.
    async fn receive(&mut self, frames: &mut Vec<Frame>) -> Result<(), Ended>;

    /// The time since its last input.
    fn idle(&self) -> Duration;

    /// The connection continues under another session.
    fn set_session(&mut self, session: Arc<Session>);
}

pub(crate) struct Publishing {
    lease: Lease,
    /// The publisher's `connect` command.
    connect: Connect,
    pub(crate) stream: Stream,
    feed: PublisherFeed,
    /// `None` on standby.
    push: Option<Push>,
    /// While a standby supplies the stream without a node: the timestamp at which it began.
    stands_in_from: Option<MediaTime>,
    readmission: Option<Readmission>,
    commands: mpsc::Receiver<PushCommand>,
    /// It is held on standby, where frames are compared as they arrive, and at the start.
    urgency: Option<Urgency>,
    /// It is requested while the push opens, so that ingest seldom waits for it.
    policy: Policy,
}

impl Publishing {
    /// Opens the stream at its node, unless the publisher is a standby.
    pub(crate) async fn open(upstream: &Upstream, mut grant: Grant, connect: Connect) -> Result<Self, ApiError> {
        let stream = grant.stream.clone();
        let policy = upstream.transcoder.policy(&stream);
        let mut opened = None;
        while opened.is_none() && grant.standby().is_none() {
            match grant.target.publish_rtmp(connect.clone()).await {
                Ok(connection) => opened = Some(connection),
                Err(error) => grant = grant.failed(error).await?,
            }
        }
        // A source that moves here starts at a keyframe that its previous edge has had.
        let overlaps = grant.request.replaces;
        let mut feed = PublisherFeed::new(upstream, &stream, grant.record.id);
        let push = opened.map(|opened| {
            feed.begin(publish(&grant.target), overlaps);
            Push::new(opened, &grant.target, reader(upstream, &feed), MediaTime::ZERO)
        });
        let (sender, commands) = mpsc::channel(1);
        let lost = push.as_ref().map(|push| push.lost.clone()).unwrap_or_default();
        let readmission = Readmission::new(&grant);
        let lease = grant.open_publisher(RtmpPush { commands: sender, lost }).await?;
        *lease.session.redundancy.overlaps.lock() = overlaps;
        let urgency = Some(stream.pacing().require(Pace::Node));
        Ok(Self { lease, connect, stream, feed, push, stands_in_from: None, readmission, commands, urgency, policy })
    }

    pub(crate) fn session(&self) -> SessionId {
        self.lease.session.id()
    }

    /// Creates the [`Ingest`] that the encoder's media must pass through.
    pub(crate) fn ingest(&self, upstream: &Upstream) -> Ingest {
        Ingest::new(
            self.stream.clone(),
            self.lease.session.clone(),
            upstream.cluster.metrics.media.clone(),
            upstream.transcoder.clone(),
            self.policy.clone(),
        )
    }

    /// Forwards the stream until something ends it, and then ends it at the node.
    pub(crate) async fn run(
        mut self,
        upstream: &Upstream,
        encoder: &mut impl Encoder,
        stop: &CancellationToken,
    ) -> Ended {
        let (session, how) = loop {
            let session = self.lease.session.clone();
            let how = tokio::select! {
                biased;
                () = session.ended.cancelled() => Ended::Cluster,
                () = stop.cancelled() => Ended::Stopping,
                how = self.forward(upstream, encoder) => how,
            };
            let is_batched = self.stream.pacing().current() == Pace::Batches;
            self.urgency = Some(self.stream.pacing().require(Pace::Node));
            if is_batched && matches!(how, Ended::Cluster | Ended::Stopping | Ended::Node) {
                self.read_during(encoder, sleep(LAST_BATCH_TIMEOUT)).await;
            }
            self.feed.leave();
            let readmit = timeout(CLIENT_TIMEOUT, Box::pin(self.readmit(upstream, encoder)));
            if how != Ended::Cluster || stop.run_until_cancelled(readmit).await != Some(Ok(Some(()))) {
                break (session, how);
            }
        };
        let reason = match how {
            Ended::Unpublished => Some(EndReason::ClientLeft),
            Ended::Client | Ended::Protocol | Ended::Slow => Some(EndReason::ConnectionLost),
            Ended::InvalidMedia => Some(EndReason::InvalidMedia),
            Ended::Stopping => Some(EndReason::StreamMoved),
            Ended::Node | Ended::Cluster | Ended::Refused => None,
        };
        if let Some(push) = self.push.map(Push::finish) {
            let may_close = match reason {
                Some(reason) => upstream.cluster.announce_end(session.id(), reason).await,
                None => !matches!(how, Ended::Cluster),
            };
            if may_close {
                tokio::task::spawn_local(push.unpublish());
            } else {
                tokio::task::spawn_local(push.await_kick());
            }
        }
        how
    }

    async fn forward(&mut self, upstream: &Upstream, encoder: &mut impl Encoder) -> Ended {
        let mut ticks = self.stream.pacing().ticks();
        let mut probe = pin!(Fuse::terminated());
        let mut frames = Vec::new();
        let mut was_idle = false;
        let mut on_air_at = Instant::now();
        loop {
            if let Some(node) = self.push.as_mut().and_then(|push| push.advance(ticks.pace()))
                && probe.is_terminated()
            {
                probe.set(Box::pin(async move { upstream.prober.probe(&node).await }).fuse());
            }
            let end = tokio::select! {
                biased;
                command = self.commands.recv() => match command {
                    Some(PushCommand::StandIn { stand_in, common, done }) => {
                        self.stand_in(&stand_in, common);
                        done.send(()).ok();
                        None
                    }
                    Some(PushCommand::Reconnect(command)) => {
                        Box::pin(self.reconnect(upstream, encoder, *command)).await;
                        None
                    }
                    None if self.lease.session.ended.is_cancelled() => Some(Ended::Cluster),
                    None => Some(Ended::Node),
                },
                () = Push::exchange(self.push.as_mut()) => {
                    self.note_exchange(upstream);
                    None
                }
                () = &mut probe => None,
                result = encoder.receive(&mut frames) => {
                    self.feed.write(&self.lease.session, &mut frames);
                    result.err()
                }
                () = ticks.tick() => {
                    if self.push.is_none() {
                        on_air_at = Instant::now();
                    }
                    if self.urgency.is_some() && on_air_at.elapsed() >= STARTUP_DURATION { self.urgency = None; }
                    // After this edge was suspended, timers fire before sockets become readable.
                    let is_idle = encoder.idle() >= CLIENT_TIMEOUT;
                    (std::mem::replace(&mut was_idle, is_idle) && is_idle).then_some(Ended::Slow)
                }
            };
            if let Some(how) = end {
                return how;
            }
        }
    }

    fn note_exchange(&self, upstream: &Upstream) {
        let Some(push) = &self.push else { return };
        upstream.cluster.nodes.activity.record(&push.instance.node, push.opened.peer.received_at);
        // If the failover is slow, other edges subscribe here before it is done.
        if push.lost.is_cancelled() {
            self.feed.buffer.mark_undelivered(self.feed.end - push.acknowledged);
        }
    }

    /// Keeps the frames flowing until `task` is done. If the encoder ends meanwhile, its next read says so again.
    async fn read_during<T>(&mut self, encoder: &mut impl Encoder, task: impl Future<Output = T>) -> T {
        let mut task = pin!(task);
        let mut frames = Vec::new();
        let mut is_readable = true;
        loop {
            tokio::select! {
                biased;
                output = &mut task => return output,
                () = Push::exchange(self.push.as_mut()) => {}
                result = encoder.receive(&mut frames), if is_readable => is_readable = result.is_ok(),
            }
            self.feed.write(&self.lease.session, &mut frames);
            if let Some(push) = &mut self.push {
                push.advance(self.stream.pacing().current());
            }
        }
    }

    /// Continues under a new session if this one has lost the stream to its standby, and the encoder still sends.
    async fn readmit(&mut self, upstream: &Upstream, encoder: &mut impl Encoder) -> Option<()> {
        let old = self.lease.session.clone();
        let was_standing_in = self.stands_in_from.take().is_some();
        let mut readmission =
            self.readmission.take().filter(|_| was_standing_in || old.redundancy.has_standby.load(Relaxed))?;
        if !readmission.is_allowed(old.id()).await {
            return None;
        }
        if let Some(push) = self.push.take() {
            tokio::task::spawn_local(push.finish().await_kick());
        }
        // What arrives after the takeover is not missing from the recording.
        old.probe.with(|inspector, _| inspector.loss.skip());
        encoder.set_session(Arc::new(Session::new(old.record.clone(), Role::Publish)));
        let mut frames = Vec::new();
        while frames.is_empty() {
            encoder.receive(&mut frames).await.ok()?;
        }
        self.feed.write(&old, &mut frames);
        let connect = self.connect.clone();
        let open = async { Self::open(upstream, readmission.grant(!was_standing_in).await?, connect).await };
        let log =
            |error: &ApiError| tracing::info!(session.id = %old.id(), %error, "a replaced encoder cannot stand by");
        let mut next = self.read_during(encoder, Box::pin(open)).await.inspect_err(log).ok()?;
        next.lease.session.redundancy.is_flapping.store(readmission.is_flapping(), Relaxed);
        old.probe.with(|old, _| next.lease.session.probe.with(|inspector, _| inspector.inherit_gop(old)));
        encoder.set_session(next.lease.session.clone());
        next.feed.inherit(&mut self.feed);
        *self = Self { readmission: Some(readmission), ..next };
        Some(())
    }

    /// Starts to supply this and other edges without a node. A twin continues after the frame at `common`.
    fn stand_in(&mut self, stand_in: &StandIn, common: Option<MediaTime>) {
        let publish = Publish::from(&stand_in.placement);
        self.lease.session.redundancy.stand_in_epoch.get_or_init(|| publish.epoch);
        self.stands_in_from = Some(common.unwrap_or(self.feed.end));
        match common {
            Some(common) => {
                *self.lease.session.redundancy.overlaps.lock() = Some(stand_in.replaces);
                self.feed.take_over_as_twin(publish, stand_in.replaces, common);
            }
            None => self.feed.take_over(publish),
        }
    }

    /// Pushes to another node, starting with the buffered frames that other edges may not have.
    async fn reconnect(&mut self, upstream: &Upstream, encoder: &mut impl Encoder, command: Reconnect) {
        let Reconnect { target, response } = command;
        let opened = self.read_during(encoder, Box::pin(target.publish_rtmp(self.connect.clone()))).await;
        let result = opened.map(|opened| {
            let end = self.feed.end;
            let acknowledged = self.push.as_ref().map(|push| push.acknowledged);
            let start = match (acknowledged, self.stands_in_from.take()) {
                (Some(alive_at), _) => {
                    self.feed.buffer.mark_undelivered(end - alive_at);
                    alive_at - FORWARDING_DELAY_MAX
                }
                (None, Some(from)) => from.max(end - REPLAY_MAX),
                (None, None) => {
                    self.feed.take_over(publish(&target));
                    end
                }
            };
            self.feed.buffer.observe(publish(&target));
            let mut push = Push::new(opened, &target, reader(upstream, &self.feed), acknowledged.unwrap_or(end));
            push.replay_from(start);
            let lost = push.lost.clone();
            // A drain may kick the previous connection, and SRS crashes if that interrupts an unpublish.
            if let Some(previous) = self.push.replace(push) {
                tokio::task::spawn_local(previous.finish().await_kick());
            }
            lost
        });
        drop(response.send(result));
    }
}

fn reader(upstream: &Upstream, feed: &PublisherFeed) -> BufferReader {
    BufferReader::new(feed.buffer.frames.clone(), Selection::Published, &upstream.cluster.metrics)
}

fn publish(target: &Target) -> Publish {
    Publish { session: target.session, epoch: target.epoch, since_ms: 0 }
}
