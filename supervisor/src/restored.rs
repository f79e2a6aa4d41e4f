//! Completes `keystone restore` at the next start, when the database is migrated and Redis runs.

use crate::{
    children::run_once,
    data::{at, remove},
    plan::{ClusterError, Plan, Programs},
    say,
    services::control_command,
};
use std::fs;

/// Exists from a restore until it is complete. It has the output of `control-api revocations save`, or is empty.
pub const FILE: &str = "revocations.json";

/// Revokes again what was revoked after the backup, and clears Redis. Call it before any service starts.
pub(crate) async fn complete(plan: &Plan, programs: &Programs) -> Result<(), ClusterError> {
    let file = plan.data.join(FILE);
    if !file.exists() {
        return Ok(());
    }
    let mut keep = control_command(plan, programs, "revocations", &["revocations", "keep"]);
    if file.metadata().map_err(at(&file))?.len() > 0 {
        keep.args.push(file.clone().into());
    }
    run_once(&keep, "").await?;
    fs::read_to_string(&keep.log).map_err(at(&keep.log))?.lines().for_each(say::note);
    run_once(&control_command(plan, programs, "redis-clear", &["redis", "clear"]), "").await?;
    Ok(remove(&file)?)
}
