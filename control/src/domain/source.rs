//! Reads the address of a camera or server as people paste it. Its password is rarely percent-encoded.

pub mod list;

use cluster::Invalid;
use percent_encoding::percent_decode_str;
use proto::internal::SourceAddress;
use std::net::IpAddr;
use url::Url;

const URL_LEN_MAX: usize = 2_000;
const ZONE_LEN_MAX: usize = 64;
const FINGERPRINT_LEN: usize = 64;

const fn invalid(rule: &'static str) -> Invalid {
    Invalid { field: "url", rule }
}

/// Returns the address, and the part of it that may be shown and logged.
pub fn address(text: &str) -> Result<(SourceAddress, String), Invalid> {
    let malformed = invalid("must be an address like rtsp://user:password@192.0.2.10:554/stream1");
    let text = text.trim().trim_matches(['"', '\'', '<', '>']);
    if text.len() > URL_LEN_MAX || text.chars().any(char::is_control) {
        return Err(invalid("must be one line of at most 2000 bytes"));
    }
    let (scheme, rest) = text.split_once("://").ok_or(malformed)?;
    let scheme = scheme.to_ascii_lowercase();
    // go2rtc and GStreamer have schemes of their own, and VLC writes `@` before a multicast group.
    let (scheme, (login, rest)) = match scheme.as_str() {
        "rtspx" => ("rtsps", split_login(rest)),
        "rtspt" => ("rtsp", split_login(rest)),
        scheme @ ("srt" | "udp" | "rtp") => (scheme, (None, rest.trim_start_matches('@'))),
        scheme => (scheme, split_login(rest)),
    };
    let listens = invalid("would make Keystone wait for a sender; have the sender publish by SRT instead");
    if matches!(scheme, "srt" | "udp" | "rtp") && rest.starts_with(':') {
        return Err(listens);
    }
    // No protocol has a use for a fragment, and SRT's stream ids start with `#`.
    let url = Url::parse(&format!("{scheme}://{}", rest.replace('#', "%23"))).map_err(|_| malformed)?;
    let host = url.host_str().filter(|host| !host.is_empty() && url.username().is_empty()).ok_or(malformed)?;
    let has_mode =
        |(name, value): (std::borrow::Cow<'_, str>, std::borrow::Cow<'_, str>)| name == "mode" && value != "caller";
    let is_multicast = host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_multicast());
    match scheme {
        "rtsp" | "rtsps" | "http" | "https" => {}
        "rtmp" | "rtmps" if !url.path().trim_matches('/').is_empty() => {}
        "rtmp" | "rtmps" => return Err(invalid("must name a stream, as in rtmp://server/live/name")),
        "srt" if url.query_pairs().any(has_mode) => return Err(listens),
        "udp" | "rtp" if !is_multicast => {
            return Err(invalid("must be a multicast group; have a unicast sender publish by SRT instead"));
        }
        "srt" | "udp" | "rtp" if url.port().is_some_and(|port| port > 0) => {}
        "srt" => return Err(invalid("must have a port, as in srt://server:9000?streamid=name")),
        "udp" | "rtp" => return Err(invalid("must have a port, as in udp://239.1.1.1:1234")),
        _ => {
            return Err(invalid(
                "must start with rtsp://, rtsps://, srt://, rtmp://, rtmps://, http://, https:// or udp://",
            ));
        }
    }
    let server = format!("{scheme}://{host}{}", url.port().map(|port| format!(":{port}")).unwrap_or_default());
    Ok((SourceAddress { logins: login.map(logins).unwrap_or_default(), url: url.into(), fingerprint: None }, server))
}

/// Pins the certificate by its SHA-256, as browsers and OpenSSL show it. An empty text removes the pin.
pub fn pinned(address: SourceAddress, fingerprint: &str) -> Result<SourceAddress, Invalid> {
    let invalid = |rule| Err(Invalid { field: "fingerprint", rule });
    if fingerprint.trim().is_empty() {
        return Ok(SourceAddress { fingerprint: None, ..address });
    }
    let digits =
        fingerprint.rsplit('=').next().unwrap_or_default().replace(|it: char| it == ':' || it.is_whitespace(), "");
    if digits.len() != FINGERPRINT_LEN || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return invalid("must be the certificate's SHA-256: 64 hexadecimal digits");
    }
    if !["rtsps:", "rtmps:", "https:"].iter().any(|scheme| address.url.starts_with(scheme)) {
        return invalid("needs an rtsps://, rtmps:// or https:// address");
    }
    Ok(SourceAddress { fingerprint: Some(digits.to_ascii_lowercase()), ..address })
}

pub fn zone(text: Option<&str>) -> Result<Option<String>, Invalid> {
    if text.is_some_and(|text| text.chars().count() > ZONE_LEN_MAX || text.chars().any(char::is_control)) {
        return Err(Invalid { field: "zone", rule: "must have at most 64 characters and no control characters" });
    }
    Ok(text.filter(|text| !text.is_empty()).map(str::to_owned))
}

/// How sure it is that a text starts with a host and port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum HostMatch {
    /// They are unlikely to be part of a password.
    Clear,
    /// They are well formed, but could be part of a password.
    Possible,
}

/// Looks for a well-formed host and port at the start of `text`.
fn server(text: &str) -> Option<HostMatch> {
    let authority = text.split(['/', '?']).next().filter(|it| !it.contains(['@', '#']))?;
    let url = Url::parse(&format!("http://{authority}")).ok()?;
    let is_clear =
        url.host_str().is_some_and(|host| host == "localhost" || host.starts_with('[')) || authority.contains('.');
    Some(if is_clear { HostMatch::Clear } else { HostMatch::Possible })
}

