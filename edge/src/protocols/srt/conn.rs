//! Runs one caller's task from its conclusion handshake on: it has the caller admitted, connects it to its backend, and relays what that sends.

use super::{
    admission::{Admitted, Backend, refused},
    caller::{Caller, Side, Upstream},
    callers::Callers,
    libsrt::Terms,
    loopback::Invitation,
    round_trip, session,
    shard::Shard,
    socket::Socket,
};
use crate::{
    clients::{
        broker::{Grant, SessionRequest},
        sessions::Lease,
    },
    cluster::{KICK_TIMEOUT, nodes, srs::SrsError},
    error::ApiError,
};
use proto::{
    session::{EndReason, Protocol, Role},
    wire::srt::{
        StreamRequest, TrackSelection, canonical, reject,
        session::{Ended, Input, Output},
    },
};
use std::{
    future::pending,
    io::{
        ErrorKind, {self},
    },
    net::SocketAddr,
    pin::pin,
    rc::Rc,
    time::Duration,
};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// How long the DNS lookup of a node may take.
const RESOLVE_WITHIN: Duration = Duration::from_millis(500);
/// Calls to the kernel before the thread's other tasks get their turn.
const ROUNDS: usize = 4;
/// A node's reject reasons that are the caller's fault: a wrong passphrase, or a passphrase on only one side.
const OF_PASSPHRASES: [u32; 2] = [reject::BAD_SECRET, reject::UNSECURE];

/// Serves one caller to its end.
pub(super) async fn run(
    shard: &Shard,
    callers: &Callers,
    caller: &Rc<Caller>,
    request: StreamRequest,
    encrypted: bool,
    conclusion: Vec<u8>,
) {
    let StreamRequest { role, stream, credential, takeover, backup, tracks, query } = request;
    let wanted = SessionRequest::new(role, Protocol::Srt, stream, credential, caller.from.ip().to_canonical());
    let wanted = SessionRequest { takeover, backup, query, ..wanted };
    let shared = shard.shared.clone();
    let mut conn = Conn {
        shard,
        callers,
        caller,
        tracks,
        encrypted,
        grant: None,
        invitation: None,
        disconnect: None,
        ended: None,
        stopping: false,
    };
    let admitted = shard.shared.main.spawn(async move { shared.admission.admit(wanted, encrypted).await }).await;
    match admitted.unwrap_or(Err(reject::INTERNAL)) {
        Ok(Backend::Edge { admitted, passphrase }) => {
            let latency = match role {
                Role::Publish => round_trip::minimum_latency(shard, caller, &conclusion).await,
                Role::Play => round_trip::LATENCY_MIN,
            };
            conn.dial_loopback(admitted, Terms { passphrase, latency });
        }
        Ok(Backend::Node(grant)) => conn.dial_node(Ok(*grant)).await,
        Err(why) => conn.refuse(why),
    }
    conn.serve().await;
    conn.give_back();
}

struct Conn<'a> {
    shard: &'a Shard,
    callers: &'a Callers,
    caller: &'a Rc<Caller>,
    tracks: TrackSelection,
    encrypted: bool,
    /// Set during the handshake with a node.
    grant: Option<Grant>,
    /// Set during the handshake with libsrt.
    invitation: Option<(Invitation, Admitted)>,
    /// Set while this edge, rather than a node, terminates the connection. It tells the session why the caller is gone.
    disconnect: Option<oneshot::Sender<Ended>>,
    /// Cancelled when the session has ended, for example by a kick. The caller is then disconnected.
    ended: Option<CancellationToken>,
    stopping: bool,
}

