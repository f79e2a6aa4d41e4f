//! Extracts a hook's credential, and validates tickets, tokens and stream keys.

use super::{
    Hooks, Refusal,
    ports::{HookPorts, TokenState},
};
use crate::claims::ports::{StoreError, StoreResult};
use proto::{
    ClientId, SessionId, StreamId,
    fleet::KeyCache,
    internal::Credential,
    session::{Protocol, Role},
    srs::param::Param,
    stream_key::StreamKey,
    ticket::{self, Ticket},
    token::MediaClaims,
};
use std::net::IpAddr;

/// Query parameters that may hold a stream key or a token, in order of precedence.
const CREDENTIAL_NAMES: [&str; 2] = ["token", "key"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Presented<'a> {
    /// An edge admitted the client.
    Ticket(&'a str),
    /// The client reached SRS directly with a stream key.
    Key(&'a str),
    /// ... or with a token.
    Token(&'a str),
    Nothing,
}

impl std::fmt::Debug for Presented<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Ticket(_) => "Ticket(..)",
            Self::Key(_) => "Key(..)",
            Self::Token(_) => "Token(..)",
            Self::Nothing => "Nothing",
        })
    }
}

/// Extracts a hook's credential. A ticket takes precedence. Without one, gateway-only parameters are rejected.
///
/// SRT's `vhost` is exempt, because SRS itself adds it to `param` when the stream id has `h=`.
pub(super) fn presented<'a>(param: Param<'a>, protocol: Protocol) -> Result<Presented<'a>, Refusal> {
    if let Some(ticket) = param.get(ticket::PARAM) {
        return Ok(Presented::Ticket(ticket));
    }
    let is_exempt = |name| name == "vhost" && protocol == Protocol::Srt;
    if !param.gateway_only().all(is_exempt) {
        return Err(Refusal::GatewayOnly);
    }
    let value = CREDENTIAL_NAMES.into_iter().find_map(|name| param.get(name)).filter(|value| !value.is_empty());
    Ok(match value {
        None => Presented::Nothing,
        Some(key) if StreamKey::looks_like(key) => Presented::Key(key),
        Some(token) => Presented::Token(token),
    })
}

/// Whether a ticket's expiry is checked. It applies only until a hook has bound the ticket's session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expiry {
    Enforced,
    Ignored,
}

/// Checks a verified ticket against its hook.
pub(super) fn validate_ticket(
    ticket: &Ticket,
    role: Role,
    param: Param<'_>,
    now_unix: u64,
    expiry: Expiry,
) -> Result<(), Refusal> {
    ticket.fits(role, param.get(ticket::UFRAG_PARAM))?;
    if expiry == Expiry::Enforced && ticket.expired(now_unix) {
        return Err(Refusal::TicketExpired);
    }
    Ok(())
}

/// Checks that an existing session belongs to `client`.
pub(super) fn bound_to(known: Option<&ClientId>, client: &ClientId) -> Result<(), Refusal> {
    if known.is_none_or(|known| known == client) { Ok(()) } else { Err(Refusal::TicketReplayed) }
}

/// Checks a verified token's claims against the request.
pub(super) fn validate_token(
    claims: &MediaClaims,
    stream: &StreamId,
    role: Role,
    from: Option<IpAddr>,
) -> Result<(), Refusal> {
    let here = claims.ip.is_none_or(|ip| from.is_some_and(|from| from.to_canonical() == ip.to_canonical()));
    if claims.stream == *stream && claims.action == role && here { Ok(()) } else { Err(Refusal::TokenScope) }
}

impl<P: HookPorts> Hooks<P> {
    pub async fn find_key(&self, hash: &str) -> StoreResult<Option<KeyCache>> {
        self.ports.find_key(hash).await
    }

    /// Whether a reusable token is valid, for an edge that cannot ask Redis. This process may still reach it.
    pub async fn is_token_valid(&self, stream: &StreamId, jti: &proto::TokenId) -> StoreResult<bool> {
        let error = match self.ports.is_token_valid(stream, jti).await {
            Ok(is_valid) => return Ok(is_valid),
            Err(error) => error,
        };
        match self.ports.use_token(jti, None).await {
            TokenState::Valid => Ok(!self.claims.degraded.is_revoked(jti)),
            TokenState::Spent => Ok(false),
            TokenState::Unknown => Err(error),
        }
    }

    /// The id of a play token for `stream`, if it passes every check that needs no store. It is not consumed.
    pub fn play_token(&self, text: &str, stream: &StreamId, from: IpAddr) -> Option<proto::TokenId> {
        let claims = self.ports.verify_token(text, self.unix()).ok()?;
        validate_token(&claims, stream, Role::Play, Some(from)).ok()?;
        (!self.claims.degraded.is_revoked(&claims.jti)).then_some(claims.jti)
    }

