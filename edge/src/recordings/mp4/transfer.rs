//! Runs a download in a task of its own, so that a client that stops reading holds nothing for long.

use super::slots::Slot;
use crate::{error::ApiError, recordings::backoff::attempt};
use bytes::Bytes;
use futures_util::{
    Stream, StreamExt as _,
    stream::{
        BoxStream, {self},
    },
};
use kit::metrics::IntCounterVec;
use std::{io, pin::pin, time::Duration};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

const QUEUED_CHUNKS_MAX: usize = 4;
pub(super) const CHUNK_LEN: usize = 64 * 1024;
/// A download ends when the client reads nothing, or ffmpeg writes nothing, for this long.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) type Body = BoxStream<'static, io::Result<Bytes>>;

#[derive(Clone)]
pub(super) struct Sink {
    sender: mpsc::Sender<io::Result<Bytes>>,
    timeout: Duration,
}

impl Sink {
    /// Chunks are copies, so that the queue of a stalled client does not keep whole segments in memory.
    pub(super) async fn send(&self, bytes: &[u8]) -> io::Result<()> {
        for chunk in bytes.chunks(CHUNK_LEN) {
            let sent = self.sender.send_timeout(Ok(Bytes::copy_from_slice(chunk)), self.timeout).await;
            sent.map_err(|_| io::ErrorKind::ConnectionAborted)?;
        }
        Ok(())
    }

    pub(super) async fn send_all(self, pieces: impl Stream<Item = Result<Bytes, ApiError>>) -> io::Result<()> {
        let mut pieces = pin!(pieces);
        while let Some(piece) = pieces.next().await {
            self.send(&piece.map_err(io::Error::other)?).await?;
        }
        Ok(())
    }
}

/// Returns once `produce` has sent its first bytes.
pub(super) async fn start<F: Future<Output = io::Result<()>> + Send + 'static>(
    produce: impl FnOnce(Sink) -> F,
    slot: Slot,
    outcomes: IntCounterVec,
) -> Result<Body, ApiError> {
    let (sender, mut receiver) = mpsc::channel(QUEUED_CHUNKS_MAX);
    let sink = Sink { sender, timeout: STALL_TIMEOUT };
    tokio::spawn(supervise(produce(sink.clone()), slot, sink, outcomes));
    match receiver.recv().await {
        Some(Ok(first)) => Ok(stream::iter([Ok(first)]).chain(ReceiverStream::new(receiver)).boxed()),
        Some(Err(_)) | None => Err(ApiError::DownloadFailed { reason: "its segments could not be read or remuxed" }),
    }
}

/// The producer and the slot are released before the error is queued, because a stalled client may never take it.
async fn supervise(producer: impl Future<Output = io::Result<()>>, slot: Slot, sink: Sink, outcomes: IntCounterVec) {
    let result = attempt(producer).await;
    drop(slot);
    let Err(error) = result else { return outcomes.with_label_values(&["complete"]).inc() };
    if error.kind() == io::ErrorKind::ConnectionAborted {
        outcomes.with_label_values(&["aborted"]).inc();
    } else {
        tracing::warn!(%error, "a download of a recording failed: {error}");
        outcomes.with_label_values(&["failed"]).inc();
    }
    drop(sink.sender.send(Err(error)).await);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::StorageMetrics;
    use std::sync::Arc;

    #[tokio::test]
    async fn a_stalled_download_frees_its_slot_while_the_client_stays_connected() {
        let outcomes = StorageMetrics::new(&kit::metrics::MetricRegistry::new()).downloads;
        let slot = Slot::new([192, 0, 2, 1].into());
        let held = Arc::downgrade(&slot);
        let (sender, receiver) = mpsc::channel(QUEUED_CHUNKS_MAX);
        let sink = Sink { sender, timeout: Duration::from_millis(10) };
        let endless = sink.clone().send_all(stream::repeat(Ok(Bytes::from("media"))));
        tokio::spawn(supervise(endless, slot, sink, outcomes.clone()));
        while outcomes.with_label_values(&["aborted"]).get() == 0 {
            tokio::task::yield_now().await;
        }
        assert_eq!(held.strong_count(), 0);
        let chunks: Vec<_> = ReceiverStream::new(receiver).collect().await;
        assert!(chunks.last().unwrap().is_err(), "a client that resumes must not see a clean end");
    }
}
