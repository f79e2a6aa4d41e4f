//! Middleware for every request: request id, client address, span, metrics, and one log line per failure.

use super::caller::{Address, part};
use crate::{config::Config, error::ApiError, metrics::Metrics};
use actix_web::{
    Error, HttpMessage as _,
    body::MessageBody,
    dev::{ServiceRequest, ServiceResponse},
    http::header::{HeaderName, HeaderValue},
    middleware::Next,
};
use std::{net::IpAddr, time::Instant};
use tracing::Instrument as _;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// The maximum length of a client-supplied request id.
const REQUEST_ID_LEN_MAX: usize = 64;
/// The route label for requests that match no route.
const UNMATCHED: &str = "unmatched";

pub async fn observe(
    req: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    let started = Instant::now();
    let given = req.headers().get(REQUEST_ID).and_then(|value| value.to_str().ok()).filter(|id| is_request_id(id));
    let request_id = given.map_or_else(|| uuid::Uuid::now_v7().simple().to_string(), str::to_owned);
    // Never use the path: a hook's path contains a secret, and stream ids must not become labels.
    let route = req.match_pattern().unwrap_or_else(|| UNMATCHED.to_owned());
    let method = req.method().clone();
    // Handlers record the stream and session once they know them ([`kit::telemetry::record_session`]). Both then appear in every log line,
    // and identify the trace.
    let span = tracing::info_span!(
        "request", request.id = %request_id, method = %method, route = %route,
        stream.id = tracing::field::Empty, session.id = tracing::field::Empty
    );
    let metrics = part::<Metrics>(req.request());
    let address = Address(client(&req));
    req.extensions_mut().insert(address);
    let mut response = next.call(req).instrument(span.clone()).await?;
    if let Ok(value) = HeaderValue::from_str(&request_id) {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    let status = response.status();
    metrics.http_answered(&route, method.as_str(), status.as_u16(), started.elapsed());
    span.in_scope(|| match response.response().error().map(|error| error.as_error::<ApiError>()) {
        Some(Some(error)) if status.is_server_error() => {
            tracing::error!(status = status.as_u16(), code = error.row().code, cause = %kit::telemetry::chain(error), "request failed");
        }
        Some(Some(error)) => {
            tracing::debug!(status = status.as_u16(), code = error.row().code, %error, "request refused")
        }
        _ => tracing::debug!(status = status.as_u16(), "request answered"),
    });
    Ok(response)
}

fn client(req: &ServiceRequest) -> IpAddr {
    let peer = req.peer_addr().map_or(IpAddr::from([0, 0, 0, 0]), |address| address.ip());
    let forwarded =
        req.headers().get_all("x-forwarded-for").filter_map(|value| value.to_str().ok()).collect::<Vec<_>>();
    part::<Config>(req.request()).trusted_proxies.client(peer, forwarded.into_iter())
}

fn is_request_id(text: &str) -> bool {
    !text.is_empty()
        && text.len() <= REQUEST_ID_LEN_MAX
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsafe_request_ids_are_rejected() {
        assert!(is_request_id("01JD-x_1.2"));
        for bad in ["", "a b", "a\nb", "ä", &"x".repeat(65)] {
            assert!(!is_request_id(bad), "{bad:?}");
        }
    }
}
