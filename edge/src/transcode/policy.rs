//! Keeps the ladder and quota of this edge's streams current. While control-api is unavailable, the last answer stays.

use crate::control::Control;
use parking_lot::Mutex;
use proto::{
    StreamId,
    internal::{TranscodingPolicy, TranscodingRequest},
};
use std::{collections::HashMap, time::Duration};
use tokio::{
    sync::{Notify, watch},
    time::{MissedTickBehavior, interval},
};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) type Policy = watch::Receiver<TranscodingPolicy>;

#[derive(Debug, Default)]
pub(crate) struct Policies {
    /// Each stream's policy, and whether control-api has been asked for it.
    known: Mutex<HashMap<StreamId, (watch::Sender<TranscodingPolicy>, bool)>>,
    added: Notify,
}

impl Policies {
    /// Until control-api has answered, a stream may be converted and has no ladder.
    pub(crate) fn subscribe(&self, stream: &StreamId) -> Policy {
        let default = || {
            let policy = TranscodingPolicy { stream: stream.clone(), ladder: Vec::new(), allowed: true, owner: None };
            (watch::Sender::new(policy), false)
        };
        let mut known = self.known.lock();
        let (policy, asked) = known.entry(stream.clone()).or_insert_with(default);
        *asked = false;
        self.added.notify_one();
        policy.subscribe()
    }

    pub(super) async fn run(&self, control: &Control) {
        let mut ticks = interval(POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let all = tokio::select! {
                _ = ticks.tick() => true,
                () = self.added.notified() => false,
            };
            for streams in self.due(all).chunks(TranscodingRequest::STREAMS_MAX) {
                match control.transcoding(&TranscodingRequest { streams: streams.into() }).await {
                    Ok(policies) => self.store(policies),
                    Err(error) => tracing::debug!(%error, "cannot refresh transcoding policies"),
                }
            }
        }
    }

    fn due(&self, all: bool) -> Vec<StreamId> {
        let mut known = self.known.lock();
        known.retain(|_, (policy, _)| !policy.is_closed());
        let due = known
            .iter_mut()
            .filter_map(|(stream, (_, asked))| (!std::mem::replace(asked, true) || all).then_some(stream));
        due.cloned().collect()
    }

    fn store(&self, policies: Vec<TranscodingPolicy>) {
        let known = self.known.lock();
        for policy in policies {
            if let Some((sender, _)) = known.get(&policy.stream) {
                sender.send_replace(policy);
            }
        }
    }
}