impl Conn<'_> {
    async fn serve(&mut self) {
        let timer = tokio::time::sleep_until(self.shard.instant(self.caller.next_at()));
        let mut timer = pin!(timer);
        loop {
            for event in self.caller.events.take() {
                if self.event(event).await {
                    return;
                }
            }
            if self.stopping {
                return;
            }
            if self.caller.gone.take() {
                self.step(Input::NodeGone);
                continue;
            }
            // The machine's time moves on with each datagram; the timer follows when it fires, unless it must be earlier.
            let next = self.shard.instant(self.caller.next_at());
            if next < timer.deadline() || timer.is_elapsed() {
                timer.as_mut().reset(next);
            }
            let upstream = self.caller.upstream();
            tokio::select! {
                biased;
                () = self.shard.shared.stop.cancelled() => {
                    self.stopping = true;
                    self.step(Input::End);
                }
                () = cancelled(self.ended.as_ref()) => {
                    self.ended = None;
                    self.step(Input::End);
                }
                () = self.caller.wake.notified() => {}
                () = &mut timer => {
                    if self.caller.next_at() <= self.shard.now() {
                        self.step(Input::Tick);
                    }
                }
                upstream = readable(upstream) => self.pump(&upstream),
            }
        }
    }

    fn step(&self, input: Input<'_>) {
        self.caller.step(self.shard, input);
    }

    /// Passes on what the node has sent.
    fn pump(&self, upstream: &Upstream) {
        let mut room = self.shard.room.borrow_mut();
        for _ in 0..ROUNDS {
            match upstream.socket.recv(&mut room) {
                Ok(count) => {
                    for train in room.trains(count) {
                        self.caller.pass(self.shard, Side::Node, train);
                    }
                }
                Err(error) if error.kind() == ErrorKind::ConnectionRefused => return self.step(Input::NodeGone),
                Err(_) => return,
            }
        }
    }

    /// Acts on an event of the state machine. Returns true when the machine is done.
    async fn event(&mut self, event: Output) -> bool {
        match event {
            Output::Opened => self.opened().await,
            Output::NodeRefused(why) if self.invitation.is_some() || OF_PASSPHRASES.contains(&why) => {
                self.give_back();
                self.refuse(why);
            }
            Output::NodeSilent | Output::NodeGone if self.invitation.is_some() => {
                tracing::error!("libsrt did not respond to a handshake");
                self.give_back();
                self.refuse(reject::DOWN);
            }
            Output::NodeRefused(why) => {
                tracing::warn!(reason = why, "a media node refused an SRT handshake");
                self.again(SrsError::Refused).await;
            }
            Output::NodeSilent => self.again(SrsError::Unreachable).await,
            Output::NodeGone => self.again(SrsError::NotListening).await,
            // libsrt gets no shutdown, so that it still delivers the packets that it holds.
            Output::Ended { why, .. } if self.disconnect.is_some() => {
                self.shard.metrics.ended.with_label_values(&[why.as_str()]).inc();
                self.disconnect.take().map(|session| session.send(why));
                self.ended = None;
                self.caller.set_upstream(None);
            }
            Output::Ended { why, to_node } => {
                self.give_back();
                let may_close = self.ending(why).await;
                if self.lease_over() {
                    self.shard.metrics.ended.with_label_values(&[why.as_str()]).inc();
                }
                match (to_node, self.caller.upstream()) {
                    (Some(shutdown), Some(upstream)) if !may_close => {
                        tokio::task::spawn_local(async move {
                            tokio::time::sleep(KICK_TIMEOUT).await;
                            upstream.socket.send(upstream.node, None, &shutdown, shutdown.len().max(1));
                        });
                    }
                    (Some(shutdown), _) => self.caller.send_to_node(self.shard, &shutdown),
                    (None, _) => {}
                }
                self.caller.set_upstream(None);
            }
            Output::Done => return true,
            Output::Forward | Output::ToCaller(_) | Output::ToNode(_) => {}
        }
        false
    }

    /// Reports why a relayed publisher's broadcast is about to end. Returns false if another party closes its session at the node.
    async fn ending(&self, why: Ended) -> bool {
        let publishes = |lease: &Lease| lease.session.is_publisher().then(|| lease.session.id());
        let Some(session) = self.caller.lease.borrow().as_ref().and_then(publishes) else { return true };
        let reason = match why {
            Ended::CallerLeft => EndReason::ClientLeft,
            Ended::CallerSilent => EndReason::ConnectionLost,
            Ended::Cut if self.stopping => EndReason::StreamMoved,
            Ended::Cut => return false,
            Ended::NodeEnded | Ended::NodeSilent | Ended::NodeGone => return true,
        };
        let broker = self.shard.shared.broker.clone();
        let announced = self.shard.shared.main.spawn(async move { broker.cluster.announce_end(session, reason).await });
        announced.await.unwrap_or_else(|error| {
            tracing::error!(session.id = %session, %error, "cannot report why a broadcast ends");
            true
        })
    }

    fn dial_loopback(&mut self, admitted: Admitted, terms: Terms) {
        let invited = self.shard.shared.loopback.invite(terms).map_err(io::Error::other);
        match invited.and_then(|invitation| Ok((upstream(invitation.address)?, invitation))) {
            Ok((upstream, invitation)) => {
                self.caller.set_upstream(Some(upstream));
                self.step(Input::Dial(&invitation.stream_id));
                self.invitation = Some((invitation, admitted));
            }
            Err(error) => {
                tracing::error!(%error, "cannot open a socket to libsrt");
                self.refuse(reject::INTERNAL);
                let _main = self.shard.shared.main.enter();
                drop(admitted);
            }
        }
    }

    async fn dial_node(&mut self, granted: Result<Grant, ApiError>) {
        let grant = match granted {
            Ok(grant) => grant,
            Err(error) => return self.refuse(refused(error)),
        };
        match self.prepare(&grant).await {
            Ok(upstream) => {
                let stream_id = canonical(&grant.request.stream, grant.request.role, &grant.target.ticket);
                self.caller.set_upstream(Some(upstream));
                self.grant = Some(grant);
                self.step(Input::Dial(&stream_id));
            }
            Err(why) => {
                self.grant = Some(grant);
                self.give_back();
                self.refuse(why);
            }
        }
    }

    /// A socket towards the node, or the reason why there is none.
    async fn prepare(&self, grant: &Grant) -> Result<Upstream, u32> {
        let node = grant.node();
        let Some(endpoint) = node.at.srt.as_deref() else {
            tracing::warn!(node = %node.id, "a media node has no SRT address");
            return Err(reject::DOWN);
        };
        if !node.at.srt_encrypted {
            return Err(reject::UNSECURE);
        }
        let made = match nodes::resolve(endpoint, RESOLVE_WITHIN).await {
            Ok(address) => upstream(address),
            Err(error) => Err(error),
        };
        made.map_err(|error| {
            tracing::error!(node = %node.id, %error, "cannot open an SRT socket to a media node: {error}");
            reject::INTERNAL
        })
    }

    /// The node did not accept: the next one may.
    async fn again(&mut self, error: SrsError) {
        self.caller.set_upstream(None);
        let Some(grant) = self.grant.take() else { return };
        self.shard.metrics.shaken("again");
        let next = self.shard.shared.main.spawn(async move { grant.failed(error).await }).await;
        self.dial_node(next.unwrap_or(Err(ApiError::Internal))).await;
    }

    async fn opened(&mut self) {
        // The connection has already ended. The next event reports that, and releases the grant.
        let Some(server) = self.caller.server_socket() else { return };
        if !self.callers.alias(self.caller, server) {
            return self.step(Input::End);
        }
        if let Some((mut invitation, admitted)) = self.invitation.take() {
            let Some(socket) = invitation.accepted().await else { return self.refuse(reject::INTERNAL) };
            let shared = self.shard.shared.clone();
            let start = async {
                let granted = shared.main.spawn(admitted.into_grant(shared.broker.clone())).await;
                let grant = granted.unwrap_or(Err(ApiError::Internal))?;
                if grant.request.role == Role::Publish {
                    self.caller.pacing.replace(Some(grant.stream.pacing().clone()));
                }
                session::start(shared.clone(), grant, socket, self.tracks, self.encrypted).await
            };
            match Box::pin(start).await {
                Ok(handle) => {
                    self.disconnect = Some(handle.disconnect);
                    self.ended = Some(handle.ended);
                }
                Err(error) => return self.refuse(refused(error)),
            }
        } else {
            let Some(grant) = self.grant.take() else { return };
            let Ok(Ok(lease)) = self.shard.shared.main.spawn(session::relay(grant)).await else {
                return self.step(Input::End);
            };
            self.ended = Some(lease.session.ended.clone());
            self.caller.lease.replace(Some(lease));
        }
        self.shard.metrics.shaken("opened");
        self.step(Input::Accept);
    }

    fn refuse(&self, why: u32) {
        self.shard.metrics.shaken("refused");
        self.caller.set_upstream(None);
        self.step(Input::Refuse(why));
    }

    /// What the grant holds is given back by the runtime that admission runs on.
    fn give_back(&mut self) {
        let _main = self.shard.shared.main.enter();
        self.grant = None;
        self.invitation = None;
    }

    /// Drops the lease of a relayed caller. Returns whether there was one.
    fn lease_over(&mut self) -> bool {
        let _main = self.shard.shared.main.enter();
        self.ended = None;
        self.caller.lease.take().is_some()
    }
}

async fn cancelled(token: Option<&CancellationToken>) {
    match token {
        Some(token) => token.cancelled().await,
        None => pending().await,
    }
}

async fn readable(upstream: Option<Rc<Upstream>>) -> Rc<Upstream> {
    match upstream {
        // A socket that failed says so when it is read.
        Some(upstream) => match upstream.socket.readable().await {
            Ok(()) | Err(_) => upstream,
        },
        None => pending().await,
    }
}

fn upstream(node: SocketAddr) -> io::Result<Upstream> {
    Ok(Upstream { socket: Socket::new(nodes::connect(node)?)?, node })
}
