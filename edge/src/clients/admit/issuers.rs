//! Verifies tokens that a company's own service signs. It uses the keys that the service publishes, and needs no call to it or to control-api.
//!
//! Keys are read every few minutes, and at once when a token names one that is not known. They are kept in Redis too, so that an edge that starts while the
//! issuer is unavailable has them.

use crate::{
    config::TokenIssuer,
    error::{ApiError, Fault},
};
use kit::{
    jwks::{
        IssuerKeys, {self},
    },
    kv::{Cmd, Kv},
    token::TokenError,
};
use proto::{
    StreamId, TokenId, keys,
    secret::sha256,
    session::Role,
    token::{MediaClaims, VIEWER_ID_CHARS_MAX},
};
use serde::Deserialize;
use serde_json::Value;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

/// How often keys are read.
const EVERY: Duration = Duration::from_secs(300);
/// Between two readings at least, whoever asks for them.
const APART: Duration = Duration::from_secs(10);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// How long a token under an unknown key waits for the keys. A WHIP POST must be answered within 5 s.
const KEY_WAIT_TIMEOUT: Duration = Duration::from_secs(2);
const ANSWER_BYTES_MAX: usize = 256 * 1024;
/// How long Redis keeps the keys of an issuer that does not answer any more.
const KEPT_FOR: Duration = Duration::from_secs(7 * 24 * 3_600);

/// All of `TOKEN_ISSUERS`; every clone has the same keys.
#[derive(Debug, Clone)]
pub struct Issuers(Arc<[Issuer]>);

#[derive(Debug)]
struct Issuer {
    config: TokenIssuer,
    keys: watch::Sender<Known>,
    /// A token named a key that is not known.
    asked: Notify,
}

#[derive(Debug, Default)]
struct Known {
    keys: IssuerKeys,
    /// When the issuer itself gave them.
    read_at: Option<Instant>,
}

impl Known {
    fn is_fresh(&self) -> bool {
        self.read_at.is_some_and(|at| at.elapsed() < APART)
    }
}

/// What is taken from a token, besides the claim that names the stream.
#[derive(Deserialize)]
struct Claims {
    /// `play` where it does not say.
    action: Option<Role>,
    exp: f64,
    #[serde(flatten)]
    others: serde_json::Map<String, Value>,
}

/// A claim of another type or length is ignored, because the issuer may use that name for something else.
fn viewer_id(claim: &Value) -> Option<String> {
    let text = claim.as_str().map(str::to_owned).or_else(|| claim.as_number().map(ToString::to_string))?;
    (text.chars().count() <= VIEWER_ID_CHARS_MAX).then_some(text)
}

impl Issuers {
    pub fn new(all: &[TokenIssuer]) -> Self {
        let issuer = |config: &TokenIssuer| Issuer {
            config: config.clone(),
            keys: watch::Sender::default(),
            asked: Notify::new(),
        };
        Self(all.iter().map(issuer).collect())
    }

    /// Verifies a token for a stream at `now` (Unix seconds; 0 for one that may have expired). `None`: it is of none of these issuers.
    pub fn verify(&self, token: &str, stream: &StreamId, now: u64) -> Option<Result<MediaClaims, ApiError>> {
        if self.0.is_empty() {
            return None;
        }
        let name = jwks::issuer_of(token)?;
        let issuer = self.0.iter().find(|issuer| issuer.config.issuer == name)?;
        Some(issuer.verify(token, stream, now))
    }

    /// Waits briefly for the fetch that [`Self::verify`] requested for a token under an unknown key.
    pub(super) async fn wait_for_keys(&self, token: &str) {
        let Some(name) = jwks::issuer_of(token) else { return };
        if let Some(issuer) = self.0.iter().find(|issuer| issuer.config.issuer == name) {
            drop(tokio::time::timeout(KEY_WAIT_TIMEOUT, issuer.keys.subscribe().wait_for(Known::is_fresh)).await);
        }
    }

    /// Keeps the keys fresh until `stop`.
    pub async fn run(self, kv: Kv, stop: CancellationToken) {
        let http =
            reqwest::Client::builder().timeout(ANSWER_WITHIN).redirect(reqwest::redirect::Policy::none()).build();
        let http = match http {
            Ok(http) => http,
            Err(error) => return tracing::error!(%error, "the keys of token issuers cannot be read"),
        };
        let all = self.0.iter().map(|issuer| issuer.run(&http, &kv));
        stop.run_until_cancelled(futures_util::future::join_all(all)).await;
        // Without issuers all is done at once.
        stop.cancelled().await;
    }
}

/// A limit that cannot be read must not count as none.
fn max_viewers(claim: &Value) -> Result<u32, ApiError> {
    let limit = claim.as_u64().and_then(|limit| u32::try_from(limit).ok());
    limit.filter(|limit| *limit > 0).ok_or(ApiError::TokenInvalid(Fault::Unknown))
}

impl Issuer {
    fn verify(&self, token: &str, stream: &StreamId, now: u64) -> Result<MediaClaims, ApiError> {
        let TokenIssuer { issuer, audience, stream_claim, .. } = &self.config;
        let known = self.keys.borrow();
        let claims: Claims = match known.keys.verify(token, issuer, audience, now) {
            Ok(claims) => claims,
            Err(TokenError::UnknownKey) if !known.is_fresh() => {
                self.asked.notify_one();
                return Err(ApiError::Unavailable { dependency: "the token's issuer" });
            }
            Err(error) => return Err(super::credentials::fault(error)),
        };
        let named = match claims.others.get(stream_claim) {
            Some(Value::Array(all)) => all.iter().collect(),
            one => Vec::from_iter(one),
        };
        let mut streams = named.into_iter().filter_map(|name| StreamId::parse(name.as_str()?).ok());
        let first = streams.next().ok_or(ApiError::TokenInvalid(Fault::Unknown))?;
        let is_named = first == *stream || streams.any(|other| other == *stream);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it was compared with the time")]
        let exp = claims.exp as u64;
        Ok(MediaClaims {
            iss: issuer.clone(),
            aud: audience.clone(),
            jti: TokenId::foreign(sha256(token.as_bytes())),
            stream: if is_named { stream.clone() } else { first },
            action: claims.action.unwrap_or(Role::Play),
            iat: 0,
            exp,
            single_use: false,
            ip: None,
            viewer_id: claims.others.get("viewer_id").and_then(viewer_id),
            max_viewers: claims
                .others
                .get("max_viewers")
                .filter(|limit| !limit.is_null())
                .map(max_viewers)
                .transpose()?,
        })
    }

