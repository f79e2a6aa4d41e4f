//! Admits publishers and viewers by their credential. An ordinary WHIP or WHEP POST takes one round trip to Redis.
//!
//! | | publish | play |
//! |---|---|---|
//! | stream key | check, then its hash in the stream's copy in Redis, else control-api | never |
//! | token | signature, scope, then its `jti` in Redis, else control-api | the same; a public stream ignores a bad one |
//! | token of another issuer | signature, scope | the same |
//! | nothing | never | public and unlisted streams |
//!
//! During a rehearsal, the stream is offline to all but preview tokens.
//!
//! A viewer whose right is evident without a store has a generous rate limit, kept in memory, because one address can be a whole company.
//! Every other request has a strict one, kept in Redis.
//!
//! What Redis cannot tell is asked of control-api, and what control-api cannot tell is read from the stream's copy in Redis. If neither can
//! answer, a new client gets 503, except on a public stream that this edge is serving. Single-use tokens always need Redis. Without it, rate
//! limits and viewer limits are kept in memory. Every such decision is counted.

mod callback;
mod credentials;
mod gate;
mod issuers;
mod limiter;
mod publishers;
mod seats;
mod single_use;
mod sites;
mod viewers;
mod visibility;

pub(crate) use callback::{Applicant, Callback};
pub(crate) use gate::{Gate, Media};
pub use issuers::Issuers;
pub use limiter::Limiter;
pub(crate) use seats::{Arrival, Occupant, player_of};
pub use viewers::{Lookup, Standing};

use crate::{
    clients::sessions::Bounds,
    cluster::{control::Control, replica::Replica},
    config::{AuthMode, Config},
    error::{ApiError, Fault},
    metrics::{Degraded, Metrics},
};
use kit::kv::{
    Cmd, Kv, Reply,
    copies::{self, Copied},
};
use proto::{
    SessionId, StreamId, TokenId,
    fleet::Placement,
    internal::{Credential, StreamCopy},
    keys,
    token::MediaClaims,
};
use std::{net::IpAddr, sync::Arc, time::Duration};

/// How long "no such key" and "no such stream" are believed.
const NEGATIVE_FOR: Duration = Duration::from_secs(1);
/// Negative answers remembered at most.
const NEGATIVE_MAX: u64 = 50_000;
/// Used single-use tokens remembered at most.
const USED_MAX: u64 = 100_000;

/// The refusal of a new client while no store can tell whether it has access.
pub(crate) const UNDECIDED: ApiError = ApiError::Unavailable { dependency: "control-api" };

/// The commands whose replies [`listing`] takes.
fn look_up_token(jti: &TokenId) -> [Cmd; 2] {
    [Cmd::get(keys::FILLED), Cmd::get(&keys::token(jti))]
}

/// What Redis has under a token's id. `None` if it has lost its data or missed a change, because it may then be wrong either way.
fn listing(replies: &[Reply]) -> Option<&Reply> {
    let [filled, token] = replies else { return None };
    (filled.text() == Some(keys::WHOLE)).then_some(token)
}

/// Which rate limit a viewer's request counts against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Allowance {
    Strict,
    Generous,
}

impl Allowance {
    pub(crate) const fn generous_if(is_entitled: bool) -> Self {
        if is_entitled { Self::Generous } else { Self::Strict }
    }
}

/// Who asks for what.
#[derive(Clone, Copy)]
pub struct Ask<'a> {
    pub stream: &'a StreamId,
    /// A token or stream key.
    pub credential: Option<&'a str>,
    pub client: IpAddr,
    /// The session this admission would open.
    pub session: SessionId,
}

