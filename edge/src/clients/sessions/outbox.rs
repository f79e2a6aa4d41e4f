//! Queues the starts and ends of sessions until they are reported. No media node knows the viewers that an edge serves itself, so no hook reports them.

use super::{Session, Sessions, Table};
use proto::{
    SessionId,
    internal::{EdgeSession, EndedSession, SESSIONS_BATCH_MAX, SessionsAnswer},
    session::EndReason,
};
use std::{
    collections::VecDeque,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

/// The limit on queued entries of sessions that have ended. control-api finds dropped ends when the edge stops confirming those sessions.
const ENDED_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Reporting {
    owned: AtomicBool,
    /// control-api has accepted its start.
    accepted: AtomicBool,
}

#[derive(Debug, Default)]
pub(super) struct Outbox {
    starts: VecDeque<SessionId>,
    ends: VecDeque<EndedSession>,
}

impl Outbox {
    fn is_empty(&self) -> bool {
        self.starts.is_empty() && self.ends.is_empty()
    }
}

/// At most [`SESSIONS_BATCH_MAX`] of each.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) opened: Vec<EdgeSession>,
    pub(crate) closed: Vec<EndedSession>,
}

impl Session {
    /// Whether this edge reports the session.
    pub(crate) fn is_owned(&self) -> bool {
        self.reporting.owned.load(Relaxed)
    }

    pub(crate) fn is_reported(&self) -> bool {
        self.is_owned() && self.reporting.accepted.load(Relaxed)
    }
}

impl Sessions {
    /// Queues a viewer's start. A preview is never reported, so it is neither a viewer nor a view.
    pub(crate) fn report_start(&self, session: &Session) {
        if session.record.credential.token().is_some_and(|token| token.is_preview()) {
            return;
        }
        session.reporting.owned.store(true, Relaxed);
        let Table { rows, outbox, .. } = &mut *self.table.lock();
        if outbox.starts.len() >= rows.len() + ENDED_MAX {
            outbox.starts.retain(|id| rows.contains_key(id));
        }
        outbox.starts.push_back(session.id());
        self.signals.report_queued.notify_one();
    }

    /// Queues another start for a connected viewer of this edge. Returns false if there is none.
    pub(crate) fn report_again(&self, id: &SessionId) -> bool {
        let viewer = self.get(id).filter(|it| it.is_reported() && !it.is_hls() && !it.ended.is_cancelled());
        viewer.inspect(|viewer| self.report_start(viewer)).is_some()
    }

    /// Queues a viewer's departure, once, if control-api knows the viewer and has not ended the session itself.
    pub(crate) fn report_departure(&self, session: &Session) {
        // Under the lock, either this or `acknowledge` sees the other's change.
        let mut table = self.table.lock();
        table.usage.settle(session);
        let was_reported = session.is_reported();
        session.reporting.owned.store(false, Relaxed);
        drop(table);
        if was_reported && !session.ended.is_cancelled() {
            // The sample's time ends the view. An HLS viewer left with the last request, not with the timeout.
            let idle_ms = if session.is_hls() { session.polling.idle_ms(self.now_ms()) } else { 0 };
            let traffic = Some(session.traffic.sample(kit::clock::unix_ms().saturating_sub(idle_ms)));
            self.report_end(EndedSession { id: session.id(), reason: EndReason::ClientLeft, traffic });
        }
    }

    pub(crate) fn report_end(&self, ended: EndedSession) {
        let ends = &mut self.table.lock().outbox.ends;
        if ends.len() >= ENDED_MAX {
            ends.pop_front();
            kit::truncation::Limit::SessionEnds.exceeded();
        }
        ends.push_back(ended);
        self.signals.report_queued.notify_one();
    }

    /// Returns when a start or an end waits to be reported.
    pub(crate) async fn report_queued(&self) {
        while self.table.lock().outbox.is_empty() {
            self.signals.report_queued.notified().await;
        }
    }

    pub(crate) fn take_batch(&self) -> Batch {
        let Table { rows, outbox: Outbox { starts, ends }, .. } = &mut *self.table.lock();
        let running = std::iter::from_fn(|| starts.pop_front()).filter_map(|id| rows.get(&id));
        let opened = running.filter(|session| session.is_owned()).map(|session| session.record.clone());
        let closed = ends.drain(..ends.len().min(SESSIONS_BATCH_MAX)).collect();
        Batch { opened: opened.take(SESSIONS_BATCH_MAX).collect(), closed }
    }

    /// Requeues a batch that could not be delivered.
    pub(crate) fn return_batch(&self, batch: Batch) {
        let outbox = &mut self.table.lock().outbox;
        batch.opened.into_iter().rev().for_each(|session| outbox.starts.push_front(session.id));
        batch.closed.into_iter().rev().for_each(|ended| outbox.ends.push_front(ended));
    }

    /// Applies control-api's response to a report that had these starts, and queues the ends of viewers that have left meanwhile.
    pub(crate) fn acknowledge(&self, opened: &[EdgeSession], response: &SessionsAnswer) {
        let mut table = self.table.lock();
        let Table { rows, outbox, .. } = &mut *table;
        let mut departed = Vec::new();
        for id in opened.iter().map(|record| record.id) {
            if let Some(session) = rows.get(&id).filter(|session| session.is_owned()) {
                session.reporting.accepted.store(true, Relaxed);
            } else if !response.elsewhere.contains(&id) {
                departed.push(id);
            }
        }
        for session in response.elsewhere.iter().filter_map(|id| rows.get(id)) {
            session.reporting.owned.store(false, Relaxed);
        }
        outbox.starts.extend(&response.unknown);
        drop(table);
        for id in departed {
            self.report_end(EndedSession { id, reason: EndReason::ClientLeft, traffic: None });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[test]
    fn the_reporter_sleeps_unless_something_is_undelivered() {
        let sessions = Sessions::default();
        let mut waiting = Box::pin(sessions.report_queued());
        assert!(waiting.as_mut().now_or_never().is_none());
        let id = SessionId::from_bytes([1; 16]);
        sessions.report_end(EndedSession { id, reason: EndReason::ClientLeft, traffic: None });
        assert!(waiting.now_or_never().is_some());
        let batch = sessions.take_batch();
        assert!(sessions.report_queued().now_or_never().is_none());
        sessions.return_batch(batch);
        assert!(sessions.report_queued().now_or_never().is_some());
    }
}