    fn learn(&self, known: Known) {
        self.keys.send_replace(known);
    }

    async fn run(&self, http: &reqwest::Client, kv: &Kv) {
        let name = &self.config.issuer;
        let kept = keys::issuer(&self.config.issuer);
        if let Ok(reply) = kv.one(Cmd::get(&kept)).await
            && let Some(keys) = reply.text().and_then(|text| IssuerKeys::read(text.as_bytes()).ok())
        {
            self.learn(Known { keys, read_at: None });
        }
        loop {
            let wait = match self.fetch(http).await {
                Ok((keys, text)) => {
                    self.learn(Known { keys, read_at: Some(Instant::now()) });
                    if kv.one(Cmd::set(&kept, &text, Some(KEPT_FOR))).await.is_err() {
                        tracing::debug!(
                            issuer = name,
                            "Redis is unavailable; caching the issuer's keys only in this edge"
                        );
                    }
                    EVERY
                }
                Err(why) => {
                    tracing::warn!(issuer = name, why, "the keys of a token issuer cannot be read: {why}");
                    APART
                }
            };
            tokio::time::sleep(APART).await;
            drop(tokio::time::timeout(wait.saturating_sub(APART), self.asked.notified()).await);
        }
    }

    async fn fetch(&self, http: &reqwest::Client) -> Result<(IssuerKeys, String), String> {
        let answer = http.get(&self.config.jwks_url).send().await;
        let answer = answer.and_then(reqwest::Response::error_for_status).map_err(|error| error.without_url());
        let answer = answer.map_err(|error| kit::telemetry::chain(&error).to_string())?;
        let body = crate::cluster::srs::read(answer, ANSWER_BYTES_MAX)
            .await
            .map_err(|_| "its answer broke off or is too long")?;
        let keys = IssuerKeys::read(&body).map_err(|error| error.to_string())?;
        Ok((keys, String::from_utf8_lossy(&body).into_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
    use kit::{
        kv::{Redis, RedisConfig},
        testing::TestRedis,
        token::MediaSigner,
    };
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    fn token(kid: &str, stream: &str) -> (String, Value) {
        let pair = Ed25519KeyPair::generate().unwrap();
        let x = data_encoding::BASE64URL_NOPAD.encode(pair.public_key().as_ref());
        let claims = MediaClaims {
            iss: "us".into(),
            aud: "live".into(),
            jti: TokenId::from_bytes([2; 16]),
            stream: StreamId::parse(stream).unwrap(),
            action: Role::Publish,
            iat: 0,
            exp: 100,
            single_use: false,
            ip: None,
            viewer_id: None,
            max_viewers: None,
        };
        let signer = MediaSigner::new(kid.into(), pair.to_pkcs8v1().unwrap().as_ref());
        let key = serde_json::json!({ "kty": "OKP", "crv": "Ed25519", "x": x, "kid": kid });
        (signer.sign(&claims).unwrap(), key)
    }

    /// Serves `body` once.
    async fn serve(listener: &TcpListener, body: &str) {
        let (mut client, _) = listener.accept().await.unwrap();
        assert!(client.read(&mut [0; 4096]).await.unwrap() > 0);
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
        client.write_all((head + body).as_bytes()).await.unwrap();
    }

    #[tokio::test]
    async fn keys_are_read_from_the_issuer_and_an_unknown_one_has_them_read_again() {
        let server = TestRedis::start();
        let mut env = kit::env::Env::new([("REDIS_ADDR".to_owned(), server.addr())]);
        let kv = Redis::connect(&RedisConfig::read(&mut env)).await.unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let jwks_url = format!("http://{}/keys", listener.local_addr().unwrap());
        let issuer = "us".into();
        let audience = "live".into();
        let stream_claim = "stream".into();
        let all = Issuers::new(&[TokenIssuer { issuer, jwks_url, audience, stream_claim }]);
        let cam = StreamId::parse("cam").unwrap();
        let (known, key) = token("a", "cam");
        let (stranger, _) = token("b", "cam");
        let unknown = Some(Err(ApiError::Unavailable { dependency: "the token's issuer" }));
        assert_eq!(all.verify(&known, &cam, 1), unknown, "its keys were never read");
        let stop = CancellationToken::new();
        tokio::spawn(all.clone().run(kv.clone(), stop.clone()));
        serve(&listener, &serde_json::json!({ "keys": [key] }).to_string()).await;
        while all.verify(&known, &cam, 1) == unknown {
            tokio::task::yield_now().await;
        }
        assert_eq!(all.verify(&known, &cam, 1).unwrap().unwrap().action, Role::Publish);
        let invalid = Some(Err(ApiError::TokenInvalid(Fault::Unknown)));
        assert_eq!(all.verify(&stranger, &cam, 1), invalid, "they were read a moment ago");
        assert_eq!(all.verify("a.b.c", &cam, 1), None);
        stop.cancel();
    }
}
