//! The TURN servers that WHIP and WHEP clients are told about.

use super::SECRET_LEN_MIN;
use kit::env::Env;
use proto::{
    SessionId,
    turn::{Credentials, TurnUrl},
};
use secrecy::{ExposeSecret as _, SecretString};

const URLS_MAX: usize = 8;

#[derive(Debug, Clone)]
pub struct TurnSettings {
    /// `TURN_URLS`.
    urls: Vec<TurnUrl>,
    /// `TURN_SECRET`: coturn's `static-auth-secret`.
    secret: SecretString,
}

impl TurnSettings {
    pub(super) fn read(env: &mut Env) -> Option<Self> {
        let urls = env.list("TURN_URLS");
        let secret = env.secret("TURN_SECRET");
        if urls.is_empty() {
            return None;
        }
        if urls.len() > URLS_MAX {
            env.mistake("TURN_URLS", &format!("must have at most {URLS_MAX} entries"));
        }
        let secret = secret.filter(|secret| secret.expose_secret().len() >= SECRET_LEN_MIN);
        if secret.is_none() {
            env.mistake("TURN_SECRET", &format!("is needed with TURN_URLS, with at least {SECRET_LEN_MIN} bytes"));
        }
        Some(Self { urls, secret: secret? })
    }

    /// The `Link` headers of a new session. `now` is in Unix seconds.
    pub(crate) fn links(&self, session: SessionId, now: u64) -> impl Iterator<Item = String> {
        let credentials = Credentials::new(self.secret.expose_secret(), &session.to_string(), now);
        self.urls.iter().map(move |url| credentials.link(url))
    }
}
