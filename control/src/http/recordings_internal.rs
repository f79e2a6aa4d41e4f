//! What edges ask about recordings.

use super::{body::Json, caller::Edge};
use crate::{
    config::RolloverPeriods,
    error::ApiError,
    ports::Ports,
    store::pg::{
        Pg,
        leases::{DELETIONS, RECORDINGS},
        recordings::{
            self as store, checks,
            leases::{self, NeededStart},
            reports,
        },
    },
};
use actix_web::web::{self, Data};
use cluster::scheduler::Offer;
use proto::{
    EdgeId, SessionId,
    api::StorageProblem,
    internal::{
        InventoryEntry, InventoryRequest, RecorderStatus, RecordingAccess, RecordingAccessRequest, RecordingsRequest,
        RecordingsResponse, TimelineEntry, TimelineRequest, WORK_ENTRIES_MAX,
    },
};

/// Takes an edge's reports and gives it work.
pub async fn exchange(
    ports: &Ports,
    periods: RolloverPeriods,
    caller: &EdgeId,
    request: RecordingsRequest,
) -> Result<RecordingsResponse, ApiError> {
    let RecordingsRequest { edge, room, finished, deleted, mut status } = request;
    let pg = &ports.pg;
    if edge != *caller {
        return Err(ApiError::bad_request("`edge` does not match the bearer token"));
    }
    let RecorderStatus { batches, checks, spans, held, .. } = &status;
    let lengths = [finished.len(), deleted.len(), batches.len(), checks.len(), spans.len(), held.len()];
    if lengths.iter().any(|len| *len > WORK_ENTRIES_MAX) {
        return Err(ApiError::bad_request(format!("a list may have at most {WORK_ENTRIES_MAX} recordings")));
    }
    let discard = reports::batches(pg, batches).await?;
    store::timeline::save_spans(pg, spans).await?;
    store::series::roll_over(pg, &edge, batches).await?;
    let needed = leases::needed_starts(pg, held).await?;
    let is_recording = RECORDINGS.exists(pg).await?;
    if is_recording {
        checks::mark_orphans(pg).await?;
        checks::save(pg, &edge, checks).await?;
    }
    for done in &finished {
        reports::finish(pg, &edge, done).await?;
    }
    if !deleted.is_empty() {
        store::forget(pg, &deleted).await?;
    }
    let marker = reports::marker(pg, status.marker.as_deref()).await?;
    let same_store = marker == status.marker;
    let wrong_store = !same_store && status.marker.is_some();
    if status.leaving {
        leases::release(pg, &edge).await?;
        return Ok(RecordingsResponse { work: Vec::new(), discard, marker, wrong_store, awaited: Vec::new() });
    }
    let (room, capacity, deletions) = if wrong_store {
        status.problem = Some(StorageProblem::StoreNotShared);
        (0, if status.awaits_mount { status.capacity } else { 0 }, 0)
    } else {
        // An edge that cannot read the marker can still spool. It must not report files as deleted in what may be another store.
        let deletions = if same_store { status.delete_room } else { 0 };
        (room, status.capacity, deletions)
    };
    if status.rescuing && !wrong_store {
        leases::take_over(pg, &edge, &Vec::from_iter(status.checks.iter().map(|check| check.stream.clone()))).await?;
    }
    let can_record = capacity > 0 && status.problem != Some(StorageProblem::DiskFull);
    let awaited = claim_starts(pg, &edge, &needed, can_record).await?;
    reports::status(pg, &edge, &status).await?;
    if is_recording {
        ports.schedule(&RECORDINGS, &edge, &Offer { room, capacity, ..Offer::default() }).await?;
    }
    let is_deleting = DELETIONS.exists(pg).await?;
    if is_deleting {
        ports.schedule(&DELETIONS, &edge, &Offer { room: deletions, capacity: deletions, ..Offer::default() }).await?;
    }
    let mut work = if is_recording || is_deleting { leases::of_edge(pg, &edge).await? } else { Vec::new() };
    store::series::add_bounds(pg, periods, &mut work).await?;
    Ok(RecordingsResponse { work, discard, marker, wrong_store, awaited })
}

/// Gives the edge the recordings whose start only it has, and returns the sessions whose start it must go on keeping.
async fn claim_starts(
    pg: &Pg,
    edge: &EdgeId,
    needed: &[NeededStart],
    can_record: bool,
) -> Result<Vec<SessionId>, ApiError> {
    let is_taken = |start: &NeededStart| can_record && start.is_only_copy && start.is_known;
    let taken = Vec::from_iter(needed.iter().filter(|start| is_taken(start)).map(|start| start.stream.clone()));
    if !taken.is_empty() {
        leases::take_over(pg, edge, &taken).await?;
    }
    let is_settled = |start: &NeededStart| is_taken(start) || (start.is_known && start.has_edge);
    Ok(needed.iter().filter(|start| !is_settled(start)).map(|start| start.session).collect())
}

/// `POST /internal/v1/recordings:access`.
pub async fn access(
    _: Edge,
    body: Json<RecordingAccessRequest>,
    pg: Data<Pg>,
) -> Result<web::Json<RecordingAccess>, ApiError> {
    Ok(web::Json(store::playback::access(&**pg, &body.value).await?))
}

/// `POST /internal/v1/recordings:list`.
pub async fn inventory(
    _: Edge,
    body: Json<InventoryRequest>,
    pg: Data<Pg>,
) -> Result<web::Json<Vec<InventoryEntry>>, ApiError> {
    Ok(web::Json(store::inventory(&**pg, body.value.after).await?))
}

/// `POST /internal/v1/recordings:timeline`.
pub async fn timeline(
    _: Edge,
    body: Json<TimelineRequest>,
    pg: Data<Pg>,
) -> Result<web::Json<Vec<TimelineEntry>>, ApiError> {
    Ok(web::Json(store::timeline::page(&**pg, &body.value).await?))
}
