//! Which pages of other origins may read the API's responses.

use actix_cors::Cors;
use actix_web::{
    Error,
    body::MessageBody,
    dev::{ServiceRequest, ServiceResponse},
    http::{
        Method,
        header::{self, HeaderValue},
    },
    middleware::Next,
};

/// What `<keystone-player>` reads from any site. For a private stream, they need a play token in the query.
const PLAYER_ROUTES: [&str; 3] =
    ["/v1/streams/{stream}", "/v1/streams/{stream}/recordings", "/v1/streams/{stream}/timeline"];

/// How long a browser may cache a preflight response, in seconds.
const PREFLIGHT_SECONDS: usize = 3600;

/// Lets pages of these origins call the API, with credentials (the refresh cookie).
pub fn for_origins(origins: &[String]) -> Cors {
    let cors = Cors::default()
        .allowed_methods([Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allowed_headers([header::AUTHORIZATION, header::CONTENT_TYPE])
        .allowed_headers(["idempotency-key", "x-keystone", "x-request-id", "last-event-id"])
        .expose_headers([
            "retry-after",
            "x-request-id",
            "location",
            "idempotency-replayed",
            "link",
            "x-keystone-truncated",
        ])
        .supports_credentials()
        .max_age(PREFLIGHT_SECONDS);
    origins.iter().fold(cors, |cors, origin| cors.allowed_origin(origin))
}

/// Lets any page `GET` [`PLAYER_ROUTES`]. Browsers accept `*` only for requests without cookies, and `Authorization` needs a preflight, which
/// only [`for_origins`] answers.
pub async fn for_players(
    req: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    let is_open =
        req.method() == Method::GET && req.match_pattern().is_some_and(|route| PLAYER_ROUTES.contains(&route.as_str()));
    let mut response = next.call(req).await?;
    let headers = response.headers_mut();
    if is_open && !headers.contains_key(header::ACCESS_CONTROL_ALLOW_ORIGIN) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
        headers.remove(header::ACCESS_CONTROL_ALLOW_CREDENTIALS);
    }
    Ok(response)
}
