//! Checks based on `GET /v1/diagnostics`: quotas, sealed values, webhooks, restreams and sources.

use super::{Finding, fail, ok, parts::NOT_SIGNED_IN, skipped, warn};
use crate::doctor::facts::{Diagnostics, Facts};

/// A webhook event that waits longer has failed several attempts.
const WEBHOOK_DELAY_WARN_SECONDS: u64 = 900;
/// The API field and setting of each quota that open registration calls for. Viewers and traffic are not checked.
const QUOTAS: [(&str, &str); 5] = [
    ("stored_bytes", "QUOTA_STORAGE_GB"),
    ("live_streams", "QUOTA_LIVE_STREAMS"),
    ("ingest_kbps", "QUOTA_INGEST_KBPS"),
    ("restreams", "QUOTA_RESTREAMS"),
    ("transcoded_streams", "QUOTA_TRANSCODED_STREAMS"),
];

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let reason = match &facts.diagnostics {
        Some(Ok(report)) => {
            return [quotas(report), seals(report), webhooks(report), restreams(report)]
                .into_iter()
                .chain(sources(report))
                .collect();
        }
        Some(Err(why)) => why,
        None => NOT_SIGNED_IN,
    };
    ["quotas", "seals", "webhooks", "restreams"].map(|check| skipped(check, reason)).into()
}

fn quotas(report: &Diagnostics) -> Finding {
    if !report.registration_open {
        return ok("quotas", "registration is closed");
    }
    let unlimited = QUOTAS.iter().filter(|(field, _)| report.quotas.get(*field).is_none_or(Option::is_none));
    let settings: Vec<_> = unlimited.map(|(_, setting)| *setting).collect();
    if settings.is_empty() {
        return ok("quotas", "registration is open, and all quotas are set");
    }
    warn(
        "quotas",
        format!("anyone can register, and {} of {} quotas are unlimited", settings.len(), QUOTAS.len()),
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
    let delay = webhooks.oldest_pending_seconds.unwrap_or_default();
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

/// A control-api of version 0.3 does not count them.
fn sources(report: &Diagnostics) -> Option<Finding> {
    Some(match report.sources_failing? {
        0 => ok("sources", "none failing"),
        failing => warn("sources", format!("{failing} failing"), "`keystone status` names them, and the causes"),
    })
}
