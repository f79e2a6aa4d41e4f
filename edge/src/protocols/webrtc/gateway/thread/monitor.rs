//! Detects a media node that has fallen silent on all of a thread's connections.

use super::peer::{End, Peer};
use crate::{
    cluster::nodes::NodeActivity,
    protocols::webrtc::gateway::{core::Mono, ice::Run},
};
use foldhash::HashMap;
use std::time::Duration;
use tokio::{sync::mpsc, time::Instant};

/// A silent node gets an ICE check on one of its connections after this time, and at this interval.
const CHECK_DELAY: Duration = Duration::from_millis(50);
/// Without a response by then, it is reported for a probe, and again at the interval.
const SILENCE_TIMEOUT: Duration = Duration::from_millis(150);
const SILENCE_REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// After a stall of the thread this long, silence says nothing about a node.
const STALL_MIN: Duration = Duration::from_millis(60);

/// One instance of a media node. SRS may be silent on one connection for its own reasons, but not on all.
#[derive(Debug)]
struct NodeRun {
    run: Run,
    connections: usize,
    received_at: Mono,
    /// A packet has arrived since the last tick.
    is_active: bool,
    ask_at: Mono,
    /// The connection that got the last check.
    asked: u64,
    reported_at: Mono,
}

pub(in crate::protocols::webrtc::gateway) struct NodeMonitor {
    runs: Vec<NodeRun>,
    silent: mpsc::Sender<Run>,
    activity: NodeActivity,
    ticked_at: Mono,
}

impl NodeMonitor {
    pub(in crate::protocols::webrtc::gateway) const fn new(silent: mpsc::Sender<Run>, activity: NodeActivity) -> Self {
        Self { runs: Vec::new(), silent, activity, ticked_at: Mono::ZERO }
    }

    pub(super) fn received(&mut self, now: Mono, at: usize) {
        if let Some(run) = self.runs.get_mut(at) {
            run.received_at = now;
            run.is_active = true;
        }
    }

    /// Counts a connection to an instance, and returns its index.
    pub(super) fn join(&mut self, now: Mono, run: &Run) -> usize {
        let known = self.runs.iter().position(|one| one.run == *run && one.connections > 0);
        let at = known.or_else(|| self.runs.iter().position(|one| one.connections == 0)).unwrap_or(self.runs.len());
        let fresh = || NodeRun {
            run: run.clone(),
            connections: 0,
            received_at: now,
            is_active: false,
            ask_at: now,
            asked: 0,
            reported_at: Mono::ZERO,
        };
        match self.runs.get_mut(at) {
            Some(one) if known.is_none() => *one = fresh(),
            Some(_) => {}
            None => self.runs.push(fresh()),
        }
        if let Some(one) = self.runs.get_mut(at) {
            one.connections += 1;
        }
        at
    }

    pub(super) fn leave(&mut self, at: usize) {
        if let Some(one) = self.runs.get_mut(at) {
            one.connections = one.connections.saturating_sub(1);
        }
    }

    /// Checks silent nodes on each connection in turn, and reports those that do not respond.
    pub(super) fn tick(&mut self, now: Mono, peers: &mut HashMap<u64, Peer>) {
        let has_stalled = now.saturating_sub(self.ticked_at) >= STALL_MIN;
        self.ticked_at = now;
        for (at, run) in self.runs.iter_mut().enumerate().filter(|(_, run)| run.connections > 0) {
            if std::mem::take(&mut run.is_active) {
                self.activity.record(&run.run.0, Instant::now());
            }
            if has_stalled {
                run.received_at = now;
            }
            let silent = now.saturating_sub(run.received_at);
            if silent < CHECK_DELAY || now < run.ask_at {
                continue;
            }
            let known = peers.iter_mut().filter_map(|(number, peer)| match &mut peer.end {
                End::Node(node) if node.run == at && node.terms.is_none() => Some((*number, node)),
                End::Node(_) | End::Client(_) => None,
            });
            // Silence proves nothing on a connection where the node has not responded yet.
            let Some((number, node)) = known.min_by_key(|(number, _)| (*number <= run.asked, *number)) else {
                run.received_at = now;
                continue;
            };
            node.check_at = Mono::ZERO;
            run.asked = number;
            run.ask_at = now + CHECK_DELAY;
            if silent >= SILENCE_TIMEOUT && now >= run.reported_at + SILENCE_REPORT_INTERVAL {
                run.reported_at = now;
                if self.silent.try_send(run.run.clone()).is_err() {
                    tracing::warn!("cannot report a silent media node: the queue is full");
                }
            }
        }
    }
}
