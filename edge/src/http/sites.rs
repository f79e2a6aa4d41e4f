//! Applies a stream's allowed sites to the requests of browsers.

use super::{Services, request};
use crate::error::ApiError;
use actix_web::{
    Error, HttpRequest,
    body::MessageBody,
    dev::{ServiceRequest, ServiceResponse},
    http::Method,
    middleware::Next,
    web,
};
use proto::{
    StreamId,
    viewer::{self, Viewer},
};
use url::Url;

/// The origin of a page that hides it.
const HIDDEN: &str = "null";

/// The origin of the page that made a request, unless it is the installation's own. Programs other than browsers name none.
fn foreign_page(req: &HttpRequest, services: &Services) -> Option<String> {
    let header = |name: &str| req.headers().get(name).map(|value| value.to_str().unwrap_or(HIDDEN));
    let fetch_site = header("sec-fetch-site");
    if matches!(fetch_site, Some("same-origin" | "none")) {
        return None;
    }
    // A `<video>` element sends no `Origin`.
    let referrer = || Some(Url::parse(header("referer")?).ok()?.origin().ascii_serialization());
    let page =
        header("origin").map(str::to_owned).or_else(referrer).or_else(|| fetch_site.map(|_| HIDDEN.to_owned()))?;
    let configured = services.config.base_url.as_ref().map(|base| base.origin().ascii_serialization());
    let is_own = configured.as_ref() == Some(&page) || request::origin(req, services).as_ref() == Some(&page);
    (!is_own).then_some(page)
}

pub(super) async fn check(req: &HttpRequest, services: &Services, stream: &StreamId) -> Result<(), ApiError> {
    let Some(page) = foreign_page(req, services) else { return Ok(()) };
    let client = request::client(req, services)?;
    services.broker.admission.check_site(stream, &page, client, || has_viewer_value(req, services, stream)).await
}

/// Whether the request is that of an HLS player which an edge has admitted.
fn has_viewer_value(req: &HttpRequest, services: &Services, stream: &StreamId) -> bool {
    let value = request::value(req.query_string(), viewer::PARAM);
    let secrets = services.cluster.replica.secrets();
    value.zip(secrets).is_some_and(|(value, secrets)| Viewer::open(&value, &secrets.keyring, stream).is_ok())
}

/// Checks every request for media. The stream's id follows the folder, as in `/live/{stream}.m3u8` and `/live/{stream}/…`.
pub(super) async fn guard(
    req: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    // The router's path is percent-decoded, as the handlers' parameters are.
    let stream = req.match_info().as_str().split(['/', '.']).nth(2).and_then(|id| StreamId::parse(id).ok());
    if let (Some(stream), Some(services)) = (stream, req.app_data::<web::Data<Services>>())
        && req.method() != Method::OPTIONS
        && let Err(refusal) = check(req.request(), services, &stream).await
    {
        return Ok(req.error_response(refusal).map_into_right_body());
    }
    next.call(req).await.map(ServiceResponse::map_into_left_body)
}
