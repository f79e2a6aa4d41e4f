//! `/v1/webhooks`. An account manages its own webhooks, and an administrator those of the installation and of every account.

use super::{
    body::Json,
    caller::User,
    once::{Idempotency, StoredResponse},
    page::{PageQuery, page},
    query::Query,
};
use crate::{
    domain::stream::is_owner_or_admin,
    error::ApiError,
    store::pg::{Pg, webhooks as store},
    webhooks::Webhooks,
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use proto::{
    UserId,
    api::{CreateWebhook, Delivery, NewWebhook, Page, ReplayEvents, Replayed, UpdateWebhook, Webhook},
};
use serde::Deserialize;
use uuid::Uuid;

/// The id and owner of the webhook in the path. To those who may not manage it, it does not exist.
async fn managed(user: &User, pg: &Pg, path: &str) -> Result<(Uuid, Option<UserId>), ApiError> {
    let id = Uuid::parse_str(path).map_err(|_| ApiError::WebhookNotFound)?;
    let owner = store::owner(pg, id).await?.filter(|owner| is_owner_or_admin(*owner, user.identity.who()));
    Ok((id, owner.ok_or(ApiError::WebhookNotFound)?))
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// For administrators: the id of an account whose webhooks to list.
    #[param(value_type = Option<String>)]
    owner: Option<UserId>,
}

/// List webhooks
///
/// Your own and, for administrators, the installation's. Newest first.
#[utoipa::path(get, path = "/v1/webhooks", tag = "webhooks", security(("bearer" = [])), params(ListQuery),
    responses((status = 200, body = Page<Webhook>), (status = 403, description = "forbidden")))]
pub async fn list(user: User, query: Query<ListQuery>, pg: Data<Pg>) -> Result<web::Json<Page<Webhook>>, ApiError> {
    let items = match query.owner {
        None => {
            let scope =
                if user.identity.is_admin() { store::Scope::AccountAndInstallation } else { store::Scope::Account };
            store::list(&**pg, user.by.user, scope).await?
        }
        Some(owner) if is_owner_or_admin(Some(owner), user.identity.who()) => {
            store::list(&**pg, owner, store::Scope::Account).await?
        }
        Some(_) => return Err(ApiError::Forbidden),
    };
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// Create a webhook
///
/// It gets the events of your streams or, if you are an administrator, all events. Its secret is returned only once.
#[utoipa::path(post, path = "/v1/webhooks", tag = "webhooks", request_body = CreateWebhook, security(("bearer" = [])),
    params(("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 201, body = NewWebhook), (status = 409, description = "too-many-webhooks"), (status = 422, description = "invalid-value")))]
pub async fn create(
    user: User,
    req: HttpRequest,
    body: Json<CreateWebhook>,
    webhooks: Data<Webhooks>,
    idempotency: Data<Idempotency>,
) -> Result<HttpResponse, ApiError> {
    let work = async {
        let owner = (!user.identity.is_admin()).then_some(user.by.user);
        let made = webhooks.create(owner, &body.value, &user.by).await?;
        StoredResponse::created(&made, Some(format!("webhooks/{}", made.webhook.id)))
    };
    idempotency.once(&req, user.by.user, &body.hash, work).await
}

/// Update a webhook
///
/// Omitted fields are unchanged.
#[utoipa::path(patch, path = "/v1/webhooks/{webhook}", tag = "webhooks", request_body = UpdateWebhook, security(("bearer" = [])),
    params(("webhook" = String, Path, description = "Webhook id")),
    responses((status = 200, body = Webhook), (status = 404, description = "webhook-not-found"), (status = 422, description = "invalid-value")))]
pub async fn update(
    user: User,
    path: web::Path<String>,
    body: Json<UpdateWebhook>,
    webhooks: Data<Webhooks>,
) -> Result<web::Json<Webhook>, ApiError> {
    let (id, owner) = managed(&user, &webhooks.pg, &path).await?;
    webhooks.update(id, owner, &body.value, &user.by).await.map(web::Json)
}

/// Delete a webhook
///
/// Its pending events are discarded.
#[utoipa::path(delete, path = "/v1/webhooks/{webhook}", tag = "webhooks", security(("bearer" = [])),
    params(("webhook" = String, Path, description = "Webhook id")),
    responses((status = 204), (status = 404, description = "webhook-not-found")))]
pub async fn delete(user: User, path: web::Path<String>, webhooks: Data<Webhooks>) -> Result<HttpResponse, ApiError> {
    let (id, _) = managed(&user, &webhooks.pg, &path).await?;
    webhooks.delete(id, &user.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Rotate a webhook's secret
///
/// For a day, requests are also signed with the old secret.
#[utoipa::path(post, path = "/v1/webhooks/{webhook}:rotate-secret", tag = "webhooks", security(("bearer" = [])),
    params(("webhook" = String, Path, description = "Webhook id")),
    responses((status = 200, body = NewWebhook), (status = 404, description = "webhook-not-found")))]
pub async fn rotate_secret(
    user: User,
    path: web::Path<String>,
    webhooks: Data<Webhooks>,
) -> Result<web::Json<NewWebhook>, ApiError> {
    let (id, _) = managed(&user, &webhooks.pg, &path).await?;
    webhooks.rotate_secret(id, &user.by).await.map(web::Json)
}

/// Send a test event
///
/// The list of deliveries shows the result.
#[utoipa::path(post, path = "/v1/webhooks/{webhook}:test", tag = "webhooks", security(("bearer" = [])),
    params(("webhook" = String, Path, description = "Webhook id")),
    responses((status = 200, body = Delivery), (status = 404, description = "webhook-not-found")))]
pub async fn test(
    user: User,
    path: web::Path<String>,
    webhooks: Data<Webhooks>,
) -> Result<web::Json<Delivery>, ApiError> {
    let (id, _) = managed(&user, &webhooks.pg, &path).await?;
    webhooks.test(id).await.map(web::Json)
}

/// Resend past events
///
/// At most 100,000, with their original ids. Events are kept for 30 days by default.
#[utoipa::path(post, path = "/v1/webhooks/{webhook}:replay", tag = "webhooks", request_body = ReplayEvents, security(("bearer" = [])),
    params(("webhook" = String, Path, description = "Webhook id")),
    responses((status = 200, body = Replayed), (status = 404, description = "webhook-not-found")))]
pub async fn replay(
    user: User,
    path: web::Path<String>,
    body: Json<ReplayEvents>,
    webhooks: Data<Webhooks>,
) -> Result<web::Json<Replayed>, ApiError> {
    let (id, _) = managed(&user, &webhooks.pg, &path).await?;
    let events = webhooks.replay(id, &body.value, &user.by).await?;
    Ok(web::Json(Replayed { events }))
}

/// List a webhook's deliveries
///
/// Newest first.
#[utoipa::path(get, path = "/v1/webhooks/{webhook}/deliveries", tag = "webhooks", security(("bearer" = [])),
    params(PageQuery, ("webhook" = String, Path, description = "Webhook id")),
    responses((status = 200, body = Page<Delivery>), (status = 404, description = "webhook-not-found")))]
pub async fn deliveries(
    user: User,
    path: web::Path<String>,
    query: Query<PageQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<Delivery>>, ApiError> {
    let limit = query.limit()?;
    let (id, _) = managed(&user, &pg, &path).await?;
    let found = store::deliveries(&**pg, id, query.after()?, limit + 1).await?;
    let Page { items, next_cursor } = page(found, limit, |(number, _)| *number);
    Ok(web::Json(Page { items: items.into_iter().map(|(_, delivery)| delivery).collect(), next_cursor }))
}
