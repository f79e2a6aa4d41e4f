//! Builds the URLs in RTSP requests. Cameras differ in the form that they expect, so each request has a list to try.
//!
//! The URLs are only quoted: all requests of a session go to the server that described it.

use super::Message;
use crate::{auth::Login, sdp::Description};
use url::{Position, Url};

pub struct Urls {
    described: Url,
    base: String,
}

proto::debug_fields!(Urls {});

fn is_absolute(url: &str) -> bool {
    url.split_once("://").is_some_and(|(scheme, _)| scheme.bytes().all(|byte| byte.is_ascii_alphabetic()))
}

fn distinct(urls: impl IntoIterator<Item = Option<String>>) -> Vec<String> {
    let mut distinct = Vec::new();
    for url in urls.into_iter().flatten().map(|url| url.replace(' ', "%20")) {
        if !distinct.contains(&url) {
            distinct.push(url);
        }
    }
    distinct
}

impl Urls {
    pub fn new(described: &Url, response: &Message, description: &Description) -> Self {
        let base = match response.header("Content-Base").or(response.header("Content-Location")) {
            _ if is_absolute(&description.control) => description.control.clone(),
            Some(base) if is_absolute(base) => base.to_owned(),
            Some(base) if base.starts_with('/') => format!("{}{base}", &described[..Position::BeforePath]),
            Some(base) if base.contains([':', '/']) => format!("{}://{base}", described.scheme()),
            _ => described.to_string(),
        };
        Self { described: described.clone(), base: base.replace("rtsp://rtsp://", "rtsp://") }
    }

    /// For PLAY, the likeliest first.
    pub fn session(&self) -> Vec<String> {
        distinct([Some(self.base.clone()), self.at_server(&self.base), Some(self.described.to_string())])
    }

    /// For SETUP, the likeliest first. Most cameras expect the control URL appended as text, even after a query, and not resolved as in RFC 3986.
    pub fn track(&self, control: &str) -> Vec<String> {
        if matches!(control, "" | "*") {
            return self.session();
        }
        if is_absolute(control) {
            return distinct([Some(control.to_owned()), self.at_server(control)]);
        }
        let append = |base: &str| format!("{}/{}", base.trim_end_matches('/'), control.trim_start_matches('/'));
        distinct([
            Some(append(&self.base)),
            control.starts_with(['?', '/']).then(|| format!("{}{control}", self.base)),
            self.base.split_once('?').map(|(path, query)| format!("{}?{}", append(path), query.trim_end_matches('/'))),
            Url::parse(&self.base).and_then(|base| base.join(control)).ok().map(String::from),
            Some(append(self.described.as_str())),
        ])
    }

    /// Replaces the host, which a camera behind NAT gets wrong.
    fn at_server(&self, url: &str) -> Option<String> {
        let (_, after_scheme) = url.split_once("://")?;
        let (_, path) = after_scheme.split_once('/')?;
        Some(format!("{}/{path}", &self.described[..Position::BeforePath]))
    }
}

/// The target of a redirect and its login. The old login stays with its host, and TLS is never given up.
pub fn redirect(from: &Url, login: Option<Login>, location: &str) -> Option<(Url, Option<Login>)> {
    let mut to = from.join(location).ok().filter(|to| [from.scheme(), "rtsps"].contains(&to.scheme()))?;
    let decode = |text: &str| {
        let escaped = format!("={}", text.replace('+', "%2B").replace('&', "%26"));
        url::form_urlencoded::parse(escaped.as_bytes()).map(|(_, value)| value).collect::<String>()
    };
    let own = (!to.username().is_empty()).then(|| (decode(to.username()), decode(to.password().unwrap_or_default())));
    to.set_password(None).and(to.set_username("")).ok()?;
    let is_same_host = to.host_str()?.eq_ignore_ascii_case(from.host_str()?);
    let login = if own.is_none() && is_same_host { login } else { own };
    Some((to, login))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_control_url_is_tried_in_each_form_that_cameras_expect() {
        let urls = Urls { described: "rtsp://a/x/y?q".parse().unwrap(), base: "rtsp://a/x/y?q/".into() };
        assert_eq!(urls.track("t"), ["rtsp://a/x/y?q/t", "rtsp://a/x/y/t?q", "rtsp://a/x/t"]);
        assert_eq!(urls.track("rtsp://::ffff:b/t"), ["rtsp://::ffff:b/t", "rtsp://a/t"]);
        assert_eq!(urls.track(""), ["rtsp://a/x/y?q/", "rtsp://a/x/y?q"]);
    }

    #[test]
    fn a_login_follows_a_redirect_only_to_its_host() {
        let password = |to| {
            redirect(&"rtsps://a/x".parse().unwrap(), Some(("u".into(), "p".into())), to)
                .map(|it| it.1.unwrap_or_default().1)
        };
        assert_eq!(
            ["/y", "rtsps://A:9/y", "rtsps://b/y", "rtsps://v:%40+@b/y"].map(|to| password(to).unwrap()),
            ["p", "p", "", "@+"]
        );
        assert_eq!(["rtsp://a/x", "file:///x"].map(password), [None, None]);
    }
}
