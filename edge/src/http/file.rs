//! Responds with files: it handles entity tags, ranges and cache headers, and chooses the status of an error where a player expects a file.

use crate::error::ApiError;
use actix_web::{
    HttpRequest, HttpResponse, HttpResponseBuilder, ResponseError,
    body::{BodySize, MessageBody},
    http::{
        Method, StatusCode,
        header::{
            HeaderValue, {self},
        },
    },
};
use bytes::Bytes;
use kit::problem::{Problem, Row};
use std::{
    convert::Infallible,
    ops::Range,
    pin::Pin,
    task::{Context, Poll},
};

/// Responds with a file, a part of it, or that it has not changed. It also returns how many of the file's bytes that sends.
pub(super) fn answer(
    req: &HttpRequest,
    body: Bytes,
    etag: &str,
    kind: &'static str,
    cache: String,
) -> (HttpResponse, u64) {
    let (mut response, range) = head(part(req, body.len(), etag), body.len(), etag, kind, cache);
    let Some(range) = range else { return (response.finish(), 0) };
    let sent = if req.method() == Method::HEAD { 0 } else { range.len() as u64 };
    (response.body(Pieces(body.slice(range))), sent)
}

/// The status and headers for a file of `len` bytes, and the range that the body must hold.
pub(super) fn head(
    part: Part,
    len: usize,
    etag: &str,
    kind: &'static str,
    cache: String,
) -> (HttpResponseBuilder, Option<Range<usize>>) {
    let (mut response, range) = match part {
        Part::Unchanged => (HttpResponse::NotModified(), None),
        Part::Whole => (HttpResponse::Ok(), Some(0..len)),
        Part::Some(range) => {
            let mut response = HttpResponse::PartialContent();
            let last = range.end.saturating_sub(1);
            response.insert_header((header::CONTENT_RANGE, format!("bytes {}-{last}/{len}", range.start)));
            (response, Some(range))
        }
        Part::None => {
            let mut response = HttpResponse::RangeNotSatisfiable();
            response.insert_header((header::CONTENT_RANGE, format!("bytes */{len}")));
            return (response, None);
        }
    };
    response.insert_header((header::ETAG, etag));
    response.insert_header((header::CACHE_CONTROL, cache));
    response.insert_header((header::ACCEPT_RANGES, "bytes"));
    if range.is_some() {
        response.insert_header((header::CONTENT_TYPE, HeaderValue::from_static(kind)));
    }
    (response, range)
}

/// What of a file is to be sent.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Part {
    Whole,
    Some(Range<usize>),
    Unchanged,
    /// The range is beyond its end.
    None,
}

pub(super) fn part(req: &HttpRequest, len: usize, tag: &str) -> Part {
    let text = |name| super::request::header_text(req, name);
    if text(header::IF_NONE_MATCH).is_some_and(|line| matches(line, tag)) {
        return Part::Unchanged;
    }
    // RFC 9110 section 13.1.5: another tag, or a date, means that the whole is wanted.
    if text(header::IF_RANGE).is_some_and(|line| line.trim() != tag) {
        return Part::Whole;
    }
    text(header::RANGE).map_or(Part::Whole, |line| range(line, len))
}

/// Weak comparison with a list of tags (RFC 9110 section 13.1.2).
fn matches(line: &str, tag: &str) -> bool {
    line.split(',').map(str::trim).any(|one| one == "*" || one.strip_prefix("W/").unwrap_or(one) == tag)
}

/// Parses a `Range` header. Several ranges, another unit or invalid syntax get the whole file (RFC 9110 section 14.2).
fn range(line: &str, len: usize) -> Part {
    let Some(spec) = line.trim().strip_prefix("bytes=").map(str::trim) else { return Part::Whole };
    let Some((first, last)) = spec.split_once('-') else { return Part::Whole };
    let number = |text: &str| if text.bytes().all(|b| b.is_ascii_digit()) { text.parse::<usize>().ok() } else { None };
    let range = match (first, last) {
        ("", count) => number(count).map(|count| len.saturating_sub(count)..len),
        (first, "") => number(first).map(|first| first..len),
        (first, last) => {
            let both = number(first).zip(number(last)).filter(|(first, last)| first <= last);
            both.map(|(first, last)| first..last.saturating_add(1).min(len))
        }
    };
    match range {
        // Players ask for a range of every segment, and an empty gap must not be an error.
        _ if len == 0 => Part::Whole,
        Some(range) if range.is_empty() => Part::None,
        Some(range) => Part::Some(range),
        None => Part::Whole,
    }
}

/// The error of a request for a file. A stream that is not live gets a 404, which players handle better than a 409.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(super) struct Refused(#[from] ApiError);

