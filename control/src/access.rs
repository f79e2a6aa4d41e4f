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

/// Locks a stream until the transaction ends, and checks the actor's right then. Also returns the actor's facts.
///
/// Changes of one stream take turns, so a manager who was removed while their request was arriving makes none.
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
