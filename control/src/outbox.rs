//! The mail queue. Invitations and reset links are queued in the transaction that creates them.
//!
//! Every control-api with `SMTP_URL` sends them, along with queued notices.

use crate::{
    domain::account::ResetCode,
    error::ApiError,
    mail::{
        Mailer, Purpose,
        smtp::{BRIEF_CONNECT_TIMEOUT, CONNECT_TIMEOUT, Connection, MailError},
    },
    secrets::SharedSecrets,
    store::pg::{
        Db, Pg, StoreResult,
        mail::{self as store, Delay, Queued},
        sealed::MAIL,
    },
};
use proto::api::User;
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;
use uuid::Uuid;

/// Below the request timeout, so that the administrator gets the link even if the mail server hangs.
const WAITING_TIMEOUT: Duration = Duration::from_secs(7);
/// Servers limit both logins and the messages of one connection.
const MESSAGES_PER_CONNECTION: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Sent,
    Queued,
    Refused,
}

/// Who makes the first attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dispatch {
    Job,
    /// With [`Outbox::send_now`], after committing.
    Caller,
}

#[derive(Debug)]
pub struct Outbox {
    pub(crate) pg: Pg,
    pub(crate) secrets: Arc<SharedSecrets>,
    pub(crate) mailer: Mailer,
}

impl Outbox {
    pub async fn queue(
        &self,
        db: &impl Db,
        purpose: Purpose,
        to: &User,
        code: &ResetCode,
        dispatch: Dispatch,
    ) -> Result<Queued, ApiError> {
        let id = Uuid::new_v4();
        let sealed =
            self.secrets.sealer.seal(&MAIL.purpose(id), code.expose().as_bytes()).map_err(ApiError::internal)?;
        let invitation = purpose == Purpose::Invitation;
        let message =
            Queued { id, user_id: Some(to.id), email: to.email.clone(), invitation, code: Some(sealed), notice: None };
        store::insert(db, &message, &code.hash(), dispatch == Dispatch::Caller).await?;
        Ok(message)
    }

    /// A slow attempt continues in the background. Cutting it off could deliver the message twice.
    pub async fn send_now(self: Arc<Self>, message: Queued) -> Outcome {
        let attempt = tokio::spawn(async move {
            let mut connection = None;
            let outcome = self.attempt(&message, &mut connection, BRIEF_CONNECT_TIMEOUT).await;
            if let Some(connection) = connection {
                connection.close().await;
            }
            outcome.inspect_err(|error| tracing::warn!(%error, "cannot store a mail's result; it will be sent again"))
        });
        if let Ok(Ok(Ok(outcome))) = timeout(WAITING_TIMEOUT, attempt).await { outcome } else { Outcome::Queued }
    }

    /// Sends a batch of due messages.
    pub async fn send_due(&self) -> StoreResult<()> {
        let mut connection = None;
        for _ in 0..MESSAGES_PER_CONNECTION {
            let Some(message) = store::take(&self.pg).await? else { break };
            self.attempt(&message, &mut connection, CONNECT_TIMEOUT).await?;
        }
        if let Some(connection) = connection {
            connection.close().await;
        }
        Ok(())
    }

    /// Leaves a connection in `idle` if it can take another message.
    async fn attempt(
        &self,
        message: &Queued,
        idle: &mut Option<Box<Connection>>,
        limit: Duration,
    ) -> StoreResult<Outcome> {
        let connected = match idle.take() {
            Some(connection) => Ok(connection),
            None => self.mailer.connect(limit).await.map(Box::new),
        };
        let mut connection = match connected {
            Ok(connection) => connection,
            Err(error) => {
                return self
                    .postpone(message, &error, if error.is_permanent { Delay::AllForLong } else { Delay::All })
                    .await;
            }
        };
        match self.send(message, &mut connection).await {
            Ok(()) => {
                *idle = Some(connection);
                store::delete(&self.pg, message.id).await.map(|()| Outcome::Sent)
            }
            Err(error) if error.is_permanent => {
                // The recipient of a notice may have no account.
                let recipient = message.notice.is_some().then_some(message.email.as_str());
                tracing::error!(%error, user = message.user_id.map(tracing::field::display), recipient, "cannot send mail");
                store::give_up(&self.pg, message.id, &error.reason).await.map(|()| Outcome::Refused)
            }
            Err(error) => self.postpone(message, &error, Delay::Message).await,
        }
    }

    async fn send(&self, message: &Queued, connection: &mut Connection) -> Result<(), MailError> {
        if let Some(notice) = &message.notice {
            return connection.send(&self.mailer.compose_notice(message.id, &message.email, notice)?).await;
        }
        let sealed = message.code.as_ref().ok_or_else(|| MailError::permanent("the message has no content"))?;
        // While `JWT_SECRET` is rotated, another control-api may be able to open it.
        let opened = self.secrets.sealer.open(&MAIL.purpose(message.id), sealed).map_err(MailError::temporary)?;
        let code = String::from_utf8(opened.plain).map_err(MailError::permanent)?;
        let purpose = if message.invitation { Purpose::Invitation } else { Purpose::Reset };
        let sent = connection.send(&self.mailer.compose(message.id, purpose, &message.email, &code)?).await;
        // A spam filter may quote the link that it dislikes.
        sent.map_err(|error| MailError { reason: error.reason.replace(&code, "…"), ..error })
    }

    async fn postpone(&self, message: &Queued, error: &MailError, delay: Delay) -> StoreResult<Outcome> {
        tracing::warn!(%error, user = message.user_id.map(tracing::field::display), "cannot send mail yet; it stays queued");
        store::postpone(&self.pg, message.id, &error.reason, delay).await.map(|()| Outcome::Queued)
    }
}
