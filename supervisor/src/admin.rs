//! `admin.json` (mode 0600): how commands on this machine reach and administer the cluster.

use crate::api::{Api, ApiError};
use proto::api::{PasswordReset, User};
use reqwest::Method;
use serde::{Deserialize, Serialize};

/// Exists once the first administrator has been created, so it also shows that the cluster has had a database.
pub const FILE: &str = "admin.json";
/// The account that the first start creates.
pub const EMAIL: &str = "admin@keystone.local";

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admin {
    /// Base of the API, before `/v1`.
    pub api: String,
    pub email: String,
    /// The account's initial password, for scripts. It is never printed, and ends when its user sets one.
    pub password: String,
    /// control-api's `KEYSTONE_LOCAL_TOKEN`, valid until the cluster stops. `None` until it has started.
    pub token: Option<String>,
    /// The origin of the web UI.
    pub web: Option<String>,
}

proto::debug_fields!(Admin { api, email });

impl Admin {
    /// For a cluster that has no address yet. Nothing listens on port 0.
    pub fn before_start(password: &str) -> Self {
        let api = "http://127.0.0.1:0/api".to_owned();
        Self { api, email: EMAIL.to_owned(), password: password.to_owned(), token: None, web: None }
    }

    /// A client with an administrator's rights. Fails if control-api refuses the token.
    pub async fn connect(&self) -> Result<Api, ApiError> {
        let api = Api::new(&self.api).with_bearer(self.token.as_deref().unwrap_or_default());
        api.value(Method::GET, "/v1/auth/me", None).await?;
        Ok(api)
    }

    /// The account that local commands act as, and a link that sets its password. The link works once, within a day.
    pub async fn password_link(&self) -> Result<String, ApiError> {
        let api = self.connect().await?;
        let me: User = api.send(Method::GET, "/v1/auth/me", None::<&()>).await?;
        let path = format!("/v1/users/{}:reset-password", me.id);
        let reset: PasswordReset = api.send(Method::POST, &path, None::<&()>).await?;
        let origin = self.web.as_deref().unwrap_or_default();
        Ok(format!("{}, set its password at {origin}/reset#{}", me.email, reset.code))
    }
}
