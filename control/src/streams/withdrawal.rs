//! Ends the credentials that an account made for a stream, once it may no longer give them. [`Who::is_withdrawn`] says which.

use super::Streams;
use crate::{
    domain::stream::Facts,
    error::ApiError,
    store::pg::{
        Db, access, clips, downloads, people, sources,
        stream_keys::{self, Retired, Which},
        streams,
        tokens::{self, Revoked},
    },
    tokens::announce_revoked,
};
use proto::{
    StreamId, UserId,
    access::{ClipGrant, CredentialKind, Interval, Issuer, Who},
};

const ANY_CLIP: CredentialKind = CredentialKind::Clip(ClipGrant { interval: Interval::ALL, expires_ms: u64::MAX });

/// Credentials that were revoked in a transaction. Pass them to [`Streams::disconnect`] after committing it.
#[derive(Debug, Default)]
#[must_use]
pub struct Withdrawn {
    tokens: Revoked,
    keys: Vec<(StreamId, Vec<Retired>)>,
    /// Edges must ask again who may play their recordings.
    streams: Vec<Facts>,
}

impl Streams {
    /// Withdraws the credentials that an account may no longer give for other owners' streams. Its own streams are
    /// suspended with it instead.
    ///
    /// Call it after a change of the account, in the same transaction.
    pub async fn withdraw_all(&self, db: &impl Db, user: UserId, withdrawn: &mut Withdrawn) -> Result<(), ApiError> {
        for stream in people::lock_touched(db, user).await? {
            let issuer = access::account_of(db, &stream, user).await?.issuer();
            self.withdraw(db, &stream, user, issuer, withdrawn).await?;
        }
        Ok(())
    }

    /// The stream must be locked.
    pub(super) async fn withdraw(
        &self,
        db: &impl Db,
        stream: &StreamId,
        user: UserId,
        issuer: Issuer,
        withdrawn: &mut Withdrawn,
    ) -> Result<(), ApiError> {
        let ends = |credential| Who { credential, issuer }.is_withdrawn();
        if ends(CredentialKind::Restream) {
            people::disable_outputs(db, stream, user).await?;
        }
        if ends(CredentialKind::Consent) {
            sources::end_consent(db, stream, user).await?;
        }
        if ends(CredentialKind::Download) {
            downloads::revoke(db, stream, user).await?;
        }
        if ends(ANY_CLIP) {
            clips::revoke_all(db, Some(stream), Some(user)).await?;
            withdrawn.streams.extend(streams::facts_of(db, std::slice::from_ref(stream)).await?);
        }
        if ends(CredentialKind::Token) {
            let links = if ends(CredentialKind::Link) { tokens::Links::Revoke } else { tokens::Links::Keep };
            withdrawn.tokens.extend(tokens::revoke_issued(db, stream, user, links).await?);
        }
        withdrawn.tokens.extend(tokens::revoke_lapsed(db, Some(stream), Some(user)).await?);
        if ends(CredentialKind::StreamKey) {
            let keys = stream_keys::retire(db, stream, Which::MadeBy(user), 0).await?;
            if !stream_keys::has_main(db, stream).await? {
                // Nobody knows this key. Rotating it gives a usable one.
                stream_keys::insert(db, stream, &self.generate_key(stream)?.hash(), None, None).await?;
            }
            withdrawn.keys.push((stream.clone(), keys));
        }
        Ok(())
    }

    pub async fn disconnect(&self, withdrawn: Withdrawn) -> Result<(), ApiError> {
        for stream in &withdrawn.streams {
            self.cache.recording_changed(stream).await;
        }
        announce_revoked(&self.cache, &self.claims, withdrawn.tokens).await?;
        for (stream, keys) in withdrawn.keys {
            self.announce_revoked_keys(&stream, &keys).await?;
        }
        Ok(())
    }
}
