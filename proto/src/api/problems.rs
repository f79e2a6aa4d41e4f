//! What needs an administrator, in the words that the API, mail and the command line share.

use super::{DiskForecast, EdgeStorage, StorageProblem};
use crate::ids::StreamId;
use serde::{Deserialize, Serialize};

/// A healthy edge holds about one segment per recording.
const BACKLOG_WARN_SEGMENTS: u64 = 300;
/// As the alert `KeystoneRecordingDiskFilling`.
const DISK_WARN_DAYS: u64 = 7;

/// A fault in the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ClusterProblem {
    /// `source_failed`, `not_recording`, `standby_lost`, `disk_filling`, `storage_failed`, `expiry_paused`, `node_not_up`, `edge_lost`, `control_lost`,
    /// `edge_unreachable`, `node_unreachable`, `control_unreachable`, `link_full`, `packet_loss`, `clock_wrong`, `store_refused`, `traffic_low`, `traffic_used_up`,
    /// `restream_failed` or `webhook_failed`. Later versions may add codes.
    pub code: String,
    /// What is affected. With `code`, it identifies the problem for as long as that lasts.
    #[serde(default)]
    pub subject: String,
    pub detail: String,
    /// What to do about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// The affected stream.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<StreamId>,
    /// That stream's title.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
}

impl ClusterProblem {
    /// The code of a refusal by PostgreSQL or Redis. Unlike most problems, it makes `keystone doctor` fail.
    pub const STORE_REFUSED: &str = "store_refused";

    pub fn new(code: &str, subject: &str, detail: String) -> Self {
        Self { code: code.to_owned(), subject: subject.to_owned(), detail, ..Self::default() }
    }

    #[must_use]
    pub fn with_remedy(self, remedy: &str) -> Self {
        Self { remedy: Some(remedy.to_owned()), ..self }
    }

    /// The detail, followed by the remedy.
    pub fn line(&self) -> String {
        self.remedy.as_ref().map_or_else(|| self.detail.clone(), |remedy| format!("{}: {remedy}", self.detail))
    }
}

impl DiskForecast {
    pub const REMEDY: &str = "set limits with `keystone recordings retention STREAM --days N`, or enlarge the disk";

    pub fn fills_soon(self) -> bool {
        self.days_until_full.is_some_and(|days| days < DISK_WARN_DAYS)
    }

    /// Completes a sentence that starts with "the disk".
    pub fn outlook(self) -> String {
        let Self { days_held, days_until_full } = self;
        let days = |days| match days {
            0 => "less than a day".to_owned(),
            1 => "1 day".to_owned(),
            days => format!("{days} days"),
        };
        let outlook = days_until_full.map_or_else(
            || "retention keeps it from filling".to_owned(),
            |left| format!("will be full in {}", days(left)),
        );
        format!("has room for {} of recordings, and {outlook}", days(days_held))
    }
}

/// Explains an edge's entry in `GET /v1/recordings/storage`.
#[derive(Debug)]
pub struct StorageAdvice {
    pub reason: String,
    pub remedy: String,
    /// New segments do not reach the store.
    pub is_failure: bool,
}

impl StorageAdvice {
    /// `None` if the edge has no problem.
    pub fn of(report: &EdgeStorage) -> Option<Self> {
        let EdgeStorage { ref edge, problem, segments_waiting, .. } = *report;
        let adopt = format!(
            "mount the store, or give all edges the same bucket or shared directory; \
         if the store was replaced on purpose, run `keystone recordings adopt-store {edge}`"
        );
        let (what, remedy) = match problem {
            None if segments_waiting < BACKLOG_WARN_SEGMENTS => return None,
            None => ("uploads are behind", "check the bandwidth to the store"),
            Some(StorageProblem::DeleteDenied) => {
                ("cannot delete from the store", "grant permission to delete objects")
            }
            Some(StorageProblem::StoreUnavailable) => {
                ("the store is unavailable", "check RECORDINGS_URL, the credentials and the store's free space")
            }
            Some(StorageProblem::StoreNotShared) => {
                ("does not see the cluster's store, and takes no recordings", adopt.as_str())
            }
            Some(StorageProblem::SpoolUnwritable) => {
                ("cannot write to its spool", "make RECORDINGS_SPOOL writable for the edge")
            }
            Some(StorageProblem::DiskFull) => {
                ("free space is below RECORDINGS_MIN_FREE_MB", "free up space or enlarge the disk")
            }
        };
        Some(Self {
            reason: format!("{edge}: {what} (segments waiting: {segments_waiting})"),
            remedy: remedy.to_owned(),
            is_failure: problem.is_some(),
        })
    }
}
