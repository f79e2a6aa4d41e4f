//! Authentication guards. A guard is the first argument of every handler, so a handler without one cannot be mounted.

use super::Right;
use crate::{
    config::Config,
    domain::api_key,
    error::ApiError,
    limits::{self, Limits},
    metrics::Metrics,
    nodes::Nodes,
    secrets::SharedSecrets,
    store::pg::{
        Pg, Reader,
        api_keys::{self, Holder},
        audit::Actor,
        refresh,
        streams::{self, StreamRow},
        users,
    },
};
use actix_web::{Error, FromRequest, HttpMessage as _, HttpRequest, dev::Payload, http::header, web};
use cluster::nodes::enrolment::NodeSecrets;
use futures_util::future::LocalBoxFuture;
use kit::{
    clock,
    token::{SharedKeys, TokenError},
};
use proto::{
    EdgeId, NodeId, StreamId, UserId,
    access::{Action, Who},
    api::UserRole,
    internal::open_bearer,
    secret::{same, sha256_hex},
    token::ACCESS_AUDIENCE,
};
use secrecy::{ExposeSecret as _, SecretString};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use time::OffsetDateTime;

pub trait Guard: Sized + 'static {
    const RIGHT: Right;
    /// Rejects callers without [`Self::RIGHT`].
    fn check(req: &HttpRequest) -> impl Future<Output = Result<Self, ApiError>>;

    /// Whose share of the database connections its reads take. `None` for the cluster's own members.
    fn reader(&self) -> Option<Reader> {
        None
    }
}

/// A handler's arguments, of which the first is a [`Guard`].
pub trait Guarded: Sized {
    const RIGHT: Right;
    /// Extracts the guard first, then the other arguments in order. A rejected caller thus sees no validation errors, and causes no further
    /// work. actix would extract them concurrently.
    fn in_order(req: &HttpRequest, payload: Payload) -> LocalBoxFuture<'static, Result<Self, Error>>;
    fn reader(&self) -> Option<Reader>;
}

macro_rules! guarded {
    ($($rest:ident)*) => {
        impl<G: Guard, $($rest: FromRequest + 'static),*> Guarded for (G, $($rest,)*) {
            const RIGHT: Right = G::RIGHT;
            fn reader(&self) -> Option<Reader> {
                self.0.reader()
            }
            #[allow(unused_mut, unused_variables, reason = "a guard alone reads no body")]
            fn in_order(req: &HttpRequest, mut payload: Payload) -> LocalBoxFuture<'static, Result<Self, Error>> {
                let req = req.clone();
                Box::pin(async move {
                    Ok((
                        G::check(&req).await?,
                        $($rest::from_request(&req, &mut payload).await.map_err(Into::into)?,)*
                    ))
                })
            }
        }
    };
}
guarded!();
guarded!(A);
guarded!(A B);
guarded!(A B C);
guarded!(A B C D);
guarded!(A B C D E);
guarded!(A B C D E F);

/// A client's address, behind trusted proxies. Put into the request by [`super::observe`].
#[derive(Debug, Clone, Copy)]
pub struct Address(pub IpAddr);

/// Where a request comes from.
///
/// # Panics
/// Only without the `observe` middleware, which `app.rs` puts around every route.
fn address(req: &HttpRequest) -> IpAddr {
    req.extensions().get::<Address>().expect("the observe middleware is around every route").0
}

/// A component of the service, for code that runs before a handler's arguments are extracted.
///
/// # Panics
/// If the component is missing. `app.rs` registers all of them for every route.
pub fn part<T: 'static>(req: &HttpRequest) -> web::Data<T> {
    req.app_data::<web::Data<T>>().cloned().expect("app.rs gives every part to every route")
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AccessClaims {
    /// [`proto::token::ISSUER`].
    pub iss: String,
    /// [`ACCESS_AUDIENCE`].
    pub aud: String,
    pub sub: UserId,
    pub role: UserRole,
    /// The sign-in it came from.
    pub family: uuid::Uuid,
    /// Unix seconds.
    pub iat: u64,
    /// Unix seconds; invalid from this time on.
    pub exp: u64,
}

/// The lifetime of an event stream opened with an API key or the local token, in seconds.
const KEY_SECONDS: u64 = 24 * 3600;

#[derive(Debug, Clone, Copy)]
pub struct Identity {
    pub user: UserId,
    pub role: UserRole,
    /// The database id of the sign-in or API key; nil for the local token.
    pub family: uuid::Uuid,
    /// When the access token expires, in Unix seconds. With `by_key`, it is `KEY_SECONDS` from now.
    pub until: u64,
    /// Authenticated by an API key or the local token, so the account has just been read from the database.
    pub by_key: bool,
}

