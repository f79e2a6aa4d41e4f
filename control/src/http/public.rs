//! The cluster's public URLs, from the settings or the request.

use crate::config::Config;
use actix_web::{HttpRequest, http::header};
use proto::{
    StreamId,
    api::{Ingest, Playback},
};
use url::{Position, Url};

const RTMP_PORT: u16 = 1935;
const SRT_PORT: u16 = 10080;

/// Whether clients use TLS, according to the settings or else the proxy.
pub fn is_https(req: &HttpRequest, config: &Config) -> bool {
    match config.site_url.as_ref().or(config.urls.edge.as_ref()) {
        Some(base) => base.scheme() == "https",
        None => request_origin(req, config).scheme() == "https",
    }
}

/// The web UI's origin. A proxy may have dropped the request's port or replaced its host, so `SITE_URL` comes first.
pub fn page_origin(req: &HttpRequest, config: &Config) -> String {
    config.site_url.as_ref().map_or_else(|| visited_origin(req, config), |site| site.origin().ascii_serialization())
}

/// The origin under which this client has opened the web UI, which may be another name of the site.
pub fn visited_origin(req: &HttpRequest, config: &Config) -> String {
    let scheme = if is_https(req, config) { "https" } else { "http" };
    format!("{scheme}://{}", &request_origin(req, config)[Position::BeforeHost..Position::AfterPort])
}

fn is_loopback(url: &Url) -> bool {
    matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"))
}

fn text(url: &Url) -> String {
    url.as_str().trim_end_matches('/').to_owned()
}

/// Base URLs without a trailing slash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bases {
    pub edge: String,
    pub hls: String,
    pub rtmp: String,
    pub srt: String,
    /// The web UI.
    pub page: String,
}

impl Bases {
    /// `key` is a stream key, or a placeholder for one.
    pub fn ingest(&self, id: &StreamId, key: &str) -> Ingest {
        let Self { edge, rtmp, .. } = self;
        // `#` is escaped because URL parsers would read it as the start of a fragment.
        let srt = format!("{}?streamid=%23!::r=live/{id},m=publish,token={key}", self.srt);
        Ingest {
            whip: format!("{edge}/rtc/v1/whip/{id}"),
            rtmp: format!("{rtmp}/live/{id}?token={key}"),
            rtmp_server: format!("{rtmp}/live"),
            rtmp_stream_key: format!("{id}?token={key}"),
            srt_backup: format!("{srt},backup=1"),
            srt,
            srt_passphrase_set: false,
            whip_backup: format!("{edge}/rtc/v1/whip/{id}?backup=1"),
            rtmp_server_backup: format!("{rtmp}/live?backup=1"),
        }
    }

    pub fn playback(&self, id: &StreamId) -> Playback {
        let Self { edge, hls, page, .. } = self;
        Playback {
            whep: format!("{edge}/rtc/v1/whep/{id}"),
            hls: format!("{hls}/live/{id}.m3u8"),
            http_flv: format!("{hls}/live/{id}.flv"),
            embed: format!("{page}/embed/{id}"),
            watch: format!("{page}/watch/{id}"),
        }
    }
}

/// The bases of all URLs that clients are given.
pub fn bases(req: &HttpRequest, config: &Config) -> Bases {
    let origin = config.site_url.clone().unwrap_or_else(|| request_origin(req, config));
    let edge = config.urls.edge.as_ref().unwrap_or(&origin);
    let host = edge.host_str().unwrap_or("localhost").to_owned();
    Bases {
        hls: text(config.urls.hls.as_ref().unwrap_or(edge)),
        rtmp: config.urls.rtmp.as_ref().map_or_else(|| format!("rtmp://{host}:{RTMP_PORT}"), text),
        srt: config.urls.srt.as_ref().map_or_else(|| format!("srt://{host}:{SRT_PORT}"), text),
        edge: text(edge),
        // A request over loopback comes from an operator on the server, whose links are for others.
        page: if config.site_url.is_none() && is_loopback(&origin) && !is_loopback(edge) {
            edge.origin().ascii_serialization()
        } else {
            page_origin(req, config)
        },
    }
}

/// The origin that the client used, from the request or a trusted proxy's headers.
fn request_origin(req: &HttpRequest, config: &Config) -> Url {
    let proxied = req.peer_addr().is_some_and(|peer| config.trusted_proxies.contains(peer.ip()));
    let text = |name: &str| req.headers().get(name).and_then(|value| value.to_str().ok());
    let forwarded = |name| if proxied { text(name)?.split(',').next().map(str::trim) } else { None };
    let scheme = forwarded("x-forwarded-proto").filter(|scheme| *scheme == "https").unwrap_or("http");
    let host = forwarded("x-forwarded-host").or_else(|| text(header::HOST.as_str())).unwrap_or("localhost");
    origin_of(scheme, host)
}

/// The `Host` header is untrusted, so only a plain host and port are accepted.
fn origin_of(scheme: &str, host: &str) -> Url {
    let read = Url::parse(&format!("{scheme}://{host}/"));
    let plain = read.ok().filter(|url| {
        url.host().is_some()
            && url.path() == "/"
            && url.query().is_none()
            && url.username().is_empty()
            && url.fragment().is_none()
    });
    plain.unwrap_or_else(|| Url::parse("http://localhost/").expect("a constant URL"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_header_gives_a_host_and_nothing_else() {
        assert_eq!(origin_of("https", "live.example.com:8443").as_str(), "https://live.example.com:8443/");
        assert_eq!(origin_of("http", "[::1]:8081").as_str(), "http://[::1]:8081/");
        for bad in ["", "a/b", "user@host", "h?x", "h#x", "a b"] {
            assert_eq!(origin_of("http", bad).as_str(), "http://localhost/", "{bad}");
        }
    }
}
