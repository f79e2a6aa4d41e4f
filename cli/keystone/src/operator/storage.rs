//! Explains the problems in `GET /v1/recordings/storage`, for `status` and `doctor`.

use proto::api::DiskForecast;

/// A healthy edge holds about one segment per recording.
const BACKLOG_WARN_SEGMENTS: u64 = 300;

pub(crate) fn forecast(DiskForecast { days_held, days_until_full }: DiskForecast) -> String {
    let days = |days| match days {
        0 => "less than a day".to_owned(),
        1 => "1 day".to_owned(),
        days => format!("{days} days"),
    };
    let outlook = days_until_full
        .map_or_else(|| "retention keeps it from filling".to_owned(), |left| format!("will be full in {}", days(left)));
    format!("has room for {} of recordings, and {outlook}", days(days_held))
}

pub(crate) struct Problem {
    pub(crate) reason: String,
    pub(crate) remedy: String,
    /// New segments do not reach the store.
    pub(crate) is_failure: bool,
}

/// `code` is text, because a newer edge may report problems that this version does not know.
pub(crate) fn explain(edge: &str, code: Option<&str>, segments_waiting: u64) -> Option<Problem> {
    let adopt = format!(
        "mount the store, or give all edges the same bucket or shared directory; \
         if the store was replaced on purpose, run `keystone recordings adopt-store {edge}`"
    );
    let (what, remedy) = match code {
        None if segments_waiting < BACKLOG_WARN_SEGMENTS => return None,
        None => ("uploads are behind", "check the bandwidth to the store"),
        Some("delete_denied") => ("cannot delete from the store", "grant permission to delete objects"),
        Some("store_unavailable") => {
            ("the store is unavailable", "check RECORDINGS_URL, the credentials and the store's free space")
        }
        Some("store_not_shared") => ("does not see the cluster's store, and takes no recordings", adopt.as_str()),
        Some("spool_unwritable") => ("cannot write to its spool", "make RECORDINGS_SPOOL writable for the edge"),
        Some("disk_full") => ("free space is below RECORDINGS_MIN_FREE_MB", "free up space or enlarge the disk"),
        Some(other) => (other, "check the edge's log"),
    };
    Some(Problem {
        reason: format!("{edge}: {what} (segments waiting: {segments_waiting})"),
        remedy: remedy.to_owned(),
        is_failure: !matches!(code, None | Some("delete_denied")),
    })
}
