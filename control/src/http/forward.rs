//! Forwards subscriptions, HLS elections, cues and health checks between two edges that cannot reach each other.

use super::{body::Json, caller::Edge};
use crate::{error::ApiError, ports::Ports};
use actix_web::{HttpResponse, http::StatusCode, web::Data};
use futures_util::{StreamExt as _, stream};
use proto::internal::ForwardRequest;
use reqwest::Url;
use std::{io, time::Duration};
use tokio::{sync::Semaphore, time::timeout};
use tokio_util::sync::CancellationToken;

/// Limits the media that passes through one control-api.
const FORWARDS_MAX: usize = 256;
/// For the response, and for each of its chunks. An idle subscription has keepalives.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// Replaces the HTTP client's short default. When it expires, the edge subscribes again.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(24 * 3_600);
const GET_PREFIXES: [&str; 3] = ["/internal/v1/subscriptions/", "/internal/v1/hls/", "/healthz"];
const CUE_PREFIX: &str = "/internal/v1/cues/";
/// A cue waits up to 3 s for a frame.
const CUE_TIMEOUT: Duration = Duration::from_secs(5);
/// These headers of the response are passed on, and those with the prefix.
const HEADERS: [&str; 2] = ["content-type", "retry-after"];
const HEADER_PREFIX: &str = "x-keystone-";

static FORWARDS: Semaphore = Semaphore::const_new(FORWARDS_MAX);

/// `POST /internal/v1/edges:forward`
pub async fn forward(
    _: Edge,
    body: Json<ForwardRequest>,
    ports: Data<Ports>,
    stopping: Data<CancellationToken>,
) -> Result<HttpResponse, ApiError> {
    let ForwardRequest { edge, path, query, ticket, body } = body.value;
    let permit = FORWARDS.try_acquire().map_err(|_| ApiError::Busy)?;
    let listed = ports.edges().await.into_iter().find(|listed| listed.id == edge);
    let mut url = listed.and_then(|listed| Url::parse(&listed.url).ok()).ok_or(ApiError::EdgeNotFound)?;
    url.set_path(&path);
    url.set_query(query.as_deref());
    let response_timeout = if body.is_some() { CUE_TIMEOUT } else { READ_TIMEOUT };
    let request = match body {
        None if GET_PREFIXES.iter().any(|prefix| url.path().starts_with(prefix)) => ports.srs.http().get(url),
        Some(cue) if url.path().starts_with(CUE_PREFIX) => ports.srs.http().post(url).body(cue),
        None | Some(_) => return Err(ApiError::bad_request("`path` cannot be forwarded")),
    };
    let request = request.bearer_auth(ticket).timeout(TOTAL_TIMEOUT);
    // A failed edge is not this service's error, so the response is not a 5xx.
    let Ok(Ok(response)) = timeout(response_timeout, request.send()).await else { return Err(ApiError::EdgeNotFound) };

    let mut forwarded =
        HttpResponse::build(StatusCode::from_u16(response.status().as_u16()).map_err(ApiError::internal)?);
    let is_passed_on = |name: &str| name.starts_with(HEADER_PREFIX) || HEADERS.contains(&name);
    for (name, value) in response.headers().iter().filter(|(name, _)| is_passed_on(name.as_str())) {
        forwarded.insert_header((name.as_str(), value.as_bytes()));
    }
    let chunks = stream::try_unfold((response, permit), async |(mut response, permit)| {
        let chunk = timeout(READ_TIMEOUT, response.chunk()).await?.map_err(io::Error::other)?;
        io::Result::Ok(chunk.map(|chunk| (chunk, (response, permit))))
    });
    Ok(forwarded.streaming(chunks.take_until(CancellationToken::clone(&stopping).cancelled_owned())))
}
