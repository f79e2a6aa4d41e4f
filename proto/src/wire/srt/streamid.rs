//! Parses a caller's stream id.
//!
//! Accepted: `#!::r=live/ID`, `#!::h=live/ID` (or `h=HOST/live/ID`), with `m=publish` or `m=request` and the credential
//! under `token`, `key` or `secret`; the same after a `?` in the resource; and plain `live/ID` or `ID` with an optional
//! query of the same names. A stream key may replace `ID`, or be the user name `u` without a resource. Without a mode,
//! a caller with a stream key publishes and any other plays, as at SRS. A value goes up to the next separator, so it
//! may hold `=`. Surrounding whitespace is ignored.

use crate::{
    ids::{IdError, StreamId},
    session::Role,
    stream_key::StreamKey,
    wire::pasted,
};
use std::num::{NonZeroU8, NonZeroU16};

/// The application name of all streams.
const APP: &str = "live";
const STANDARD: &str = "#!::";

/// A parsed stream id.
#[derive(Clone, PartialEq, Eq)]
pub struct StreamRequest {
    pub stream: StreamId,
    pub role: Role,
    /// A token or stream key.
    pub credential: Option<String>,
    /// `takeover=1`: replace a current publisher of the same owner.
    pub takeover: bool,
    /// `backup=1`: wait on standby while another encoder is on air.
    pub backup: bool,
    pub tracks: TrackSelection,
    /// All parameters but the resource and the mode, joined by `&`. They may include the credential.
    pub query: String,
}

/// Which part of a publisher's transport stream is used for protocols other than SRT.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TrackSelection {
    /// `program=N`: a program number of the PAT.
    pub program: Option<u16>,
    /// `audio=N`: the position among the program's audio tracks.
    pub audio: Option<NonZeroU8>,
}

crate::debug_fields!(StreamRequest { stream, role });

