//! Keeps the ladder, quota, video mode and latency setting of this edge's streams current.
//!
//! While control-api is unavailable, the last response stays.

use super::Transcoder;
use crate::pipeline::stream::{Child, Held, Stream};
use proto::internal::{TranscodingPolicy, TranscodingRequest};
use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};
use tokio::sync::watch;

const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) type Policy = Held<StreamPolicy>;

#[derive(Debug)]
pub(crate) struct StreamPolicy {
    policy: watch::Sender<TranscodingPolicy>,
    /// A new user wants it refreshed at once.
    is_due: AtomicBool,
}

impl Child for StreamPolicy {
    type Context = ();
    const LINGER: Duration = Duration::ZERO;

    /// Until control-api has responded, a stream may be converted and has no ladder.
    fn new((): &(), stream: &Stream) -> Self {
        let policy = TranscodingPolicy {
            stream: stream.id().clone(),
            ladder: Vec::new(),
            allowed: true,
            owner: None,
            latency: None,
            video: None,
        };
        Self { policy: watch::Sender::new(policy), is_due: AtomicBool::new(true) }
    }
}

impl StreamPolicy {
    pub(crate) fn borrow(&self) -> watch::Ref<'_, TranscodingPolicy> {
        self.policy.borrow()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<TranscodingPolicy> {
        self.policy.subscribe()
    }
}

impl Transcoder {
    pub(crate) fn policy(&self, stream: &Stream) -> Policy {
        let policy: Policy = stream.child(&());
        policy.is_due.store(true, Relaxed);
        self.policy_due.notify_one();
        policy
    }

    pub(super) async fn refresh_policies(&self) {
        let mut ticks = self.cluster.control.ticks(REFRESH_INTERVAL);
        loop {
            let all = tokio::select! {
                _ = ticks.tick() => true,
                () = self.policy_due.notified() => false,
            };
            let due = self.streams.children::<StreamPolicy>().into_iter();
            let due = due.filter(|policy| policy.is_due.swap(false, Relaxed) || all);
            let due: Vec<_> = due.map(|policy| policy.borrow().stream.clone()).collect();
            for streams in due.chunks(TranscodingRequest::STREAMS_MAX) {
                match self.cluster.control.transcoding(&TranscodingRequest { streams: streams.into() }).await {
                    Ok(policies) => policies.into_iter().for_each(|policy| self.store(policy)),
                    Err(error) => tracing::debug!(%error, "cannot refresh transcoding policies"),
                }
            }
        }
    }

    fn store(&self, policy: TranscodingPolicy) {
        if let Some(known) = self.streams.find(&policy.stream).and_then(|stream| stream.find::<StreamPolicy>()) {
            known.policy.send_if_modified(|known| std::mem::replace(known, policy) != *known);
        }
    }
}
