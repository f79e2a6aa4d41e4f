//! Control-api's part in recordings, with one recording to work on at a time.

use super::wire::{Reply, Request};
use proto::{
    EdgeId, RecordingId, SessionId,
    internal::{
        BatchReport, CaptionUploads, FinishedRecording, InventoryEntry, InventoryRequest, PublisherCheck,
        RecorderStatus, RecordingAccess, RecordingAccessRequest, RecordingTask, RecordingWork, RecordingsRequest,
        RecordingsResponse, SourceWork, TimelineEntry, WorkDetails,
    },
};
use serde_json::json;
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Recorded {
    pub(crate) work: Option<RecordingWork>,
    /// Further recordings, which any edge gets as far as it has capacity.
    pub(crate) untaken: Vec<RecordingWork>,
    others: Vec<RecordingWork>,
    /// Publishers are not in the database yet.
    pub(crate) awaits_starts: bool,
    pub(crate) edge: Option<EdgeId>,
    /// An edge that is not given the recording again.
    pub(crate) gone: Option<EdgeId>,
    pub(crate) finished: Option<FinishedRecording>,
    /// The recordings of the stream `cam`.
    pub(crate) rows: BTreeMap<RecordingId, RecordingAccess>,
    pub(crate) access_requests: usize,
    pub(crate) batches: BTreeMap<u32, BatchReport>,
    pub(crate) status: RecorderStatus,
    /// That of the cluster's store.
    pub(crate) marker: Option<String>,
    /// The newest report about each publisher.
    pub(crate) checks: BTreeMap<SessionId, PublisherCheck>,
    pub(crate) timeline: Vec<TimelineEntry>,
    pub(crate) captions: CaptionUploads,
    /// A source that plays recordings.
    pub(crate) programme: Option<SourceWork>,
}

impl Recorded {
    pub(crate) fn details(&mut self) -> &mut WorkDetails {
        &mut self.work.as_mut().unwrap().details
    }

    pub(super) fn respond(&mut self, request: &Request) -> Reply {
        let body = match request.path.split_once(':') {
            Some((_, "captions")) => json!(self.captions),
            Some((_, "timeline")) => json!(self.timeline),
            Some((_, "access")) => {
                self.access_requests += 1;
                let RecordingAccessRequest { stream, recording, token, .. } =
                    serde_json::from_slice(&request.body).unwrap();
                let row = self.rows.get(&recording).filter(|_| stream.as_str() == "cam").copied().unwrap_or_default();
                json!(RecordingAccess { token_revoked: row.token_revoked && token.is_some(), ..row })
            }
            _ => {
                let InventoryRequest { after } = serde_json::from_slice(&request.body).unwrap();
                let next = self.rows.keys().find(|id| Some(**id) > after);
                json!(next.map(|id| InventoryEntry { id: *id, stream: "cam".parse().unwrap(), ready: true }).as_slice())
            }
        };
        Reply::json(200, &body)
    }

    pub(super) fn assign(&mut self, request: RecordingsRequest) -> RecordingsResponse {
        self.status = request.status;
        self.batches.extend(self.status.batches.iter().map(|report| (report.batch, *report)));
        self.checks.extend(self.status.checks.iter().map(|check| (check.session, check.clone())));
        let id = self.work.as_ref().map(|work| work.id);
        let finished = request.finished.iter().find(|finished| Some(finished.id) == id);
        if finished.is_some() || id.is_some_and(|id| request.deleted.contains(&id)) {
            self.finished = finished.copied();
            self.work = None;
        }
        if self.status.leaving {
            self.edge.take_if(|edge| *edge == request.edge);
        } else if self.edge.is_none() && self.gone.as_ref() != Some(&request.edge) {
            self.edge = Some(request.edge.clone());
        }
        let mut work = Vec::from_iter(self.work.clone().filter(|_| self.edge == Some(request.edge)));
        for item in work.iter_mut().filter(|item| item.task == RecordingTask::Finish) {
            item.details.hold = self.batches.values().any(|batch| batch.backlog > 0 && !batch.closed);
        }
        let taken = self.untaken.len().min(self.status.capacity.try_into().unwrap());
        self.others.extend(self.untaken.drain(..taken));
        work.extend(self.others.iter().cloned());
        let awaited = self.status.held.iter().filter(|_| self.awaits_starts).map(|start| start.session).collect();
        let discard =
            self.batches.values().map(|batch| batch.recording).filter(|id| !self.rows.contains_key(id)).collect();
        let marker = self.marker.take().or(self.status.marker.clone());
        self.marker.clone_from(&marker);
        let wrong_store = self.status.marker.is_some() && self.status.marker != marker;
        RecordingsResponse { work, discard, marker, wrong_store, awaited }
    }
}
