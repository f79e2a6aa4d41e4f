//! Commands for the media task.

use proto::session::Role;
use str0m::Rtc;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// A request to the media task.
#[derive(Debug)]
pub(crate) enum Command {
    Join(Box<Joining>),
    /// Stops a session's media, then signals `done`.
    Leave {
        client_id: String,
        done: oneshot::Sender<()>,
    },
}

pub(crate) struct Joining {
    pub(crate) client_id: String,
    pub(crate) url: String,
    pub(crate) role: Role,
    /// `server ufrag:client ufrag`, the username of the client's STUN requests.
    pub(crate) session: String,
    pub(crate) rtc: Rtc,
    pub(crate) traffic: std::sync::Arc<super::registry::Traffic>,
    /// Set when the client was kicked before it joined.
    pub(crate) kicked: CancellationToken,
}

proto::debug_fields!(Joining { client_id, url });
