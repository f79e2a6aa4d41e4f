//! Probes the public addresses and the services.

use super::facts::{Certificate, Path, Port, ProbeResult, Service, Visit};
use proto::api::ClientConnection;
use std::{net::SocketAddr, time::Duration};
use supervisor::ready::root_cause;
use tokio::net::{TcpStream, UdpSocket};

/// The timeout per probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);
/// How long to wait for an ICMP port unreachable message.
const UDP_TIMEOUT: Duration = Duration::from_millis(700);
/// Ports that must be closed on the public address.
const PRIVATE: [(&str, u16); 4] = [("SRS API", 1985), ("Postgres", 5432), ("Redis", 6379), ("control-api", 8081)];
/// RFC 8489: a binding request without attributes.
const BINDING: [u8; 20] =
    [0, 1, 0, 0, 0x21, 0x12, 0xa4, 0x42, b'k', b'e', b'y', b's', b't', b'o', b'n', b'e', b'd', b'o', b'c', b't'];

/// The HTTP client for the probes.
pub(super) fn client() -> reqwest::Client {
    reqwest::Client::builder()
        .no_proxy()
        .timeout(PROBE_TIMEOUT)
        .tls_info(true)
        .redirect(reqwest::redirect::Policy::none())
        .build()
        .expect("a plain client can be built")
}

/// Asks control-api how a request through `origin` reaches it.
pub(super) async fn visit(http: &reqwest::Client, origin: &str, api: &str) -> ProbeResult<Visit> {
    let url = format!("{origin}{}/v1/site/connection", api.trim_end_matches('/'));
    let request = async { http.get(&url).send().await?.error_for_status()?.json::<ClientConnection>().await };
    let seen = request.await.map_err(|error| format!("{url}: {}", root_cause(&error.without_url())))?;
    Ok(Visit { origin: origin.to_owned(), is_own_address: kit::net::is_own(seen.address), seen })
}

/// The certificate of an https origin, verified as a browser would.
pub(super) async fn certificate(http: &reqwest::Client, origin: &str) -> ProbeResult<Certificate> {
    let answer = http.get(origin).send().await.map_err(|error| root_cause(&error))?;
    let info = answer.extensions().get::<reqwest::tls::TlsInfo>();
    let der = info.and_then(reqwest::tls::TlsInfo::peer_certificate).ok_or("the server sent no certificate")?;
    let parsed: x509_cert::Certificate =
        x509_cert::der::Decode::from_der(der).map_err(|_| "cannot parse the certificate")?;
    let not_after = parsed.tbs_certificate.validity.not_after.to_unix_duration().as_secs().cast_signed();
    Ok(Certificate { not_after })
}

/// Requests each public path that must be served or blocked.
pub(super) async fn paths(http: &reqwest::Client, origin: &str, api: &str) -> Vec<Path> {
    let wanted: [(&'static str, String, &'static [u16]); 7] = [
        ("web UI", "/".to_owned(), &[200]),
        ("API", format!("{api}/healthz"), &[200]),
        ("WHIP endpoint", "/rtc/v1/whip/doctor".to_owned(), &[200, 204, 401, 404, 405]),
        ("hooks must be private", format!("{api}/v1/hooks/srs/doctor/doctor"), &[404]),
        ("internal routes must be private", format!("{api}/internal/v1/route/doctor"), &[404]),
        ("metrics must be private", format!("{api}/metrics"), &[404]),
        ("edge hooks must be private", "/rtc/v1/hooks/srs/doctor/doctor".to_owned(), &[404]),
    ];
    let mut asked = Vec::new();
    for (what, path, wanted) in wanted {
        let url = format!("{}{path}", origin.trim_end_matches('/'));
        let got = status(http, &url).await;
        asked.push(Path { what, url, wanted, got });
    }
    asked
}

async fn status(http: &reqwest::Client, url: &str) -> ProbeResult<u16> {
    http.get(url).send().await.map(|answer| answer.status().as_u16()).map_err(|error| root_cause(&error))
}

/// Probes a service's process. Also returns how far its clock is ahead.
pub(super) async fn service(http: &reqwest::Client, mut service: Service) -> (Service, Option<i64>) {
    let mut ahead = None;
    for path in ["/healthz", "/readyz", "/metrics"] {
        let answer = http.get(format!("{}{path}", service.url.trim_end_matches('/'))).send().await;
        if let Ok(answer) = &answer {
            ahead = ahead.or_else(|| date(answer));
        }
        service
            .answers
            .push((path, answer.as_ref().map(|answer| answer.status().as_u16()).map_err(|error| root_cause(error))));
        if let ("/metrics", Ok(response)) = (path, answer) {
            service.has_ffmpeg = has_ffmpeg(&response.text().await.unwrap_or_default());
        }
    }
    (service, ahead)
}

