//! `keystone doctor`: checks a cluster against the production checklist of docs/hosting.md.
//!
//! [`gather`] queries the stores, services, nodes and addresses, and [`judge`] evaluates the results without I/O. A
//! check that could not run is reported as skipped, never as passed.

pub mod facts;
mod gather;
pub mod judge;
mod settings;
mod srs_conf;
mod stores;
mod turn;
mod web;

use crate::cli::Doctor;
use judge::{Finding, Verdict};
use serde_json::json;
use std::process::ExitCode;
use supervisor::{config::Config, say};

pub use srs_conf::{HookLines, hook_lines};

/// Runs the command. Exit code 0 when nothing failed, 1 when something did.
pub async fn run(args: Doctor, config: Config) -> anyhow::Result<ExitCode> {
    let facts = gather::gather(&args, &config).await?;
    let findings = judge::judge(&facts);
    if args.api.json {
        say::out(&report(&findings));
    } else {
        let site = site_origin(&facts);
        for finding in &findings {
            lines(finding, site).iter().for_each(|line| say::out(line));
        }
        say::out(&summary(&findings));
    }
    let failed = findings.iter().any(|finding| finding.verdict == Verdict::Fail);
    Ok(if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

fn count(findings: &[Finding], verdict: Verdict) -> usize {
    findings.iter().filter(|finding| finding.verdict == verdict).count()
}

fn report(findings: &[Finding]) -> String {
    let rows: Vec<_> = findings
        .iter()
        .map(|f| json!({"check": f.check, "verdict": f.verdict.as_str(), "reason": f.reason, "remedy": f.remedy}))
        .collect();
    json!({
        "healthy": count(findings, Verdict::Fail) == 0,
        "failed": count(findings, Verdict::Fail),
        "warned": count(findings, Verdict::Warn),
        "skipped": count(findings, Verdict::Skipped),
        "checks": rows,
    })
    .to_string()
}

/// Where people open the web UI, if that is known.
fn site_origin(facts: &facts::Facts) -> Option<&str> {
    let configured = facts.setting("SITE_URL").or_else(|| facts.setting("EDGE_BASE_URL"));
    configured.or_else(|| facts.api.as_deref()?.strip_suffix("/api"))
}

/// The installation's own copy of the page that a remedy names as `docs/NAME.md`.
fn manual_url(remedy: &str, site: &str) -> Option<String> {
    let (_, rest) = remedy.split_once("docs/")?;
    let (page, _) = rest.split_once(".md")?;
    Some(format!("{}/docs/{page}.html", site.trim_end_matches('/')))
}

fn lines(finding: &Finding, site: Option<&str>) -> Vec<String> {
    let mut lines = vec![format!("{:<7}  {:<14}  {}", finding.verdict.as_str(), finding.check, finding.reason)];
    if matches!(finding.verdict, Verdict::Fail | Verdict::Warn) && !finding.remedy.is_empty() {
        lines.push(format!("{:25}-> {}", "", finding.remedy));
        if let Some(url) = site.and_then(|site| manual_url(&finding.remedy, site)) {
            lines.push(format!("{:25}-> {url}", ""));
        }
    }
    lines
}

fn summary(findings: &[Finding]) -> String {
    format!(
        "{} passed, {} with warnings, {} failed, {} skipped",
        count(findings, Verdict::Ok),
        count(findings, Verdict::Warn),
        count(findings, Verdict::Fail),
        count(findings, Verdict::Skipped)
    )
}

/// `keystone probe URL`.
pub async fn probe(url: &str) -> anyhow::Result<ExitCode> {
    supervisor::ready::Ready::Http { url: url.to_owned() }
        .probe()
        .await
        .map_err(|why| anyhow::anyhow!("{url}: {why}"))?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::manual_url;

    #[test]
    fn a_remedy_links_to_the_page_that_it_names() {
        let url = manual_url("install SRS 5 or later (docs/install.md)", "https://live.example.com/");
        assert_eq!(url.as_deref(), Some("https://live.example.com/docs/install.html"));
        assert_eq!(manual_url("restart the edge", "https://live.example.com"), None);
    }
}
