//! What an edge may serve of a recording, in one statement.

use crate::store::pg::{
    Db, Row, StoreResult,
    access::{self, Subject, account_columns, recording_columns, token_columns},
    column,
};
use proto::{
    TokenId,
    access::{Action, Deny, Interval, Relation, Who},
    internal::{RecordingAccess, RecordingAccessRequest},
};

const RECORDING: &str = concat!(
    recording_columns!(),
    ", r.captions_revision, (SELECT disabled_at IS NOT NULL FROM users WHERE id = s.owner_id) AS is_suspended,
    greatest(extract(epoch FROM coalesce(r.stopped_at, now()) - r.started_at), 0)::int8 AS duration_seconds"
);

// Each of these gives the `kind` of the credential `$3`, its issuer, and whether it is revoked.
const TOKEN: &str =
    concat!("SELECT ", token_columns!(), ", made_by, revoked_at IS NOT NULL AS is_revoked FROM tokens t WHERE id = $3");
/// A download has no issuer once its sign-in or API key has ended.
const DOWNLOAD: &str = "SELECT 'download', coalesce(
        (SELECT user_id FROM refresh_families WHERE id = coalesce(requested_with, credential) AND revoked_at IS NULL),
        (SELECT user_id FROM api_keys WHERE id = coalesce(requested_with, credential))),
    (credential <> requested_with AND $1 <> ALL (streams)) IS TRUE FROM downloads WHERE token = $3";
const CLIP: &str =
    "SELECT 'clip' AS kind, made_by, false AS is_revoked, starts_at, ends_at, expires_at FROM clips WHERE id = $3";

/// Where the token's id is stored, if anywhere. Leaving out the other tables saves the time to plan them.
fn lookup(token: TokenId) -> Option<String> {
    if token.is_foreign() {
        None
    } else if token.is_clip() {
        Some(CLIP.to_owned())
    } else if token.is_guest() || token.is_preview() {
        Some(TOKEN.to_owned())
    } else {
        Some(format!("{TOKEN} UNION ALL {DOWNLOAD}"))
    }
}

pub async fn access(db: &impl Db, request: &RecordingAccessRequest) -> StoreResult<RecordingAccess> {
    let RecordingAccessRequest { stream, recording, token } = request;
    let from = "FROM recordings r JOIN streams s ON s.id = r.stream_id";
    let condition = "WHERE r.stream_id = $1 AND r.id = $2 AND r.deleted_at IS NULL";
    let found = match token.and_then(|token| Some((token, lookup(token)?))) {
        Some((token, lookup)) => {
            let sql = format!(
                "SELECT {RECORDING}, c.*, {} {from} LEFT JOIN ({lookup}) c ON true LEFT JOIN users a ON a.id = c.made_by {condition}",
                account_columns!()
            );
            db.run(&sql, &[stream, recording, &token]).await?.first(|row| answer(row, holder(row, token)?))?
        }
        None => {
            let sql = format!("SELECT {RECORDING} {from} {condition}");
            db.run(&sql, &[stream, recording]).await?.first(|row| answer(row, Some(Who::holding(*token))))?
        }
    };
    Ok(found.unwrap_or_default())
}

/// `None` if the credential was revoked.
fn holder(row: &Row, token: TokenId) -> StoreResult<Option<Who>> {
    let Some(credential) = access::credential(row, token)? else {
        // Revoking a clip link deletes it. Any other id belongs to a token that the edge has checked, and whose row has been pruned.
        return Ok((!token.is_clip()).then(|| Who::holding(Some(token))));
    };
    let is_revoked: bool = column(row, "is_revoked")?;
    let who = Who { credential, issuer: access::account(row)?.issuer() };
    Ok((!is_revoked).then_some(who))
}

fn answer(row: &Row, who: Option<Who>) -> StoreResult<RecordingAccess> {
    let mut subject = Subject::read(row)?;
    subject.periods.is_suspended = column(row, "is_suspended")?;
    let mut decision = who.ok_or(Deny::Withdrawn).and_then(|who| subject.decide(who, Action::Play));
    let mut access = RecordingAccess { exists: true, ..RecordingAccess::default() };
    if decision == Err(Deny::Private) && who == Some(Who::PUBLIC) {
        // An edge without authentication takes every caller for the holder of a play token.
        access.private = true;
        decision = subject.decide(Who::with(Relation::Token), Action::Play);
    }
    match decision {
        Ok(allow) => {
            access.trim = allow.trim;
            access.interval = (allow.interval != Interval::ALL).then_some(allow.interval);
            access.duration_seconds = column(row, "duration_seconds")?;
            access.captions_revision = column(row, "captions_revision")?;
        }
        Err(Deny::Withdrawn) if !subject.periods.is_suspended => access.token_revoked = true,
        Err(_) => access.exists = false,
    }
    Ok(access)
}
