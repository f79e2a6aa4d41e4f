//! Reads the parts of a request that handlers share: its path, query, credential, body, and the client's address.
//!
//! All of it is untrusted. Bodies and queries have size limits, and `X-Forwarded-*` headers count only if a trusted proxy
//! wrote them.

use super::{Listener, Services};
use crate::error::ApiError;
use actix_web::{HttpRequest, http::header, web};
use futures_util::StreamExt as _;
use kit::net::Networks;
use proto::StreamId;
use std::{net::IpAddr, time::Duration};

/// How long a client may take to send a body. Clients wait 8 s for an answer at least, and the node needs its share.
pub(super) const BODY_WITHIN: Duration = Duration::from_secs(3);
/// How much of a body that is too large is read and dropped before it is refused, in bytes: closing while the client still sends would lose
/// the answer in a connection reset.
const DISCARD_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The first value of a header, if it is visible ASCII.
pub(super) fn header_text(req: &HttpRequest, name: header::HeaderName) -> Option<&str> {
    req.headers().get(name)?.to_str().ok()
}

/// The last part of a path as it was sent: names are never percent-encoded, so one that is cannot exist.
pub(super) fn last(req: &HttpRequest) -> &str {
    req.uri().path().rsplit('/').next().unwrap_or_default()
}

/// The stream a path ends in.
pub(super) fn stream(req: &HttpRequest) -> Result<StreamId, ApiError> {
    StreamId::parse(last(req)).map_err(|_| ApiError::StreamNotFound)
}

/// The credential of an `Authorization: Bearer` header, `None` when there is no such header.
///
/// Other schemes are meant for a proxy in front, such as its password prompt, and browsers repeat them on every request. A value without a
/// scheme or without a credential is refused.
pub(super) fn bearer(req: &HttpRequest) -> Result<Option<String>, ApiError> {
    let Some(value) = req.headers().get(header::AUTHORIZATION) else { return Ok(None) };
    let text = String::from_utf8_lossy(value.as_bytes());
    let (scheme, credential) = text.trim().split_once(' ').ok_or(ApiError::TokenMissing)?;
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Ok(None);
    }
    if !credential.is_ascii() {
        return Err(ApiError::TokenMissing);
    }
    Ok(Some(credential.trim().to_owned()))
}

/// The Bearer, else the value of `?token=`.
pub(super) fn credential(req: &HttpRequest) -> Result<Option<String>, ApiError> {
    match bearer(req)? {
        Some(credential) => Ok(Some(credential)),
        None => Ok(value(req.query_string(), "token")),
    }
}

/// The `Referer`.
pub(super) fn page(req: &HttpRequest) -> Option<String> {
    header_text(req, header::REFERER).map(str::to_owned)
}

/// Whether a query value says yes: `1` or `true`.
pub(super) fn flag(req: &HttpRequest, name: &str) -> bool {
    value(req.query_string(), name).is_some_and(|value| matches!(value.as_str(), "1" | "true"))
}

/// Whether `Accept-Encoding` lists gzip with a weight above zero.
pub(super) fn accepts_gzip(req: &HttpRequest) -> bool {
    let line = header_text(req, header::ACCEPT_ENCODING).unwrap_or_default();
    line.split(',').any(|entry| {
        let (coding, weight) = entry.split_once(';').unwrap_or((entry, "1"));
        let is_gzip = coding.trim().eq_ignore_ascii_case("gzip");
        is_gzip && weight.contains(|digit| ('1'..='9').contains(&digit))
    })
}

/// Refuses any other media type than `wanted`.
pub(super) fn require_type(req: &HttpRequest, wanted: &'static str) -> Result<(), ApiError> {
    match header_text(req, header::CONTENT_TYPE) {
        Some(value) if is_media_type(value, wanted) => Ok(()),
        _ => Err(ApiError::ContentType { wanted }),
    }
}

