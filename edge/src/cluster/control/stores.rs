//! Asks control-api what Redis cannot tell, and reports what Redis refuses.

use super::{Control, ControlError, LOOKUP_MAX, LOOKUP_TRY_MAX, ask, found};
use proto::{
    StreamId, TokenId,
    internal::{PassphraseAnswer, RefusalsReport, VerifyTokenRequest},
};
use std::collections::BTreeSet;

impl Control {
    /// Whether a reusable token is neither revoked nor expired.
    pub(crate) async fn is_token_valid(&self, stream: &StreamId, jti: TokenId) -> Result<bool, ControlError> {
        let request = VerifyTokenRequest { stream: stream.clone(), jti };
        match self.tell("/internal/v1/keys:verify", &request, LOOKUP_MAX).await {
            Ok(()) => Ok(true),
            Err(ControlError::NotFound) => Ok(false),
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn srt_passphrase(&self, stream: &StreamId) -> Result<Option<PassphraseAnswer>, ControlError> {
        found(self.get(&format!("/internal/v1/streams/{stream}/srt-passphrase")).await)
    }

    /// Tells every control-api, because they cannot share it through a store that refuses. One that does not respond gets the next report.
    pub(crate) async fn report_refusals(&self, report: &RefusalsReport) {
        let Some(secrets) = self.replica.secrets() else { return };
        let bearer = proto::internal::bearer(&secrets.keyring.current, &self.edge, kit::clock::unix());
        let origins: BTreeSet<_> = self.fixed.iter().cloned().chain(self.replica.controls()).collect();
        let requests = origins.into_iter().map(|mut url| {
            url.set_path("/internal/v1/health");
            let request = self.http.post(url).bearer_auth(&bearer).timeout(LOOKUP_TRY_MAX + self.margin);
            ask::<serde_json::Value>(request.json(report))
        });
        futures_util::future::join_all(requests).await;
    }
}
