//! Accounts and their sign-in.

use crate::ids::UserId;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use time::OffsetDateTime;
use uuid::Uuid;

/// What a user may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UserRole {
    /// Owns streams.
    User,
    /// Sees and runs the cluster. Made by `control-api admin create`, never by registering.
    Admin,
}

/// `POST /v1/auth/register`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Register {
    /// Becomes the login name; compared without regard to case.
    pub email: String,
    /// 10 to 256 characters.
    #[schema(min_length = 10, max_length = 256)]
    pub password: String,
    /// Shown to others; the part before the `@` when absent.
    #[serde(default)]
    #[schema(max_length = 80)]
    pub display_name: Option<String>,
}

/// Answer of `GET /v1/auth/register`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, utoipa::ToSchema)]
pub struct Registration {
    /// Anybody may register; else admins make accounts.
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
    /// Of the authenticator app, if the account has two-factor codes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

/// Answer of `POST /v1/auth/totp`: a secret for an authenticator app.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
pub struct NewTotp {
    pub secret: String,
    /// The same for a QR code.
    pub uri: String,
}

/// `PUT /v1/auth/totp`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EnableTotp {
    pub current_password: String,
    /// From `POST /v1/auth/totp`.
    pub secret: String,
    /// What the app shows now.
    pub code: String,
}

/// `POST /v1/auth/refresh` and `/v1/auth/logout`; absent with `?session=cookie`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Refresh {
    /// The token of the last answer.
    pub refresh_token: String,
}

/// Answer of login and refresh.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct AccessToken {
    /// Goes into `Authorization: Bearer`.
    pub access_token: String,
    /// Always `Bearer`.
    pub token_type: String,
    /// Seconds the access token is good for.
    pub expires_in: u64,
    /// For the next refresh, once; absent with `?session=cookie`, where it is an `HttpOnly` cookie.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refresh_token: Option<String>,
    /// Who signed in.
    pub user: User,
}

/// A user, to the user and to admins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct User {
    /// Id.
    pub id: UserId,
    /// Login name.
    pub email: String,
    /// Shown to others.
    pub display_name: String,
    /// Rights.
    pub role: UserRole,
    /// When it was made.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// Their picture, at `/v1/pictures/{picture}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<Uuid>,
    /// Codes of an authenticator app are asked for at sign-in.
    #[serde(default)]
    pub two_factor: bool,
    /// The account is linked to an SSO identity.
    #[serde(default)]
    pub sso: bool,
    /// Since when it may not sign in and its streams may not be published; absent for all others.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub disabled_at: Option<OffsetDateTime>,
    /// The account can neither own nor manage streams. Administrators are never limited.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub watch_only: bool,
    /// How many streams it owns; absent if none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub streams: Option<u64>,
}

/// `POST /v1/users`.
#[derive(Debug, Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateUser {
    /// Becomes the login name; compared without regard to case.
    pub email: String,
    /// Shown to others; the part before the `@` when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 80)]
    pub display_name: Option<String>,
    /// Rights; `user` when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// The account can neither own nor manage streams. Administrators are never limited.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub watch_only: bool,
}

/// Answer of `POST /v1/users`.
#[derive(Debug, Clone, Deserialize, Serialize, utoipa::ToSchema)]
pub struct NewUser {
    /// The account.
    pub user: User,
    /// Sets its first password.
    pub reset: PasswordReset,
}

/// `PATCH /v1/users/{user}`. What is absent stays.
#[derive(Debug, Clone, Default, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateUser {
    /// Rights.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// `true`: every sign-in ends, the sessions of its streams too, and neither can begin again until it is `false`.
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
    /// The password until now.
    pub current_password: String,
    /// The new one, 10 to 256 characters.
    #[schema(min_length = 10, max_length = 256)]
    pub password: String,
}

/// `PATCH /v1/auth/me`. What is absent stays.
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
    /// Only for a new email.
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
    /// The one that this request comes from.
    pub current: bool,
    /// As `Firefox`; absent when it is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub browser: Option<String>,
    /// As `Windows`; absent when it is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<String>,
    /// The address it was last used from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub ip: Option<IpAddr>,
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// To a quarter of an hour: when its last access token was made.
    #[serde(with = "time::serde::rfc3339")]
    pub last_used_at: OffsetDateTime,
}

/// Answer of `POST /v1/users/{user}:reset-password`, and part of that of `POST /v1/users`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
pub struct PasswordReset {
    /// Sets a new password, once; shown only now. The page takes it as `/reset#CODE`.
    pub code: String,
    /// The link that opens that page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// Whether the mail server accepted a message with the link. Absent without `SMTP_URL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mailed: Option<bool>,
    /// Until when it is good.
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