/// The client's address. Behind a trusted proxy, it is taken from `X-Forwarded-For`.
pub(super) fn client(req: &HttpRequest, services: &Services) -> Result<IpAddr, ApiError> {
    let peer = peer(req).ok_or(ApiError::Internal)?;
    if !is_from_proxy(req, services) {
        return Ok(peer.to_canonical());
    }
    let lines: Vec<&str> = req.headers().get_all(header::X_FORWARDED_FOR).filter_map(|v| v.to_str().ok()).collect();
    Ok(services.config.trusted_proxies.client(peer, lines.into_iter()))
}

/// The client's address, if it is among `networks`. Nobody inside sends `X-Forwarded-For`, so a request that has it came through a proxy, which must be one that is
/// trusted.
pub(super) fn inside(req: &HttpRequest, services: &Services, networks: &Networks) -> Result<Option<IpAddr>, ApiError> {
    let proxied = req.headers().contains_key(header::X_FORWARDED_FOR) || req.headers().contains_key(header::FORWARDED);
    let by_trusted = is_from_proxy(req, services);
    let from = client(req, services)?;
    let is_inside = networks.contains(from) && (!proxied || by_trusted);
    Ok(is_inside.then_some(from))
}

/// The origin (`scheme://host[:port]`) that a client used, without a slash at the end. Forwarded values count only from a
/// trusted proxy. `None` when the request names no usable host.
pub(super) fn origin(req: &HttpRequest, services: &Services) -> Option<String> {
    let trusted = is_from_proxy(req, services);
    let forwarded = |name| if trusted { header_text(req, name) } else { None };
    let host = match header_text(req, header::HOST) {
        Some(host) => Some(host),
        None => req.uri().authority().map(|authority| authority.as_str()),
    };
    let scheme = if is_tls(req) { Some("https") } else { forwarded(header::X_FORWARDED_PROTO) };
    origin_of(host, scheme, forwarded(header::X_FORWARDED_HOST))
}

fn origin_of(sent: Option<&str>, forwarded_proto: Option<&str>, forwarded_host: Option<&str>) -> Option<String> {
    let scheme = match forwarded_proto.map(first_entry) {
        Some(proto) if proto.eq_ignore_ascii_case("https") => "https",
        _ => "http",
    };
    let host = match (forwarded_host.map(first_entry), sent) {
        (Some(forwarded), _) if is_authority(forwarded) => forwarded,
        (_, Some(sent)) if is_authority(sent) => sent,
        _ => return None,
    };
    Some(format!("{scheme}://{host}"))
}

/// The first entry of a comma-separated list.
fn first_entry(list: &str) -> &str {
    list.split(',').next().unwrap_or_default().trim()
}

/// `host[:port]` in the characters that hosts, IPv4 and bracketed IPv6 addresses have; anything else could bend the URL it goes into.
fn is_authority(text: &str) -> bool {
    let legal = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_' | b':' | b'[' | b']');
    !text.is_empty() && text.len() <= 255 && text.bytes().all(legal)
}

fn is_tls(req: &HttpRequest) -> bool {
    req.app_data::<Listener>() == Some(&Listener::Tls)
}

/// Whether a trusted proxy wrote the `X-Forwarded-*` headers. A TCP balancer cannot, so at the TLS listener they are always the client's own.
fn is_from_proxy(req: &HttpRequest, services: &Services) -> bool {
    !is_tls(req) && peer(req).is_some_and(|peer| services.config.trusted_proxies.contains(peer))
}

fn peer(req: &HttpRequest) -> Option<IpAddr> {
    req.peer_addr().map(|address| address.ip())
}

/// Reads a body of at most `limit` bytes within [`BODY_WITHIN`].
pub(super) async fn body(req: &HttpRequest, payload: web::Payload, limit: usize) -> Result<Vec<u8>, ApiError> {
    if let Some(text) = header_text(req, header::CONTENT_LENGTH)
        && let Ok(announced) = text.parse::<usize>()
        && announced > DISCARD_BYTES_MAX
    {
        return Err(ApiError::BodyTooLarge { limit });
    }
    let read = tokio::time::timeout(BODY_WITHIN, collect(payload, limit)).await;
    read.map_err(|_| ApiError::BodyTimeout)?
}

