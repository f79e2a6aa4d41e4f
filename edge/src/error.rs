//! Defines every error with which a request may be refused, and the one table that gives each its status, code and title.
//!
//! `detail` is for clients. Causes of 5xx are logged where they are found, once. docs/errors.md lists the table; a test compares the two.

use actix_web::{
    HttpResponse, ResponseError,
    http::{StatusCode, header},
};
use kit::problem::Problem;

/// `Retry-After` for temporary failures in general, such as an offline stream, a full edge or an unavailable node.
const RETRY_SECONDS: u64 = 2;
/// `Retry-After` from a draining edge.
const LEAVING_RETRY_SECONDS: u64 = 1;
const CUE_RETRY_SECONDS: u64 = 1;
const FULL_RETRY_SECONDS: u64 = 5;
/// Seconds after which to try again when a publisher holds the stream and control-api did not say.
pub const BUSY_RETRY_SECONDS: u64 = 3;

/// Why a credential is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// Not a token or key of this cluster, or one whose signature or check is wrong.
    #[error("the token or stream key is not valid")]
    Unknown,
    #[error("the token or stream key has expired")]
    Expired,
    /// It was revoked, or rotated away.
    #[error("the token or stream key was revoked")]
    Revoked,
    /// It is a single-use token, and has been used.
    #[error("the token was good for one use and has been used")]
    Used,
}

/// Why a good credential does not fit this request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ScopeFault {
    /// It is for another stream.
    #[error("the credential is for another stream")]
    Stream,
    /// It allows the other role.
    #[error("the credential does not allow this: publishing and playing need a token of their own")]
    Action,
    /// It is bound to another address.
    #[error("the token is bound to another address")]
    Address,
}

/// Whose viewer limit is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LimitScope {
    #[error("this token or link")]
    Token,
    #[error("this stream")]
    Stream,
    #[error("the stream's account")]
    Account,
}

