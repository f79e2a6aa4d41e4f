//! TURN servers (RFC 7065), and the short-lived credentials that coturn's `use-auth-secret` accepts.

use aws_lc_rs::hmac;
use data_encoding::BASE64;
use std::{fmt, str::FromStr};

/// A `turn:` or `turns:` URI.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TurnUrl {
    pub tls: bool,
    /// A name or an address, IPv6 in brackets.
    pub host: String,
    pub port: u16,
    pub tcp: bool,
}

impl FromStr for TurnUrl {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const WHY: &str = "must be a comma list of URIs like turns:turn.example.com:443?transport=tcp";
        let (scheme, rest) = text.split_once(':').ok_or(WHY)?;
        let (authority, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (tls, tcp, default_port) = match (scheme, query) {
            ("turns", "" | "transport=tcp") => (true, true, 5349),
            ("turn", "transport=tcp") => (false, true, 3478),
            ("turn", "" | "transport=udp") => (false, false, 3478),
            _ => return Err(WHY),
        };
        let (host, port) = match authority.rsplit_once(':') {
            Some((host, port)) if !authority.ends_with(']') => {
                (host, port.parse().ok().filter(|port| *port > 0).ok_or(WHY)?)
            }
            Some(_) | None => (authority, default_port),
        };
        let is_valid = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte)),
        };
        is_valid.then(|| Self { tls, host: host.to_owned(), port, tcp }).ok_or(WHY)
    }
}

impl fmt::Display for TurnUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.tls { "turns" } else { "turn" };
        let transport = if self.tcp { "tcp" } else { "udp" };
        write!(f, "{scheme}:{}:{}?transport={transport}", self.host, self.port)
    }
}

/// How long credentials can open an allocation. One that is open outlasts them.
const CREDENTIALS_TTL_SECONDS: u64 = 300;

#[derive(Clone)]
pub struct Credentials {
    pub username: String,
    pub password: String,
}

crate::debug_fields!(Credentials { username });

impl Credentials {
    /// `now` is in Unix seconds.
    pub fn new(secret: &str, user: &str, now: u64) -> Self {
        let username = format!("{}:{user}", now.saturating_add(CREDENTIALS_TTL_SECONDS));
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
        Self { password: BASE64.encode(hmac::sign(&key, username.as_bytes()).as_ref()), username }
    }

    /// The value of a `Link` header (RFC 9725, section 4.6).
    pub fn link(&self, url: &TurnUrl) -> String {
        let Self { username, password } = self;
        format!(r#"<{url}>; rel="ice-server"; username="{username}"; credential="{password}""#)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uris_get_their_default_port_and_transport() {
        for (text, expected) in [
            ("turns:turn.example.com:443?transport=tcp", "turns:turn.example.com:443?transport=tcp"),
            ("turns:turn.example.com", "turns:turn.example.com:5349?transport=tcp"),
            ("turn:[2001:db8::1]", "turn:[2001:db8::1]:3478?transport=udp"),
            ("turn:[2001:db8::1]:80?transport=tcp", "turn:[2001:db8::1]:80?transport=tcp"),
        ] {
            assert_eq!(text.parse::<TurnUrl>().unwrap().to_string(), expected);
        }
        for text in ["", "stun:a", "turn://a", "turn:", "turn:a:0", "turn:a>b", "turn:::1", "turns:a?transport=udp"] {
            assert!(text.parse::<TurnUrl>().is_err(), "{text}");
        }
    }

    /// `printf 1300:alice | openssl dgst -sha1 -hmac secret -binary | base64`
    #[test]
    fn password_is_the_hmac_of_the_username() {
        let link = Credentials::new("secret", "alice", 1_000).link(&"turn:a".parse().unwrap());
        let expected = r#"<turn:a:3478?transport=udp>; rel="ice-server"; username="1300:alice"; credential="hVW5vfAW8fDgFeldpyj70BN5DIw=""#;
        assert_eq!(link, expected);
    }
}