async fn collect(mut payload: web::Payload, limit: usize) -> Result<Vec<u8>, ApiError> {
    let mut body = Vec::new();
    let mut seen = 0_usize;
    while let Some(chunk) = payload.next().await {
        let chunk = chunk.map_err(|_| ApiError::SdpMalformed("the body broke off before its end".to_owned()))?;
        seen = seen.saturating_add(chunk.len());
        if seen > DISCARD_BYTES_MAX {
            break;
        }
        if seen <= limit {
            body.extend_from_slice(&chunk);
        }
    }
    if seen > limit { Err(ApiError::BodyTooLarge { limit }) } else { Ok(body) }
}

/// SDP offers and answers.
pub(super) const SDP: &str = "application/sdp";
pub(super) const FRAGMENT: &str = "application/trickle-ice-sdpfrag";

/// Whether a `Content-Type` names `wanted`: case is ignored and so are parameters (RFC 9110 section 8.3.1).
pub(super) fn is_media_type(value: &str, wanted: &str) -> bool {
    let essence = value.split(';').next().unwrap_or_default();
    essence.trim().eq_ignore_ascii_case(wanted)
}

/// Compares `If-Match` with a session's tag, strongly: `W/"x"` matches nothing (RFC 9110 section 13.1.1).
///
/// `*` matches every session, and so does `"*"`: RFC 9725's own example quotes it and `MediaMTX` sends it. `lines` are the header's lines in
/// order; `current` has its quotes.
pub(super) fn if_match<'a>(lines: impl Iterator<Item = &'a str>, current: &str) -> Result<(), ApiError> {
    let mut present = false;
    for line in lines {
        present = true;
        if line.trim() == "*" || strong_tags(line).any(|tag| tag == current || tag == "\"*\"") {
            return Ok(());
        }
    }
    Err(if present { ApiError::IfMatchMismatch } else { ApiError::IfMatchMissing })
}

/// The strong entity tags of a list, quotes included. A comma inside quotes belongs to the tag; text outside quotes is no tag.
fn strong_tags(line: &str) -> impl Iterator<Item = &str> {
    let mut rest = line;
    std::iter::from_fn(move || {
        loop {
            let start = rest.find('"')?;
            let (before, quoted) = rest.split_at(start);
            let end = quoted.get(1..)?.find('"')? + 2;
            let (tag, tail) = quoted.split_at(end);
            rest = tail;
            if !before.trim_end().ends_with("W/") {
                return Some(tag);
            }
        }
    })
}

/// Longest query that is looked at, in bytes: a token is under 2 KiB.
pub(super) const QUERY_LEN_MAX: usize = 8 * 1024;

const AMBIGUOUS: &str = "the query can be read in two ways: it must be `name=value` joined by `&`, without `;` and `,`";

/// The values of a query in SRS's form that mean something here. All others are dropped.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct SrsQuery<'a> {
    pub(super) app: Option<&'a str>,
    pub(super) stream: Option<&'a str>,
    pub(super) token: Option<&'a str>,
    pub(super) action: Option<&'a str>,
}

impl<'a> SrsQuery<'a> {
    /// Reads the text behind `?`. Like SRS, it does not percent-decode values.
    ///
    /// A query with `;`, `,`, or a part that is not `name=value` is refused, because SRS's parser misreads those.
    pub(super) fn parse(text: &'a str) -> Result<Self, ApiError> {
        let ambiguous = || ApiError::BadRequest(AMBIGUOUS.to_owned());
        if text.len() > QUERY_LEN_MAX {
            return Err(ApiError::BadRequest("the query is too long".to_owned()));
        }
        if text.contains([';', ',']) {
            return Err(ambiguous());
        }
        let mut query = Self::default();
        let text = text.strip_suffix('&').unwrap_or(text);
        if text.is_empty() {
            return Ok(query);
        }
        for part in text.split('&') {
            let (name, value) = part.split_once('=').ok_or_else(ambiguous)?;
            if value.contains('=') {
                return Err(ambiguous());
            }
            let slot = match name {
                "app" => &mut query.app,
                "stream" => &mut query.stream,
                "token" => &mut query.token,
                "action" => &mut query.action,
                _ => continue,
            };
            if slot.replace(value).is_some() {
                return Err(ApiError::BadRequest(format!("the query names `{name}` twice")));
            }
        }
        Ok(query)
    }
}

