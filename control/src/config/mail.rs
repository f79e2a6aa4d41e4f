//! The mail server, and the sender of messages.

use crate::mail::Mailer;
use kit::env::Env;
use lettre::{
    Address, AsyncSmtpTransport, Tokio1Executor,
    message::Mailbox,
    transport::smtp::{
        SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT,
        authentication::Credentials,
        client::{Certificate, CertificateStore, Tls, TlsParameters},
    },
};
use percent_encoding::percent_decode_str;
use url::Url;

/// Links in mail need `site_url`, because the `Host` header of a password reset request is untrusted.
pub(super) fn read(env: &mut Env, site_name: &str, site_url: Option<&Url>) -> Option<Mailer> {
    env.text("SMTP_URL")?;
    let authority = env.read("SMTP_CA_FILE", authority);
    let transport = env.read("SMTP_URL", |raw| transport(raw, authority));
    let from =
        env.read("SMTP_FROM", |raw| raw.parse().map_err(|_| "must be like Acme Live <live@example.com>".to_owned()));
    let Some(site_url) = site_url else {
        env.mistake("SITE_URL", "is not set; mail needs the web UI's address, like https://live.example.com");
        return None;
    };
    let noreply = Address::new("noreply", site_url.host_str().unwrap_or_default());
    let from = from.or_else(|| Some(Mailbox::new(Some(site_name.to_owned()), noreply.ok()?)));
    if from.is_none() {
        env.mistake("SMTP_FROM", "is not set, and the site's host is not a mail domain");
    }
    Some(Mailer::new(transport?, from?, site_name, site_url))
}

fn authority(path: &str) -> Result<Certificate, String> {
    let pem = std::fs::read_to_string(path).map_err(|error| format!("cannot be read: {error}"))?;
    let certificate = Certificate::from_pem(pem.as_bytes()).ok().filter(|_| pem.contains("BEGIN CERTIFICATE"));
    certificate.ok_or_else(|| "must be a PEM file with a certificate".to_owned())
}

/// Unlike lettre's own URLs, `smtp://` requires STARTTLS by default: messages contain links that open accounts.
fn transport(raw: &str, authority: Option<Certificate>) -> Result<AsyncSmtpTransport<Tokio1Executor>, String> {
    const FORM: &str = "must be like smtp://user:password@host:587, smtps://user:password@host or smtp://host?tls=off, \
                        with special characters percent-encoded";
    let url =
        Url::parse(raw).ok().filter(|url| matches!(url.path(), "" | "/") && url.fragment().is_none()).ok_or(FORM)?;
    let host = url.host_str().ok_or(FORM)?.trim_matches(['[', ']']);
    let parameters = || {
        let mut builder = TlsParameters::builder(host.to_owned());
        if let Some(authority) = authority {
            builder = builder.certificate_store(CertificateStore::None).add_root_certificate(authority);
        }
        builder.build().map_err(|error| format!("cannot be used with TLS: {error}"))
    };
    let (tls, port) = match (url.scheme(), url.query()) {
        ("smtps", None) => (Tls::Wrapper(parameters()?), SUBMISSIONS_PORT),
        ("smtp", None | Some("tls=required")) => (Tls::Required(parameters()?), SUBMISSION_PORT),
        ("smtp", Some("tls=off")) => (Tls::None, SMTP_PORT),
        _ => return Err(FORM.to_owned()),
    };
    let mut builder =
        AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(host).port(url.port().unwrap_or(port)).tls(tls);
    if !url.username().is_empty() {
        let decode = |text: &str| percent_decode_str(text).decode_utf8().map(String::from).map_err(|_| FORM);
        builder = builder.credentials(Credentials::new(decode(url.username())?, decode(url.password().ok_or(FORM)?)?));
    }
    Ok(builder.build())
}
