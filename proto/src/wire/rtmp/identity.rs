//! Extracts the stream and credential from `tcUrl` and the stream name, as SRS reads them.
//!
//! SRS joins `tcUrl` and name to one URL, moves a query from before the last slash to the end, drops `/_definst_`, and
//! takes the last segment as the stream and the rest as the application; with no name, the last segment of the
//! application is the stream. So a credential may follow the stream's name (ffmpeg; the stream key of OBS) or the
//! application (the server of OBS).
//!
//! Beyond that, a stream key alone names its stream, surrounding whitespace is ignored, and a URL-encoded name is
//! decoded.
//!
//! Source: srs 5.0.216, `srs_protocol_utility.cpp:47-131`; read 2026-11-23.

use crate::{ids::StreamId, stream_key::StreamKey, wire::pasted};

pub const APP: &str = "live";
/// Longest `tcUrl` and name together, in bytes.
pub const URL_LEN_MAX: usize = 8 * 1024;
/// Query parameters that may hold a token or stream key.
pub const CREDENTIAL_PARAMS: [&str; 2] = ["token", "key"];
/// The query parameter that replaces a current publisher of the same owner, with the value `1` or `true`.
pub const TAKEOVER_PARAM: &str = "takeover";
/// The query parameter that marks a backup encoder, with the value `1` or `true`.
pub const BACKUP_PARAM: &str = "backup";

/// What a client asks for.
#[derive(Clone, PartialEq, Eq)]
pub struct Identity {
    pub stream: StreamId,
    /// A token or stream key.
    pub credential: Option<String>,
    /// `takeover=1`.
    pub takeover: bool,
    /// `backup=1`.
    pub backup: bool,
    query: String,
}

crate::debug_fields!(Identity { stream });

/// Why the client's URL identifies no stream. The messages are shown to its user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    #[error("the application is `live`: use rtmp://HOST/live and the stream's id")]
    App,
    /// The stream name is missing or invalid.
    #[error("no such stream name: use the stream key to publish, or the stream's id to play")]
    Name,
    /// The URL is too long.
    #[error("the address has over {URL_LEN_MAX} bytes")]
    Long,
}

impl Identity {
    /// Parses the URL and stream name as SRS does.
    pub fn of(tc_url: &str, app: &str, name: &str) -> Result<Self, IdentityError> {
        if tc_url.len().saturating_add(app.len()).saturating_add(name.len()) > URL_LEN_MAX {
            return Err(IdentityError::Long);
        }
        // A client that omits tcUrl still sends an application name.
        let base = if tc_url.is_empty() { format!("rtmp://host/{app}") } else { tc_url.to_owned() };
        let url = join(&clean(&base), &clean(name));
        let (path, query) = url.split_once(['?', '#']).unwrap_or((&url, ""));
        let path = path.split_once("://").map_or(path, |(_, rest)| rest);
        let path = path.split_once('/').map_or("", |(_, rest)| rest);
        let (app, stream) = path.rsplit_once('/').unwrap_or(("", path));
        // No name: it is the application's last segment.
        let (app, stream) = if stream.is_empty() { app.rsplit_once('/').unwrap_or((app, "")) } else { (app, stream) };
        let app = app.trim_matches('/');
        let stream = pasted::trim(stream);
        let flag = |name| param(query, name).is_some_and(|value| matches!(value.trim_end_matches('/'), "1" | "true"));
        let takeover = flag(TAKEOVER_PARAM);
        let backup = flag(BACKUP_PARAM);
        let credential = CREDENTIAL_PARAMS.iter().find_map(|name| param(query, name)).map(str::to_owned);
        if credential.is_none()
            && let Some(id) = StreamKey::stream_of(stream)
            && (app.is_empty() || app == APP || app.split_once('/') == Some((APP, id.as_str())))
        {
            return Ok(Self {
                stream: id,
                credential: Some(stream.to_owned()),
                takeover,
                backup,
                query: query.to_owned(),
            });
        }
        if app != APP {
            return Err(IdentityError::App);
        }
        let stream = StreamId::parse(stream).map_err(|_| IdentityError::Name)?;
        Ok(Self { stream, credential, takeover, backup, query: query.to_owned() })
    }

    /// All parameters, joined by `&`. They may include the credential.
    pub fn query(&self) -> String {
        self.query.trim_end_matches('/').replace(['?', '#'], "&")
    }

    /// The value of any other query parameter.
    pub fn param(&self, name: &str) -> Option<&str> {
        param(&self.query, name).map(|value| value.trim_end_matches('/'))
    }
}

/// Joins both into one URL. A query before the last slash moves to the end.
fn join(tc_url: &str, name: &str) -> String {
    let whole = format!("{}/{}", tc_url, name.strip_prefix('/').unwrap_or(name));
    let query = whole.find(['?', '#']);
    let whole = match (query.map(|at| whole.split_at(at)), whole.rfind('/')) {
        (Some((before, rest)), Some(slash)) if before.len() < slash => {
            let (query, name) = rest.split_at(slash.saturating_sub(before.len()));
            format!("{before}{name}{query}")
        }
        _ => whole,
    };
    whole.replacen("/_definst_", "", 1)
}

/// The first value of a parameter that is not empty.
fn param<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    let pairs = query.split(['?', '&', '#']).filter_map(|pair| pair.split_once('='));
    pairs.filter(|(known, value)| *known == name && !value.is_empty()).map(|(_, value)| pasted::trim(value)).next()
}

