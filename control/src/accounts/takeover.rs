//! Hands an account to the verified owner of its email. Registration verifies no email, so the previous holder may be someone else.

use crate::store::pg::{
    Db, StoreResult, api_keys, clips, outputs, people,
    refresh::{self, Ended},
    resets, streams, tokens, webhooks,
};
use proto::{StreamId, UserId, api::Token};

/// Revokes everything that opens the account, except its password.
pub async fn revoke_credentials(db: &impl Db, user: UserId) -> StoreResult<()> {
    resets::forget(db, user).await?;
    refresh::end_all(db, user, None, Ended::Password).await?;
    api_keys::delete_all(db, user).await
}

/// Disables restreams, deletes webhooks, and revokes tokens, share links and clip links. The caller announces the returned tokens after committing.
pub async fn revoke_sharing(db: &impl Db, user: UserId) -> StoreResult<Vec<(StreamId, Token)>> {
    webhooks::delete_all(db, user).await?;
    clips::revoke_all(db, None, Some(user)).await?;
    let mut revoked = tokens::revoke_own(db, user).await?;
    for stream in people::lock_managed(db, user).await? {
        people::disable_outputs(db, &stream, user).await?;
        revoked.extend(tokens::revoke_issued(db, &stream, user, tokens::Links::Revoke).await?);
    }
    for stream in streams::of_owner(db, user).await? {
        outputs::disable_all(db, &stream.id).await?;
        clips::revoke_all(db, Some(&stream.id), None).await?;
        revoked.extend(tokens::revoke_all(db, &stream.id).await?.into_iter().map(|token| (stream.id.clone(), token)));
    }
    Ok(revoked)
}
