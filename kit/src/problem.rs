//! RFC 9457 problem documents, the body of every error response.

pub use actix_web::http::StatusCode;

use actix_web::{HttpResponse, http::header};
use serde::Serialize;

/// Declares an error enum with `row` and `ROWS`. Each variant is followed by `=`, a status, a stable code and a title.
/// The title is also the variant's doc comment.
#[macro_export]
macro_rules! problems {
    ($(#[$meta:meta])* $vis:vis enum $name:ident {
        $($(#[$of:meta])* $variant:ident $({$($fields:tt)*})? $(($($types:tt)*))? = $status:ident $code:literal $title:literal,)+
    }) => {
        $(#[$meta])*
        $vis enum $name { $(#[doc = $title] $(#[$of])* $variant $({$($fields)*})? $(($($types)*))?,)+ }

        impl $name {
            /// The whole table, in the order of the variants.
            pub const ROWS: &'static [$crate::problem::Row] =
                &[$($crate::problem::Row {
                    service: env!("CARGO_PKG_NAME"),
                    status: $crate::problem::StatusCode::$status,
                    code: $code,
                    title: $title,
                }),+];

            /// Status, stable code and title.
            pub const fn row(&self) -> $crate::problem::Row {
                let (status, code, title) = match self {
                    $(Self::$variant { .. } => ($crate::problem::StatusCode::$status, $code, $title),)+
                };
                $crate::problem::Row { service: env!("CARGO_PKG_NAME"), status, code, title }
            }
        }
    };
}

/// One row of a service's error table.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    /// The crate that declares the table, `control` or `edge`. A code can have an entry for each in the manual.
    pub service: &'static str,
    /// 4xx or 5xx.
    pub status: StatusCode,
    /// Stable name clients may match on, e.g. `stream-not-found`.
    pub code: &'static str,
    /// Short human title, the same for every occurrence.
    pub title: &'static str,
}

#[derive(Debug, Clone)]
pub struct Problem<'a> {
    pub row: Row,
    /// What to do about it, for the client; never the cause of a 5xx.
    pub detail: &'a str,
    /// Which input was wrong, as a path into the body (`title`), if one was.
    pub field: Option<&'a str>,
    /// Seconds after which to try again.
    pub retry_after: Option<u64>,
}

#[derive(Serialize)]
struct Body<'a> {
    r#type: String,
    title: &'a str,
    status: u16,
    code: &'a str,
    detail: &'a str,
    /// `MediaMTX`'s page reads this member of a 400.
    error: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<&'a str>,
    /// The error's entry in the manual, on the web UI's origin. `web/manual/page.ts` makes the anchor.
    docs: String,
}

impl<'a> Problem<'a> {
    /// A problem without the optional fields.
    pub const fn new(row: Row, detail: &'a str) -> Self {
        Self { row, detail, field: None, retry_after: None }
    }

    pub fn response(&self) -> HttpResponse {
        let mut response = HttpResponse::build(self.row.status);
        response.insert_header((header::CONTENT_TYPE, "application/problem+json"));
        response.insert_header((header::CACHE_CONTROL, "no-store"));
        if let Some(seconds) = self.retry_after {
            response.insert_header((header::RETRY_AFTER, seconds.to_string()));
        }
        response.json(Body {
            r#type: format!("urn:keystone:{}", self.row.code),
            title: self.row.title,
            status: self.row.status.as_u16(),
            code: self.row.code,
            detail: self.detail,
            error: self.detail,
            field: self.field,
            docs: format!("/docs/errors.html#{}-{}", self.row.service, self.row.code),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::body::MessageBody;

    #[test]
    fn a_problem_is_json_with_a_stable_code() {
        let row = Row { service: "edge", status: StatusCode::CONFLICT, code: "stream-busy", title: "Stream busy" };
        let response = Problem { retry_after: Some(2), ..Problem::new(row, "somebody publishes it") }.response();
        assert_eq!(response.headers().get("content-type").unwrap(), "application/problem+json");
        assert_eq!(response.headers().get("retry-after").unwrap(), "2");
        let body = response.into_body().try_into_bytes().unwrap();
        let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(body["type"], "urn:keystone:stream-busy");
        assert_eq!(body["error"], body["detail"]);
        assert_eq!(body["docs"], "/docs/errors.html#edge-stream-busy");
        assert!(body.get("field").is_none());
    }
}
