//! Finds the API from an address as people type it, and cleans up pasted tokens.

use super::client::{ClientError, explain};
use reqwest::Method;
use supervisor::api::{Api, ApiError};
use url::{Host, Url};

/// Leading path segments that are tried as the cluster's prefix.
const PREFIX_SEGMENTS_MAX: usize = 3;

/// Returns the base of the API, before `/v1`. `address` may be that base, the cluster's origin, or any page of the web UI. Sends no credentials.
pub(crate) async fn find_api(address: &str) -> Result<String, ClientError> {
    let mut server_error = None;
    for base in candidates(address)? {
        match Api::new(&base).value(Method::GET, "/v1/site", None).await {
            // Any version counts, so that the next request can name it.
            Ok(site) if site["name"].is_string() => return Ok(base),
            Err(error @ ApiError::Transport { .. }) => {
                let explained = explain(&base, error);
                let is_assumed = base.starts_with("https") && !address.contains("://");
                if is_assumed && let ClientError::Unreachable { base, why } = explained {
                    return Err(ClientError::HttpsAssumed { base, why });
                }
                return Err(explained);
            }
            Err(error @ ApiError::Status { status, .. }) if status.is_server_error() || status == 429 => {
                server_error.get_or_insert(explain(&base, error));
            }
            // The web UI answers every path with HTML.
            Ok(_) | Err(_) => {}
        }
    }
    Err(server_error.unwrap_or_else(|| ClientError::NoApi { address: trim(address).to_owned() }))
}

/// Possible bases on the address's origin: the path as given, then `/api` under each of its prefixes.
fn candidates(address: &str) -> Result<Vec<String>, ClientError> {
    let address = trim(address);
    let full =
        if address.contains("://") { address.to_owned() } else { format!("{}://{address}", default_scheme(address)) };
    let usable = |url: &Url| matches!(url.scheme(), "http" | "https") && url.username().is_empty();
    let url = Url::parse(&full).ok().filter(usable).ok_or(ClientError::Address)?;
    let path = url.path().trim_end_matches('/').trim_end_matches("/v1");
    let prefixes =
        path.match_indices('/').map(|(at, _)| path.split_at(at).0).chain([path]).take(PREFIX_SEGMENTS_MAX + 1);
    let others = prefixes.map(|prefix| format!("{prefix}/api")).filter(|other| other != path);
    let origin = url.origin().ascii_serialization();
    Ok(std::iter::once(path.to_owned()).chain(others).map(|path| format!("{origin}{path}")).collect())
}

/// HTTP for loopback, as `keystone up` serves it. Credentials go to other hosts unencrypted only if the user writes `http://`.
fn default_scheme(address: &str) -> &'static str {
    let is_loopback = match Url::parse(&format!("http://{address}")).ok().as_ref().and_then(Url::host) {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    };
    if is_loopback { "http" } else { "https" }
}

/// The token in `KEYSTONE_TOKEN`, without surrounding whitespace or a `Bearer` prefix.
pub(crate) fn bare_token(value: &str) -> Result<&str, ClientError> {
    let token = trim(trim(value).trim_start_matches("Bearer "));
    let valid = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"');
    if valid { Ok(token) } else { Err(ClientError::Token) }
}

fn trim(text: &str) -> &str {
    text.trim_start_matches('\u{feff}').trim()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::{BufRead as _, BufReader, Write as _},
        net::TcpListener,
    };

    /// Starts a reverse proxy with the API under `prefix` and the web UI at every other path. Returns its origin.
    fn proxy(prefix: &'static str, api_status: u16) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let origin = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
                let is_api = head[0].starts_with(&format!("GET {prefix}/v1/site "));
                let (status, body) = if is_api { (api_status, r#"{"name":"Keystone"}"#) } else { (200, "<html>") };
                write!(stream, "HTTP/1.1 {status} -\r\nconnection: close\r\n\r\n{body}").unwrap();
            }
        });
        origin
    }

    #[tokio::test]
    async fn finds_the_api_from_any_url_of_the_cluster() {
        for (prefix, paths) in [
            ("/api", &["", "/\r\n", "/api/", "/api/v1", "/signin?to=x", "/watch/cam1#t"][..]),
            ("/keystone/api", &["/keystone", "/keystone/api", "/keystone/signin"]),
            ("", &["", "/v1/"]),
        ] {
            let origin = proxy(prefix, 200);
            for path in paths {
                assert_eq!(find_api(&format!(" {origin}{path}")).await.unwrap(), format!("{origin}{prefix}"), "{path}");
            }
        }
    }

    #[tokio::test]
    async fn distinguishes_a_wrong_address_from_an_outage() {
        assert!(matches!(find_api(&proxy("/elsewhere", 200)).await, Err(ClientError::NoApi { .. })));
        assert!(find_api(&proxy("/api", 502)).await.unwrap_err().to_string().starts_with("502"));
    }

    #[tokio::test]
    async fn only_loopback_defaults_to_http() {
        let origin = proxy("/api", 200);
        assert_eq!(find_api(origin.trim_start_matches("http://")).await.unwrap(), format!("{origin}/api"));
        assert_eq!(["localhost:8880/api", "[::1]"].map(default_scheme), ["http"; 2]);
        assert_eq!(["localhost.example", "192.0.2.1:8880"].map(default_scheme), ["https"; 2]);
    }

    #[test]
    fn defaults_to_https_and_rejects_other_addresses() {
        assert_eq!(candidates("media.example").unwrap(), ["https://media.example", "https://media.example/api"]);
        for wrong in ["", "ftp://media.example", "https://user:hunter22@media.example"] {
            assert!(!candidates(wrong).unwrap_err().to_string().contains("hunter22"), "{wrong}");
        }
    }

    #[test]
    fn trims_pasted_tokens() {
        for pasted in ["a.b-c\n", " a.b-c\r\n", "\u{feff}a.b-c", "Bearer a.b-c"] {
            assert_eq!(bare_token(pasted).unwrap(), "a.b-c");
        }
        for wrong in ["\n", "a\nb", "\"a\""] {
            assert!(bare_token(wrong).unwrap_err().to_string().contains("KEYSTONE_TOKEN"));
        }
    }
}
