//! Connections to the mail server. Each failure names its step, and what to check.

use crate::domain::text::excerpt;
use kit::tls::PrivateTrust;
use lettre::{
    Message,
    transport::smtp::{
        Error,
        authentication::{Credentials, DEFAULT_MECHANISMS},
        client::{AsyncSmtpConnection, TlsParameters},
        extension::ClientId,
    },
};
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// From dialling to the end of the login. Some servers delay their greeting to deter spammers.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// The same while a request waits.
pub const BRIEF_CONNECT_TIMEOUT: Duration = Duration::from_secs(6);
const SEND_TIMEOUT: Duration = Duration::from_secs(30);
const QUIT_TIMEOUT: Duration = Duration::from_millis(500);
const CERTIFICATE_ADVICE: &str = "SMTP_CA_FILE names a private authority or a self-signed certificate";

#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct MailError {
    pub reason: String,
    /// The same attempt would fail again.
    pub is_permanent: bool,
}

impl MailError {
    pub fn temporary(reason: impl std::fmt::Display) -> Self {
        Self { reason: excerpt(&reason.to_string()), is_permanent: false }
    }

    pub fn permanent(reason: impl std::fmt::Display) -> Self {
        Self { is_permanent: true, ..Self::temporary(reason) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encryption {
    Off,
    StartTls,
    Implicit,
}

#[derive(Clone)]
pub(crate) struct Server {
    pub host: String,
    pub port: u16,
    pub encryption: Encryption,
    pub credentials: Option<Credentials>,
    /// Replaces the system's root certificates.
    pub trust: Option<PrivateTrust>,
}

pub(crate) struct Connection(AsyncSmtpConnection);

async fn step<T>(
    failure: &str,
    deadline: Instant,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, MailError> {
    let result = timeout_at(deadline, work).await.map_err(|_| MailError::temporary(format!("{failure}: timed out")))?;
    result.map_err(|error| MailError {
        is_permanent: error.is_permanent() || error.is_client(),
        ..MailError::temporary(format!("{failure}: {error}"))
    })
}

impl Server {
    /// lettre takes no verifier of ours, so [`Self::connect`] checks a private certificate right after the handshake.
    fn tls(&self) -> Result<TlsParameters, MailError> {
        let builder = TlsParameters::builder(self.host.clone()).dangerous_accept_invalid_certs(self.trust.is_some());
        builder.dangerous_accept_invalid_hostnames(self.trust.is_some()).build().map_err(MailError::permanent)
    }

    async fn greet(&self, name: &ClientId, deadline: Instant) -> Result<AsyncSmtpConnection, MailError> {
        let tls = if self.encryption == Encryption::Implicit { Some(self.tls()?) } else { None };
        let failure = match tls {
            Some(_) => format!("no greeting came over TLS (a port with STARTTLS needs smtp://; {CERTIFICATE_ADVICE})"),
            None => {
                "no greeting came (check host, port and firewall; a port with implicit TLS needs smtps://)".to_owned()
            }
        };
        let greeting = AsyncSmtpConnection::connect_tokio1((self.host.as_str(), self.port), None, name, tls, None);
        match timeout_at(deadline, Box::pin(greeting)).await {
            Ok(Ok(connection)) => Ok(connection),
            Ok(Err(error)) if error.status().is_some() => Err(MailError {
                is_permanent: error.is_permanent(),
                ..MailError::temporary(format!(
                    "the server refuses this machine, or its name {name} from SITE_URL: {error}"
                ))
            }),
            Ok(Err(error)) => Err(MailError::temporary(format!("{failure}: {error}"))),
            Err(_) => Err(MailError::temporary(failure)),
        }
    }

    pub(super) async fn connect(&self, name: &ClientId, limit: Duration) -> Result<Connection, MailError> {
        let deadline = Instant::now() + limit;
        let mut connection = self.greet(name, deadline).await?;
        if self.encryption == Encryption::StartTls {
            if !connection.can_starttls() {
                return Err(MailError::permanent(
                    "the server offers no STARTTLS; on a trusted network, add ?tls=off to SMTP_URL",
                ));
            }
            let failure = format!("STARTTLS failed ({CERTIFICATE_ADVICE})");
            step(&failure, deadline, Box::pin(connection.starttls(self.tls()?, name))).await?;
        }
        if let Some(trust) = self.trust.as_ref()
            && self.encryption != Encryption::Off
        {
            let verified = trust.verify(connection.certificate_chain().map_err(MailError::temporary)?, &self.host);
            verified.map_err(|error| {
                MailError::temporary(format!("the certificate does not match SMTP_CA_FILE: {error}"))
            })?;
        }
        if let Some(credentials) = &self.credentials {
            let failure =
                "the login failed (check the user and password in SMTP_URL, and that the server allows PLAIN or LOGIN)";
            step(failure, deadline, connection.auth(DEFAULT_MECHANISMS, credentials)).await?;
        }
        Ok(Connection(connection))
    }
}

impl Connection {
    /// After a failure, the connection cannot be used again.
    pub(crate) async fn send(&mut self, message: &Message) -> Result<(), MailError> {
        let bytes = message.formatted();
        let sending = self.0.send(message.envelope(), &bytes);
        step("the server did not accept the message", Instant::now() + SEND_TIMEOUT, sending).await.map(drop)
    }

    pub(crate) async fn close(mut self) {
        // Its messages are accepted, whatever the server responds now.
        drop(timeout(QUIT_TIMEOUT, self.0.abort()).await);
    }
}