/// Why a stream id is rejected. No message echoes a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StreamIdError {
    #[error("the caller sent no stream id")]
    Missing,
    /// It names no stream.
    #[error("the stream id names no stream: use #!::r=live/ID")]
    NoResource,
    /// Another app than `live`.
    #[error("the stream id must name app `live`")]
    App,
    /// Not a stream's id.
    #[error("{0}")]
    Stream(#[from] IdError),
    /// An unsupported mode.
    #[error("the stream id's m must be publish or request")]
    Mode,
    /// An unsupported transfer type.
    #[error("the stream id's t must be stream")]
    Type,
    /// A part that is not `name=value`.
    #[error("the stream id has a part that is not name=value")]
    Part,
    #[error("the stream id's `{0}` must be a number from 1")]
    Number(&'static str),
    /// A duplicate parameter.
    #[error("the stream id says `{0}` twice")]
    Twice(&'static str),
}

impl StreamRequest {
    /// Reads a stream id of at most [`super::STREAM_ID_LEN_MAX`] bytes.
    pub fn parse(text: &str) -> Result<Self, StreamIdError> {
        // Some callers, ffmpeg before 6 among them, send the stream ID as it was written in their URL.
        Self::parse_literal(text).or_else(|_| Self::parse_literal(&pasted::percent_decode(text)))
    }

    fn parse_literal(text: &str) -> Result<Self, StreamIdError> {
        let text = pasted::trim(text);
        if text.is_empty() {
            return Err(StreamIdError::Missing);
        }
        let mut parameters = Parameters::default();
        let resource = match text.strip_prefix(STANDARD) {
            Some(list) => {
                parameters.pairs(list, ',')?;
                match (parameters.resource, parameters.host) {
                    (Some(resource), _) => resource,
                    (None, Some(host)) => host_resource(host)?,
                    (None, None) => {
                        parameters.user.filter(|user| StreamKey::looks_like(user)).ok_or(StreamIdError::NoResource)?
                    }
                }
            }
            None => text,
        };
        let (path, query) = resource.split_once('?').unwrap_or((resource, ""));
        parameters.pairs(query, '&')?;
        let name = in_app(path.trim_start_matches('/'))?;
        let (stream, credential) = match (StreamKey::stream_of(name), parameters.credential) {
            (Some(stream), None) => (stream, Some(name)),
            (_, credential) => (StreamId::parse(name)?, credential),
        };
        let implied = if credential.is_some_and(StreamKey::looks_like) { Role::Publish } else { Role::Play };
        Ok(Self {
            stream,
            role: parameters.role.unwrap_or(implied),
            credential: credential.map(str::to_owned),
            takeover: parameters.takeover.unwrap_or(false),
            backup: parameters.backup.unwrap_or(false),
            tracks: parameters.tracks,
            query: parameters.query.join("&"),
        })
    }
}

/// `h=live/ID` or `h=HOST/live/ID`; a host alone names no stream.
fn host_resource(host: &str) -> Result<&str, StreamIdError> {
    let path = host.split('?').next().unwrap_or(host);
    match path.matches('/').count() {
        0 => Err(StreamIdError::NoResource),
        1 => Ok(host),
        _ => host.split_once('/').map(|(_, rest)| rest).ok_or(StreamIdError::NoResource),
    }
}

fn in_app(path: &str) -> Result<&str, StreamIdError> {
    match path.split_once('/') {
        None => Ok(path),
        Some((APP, name)) => Ok(name),
        Some(_) => Err(StreamIdError::App),
    }
}

/// What has been read so far.
#[derive(Default)]
struct Parameters<'a> {
    resource: Option<&'a str>,
    host: Option<&'a str>,
    user: Option<&'a str>,
    role: Option<Role>,
    credential: Option<&'a str>,
    takeover: Option<bool>,
    backup: Option<bool>,
    tracks: TrackSelection,
    query: Vec<&'a str>,
}

fn once<T>(slot: &mut Option<T>, value: T, name: &'static str) -> Result<(), StreamIdError> {
    if slot.replace(value).is_some() { Err(StreamIdError::Twice(name)) } else { Ok(()) }
}

impl<'a> Parameters<'a> {
    fn pairs(&mut self, list: &'a str, separator: char) -> Result<(), StreamIdError> {
        for part in list.split(separator).filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').ok_or(StreamIdError::Part)?;
            let value = pasted::trim(value);
            if !matches!(name.trim(), "r" | "h" | "m") {
                self.query.push(part);
            }
            match name.trim() {
                "r" => once(&mut self.resource, value, "r")?,
                "h" => once(&mut self.host, value, "h")?,
                "u" => self.user = Some(value),
                "m" => once(&mut self.role, mode(value)?, "m")?,
                "token" | "key" | "secret" if !value.is_empty() => once(&mut self.credential, value, "token")?,
                "takeover" => once(&mut self.takeover, matches!(value, "1" | "true"), "takeover")?,
                "backup" => once(&mut self.backup, matches!(value, "1" | "true"), "backup")?,
                "program" => once(&mut self.tracks.program, number::<NonZeroU16>(value, "program")?.get(), "program")?,
                "audio" => once(&mut self.tracks.audio, number(value, "audio")?, "audio")?,
                "t" if !value.eq_ignore_ascii_case("stream") => return Err(StreamIdError::Type),
                // An empty credential, a session's name, and whatever else players add.
                _ => {}
            }
        }
        Ok(())
    }
}

fn number<T: std::str::FromStr>(value: &str, name: &'static str) -> Result<T, StreamIdError> {
    value.parse().map_err(|_| StreamIdError::Number(name))
}