impl ResponseError for Refused {
    fn error_response(&self) -> HttpResponse {
        if self.0 != ApiError::StreamNotLive {
            return self.0.error_response();
        }
        let row = Row { status: StatusCode::NOT_FOUND, ..self.0.row() };
        let detail = self.to_string();
        Problem { retry_after: self.0.retry_after(), ..Problem::new(row, &detail) }.response()
    }
}

/// The chunk size of a body: large enough that a segment takes few system calls, and small enough for a CPU's cache.
const PIECE_BYTES: usize = 64 * 1024;

/// What is left to send.
#[derive(Debug)]
struct Pieces(Bytes);

impl MessageBody for Pieces {
    type Error = Infallible;

    fn size(&self) -> BodySize {
        BodySize::Sized(self.0.len() as u64)
    }

    fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Bytes, Infallible>>> {
        if self.0.is_empty() {
            return Poll::Ready(None);
        }
        let count = self.0.len().min(PIECE_BYTES);
        Poll::Ready(Some(Ok(self.0.split_to(count))))
    }

    fn try_into_bytes(self) -> Result<Bytes, Self> {
        if self.0.len() <= PIECE_BYTES { Ok(self.0) } else { Err(self) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use proptest::prelude::*;

    #[test]
    fn one_range_is_served_and_anything_else_is_the_whole() {
        let of = |line: &str| range(line, 10);
        assert_eq!(of("bytes=0-0"), Part::Some(0..1));
        assert_eq!(of("bytes=2-5"), Part::Some(2..6));
        assert_eq!(of("bytes=2-"), Part::Some(2..10));
        assert_eq!(of("bytes=-3"), Part::Some(7..10));
        assert_eq!(of("bytes=-99"), Part::Some(0..10));
        assert_eq!(of("bytes=5-99"), Part::Some(5..10));
        assert_eq!(of("bytes=10-"), Part::None);
        assert_eq!(of("bytes=-0"), Part::None);
        assert_eq!(range("bytes=0-", 0), Part::Whole);
        for whole in
            ["bytes=", "bytes=-", "bytes=5-2", "bytes=0-1,3-4", "items=0-1", "bytes=a-b", "bytes=0x1-2", "bytes=1"]
        {
            assert_eq!(of(whole), Part::Whole, "{whole}");
        }
    }

    proptest! {
        #[test]
        fn a_part_is_always_inside(line in "bytes=[0-9]{0,22}-[0-9]{0,22}", len in 0_usize..100) {
            if let Part::Some(range) = range(&line, len) {
                prop_assert!(range.start < range.end && range.end <= len);
            }
        }
    }

    #[test]
    fn conditions_come_before_ranges() {
        let of = |name: &str, value: &str| {
            let req = TestRequest::default().insert_header(("range", "bytes=1-2")).insert_header((name, value));
            part(&req.to_http_request(), 10, "\"x\"")
        };
        assert_eq!(of("if-none-match", "\"a\", W/\"x\""), Part::Unchanged);
        assert_eq!(of("if-none-match", "\"a\""), Part::Some(1..3));
        assert_eq!(of("if-range", "\"x\""), Part::Some(1..3));
        assert_eq!(of("if-range", "\"a\""), Part::Whole);
    }

    #[test]
    fn a_file_of_a_stream_that_is_not_live_is_not_found() {
        for error in ApiError::all() {
            let expected = if error == ApiError::StreamNotLive { StatusCode::NOT_FOUND } else { error.row().status };
            let text = error.to_string();
            assert_eq!(Refused(error).error_response().status(), expected, "{text}");
        }
        assert_eq!(Refused(ApiError::StreamNotLive).error_response().headers().get("retry-after").unwrap(), "2");
    }
}

#[cfg(test)]
mod pieces_tests {
    use super::*;
    use actix_web::body::to_bytes;
    use std::{future::poll_fn, pin::pin};

    #[actix_web::test]
    async fn pieces_make_up_the_whole() {
        for len in [0, 1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES - 1] {
            let whole: Bytes = (0_u8..251).cycle().take(len).collect::<Vec<_>>().into();
            assert_eq!(Pieces(whole.clone()).size(), BodySize::Sized(len as u64));
            let mut pieces = pin!(Pieces(whole.clone()));
            let mut joined = Vec::new();
            let mut longest = 0;
            while let Some(Ok(piece)) = poll_fn(|cx| pieces.as_mut().poll_next(cx)).await {
                longest = longest.max(piece.len());
                joined.extend_from_slice(&piece);
            }
            assert!(joined == whole && longest <= PIECE_BYTES, "{len}");
            assert_eq!(to_bytes(Pieces(whole.clone())).await.unwrap(), whole);
        }
    }
}