    pub(super) async fn check_key(&self, text: &str, stream: &StreamId) -> Result<Credential, Refusal> {
        let key = self.ports.read_key(text)?;
        if key.stream() != stream {
            return Err(Refusal::Key);
        }
        let hash = key.hash();
        let known = match self.ports.copy(stream).await.and_then(|copy| copy.key(stream, &hash)) {
            Some(copied) => Some(copied),
            None => self.ports.find_key(&hash).await.map_err(|error| self.undecided(&error))?,
        };
        let is_valid = |key: KeyCache| key.stream == *stream && key.expires_at.is_none_or(|end| self.unix() < end);
        if known.is_some_and(is_valid) { Ok(Credential::StreamKey { hash }) } else { Err(Refusal::Key) }
    }

    fn undecided(&self, error: &StoreError) -> Refusal {
        self.claims.degraded.observe_error(error, self.ports.unix_ms());
        Refusal::Unavailable
    }

    /// Checks a token for `stream` and `role`. A single-use token is consumed by `session`.
    pub(super) async fn check_token(
        &self,
        text: &str,
        stream: &StreamId,
        role: Role,
        from: Option<IpAddr>,
        session: SessionId,
    ) -> Result<Credential, Refusal> {
        let claims = self.ports.verify_token(text, self.unix())?;
        validate_token(&claims, stream, role, from)?;
        // Redis may have rolled back to an older state.
        if self.claims.degraded.is_revoked(&claims.jti) {
            return Err(Refusal::TokenSpent);
        }
        match self.ports.use_token(&claims.jti, claims.single_use.then_some(session)).await {
            TokenState::Valid => Ok(()),
            TokenState::Spent => Err(Refusal::TokenSpent),
            TokenState::Unknown => self.check_token_in_store(&claims).await,
        }?;
        Ok(Credential::Token { jti: claims.jti })
    }

