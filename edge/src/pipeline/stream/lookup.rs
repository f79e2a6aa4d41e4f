//! Looks up placements and sessions when events have not supplied them.

use crate::cluster::{
    control::{Control, ControlError},
    replica::Replica,
};
use kit::kv::{Cmd, Kv, KvError};
use proto::{SessionId, StreamId, fleet::Placement, keys, session::Session};
use std::sync::Arc;

const SESSIONS_PER_REQUEST: usize = 256;

/// The sources, in the order they are asked.
#[derive(Debug, Clone)]
pub(crate) struct Lookup {
    pub(crate) kv: Kv,
    /// Used while Redis is unavailable.
    pub(crate) replica: Replica,
    pub(crate) control: Control,
}

impl Lookup {
    /// The stream's placement, if it is live. `Err`: no source was available.
    pub(crate) async fn place(&self, stream: &StreamId) -> Result<Option<Arc<Placement>>, ()> {
        let cached = self.kv.json::<Placement>(&keys::placement(stream)).await;
        match cached {
            Ok(Some(placement)) => return Ok(Some(Arc::new(placement))),
            Ok(None) => {}
            Err(_) => {
                let known = self.replica.placements(|all| all.get(stream).cloned());
                if let Some(placement) = known {
                    return Ok(Some(Arc::new(placement)));
                }
            }
        }
        match self.control.route(stream).await {
            Ok(placement) => Ok(placement.map(Arc::new)),
            Err(ControlError::NotFound) => Ok(None),
            // Redis knows of no publisher; while control-api is unavailable that is the best answer there is.
            Err(_) if cached.is_ok() && !self.has_lost_data().await => Ok(None),
            Err(_) => Err(()),
        }
    }

    /// A Redis that has restarted empty knows of no publisher, whichever streams are live.
    async fn has_lost_data(&self) -> bool {
        self.kv.one(Cmd::get(keys::FILLED)).await.is_ok_and(|filled| filled.is_nil())
    }

    /// Whether events have announced the end of this placement.
    pub(super) fn has_ended(&self, at: &Placement) -> bool {
        let is_same = |last: &Placement| last.session == at.session && last.epoch >= at.epoch;
        self.replica.events_healthy()
            && self.replica.placements(|all| {
                all.reconnect_deadline_ms(&at.stream).is_some() && all.last_home(&at.stream).is_some_and(is_same)
            })
    }

    /// Ends those of the sessions that Redis lists as closed. Unknown sessions continue, because Redis may have been flushed.
    pub(super) async fn end_closed(&self, ids: &[SessionId]) -> Result<(), KvError> {
        for ids in ids.chunks(SESSIONS_PER_REQUEST) {
            let replies = self.kv.run(ids.iter().map(|id| Cmd::get(&keys::session(id))).collect()).await?;
            for reply in replies {
                if let Some(session) = reply.json::<Session>()? {
                    self.replica.learn_session(&session);
                }
            }
        }
        Ok(())
    }
}
