//! `/v1/users` and `/v1/audit`, for admins.

use super::{
    body::Json,
    caller::Admin,
    once::{Idempotency, StoredResponse},
    page::{ByTime, PageQuery, page},
    public::bases,
    query::Query,
    upload::Upload,
};
use crate::{
    accounts::Accounts,
    config::Config,
    domain::{account::Email, people},
    error::ApiError,
    store::pg::{
        Pg,
        audit::{self, Filter},
        users,
    },
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use cluster::Invalid;
use proto::{
    UserId,
    api::{AuditEntry, CreateUser, NewUser, Page, PasswordReset, UpdateUser, User, UserImport},
};
use serde::Deserialize;

/// `?email=&cursor=&limit=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct UsersQuery {
    /// Only the account with this email. Case-insensitive.
    email: Option<String>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    limit: Option<u32>,
}

/// List accounts
///
/// Newest first.
#[utoipa::path(get, path = "/v1/users", tag = "users", security(("bearer" = [])), params(UsersQuery),
    responses((status = 200, body = Page<User>), (status = 403, description = "forbidden")))]
pub async fn list(_: Admin, query: Query<UsersQuery>, pg: Data<Pg>) -> Result<web::Json<Page<User>>, ApiError> {
    let query = query.into_inner();
    let pages = PageQuery { cursor: query.cursor, limit: query.limit };
    let limit = pages.limit()?;
    let after = pages.after::<ByTime<UserId>>()?.map(|place| (place.at, place.id));
    let email = query.email.as_deref().map(Email::parse).transpose()?;
    let users = users::list(&**pg, email.as_ref(), after, limit + 1).await?;
    Ok(web::Json(page(users, limit, |last| ByTime { at: last.created_at, id: last.id })))
}

/// Create an account
///
/// Returns, only once, a link that sets its first password within a week. With `SMTP_URL`, the link is also mailed.
#[utoipa::path(post, path = "/v1/users", tag = "users", request_body = CreateUser, security(("bearer" = [])),
    params(("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 201, body = NewUser), (status = 409, description = "email-taken"), (status = 422, description = "invalid-value")))]
pub async fn create(
    admin: Admin,
    req: HttpRequest,
    body: Json<CreateUser>,
    accounts: Data<Accounts>,
    idempotency: Data<Idempotency>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let work = async {
        let created = accounts.create(&body.value, &bases(&req, &config).page, &admin.by).await?;
        StoredResponse::created(&created, None)
    };
    idempotency.once(&req, admin.by.user, &body.hash, work).await
}

/// `?dry_run=&watch_only=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ImportQuery {
    /// Only reports what would happen to each row.
    #[serde(default)]
    dry_run: bool,
    /// The new accounts can neither own nor manage streams.
    #[serde(default)]
    watch_only: bool,
}

/// Invite a list of people
///
/// Takes up to 1,000 people, as CSV with the columns `email` and `name`, or as lines like `Ann Lee <ann@example.com>`. Existing accounts
/// are unchanged. If any row is invalid, nobody is invited. With `SMTP_URL`, the links are also mailed.
#[utoipa::path(post, path = "/v1/users:import", tag = "users", params(ImportQuery), security(("bearer" = [])),
    request_body(content = String, content_type = "text/csv"),
    responses((status = 200, body = UserImport), (status = 400, description = "bad-request")))]
pub async fn import(
    admin: Admin,
    req: HttpRequest,
    query: Query<ImportQuery>,
    upload: Upload,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let parse = |bytes: Vec<u8>| people::parse(&bytes).map_err(|error| ApiError::bad_request(error.to_string()));
    let list = upload.file(admin.by.user, people::BYTES_MAX, parse).await?;
    let report = if query.dry_run {
        accounts.plan_import(&list.value).await?
    } else {
        accounts.import(&list.value, query.watch_only, &bases(&req, &config).page, &admin.by).await?
    };
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(report))
}

/// Send an invitation again
///
/// The new link works for a week, and replaces the previous one.
#[utoipa::path(post, path = "/v1/users/{user}:invite", tag = "users", security(("bearer" = [])),
    params(("user" = String, Path, description = "User id")),
    responses((status = 200, body = PasswordReset), (status = 404, description = "user-not-found"), (status = 409, description = "not-invited")))]
