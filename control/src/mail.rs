//! Sends invitations and password reset links by SMTP, as plain text.

use lettre::{
    AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor,
    message::{Mailbox, SinglePart},
};
use proto::api::{PasswordReset, User};
use std::time::Duration;
use url::Url;

#[derive(Debug, Clone, Copy)]
pub enum Purpose {
    Invitation,
    Reset,
}

#[derive(Clone)]
pub struct Mailer {
    transport: AsyncSmtpTransport<Tokio1Executor>,
    from: Mailbox,
    site_name: String,
    origin: String,
}

proto::debug_fields!(Mailer { origin });

/// The code is in the fragment, which browsers send to no server.
pub fn reset_link(origin: &str, reset: &PasswordReset) -> String {
    format!("{origin}/reset#{}", reset.code)
}

impl Mailer {
    pub(crate) fn new(
        transport: AsyncSmtpTransport<Tokio1Executor>,
        from: Mailbox,
        site_name: &str,
        site_url: &Url,
    ) -> Self {
        Self { transport, from, site_name: site_name.to_owned(), origin: site_url.origin().ascii_serialization() }
    }

    /// Returns whether the server accepted the message. A failure is logged.
    pub async fn send(&self, purpose: Purpose, to: &User, reset: &PasswordReset, timeout: Duration) -> bool {
        let attempt = async {
            let sending = Box::pin(self.transport.send(self.compose(purpose, to, reset)?));
            anyhow::Ok(tokio::time::timeout(timeout, sending).await??)
        };
        attempt.await.inspect_err(|error| tracing::error!(%error, ?purpose, user = %to.id, "cannot send mail")).is_ok()
    }

    /// The account's name is left out: with open registration, it is untrusted text sent to an unverified address.
    fn compose(&self, purpose: Purpose, to: &User, reset: &PasswordReset) -> anyhow::Result<Message> {
        let (site, link) = (&self.site_name, reset_link(&self.origin, reset));
        let (subject, opening, closing) = match purpose {
            Purpose::Invitation => (
                format!("Your invitation to {site}"),
                format!("You have been invited to {site}. Choose a password to get started:"),
                "The link works once and expires in a week.",
            ),
            Purpose::Reset => (
                format!("Reset your password for {site}"),
                format!("Choose a new password for your account at {site}:"),
                "The link works once and expires in a day.\nIf you did not ask for it, ignore this message.",
            ),
        };
        let id = format!("<{}@{}>", uuid::Uuid::new_v4(), self.from.email.domain());
        let head =
            Message::builder().message_id(Some(id)).from(self.from.clone()).to(Mailbox::new(None, to.email.parse()?));
        Ok(head.subject(subject).singlepart(SinglePart::plain(format!("{opening}\n\n{link}\n\n{closing}\n")))?)
    }
}
