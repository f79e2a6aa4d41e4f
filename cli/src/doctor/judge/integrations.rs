//! The SSO provider, the mail server and the reverse proxy.

use super::{Finding, fail, ok, parts::NOT_SIGNED_IN, skipped, warn};
use crate::doctor::facts::{Facts, Visit};
use kit::net::Networks;
use proto::api::{MailCheck, SsoCheck};
use std::net::IpAddr;

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let reason = match &facts.integrations {
        Some(Ok(report)) => {
            let others = [mail(report.mail.as_ref()), proxy(facts, report.shared_address)];
            return sso(report.sso.as_ref()).into_iter().chain(others).collect();
        }
        Some(Err(why)) => why,
        None => NOT_SIGNED_IN,
    };
    vec![skipped("sso", reason), skipped("mail", reason), proxy(facts, None)]
}

fn sso(check: Option<&SsoCheck>) -> Vec<Finding> {
    let Some(check) = check else { return vec![ok("sso", "not configured")] };
    let mut findings = Vec::new();
    if let Some(error) = &check.error {
        findings.push(fail("sso", error, "compare the OIDC_ settings with the provider's; see docs/company-login.md"));
    }
    if check.unverified_accounts > 0 && !check.trusts_email {
        findings.push(warn(
            "sso",
            format!(
                "accounts whose email the provider has not verified: {}; new ones join no audience by email",
                check.unverified_accounts
            ),
            "set OIDC_TRUST_EMAIL=true if users cannot choose their own address at the provider",
        ));
    }
    if check.overage_accounts > 0 {
        findings.push(warn(
            "sso",
            format!("accounts with more groups than the provider sends: {}", check.overage_accounts),
            "let the provider send only the groups that are assigned to this application",
        ));
    }
    if findings.is_empty() {
        let SsoCheck { issuer, redirect_uri, trusts_email, .. } = check;
        findings.push(ok(
            "sso",
            format!("{issuer} responds; redirect URI {redirect_uri}; OIDC_TRUST_EMAIL={trusts_email}"),
        ));
    }
    findings
}

fn mail(check: Option<&MailCheck>) -> Finding {
    let Some(MailCheck { server, from, error, queued, failed, last_error }) = check else {
        return ok("mail", "not configured");
    };
    match (error, last_error) {
        (Some(error), _) => fail(
            "mail",
            format!("{server}: {error}; queued messages: {queued}"),
            "check SMTP_URL; see docs/company-login.md",
        ),
        (None, Some(error)) => warn(
            "mail",
            format!("{queued} queued, {failed} refused; {error}"),
            format!(
                "`keystone users invitations` names invited people, and control-api's log other recipients: check their addresses, and that {from} may send"
            ),
        ),
        (None, None) => ok("mail", format!("connected to {server}; queued messages: {queued}")),
    }
}

fn proxy(facts: &Facts, shared_address: Option<IpAddr>) -> Finding {
    let remedy = |address: IpAddr| {
        format!("if {address} is a proxy, let it send X-Forwarded-For, and add it to TRUSTED_PROXIES")
    };
    let Visit { origin, seen, is_own_address } = match &facts.visit {
        Some(Ok(visit)) => visit,
        Some(Err(why)) => return skipped("proxy", why),
        None => return skipped("proxy", "needs SITE_URL or EDGE_BASE_URL"),
    };
    let address = seen.address;
    if seen.site_url != *origin {
        let reason = format!("a request to {origin} gets links to {}", seen.site_url);
        return fail("proxy", reason, "set SITE_URL to the address that people open, with its port");
    }
    if seen.untrusted_proxy || !is_own_address && Networks::private().contains(address) {
        return warn(
            "proxy",
            format!("control-api takes this machine for {address}, so clients may share rate limits"),
            remedy(address),
        );
    }
    match shared_address {
        Some(shared) => warn("proxy", format!("all sign-ins of the last day came from {shared}"), remedy(shared)),
        None => ok("proxy", format!("links start with {origin}, and control-api sees this machine as {address}")),
    }
}
