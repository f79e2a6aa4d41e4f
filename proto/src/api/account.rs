//! Accounts and their sign-in.

use super::Invitation;
use crate::ids::UserId;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use time::OffsetDateTime;
use uuid::Uuid;

/// A user's role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UserRole {
    /// Owns streams.
    User,
    /// Administers the cluster. `control-api admin create` creates such an account; registration never does.
    Admin,
}

/// `POST /v1/auth/register`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Register {
    /// The login name. Case-insensitive.
    pub email: String,
    /// 10 to 256 characters.
    #[schema(min_length = 10, max_length = 256)]
    pub password: String,
    /// Shown to others. Default: the part of the email before the `@`.
    #[serde(default)]
    #[schema(max_length = 80)]
    pub display_name: Option<String>,
}

/// The response to `GET /v1/auth/register`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, utoipa::ToSchema)]
pub struct Registration {
    /// Whether anyone can register. Otherwise, administrators create accounts.
    pub open: bool,
}

/// `POST /v1/auth/login`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Login {
    /// Login name.
    pub email: String,
    /// Password.
    pub password: String,
    /// The authenticator app's code, if two-factor authentication is enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

/// The response to `POST /v1/auth/totp`: a secret for an authenticator app.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
pub struct NewTotp {
    pub secret: String,
    /// The secret as a URI, for a QR code.
    pub uri: String,
}

/// `PUT /v1/auth/totp`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EnableTotp {
    pub current_password: String,
    /// From `POST /v1/auth/totp`.
    pub secret: String,
    /// The authenticator app's current code.
    pub code: String,
}

/// `POST /v1/auth/refresh` and `/v1/auth/logout`; absent with `?session=cookie`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Refresh {
    /// The refresh token from the latest response.
    pub refresh_token: String,
}

/// The response to login and refresh.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct AccessToken {
    /// Send it as `Authorization: Bearer`.
    pub access_token: String,
    /// Always `Bearer`.
    pub token_type: String,
    /// The access token's lifetime in seconds.
    pub expires_in: u64,
    /// A single-use token for the next refresh. Absent with `?session=cookie`, where it is an `HttpOnly` cookie.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refresh_token: Option<String>,
    /// The signed-in user.
    pub user: User,
}

/// An account, as its user and administrators see it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct User {
    /// Id.
    pub id: UserId,
    /// Login name.
    pub email: String,
    /// Shown to others.
    pub display_name: String,
    /// The account's role.
    pub role: UserRole,
    /// When it was created.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// Their picture, at `/v1/pictures/{picture}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<Uuid>,
    /// Whether signing in requires a code from an authenticator app.
    #[serde(default)]
    pub two_factor: bool,
    /// The account is linked to an SSO identity.
    #[serde(default)]
    pub sso: bool,
    /// When the account was disabled, which blocks signing in and publishing its streams. Absent if it is enabled.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub disabled_at: Option<OffsetDateTime>,
    /// The account can neither own nor manage streams. Administrators are never limited.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub watch_only: bool,
    /// How many streams it owns; absent if none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub streams: Option<u64>,
    /// Present until an invited person sets a password or signs in by SSO.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invitation: Option<Invitation>,
}

/// `POST /v1/users`.
#[derive(Debug, Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateUser {
    /// The login name. Case-insensitive.
    pub email: String,
    /// Shown to others. Default: the part of the email before the `@`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 80)]
    pub display_name: Option<String>,
    /// The account's role. Default: `user`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// The account can neither own nor manage streams. Administrators are never limited.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub watch_only: bool,
}

/// The response to `POST /v1/users`.
#[derive(Debug, Clone, Deserialize, Serialize, utoipa::ToSchema)]
pub struct NewUser {
    /// The account.
    pub user: User,
    /// Sets its first password.
    pub reset: PasswordReset,
}

/// `PATCH /v1/users/{user}`. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateUser {
    /// The account's role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// `true` ends all its sign-ins and the sessions of its streams, and blocks new ones until it is set to `false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabled: Option<bool>,
    /// The account can neither own nor manage streams. Administrators are never limited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch_only: Option<bool>,
    /// First transfers all its streams to the account with this email.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer_to: Option<String>,
}

/// `POST /v1/auth/password`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangePassword {
    /// The current password.
    pub current_password: String,
    /// The new password, 10 to 256 characters.
    #[schema(min_length = 10, max_length = 256)]
    pub password: String,
}

/// `PATCH /v1/auth/me`. Omitted fields are unchanged.
#[derive(Clone, Default, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateMe {
    /// Shown to others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 80)]
    pub display_name: Option<String>,
    /// The new login name; needs `current_password`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// Required only to change the email.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_password: Option<String>,
}

/// `DELETE /v1/auth/me` and `/v1/auth/totp`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteMe {
    /// The account's password. An SSO account can be deleted without it within 10 minutes of signing in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_password: Option<String>,
    /// Only for turning two-factor authentication off: the authenticator app's current code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

/// A browser or program that the caller is signed in with, `GET /v1/auth/sign-ins`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SignIn {
    #[schema(value_type = String)]
    pub id: Uuid,
    /// Whether this request was made with it.
    pub current: bool,
    /// For example `Firefox`. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub browser: Option<String>,
    /// For example `Windows`. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<String>,
    /// The address it was last used from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub ip: Option<IpAddr>,
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// When its latest access token was issued, so it is accurate to 15 minutes.
    #[serde(with = "time::serde::rfc3339")]
    pub last_used_at: OffsetDateTime,
}

/// The response to `POST /v1/users/{user}:reset-password`. Also part of the response to `POST /v1/users`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
pub struct PasswordReset {
    /// A single-use code that sets a new password. It is returned only once. The web UI accepts it as `/reset#CODE`.
    pub code: String,
    /// The link that opens that page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// Whether the mail server accepted a message with the link. Absent without `SMTP_URL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mailed: Option<bool>,
    /// The mail server has not accepted the message yet, and it will be sent again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mail_queued: bool,
    /// When the code expires.
    #[serde(with = "time::serde::rfc3339")]
    pub expires_at: OffsetDateTime,
}

/// `POST /v1/auth/password:reset`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResetPassword {
    /// From an invitation or a reset link.
    pub code: String,
    /// The new password, 10 to 256 characters.
    #[schema(min_length = 10, max_length = 256)]
    pub password: String,
}

hide!(
    Register,
    Login,
    Refresh,
    AccessToken,
    ChangePassword,
    UpdateMe,
    DeleteMe,
    PasswordReset,
    ResetPassword,
    NewTotp,
    EnableTotp
);