/// The first non-empty value of `name` in an ordinary query, percent-decoded; `None` if there is none, or if the query
/// is over [`QUERY_LEN_MAX`].
pub(super) fn value(text: &str, name: &str) -> Option<String> {
    if text.len() > QUERY_LEN_MAX {
        return None;
    }
    let mut pairs = url::form_urlencoded::parse(text.as_bytes());
    let (_, value) = pairs.find(|(key, value)| key == name && !value.is_empty())?;
    Some(value.into_owned())
}

/// What a `webrtc://` URL of SRS's JSON form names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StreamUrl<'a> {
    pub(super) app: &'a str,
    pub(super) stream: &'a str,
    /// What stands behind `?`, or nothing.
    pub(super) query: &'a str,
}

impl<'a> StreamUrl<'a> {
    /// Reads `scheme://host[:port]/app/stream[?query]`; `None` for any other shape.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let mut parts = place.split('/');
        let host = parts.next()?;
        let app = parts.next()?;
        let stream = parts.next()?;
        if parts.next().is_some() || [scheme, host, app, stream].contains(&"") {
            return None;
        }
        Some(Self { app, stream, query })
    }
}

/// Whether it has this method and another edge's ticket. The port is public, so without one the routes between edges do not exist.
pub(super) fn is_from_peer_by(
    method: &actix_web::http::Method,
    req: &HttpRequest,
    peers: &crate::cluster::peers::Peers,
) -> bool {
    let Ok(Some(ticket)) = bearer(req) else { return false };
    req.method() == method && peers.accepts(&ticket, req.path())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn only_the_tag_or_a_star_matches(line in "[\"W/*, a-c]{0,24}") {
            let named = line.contains("\"abc\"") || line.contains('*');
            prop_assert!(named || if_match([line.as_str()].into_iter(), "\"abc\"").is_err());
        }

        #[test]
        fn an_origin_has_no_room_for_a_path(host: String, forwarded: String) {
            if let Some(origin) = origin_of(Some(&host), None, Some(&forwarded)) {
                let authority = origin.strip_prefix("http://").unwrap();
                prop_assert!(!authority.is_empty() && !authority.contains(['/', '?', '#', '@', '\\', ' ', '\r', '\n']));
            }
        }
    }

    #[test]
    fn media_types_ignore_case_and_parameters() {
        assert!(is_media_type("Application/SDP; charset=utf-8", SDP));
        assert!(!is_media_type("application/sdpx", SDP));
        assert!(!is_media_type("", SDP));
    }

    #[test]
    fn if_match_is_strong_and_takes_lists() {
        let tag = "\"abc\"";
        let check = |lines: &[&str]| if_match(lines.iter().copied(), tag);
        assert_eq!(check(&[]), Err(ApiError::IfMatchMissing));
        for ok in ["*", " * ", "\"*\"", "\"abc\"", "\"a\", \"abc\"", "\"a,b\",\"abc\""] {
            assert_eq!(check(&[ok]), Ok(()), "{ok}");
        }
        for bad in ["", "abc", "\"stale\"", "W/\"abc\"", "\"a\", W/\"abc\"", "\"abc", "**", "\"a,\"abc\"\""] {
            assert_eq!(check(&[bad]), Err(ApiError::IfMatchMismatch), "{bad}");
        }
        assert_eq!(check(&["\"a\"", "\"abc\""]), Ok(()), "several lines are one list");
    }

    #[test]
    fn the_origin_is_what_the_client_typed() {
        let of = |host, proto, forwarded| origin_of(host, proto, forwarded).unwrap_or_default();
        let direct = Some("edge:8082");
        assert_eq!(of(direct, None, None), "http://edge:8082");
        assert_eq!(of(direct, Some("https, http"), Some("live.example")), "https://live.example");
        assert_eq!(of(None, None, None), "");
        assert_eq!(of(Some("a/b?c"), None, None), "");
        assert_eq!(of(direct, None, Some("a@b")), "http://edge:8082");
        assert_eq!(of(Some("[::1]:80"), None, None), "http://[::1]:80");
    }
}

