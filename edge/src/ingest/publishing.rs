//! Pushes the media of an RTMP or SRT publisher to its node by RTMP, and hands it to the HLS packager.
//! The stream's actor decides which node that is, and whether there is one yet.

use super::Ingest;
use crate::{
    broker::Grant,
    buffer::{BUFFER_SIZE_MAX, LocalSource, Publish},
    chunk_stream::{Event, Parts},
    cluster::KICK_TIMEOUT,
    error::ApiError,
    metrics::Ended,
    sessions::Lease,
    stream::{Held, Stream},
    transcode::Policy,
    upstream::{
        Target, Upstream,
        node::{Opened, Reconnect, RtmpPush},
    },
};
use futures_util::future::{Fuse, FusedFuture as _, FutureExt as _};
use media::{Frame, History, MediaTime, source::Instance};
use proto::{
    SessionId,
    session::{EndReason, Role},
    wire::rtmp::{
        message,
        session::{Client, Connect},
    },
};
use std::{pin::pin, time::Duration};
use tokio::{
    io::AsyncWriteExt as _,
    sync::mpsc,
    time::{Instant, MissedTickBehavior, interval, timeout},
};
use tokio_util::sync::CancellationToken;

/// Pings go out with the media, or at half this rate without any.
const PING_INTERVAL: Duration = Duration::from_millis(100);
/// A node that has not responded for this long is probed.
const PONG_TIMEOUT: Duration = Duration::from_millis(250);
/// A new push causes no probe for this long. With `rtmp_to_rtc`, SRS blocks while it sets up the stream's audio conversion.
const STARTUP_GRACE: Duration = Duration::from_secs(2);
/// The node cannot time a silent publisher out, because it keeps getting pings.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
const UNPUBLISH_TIMEOUT: Duration = Duration::from_secs(1);

/// A publisher's connection.
pub(crate) trait Encoder {
    /// Waits for input, and appends the frames that the node should get, also when it fails. Cancel safe.
    async fn receive(&mut self, frames: &mut Vec<Frame>) -> Result<(), Ended>;

    /// The time since its last input.
    fn idle(&self) -> Duration;
}

/// The connection to a node.
struct Push {
    opened: Opened,
    instance: Instance,
    lost: CancellationToken,
    started: Instant,
    pinged_at: Instant,
    /// The stream's timestamp at the latest ping, and at the latest ping that was answered.
    pinged: MediaTime,
    acknowledged: MediaTime,
}

impl Push {
    fn new(opened: Opened, instance: Instance, acknowledged: MediaTime) -> Self {
        let (lost, pinged_at) = (CancellationToken::new(), Instant::now());
        Self { opened, instance, lost, started: pinged_at, pinged_at, pinged: acknowledged, acknowledged }
    }

    /// Sends a ping if one is due. Returns the node if it should be probed.
    fn ping(&mut self, buffer: &History) -> Option<Instance> {
        if self.pinged_at.elapsed() < PING_INTERVAL || self.lost.is_cancelled() {
            return None;
        }
        self.opened.peer.add(message::push_ping);
        (self.pinged_at, self.pinged) = (Instant::now(), buffer.end());
        let is_late = self.opened.peer.received_at.elapsed() >= PONG_TIMEOUT;
        (is_late && self.started.elapsed() >= STARTUP_GRACE).then(|| self.instance.clone())
    }

    fn is_blocked(&self) -> bool {
        !self.opened.peer.has_room() || self.lost.is_cancelled()
    }

    /// Writes and reads until something happens. Cancel safe.
    async fn exchange(push: Option<&mut Self>) {
        let Some(push) = push.filter(|push| !push.lost.is_cancelled()) else { return std::future::pending().await };
        match push.opened.peer.next().await {
            Event::Closed | Event::Stalled | Event::Broken(_) => push.lost.cancel(),
            Event::Progress | Event::Message(_) if push.opened.peer.received_at > push.pinged_at => {
                push.acknowledged = push.pinged
            }
            Event::Progress | Event::Message(_) => {}
        }
    }

    /// Waits for the node to close the connection, and unpublishes only if no kick comes.
    async fn await_kick(mut self) {
        let closed = async {
            while !self.lost.is_cancelled() {
                Self::exchange(Some(&mut self)).await;
            }
        };
        if timeout(KICK_TIMEOUT, closed).await.is_err() {
            self.unpublish().await;
        }
    }

    /// Frees the stream's name at the node at once. Closing the connection does so too, so errors do not matter.
    async fn unpublish(self) {
        let Opened { mut peer, name, .. } = self.opened;
        peer.add(|out| Client::push_end(Role::Publish, &name, out));
        let Parts { mut socket, unsent, .. } = peer.into_parts();
        let flush = async {
            socket.write_all(&unsent).await?;
            socket.shutdown().await
        };
        drop(timeout(UNPUBLISH_TIMEOUT, flush).await);
    }
}

pub(crate) struct Publishing {
    lease: Lease,
    /// The publisher's `connect` command.
    connect: Connect,
    /// What the next node gets first.
    buffer: History,
    pub(crate) stream: Stream,
    local: Held<LocalSource>,
    /// `None` on standby.
    push: Option<Push>,
    commands: mpsc::Receiver<Reconnect>,
    /// Since when the encoder has not been read, during backpressure or a failover.
    blocked_at: Option<Instant>,
    /// No edge is of the previous release, which would play envelopes as H.264.
    may_wrap: bool,
    /// It is requested while the push opens, so that ingest seldom waits for it.
    policy: Policy,
}

