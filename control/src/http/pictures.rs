//! Pictures of accounts and streams.

use super::{
    caller::{Anyone, Owner, User},
    upload::{Parsed, Upload},
};
use crate::{
    domain::picture::{PICTURE_BYTES_MAX, content_type},
    error::ApiError,
    quotas::AccountQuotas,
    store::pg::{
        Pg, Transaction,
        audit::{self, Actor},
        pictures::{self as store, Of},
        users,
    },
    streams::Streams,
};
use actix_web::{
    HttpResponse,
    http::header,
    web::{self, Data},
};
use proto::{UserId, api::Picture};
use serde_json::json;
use uuid::Uuid;

/// Get a picture
///
/// Its id cannot be guessed, and its content never changes.
#[utoipa::path(get, path = "/v1/pictures/{picture}", tag = "pictures", params(("picture" = String, Path, description = "Picture id")),
    responses((status = 200, content_type = "image/*", body = Vec<u8>), (status = 404, description = "picture-not-found")))]
pub async fn get(_: Anyone, path: web::Path<String>, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    let id = Uuid::parse_str(&path).map_err(|_| ApiError::PictureNotFound)?;
    let (kind, bytes) = store::get(&**pg, id).await?.ok_or(ApiError::PictureNotFound)?;
    Ok(HttpResponse::Ok()
        .content_type(kind)
        .insert_header((header::CACHE_CONTROL, "public, max-age=86400, immutable"))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::CONTENT_SECURITY_POLICY, "default-src 'none'; sandbox"))
        .body(bytes))
}

/// Upload your picture
///
/// JPEG, PNG or WebP, at most 256 KiB and 2048 pixels per side. It is served unchanged, including its metadata.
#[utoipa::path(put, path = "/v1/auth/me/picture", tag = "pictures", security(("bearer" = [])),
    request_body(content = Vec<u8>, content_type = "image/*"),
    responses((status = 200, body = Picture), (status = 413, description = "body-too-large"), (status = 422, description = "invalid-value")))]
pub async fn put_own(
    user: User,
    upload: Upload,
    pg: Data<Pg>,
    quotas: Data<AccountQuotas>,
) -> Result<web::Json<Picture>, ApiError> {
    let image = read(upload, &user.by).await?;
    let transaction = lock_account(&pg, &user.by).await?;
    let new = New { image: &image.value, owner: user.by.user, quotas: &quotas };
    change(transaction, Of::User(user.by.user), Some(new), &user.by).await.map(web::Json)
}

/// Delete your picture
#[utoipa::path(delete, path = "/v1/auth/me/picture", tag = "pictures", security(("bearer" = [])), responses((status = 204)))]
pub async fn delete_own(user: User, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    change(lock_account(&pg, &user.by).await?, Of::User(user.by.user), None, &user.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Upload a stream's cover
///
/// Shown while the stream is offline. It has the limits of an account's picture, and should be 16:9.
#[utoipa::path(put, path = "/v1/streams/{stream}/picture", tag = "pictures", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")), request_body(content = Vec<u8>, content_type = "image/*"),
    responses((status = 200, body = Picture), (status = 404, description = "stream-not-found"), (status = 413, description = "body-too-large"),
        (status = 422, description = "invalid-value")))]
pub async fn put(
    owner: Owner,
    upload: Upload,
    streams: Data<Streams>,
    quotas: Data<AccountQuotas>,
) -> Result<web::Json<Picture>, ApiError> {
    let image = read(upload, &owner.by).await?;
    let (transaction, stream) = streams.lock(&owner.stream.details.id, &owner.by).await?;
    let new = New { image: &image.value, owner: stream.details.owner, quotas: &quotas };
    change(transaction, Of::Stream(&stream.details.id), Some(new), &owner.by).await.map(web::Json)
}

/// Delete a stream's cover
#[utoipa::path(delete, path = "/v1/streams/{stream}/picture", tag = "pictures", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204), (status = 404, description = "stream-not-found")))]
pub async fn delete(owner: Owner, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    let (transaction, stream) = streams.lock(&owner.stream.details.id, &owner.by).await?;
    change(transaction, Of::Stream(&stream.details.id), None, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

struct Image {
    kind: &'static str,
    bytes: Vec<u8>,
}

async fn read(upload: Upload, by: &Actor) -> Result<Parsed<Image>, ApiError> {
    upload.file(by.user, PICTURE_BYTES_MAX, |bytes| Ok(Image { kind: content_type(&bytes)?, bytes })).await
}

/// Begins a change of an account's own picture, unless the account was disabled while the body arrived.
async fn lock_account(pg: &Pg, by: &Actor) -> Result<Transaction, ApiError> {
    let transaction = pg.begin().await?;
    users::lock_enabled(&transaction, by.user).await?.ok_or(ApiError::Unauthenticated)?;
    Ok(transaction)
}

/// An image, and the account whose storage it uses.
struct New<'a> {
    image: &'a Image,
    owner: UserId,
    quotas: &'a AccountQuotas,
}

async fn change(transaction: Transaction, of: Of<'_>, new: Option<New<'_>>, by: &Actor) -> Result<Picture, ApiError> {
    let id = match new {
        Some(New { image, owner, quotas }) => {
            let before = store::size(&transaction, of).await?;
            let id = store::put(&transaction, of, image.kind, &image.bytes).await?;
            if image.bytes.len() as u64 > before {
                quotas.check_storage(&transaction, owner).await?;
            }
            Some(id)
        }
        None => {
            store::remove(&transaction, of).await?;
            None
        }
    };
    let detail = json!({ "picture": id.is_some() });
    match of {
        Of::User(user) => audit::commit(transaction, by, "user.change_profile", ("user", user), detail).await?,
        Of::Stream(stream) => audit::commit(transaction, by, "stream.update", ("stream", stream), detail).await?,
    }
    Ok(Picture { picture: id })
}
