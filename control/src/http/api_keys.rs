//! `/v1/auth/api-keys`: the caller's API keys.

use super::{body::Json, caller::User};
use crate::{
    accounts::Accounts,
    domain::api_key::{KEYS_PER_ACCOUNT_MAX, PREFIX, SECRET_LEN, validate_new_key},
    error::ApiError,
    store::pg::{Pg, api_keys as store, audit},
};
use actix_web::{
    HttpResponse,
    http::header,
    web::{self, Data},
};
use proto::{
    api::{ApiKey, CreateApiKey, NewApiKey, Page},
    secret::sha256_hex,
};
use serde_json::json;
use uuid::Uuid;

/// List your API keys
///
/// Newest first.
#[utoipa::path(get, path = "/v1/auth/api-keys", tag = "api keys", security(("bearer" = [])), responses((status = 200, body = Page<ApiKey>)))]
pub async fn list(user: User, pg: Data<Pg>) -> Result<web::Json<Page<ApiKey>>, ApiError> {
    Ok(web::Json(Page { items: store::list(&**pg, user.by.user).await?, next_cursor: None }))
}

/// Create an API key
///
/// It acts as your account within its scopes, and is returned only once.
#[utoipa::path(post, path = "/v1/auth/api-keys", tag = "api keys", request_body = CreateApiKey, security(("bearer" = [])),
    responses((status = 201, body = NewApiKey), (status = 409, description = "too-many-api-keys"), (status = 422, description = "invalid-value")))]
pub async fn create(user: User, body: Json<CreateApiKey>, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    let by = &user.by;
    let body = &body.value;
    let name = validate_new_key(body, user.identity.role)?;
    let key = format!("{PREFIX}{}", kit::random::letters(SECRET_LEN));
    let transaction = pg.begin().await?;
    let hash = sha256_hex(key.as_bytes());
    let info = store::insert(&transaction, by.user, &hash, (&name, &body.scopes), KEYS_PER_ACCOUNT_MAX).await?;
    let info = info.ok_or(ApiError::TooManyApiKeys { limit: KEYS_PER_ACCOUNT_MAX })?;
    let detail = json!({ "key": info.id, "name": name, "scopes": info.scopes });
    audit::commit(transaction, by, "user.create_api_key", ("user", by.user), detail).await?;
    Ok(HttpResponse::Created().insert_header((header::CACHE_CONTROL, "no-store")).json(NewApiKey { key, info }))
}

/// Revoke an API key
///
/// It is refused at once. Another account's key gets 404.
#[utoipa::path(delete, path = "/v1/auth/api-keys/{key}", tag = "api keys", security(("bearer" = [])),
    params(("key" = String, Path, description = "Id from the list")),
    responses((status = 204), (status = 404, description = "api-key-not-found")))]
pub async fn revoke(
    user: User,
    path: web::Path<String>,
    pg: Data<Pg>,
    accounts: Data<Accounts>,
) -> Result<HttpResponse, ApiError> {
    let by = &user.by;
    let id = Uuid::parse_str(&path).map_err(|_| ApiError::ApiKeyNotFound)?;
    let transaction = pg.begin().await?;
    if !store::delete(&transaction, by.user, id).await? {
        return Err(ApiError::ApiKeyNotFound);
    }
    audit::commit(transaction, by, "user.revoke_api_key", ("user", by.user), json!({ "key": id })).await?;
    // Closes the key's event streams.
    accounts.rights_changed(by.user).await;
    Ok(HttpResponse::NoContent().finish())
}
