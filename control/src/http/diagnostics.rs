//! `GET /v1/diagnostics`.

use super::caller::Admin;
use crate::{
    config::Config,
    error::ApiError,
    secrets::{SharedSecrets, reseal},
    store::pg::{Pg, diagnostics, sources},
};
use actix_web::web::{self, Data};
use proto::api::Diagnostics;
use std::collections::BTreeMap;
use url::Url;

/// Get diagnostics
///
/// Settings and background work that an operator should check.
#[utoipa::path(get, path = "/v1/diagnostics", tag = "diagnostics", security(("bearer" = [])),
    responses((status = 200, body = Diagnostics), (status = 403, description = "forbidden")))]
pub async fn get(
    _: Admin,
    pg: Data<Pg>,
    config: Data<Config>,
    secrets: Data<SharedSecrets>,
) -> Result<web::Json<Diagnostics>, ApiError> {
    Ok(web::Json(Diagnostics {
        registration_open: config.registration_open,
        quotas: config.quotas,
        settings: public_settings(&config),
        seals: reseal::scan(&pg, &secrets.sealer, reseal::Mode::Count).await?,
        webhooks: diagnostics::webhooks(&pg).await?,
        restreams: diagnostics::restreams(&pg).await?,
        sources_failing: sources::failing(&pg, 1).await?.1.unsigned_abs(),
    }))
}

fn public_settings(config: &Config) -> BTreeMap<String, String> {
    let text = |url: &Option<Url>| url.as_ref().map_or("", Url::as_str).trim_end_matches('/').to_owned();
    let settings = [
        ("SITE_URL", text(&config.site_url)),
        ("EDGE_BASE_URL", text(&config.urls.edge)),
        ("HLS_BASE_URL", text(&config.urls.hls)),
        ("RTMP_BASE_URL", text(&config.urls.rtmp)),
        ("SRT_BASE_URL", text(&config.urls.srt)),
        ("CONTROL_API_CORS_ORIGINS", config.cors_origins.join(",")),
    ];
    settings.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.to_owned(), value)).collect()
}