/// Percent-decodes and trims a field of the encoder's settings.
///
/// A field with a literal `=` is only trimmed: it was not encoded as a whole, so its escapes belong to its parameters.
fn clean(text: &str) -> String {
    let decoded = if text.contains('=') { text.to_owned() } else { pasted::percent_decode(text) };
    pasted::trim(&decoded).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn of(tc_url: &str, name: &str) -> Result<(String, Option<String>, bool), IdentityError> {
        Identity::of(tc_url, "live", name).map(|id| (id.stream.to_string(), id.credential, id.takeover))
    }

    fn found(stream: &str, credential: Option<&str>) -> Result<(String, Option<String>, bool), IdentityError> {
        Ok((stream.to_owned(), credential.map(str::to_owned), false))
    }

    #[test]
    fn a_credential_may_follow_the_name_or_the_application() {
        assert_eq!(of("rtmp://h/live", "s?token=T&x=1"), found("s", Some("T")));
        assert_eq!(of("rtmp://h/live?token=T", "s"), found("s", Some("T")));
        assert_eq!(of("rtmp://h:1935/live?token=T", "s?token=K"), found("s", Some("K")), "the name's comes first");
        assert_eq!(of("rtmp://h/live", "s?key=K"), found("s", Some("K")));
        assert_eq!(of("rtmp://h/live", "s?token=&key=K"), found("s", Some("K")));
        assert_eq!(of("rtmp://h/live", "s?token=a=b=="), found("s", Some("a=b==")));
        assert_eq!(of("rtmp://h/live", "s"), found("s", None));
    }

    #[test]
    fn names_are_found_where_srs_finds_them() {
        assert_eq!(of("rtmp://h/live/s?token=T", ""), found("s", Some("T")), "no name: the application's last part");
        assert_eq!(of("rtmp://h/live/_definst_", "s"), found("s", None));
        assert_eq!(of("rtmp://h/live/", "/s"), found("s", None));
        assert_eq!(of("rtmp://h/live?vhost=v.example/s", "s"), found("s", None));
        assert_eq!(Identity::of("", "live", "s").unwrap().stream.as_str(), "s");
        assert_eq!(of("rtmp://h/live", "s?takeover=1"), Ok(("s".to_owned(), None, true)));
    }

    #[test]
    fn backup_is_read_from_the_server_url_or_the_key() {
        let key = StreamKey::make(&StreamId::parse("cam").unwrap(), [7; 16], b"check");
        for (server, name, backup) in [
            ("rtmp://h/live?backup=1", "KEY", true),
            ("rtmp://h/live?backup=1", "cam?token=KEY", true),
            ("rtmp://h/live?backup=1/", "KEY", true),
            ("rtmp://h/live", "KEY?backup=1", true),
            ("rtmp://h/live", "cam?token=KEY&backup=1", true),
            ("rtmp://h/live?backup=true", "KEY", true),
            ("rtmp://h/live?backup=0", "KEY", false),
            ("rtmp://h/live", "KEY", false),
        ] {
            let read = Identity::of(server, "live", &name.replace("KEY", key.expose())).unwrap();
            assert_eq!((read.backup, read.credential.as_deref()), (backup, Some(key.expose())), "{server} {name}");
        }
    }

    #[test]
    fn a_stream_key_alone_identifies_its_stream() {
        let stream = StreamId::parse("cam_1-x").unwrap();
        let key = crate::stream_key::StreamKey::make(&stream, [7; 16], b"check");
        assert_eq!(of("rtmp://h/live", key.expose()), found("cam_1-x", Some(key.expose())));
        assert_eq!(of("rtmp://h/live", "sk_small_talk"), found("sk_small_talk", None), "a stream may be called that");
    }

    #[test]
    fn credentials_are_accepted_as_users_enter_them() {
        let key = StreamKey::make(&StreamId::parse("cam").unwrap(), [7; 16], b"check");
        for (server, name) in [
            ("rtmp://h/live", "KEY "),
            (" rtmp://h/live/ ", "\u{feff} KEY\r\n"),
            ("rtmp://h/live ", "cam?token=KEY\u{a0}"),
            ("rtmp://h/live", "cam?token= KEY%20"),
            ("rtmp://h/live", "\"KEY\""),
            ("rtmp://h/live", "cam%3Ftoken%3dKEY"),
            ("rtmp://h/live", "cam?token=KEY&page=a%2Fb"),
            ("rtmp://h/live", "cam/KEY"),
            ("rtmp://h/live/cam", "KEY"),
            ("rtmp://h/live/KEY ", ""),
            ("rtmp://h/live?token=KEY ", "cam"),
            ("rtmp://h", "KEY"),
        ] {
            let read = of(&server.replace("KEY", key.expose()), &name.replace("KEY", key.expose()));
            assert_eq!(read, found("cam", Some(key.expose())), "{server:?} {name:?}");
        }
        assert_eq!(of("rtmp://h/live/other", key.expose()), Err(IdentityError::App));
    }

    #[test]
    fn invalid_names_have_specific_errors() {
        assert_eq!(of("rtmp://h/other", "s"), Err(IdentityError::App));
        assert_eq!(of("rtmp://h/live", "a/b"), Err(IdentityError::App));
        assert_eq!(of("rtmp://h/", "s"), Err(IdentityError::App));
        assert_eq!(of("rtmp://h/live", ""), Err(IdentityError::Name), "the application alone is no stream");
        assert_eq!(of("rtmp://h/live", "s.flv"), Err(IdentityError::Name));
        assert_eq!(of("rtmp://h/live", "s%20t"), Err(IdentityError::Name));
        assert_eq!(of(&"x".repeat(URL_LEN_MAX), "s"), Err(IdentityError::Long));
    }

    proptest! {
        #[test]
        fn no_text_breaks_it(tc_url in "[a-z:/?#&=_é%3 ]{0,30}", name in "[a-z:/?#&=_é%3 ]{0,30}") {
            drop(Identity::of(&tc_url, "live", &name));
        }
    }
}