pub async fn invite(
    admin: Admin,
    req: HttpRequest,
    path: web::Path<String>,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let made = accounts.invite_again(user_in_path(&path)?, &bases(&req, &config).page, &admin.by).await?;
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(made))
}

pub(super) fn user_in_path(path: &str) -> Result<UserId, ApiError> {
    UserId::parse(path).map_err(|_| ApiError::UserNotFound)
}

/// Update an account
///
/// Changes its role or `watch_only`, disables or enables it, or transfers its streams. Omitted fields are unchanged.
#[utoipa::path(patch, path = "/v1/users/{user}", tag = "users", request_body = UpdateUser, security(("bearer" = [])),
    params(("user" = String, Path, description = "User id")),
    responses((status = 200, body = User), (status = 404, description = "user-not-found"), (status = 409, description = "own-account")))]
pub async fn update(
    admin: Admin,
    path: web::Path<String>,
    body: Json<UpdateUser>,
    accounts: Data<Accounts>,
) -> Result<web::Json<User>, ApiError> {
    let id = user_in_path(&path)?;
    accounts.update_rights(id, &body.value, &admin.by).await.map(web::Json)
}

/// Create a password reset code
///
/// It works once, within a day, and replaces any earlier code. The old password stays valid until it is used.
/// With `SMTP_URL`, its link is also mailed.
#[utoipa::path(post, path = "/v1/users/{user}:reset-password", tag = "users", security(("bearer" = [])),
    params(("user" = String, Path, description = "User id")),
    responses((status = 200, body = PasswordReset), (status = 404, description = "user-not-found")))]
pub async fn reset_password(
    admin: Admin,
    req: HttpRequest,
    path: web::Path<String>,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let made = accounts.make_reset_code(user_in_path(&path)?, &bases(&req, &config).page, &admin.by).await?;
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(made))
}

/// Unlink an account's SSO identity
///
/// Also signs it out. The next SSO sign-in with its verified email links it again.
#[utoipa::path(delete, path = "/v1/users/{user}/sso", tag = "users", security(("bearer" = [])),
    params(("user" = String, Path, description = "User id")),
    responses((status = 204), (status = 404, description = "user-not-found"), (status = 409, description = "own-account")))]
pub async fn unlink_sso(
    admin: Admin,
    path: web::Path<String>,
    accounts: Data<Accounts>,
) -> Result<HttpResponse, ApiError> {
    accounts.unlink(user_in_path(&path)?, &admin.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// The maximum length of the audit log's `?target=` and `?q=`, in bytes.
const TARGET_LEN_MAX: usize = 128;

/// `?actor=&target=&cursor=&limit=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AuditQuery {
    /// Only this user's actions.
    #[param(value_type = Option<String>)]
    actor: Option<UserId>,
    /// Only actions on this resource, such as `stream/cam1`.
    target: Option<String>,
    /// Only entries that have all of these words in their action, target, address, or the names of those.
    q: Option<String>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    limit: Option<u32>,
}

fn words(search: &str) -> Result<Vec<String>, Invalid> {
    if search.len() > TARGET_LEN_MAX || search.contains(char::is_control) {
        return Err(Invalid { field: "q", rule: "must have at most 128 bytes and no control characters" });
    }
    Ok(search.split_whitespace().map(str::to_owned).collect())
}

/// List the audit log
///
/// Newest first.
#[utoipa::path(get, path = "/v1/audit", tag = "admin", operation_id = "list", security(("bearer" = [])), params(AuditQuery),
    responses((status = 200, body = Page<AuditEntry>), (status = 403, description = "forbidden")))]
pub async fn audit_log(
    _: Admin,
    query: Query<AuditQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<AuditEntry>>, ApiError> {
    let query = query.into_inner();
    let pages = PageQuery { cursor: query.cursor, limit: query.limit };
    let limit = pages.limit()?;
    if query.target.as_ref().is_some_and(|target| target.len() > TARGET_LEN_MAX || target.contains(char::is_control)) {
        return Err(Invalid { field: "target", rule: "must have at most 128 bytes and no control characters" }.into());
    }
    let words = query.q.as_deref().map(words).transpose()?.unwrap_or_default();
    let filter = Filter { before: pages.after()?, actor: query.actor, target: query.target, words };
    let entries = audit::list(&pg, &filter, limit + 1).await.map_err(ApiError::of_report)?;
    Ok(web::Json(page(entries, limit, |last| last.id)))
}