kit::problems! {
    /// A refusal. The text of a variant is its `detail`, for the client.
    #[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
    pub enum ApiError {
        #[error("see /rtc/v1/whip/{{stream}} and /rtc/v1/whep/{{stream}}")]
        RouteNotFound = NOT_FOUND "route-not-found" "No such path",
        #[error("use {allow}")]
        MethodNotAllowed { allow: &'static str } = METHOD_NOT_ALLOWED "method-not-allowed" "Method not allowed",
        #[error("{0}")]
        BadRequest(String) = BAD_REQUEST "bad-request" "Bad request",
        #[error("send Content-Type: {wanted}")]
        ContentType { wanted: &'static str } = UNSUPPORTED_MEDIA_TYPE "content-type" "Wrong content type",
        #[error("at most {limit} bytes are read")]
        BodyTooLarge { limit: usize } = PAYLOAD_TOO_LARGE "body-too-large" "Body too large",
        #[error("the body did not arrive in time")]
        BodyTimeout = REQUEST_TIMEOUT "body-timeout" "Body did not end",
        #[error("{0}")]
        SdpMalformed(String) = BAD_REQUEST "sdp-malformed" "Bad SDP offer",
        #[error("{0}")]
        SdpUnsupported(String) = UNPROCESSABLE_ENTITY "sdp-unsupported" "Offer cannot be served",
        #[error("{0}")]
        Fragment(String) = BAD_REQUEST "fragment-malformed" "Bad SDP fragment",
        #[error("open a new session instead")]
        IceRestart = UNPROCESSABLE_ENTITY "ice-restart-unsupported" "ICE restart not supported",
        #[error("send If-Match with the session's ETag, or *")]
        IfMatchMissing = PRECONDITION_REQUIRED "if-match-missing" "If-Match needed",
        #[error("If-Match does not name this session's ETag")]
        IfMatchMismatch = PRECONDITION_FAILED "if-match-mismatch" "Another ICE session",
        #[error("send Authorization: Bearer with a token or stream key, or put it in the URL as ?token=")]
        TokenMissing = UNAUTHORIZED "token-missing" "Token needed",
        #[error("{0}")]
        TokenInvalid(Fault) = UNAUTHORIZED "token-invalid" "Invalid token",
        #[error("{0}")]
        TokenScope(ScopeFault) = FORBIDDEN "token-scope" "Token is for something else",
        #[error("the stream's owner does not allow playing it on this site")]
        SiteNotAllowed = FORBIDDEN "site-not-allowed" "Site not allowed",
        #[error("the cluster did not admit the session")]
        Refused = FORBIDDEN "session-refused" "Session refused",
        #[error("the stream's account has reached its limit of {limit}")]
        QuotaExceeded { limit: &'static str } = FORBIDDEN "quota-exceeded" "Quota exceeded",
        #[error("{0} has reached its limit of viewers")]
        StreamFull(LimitScope) = TOO_MANY_REQUESTS "stream-full" "Stream is full",
        #[error("the operator's admission callback refused this client")]
        CallbackRefused = FORBIDDEN "callback-refused" "Refused by the callback",
        #[error("no stream has this id")]
        StreamNotFound = NOT_FOUND "stream-not-found" "No such stream",
        #[error("this stream is not live")]
        StreamNotLive = CONFLICT "stream-not-live" "Stream is not live",
        #[error("another publisher holds this stream")]
        StreamBusy { retry_after: u64 } = CONFLICT "stream-busy" "Stream is being published",
        #[error("too many requests from this address")]
        RateLimited { retry_after: u64 } = TOO_MANY_REQUESTS "rate-limited" "Too many requests",
        #[error("a cue's `data` may have at most {limit} bytes of UTF-8")]
        CueTooLarge { limit: usize } = PAYLOAD_TOO_LARGE "cue-too-large" "Cue too large",
        #[error("a stream takes at most {limit} cues a second")]
        CueRateLimited { limit: u64 } = TOO_MANY_REQUESTS "cue-rate-limited" "Too many cues",
        #[error("the stream cannot carry cues: {reason}")]
        CuesUnsupported { reason: &'static str } = CONFLICT "cues-unsupported" "Cues not supported",
        #[error("the stream's video has paused, so the cue was not sent")]
        CueTimeout = CONFLICT "cue-timeout" "No frame for the cue",
        #[error("the session does not exist or has ended")]
        SessionNotFound = NOT_FOUND "session-not-found" "No such session",
        #[error("no playlist names this segment, or it is gone")]
        SegmentNotFound = NOT_FOUND "segment-not-found" "No such segment",
        #[error("there is no picture of this stream now")]
        ThumbnailAbsent = NOT_FOUND "thumbnail-absent" "No thumbnail",
        #[error("this edge has no ffmpeg to make pictures with: see EDGE_FFMPEG")]
        ThumbnailsOff = NOT_FOUND "thumbnails-off" "Thumbnails are off",
        #[error("nothing that you may play was recorded in this time range")]
        RangeEmpty = NOT_FOUND "range-empty" "Nothing recorded",
        #[error("a range may cover at most {limit} {unit}; request a shorter one")]
        RangeTooLong { limit: u64, unit: &'static str } = UNPROCESSABLE_ENTITY "range-too-long" "Range too long",
        #[error("there is no such recording")]
        RecordingNotFound = NOT_FOUND "recording-not-found" "No such recording",
        #[error("this edge has no ffmpeg to make a download with: see EDGE_FFMPEG")]
        DownloadsOff = NOT_FOUND "downloads-off" "Downloads are off",
        #[error("the recording cannot be downloaded: {reason}")]
        DownloadFailed { reason: &'static str } = INTERNAL_SERVER_ERROR "download-failed" "Download failed",
        #[error("the video cannot be converted to H.264: {reason}")]
        ConversionUnavailable { reason: &'static str } = SERVICE_UNAVAILABLE "conversion-unavailable" "Conversion unavailable",
        #[error("the media node accepted the viewer and sent no media in time")]
        MediaLate = GATEWAY_TIMEOUT "media-late" "No media came",
        #[error("this edge holds as many viewers as it can; another one may have room")]
        EdgeFull = SERVICE_UNAVAILABLE "edge-full" "Edge is full",
        #[error("no media node can take the session now")]
        NodeUnavailable = SERVICE_UNAVAILABLE "node-unavailable" "No media node",
        /// This edge is draining: the load balancer's next one takes the session.
        #[error("this edge is draining, but another one can take the session")]
        Leaving = SERVICE_UNAVAILABLE "edge-leaving" "Edge is draining",
        #[error("the media node did not accept the session")]
        UpstreamRefused = BAD_GATEWAY "upstream-refused" "Media node did not answer",
        /// Redis, control-api or the cluster secret is unavailable, and the request cannot be decided without it.
        #[error("{dependency} is unavailable; retry later")]
        Unavailable { dependency: &'static str } = SERVICE_UNAVAILABLE "dependency-unavailable" "Temporarily unavailable",
        #[error("something went wrong on our side")]
        Internal = INTERNAL_SERVER_ERROR "internal" "Internal error",
    }
}

impl ApiError {
    /// Seconds for `Retry-After`, where trying again may help.
    #[expect(clippy::wildcard_enum_match_arm, reason = "most refusals are final")]
    pub const fn retry_after(&self) -> Option<u64> {
        match self {
            Self::StreamBusy { retry_after } | Self::RateLimited { retry_after } => Some(*retry_after),
            Self::CueRateLimited { .. } | Self::CueTimeout => Some(CUE_RETRY_SECONDS),
            Self::StreamFull(_) => Some(FULL_RETRY_SECONDS),
            Self::Leaving => Some(LEAVING_RETRY_SECONDS),
            Self::StreamNotLive | Self::NodeUnavailable | Self::UpstreamRefused | Self::Unavailable { .. } => {
                Some(RETRY_SECONDS)
            }
            Self::EdgeFull | Self::MediaLate | Self::ConversionUnavailable { .. } => Some(RETRY_SECONDS),
            _ => None,
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "most refusals have no challenge")]
    const fn challenge(&self) -> Option<&'static str> {
        match self {
            Self::TokenMissing => Some("Bearer realm=\"keystone\""),
            Self::TokenInvalid(_) => Some("Bearer realm=\"keystone\", error=\"invalid_token\""),
            Self::TokenScope(_) => Some("Bearer realm=\"keystone\", error=\"insufficient_scope\""),
            _ => None,
        }
    }
}

impl ResponseError for ApiError {
    fn status_code(&self) -> StatusCode {
        self.row().status
    }

    fn error_response(&self) -> HttpResponse {
        let detail = self.to_string();
        let mut response = Problem { retry_after: self.retry_after(), ..Problem::new(self.row(), &detail) }.response();
        let mut set = |name: header::HeaderName, value: &'static str| {
            response.headers_mut().insert(name, header::HeaderValue::from_static(value));
        };
        if let Some(challenge) = self.challenge() {
            set(header::WWW_AUTHENTICATE, challenge);
        }
        if let Self::MethodNotAllowed { allow } = self {
            set(header::ALLOW, allow);
        }
        if let Self::ContentType { wanted } = self {
            // RFC 9725 section 4.2 and RFC 5789 section 2.2: the header that a refused POST or PATCH learns from.
            let post = *wanted == "application/sdp";
            set(header::HeaderName::from_static(if post { "accept-post" } else { "accept-patch" }), wanted);
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    impl ApiError {
        /// One of each kind.
        pub(crate) fn all() -> Vec<Self> {
            let text = String::new;
            vec![
                Self::RouteNotFound,
                Self::RangeEmpty,
                Self::StreamFull(LimitScope::Stream),
                Self::CallbackRefused,
                Self::RangeTooLong { limit: 1, unit: "hours" },
                Self::MethodNotAllowed { allow: "GET" },
                Self::BadRequest(text()),
                Self::ContentType { wanted: "application/sdp" },
                Self::BodyTooLarge { limit: 1 },
                Self::BodyTimeout,
                Self::SdpMalformed(text()),
                Self::SdpUnsupported(text()),
                Self::Fragment(text()),
                Self::IceRestart,
                Self::IfMatchMissing,
                Self::IfMatchMismatch,
                Self::TokenMissing,
                Self::TokenInvalid(Fault::Unknown),
                Self::TokenScope(ScopeFault::Stream),
                Self::Refused,
                Self::SiteNotAllowed,
                Self::StreamNotFound,
                Self::StreamNotLive,
                Self::StreamBusy { retry_after: 1 },
                Self::RateLimited { retry_after: 1 },
                Self::CueTooLarge { limit: 1 },
                Self::CueRateLimited { limit: 1 },
                Self::CuesUnsupported { reason: "it has no video" },
                Self::CueTimeout,
                Self::SessionNotFound,
                Self::SegmentNotFound,
                Self::ThumbnailAbsent,
                Self::ThumbnailsOff,
                Self::RecordingNotFound,
                Self::DownloadsOff,
                Self::DownloadFailed { reason: "a segment is missing" },
                Self::QuotaExceeded { limit: "live streams" },
                Self::ConversionUnavailable { reason: "transcoding is turned off" },
                Self::MediaLate,
                Self::EdgeFull,
                Self::NodeUnavailable,
                Self::Leaving,
                Self::UpstreamRefused,
                Self::Unavailable { dependency: "Redis" },
                Self::Internal,
            ]
        }
    }

    #[test]
    fn the_documented_table_is_the_one_in_code() {
        let docs = include_str!("../../docs/errors.md").split("\n## edge-gateway\n").nth(1).unwrap();
        let documented: BTreeSet<(String, String)> = docs
            .lines()
            .filter_map(|line| {
                let mut cells = line.strip_prefix("| `")?.split('|').map(str::trim);
                Some((cells.next()?.trim_end_matches('`').to_owned(), cells.next()?.to_owned()))
            })
            .collect();
        let coded: BTreeSet<(String, String)> =
            ApiError::ROWS.iter().map(|row| (row.code.to_owned(), row.status.as_u16().to_string())).collect();
        assert_eq!(documented, coded);
        assert_eq!(coded.len(), ApiError::all().len(), "two kinds share a code, or `all` lacks one");
    }

    #[test]
    fn refused_tokens_are_challenged_and_retries_have_a_time() {
        let response = ApiError::TokenMissing.error_response();
        assert_eq!(response.headers().get("www-authenticate").unwrap(), "Bearer realm=\"keystone\"");
        let response = ApiError::StreamNotLive.error_response();
        assert_eq!(response.status().as_u16(), 409);
        assert_eq!(response.headers().get("retry-after").unwrap(), "2");
        let response = ApiError::MethodNotAllowed { allow: "GET, POST" }.error_response();
        assert_eq!(response.headers().get("allow").unwrap(), "GET, POST");
    }
}
