//! Brings the H.264 copy of a stream and its audio from the publisher's edge, once for all readers at this one.

use crate::pipeline::{
    buffer::{Intake, Publish, PulledFrom, SharedBuffer},
    renditions::Renditions,
    stream::{Child, LINGER, Stream},
    subscription::{Messages, PeerTrack, Subscriber},
    upstream::Upstream,
};
use media::{Demuxed, format::wire::Message};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

#[derive(Debug)]
pub(super) struct CopyPull {
    pub(super) buffer: Arc<SharedBuffer>,
}

impl Child for CopyPull {
    type Context = Arc<Upstream>;
    const LINGER: Duration = LINGER;

    fn new(upstream: &Arc<Upstream>, _: &Stream) -> Self {
        Self { buffer: Arc::new(SharedBuffer::new(&upstream.budget)) }
    }

    async fn run(&self, upstream: Arc<Upstream>, stream: Stream, stop: CancellationToken) {
        let intake = Mutex::new(Intake::new(self.buffer.clone(), upstream.cluster.metrics.media.clone()));
        tokio::select! {
            () = self.follow(&upstream, &stream, &intake) => {}
            () = upstream.slates.cover_outages(&stream, &intake) => {}
            () = stop.cancelled() => {}
        }
    }
}

impl CopyPull {
    /// Never returns.
    async fn follow(&self, upstream: &Upstream, stream: &Stream, intake: &Mutex<Intake>) {
        let mut subscriber = Subscriber::new(stream);
        loop {
            let at = subscriber.next_attempt().await;
            let Ok(messages) = Renditions::subscribe(upstream, stream, &at, PeerTrack::H264).await else { continue };
            subscriber.connected(&at);
            let since_ms = stream.state().borrow().media_since_ms;
            self.buffer.follow(Publish { since_ms, ..(&*at).into() });
            intake.lock().switch_source(PulledFrom::Edge);
            tokio::select! {
                () = receive(messages, intake) => {}
                () = subscriber.replaced(&at) => {}
            }
        }
    }
}

async fn receive(mut messages: Messages, intake: &Mutex<Intake>) {
    loop {
        let wait = intake.lock().poll_interval();
        match timeout(wait, messages.next()).await {
            Ok(Some(Message::Frame { frame, delay })) => intake.lock().push_delayed(Demuxed::Frame(frame), delay),
            Ok(Some(Message::Status { .. })) | Err(_) => intake.lock().poll(),
            Ok(None) => return,
        }
    }
}
