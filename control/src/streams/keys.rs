//! Stream keys: the main key, which can be rotated, and named keys.

use super::Streams;
use crate::{
    domain::stream::{KEYS_PER_STREAM_MAX, key_name, key_overlap},
    error::ApiError,
    store::pg::{
        audit::{self, Actor},
        stream_keys::{self, Retired, Which},
    },
};
use cluster::claims::SessionSelector;
use proto::{
    StreamId,
    api::{CreateKey, NewKey, RotatedKey},
    internal::Credential,
    session::EndReason,
    stream_key::StreamKey,
};
use serde_json::json;
use time::OffsetDateTime;
use uuid::Uuid;

impl Streams {
    pub(super) fn generate_key(&self, stream: &StreamId) -> Result<StreamKey, ApiError> {
        Ok(StreamKey::make(stream, kit::random::bytes(), &self.secrets.get()?.stream_key_check()))
    }

    /// Creates a named key.
    pub async fn create_key(&self, id: &StreamId, body: &CreateKey, by: &Actor) -> Result<NewKey, ApiError> {
        let name = key_name(&body.name)?;
        let key = self.generate_key(id)?;
        let (transaction, _) = self.lock(id, by).await?;
        if stream_keys::count_named(&transaction, id).await? >= KEYS_PER_STREAM_MAX {
            return Err(ApiError::TooManyKeys { limit: KEYS_PER_STREAM_MAX });
        }
        let info = stream_keys::insert(&transaction, id, &key.hash(), Some(&name), Some(by.user)).await?;
        let detail = json!({ "key": info.id, "name": name });
        audit::commit(transaction, by, "stream.create_key", ("stream", id), detail).await?;
        self.cache.credentials_changed(id).await;
        Ok(NewKey { stream_key: key.expose().to_owned(), info })
    }

    /// Revokes a key, and disconnects its publishers.
    pub async fn revoke_key(&self, id: &StreamId, key: Uuid, by: &Actor) -> Result<(), ApiError> {
        let (transaction, _) = self.lock(id, by).await?;
        let retired = stream_keys::retire(&transaction, id, Which::One(key), 0).await?;
        if retired.is_empty() {
            return Err(ApiError::KeyNotFound);
        }
        audit::commit(transaction, by, "stream.revoke_key", ("stream", id), json!({ "key": key })).await?;
        self.announce_revoked_keys(id, &retired).await
    }

    /// Gives a stream a new main key. The old one stays valid for the overlap. Without one, the encoders of all replaced keys are disconnected.
    pub async fn rotate_key(&self, id: &StreamId, overlap_seconds: u32, by: &Actor) -> Result<RotatedKey, ApiError> {
        let overlap_seconds = key_overlap(overlap_seconds)?;
        let key = self.generate_key(id)?;
        let (transaction, _) = self.lock(id, by).await?;
        let retired = stream_keys::retire(&transaction, id, Which::Main, overlap_seconds).await?;
        stream_keys::insert(&transaction, id, &key.hash(), None, Some(by.user)).await?;
        let detail = json!({ "overlap_seconds": overlap_seconds });
        audit::commit(transaction, by, "stream.rotate_key", ("stream", id), detail).await?;
        if overlap_seconds == 0 {
            self.announce_revoked_keys(id, &retired).await?;
        } else {
            self.cache.credentials_changed(id).await;
        }
        let until = retired.iter().map(|key| key.until).max().unwrap_or_else(OffsetDateTime::now_utc);
        Ok(RotatedKey { stream_key: key.expose().to_owned(), previous_valid_until: until })
    }

    /// Invalidates keys at once, and ends the sessions that they admitted.
    pub(super) async fn announce_revoked_keys(&self, id: &StreamId, retired: &[Retired]) -> Result<(), ApiError> {
        let hashes: Vec<String> = retired.iter().map(|key| key.hash.clone()).collect();
        self.cache.keys_revoked(id, &hashes).await;
        for hash in hashes {
            let admitted = SessionSelector::Credential(id.clone(), Credential::StreamKey { hash });
            self.claims.end_sessions(&admitted, EndReason::Revoked).await?;
        }
        Ok(())
    }
}
