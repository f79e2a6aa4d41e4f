//! The list of `GET /v1/problems`, as `status` and the admin page show it.

use super::{Finding, fail, ok, parts::NOT_SIGNED_IN, skipped, warn};
use crate::doctor::facts::Facts;
use proto::api::ClusterProblem;

const CHECK: &str = "problems";

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    match &facts.problems {
        Some(Ok(problems)) if problems.is_empty() => vec![ok(CHECK, "none")],
        Some(Ok(problems)) => problems.iter().map(finding).collect(),
        Some(Err(why)) => vec![skipped(CHECK, why)],
        None => vec![skipped(CHECK, NOT_SIGNED_IN)],
    }
}

fn finding(problem: &ClusterProblem) -> Finding {
    let manual = || format!("see `{}` in docs/operations.md", problem.code);
    let remedy = problem.remedy.clone().unwrap_or_else(manual);
    if problem.code == ClusterProblem::STORE_REFUSED {
        fail(CHECK, &problem.detail, remedy)
    } else {
        warn(CHECK, &problem.detail, remedy)
    }
}
