//! Applies [the access rule](proto::access::decide) to a change of a stream.

use crate::{
    error::ApiError,
    store::pg::{
        Db,
        audit::Actor,
        streams::{self, StreamRow},
    },
};
use proto::{
    StreamId,
    access::{Account, Action, Who},
};

/// Locks a stream until the transaction ends, and then checks that the actor may perform `action` on it. Also returns
/// the actor's [`Account`].
///
/// The lock serializes changes to a stream, so a manager who was removed while their request was in flight is refused.
pub async fn authorize(
    db: &impl Db,
    id: &StreamId,
    by: &Actor,
    action: Action,
) -> Result<(StreamRow, Account), ApiError> {
    let (stream, account) = streams::lock(db, id, by.user).await?.ok_or(ApiError::StreamNotFound)?;
    stream.decide(Who::signed_in(&account), action)?;
    Ok((stream, account))
}
