//! The recording store and the spools, as the edges report them.

use super::{Finding, fail, ok, parts::NOT_SIGNED_IN, skipped, warn};
use crate::doctor::facts::Facts;
use proto::api::{DiskForecast, EdgeStorage, RecordingStorage, StorageAdvice};

const CHECK: &str = "recordings";

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let RecordingStorage { edges, disk, expiry_paused } = match &facts.storage {
        Some(Ok(storage)) => storage,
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
        findings.push(warn(CHECK, reason, "set RECORDINGS_URL on every edge"));
    }
    if findings.is_empty() {
        findings.push(ok(CHECK, format!("a segment was written and read on {coverage}")));
    }
    findings.extend(disk.map(|disk| {
        let reason = format!("the disk {}", disk.outlook());
        if disk.fills_soon() { warn("retention", reason, DiskForecast::REMEDY) } else { ok("retention", reason) }
    }));
    findings.extend(expiry_paused.map(|pause| warn("expiry", pause.reason.cause(), pause.reason.remedy())));
    findings
}

fn problem(report: &EdgeStorage) -> Option<Finding> {
    if report.problem.is_none() && !report.probed {
        let reason = format!("{} could not be asked to write and read a segment", report.edge);
        return Some(warn(CHECK, reason, "check that control-api reaches the edge's address"));
    }
    let StorageAdvice { reason, remedy, is_failure } = StorageAdvice::of(report)?;
    Some(if is_failure { fail(CHECK, reason, remedy) } else { warn(CHECK, reason, remedy) })
}
