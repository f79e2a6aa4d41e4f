//! `/v1/auth/quota` and `/v1/users/{user}/quota`.

use super::{
    body::Json,
    caller::{Admin, User},
    users::user_in_path,
};
use crate::{error::ApiError, quotas::AccountQuotas};
use actix_web::web::{self, Data};
use proto::api::{AccountQuota, QuotaOverrides};

/// Get your limits and usage
#[utoipa::path(get, path = "/v1/auth/quota", tag = "quotas", security(("bearer" = [])), responses((status = 200, body = AccountQuota)))]
pub async fn own(user: User, quotas: Data<AccountQuotas>) -> Result<web::Json<AccountQuota>, ApiError> {
    quotas.get(user.by.user).await.map(web::Json)
}

/// Get an account's limits and usage
#[utoipa::path(get, path = "/v1/users/{user}/quota", tag = "quotas", security(("bearer" = [])),
    params(("user" = String, Path, description = "User id")),
    responses((status = 200, body = AccountQuota), (status = 404, description = "user-not-found")))]
pub async fn get(
    _: Admin,
    path: web::Path<String>,
    quotas: Data<AccountQuotas>,
) -> Result<web::Json<AccountQuota>, ApiError> {
    quotas.get(user_in_path(&path)?).await.map(web::Json)
}

/// Set an account's limits
///
/// Replaces its overrides. Broadcasts and recordings above a new limit are stopped.
#[utoipa::path(put, path = "/v1/users/{user}/quota", tag = "quotas", request_body = QuotaOverrides, security(("bearer" = [])),
    params(("user" = String, Path, description = "User id")),
    responses((status = 200, body = AccountQuota), (status = 404, description = "user-not-found"), (status = 422, description = "invalid-value")))]
pub async fn set(
    admin: Admin,
    path: web::Path<String>,
    body: Json<QuotaOverrides>,
    quotas: Data<AccountQuotas>,
) -> Result<web::Json<AccountQuota>, ApiError> {
    quotas.set(user_in_path(&path)?, &body.value, &admin.by).await.map(web::Json)
}