impl Publishing {
    /// Opens the stream at its node, unless the publisher is a standby.
    pub(crate) async fn open(upstream: &Upstream, mut grant: Grant, connect: Connect) -> Result<Self, ApiError> {
        let (mut push, stream, local) = (None, grant.stream.clone(), upstream.local_source(&grant.stream));
        let policy = upstream.transcoder.policy(&stream);
        while push.is_none() && grant.standby().is_none() {
            match grant.target.publish_rtmp(connect.clone()).await {
                Ok(opened) => push = Some(Push::new(opened, grant.target.instance.clone(), MediaTime::ZERO)),
                Err(error) => grant = grant.failed(error).await?,
            }
        }
        if push.is_some() {
            local.begin(publish(&grant.target));
        }
        let (sender, commands) = mpsc::channel(1);
        let lost = push.as_ref().map(|push| push.lost.clone()).unwrap_or_default();
        let lease = grant.open(Some(RtmpPush { commands: sender, lost })).await?;
        Ok(Self {
            lease,
            connect,
            buffer: History::new(upstream.budget.share(BUFFER_SIZE_MAX)),
            local,
            stream,
            push,
            commands,
            blocked_at: None,
            may_wrap: !upstream.cluster.peers.has_previous_release(),
            policy,
        })
    }

    pub(crate) fn session(&self) -> SessionId {
        self.lease.session.id()
    }

    /// What the encoder's media must pass.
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
        let session = self.lease.session.clone();
        let how = tokio::select! {
            biased;
            () = session.ended.cancelled() => Ended::Cluster,
            () = stop.cancelled() => Ended::Stopping,
            how = self.forward(upstream, encoder) => how,
        };
        if let Some(blocked_at) = self.blocked_at {
            session.probe.with(|inspector, now| inspector.loss.cut_off(now, blocked_at.elapsed()));
        }
        let reason = match how {
            Ended::Unpublished => Some(EndReason::ClientLeft),
            Ended::Client | Ended::Protocol | Ended::Slow => Some(EndReason::ConnectionLost),
            Ended::InvalidMedia => Some(EndReason::InvalidMedia),
            Ended::Stopping => Some(EndReason::StreamMoved),
            Ended::Node | Ended::Cluster | Ended::Refused => None,
        };
        if let Some(push) = self.push {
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
        let (mut ticks, mut probe) = (interval(2 * PING_INTERVAL), pin!(Fuse::terminated()));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut frames = Vec::new();
        loop {
            if let Some(node) = self.push.as_mut().and_then(|push| push.ping(&self.buffer))
                && probe.is_terminated()
            {
                probe.set(Box::pin(async move { upstream.prober.probe(&node).await }).fuse());
            }
            let blocked = self.push.as_ref().is_some_and(Push::is_blocked);
            self.set_blocked(blocked);
            let end = tokio::select! {
                biased;
                command = self.commands.recv() => match command {
                    Some(command) => {
                        Box::pin(self.reconnect(command)).await;
                        None
                    }
                    None if self.lease.session.ended.is_cancelled() => Some(Ended::Cluster),
                    None => Some(Ended::Node),
                },
                // Reading first makes one write of the messages that arrived together.
                result = encoder.receive(&mut frames), if !blocked => {
                    frames.drain(..).for_each(|frame| self.send(frame));
                    result.err()
                }
                () = Push::exchange(self.push.as_mut()) => {
                    if let Some(Push { instance, opened, .. }) = &self.push {
                        upstream.prober.activity.record(&instance.node, opened.peer.received_at);
                    }
                    None
                }
                () = &mut probe => None,
                _ = ticks.tick() => {
                    self.may_wrap = !upstream.cluster.peers.has_previous_release();
                    (!blocked && encoder.idle() >= CLIENT_TIMEOUT).then_some(Ended::Slow)
                }
            };
            if let Some(how) = end {
                return how;
            }
        }
    }

    fn set_blocked(&mut self, blocked: bool) {
        self.lease.session.activity.set_blocked(blocked);
        self.blocked_at = blocked.then(|| self.blocked_at.unwrap_or_else(Instant::now));
    }

    fn send(&mut self, frame: Frame) {
        if let Some(push) = &mut self.push {
            push.opened.send(&frame, self.may_wrap);
            self.local.write(self.lease.session.id(), &frame);
        }
        self.buffer.push(frame);
    }

    /// Pushes to another node, starting with the buffered frames that viewers may not have.
    async fn reconnect(&mut self, Reconnect { target, response }: Reconnect) {
        self.set_blocked(true);
        let result = target.publish_rtmp(self.connect.clone()).await.map(|mut opened| {
            let acknowledged = self.push.as_ref().map(|push| push.acknowledged);
            let frames = acknowledged.map_or_else(|| self.buffer.newest_gop(), |alive_at| self.buffer.replay(alive_at));
            frames.iter().for_each(|frame| opened.send(frame, self.may_wrap));
            self.local.begin(publish(&target));
            // Only a standby's frames are new to the packager.
            if self.push.is_none() {
                frames.iter().for_each(|frame| self.local.write(target.session, frame));
            }
            let acknowledged = acknowledged.unwrap_or_else(|| self.buffer.end());
            let push = Push::new(opened, target.instance, acknowledged);
            let lost = push.lost.clone();
            // A drain may kick the previous connection, and SRS crashes if that interrupts an unpublish.
            if let Some(previous) = self.push.replace(push) {
                tokio::task::spawn_local(previous.await_kick());
            }
            lost
        });
        drop(response.send(result));
    }
}

fn publish(target: &Target) -> Publish {
    Publish { session: target.session, epoch: target.epoch, since_ms: 0 }
}
