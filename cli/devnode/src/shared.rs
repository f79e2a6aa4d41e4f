//! What the parts of one node share, and the few steps in which a client comes and goes.

use super::{
    command::Command,
    hooks::Hooks,
    identity::Identity,
    registry::{Kind, Registry},
    tap::Taps,
};
use proto::srs::hook::Action;
use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use str0m::config::DtlsCert;
use tokio::sync::mpsc;

/// Where the node listens, ports filled in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Endpoints {
    /// HTTP API, WHIP and WHEP.
    pub api: SocketAddr,
    pub rtmp: SocketAddr,
    /// Also the candidate in answers.
    pub rtc: SocketAddr,
}

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) identity: Identity,
    pub(crate) endpoints: Endpoints,
    pub(crate) started: Instant,
    /// A session without packets ends after this, and a refused publisher keeps its name as long.
    pub(crate) session_timeout: Duration,
    pub(crate) hooks: Hooks,
    pub(crate) sfu: mpsc::Sender<Command>,
    pub(crate) taps: Taps,
    pub(crate) certificate: Certificate,
    pub(crate) registry: Mutex<Registry>,
}

/// The DTLS certificate of this process; its key is not for logs.
pub(crate) struct Certificate(pub(crate) DtlsCert);

proto::debug_fields!(Certificate {});

impl Shared {
    /// Time since start: the registry's clock.
    pub(crate) fn now(&self) -> Duration {
        self.started.elapsed()
    }

    /// The registry; never held across an await. It has no state that a panic could leave half done.
    pub(crate) fn registry(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A WebRTC session or an HTTP viewer is over, however it ended: forget it and tell.
    pub(crate) fn ended(&self, client_id: &str) {
        let Some(client) = self.registry().remove(client_id) else { return };
        client.cancel.cancel();
        let action = if client.kind.publishes() { Action::OnUnpublish } else { Action::OnStop };
        self.hooks.tell(self.hooks.about(action, &client.subject));
    }

    /// Ends a client as an operator does; false when there is none. The peer is not told, as at SRS.
    pub(crate) async fn kick(&self, client_id: &str) -> bool {
        let kind = self.registry().clients.get(client_id).map(|client| (client.kind, client.cancel.clone()));
        let Some((kind, cancel)) = kind else { return false };
        match kind {
            // The connection's own task sends the hooks of its end, in order.
            Kind::RtmpPublish | Kind::RtmpPlay => cancel.cancel(),
            Kind::RtcPublish | Kind::RtcPlay => {
                // A session whose hook is still being asked has not joined yet, and shall not.
                cancel.cancel();
                self.drop_rtc(client_id).await;
            }
        }
        true
    }

    /// Takes a session's media down first, so that none flows after the hook said it ended.
    pub(crate) async fn drop_rtc(&self, client_id: &str) {
        let (done, gone) = tokio::sync::oneshot::channel();
        let leave = Command::Leave { client_id: client_id.to_owned(), done };
        if self.sfu.send(leave).await.is_ok() {
            // A media task that ended has no media left to take down.
            drop(gone.await);
        }
        self.ended(client_id);
    }

    /// Once a second: refused publishers whose time is up, byte counts, unused streams.
    pub(crate) fn sweep(&self) {
        let expired = {
            let mut registry = self.registry();
            registry.sample();
            registry.expired(self.now())
        };
        for client_id in expired {
            self.ended(&client_id);
        }
        self.taps.sweep();
    }
}

/// What every task of a node holds.
pub(crate) type Node = Arc<Shared>;
