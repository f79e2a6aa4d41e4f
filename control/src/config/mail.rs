//! The mail server, and the sender of messages.

use crate::mail::{
    Mailer, address,
    smtp::{Encryption, Server},
};
use kit::{
    env::{Env, unquoted},
    tls::PrivateTrust,
};
use lettre::{
    Address,
    message::Mailbox,
    transport::smtp::{SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT, authentication::Credentials},
};
use percent_encoding::percent_decode_str;
use url::Url;

const PROBLEM_RECIPIENTS_MAX: usize = 20;

pub(super) fn problem_recipients(env: &mut Env) -> Vec<String> {
    let has_server = env.text("SMTP_URL").is_some();
    let recipients = env.read("PROBLEM_MAIL_TO", |raw| {
        if !has_server {
            return Err("needs SMTP_URL".to_owned());
        }
        let listed = unquoted(raw).split([',', ';', ' ']).filter(|text| !text.is_empty());
        let all: Option<Vec<String>> = listed.map(|text| Some(address(text)?.to_string())).collect();
        all.filter(|all| all.len() <= PROBLEM_RECIPIENTS_MAX)
            .ok_or_else(|| format!("must be up to {PROBLEM_RECIPIENTS_MAX} mail addresses, separated by commas"))
    });
    recipients.unwrap_or_default()
}

/// `site_url` is `SITE_URL`, or else `EDGE_BASE_URL`. Links in mail need it,
/// because the `Host` header of a password reset request is untrusted.
pub(super) fn read(env: &mut Env, site_name: &str, site_url: Option<&Url>) -> Option<Mailer> {
    env.text("SMTP_URL")?;
    let trust = env.read("SMTP_CA_FILE", |path| PrivateTrust::read(path.as_ref()));
    let server = env.read("SMTP_URL", |raw| server(raw, trust));
    let from =
        env.read("SMTP_FROM", |raw| sender(raw).ok_or_else(|| "must be like Acme Live <live@example.com>".to_owned()));
    let Some(site_url) = site_url else {
        env.mistake("SITE_URL", "is not set; mail needs the web UI's address, like https://live.example.com");
        return None;
    };
    let noreply = Address::new("noreply", site_url.host_str().unwrap_or_default());
    let from = from.or_else(|| Some(Mailbox::new(Some(site_name.to_owned()), noreply.ok()?)));
    if from.is_none() {
        env.mistake("SMTP_FROM", "is not set, and the site's host is not a mail domain");
    }
    Some(Mailer::new(server?, from?, site_name, site_url))
}

/// Parses `SMTP_FROM`. Whatever precedes `<` is the name, so it needs no quotation marks. Quotation marks around the
/// whole value are removed, because Docker's env files keep them.
fn sender(raw: &str) -> Option<Mailbox> {
    let raw = unquoted(raw.trim());
    let Some((name, rest)) = raw.rsplit_once('<') else { return Some(Mailbox::new(None, address(raw)?)) };
    if name.contains(char::is_control) {
        return None;
    }
    let name = unquoted(name.trim()).replace("\\\"", "\"");
    Some(Mailbox::new(Some(name).filter(|name| !name.is_empty()), address(rest.strip_suffix('>')?)?))
}

/// Unlike lettre's own URLs, `smtp://` requires STARTTLS by default: messages contain links that open accounts.
fn server(raw: &str, trust: Option<PrivateTrust>) -> Result<Server, String> {
    const FORM: &str = "must be like smtp://user:password@host:587, smtps://user:password@host or smtp://host?tls=off, \
                        with special characters percent-encoded";
    let url =
        Url::parse(raw).ok().filter(|url| matches!(url.path(), "" | "/") && url.fragment().is_none()).ok_or(FORM)?;
    let host = url.host_str().ok_or(FORM)?.trim_matches(['[', ']']);
    let (encryption, port) = match (url.scheme(), url.query()) {
        ("smtps", None) => (Encryption::Implicit, SUBMISSIONS_PORT),
        ("smtp", None | Some("tls=required")) => (Encryption::StartTls, SUBMISSION_PORT),
        ("smtp", Some("tls=off")) => (Encryption::Off, SMTP_PORT),
        _ => return Err(FORM.to_owned()),
    };
    let decode = |text: &str| percent_decode_str(text).decode_utf8().map(String::from).map_err(|_| FORM);
    let credentials = match url.username() {
        "" => None,
        user => Some(Credentials::new(decode(user)?, decode(url.password().ok_or(FORM)?)?)),
    };
    Ok(Server { host: host.to_owned(), port: url.port().unwrap_or(port), encryption, credentials, trust })
}
