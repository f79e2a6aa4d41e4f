//! Pushes by RTMP.

use crate::{
    cluster::srs::SrsError,
    upstream::{Target, Transport},
};
use proto::session::Protocol;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

/// Asks a publisher's connection to push to another node. The token in the response is cancelled when that push is lost.
pub(crate) struct Reconnect {
    pub(crate) target: Target,
    pub(crate) response: oneshot::Sender<Result<CancellationToken, SrsError>>,
}

/// Controls a push whose socket belongs to the task of the publisher's connection, which gives backpressure without a queue.
pub(crate) struct RtmpPush {
    /// Dropping this disconnects the publisher.
    pub(crate) commands: mpsc::Sender<Reconnect>,
    pub(crate) lost: CancellationToken,
}

impl Transport for RtmpPush {
    const PROTOCOL: Protocol = Protocol::Rtmp;

    async fn connect(&mut self, target: Target) -> Result<(), SrsError> {
        let (response, result) = oneshot::channel();
        // If the publisher has left, `response` is dropped with the command.
        drop(self.commands.send(Reconnect { target, response }).await);
        self.lost = result.await.map_err(|_| SrsError::BadAnswer("the publisher has disconnected"))??;
        Ok(())
    }

    async fn lost(&mut self) {
        self.lost.cancelled().await;
    }
}
