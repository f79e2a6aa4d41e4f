//! Lets only one session in the cluster use a single-use token.
//!
//! The token's key in Redis holds `1` while it is unused, and then the id of the session that took it. A session that
//! does not come about gives the token back, so that its client can try again.

use super::{Admission, Ask};
use crate::{
    error::{ApiError, Fault},
    metrics::Degraded,
};
use kit::kv::{Cmd, Reply};
use proto::{SessionId, TokenId, keys, token::MediaClaims};

/// Takes a single-use token: 1 taken by this session (also when it was before), 0 by another, -1 unknown.
const TAKE: &str = "local v = redis.call('GET', KEYS[1])
if not v then return -1 end
if v == ARGV[1] then return 1 end
if v ~= '1' then return 0 end
redis.call('SET', KEYS[1], ARGV[1], 'KEEPTTL')
return 1";

/// Gives it back, if this session holds it.
const GIVE_BACK: &str = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], '1', 'KEEPTTL')
return 1";

pub(super) fn take(jti: &TokenId, session: &SessionId) -> Cmd {
    Cmd::eval(TAKE, &keys::token(jti)).arg(session.to_string())
}

pub(super) fn give_back(jti: &TokenId, session: &SessionId) -> Cmd {
    Cmd::eval(GIVE_BACK, &keys::token(jti)).arg(session.to_string())
}

impl Admission {
    pub(super) async fn take(&self, claims: &MediaClaims, ask: Ask<'_>) -> Result<TokenId, ApiError> {
        match self.kv.one(take(&claims.jti, &ask.session)).await {
            Ok(reply) => self.taken(claims, &reply, ask.session).await.map(|()| claims.jti),
            Err(_) => Err(ApiError::Unavailable { dependency: "Redis" }),
        }
    }

    /// Reads the answer to taking a single-use token for a session. Redis may have lost recent writes, so this edge also
    /// remembers the uses of its own sessions.
    pub(super) async fn taken(&self, claims: &MediaClaims, reply: &Reply, session: SessionId) -> Result<(), ApiError> {
        match reply.int() {
            Ok(1) if self.replica.revoked(&claims.jti) => Err(ApiError::TokenInvalid(Fault::Revoked)),
            Ok(1) if self.used.get(&claims.jti).is_some_and(|by| by != session) => {
                Err(ApiError::TokenInvalid(Fault::Used))
            }
            Ok(1) if self.filled().await => {
                self.used.insert(claims.jti, session);
                Ok(())
            }
            Ok(1) => {
                self.give_back(claims.jti, session).await;
                Err(ApiError::Unavailable { dependency: "Redis" })
            }
            Ok(0) => Err(ApiError::TokenInvalid(Fault::Used)),
            _ => self.check_token(claims, self.filled().await.then_some(&Reply::Nil)).await,
        }
    }

    /// Gives a single-use token back, if this session holds it.
    pub async fn give_back(&self, jti: TokenId, session: SessionId) {
        if self.used.get(&jti) == Some(session) {
            self.used.invalidate(&jti);
        }
        let given = self.kv.one(give_back(&jti, &session)).await;
        if let Err(error) = given {
            self.metrics.degraded(Degraded::GiveBack);
            tracing::warn!(%error, "cannot release a single-use token");
        }
    }
}
