//! Invitations and password reset links. `origin` is that of the web UI.

use super::Accounts;
use crate::{
    domain::{
        account::{Email, INVITATION_TTL, LOCAL_ADMIN_EMAIL, RESET_TTL, ResetCode, display_name},
        people::{Person, Row},
    },
    error::ApiError,
    mail::{Purpose, reset_link},
    outbox::{Dispatch, Outcome},
    password::Hasher,
    store::pg::{
        Db, Transaction,
        audit::{self, Actor},
        resets, users,
    },
};
use proto::{
    UserId,
    api::{CreateUser, InviteOutcome, InvitedRow, NewUser, PasswordReset, User, UserImport, UserRole},
};
use serde_json::json;
use std::{collections::HashSet, net::IpAddr, sync::Arc};
use time::OffsetDateTime;

impl Accounts {
    /// Creates an account for someone else, with a link that sets its first password.
    pub async fn create(&self, body: &CreateUser, origin: &str, by: &Actor) -> Result<NewUser, ApiError> {
        let email = Email::parse(&body.email)?;
        let person = Person { name: display_name(body.display_name.as_deref(), &email)?, email };
        let transaction = self.pg.begin().await?;
        let user = insert(&transaction, &person, body.role.unwrap_or(UserRole::User), body.watch_only, by).await?;
        let mut user = user.ok_or(ApiError::EmailTaken)?;
        let reset = self.commit_link(transaction, Purpose::Invitation, &user, origin).await?;
        if let Some(invitation) = &mut user.invitation {
            invitation.expires_at = Some(reset.expires_at);
            invitation.mail_queued = reset.mail_queued;
        }
        Ok(NewUser { user, reset })
    }

    /// Replaces the link of an invitation that has not been accepted.
    pub async fn invite_again(&self, id: UserId, origin: &str, by: &Actor) -> Result<PasswordReset, ApiError> {
        let transaction = self.pg.begin().await?;
        users::get(&transaction, id).await?.ok_or(ApiError::UserNotFound)?;
        let user = users::lock_enabled(&transaction, id).await?.filter(|user| user.invitation.is_some());
        let user = user.ok_or(ApiError::NotInvited)?;
        audit::log(&transaction, by, "user.invite", ("user", id), json!({})).await?;
        self.commit_link(transaction, Purpose::Invitation, &user, origin).await
    }

    /// Creates a reset link, which invalidates the account's previous ones.
    pub async fn make_reset_code(&self, id: UserId, origin: &str, by: &Actor) -> Result<PasswordReset, ApiError> {
        let transaction = self.pg.begin().await?;
        let user = users::get(&transaction, id).await?.ok_or(ApiError::UserNotFound)?;
        audit::log(&transaction, by, "user.reset_code", ("user", id), json!({})).await?;
        self.commit_link(transaction, Purpose::Reset, &user, origin).await
    }

    /// Commits with a new link, and waits for the first attempt to mail it.
    async fn commit_link(
        &self,
        transaction: Transaction,
        purpose: Purpose,
        to: &User,
        origin: &str,
    ) -> Result<PasswordReset, ApiError> {
        let (code, expires_at) = put_code(&transaction, to.id, purpose).await?;
        let mut outcome = None;
        if let Some(outbox) = self.outbox.as_ref().filter(|_| to.email != LOCAL_ADMIN_EMAIL) {
            let message = outbox.queue(&transaction, purpose, to, &code, Dispatch::Caller).await?;
            transaction.commit().await?;
            outcome = Some(Arc::clone(outbox).send_now(message).await);
        } else {
            transaction.commit().await?;
        }
        Ok(PasswordReset {
            code: code.expose(),
            url: Some(reset_link(origin, &code.expose())),
            mailed: outcome.map(|outcome| outcome == Outcome::Sent),
            mail_queued: outcome == Some(Outcome::Queued),
            expires_at,
        })
    }