#[cfg(test)]
mod query_tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    #[test]
    fn srs_form_takes_four_names_and_drops_the_rest() {
        let query = SrsQuery::parse("app=live&stream=cam&token=T&eip=1.2.3.4&ice-ufrag=abcd&x=&").unwrap();
        assert_eq!(query, SrsQuery { app: Some("live"), stream: Some("cam"), token: Some("T"), action: None });
        assert_eq!(SrsQuery::parse("").unwrap(), SrsQuery::default());
    }

    #[test]
    fn what_srs_would_read_otherwise_is_refused() {
        for bad in [
            "app=live&stream=a;stream=b",
            "stream=good&a=b=stream=evil",
            "stream=good&token=abc==,stream,evil",
            "flag&app=live&stream=x",
            "&stream=x",
            "a=b&&stream=x",
        ] {
            assert_eq!(SrsQuery::parse(bad), Err(ApiError::BadRequest(AMBIGUOUS.to_owned())), "{bad}");
        }
        let why = |text: &str| SrsQuery::parse(text).unwrap_err().to_string();
        assert_eq!(why("stream=a&stream=b"), "the query names `stream` twice");
        assert_eq!(why(&"x".repeat(QUERY_LEN_MAX + 1)), "the query is too long");
    }

    /// SRS's own reader (`srs_parse_query_string`, 5.0.216): split at any of the separators, pair what comes out, the last of a name wins.
    fn as_srs_reads(text: &str) -> BTreeMap<String, String> {
        let mut words = Vec::new();
        let mut rest = text;
        while let Some(at) = rest.find(['=', ',', '&', ';']) {
            words.push(rest[..at].to_owned());
            let double = rest[at..].starts_with("&&");
            rest = &rest[at + if double { 2 } else { 1 }..];
        }
        if !rest.is_empty() {
            words.push(rest.to_owned());
        }
        words.chunks(2).map(|pair| (pair[0].clone(), pair.get(1).cloned().unwrap_or_default())).collect()
    }

    proptest! {
        #[test]
        fn what_is_taken_means_the_same_to_srs(text in "((app|stream|token|x)?[=&;,a-c]?){0,12}") {
            if let Ok(query) = SrsQuery::parse(&text) {
                let srs = as_srs_reads(&text);
                for (name, value) in [("app", query.app), ("stream", query.stream), ("token", query.token)] {
                    prop_assert_eq!(srs.get(name).map(String::as_str), value, "{} in {:?}", name, text);
                }
            }
        }

        #[test]
        fn no_text_makes_a_reader_panic(text: String, name: String) {
            drop((SrsQuery::parse(&text), StreamUrl::parse(&text), value(&text, &name)));
        }
    }

    #[test]
    fn ordinary_values_are_decoded() {
        assert_eq!(value("a=1&token=a%2Db", "token").as_deref(), Some("a-b"));
        assert_eq!(value("token=&takeover=1", "token"), None);
    }

    #[test]
    fn stream_urls_have_one_shape() {
        let url = StreamUrl::parse("webrtc://h:1985/live/cam?token=T").unwrap();
        assert_eq!((url.app, url.stream, url.query), ("live", "cam", "token=T"));
        for bad in
            ["", "cam", "webrtc://h/live", "webrtc://h/live/", "webrtc://h/live/a/b", "webrtc:///live/a", "://h/live/a"]
        {
            assert_eq!(StreamUrl::parse(bad), None, "{bad}");
        }
    }
}
