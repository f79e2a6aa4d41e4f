//! The credentials that `keystone login` saves: one file per profile, readable only by its owner.

use super::client::ClientError;
use proto::api::AccessToken;
use reqwest::StatusCode;
use serde::{Deserialize, Serialize};
use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
};
use supervisor::{
    api::{Api, ApiError},
    data::write_private,
};

/// The profile that is used when none is named.
pub(crate) const DEFAULT: &str = "default";
/// An access token that expires within this many seconds is renewed first.
const RENEW_MARGIN_SECONDS: u64 = 30;

/// What is known about the access token in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TokenStatus {
    Untried,
    /// control-api has refused it, so it must be replaced even if it has not expired.
    Refused,
}

/// A sign-in to a cluster.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Profile {
    /// Base of control-api's REST interface, before `/v1`.
    pub(crate) api: String,
    pub(crate) email: String,
    refresh_token: String,
    access_token: String,
    /// Unix seconds.
    expires_at: u64,
    #[serde(skip)]
    file: PathBuf,
}

proto::debug_fields!(Profile { api, email });

/// Where a profile is kept. Its name is part of a path.
pub(crate) fn file(folder: &Path, name: &str) -> Result<PathBuf, ClientError> {
    let plain = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
    if plain { Ok(folder.join(format!("{name}.json"))) } else { Err(ClientError::ProfileName) }
}

impl Profile {
    /// Saves a new profile.
    pub(crate) fn create(api: &str, signed_in: AccessToken, file: PathBuf) -> Result<Self, ClientError> {
        let mut profile = Self {
            api: api.to_owned(),
            email: signed_in.user.email.clone(),
            refresh_token: String::new(),
            access_token: String::new(),
            expires_at: 0,
            file,
        };
        profile.keep(signed_in)?;
        Ok(profile)
    }

    /// Reads a profile; `None` if it does not exist.
    pub(crate) fn read(file: &Path) -> Result<Option<Self>, ClientError> {
        let damaged = |why: String| ClientError::File { file: file.to_owned(), why };
        match std::fs::read(file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(damaged(error.to_string())),
            // The reason could quote a token.
            Ok(bytes) => match serde_json::from_slice::<Self>(&bytes) {
                Ok(profile) => Ok(Some(Self { file: file.to_owned(), ..profile })),
                Err(_) => Err(damaged("it is damaged".to_owned())),
            },
        }
    }

    /// Refresh tokens are single-use, so the new one is saved before it is used.
    fn keep(&mut self, token: AccessToken) -> Result<(), ClientError> {
        self.expires_at = kit::clock::unix().saturating_add(token.expires_in);
        self.access_token = token.access_token;
        self.refresh_token = token.refresh_token.unwrap_or_default();
        let json = serde_json::to_string_pretty(self).unwrap_or_default();
        let written = self.file.parent().map_or(Ok(()), std::fs::create_dir_all);
        let failed = |why: String| ClientError::File { file: self.file.clone(), why };
        written.map_err(|error| failed(error.to_string()))?;
        write_private(&self.file, json.as_bytes()).map_err(|error| failed(error.to_string()))
    }

    /// A client with a valid access token.
    pub(crate) async fn client(&mut self, token: TokenStatus) -> Result<Api, ApiOrClient> {
        let api = Api::new(&self.api);
        if token == TokenStatus::Refused || self.expires_at < kit::clock::unix().saturating_add(RENEW_MARGIN_SECONDS) {
            self.keep(api.refresh(&self.refresh_token).await?)?;
        }
        Ok(api.with_bearer(&self.access_token))
    }

    /// Signs out and deletes the profile.
    pub(crate) async fn end(self) -> Result<(), ClientError> {
        let over = Api::new(&self.api).sign_out(&self.refresh_token).await;
        std::fs::remove_file(&self.file)
            .map_err(|error| ClientError::File { file: self.file.clone(), why: error.to_string() })?;
        match over {
            // A 401 means that the sign-in has already ended.
            Ok(()) | Err(ApiError::Status { status: StatusCode::UNAUTHORIZED, .. }) => Ok(()),
            Err(error) => Err(ClientError::UnexpectedResponse(format!(
                "the profile is removed, but the cluster was not informed: {error}"
            ))),
        }
    }
}

/// Why a client could not be created.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApiOrClient {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Client(#[from] ClientError),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_profiles_stay_in_their_folder() {
        let folder = Path::new("/c");
        assert_eq!(file(folder, "prod-2").unwrap(), Path::new("/c/prod-2.json"));
        for bad in ["", "../x", "a/b", "a.b"] {
            assert!(file(folder, bad).is_err(), "{bad}");
        }
    }
}
