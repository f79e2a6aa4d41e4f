//! Forgotten passwords.

use serde::{Deserialize, Serialize};

/// `POST /v1/auth/password:forgot`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgotPassword {
    /// The account's email.
    pub email: String,
}

/// `POST /v1/auth/password:check`.
#[derive(Clone, Deserialize, Serialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckResetCode {
    /// From an invitation or a reset link.
    pub code: String,
}

/// The account whose password a code sets.
#[derive(Debug, Clone, Deserialize, Serialize, utoipa::ToSchema)]
pub struct ResetAccount {
    pub email: String,
    pub display_name: String,
    /// This will be the account's first password.
    #[serde(default)]
    pub invited: bool,
}

hide!(ForgotPassword, CheckResetCode);
