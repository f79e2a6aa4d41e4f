//! Composes messages, as plain text. [`crate::outbox`] queues them.

pub mod smtp;

use crate::domain::notice::Notice;
use lettre::{
    Address, Message,
    message::{Attachment, Mailbox, MessageBuilder, MultiPart, SinglePart, header::ContentType},
    transport::smtp::extension::ClientId,
};
use smtp::{CONNECT_TIMEOUT, Connection, MailError, Server};
use std::time::Duration;
use url::{Host, Url};
use uuid::Uuid;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Invitation,
    Reset,
}

#[derive(Clone)]
pub struct Mailer {
    pub(crate) server: Server,
    pub(crate) from: Mailbox,
    /// Our name in EHLO.
    greeting: ClientId,
    pub(crate) site_name: String,
    pub(crate) origin: String,
}

proto::debug_fields!(Mailer { origin });

/// The code is in the fragment, which browsers send to no server.
pub fn reset_link(origin: &str, code: &str) -> String {
    format!("{origin}/reset#{code}")
}

/// Few servers take an international domain unless it is in Punycode.
pub(crate) fn address(text: &str) -> Option<Address> {
    let (user, domain) = text.trim().rsplit_once('@')?;
    if domain.is_ascii() {
        Address::new(user, domain).ok()
    } else {
        Address::new(user, Host::parse(domain).ok()?.to_string()).ok()
    }
}

impl Mailer {
    pub(crate) fn new(server: Server, from: Mailbox, site_name: &str, site_url: &Url) -> Self {
        // Servers demand a fully qualified name or an address literal (RFC 5321 section 4.1.4).
        let greeting = match site_url.host() {
            Some(Host::Domain(name)) if name.contains('.') => ClientId::Domain(name.trim_end_matches('.').to_owned()),
            Some(Host::Ipv4(address)) => ClientId::Ipv4(address),
            Some(Host::Ipv6(address)) => ClientId::Ipv6(address),
            Some(Host::Domain(_)) | None => ClientId::Domain(from.email.domain().to_owned()),
        };
        Self {
            server,
            from,
            greeting,
            site_name: site_name.to_owned(),
            origin: site_url.origin().ascii_serialization(),
        }
    }

    /// Connects and logs in.
    pub(crate) async fn connect(&self, limit: Duration) -> Result<Connection, MailError> {
        Box::pin(self.server.connect(&self.greeting, limit)).await
    }

    /// Bypasses the queue, because the administrator wants to see the failure.
    pub async fn send_test(&self, to: &str) -> Result<(), MailError> {
        let text = format!("An administrator of {} sent this message to check that mail arrives.\n", self.origin);
        let message = self.message(Uuid::new_v4(), to, format!("Test message from {}", self.site_name), text)?;
        let mut connection = self.connect(CONNECT_TIMEOUT).await?;
        connection.send(&message).await?;
        connection.close().await;
        Ok(())
    }

    /// The account's name is left out: with open registration, it is untrusted text sent to an unverified address.
    pub(crate) fn compose(&self, id: Uuid, purpose: Purpose, to: &str, code: &str) -> Result<Message, MailError> {
        let site = &self.site_name;
        let link = reset_link(&self.origin, code);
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
        self.message(id, to, subject, format!("{opening}\n\n{link}\n\n{closing}\n"))
    }

    pub(crate) fn compose_notice(&self, id: Uuid, to: &str, notice: &Notice) -> Result<Message, MailError> {
        let Some(calendar) = &notice.calendar else {
            return self.message(id, to, notice.subject.clone(), notice.body.clone());
        };
        let kind = ContentType::parse("text/calendar; charset=utf-8").map_err(MailError::permanent)?;
        let file = Attachment::new("event.ics".to_owned()).body(calendar.clone(), kind);
        let parts = MultiPart::mixed().singlepart(SinglePart::plain(notice.body.clone())).singlepart(file);
        self.head(id, to)?.subject(notice.subject.clone()).multipart(parts).map_err(MailError::permanent)
    }

    fn message(&self, id: Uuid, to: &str, subject: String, text: String) -> Result<Message, MailError> {
        self.head(id, to)?.subject(subject).singlepart(SinglePart::plain(text)).map_err(MailError::permanent)
    }

    /// Every attempt has the same `id`, so that a mailbox can drop a duplicate.
    fn head(&self, id: Uuid, to: &str) -> Result<MessageBuilder, MailError> {
        let to = address(to).ok_or_else(|| MailError::permanent("the recipient is not a valid mail address"))?;
        let id = format!("<{id}@{}>", self.from.email.domain());
        Ok(Message::builder().message_id(Some(id)).from(self.from.clone()).to(Mailbox::new(None, to)))
    }
}