    /// The database does not know whether a single-use token was used, so such a token waits for Redis.
    async fn check_token_in_store(&self, claims: &MediaClaims) -> Result<(), Refusal> {
        if claims.single_use {
            return Err(Refusal::Unavailable);
        }
        let is_valid = self.ports.is_token_valid(&claims.stream, &claims.jti).await;
        if is_valid.map_err(|error| self.undecided(&error))? { Ok(()) } else { Err(Refusal::TokenSpent) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proto::{EdgeId, SessionId, TokenId, ticket::ufrag_hash};

    fn ticket(role: Role, ufrag: &str) -> Ticket {
        Ticket {
            session: SessionId::from_bytes([1; 16]),
            pull: false,
            role,
            protocol: Protocol::Webrtc,
            expires_at: 100,
            epoch: 1,
            client: None,
            ufrag_hash: if ufrag.is_empty() { [0; 8] } else { ufrag_hash(ufrag) },
            edge: EdgeId::parse("e1").unwrap(),
            credential: None,
        }
    }

    #[test]
    fn the_vhost_of_srt_exempts_no_other_gateway_parameter() {
        let of = |text| presented(Param::new(text), Protocol::Srt);
        assert_eq!(of("vhost=v&token=Z"), Ok(Presented::Token("Z")));
        for text in ["vhost=v&domain=d&token=Z", "vhost=v&callback=c&token=Z", "vhost=v&token=Z;method=m"] {
            assert_eq!(of(text), Err(Refusal::GatewayOnly), "{text}");
        }
    }

    #[test]
    fn a_ticket_takes_precedence_and_gateway_parameters_require_one() {
        let of = |text| presented(Param::new(text), Protocol::Webrtc);
        assert_eq!(of("app=live&stream=x&kst=T&ice-ufrag=u&token=Z"), Ok(Presented::Ticket("T")));
        assert_eq!(of("app=live&stream=x&token=Z&ice-ufrag=u"), Err(Refusal::GatewayOnly));
        assert_eq!(of("?token=Z?token=Z"), Ok(Presented::Token("Z")));
        assert_eq!(of("?key=sk_cam_x_y"), Ok(Presented::Key("sk_cam_x_y")));
        assert_eq!(of("?token=sk_cam_x_y"), Ok(Presented::Key("sk_cam_x_y")), "encoders have one field only");
        assert_eq!(of("?token="), Ok(Presented::Nothing));
        assert_eq!(of(""), Ok(Presented::Nothing));
        assert!(!format!("{:?}", of("?token=hunter2")).contains("hunter2"));
    }

    #[test]
    fn the_vhost_that_srs_adds_for_srt_is_allowed() {
        let param = Param::new("vhost=127.0.0.1&token=ST1&x=2");
        assert_eq!(presented(param, Protocol::Srt), Ok(Presented::Token("ST1")));
        assert_eq!(presented(param, Protocol::Webrtc), Err(Refusal::GatewayOnly));
        assert_eq!(presented(Param::new("eip=1.2.3.4&token=a"), Protocol::Srt), Err(Refusal::GatewayOnly));
    }

    #[test]
    fn a_ticket_binds_role_ufrag_and_time() {
        let with = Param::new("kst=T&ice-ufrag=abcd&ice-pwd=x");
        let fits = |t: &Ticket, role, param, now, expiry| validate_ticket(t, role, param, now, expiry);
        let whip = ticket(Role::Publish, "abcd");
        assert_eq!(fits(&whip, Role::Publish, with, 99, Expiry::Enforced), Ok(()));
        assert_eq!(fits(&whip, Role::Play, with, 99, Expiry::Enforced), Err(Refusal::TicketRole));
        assert_eq!(fits(&whip, Role::Publish, with, 100, Expiry::Enforced), Err(Refusal::TicketExpired));
        assert_eq!(
            fits(&whip, Role::Publish, with, 100, Expiry::Ignored),
            Ok(()),
            "a bound session is not asked for its time"
        );
        assert_eq!(fits(&whip, Role::Publish, Param::new("kst=T"), 1, Expiry::Enforced), Err(Refusal::Ufrag));
        assert_eq!(
            fits(&whip, Role::Publish, Param::new("kst=T&ice-ufrag=evil"), 1, Expiry::Enforced),
            Err(Refusal::Ufrag)
        );
        let rtmp = ticket(Role::Publish, "");
        assert_eq!(fits(&rtmp, Role::Publish, Param::new("?kst=T"), 1, Expiry::Enforced), Ok(()));
        assert_eq!(
            fits(&rtmp, Role::Publish, with, 1, Expiry::Enforced),
            Err(Refusal::Ufrag),
            "a ufrag nobody admitted"
        );
    }

    #[test]
    fn a_session_keeps_its_client() {
        let a = ClientId::parse("a").unwrap();
        let b = ClientId::parse("b").unwrap();
        assert_eq!(bound_to(None, &a), Ok(()));
        assert_eq!(bound_to(Some(&a), &a), Ok(()));
        assert_eq!(bound_to(Some(&a), &b), Err(Refusal::TicketReplayed));
    }

    #[test]
    fn a_token_is_for_its_stream_action_and_address() {
        let cam = StreamId::parse("cam").unwrap();
        let mut claims = MediaClaims {
            iss: String::new(),
            aud: String::new(),
            jti: TokenId::from_bytes([1; 16]),
            stream: cam.clone(),
            action: Role::Play,
            iat: 0,
            exp: 1,
            single_use: false,
            ip: None,
            viewer_id: None,
            max_viewers: None,
        };
        let here = "192.0.2.1".parse().ok();
        assert_eq!(validate_token(&claims, &cam, Role::Play, None), Ok(()));
        assert_eq!(validate_token(&claims, &cam, Role::Publish, here), Err(Refusal::TokenScope));
        assert_eq!(
            validate_token(&claims, &StreamId::parse("cat").unwrap(), Role::Play, here),
            Err(Refusal::TokenScope)
        );
        claims.ip = here;
        assert_eq!(validate_token(&claims, &cam, Role::Play, here), Ok(()));
        assert_eq!(validate_token(&claims, &cam, Role::Play, "::ffff:192.0.2.1".parse().ok()), Ok(()));
        assert_eq!(validate_token(&claims, &cam, Role::Play, "192.0.2.2".parse().ok()), Err(Refusal::TokenScope));
        assert_eq!(validate_token(&claims, &cam, Role::Play, None), Err(Refusal::TokenScope));
    }

    #[test]
    fn every_refusal_has_a_unique_name_and_an_error_code() {
        let words: std::collections::HashSet<_> = Refusal::ALL.iter().map(|r| r.as_str()).collect();
        assert_eq!(words.len(), Refusal::ALL.len());
        assert!(Refusal::ALL.iter().all(|r| r.code() >= 400));
    }

    proptest! {
        #[test]
        fn reading_a_param_never_panics_and_never_admits_by_itself(text: String) {
            let got = presented(Param::new(&text), Protocol::Rtmp);
            prop_assert!(got != Ok(Presented::Ticket("")) || text.contains("kst"));
        }
    }
}
