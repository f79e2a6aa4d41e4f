//! Checks based on `GET /v1/diagnostics`: quotas, sealed values, webhooks, restreams and sources.

use super::{Finding, fail, ok, parts::NOT_SIGNED_IN, skipped, warn};
use crate::doctor::facts::Facts;
use proto::api::Diagnostics;

/// A webhook event that waits longer has failed several attempts.
const WEBHOOK_DELAY_WARN_SECONDS: u64 = 900;

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let reason = match &facts.diagnostics {
        Some(Ok(report)) => {
            return vec![quotas(report), seals(report), webhooks(report), restreams(report), sources(report)];
        }
        Some(Err(why)) => why,
        None => NOT_SIGNED_IN,
    };
    ["quotas", "seals", "webhooks", "restreams", "sources"].map(|check| skipped(check, reason)).into()
}

fn quotas(report: &Diagnostics) -> Finding {
    if !report.registration_open {
        return ok("quotas", "registration is closed");
    }
    // Open registration calls for these. Viewers and traffic are not checked.
    let checked = [
        (report.quotas.stored_bytes, "QUOTA_STORAGE_GB"),
        (report.quotas.live_streams, "QUOTA_LIVE_STREAMS"),
        (report.quotas.ingest_kbps, "QUOTA_INGEST_KBPS"),
        (report.quotas.restreams, "QUOTA_RESTREAMS"),
        (report.quotas.transcoded_streams, "QUOTA_TRANSCODED_STREAMS"),
    ];
    let settings: Vec<_> = checked.iter().filter(|(limit, _)| limit.is_none()).map(|(_, setting)| *setting).collect();
    if settings.is_empty() {
        return ok("quotas", "registration is open, and all quotas are set");
    }
    warn(
        "quotas",
        format!("anyone can register, and {} of {} quotas are unlimited", settings.len(), checked.len()),
        format!("set {}, or REGISTRATION=closed", settings.join(", ")),
    )
}

fn seals(report: &Diagnostics) -> Finding {
    match (report.seals.unreadable, report.seals.stale) {
        (0, 0) => ok("seals", "all stored secrets are encrypted with the current JWT_SECRET"),
        (0, stale) => warn(
            "seals",
            format!("stored secrets still encrypted with JWT_SECRET_PREVIOUS: {stale}"),
            "keep JWT_SECRET_PREVIOUS until control-api has re-encrypted them",
        ),
        (unreadable, _) => fail(
            "seals",
            format!("stored secrets that cannot be decrypted: {unreadable}"),
            "set JWT_SECRET_PREVIOUS to the secret that encrypted them, and restart control-api",
        ),
    }
}

fn webhooks(report: &Diagnostics) -> Finding {
    let webhooks = &report.webhooks;
    if webhooks.total == 0 {
        return ok("webhooks", "none configured");
    }
    let delay = webhooks.oldest_pending_seconds;
    let reason = format!("{} configured, {} failing, {} disabled", webhooks.total, webhooks.failing, webhooks.disabled);
    if webhooks.failing == 0 && webhooks.disabled == 0 && delay <= WEBHOOK_DELAY_WARN_SECONDS {
        return ok("webhooks", reason);
    }
    warn(
        "webhooks",
        format!("{reason}; pending events: {}, the oldest for {delay} s", webhooks.pending),
        "run `keystone webhooks list`, then `keystone webhooks deliveries ID` for the receiver's responses",
    )
}

fn restreams(report: &Diagnostics) -> Finding {
    match (report.restreams.total, report.restreams.failing) {
        (0, _) => ok("restreams", "none configured"),
        (total, 0) => ok("restreams", format!("{total} configured, none failing")),
        (total, failing) => warn(
            "restreams",
            format!("{failing} of {total} failing"),
            "owners see the error on their stream's overview; if all fail, check the edges' outbound network",
        ),
    }
}

fn sources(report: &Diagnostics) -> Finding {
    match report.sources_failing {
        0 => ok("sources", "none failing"),
        failing => warn("sources", format!("{failing} failing"), "`keystone status` names them, and the causes"),
    }
}
