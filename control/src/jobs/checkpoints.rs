//! Saves the views of open sessions in PostgreSQL. The session table is in memory, so a power cut ends its sessions without a trace.

use super::Jobs;
use crate::{
    ports::Ports,
    sessions::{Filter, Known, traffic},
    store::pg::{
        StoreResult,
        views::{self, open},
    },
};
use proto::{
    internal::SESSIONS_ALIVE_SECONDS,
    session::{EndReason, Role},
};
use std::time::Duration;
use time::OffsetDateTime;

/// How long a session may be missing from the table before it counts as lost. After a restart of control-api alone, edges report
/// their sessions again within this time.
const MISSING_MAX: Duration = Duration::from_secs(SESSIONS_ALIVE_SECONDS + 10);
const BATCH: u32 = 500;

impl Jobs {
    /// Saves the open views, and ends the lost ones at their last checkpoint.
    pub async fn save_open_views(&self) -> StoreResult<()> {
        let now = crate::clock::now();
        if self.config.view_days > 0 {
            save_open(&self.ports, now).await?;
        }
        open::mark_missed(&self.ports.pg, now).await?;
        end_lost(&self.ports, now - MISSING_MAX).await
    }
}

async fn save_open(ports: &Ports, now: OffsetDateTime) -> StoreResult<()> {
    let viewers = Filter { role: Some(Role::Play), ..Filter::default() };
    let mut after = None;
    loop {
        let mut batch = ports.sessions.list(&viewers, after, BATCH as usize);
        let Some(last) = batch.last() else { return Ok(()) };
        after = Some(last.session.id);
        for Known { session, .. } in &mut batch {
            session.closed_at = Some(now.max(session.opened_at));
            session.reason = Some(EndReason::Reconciled);
        }
        let views = traffic::views(&ports.kv, &Vec::from_iter(&batch), None).await;
        open::save(&ports.pg, &views, now).await?;
    }
}

async fn end_lost(ports: &Ports, missed_before: OffsetDateTime) -> StoreResult<()> {
    loop {
        let mut lost = open::missed_before(&ports.pg, missed_before, BATCH).await?;
        if lost.is_empty() {
            return Ok(());
        }
        // The table knows the reason if only the queue in Redis was lost, or if the session ended while it was being saved.
        for views::Ended { view, .. } in &mut lost {
            let known = ports.sessions.find(view.id).and_then(|known| known.session.reason);
            view.reason = known.unwrap_or(view.reason);
        }
        views::insert(&ports.pg, &lost).await?;
    }
}