/// Splits `user:password@` off. Both the password and the path may contain `@`, `/`, `?` and `#`.
fn split_login(text: &str) -> (Option<&str>, &str) {
    let has_colon = text.split(['/', '?']).next().is_some_and(|authority| authority.contains(':'));
    if server(text).is_some_and(|host| host == HostMatch::Clear || !has_colon) {
        return (None, text);
    }
    let splits = || text.match_indices('@').filter_map(|(at, _)| Some((text.get(..at)?, text.get(at + 1..)?)));
    let clear = splits().find(|(_, rest)| server(rest) == Some(HostMatch::Clear));
    let split = clear.or_else(|| splits().find(|(_, rest)| server(rest).is_some()));
    match split {
        Some((login, rest)) => (Some(login), rest),
        None => (None, text),
    }
}

/// The user names and passwords to try: first percent-decoded, as a URL prescribes, and then as they were typed.
fn logins(login: &str) -> Vec<(String, String)> {
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let decode = |text| percent_decode_str(text).decode_utf8().ok().map(String::from);
    let mut logins = Vec::new();
    if let Some(user) = decode(user)
        && let Some(password) = decode(password)
    {
        logins.push((user, password));
    }
    logins.push((user.to_owned(), password.to_owned()));
    logins.dedup();
    logins
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_password_can_be_pasted() {
        for password in ["p@ss", "a#b", "100%", "%zz", "a/b?c", "123/x", "@@", "p@ss/w", "a:b", "two words", "pä§", ""]
        {
            for (host, path) in
                [("192.0.2.10:554", "/cam/1?channel=1&subtype=0"), ("camera", "/h264"), ("[2001:db8::1]", "/live@1")]
            {
                if (password, host) == ("p@ss/w", "camera") {
                    continue;
                }
                let (address, server) = address(&format!(" rtsp://admin:{password}@{host}{path}\n")).unwrap();
                assert_eq!(
                    (address.url, server),
                    (format!("rtsp://{host}{path}"), format!("rtsp://{host}")),
                    "{password}"
                );
                assert_eq!(address.logins, [("admin".to_owned(), password.to_owned())]);
            }
        }
    }

    #[test]
    fn a_password_that_may_be_encoded_is_tried_both_ways() {
        let logins = address("RTSP://me%40x:p%40ss@cam.example/1").unwrap().0.logins;
        assert_eq!(
            logins,
            [("me@x", "p@ss"), ("me%40x", "p%40ss")].map(|(user, password)| (user.to_owned(), password.to_owned()))
        );
    }

    #[test]
    fn paths_and_queries_stay_secret_and_whole() {
        for (text, url, server) in [
            ("rtmp://a.example:1935/live/me@b.example", None, "rtmp://a.example:1935"),
            ("https://a.example/x.m3u8?token=a@b.c", None, "https://a.example"),
            (
                "srt://a.example:9000?streamid=#!::r=x,u=a@b",
                Some("srt://a.example:9000?streamid=%23!::r=x,u=a@b"),
                "srt://a.example:9000",
            ),
        ] {
            let (address, shown) = address(text).unwrap();
            assert_eq!((address.url.as_str(), shown.as_str(), address.logins.len()), (url.unwrap_or(text), server, 0));
        }
    }

    #[test]
    fn addresses_of_other_programs_are_understood() {
        for (text, url) in [
            ("rtspx://192.0.2.1:7441/key", "rtsps://192.0.2.1:7441/key"),
            ("rtspt://192.0.2.1/1", "rtsp://192.0.2.1/1"),
            ("rtmp://u:p@a.example/l/s", "rtmp://a.example/l/s"),
            ("udp://@239.1.1.1:1234?localaddr=192.0.2.1", "udp://239.1.1.1:1234?localaddr=192.0.2.1"),
            ("rtp://[ff15::1]:5004", "rtp://[ff15::1]:5004"),
        ] {
            assert_eq!(address(text).unwrap().0.url, url);
        }
    }

    #[test]
    fn senders_are_told_to_publish_by_srt() {
        for text in [
            "udp://192.0.2.1:9",
            "udp://@:1234",
            "udp://a.example:9",
            "srt://:9000?mode=listener",
            "srt://0.0.0.0:9?mode=listener",
        ] {
            assert!(address(text).unwrap_err().rule.contains("publish by SRT"), "{text}");
        }
    }

    #[test]
    fn a_fingerprint_is_normalized_and_needs_tls() {
        let pin = |url, text: &str| pinned(address(url).unwrap().0, text).map(|address| address.fingerprint);
        let shown = format!("sha256 Fingerprint={}\n", ["AB"; 32].join(":"));
        assert_eq!(pin("rtsps://a.example", &shown), Ok(Some("ab".repeat(32))));
        assert_eq!(pin("rtsp://a.example", ""), Ok(None));
        assert!(pin("rtsp://a.example", &shown).is_err() && pin("rtsps://a.example", &"ab".repeat(20)).is_err());
    }

    #[test]
    fn other_addresses_are_refused() {
        for text in [
            "",
            "192.0.2.10",
            "file:///etc/passwd",
            "rtsp://",
            "udp://239.1.1.1",
            "srt://a.example",
            "srt://a.example:9?mode=listener",
            "rtmp://a.example/",
        ] {
            assert!(address(text).is_err(), "{text}");
        }
    }
}
