//! JSON bodies with size and time limits. Errors name the unknown, missing or malformed field.

use crate::error::ApiError;
use actix_web::{FromRequest, HttpRequest, dev::Payload, http::header, web};
use futures_util::{StreamExt as _, future::LocalBoxFuture};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// The maximum size of a [`Json`] or [`MaybeJson`] body. For scale, a reservation with 64 nodes is 6 KiB.
pub const BODY_BYTES_MAX: usize = 16 * 1024;
pub const BODY_SECONDS_MAX: u64 = 10;

/// For small bodies. Large ones are an [`super::upload::Upload`], which limits how many are held at once.
pub async fn read(payload: web::Payload, limit: usize) -> Result<Vec<u8>, ApiError> {
    read_into(Vec::new(), payload, limit).await
}

pub(super) async fn read_into(mut body: Vec<u8>, mut payload: web::Payload, limit: usize) -> Result<Vec<u8>, ApiError> {
    let whole = async {
        while let Some(chunk) = payload.next().await {
            let chunk = chunk.map_err(|_| ApiError::bad_request("the request body is incomplete"))?;
            if body.len() + chunk.len() > limit {
                return Err(ApiError::BodyTooLarge { limit });
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    };
    let read = tokio::time::timeout(Duration::from_secs(BODY_SECONDS_MAX), whole).await;
    read.unwrap_or(Err(ApiError::BodyTimeout { seconds: BODY_SECONDS_MAX }))
}

/// Reads JSON, naming the field at fault.
pub fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ApiError> {
    // Editors and shells on Windows write a byte order mark, which RFC 8259, 8.1 allows parsers to ignore.
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    let mut json = serde_json::Deserializer::from_slice(bytes);
    let value = serde_path_to_error::deserialize(&mut json).map_err(|error| bad_field(&error))?;
    json.end().map_err(|error| ApiError::bad_request(error.to_string()))?;
    Ok(value)
}

pub(super) fn bad_field(error: &serde_path_to_error::Error<impl std::fmt::Display>) -> ApiError {
    let path = error.path().to_string();
    let detail = error.inner().to_string();
    // serde names a missing field only in its message; the path is that of the enclosing object.
    let missing = detail.strip_prefix("missing field `").and_then(|rest| rest.split('`').next());
    let field = match (path.as_str(), missing) {
        (".", Some(name)) => Some(name.to_owned()),
        (_, Some(name)) => Some(format!("{path}.{name}")),
        (".", None) => None,
        (_, None) => Some(path),
    };
    ApiError::BadRequest { field, detail }
}

/// The body's SHA-256 in hexadecimal, which distinguishes a retry from a different request.
type Hash = String;

/// The value of a body, if there is one, and its hash.
async fn whole<T: DeserializeOwned>(req: HttpRequest, mut payload: Payload) -> Result<(Option<T>, Hash), ApiError> {
    let value = req.headers().get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let kind = value.split(';').next().unwrap_or_default().trim();
    let payload = web::Payload::from_request(&req, &mut payload).await.map_err(ApiError::internal_text)?;
    let bytes = read(payload, BODY_BYTES_MAX).await?;
    let value = match (bytes.is_empty(), kind.eq_ignore_ascii_case("application/json")) {
        (true, _) => None,
        (false, true) => Some(parse(&bytes)?),
        (false, false) => return Err(ApiError::MediaType),
    };
    Ok((value, proto::secret::sha256_hex(&bytes)))
}

#[derive(Debug)]
pub struct Json<T> {
    pub value: T,
    pub hash: Hash,
}

impl<T: DeserializeOwned + 'static> FromRequest for Json<T> {
    type Error = ApiError;
    type Future = LocalBoxFuture<'static, Result<Self, ApiError>>;
    fn from_request(req: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let read = whole(req.clone(), payload.take());
        Box::pin(async move {
            let (value, hash) = read.await?;
            Ok(Self { value: value.ok_or_else(|| ApiError::bad_request("the body is missing"))?, hash })
        })
    }
}

/// An optional JSON body.
#[derive(Debug)]
pub struct MaybeJson<T> {
    pub value: Option<T>,
    pub hash: Hash,
}

impl<T: DeserializeOwned + 'static> FromRequest for MaybeJson<T> {
    type Error = ApiError;
    type Future = LocalBoxFuture<'static, Result<Self, ApiError>>;
    fn from_request(req: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let read = whole(req.clone(), payload.take());
        Box::pin(async move { read.await.map(|(value, hash)| Self { value, hash }) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::api::{CreateStream, CreateToken};

    fn field<T: DeserializeOwned + std::fmt::Debug>(json: &str) -> Option<String> {
        let error = parse::<T>(json.as_bytes()).unwrap_err();
        let ApiError::BadRequest { field, .. } = error else { panic!("{error:?}") };
        field
    }

    #[test]
    fn the_field_at_fault_is_named() {
        assert_eq!(field::<CreateStream>(r#"{"title":"a","colour":1}"#).as_deref(), Some("colour"));
        assert_eq!(field::<CreateStream>("{}").as_deref(), Some("title"));
        assert_eq!(field::<CreateStream>(r#"{"title":1}"#).as_deref(), Some("title"));
        assert_eq!(field::<CreateStream>(r#"{"title":"a","visibility":"secret"}"#).as_deref(), Some("visibility"));
        assert_eq!(field::<CreateToken>(r#"{"action":"play","ip":"x"}"#).as_deref(), Some("ip"));
        assert_eq!(field::<CreateStream>("[").as_deref(), None);
        assert_eq!(field::<CreateStream>(r#"{"title":"a"} x"#).as_deref(), None);
    }
}