impl Identity {
    /// For [`StreamRow::relation`].
    pub const fn who(&self) -> (UserId, UserRole) {
        (self.user, self.role)
    }

    pub fn is_admin(&self) -> bool {
        self.role == UserRole::Admin
    }
}

/// The token in `Authorization: Bearer`.
pub fn bearer(req: &HttpRequest) -> Option<&str> {
    let value = req.headers().get(header::AUTHORIZATION)?.to_str().ok()?;
    let (scheme, token) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

/// Who is signed in, or whose API key was sent; `None` without a bearer.
pub async fn identity(req: &HttpRequest) -> Result<Option<Identity>, ApiError> {
    let Some(token) = bearer(req) else { return Ok(None) };
    if part::<Config>(req)
        .local_token
        .as_ref()
        .is_some_and(|own| same(own.expose_secret().as_bytes(), token.as_bytes()))
    {
        return by_local_token(req).await.map(Some);
    }
    if token.starts_with(api_key::PREFIX) {
        return by_key(req, token).await.map(Some);
    }
    let claims: AccessClaims = part::<SharedKeys>(req).verify(token, ACCESS_AUDIENCE)?;
    if clock::unix() >= claims.exp {
        return Err(TokenError::Expired.into());
    }
    Ok(Some(Identity { user: claims.sub, role: claims.role, family: claims.family, until: claims.exp, by_key: false }))
}

/// `KEYSTONE_LOCAL_TOKEN` is the administrator's credential that `keystone up` creates.
/// It belongs to no sign-in, so nothing that happens to an account ends it.
async fn by_local_token(req: &HttpRequest) -> Result<Identity, ApiError> {
    let user = users::local_admin(&**part::<Pg>(req)).await?.ok_or(ApiError::Unauthenticated)?;
    let until = clock::unix() + KEY_SECONDS;
    Ok(Identity { user, role: UserRole::Admin, family: uuid::Uuid::nil(), until, by_key: true })
}

async fn by_key(req: &HttpRequest, key: &str) -> Result<Identity, ApiError> {
    // Invalid keys also cost a database lookup.
    part::<Limits>(req).take_read(None, address(req))?;
    let found = api_keys::find(&**part::<Pg>(req), &sha256_hex(key.as_bytes())).await?;
    let Holder { id, user, role, scopes } = found.ok_or(ApiError::Unauthenticated)?;
    let (read, write) = api_key::scopes_of(&req.match_pattern().unwrap_or_default()).ok_or(ApiError::Forbidden)?;
    let needed = if req.method().is_safe() { read } else { write };
    if !scopes.contains(&needed) && !scopes.contains(&write) {
        return Err(ApiError::ScopeMissing { scope: needed.as_str() });
    }
    Ok(Identity { user, role, family: id, until: clock::unix() + KEY_SECONDS, by_key: true })
}

/// Any caller, signed in or not. Reads are rate-limited here, and other requests by their handlers.
#[derive(Debug)]
pub struct Anyone {
    pub ip: IpAddr,
    /// The signed-in user, if any. An error means that the bearer token is invalid.
    pub identity: Result<Option<Identity>, ApiError>,
}

impl Guard for Anyone {
    const RIGHT: Right = Right::Anyone;

    fn reader(&self) -> Option<Reader> {
        Some(match &self.identity {
            Ok(Some(identity)) => Reader::Account(identity.user),
            Ok(None) | Err(_) => Reader::Address(kit::net::subnet(self.ip)),
        })
    }

    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let ip = address(req);
        let identity = identity(req).await;
        let who = identity.as_ref().ok().and_then(|identity| Some(identity.as_ref()?.user));
        if req.method().is_safe() {
            part::<Limits>(req).take_read(who, ip)?;
        }
        Ok(Self { ip, identity })
    }
}

#[derive(Debug)]
pub struct User {
    pub by: Actor,
    pub identity: Identity,
}

impl Guard for User {
    const RIGHT: Right = Right::User;

    fn reader(&self) -> Option<Reader> {
        Some(Reader::Account(self.by.user))
    }

