//! A stream's SRT passphrase. It is sealed in PostgreSQL, and edges ask for it during each handshake.

use super::Streams;
use crate::{
    error::ApiError,
    store::pg::{
        audit::{self, Actor},
        sealed, srt_passphrases as store,
    },
};
use cluster::Invalid;
use proto::{StreamId, internal::PassphraseAnswer, wire::srt::is_valid_passphrase};
use serde_json::json;
use uuid::Uuid;

/// Characters of a generated passphrase.
const GENERATED_LEN: usize = 32;

impl Streams {
    /// Sets the given passphrase or a random one, and returns it. Open connections are not affected.
    pub async fn set_srt_passphrase(
        &self,
        stream: &StreamId,
        given: Option<&str>,
        by: &Actor,
    ) -> Result<String, ApiError> {
        let passphrase = given.map_or_else(|| kit::random::letters(GENERATED_LEN), |text| text.trim().to_owned());
        if !is_valid_passphrase(&passphrase) {
            return Err(Invalid {
                field: "passphrase",
                rule: "must have 10 to 79 printable ASCII characters without spaces",
            }
            .into());
        }
        let id = Uuid::new_v4();
        let sealed = self.secrets.sealer.seal(&sealed::SRT_PASSPHRASE.purpose(id), passphrase.as_bytes());
        let (transaction, _) = self.lock(stream, by).await?;
        store::set(&transaction, stream, id, &sealed.map_err(ApiError::internal)?).await?;
        audit::commit(transaction, by, "stream.set_srt_passphrase", ("stream", stream), json!({})).await?;
        self.cache.credentials_changed(stream).await;
        Ok(passphrase)
    }

    pub async fn remove_srt_passphrase(&self, stream: &StreamId, by: &Actor) -> Result<(), ApiError> {
        let (transaction, _) = self.lock(stream, by).await?;
        store::delete(&transaction, stream).await?;
        audit::commit(transaction, by, "stream.remove_srt_passphrase", ("stream", stream), json!({})).await?;
        self.cache.credentials_changed(stream).await;
        Ok(())
    }

    pub async fn srt_passphrase(&self, stream: &StreamId) -> Result<Option<PassphraseAnswer>, ApiError> {
        let Some((id, sealed)) = store::get(&self.pg, stream).await? else { return Ok(None) };
        let opened =
            self.secrets.sealer.open(&sealed::SRT_PASSPHRASE.purpose(id), &sealed).map_err(ApiError::internal)?;
        let passphrase = String::from_utf8(opened.plain).map_err(ApiError::internal)?;
        Ok(Some(PassphraseAnswer { id, passphrase }))
    }
}