/// Whether an edge's metrics say that it has found ffmpeg and can confine it.
fn has_ffmpeg(metrics: &str) -> Option<bool> {
    let is_set = |name| metrics.lines().find_map(|line| line.strip_prefix(name)).map(|value| value != "0");
    Some(is_set("keystone_edge_ffmpeg_available ")? && is_set("keystone_edge_landlock_available ")?)
}

/// How far the clock of the API at `base` is ahead, in milliseconds.
pub(super) async fn clock_offset(http: &reqwest::Client, base: &str) -> Option<i64> {
    date(&http.get(format!("{base}/healthz")).send().await.ok()?)
}

/// How far the clock behind a `Date` header is ahead; it has whole seconds only.
fn date(answer: &reqwest::Response) -> Option<i64> {
    let text = answer.headers().get(reqwest::header::DATE)?.to_str().ok()?;
    let format = time::macros::format_description!(
        "[weekday repr:short], [day] [month repr:short] [year] [hour]:[minute]:[second] GMT"
    );
    let at = time::PrimitiveDateTime::parse(text, format).ok()?.assume_utc().unix_timestamp();
    let ahead = at.saturating_mul(1000).saturating_add(500).saturating_sub(super::stores::now_ms());
    Some(if ahead.abs() <= 1000 { 0 } else { ahead })
}

/// Probes a TCP port that must be open.
pub(super) async fn open_tcp(what: String, host: &str, port: u16) -> Port {
    Port { what, at: format!("{host}:{port}/tcp"), open: true, got: tcp(host, port).await }
}

/// Probes a UDP port that must be open. A closed port causes an ICMP error; an open one is usually silent.
pub(super) async fn open_udp(what: String, host: &str, port: u16) -> Port {
    Port { what, at: format!("{host}:{port}/udp"), open: true, got: udp(host, port).await }
}

/// Probes the ports that must be closed.
pub(super) async fn closed(host: &str) -> Vec<Port> {
    let mut probed = Vec::new();
    for (what, port) in PRIVATE {
        let got = tcp(host, port).await;
        probed.push(Port { what: what.to_owned(), at: format!("{host}:{port}/tcp"), open: false, got });
    }
    probed
}

async fn tcp(host: &str, port: u16) -> ProbeResult<bool> {
    match tokio::time::timeout(PROBE_TIMEOUT, TcpStream::connect((host, port))).await {
        Ok(Ok(_)) => Ok(true),
        Ok(Err(error)) if error.kind() == std::io::ErrorKind::ConnectionRefused => Ok(false),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err("timed out".to_owned()),
    }
}

async fn udp(host: &str, port: u16) -> ProbeResult<bool> {
    let text = |error: std::io::Error| error.to_string();
    let at: SocketAddr =
        tokio::net::lookup_host((host, port)).await.map_err(text)?.next().ok_or("the host name does not resolve")?;
    let own: SocketAddr = if at.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(own).await.map_err(text)?;
    socket.connect(at).await.map_err(text)?;
    let mut answer = [0; 64];
    for _ in 0..2 {
        match socket.send(&BINDING).await {
            Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => return Ok(false),
            Err(error) => return Err(error.to_string()),
            Ok(_) => {}
        }
        match tokio::time::timeout(UDP_TIMEOUT, socket.recv(&mut answer)).await {
            Ok(Err(error)) if error.kind() == std::io::ErrorKind::ConnectionRefused => return Ok(false),
            Ok(Err(error)) => return Err(error.to_string()),
            Ok(Ok(_)) => return Ok(true),
            Err(_) => {}
        }
    }
    // No ICMP error: the port is open, or a firewall drops the packets.
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ffmpeg_counts_only_with_landlock() {
        let read = |(ffmpeg, landlock)| {
            has_ffmpeg(&format!(
                "keystone_edge_ffmpeg_available {ffmpeg}\nkeystone_edge_landlock_available {landlock}\n"
            ))
        };
        assert_eq!([(1, 1), (1, 0), (0, 1)].map(read), [Some(true), Some(false), Some(false)]);
        assert_eq!(has_ffmpeg(""), None);
    }
}
