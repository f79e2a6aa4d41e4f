//! Tells the embedded player whether a site may frame it. Its media requests come from our own origin, so edges cannot tell.

use super::{
    caller::{Anyone, stream_in_path},
    public,
    query::Query,
};
use crate::{config::Config, error::ApiError};
use actix_web::{HttpRequest, web};
use serde::{Deserialize, Serialize};

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct SiteQuery {
    /// The origin of the embedding page.
    origin: String,
}

#[derive(Debug, Serialize, utoipa::ToSchema)]
pub struct SiteCheck {
    allowed: bool,
}

/// Check whether a site may embed a stream
///
/// An unknown stream gives the same result as one without `allowed_sites`.
#[utoipa::path(get, path = "/v1/streams/{stream}/site-check", tag = "streams",
    params(("stream" = String, Path, description = "Stream id"), SiteQuery), responses((status = 200, body = SiteCheck)))]
pub async fn check(
    _: Anyone,
    req: HttpRequest,
    query: Query<SiteQuery>,
    config: web::Data<Config>,
) -> Result<web::Json<SiteCheck>, ApiError> {
    let sites = match stream_in_path(&req).await {
        Err(ApiError::StreamNotFound) => None,
        found => found?.details.allowed_sites,
    };
    let own = [public::page_origin(&req, &config), public::visited_origin(&req, &config)];
    let allowed = sites.is_none_or(|sites| sites.contains(&query.origin)) || own.contains(&query.origin);
    Ok(web::Json(SiteCheck { allowed }))
}