fn mode(value: &str) -> Result<Role, StreamIdError> {
    if value.eq_ignore_ascii_case("publish") {
        Ok(Role::Publish)
    } else if value.eq_ignore_ascii_case("request") {
        Ok(Role::Play)
    } else {
        Err(StreamIdError::Mode)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn parse(text: &str) -> Result<(String, Role, Option<String>, bool), StreamIdError> {
        StreamRequest::parse(text).map(|got| (got.stream.to_string(), got.role, got.credential, got.takeover))
    }

    fn ok(text: &str, role: Role, credential: Option<&str>) {
        assert_eq!(parse(text), Ok(("cam".to_owned(), role, credential.map(str::to_owned), false)), "{text}");
    }

    #[test]
    fn parses_every_format_that_srs_accepts() {
        use Role::{Play, Publish};
        ok("#!::r=live/cam,m=publish,token=T", Publish, Some("T"));
        ok("#!::r=cam,m=publish,key=T", Publish, Some("T"));
        ok("#!::h=cdn.example.com,r=live/cam,m=PUBLISH,secret=T,u=me,s=1,t=stream", Publish, Some("T"));
        ok("#!::h=live/cam,m=publish", Publish, None);
        ok("#!::h=cdn.example.com/live/cam,m=request,token=T", Play, Some("T"));
        ok("#!::r=live/cam?token=T,m=publish", Publish, Some("T"));
        ok("#!::r=live/cam?token=T&m=publish", Publish, Some("T"));
        ok("#!::h=live/cam?token=T,m=publish", Publish, Some("T"));
        ok("#!::r=live/cam", Play, None);
        ok("%23!::r=live/cam,m=publish,token=T", Publish, Some("T"));
        ok("live/cam?token=T&m=publish", Publish, Some("T"));
        ok("live/cam?token=T", Play, Some("T"));
        ok("cam", Play, None);
        ok("cam?", Play, None);
        ok("#!::r=live/cam,m=publish,token=a=b==", Publish, Some("a=b=="));
        ok("live/cam?token=a=b==&x=1", Play, Some("a=b=="));
        ok("#!::r=live/cam,token=,m=publish", Publish, None);
        assert!(StreamRequest::parse("#!::r=live/cam,m=publish,takeover=1").unwrap().takeover);
        assert!(!StreamRequest::parse("#!::r=live/cam,m=publish,takeover=0").unwrap().takeover);
    }

    #[test]
    fn credentials_are_accepted_as_users_enter_them() {
        let key = StreamKey::make(&StreamId::parse("cam").unwrap(), [7; 16], b"check");
        for form in [
            "KEY",
            " KEY\n",
            "/live/KEY",
            "#!::r=KEY,m=publish",
            "#!::u=KEY,maker_uuid=1",
            "cam?token=KEY",
            "#!::r=live/cam, m=publish, token=KEY ",
            "'#!::r=live/cam,token=KEY'",
            "%23%21%3A%3Ar%3Dlive%2Fcam%2Cm%3Dpublish%2Ctoken%3DKEY%20",
            "#!::r=live%2fcam,m=publish,token=KEY",
        ] {
            ok(&form.replace("KEY", key.expose()), Role::Publish, Some(key.expose()));
        }
    }

    #[test]
    fn each_malformed_stream_id_has_its_own_error() {
        assert_eq!(parse(""), Err(StreamIdError::Missing));
        assert_eq!(parse("#!::m=publish"), Err(StreamIdError::NoResource));
        assert_eq!(parse("#!::h=cdn.example.com,m=publish"), Err(StreamIdError::NoResource));
        assert_eq!(parse("#!::r=other/cam,m=publish"), Err(StreamIdError::App));
        assert_eq!(parse("#!::r=live/cam,m=play"), Err(StreamIdError::Mode));
        assert_eq!(parse("#!::r=live/cam,t=file"), Err(StreamIdError::Type));
        assert_eq!(parse("#!::r=live/cam,publish"), Err(StreamIdError::Part));
        assert_eq!(parse("#!::r=live/a,r=live/b"), Err(StreamIdError::Twice("r")));
        assert_eq!(parse("#!::r=live/cam,token=a,key=b"), Err(StreamIdError::Twice("token")));
        assert!(matches!(parse("live/a/b"), Err(StreamIdError::Stream(_))));
        assert!(matches!(parse("live/../x"), Err(StreamIdError::Stream(_))));
        assert!(matches!(parse("#!::r=live/"), Err(StreamIdError::Stream(_))));
    }

    #[test]
    fn nothing_secret_is_shown() {
        let request = StreamRequest::parse("#!::r=live/cam,token=hunter2").unwrap();
        assert!(!format!("{request:?}").contains("hunter2"));
    }

    proptest! {
        #[test]
        fn parsing_never_panics(text: String) {
            drop(StreamRequest::parse(&text));
            drop(StreamRequest::parse(&format!("#!::{text}")));
        }

    }
}
