//! `/internal/v1/recordings`: what edges ask about recordings.

use super::{
    body::{self, Json},
    caller::Edge,
    recordings::WORK_BYTES_MAX,
};
use crate::{
    error::ApiError,
    store::pg::{
        Pg,
        recordings::{
            self as store, checks,
            leases::{self, Room},
            reports,
        },
    },
};
use actix_web::web::{self, Data};
use proto::{
    api::StorageProblem,
    internal::{
        InventoryEntry, InventoryRequest, RecordingAccess, RecordingAccessRequest, RecordingWork, RecordingsRequest,
        RecordingsResponse, WORK_ENTRIES_MAX,
    },
};

/// `POST /internal/v1/recordings`: takes an edge's reports and gives it work.
pub async fn work(
    caller: Edge,
    payload: web::Payload,
    pg: Data<Pg>,
) -> Result<web::Json<RecordingsResponse>, ApiError> {
    let request = body::parse(&body::read(payload, WORK_BYTES_MAX).await?)?;
    let (RecordingsRequest { edge, room, finished, deleted, status }, pg) = (request, &**pg);
    if edge != caller.edge {
        return Err(ApiError::bad_request("`edge` is not the edge of the bearer"));
    }
    let batches = status.as_ref().map(|status| status.batches.as_slice()).unwrap_or_default();
    let checks = status.as_ref().map(|status| status.checks.as_slice()).unwrap_or_default();
    if finished.len().max(deleted.len()).max(batches.len()).max(checks.len()) > WORK_ENTRIES_MAX {
        return Err(ApiError::bad_request(format!("a list may have at most {WORK_ENTRIES_MAX} recordings")));
    }
    let discard = reports::batches(pg, batches).await?;
    checks::save(pg, &edge, checks).await?;
    let checks_saved = !checks.is_empty();
    for done in &finished {
        reports::finish(pg, &edge, done).await?;
    }
    if !deleted.is_empty() {
        store::forget(pg, &deleted).await?;
    }
    let Some(mut status) = status else {
        let work =
            leases::lease(pg, &edge, Room { recordings: room, overdue: room, deletions: room, legacy: true }).await?;
        // An older edge reads at most 64 KiB.
        let work = work.into_iter().map(|work| RecordingWork { details: None, ..work }).collect();
        return Ok(web::Json(RecordingsResponse::Work(work)));
    };
    let same_store = reports::marker(pg, status.marker.as_deref()).await? == status.marker;
    let wrong_store = !same_store && status.marker.is_some();
    if status.leaving {
        leases::release(pg, &edge).await?;
        return Ok(web::Json(RecordingsResponse::Full { work: Vec::new(), discard, wrong_store, checks_saved }));
    }
    let room = if wrong_store {
        status.problem = Some(StorageProblem::StoreNotShared);
        Room::default()
    } else {
        // An edge that cannot read the marker can still spool. It must not report files as deleted in what may be another store.
        let deletions = if same_store { status.delete_room } else { 0 };
        Room { recordings: room, overdue: status.capacity, deletions, legacy: false }
    };
    if status.rescuing && !wrong_store {
        leases::take_over(pg, &edge, &Vec::from_iter(status.checks.iter().map(|check| check.stream.clone()))).await?;
    }
    reports::status(pg, &edge, &status).await?;
    let work = leases::lease(pg, &edge, room).await?;
    Ok(web::Json(RecordingsResponse::Full { work, discard, wrong_store, checks_saved }))
}

/// `POST /internal/v1/recordings:access`.
pub async fn access(
    _: Edge,
    body: Json<RecordingAccessRequest>,
    pg: Data<Pg>,
) -> Result<web::Json<RecordingAccess>, ApiError> {
    Ok(web::Json(store::access(&**pg, &body.value).await?))
}

/// `POST /internal/v1/recordings:list`.
pub async fn inventory(
    _: Edge,
    body: Json<InventoryRequest>,
    pg: Data<Pg>,
) -> Result<web::Json<Vec<InventoryEntry>>, ApiError> {
    Ok(web::Json(store::inventory(&**pg, body.value.after).await?))
}
