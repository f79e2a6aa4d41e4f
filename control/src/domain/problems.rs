//! Describes the problems of streams, of webhooks, of accounts' monthly traffic, and of the recording store.

use super::quota::{TRAFFIC_WARNING_PERCENT, Traffic};
use proto::{
    StreamId, UserId,
    api::{ClusterProblem, DiskForecast, GapReason, RecordingStorage, SourceSummary, StorageAdvice},
};
use uuid::Uuid;

/// A stream that should be recorded, and is not.
#[derive(Debug)]
pub struct Unrecorded {
    pub stream: StreamId,
    pub title: String,
    pub is_camera: bool,
    pub rehearsal: bool,
    pub pause: Option<GapReason>,
}

/// A restream that has sent nothing since its last failure.
#[derive(Debug)]
pub struct FailingRestream {
    pub id: Uuid,
    pub name: String,
    pub stream: StreamId,
    pub title: String,
    pub error: String,
}

fn of_stream(code: &str, stream: StreamId, title: String, detail: String) -> ClusterProblem {
    let problem = ClusterProblem::new(code, stream.as_str(), detail);
    ClusterProblem { stream: Some(stream), title: Some(title), ..problem }
}

pub fn source_failed(SourceSummary { stream, title, error, .. }: SourceSummary) -> ClusterProblem {
    let detail = format!("the source of {title:?} ({stream}) is failing: {}", error.unwrap_or_default());
    of_stream("source_failed", stream, title, detail)
}

/// The subject is the restream, because a stream can have several.
pub fn restream_failed(FailingRestream { id, name, stream, title, error }: FailingRestream) -> ClusterProblem {
    let detail = format!("the restream {name:?} of {title:?} ({stream}) is failing: {error}");
    ClusterProblem { subject: id.to_string(), ..of_stream("restream_failed", stream, title, detail) }
}

/// `owner` is an account's handle. The URL is left out, because it may contain a secret.
pub fn webhook_failed(id: Uuid, owner: Option<&str>) -> ClusterProblem {
    let of_owner = owner.map(|handle| format!(" of @{handle}")).unwrap_or_default();
    let detail = format!("the webhook {id}{of_owner} has lost events, because its receiver failed for a day");
    let remedy = format!(
        "see `keystone webhooks deliveries {id}`; repair the receiver and replay the events, or disable the webhook"
    );
    ClusterProblem::new("webhook_failed", &id.to_string(), detail).with_remedy(&remedy)
}

pub fn not_recording(Unrecorded { stream, title, is_camera, rehearsal, pause }: Unrecorded) -> ClusterProblem {
    let (cause, remedy) = match pause {
        _ if rehearsal => ("it is in rehearsal", "end the rehearsal"),
        Some(GapReason::Stopped) => ("its recording was stopped", "start a recording, or turn recording off"),
        Some(GapReason::DiskFull) => ("the disk is full", "free up space or enlarge the disk"),
        Some(GapReason::QuotaExceeded) => ("its owner's storage is used up", "delete recordings or raise the quota"),
        Some(GapReason::Offline | GapReason::Missing) | None => {
            ("no edge has taken its recording", "check the edges' store with `keystone doctor`")
        }
    };
    let kind = if is_camera { "camera" } else { "stream" };
    let detail = format!("the {kind} {title:?} ({stream}) is not recording, because {cause}");
    of_stream("not_recording", stream, title, detail).with_remedy(remedy)
}

pub fn standby_lost(stream: StreamId, title: String) -> ClusterProblem {
    let detail = format!("{title:?} ({stream}) has lost one of its two encoders, so none can take over");
    of_stream("standby_lost", stream, title, detail).with_remedy("reconnect the other encoder")
}

pub fn traffic_short(account: UserId, handle: &str, traffic: Traffic) -> ClusterProblem {
    let subject = account.to_string();
    let problem = if traffic == Traffic::UsedUp {
        ClusterProblem::new(
            "traffic_used_up",
            &subject,
            format!("@{handle} has used up its monthly traffic, so new viewers are refused"),
        )
    } else {
        ClusterProblem::new(
            "traffic_low",
            &subject,
            format!("@{handle} has used {TRAFFIC_WARNING_PERCENT}% of its monthly traffic"),
        )
    };
    problem.with_remedy("raise its quota with `keystone users quota EMAIL --monthly-sent-gb N`")
}

pub fn of_storage(storage: &RecordingStorage) -> Vec<ClusterProblem> {
    let edges = storage.edges.iter().filter_map(|report| {
        let edge = report.edge.as_str();
        let advice = StorageAdvice::of(report)?;
        let detail = format!("recordings at {}", advice.reason);
        Some(ClusterProblem::new("storage_failed", edge, detail).with_remedy(&advice.remedy))
    });
    let disk = storage.disk.filter(|disk| disk.fills_soon()).map(|disk| {
        let detail = format!("the disk {}", disk.outlook());
        ClusterProblem::new("disk_filling", "recordings", detail).with_remedy(DiskForecast::REMEDY)
    });
    let expiry = storage.expiry_paused.map(|pause| {
        let detail = pause.reason.cause().to_owned();
        ClusterProblem::new("expiry_paused", "recordings", detail).with_remedy(pause.reason.remedy())
    });
    edges.chain(disk).chain(expiry).collect()
}
