//! The [`Transport`] of an RTMP push. It only sends commands to the publisher's task, which owns the socket.

use crate::{
    cluster::srs::SrsError,
    pipeline::{
        stream::StandIn,
        upstream::{Target, Transport},
    },
};
use media::MediaTime;
use proto::session::Protocol;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

/// Asks a publisher's connection to push to another node. The token in the response is cancelled when that push is lost.
pub(crate) struct Reconnect {
    pub(crate) target: Target,
    pub(crate) response: oneshot::Sender<Result<CancellationToken, SrsError>>,
}

pub(crate) enum Command {
    Reconnect(Box<Reconnect>),
    /// See [`Transport::stand_in`].
    StandIn {
        stand_in: Arc<StandIn>,
        common: Option<MediaTime>,
        done: oneshot::Sender<()>,
    },
}

/// Controls a push whose socket belongs to the task of the publisher's connection, so that a frame reaches it without waking another thread.
pub(crate) struct RtmpPush {
    /// Dropping this disconnects the publisher.
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) lost: CancellationToken,
}

impl Transport for RtmpPush {
    const PROTOCOL: Protocol = Protocol::Rtmp;

    async fn connect(&mut self, target: Target) -> Result<(), SrsError> {
        let (response, result) = oneshot::channel();
        // If the publisher has left, `response` is dropped with the command.
        drop(self.commands.send(Command::Reconnect(Box::new(Reconnect { target, response }))).await);
        self.lost = result.await.map_err(|_| SrsError::BadAnswer("the publisher has disconnected"))??;
        Ok(())
    }

    async fn stand_in(&mut self, stand_in: Arc<StandIn>, common: Option<MediaTime>) -> bool {
        let (done, result) = oneshot::channel();
        self.commands.send(Command::StandIn { stand_in, common, done }).await.is_ok() && result.await.is_ok()
    }

    async fn lost(&mut self) {
        self.lost.cancelled().await;
    }
}