proto::debug_fields!(Ask<'_> { stream, session });

#[derive(Debug, Clone)]
pub struct Admitted {
    pub credential: Credential,
    /// A single-use token that was taken, to be given back if the session does not come about.
    pub taken: Option<TokenId>,
    /// The stream's placement, if it was asked for and Redis has one.
    pub placement: Option<Placement>,
    pub bounds: Bounds,
}

/// Decides admissions; every clone shares its caches.
#[derive(Debug, Clone)]
pub struct Admission {
    mode: AuthMode,
    pub(crate) issuers: Issuers,
    kv: Kv,
    replica: Replica,
    control: Control,
    limiter: Limiter,
    viewer_limiter: Limiter,
    metrics: Metrics,
    no_such_key: moka::sync::Cache<Arc<str>, ()>,
    no_such_stream: moka::sync::Cache<StreamId, ()>,
    /// Single-use tokens that sessions of this edge took.
    used: moka::sync::Cache<TokenId, SessionId>,
    sites: sites::Lookups,
    seats: Arc<parking_lot::Mutex<seats::LocalSeats>>,
    pub(crate) callback: Callback,
}

impl Admission {
    pub fn new(config: &Config, kv: Kv, replica: Replica, control: Control, metrics: Metrics) -> Self {
        let mode = config.auth;
        let limiter = Limiter::new(config.rate_limit);
        let issuers = Issuers::new(&config.token_issuers);
        let no_such_key = moka::sync::Cache::builder().max_capacity(NEGATIVE_MAX).time_to_live(NEGATIVE_FOR).build();
        let no_such_stream = moka::sync::Cache::builder().max_capacity(NEGATIVE_MAX).time_to_live(NEGATIVE_FOR).build();
        let lru = moka::policy::EvictionPolicy::lru();
        let used = moka::sync::Cache::builder().max_capacity(USED_MAX).eviction_policy(lru).build();
        Self {
            mode,
            issuers,
            kv,
            replica,
            control,
            limiter,
            viewer_limiter: Limiter::new(config.viewer_rate_limit),
            metrics,
            no_such_key,
            no_such_stream,
            used,
            sites: sites::Lookups::default(),
            seats: Arc::default(),
            callback: Callback::default(),
        }
    }

    pub(crate) fn with_callback(self, callback: Callback) -> Self {
        Self { callback, ..self }
    }

    /// Whether `EDGE_AUTH=open` lets anybody play anything.
    pub fn is_open(&self) -> bool {
        self.mode == AuthMode::Open
    }

    /// Counts one request against an address's limit, without anything else.
    pub async fn limit(&self, name: &'static str, client: IpAddr) -> Result<(), ApiError> {
        let Some(command) = self.limiter.command(name, client) else { return Ok(()) };
        match self.kv.one(command).await {
            Ok(reply) => Limiter::verdict(&reply),
            Err(_) => self.limit_locally(name, client),
        }
    }

    /// Like [`Self::limit`], with the limit that `allowance` selects.
    pub(crate) async fn limit_viewer(
        &self,
        name: &'static str,
        client: IpAddr,
        allowance: Allowance,
    ) -> Result<(), ApiError> {
        self.ask_for_viewer(name, client, allowance, Vec::new()).await.map(drop)
    }

    /// Whether the stream needed no token when it was last looked up. This selects a rate limit, and grants nothing.
    pub(crate) fn was_public(&self, stream: &StreamId) -> bool {
        self.is_open() || self.replica.last_visibility(stream).is_some_and(|access| gate::is_public(&access))
    }

    /// Like [`Self::ask`], with the limit that `allowance` selects.
    async fn ask_for_viewer(
        &self,
        name: &'static str,
        client: IpAddr,
        allowance: Allowance,
        commands: Vec<Cmd>,
    ) -> Result<Option<Vec<Reply>>, ApiError> {
        if allowance == Allowance::Strict {
            return self.ask(name, client, commands).await;
        }
        self.viewer_limiter.locally(name, client, kit::clock::since_epoch())?;
        if commands.is_empty() {
            return Ok(Some(Vec::new()));
        }
        Ok(self.kv.run(commands).await.ok())
    }

    fn limit_locally(&self, name: &'static str, client: IpAddr) -> Result<(), ApiError> {
        self.metrics.degraded(Degraded::Limit);
        self.limiter.locally(name, client, kit::clock::since_epoch())
    }

    /// Runs the commands of one admission behind the limit, in one round trip. `Ok(None)`: Redis is unavailable, the limit was kept here.
    async fn ask(
        &self,
        name: &'static str,
        client: IpAddr,
        commands: Vec<Cmd>,
    ) -> Result<Option<Vec<Reply>>, ApiError> {
        let limit = self.limiter.command(name, client);
        let limited = limit.is_some();
        let all: Vec<Cmd> = limit.into_iter().chain(commands).collect();
        if all.is_empty() {
            return Ok(Some(Vec::new()));
        }
        match self.kv.run(all).await {
            Ok(mut replies) => {
                if limited && !replies.is_empty() {
                    Limiter::verdict(&replies.remove(0))?;
                }
                Ok(Some(replies))
            }
            Err(_) => self.limit_locally(name, client).map(|()| None),
        }
    }

    /// Stores a token's viewer ID in Redis for control-api, which never sees the tokens of other issuers. Playback does
    /// not depend on it.
    async fn share_viewer_id(&self, claims: &MediaClaims) {
        let Some(viewer_id) = &claims.viewer_id else { return };
        let ttl = Duration::from_secs(keys::VIEWER_ID_TTL_SECONDS);
        if let Err(error) = self.kv.one(Cmd::set(&keys::viewer_id(&claims.jti), viewer_id, Some(ttl))).await {
            tracing::warn!(stream.id = %claims.stream, %error, "a session is reported without its viewer id");
        }
    }

    /// Checks a token against the known revocations, and then against its [`listing`] in Redis. Without one, control-api is asked.
    async fn check_token(&self, claims: &MediaClaims, listing: Option<&Reply>) -> Result<(), ApiError> {
        // This always comes first, because a Redis that has lost recent writes has revoked tokens again.
        if self.replica.revoked(&claims.jti) {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if claims.jti.is_foreign() {
            return Ok(());
        }
        let is_valid = match listing {
            Some(listing) => !listing.is_nil(),
            None if claims.single_use => return Err(ApiError::Unavailable { dependency: "Redis" }),
            None => {
                self.metrics.degraded(Degraded::Token);
                Box::pin(self.control.is_token_valid(&claims.stream, claims.jti)).await.map_err(|_| UNDECIDED)?
            }
        };
        if is_valid { Ok(()) } else { Err(ApiError::TokenInvalid(Fault::Revoked)) }
    }

    /// Whether Redis has neither lost its data nor missed a change.
    async fn filled(&self) -> bool {
        self.kv.one(Cmd::get(keys::FILLED)).await.is_ok_and(|reply| reply.text() == Some(keys::WHOLE))
    }

    /// The stream's copy in Redis, if that can be trusted.
    pub(crate) async fn copy(&self, stream: &StreamId) -> Option<StreamCopy> {
        Copied::of(&self.kv.one(copies::read(stream)).await.ok()?).stream()
    }

    /// Checks a credential that came along with a session's own request: signature or check, and stream. It may have expired or been used.
    pub fn check_bystander(&self, credential: &str, stream: &StreamId) -> Result<(), ApiError> {
        if self.mode == AuthMode::Open {
            return Ok(());
        }
        let secrets = self.replica.secrets().ok_or(ApiError::Unavailable { dependency: "the cluster secret" })?;
        credentials::bystander(credential, &secrets, &self.issuers, stream)
    }
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod script_tests {
    use super::{
        single_use::{give_back, take},
        *,
    };
    use kit::{
        env::Env,
        kv::{Kv, Redis, RedisConfig},
        testing::TestRedis,
    };
    use std::time::Duration;

    async fn redis() -> (TestRedis, Kv) {
        let server = TestRedis::start();
        let mut env = Env::new([("REDIS_ADDR".to_owned(), server.addr())]);
        let kv = Redis::connect(&RedisConfig::read(&mut env)).await.unwrap();
        (server, kv)
    }

    fn session(n: u8) -> SessionId {
        SessionId::from_bytes([n; 16])
    }

    #[tokio::test]
    async fn a_single_use_token_is_taken_once_and_given_back_by_its_holder_only() {
        let (_server, kv) = redis().await;
        let jti = TokenId::from_bytes([7; 16]);
        let int = async |cmd: Cmd| kv.one(cmd).await.unwrap().int().unwrap();
        assert_eq!(int(take(&jti, &session(1))).await, -1, "unknown or revoked");
        kv.one(Cmd::set(&keys::token(&jti), "1", Some(Duration::from_secs(60)))).await.unwrap();
        assert_eq!(int(take(&jti, &session(1))).await, 1);
        assert_eq!(int(take(&jti, &session(1))).await, 1, "asked again by its holder");
        assert_eq!(int(take(&jti, &session(2))).await, 0);
        assert_eq!(int(give_back(&jti, &session(2))).await, 0);
        assert_eq!(int(give_back(&jti, &session(1))).await, 1);
        assert_eq!(int(take(&jti, &session(2))).await, 1);
        let ttl = int(Cmd::on("PTTL", &keys::token(&jti))).await;
        assert!((1..=60_000).contains(&ttl), "the token's own expiry stays: {ttl}");
    }

    #[tokio::test]
    async fn a_limit_lets_a_burst_pass_says_how_long_to_wait_and_forgets() {
        let (_server, kv) = redis().await;
        let ask = async || {
            kv.one(Cmd::eval(limiter::LIMIT, "ks:limit:x").num(100_000).num(300_000)).await.unwrap().int().unwrap()
        };
        let mut passed = 0;
        let wait = loop {
            match ask().await {
                0 => passed += 1,
                wait => break wait,
            }
        };
        assert!((3..10).contains(&passed), "{passed} passed");
        assert!((1..=100_000).contains(&wait), "{wait} µs");
        let ttl = kv.one(Cmd::on("PTTL", "ks:limit:x")).await.unwrap().int().unwrap();
        assert!((1..=300).contains(&ttl), "{ttl} ms");
    }
}
