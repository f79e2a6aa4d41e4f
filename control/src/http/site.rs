//! `/v1/site`, the OpenAPI document, and its viewer under `/docs`.

use super::{caller::Anyone, openapi};
use crate::{config::Config, error::ApiError, streams::Streams};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use proto::api::Site;
use std::sync::Arc;

/// Get the site's settings
///
/// The name, color, logo and side panel of this installation.
#[utoipa::path(get, path = "/v1/site", tag = "site", responses((status = 200, body = Site)))]
pub async fn site(_: Anyone, config: Data<Config>, streams: Data<Streams>) -> web::Json<Site> {
    let logo = config.site.logo.as_ref().map(|_| format!("{}/v1/site/logo", config.public_path));
    web::Json(Site {
        logo,
        sources_for_users: config.sources_for_users,
        default_video: streams.default_video().await,
        views_disabled: config.view_days == 0,
        ..config.site.site.clone()
    })
}

/// Get the site's logo
#[utoipa::path(get, path = "/v1/site/logo", tag = "site",
    responses((status = 200, content_type = "image/*", body = Vec<u8>), (status = 404, description = "route-not-found")))]
pub async fn logo(_: Anyone, config: Data<Config>) -> Result<HttpResponse, ApiError> {
    let logo = config.site.logo.as_ref().ok_or(ApiError::RouteNotFound)?;
    Ok(HttpResponse::Ok()
        .content_type(logo.kind)
        .insert_header((header::CACHE_CONTROL, "public, max-age=3600"))
        // An SVG that is opened directly is a document, and could run scripts.
        .insert_header((header::CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'; sandbox"))
        .body(logo.bytes.clone()))
}

pub async fn describe(_: Anyone, config: Data<Config>) -> web::Json<serde_json::Value> {
    web::Json(openapi::describe(&config.public_path))
}

/// Redirects to the viewer. The URL is relative, because a proxy may have stripped a prefix.
pub async fn index(_: Anyone) -> HttpResponse {
    HttpResponse::Found().insert_header((header::LOCATION, "docs/")).finish()
}

pub async fn page(_: Anyone, req: HttpRequest) -> Result<HttpResponse, ApiError> {
    let config = Arc::new(utoipa_swagger_ui::Config::new(["../openapi.json"]));
    let file = utoipa_swagger_ui::serve(req.match_info().query("file"), config).map_err(ApiError::internal_text)?;
    let file = file.ok_or(ApiError::RouteNotFound)?;
    let mut response = HttpResponse::Ok();
    response.content_type(file.content_type);
    if file.gzpipped {
        response.insert_header(header::ContentEncoding::Gzip);
    }
    Ok(response.body(file.bytes.into_owned()))
}
