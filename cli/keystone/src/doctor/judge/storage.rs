//! The recording store and the spools, as the edges report them.

use super::{Finding, fail, ok, parts::NOT_SIGNED_IN, skipped, warn};
use crate::doctor::facts::{EdgeStorage, Facts};

const CHECK: &str = "recordings";
/// A healthy edge holds about one segment per recording.
const BACKLOG_WARN_SEGMENTS: u64 = 300;

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let edges = match &facts.storage {
        Some(Ok(storage)) => &storage.edges,
        Some(Err(why)) => return vec![skipped(CHECK, why)],
        None => return vec![skipped(CHECK, NOT_SIGNED_IN)],
    };
    if !facts.recordings_enabled {
        return vec![skipped(CHECK, "recording is disabled (RECORDINGS_URL)")];
    }
    let mut findings: Vec<_> = edges.iter().filter_map(problem).collect();
    let running = facts.services.iter().flatten().flatten().filter(|service| service.kind == "edge").count();
    let coverage = format!("{} of {} edges", edges.len(), running.max(edges.len()));
    if edges.len() < running.max(1) {
        let reason = format!("only {coverage} report a recording store");
        findings.push(warn(CHECK, reason, "set RECORDINGS_URL on every edge, and upgrade older edges"));
    }
    if findings.is_empty() {
        findings.push(ok(CHECK, format!("store and spool work on {coverage}")));
    }
    findings
}

fn problem(report: &EdgeStorage) -> Option<Finding> {
    let reason = |what: &str| format!("{}: {what} (segments waiting: {})", report.edge, report.segments_waiting);
    let (what, remedy) = match report.problem.as_deref() {
        None if report.segments_waiting < BACKLOG_WARN_SEGMENTS => return None,
        None => return Some(warn(CHECK, reason("uploads are behind"), "check the bandwidth to the store")),
        Some("delete_denied") => {
            return Some(warn(CHECK, reason("cannot delete from the store"), "grant permission to delete objects"));
        }
        Some("store_unavailable") => {
            ("the store is unavailable", "check RECORDINGS_URL, the credentials and the store's free space")
        }
        Some("store_not_shared") => {
            let remedy = format!(
                "mount the store, or give all edges the same bucket or shared directory; \
                 if the store was replaced on purpose, run `keystone recordings adopt-store {}`",
                report.edge
            );
            return Some(fail(CHECK, reason("does not see the cluster's store, and takes no recordings"), remedy));
        }
        Some("spool_unwritable") => ("cannot write to its spool", "make RECORDINGS_SPOOL writable for the edge"),
        Some("disk_full") => ("free space is below RECORDINGS_MIN_FREE_MB", "free up space or enlarge the disk"),
        Some(other) => (other, "check the edge's log"),
    };
    Some(fail(CHECK, reason(what), remedy))
}
