//! Link previews of public streams: `/v1/streams/{stream}/preview` and `/v1/oembed`.

use super::{caller::Anyone, public, query::Query};
use crate::{
    config::Config,
    domain::preview::{Preview, stream_at},
    error::ApiError,
    store::pg::{
        Pg,
        streams::{self, StreamRow},
    },
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header::{self, ContentType},
    web::{self, Data},
};
use proto::{StreamId, api::Embed, stream::Visibility};
use serde::Deserialize;

/// Looks up a public stream. Other streams are indistinguishable from nonexistent ones.
async fn public_stream(pg: &Pg, id: Option<StreamId>) -> Result<StreamRow, ApiError> {
    let id = id.ok_or(ApiError::StreamNotFound)?;
    let found = streams::get(pg, &id).await?;
    found
        .filter(|stream| stream.details.visibility == Visibility::Public && !stream.details.owner_disabled)
        .map(StreamRow::redacted)
        .ok_or(ApiError::StreamNotFound)
}

/// Get a stream's link preview
///
/// HTML with the title, streamer and picture, for crawlers that the proxy sends here from `/watch/{stream}`. Unlisted and private streams get
/// 404.
#[utoipa::path(get, path = "/v1/streams/{stream}/preview", tag = "streams", params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, content_type = "text/html", body = String), (status = 404, description = "stream-not-found")))]
pub async fn page(
    _: Anyone,
    req: HttpRequest,
    path: web::Path<String>,
    pg: Data<Pg>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let stream = public_stream(&pg, StreamId::parse(&path).ok()).await?.details;
    let origin = public::page_origin(&req, &config);
    let api = format!("{origin}{}", config.public_path);
    let preview = Preview {
        stream: &stream.id,
        title: &stream.title,
        streamer: &stream.owner_name,
        site: &config.site.site.name,
        picture: if stream.live.is_some() {
            Some(format!("{}/live/{}.jpg", public::bases(&req, &config).hls, stream.id))
        } else {
            stream.picture.map(|picture| format!("{api}/v1/pictures/{picture}"))
        },
        api: &api,
        origin: &origin,
    };
    Ok(HttpResponse::Ok()
        .content_type(ContentType::html())
        // Browsers get a different document at the same URL.
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .insert_header((header::CONTENT_SECURITY_POLICY, "default-src 'none'"))
        .body(preview.html()))
}

/// `?url=&maxwidth=&maxheight=&format=json`; sites add parameters of their own.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct EmbedQuery {
    /// The URL of the stream's page.
    url: String,
    /// The maximum width of the iframe, in pixels.
    maxwidth: Option<u32>,
    /// The maximum height of the iframe, in pixels.
    maxheight: Option<u32>,
    /// Only `json` is supported.
    #[param(inline)]
    #[expect(dead_code, reason = "read so that any other format is refused")]
    format: Option<Format>,
}

#[derive(Debug, Clone, Copy, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Format {
    Json,
}

/// Get a stream's oEmbed
///
/// The player of a public stream as an iframe ([oEmbed](https://oembed.com)). Unlisted and private streams, and other URLs, get 404.
#[utoipa::path(get, path = "/v1/oembed", tag = "streams", params(EmbedQuery),
    responses((status = 200, body = Embed), (status = 404, description = "stream-not-found")))]
pub async fn oembed(
    _: Anyone,
    req: HttpRequest,
    query: Query<EmbedQuery>,
    pg: Data<Pg>,
    config: Data<Config>,
) -> Result<web::Json<Embed>, ApiError> {
    let origin = public::page_origin(&req, &config);
    let id = stream_at(&query.url, &origin).or_else(|| stream_at(&query.url, &public::visited_origin(&req, &config)));
    let stream = public_stream(&pg, id).await?.details;
    let preview = Preview {
        stream: &stream.id,
        title: &stream.title,
        streamer: &stream.owner_name,
        site: &config.site.site.name,
        picture: None,
        api: "",
        origin: &origin,
    };
    Ok(web::Json(preview.embed(query.maxwidth, query.maxheight)))
}
