//! Answers the basic and digest challenges of RTSP and HTTP servers.
//!
//! After a 401, [`Authenticator::challenge`] chooses a scheme and decides whether another attempt can succeed.
//! [`Authenticator::header`] then signs each request.

use crate::text;
use http_auth::{ChallengeRef, DigestClient, ParamValue, PasswordParams};

/// A user and a password.
pub type Login = (String, String);

/// How many challenges are answered for one request.
pub const CHALLENGES_MAX: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Denied {
    NoLogin,
    Password,
    /// The server asks for a method other than basic or digest.
    Method,
}

enum Scheme {
    Basic,
    Digest(Digest),
}

struct Digest {
    client: DigestClient,
    algorithm: Option<String>,
}

/// A wrong password is sent only once per scheme, because cameras lock accounts.
#[derive(Default)]
pub struct Authenticator {
    login: Option<Login>,
    scheme: Option<Scheme>,
    /// The server has accepted the login since its last challenge, so a new one means that the nonce has expired.
    is_proven: bool,
}

proto::debug_fields!(Authenticator { is_proven });

impl Authenticator {
    pub const fn new(login: Option<Login>) -> Self {
        Self { login, scheme: None, is_proven: false }
    }

    /// Starts with basic authentication, which reveals the password, so it is only for encrypted connections.
    pub const fn preemptive(login: Option<Login>) -> Self {
        Self { login, scheme: Some(Scheme::Basic), is_proven: false }
    }

    /// Whether requests are signed.
    pub const fn has_scheme(&self) -> bool {
        self.scheme.is_some()
    }

    /// Takes a 403, with which some web servers ask for a login. Returns whether the request should be repeated.
    pub fn forbidden(&mut self) -> bool {
        !self.has_scheme() && self.challenge(std::iter::empty()).is_ok()
    }

    /// A response had a status other than 401.
    pub const fn accepted(&mut self) {
        self.is_proven = self.scheme.is_some();
    }

    /// Takes the `WWW-Authenticate` headers of a 401. `Ok` if the request should be repeated.
    pub fn challenge<'a>(&mut self, headers: impl Iterator<Item = &'a str>) -> Result<(), Denied> {
        if self.login.is_none() {
            return Err(Denied::NoLogin);
        }
        let headers = headers.collect::<Vec<_>>().join(",");
        let fields: Vec<_> = text::fields(&headers, ", \t;").filter(|field| !field.0.is_empty()).collect();
        let is_scheme =
            |field: &(&str, &str)| ["basic", "digest"].iter().any(|name| field.0.eq_ignore_ascii_case(name));
        let digests = fields.chunk_by(|_, next| !is_scheme(next)).filter_map(Digest::parse);
        // Some cameras offer SHA-256 beside MD5, but accept only MD5.
        let scheme = match digests.min_by_key(|digest| digest.algorithm.as_ref().is_some_and(|name| name != "MD5")) {
            Some(digest) => Scheme::Digest(digest),
            None if fields.is_empty() || fields.iter().any(|field| field.0.eq_ignore_ascii_case("basic")) => {
                Scheme::Basic
            }
            None => return Err(Denied::Method),
        };
        let was_proven = std::mem::take(&mut self.is_proven);
        let retries = match (&self.scheme, &scheme) {
            (None, _) | (Some(Scheme::Basic), Scheme::Digest(_)) => true,
            (Some(Scheme::Digest(_)), Scheme::Digest(new)) => was_proven || new.client.stale(),
            (Some(_), Scheme::Basic) => return Err(Denied::Password),
        };
        self.scheme = Some(scheme);
        if retries { Ok(()) } else { Err(Denied::Password) }
    }

    /// The `Authorization` header. The library draws the client's nonce.
    pub fn header(&mut self, method: &str, uri: &str) -> Option<String> {
        let (username, password) = self.login.as_ref()?;
        let Scheme::Digest(Digest { client, algorithm }) = self.scheme.as_mut()? else {
            return Some(http_auth::basic::encode_credentials(username, password));
        };
        let body = (!(client.qop() & http_auth::digest::Qop::Auth)).then_some(&[][..]);
        let header = client.respond(&PasswordParams { username, password, uri, method, body }).ok()?;
        // Some cameras read the fields by their position.
        let mut fields: Vec<_> = text::split(&header, ",").collect();
        fields.sort_by_key(|field| {
            ["Digest", " realm", " nonce", " uri", " response", ""].iter().position(|name| field.starts_with(name))
        });
        let header = fields.join(",");
        // Without `qop`, the library leaves the algorithm out.
        Some(match algorithm {
            Some(algorithm) if client.rfc2069_compat() => format!("{header}, algorithm={algorithm}"),
            Some(_) | None => header,
        })
    }
}

impl Digest {
    /// The library's own parser rejects missing quotes and commas, an empty `qop`, and an algorithm in lower case.
    fn parse(fields: &[(&str, &str)]) -> Option<Self> {
        let get = |name| {
            fields
                .iter()
                .find(|(key, value)| key.eq_ignore_ascii_case(name) && !value.is_empty())
                .map(|(_, value)| *value)
        };
        let algorithm =
            get("algorithm").map(|name| name.to_uppercase().replace("SESS", "sess").replace("SHA2", "SHA-2"));
        let known = ["nonce", "opaque", "qop", "stale"].map(|name| (name, get(name)));
        let mut challenge = ChallengeRef::new(fields.first()?.0);
        for (name, value) in
            known.into_iter().chain([("realm", get("realm").or(Some(""))), ("algorithm", algorithm.as_deref())])
        {
            if let Some(value) = value
                && let Ok(value) = ParamValue::try_from_escaped(value)
            {
                challenge.params.push((name, value));
            }
        }
        Some(Self { client: DigestClient::try_from(&challenge).ok()?, algorithm })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn challenged(headers: &[&str]) -> Result<Authenticator, Denied> {
        let mut auth = Authenticator::new(Some(("u".into(), "p".into())));
        auth.challenge(headers.iter().copied()).map(|()| auth)
    }

    #[test]
    fn all_spellings_of_a_challenge_get_the_same_digest() {
        let plain = r#"Digest realm="r", nonce="n""#;
        let expected = challenged(&[plain]).unwrap().header("PLAY", "/").unwrap();
        assert!(expected.starts_with(r#"Digest username="u", realm="r", nonce="n", uri="/", response="#));
        for headers in [
            &["digest realm=r nonce=n"][..],
            &[r#"Digest nonce="n",realm="r",qop="",algorithm="md5",stale=FALSE,"#],
            &[r#"Basic realm="b", Digest realm="r", nonce="n""#],
            &[r#"Digest realm="r", nonce="m", algorithm=SHA-256"#, plain, "Basic realm=b"],
        ] {
            assert!(challenged(headers).unwrap().header("PLAY", "/").unwrap().starts_with(&expected), "{headers:?}");
        }
        assert_eq!(challenged(&["NTLM"]).err(), Some(Denied::Method));
    }

    #[test]
    fn a_new_nonce_is_answered_only_if_the_password_may_be_right() {
        let mut auth = challenged(&["Digest realm=r, nonce=1"]).unwrap();
        assert_eq!(auth.challenge(["Digest realm=r, nonce=2, stale=TRUE"].into_iter()), Ok(()));
        auth.accepted();
        assert_eq!(auth.challenge(["Digest realm=r, nonce=3"].into_iter()), Ok(()));
        assert_eq!(auth.challenge(["Digest realm=r, nonce=4"].into_iter()), Err(Denied::Password));
    }
}
