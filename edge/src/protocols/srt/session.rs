//! Opens the session of an admitted SRT caller, and starts the task that publishes or plays for it.

use super::{feed::Writer, libsrt::Socket, publisher::SrtEncoder, shard::Shared, viewer::Viewer};
use crate::{clients::broker::Grant, error::ApiError, pipeline::ingest::Publishing};
use proto::{
    session::Role,
    wire::{
        rtmp::session::Connect,
        srt::{TrackSelection, session::Ended},
    },
};
use std::sync::Arc;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// Connects a session's task with the relay of its caller.
pub(super) struct Handle {
    /// Reports that the caller has gone.
    pub(super) disconnect: oneshot::Sender<Ended>,
    /// Cancelled when the task has ended the session.
    pub(super) ended: CancellationToken,
}

/// Opens the session, and starts its task on this thread.
pub(super) async fn start(
    shared: Arc<Shared>,
    grant: Grant,
    socket: Socket,
    tracks: TrackSelection,
    encrypted: bool,
) -> Result<Handle, ApiError> {
    let (disconnect, disconnected) = oneshot::channel();
    let ended = CancellationToken::new();
    let on_end = ended.clone().drop_guard();
    if grant.request.role == Role::Publish {
        let publishing = Publishing::open(&shared.broker.upstream, grant, Connect::default()).await?;
        let upstream = shared.broker.upstream.clone();
        let ingest = publishing.ingest(&shared.broker.upstream);
        let feed = Writer::for_publisher(&upstream, &publishing.stream, ingest.session.id());
        let mut encoder = SrtEncoder::new(socket, disconnected, encrypted, tracks, feed, ingest);
        tokio::task::spawn_local(async move {
            publishing.run(&upstream, &mut encoder, &shared.stop).await;
            drop(on_end);
        });
    } else {
        let stream = grant.stream.clone();
        let lease = grant.open_viewer();
        tokio::task::spawn_local(async move {
            let viewer = Viewer { upstream: &shared.broker.upstream, stream: &stream, session: &lease.session };
            tokio::select! {
                _ = disconnected => {}
                () = lease.session.ended.cancelled() => {}
                Err(error) = viewer.play(socket) => tracing::debug!(%error, "cannot send to an SRT viewer"),
            }
            drop(on_end);
        });
    }
    Ok(Handle { disconnect, ended })
}
