//! Runs one caller's task from its conclusion handshake on: it has the caller admitted, connects it to libsrt, and relays what that sends.

use super::{
    admission::{Admitted, refused},
    caller::{Caller, Side, Upstream},
    callers::Callers,
    libsrt::Terms,
    loopback::Invitation,
    round_trip, session,
    shard::Shard,
    socket::Socket,
};
use crate::{clients::broker::SessionRequest, cluster::nodes, error::ApiError};
use proto::{
    session::{Protocol, Role},
    wire::srt::{
        StreamRequest, TrackSelection, reject,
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
};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// Calls to the kernel before the thread's other tasks get their turn.
const ROUNDS: usize = 4;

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
        invitation: None,
        disconnect: None,
        ended: None,
        stopping: false,
    };
    let admitted = shard.shared.main.spawn(async move { shared.admission.admit(wanted, encrypted).await }).await;
    match admitted.unwrap_or(Err(reject::INTERNAL)) {
        Ok((admitted, passphrase)) => {
            let latency = match role {
                Role::Publish => round_trip::minimum_latency(shard, caller, &conclusion).await,
                Role::Play => round_trip::LATENCY_MIN,
            };
            conn.dial_loopback(admitted, Terms { passphrase, latency });
        }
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
    /// Set during the handshake with libsrt.
    invitation: Option<(Invitation, Admitted)>,
    /// Set while the session runs. It tells the session why the caller is gone.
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

    /// Passes on what libsrt has sent.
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
            Output::NodeRefused(why) => {
                self.give_back();
                self.refuse(why);
            }
            Output::NodeSilent | Output::NodeGone => {
                tracing::error!("libsrt did not respond to a handshake");
                self.give_back();
                self.refuse(reject::DOWN);
            }
            // libsrt gets no shutdown, so that it still delivers the packets that it holds.
            Output::Ended { why, .. } if self.disconnect.is_some() => {
                self.shard.metrics.ended.with_label_values(&[why.as_str()]).inc();
                self.disconnect.take().map(|session| session.send(why));
                self.ended = None;
                self.caller.set_upstream(None);
            }
            Output::Ended { to_node, .. } => {
                self.give_back();
                if let Some(shutdown) = to_node {
                    self.caller.send_to_node(self.shard, &shutdown);
                }
                self.caller.set_upstream(None);
            }
            Output::Done => return true,
            Output::Forward | Output::ToCaller(_) | Output::ToNode(_) => {}
        }
        false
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

    async fn opened(&mut self) {
        // The connection has already ended. The next event reports that, and releases the grant.
        let Some(server) = self.caller.server_socket() else { return };
        if !self.callers.alias(self.caller, server) {
            return self.step(Input::End);
        }
        let Some((mut invitation, admitted)) = self.invitation.take() else { return };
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
        self.invitation = None;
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
