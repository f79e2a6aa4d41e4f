//! The node's shared state, and the steps of a client's lifecycle.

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

/// The node's bound addresses.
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

    /// Removes a WebRTC session, however it ended, and queues its end hook.
    pub(crate) fn ended(&self, client_id: &str) {
        let Some(client) = self.registry().remove(client_id) else { return };
        client.cancel.cancel();
        let action = if client.kind.publishes() { Action::OnUnpublish } else { Action::OnStop };
        self.hooks.enqueue(self.hooks.about(action, &client.subject));
    }

    /// Kicks a client; false if it does not exist. As in SRS, the peer is not notified.
    pub(crate) async fn kick(&self, client_id: &str) -> bool {
        let kind = self.registry().clients.get(client_id).map(|client| (client.kind, client.cancel.clone()));
        let Some((kind, cancel)) = kind else { return false };
        match kind {
            // The connection's own task sends the hooks of its end, in order.
            Kind::RtmpPublish | Kind::RtmpPlay => cancel.cancel(),
            Kind::RtcPublish | Kind::RtcPlay => {
                // Prevents a session from joining if its hook is still in flight.
                cancel.cancel();
                self.drop_rtc(client_id).await;
            }
        }
        true
    }

    /// Stops a session's media first, so that none flows after its end hook.
    pub(crate) async fn drop_rtc(&self, client_id: &str) {
        let (done, gone) = tokio::sync::oneshot::channel();
        let leave = Command::Leave { client_id: client_id.to_owned(), done };
        if self.sfu.send(leave).await.is_ok() {
            // If the media task has exited, the media has stopped too.
            drop(gone.await);
        }
        self.ended(client_id);
    }

    /// Runs every second: expires rejected publishers, samples byte counters and removes unused streams.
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

/// The handle that a node's tasks share.
pub(crate) type Node = Arc<Shared>;
