//! `/v1/streams/{stream}/recordings/{recording}/parts`: the recordings that make up one event or replay.

use super::{recording_in_path, shown};
use crate::{
    config::Config,
    domain::event,
    error::ApiError,
    http::{
        caller::Anyone,
        visible::{TokenQuery, visible},
    },
    limits::Limits,
    store::pg::{Pg, recordings, replays},
};
use actix_web::{
    HttpRequest,
    web::{self, Data},
};
use proto::{
    RecordingId,
    access::Relation,
    api::{Page, Recording},
};

/// The replay that starts with `first`, oldest first, if that is among the newest recordings.
fn replay_in(newest: &[Recording], first: RecordingId) -> Option<Vec<Recording>> {
    let parts = Vec::from_iter(newest.iter().rev().filter(|part| part.part_of == Some(first)).cloned());
    (parts.first()?.id == first).then_some(parts)
}

/// List the recordings of an event
///
/// This recording and those that continue it or lead up to it, oldest first. Managers get the whole event, and others the parts of its replay.
#[utoipa::path(get, path = "/v1/streams/{stream}/recordings/{recording}/parts", tag = "recordings",
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id"), TokenQuery),
    responses((status = 200, body = Page<Recording>), (status = 404, description = "stream-not-found, recording-not-found")))]
pub async fn parts(
    anyone: Anyone,
    req: HttpRequest,
    pg: Data<Pg>,
    limits: Data<Limits>,
    config: Data<Config>,
) -> Result<web::Json<Page<Recording>>, ApiError> {
    let ip = anyone.ip;
    let (snapshot, relation) = visible(anyone, &req).await?;
    let id = recording_in_path(&req)?;
    let is_viewer = relation < Relation::Manager;
    // A whole audience opens a replay at once when it is announced.
    let cached = if is_viewer { replay_in(snapshot.newest_recordings(&pg, relation).await?, id) } else { None };
    let mut found = match cached {
        Some(parts) => parts,
        None => {
            limits.take_read(None, ip)?;
            let ids = event::around(&replays::neighbours(&**pg, snapshot.id(), id).await?, id);
            recordings::several(&**pg, snapshot.id(), relation, &ids).await?
        }
    };
    let replay = found.iter().find(|part| part.id == id).ok_or(ApiError::RecordingNotFound)?.part_of;
    if is_viewer {
        found.retain(|part| part.id == id || (replay.is_some() && part.part_of == replay));
    }
    let items = found.into_iter().map(|part| shown(part, &req, &config)).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}