    /// Mails a link for a forgotten password. SSO accounts get none, because a password would outlast their access at the provider.
    pub async fn request_reset_code(&self, email: &Email, ip: IpAddr) -> Result<(), ApiError> {
        let outbox = self.outbox.as_ref().ok_or(ApiError::RouteNotFound)?;
        let Some((found, _)) = users::by_email(&self.pg, email).await? else { return Ok(()) };
        let transaction = self.pg.begin().await?;
        let Some(user) = users::lock_enabled(&transaction, found.id).await?.filter(|user| !user.sso) else {
            return Ok(());
        };
        let code = ResetCode::from_bytes(kit::random::bytes());
        resets::put_requested(&transaction, user.id, &code, crate::clock::now() + RESET_TTL).await?;
        outbox.queue(&transaction, Purpose::Reset, &user, &code, Dispatch::Job).await?;
        Ok(audit::commit(transaction, None, "user.reset_code", ("user", user.id), json!({ "requested_from": ip }))
            .await?)
    }

    /// What [`Self::import`] would do.
    pub async fn plan_import(&self, list: &[Row]) -> Result<UserImport, ApiError> {
        let emails = list.iter().flat_map(|row| &row.person).map(|person| person.email.as_str()).collect();
        let mut taken: HashSet<_> =
            users::existing(&self.pg, emails).await?.iter().map(|email| email.to_lowercase()).collect();
        let rows = list.iter().map(|row| {
            let is_new = row.person.as_ref().is_ok_and(|person| taken.insert(person.email.folded()));
            report(row, if is_new { InviteOutcome::New } else { InviteOutcome::Exists })
        });
        Ok(UserImport { rows: rows.collect(), mail_queued: false })
    }

    /// Invites everyone on a list who has no account, or nobody if a row is invalid.
    pub async fn import(
        &self,
        list: &[Row],
        watch_only: bool,
        origin: &str,
        by: &Actor,
    ) -> Result<UserImport, ApiError> {
        let people = list.iter().map(|Row { line, person }| {
            person.as_ref().map_err(|why| ApiError::bad_request(format!("nobody was invited; line {line}: {why}")))
        });
        let people = people.collect::<Result<Vec<_>, _>>()?;
        let transaction = self.pg.begin().await?;
        let mut import = UserImport::default();
        for (row, person) in list.iter().zip(people) {
            let Some(user) = insert(&transaction, person, UserRole::User, watch_only, by).await? else {
                import.rows.push(report(row, InviteOutcome::Exists));
                continue;
            };
            let (code, _) = put_code(&transaction, user.id, Purpose::Invitation).await?;
            if let Some(outbox) = &self.outbox {
                outbox.queue(&transaction, Purpose::Invitation, &user, &code, Dispatch::Job).await?;
                import.mail_queued = true;
            }
            import
                .rows
                .push(InvitedRow { url: Some(reset_link(origin, &code.expose())), ..report(row, InviteOutcome::New) });
        }
        transaction.commit().await?;
        Ok(import)
    }
}

/// Creates an invited account. `None` if the email is taken.
async fn insert(
    db: &impl Db,
    person: &Person,
    role: UserRole,
    watch_only: bool,
    by: &Actor,
) -> Result<Option<User>, ApiError> {
    let id = UserId::from_bytes(kit::random::bytes());
    if users::insert(db, id, &person.email, &person.name, role, &Hasher::unusable()).await?.is_none() {
        return Ok(None);
    }
    users::mark_invited(db, id).await?;
    audit::log(db, by, "user.create", ("user", id), json!({ "role": role })).await?;
    Ok(Some(users::provision(db, id, watch_only).await?))
}

/// Returns a new code, and when it expires.
async fn put_code(db: &impl Db, of: UserId, purpose: Purpose) -> Result<(ResetCode, OffsetDateTime), ApiError> {
    let code = ResetCode::from_bytes(kit::random::bytes());
    let expires_at = crate::clock::now() + if purpose == Purpose::Invitation { INVITATION_TTL } else { RESET_TTL };
    if resets::put(db, of, &code, expires_at).await? { Ok((code, expires_at)) } else { Err(ApiError::UserNotFound) }
}

/// `outcome` applies if the row is valid.
fn report(row: &Row, outcome: InviteOutcome) -> InvitedRow {
    let person = row.person.as_ref();
    InvitedRow {
        line: row.line,
        email: person.map(|person| person.email.as_str().to_owned()).unwrap_or_default(),
        display_name: person.map(|person| person.name.clone()).unwrap_or_default(),
        outcome: match person {
            Ok(_) => outcome,
            Err(_) => InviteOutcome::Invalid,
        },
        error: person.err().map(ToString::to_string),
        url: None,
    }
}