    /// Writes check the caller in PostgreSQL. An ended sign-in, a disabled account or a lost role thus blocks them at once, although the
    /// access token stays valid for up to 15 minutes.
    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let mut identity = identity(req).await?.ok_or(ApiError::Unauthenticated)?;
        let by = Actor { user: identity.user, ip: address(req) };
        if req.method().is_safe() {
            part::<Limits>(req).take_read(Some(by.user), by.ip)?;
        } else if identity.by_key {
            part::<Limits>(req).take_for(limits::API_KEY, &identity.family.to_string()).await?;
        } else {
            part::<Limits>(req).take_for(limits::WRITE, &by.user.to_string()).await?;
            let role = refresh::role_of(&**part::<Pg>(req), identity.family).await?;
            identity.role = role.ok_or(ApiError::Unauthenticated)?;
        }
        Ok(Self { by, identity })
    }
}

#[derive(Debug)]
pub struct Admin {
    pub by: Actor,
}

impl Guard for Admin {
    const RIGHT: Right = Right::Admin;

    fn reader(&self) -> Option<Reader> {
        Some(Reader::Account(self.by.user))
    }

    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let User { by, identity } = User::check(req).await?;
        if identity.is_admin() { Ok(Self { by }) } else { Err(ApiError::Forbidden) }
    }
}

/// The owner or a manager of the stream named by `{stream}` in the path, or an admin.
#[derive(Debug)]
pub struct Owner {
    pub by: Actor,
    pub is_admin: bool,
    pub identity: Identity,
    pub stream: StreamRow,
}

impl Owner {
    /// Refuses a manager, for actions that only the owner or an admin may take. Call it before anything else can fail.
    pub fn check_owner(&self) -> Result<(), ApiError> {
        let who = Who::with(self.stream.relation(Some(self.identity.who())));
        Ok(self.stream.decide(who, Action::Own).map(drop)?)
    }
}

impl Guard for Owner {
    const RIGHT: Right = Right::Owner;

    fn reader(&self) -> Option<Reader> {
        Some(Reader::Account(self.by.user))
    }

    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let User { by, identity } = User::check(req).await?;
        let stream = stream_in_path(req).await?;
        stream.decide(Who::with(stream.relation(Some(identity.who()))), Action::Manage)?;
        Ok(Self { by, is_admin: identity.is_admin(), identity, stream })
    }
}

/// The stream named by `{stream}` in the path. A malformed id counts as not found.
pub async fn stream_in_path(req: &HttpRequest) -> Result<StreamRow, ApiError> {
    let id = StreamId::parse(req.match_info().query("stream")).map_err(|_| ApiError::StreamNotFound)?;
    streams::get(&**part::<Pg>(req), &id).await?.ok_or(ApiError::StreamNotFound)
}

/// The media node named by `{node}` in the path, authenticated by `{secret}`.
#[derive(Debug)]
pub struct Node {
    pub node: NodeId,
}

impl Guard for Node {
    const RIGHT: Right = Right::Node;
    /// Uses only memory, so unauthenticated requests put no load on the stores.
    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let node = NodeId::parse(req.match_info().query("node")).ok();
        let enrolment = node.and_then(|node| part::<Nodes>(req).enrolment(&node));
        let accepts = |secrets: &NodeSecrets| secrets.accept(req.match_info().query("secret"), crate::clock::now());
        let known = enrolment.filter(|enrolment| accepts(&enrolment.secrets));
        Ok(Self { node: known.ok_or_else(|| stranger(req))?.id.clone() })
    }
}

fn stranger(req: &HttpRequest) -> ApiError {
    part::<Metrics>(req).media.strangers.with_label_values(&["secret"]).inc();
    ApiError::NodeUnknown
}

/// A media node that sends its secret as a bearer token. The body says which node it claims to be.
#[derive(Debug)]
pub struct NodeBearer {
    secret: SecretString,
}

impl NodeBearer {
    /// Whether these are the caller's secrets.
    pub fn is_of(&self, secrets: &NodeSecrets, now: OffsetDateTime) -> bool {
        secrets.accept(self.secret.expose_secret(), now)
    }
}

impl Guard for NodeBearer {
    const RIGHT: Right = Right::Node;
    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let known = bearer(req).filter(|secret| part::<Nodes>(req).is_secret(secret));
        Ok(Self { secret: known.ok_or_else(|| stranger(req))?.into() })
    }
}

#[derive(Debug)]
pub struct Edge {
    pub edge: EdgeId,
}

impl Guard for Edge {
    const RIGHT: Right = Right::Internal;
    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let secrets = part::<SharedSecrets>(req).get()?;
        let text = bearer(req).ok_or(ApiError::Unauthenticated)?;
        let edge = open_bearer(text, &secrets.keyring, clock::unix()).map_err(|why| {
            tracing::debug!(%why, "rejected an internal bearer token");
            ApiError::Unauthenticated
        })?;
        Ok(Self { edge })
    }
}
