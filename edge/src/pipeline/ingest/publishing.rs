//! Pushes the media of an RTMP or SRT publisher to its node by RTMP, and hands it to the HLS packager.
//! The stream's actor decides which node that is, and whether there is one yet.

use super::{
    Ingest,
    push::{PING_INTERVAL, Push},
    readmission::Readmission,
};
use crate::{
    clients::{
        broker::Grant,
        sessions::{Lease, Session},
    },
    error::ApiError,
    metrics::Ended,
    pipeline::{
        buffer::{BUFFER_SIZE_MAX, LocalSource, Publish},
        stream::{Held, StandIn, Stream},
        transcode::Policy,
        upstream::{
            Target, Upstream,
            node::{PushCommand, Reconnect, RtmpPush},
        },
    },
};
use futures_util::future::{Fuse, FusedFuture as _, FutureExt as _};
use media::{Frame, History, MediaTime};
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
    time::{Instant, MissedTickBehavior, interval, timeout},
};
use tokio_util::sync::CancellationToken;

/// The node cannot time a silent publisher out, because it keeps getting pings.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// A node that a stand-in reaches late gets at most this much of the past, besides the rest of a GOP.
const REPLAY_MAX: MediaTime = MediaTime::from_millis(2_000);

/// A publisher's connection.
pub(crate) trait Encoder {
    /// Waits for input, and appends the frames that the node should get, also when it fails. Cancel safe.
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
    /// What the next node gets first.
    buffer: History,
    pub(crate) stream: Stream,
    local: Held<LocalSource>,
    /// `None` on standby.
    push: Option<Push>,
    /// While a standby supplies the stream without a node: the timestamp at which it began.
    stands_in_from: Option<MediaTime>,
    readmission: Option<Readmission>,
    commands: mpsc::Receiver<PushCommand>,
    /// Since when the encoder has not been read, during backpressure or a failover.
    blocked_at: Option<Instant>,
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
        let (readmission, replaces) = (Readmission::new(&grant), grant.request.replaces);
        let lease = grant.open(Some(RtmpPush { commands: sender, lost })).await?;
        // A source that moves here starts at a keyframe that its previous edge has had.
        *lease.session.redundancy.overlaps.lock() = replaces;
        Ok(Self {
            lease,
            connect,
            buffer: History::new(upstream.budget.share(BUFFER_SIZE_MAX)),
            local,
            stream,
            push,
            stands_in_from: None,
            readmission,
            commands,
            blocked_at: None,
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
        let (session, how) = loop {
            let session = self.lease.session.clone();
            let how = tokio::select! {
                biased;
                () = session.ended.cancelled() => Ended::Cluster,
                () = stop.cancelled() => Ended::Stopping,
                how = self.forward(upstream, encoder) => how,
            };
            let readmit = timeout(CLIENT_TIMEOUT, Box::pin(self.readmit(upstream, encoder)));
            if how != Ended::Cluster || stop.run_until_cancelled(readmit).await != Some(Ok(Some(()))) {
                break (session, how);
            }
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
        let (mut frames, mut was_idle) = (Vec::new(), false);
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
                    Some(PushCommand::StandIn { stand_in, common, done }) => {
                        self.stand_in(upstream, &stand_in, common);
                        done.send(()).ok();
                        None
                    }
                    Some(PushCommand::Reconnect(command)) => {
                        Box::pin(self.reconnect(encoder, *command)).await;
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
                        upstream.cluster.nodes.activity.record(&instance.node, opened.peer.received_at);
                    }
                    None
                }
                () = &mut probe => None,
                _ = ticks.tick() => {
                    // After this edge was suspended, timers fire before sockets become readable.
                    let is_idle = !blocked && encoder.idle() >= CLIENT_TIMEOUT;
                    (std::mem::replace(&mut was_idle, is_idle) && is_idle).then_some(Ended::Slow)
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
            push.opened.send(&frame);
        } else if let Some(mark) = self.buffer.mark(&frame) {
            self.lease.session.redundancy.with_monitor(|monitor| monitor.push(mark));
        }
        if self.push.is_some() || self.stands_in_from.is_some() {
            self.local.write(self.lease.session.id(), &frame);
        }
        self.buffer.push(frame);
    }

    /// Reads an encoder that has no push until `task` is done. If the encoder ends meanwhile, its next read says so again.
    async fn read_during<T>(&mut self, encoder: &mut impl Encoder, task: impl Future<Output = T>) -> T {
        let (mut task, mut frames, mut is_readable) = (pin!(task), Vec::new(), self.push.is_none());
        loop {
            tokio::select! {
                biased;
                output = &mut task => return output,
                result = encoder.receive(&mut frames), if is_readable => is_readable = result.is_ok(),
            }
            frames.drain(..).for_each(|frame| self.send(frame));
        }
    }

    /// Continues under a new session if this one has lost the stream to its standby, and the encoder still sends.
    async fn readmit(&mut self, upstream: &Upstream, encoder: &mut impl Encoder) -> Option<()> {
        let (old, was_standing_in) = (self.lease.session.clone(), self.stands_in_from.take().is_some());
        let mut readmission =
            self.readmission.take().filter(|_| was_standing_in || old.redundancy.has_standby.load(Relaxed))?;
        readmission.is_allowed(old.id()).await.then_some(())?;
        if let Some(push) = self.push.take() {
            tokio::task::spawn_local(push.await_kick());
        }
        // What arrives after the takeover is not missing from the recording.
        self.set_blocked(false);
        old.probe.with(|inspector, _| inspector.loss.skip());
        encoder.set_session(Arc::new(Session::new(old.record.clone(), Role::Publish)));
        let mut frames = Vec::new();
        while frames.is_empty() {
            encoder.receive(&mut frames).await.ok()?;
        }
        frames.into_iter().for_each(|frame| self.send(frame));
        let connect = self.connect.clone();
        let open = async { Self::open(upstream, readmission.grant(!was_standing_in).await?, connect).await };
        let log =
            |error: &ApiError| tracing::info!(session.id = %old.id(), %error, "a replaced encoder cannot stand by");
        let mut next = self.read_during(encoder, Box::pin(open)).await.inspect_err(log).ok()?;
        next.lease.session.redundancy.is_flapping.store(readmission.is_flapping(), Relaxed);
        old.probe.with(|old, _| next.lease.session.probe.with(|inspector, _| inspector.inherit_gop(old)));
        encoder.set_session(next.lease.session.clone());
        std::mem::swap(&mut next.buffer, &mut self.buffer);
        *self = Self { readmission: Some(readmission), ..next };
        Some(())
    }

    /// Starts to supply the packager and other edges. A twin continues after the frame at `common`.
    fn stand_in(&mut self, upstream: &Upstream, stand_in: &StandIn, common: Option<MediaTime>) {
        let publish = Publish::from(&stand_in.placement);
        self.lease.session.redundancy.stand_in_epoch.get_or_init(|| publish.epoch);
        self.stands_in_from = common.or(Some(self.buffer.end()));
        self.buffer.skip_cues(self.stands_in_from);
        if let Some(common) = common {
            *self.lease.session.redundancy.overlaps.lock() = Some(stand_in.replaces);
            // All of it, because the copy of the HLS window may be behind.
            return self.local.begin_twin(publish, stand_in.replaces, self.buffer.replay_from(MediaTime::ZERO), common);
        }
        self.local.begin(publish);
        // The node must later get the same timestamps, or pulls could not return to it.
        let history = std::mem::replace(&mut self.buffer, History::new(upstream.budget.share(BUFFER_SIZE_MAX)));
        history.newest_gop().into_iter().for_each(|frame| self.send(frame));
    }

    /// Pushes to another node, starting with the buffered frames that viewers may not have.
    async fn reconnect(&mut self, encoder: &mut impl Encoder, Reconnect { target, response }: Reconnect) {
        self.set_blocked(self.push.is_some());
        let opened = self.read_during(encoder, Box::pin(target.publish_rtmp(self.connect.clone()))).await;
        let result = opened.map(|mut opened| {
            let (acknowledged, stood_in_from) =
                (self.push.as_ref().map(|push| push.acknowledged), self.stands_in_from.take());
            let frames = match (acknowledged, stood_in_from) {
                (Some(alive_at), _) => self.buffer.replay(alive_at),
                (None, Some(from)) => self.buffer.replay_from(from.max(self.buffer.end() - REPLAY_MAX)),
                (None, None) => self.buffer.newest_gop(),
            };
            frames.iter().for_each(|frame| opened.send(frame));
            self.local.begin(publish(&target));
            if let Some(alive_at) = acknowledged {
                self.local.change_node(self.buffer.end() - alive_at);
            }
            // Only a standby's frames are new to the packager.
            if self.push.is_none() && stood_in_from.is_none() {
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
