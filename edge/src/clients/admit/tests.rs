//! Admission with Redis and control-api unavailable.

use super::*;
use crate::{cluster::replica::tests::access, error::ScopeFault};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use futures_util::{FutureExt as _, future::BoxFuture};
use kit::{
    kv::{KvError, KvStore, PubSubMessage, Redis, RedisConfig},
    testing::TestRedis,
    token::MediaSigner,
};
use proto::{
    EdgeId,
    secret::{ClusterSecret, PublishedSecrets},
    session::Role,
    stream::Visibility,
    stream_key::StreamKey,
    token::{ISSUER, MEDIA_AUDIENCE, PublicKey},
};
use std::sync::atomic::{AtomicUsize, Ordering};

#[derive(Debug)]
struct Offline;

impl KvStore for Offline {
    fn run(&self, _: Vec<Cmd>) -> BoxFuture<'_, Result<Vec<Reply>, KvError>> {
        async { Err(KvError::Unavailable) }.boxed()
    }

    fn subscribe(&self, _: Vec<String>) -> BoxFuture<'_, Result<(), KvError>> {
        async { Err(KvError::Unavailable) }.boxed()
    }

    fn messages(&self) -> tokio::sync::broadcast::Receiver<PubSubMessage> {
        tokio::sync::broadcast::channel(1).1
    }

    fn connected(&self) -> bool {
        false
    }
}

/// A Redis whose replies come from a function.
#[derive(Debug)]
struct Answering(fn(&Cmd) -> Result<Reply, KvError>);

/// A Redis that fell back in time: every token is there and unused.
const FELL_BACK: Answering =
    Answering(|cmd| Ok(if cmd.name == "EVAL" { Reply::Int(1) } else { Reply::Text("1".into()) }));

impl KvStore for Answering {
    fn run(&self, commands: Vec<Cmd>) -> BoxFuture<'_, Result<Vec<Reply>, KvError>> {
        async move { commands.iter().map(self.0).collect() }.boxed()
    }

    fn subscribe(&self, _: Vec<String>) -> BoxFuture<'_, Result<(), KvError>> {
        async { Ok(()) }.boxed()
    }

    fn messages(&self) -> tokio::sync::broadcast::Receiver<PubSubMessage> {
        tokio::sync::broadcast::channel(1).1
    }

    fn connected(&self) -> bool {
        true
    }
}

struct World {
    admission: Admission,
    replica: Replica,
    signer: MediaSigner,
    metrics: Metrics,
    /// The signer's public key.
    public: String,
}

fn world(limit: &str) -> World {
    world_on(Kv::new(Offline), limit)
}

fn world_on(kv: Kv, limit: &str) -> World {
    let pair = Ed25519KeyPair::generate().unwrap();
    let x = data_encoding::BASE64URL_NOPAD.encode(pair.public_key().as_ref());
    let replica = Replica::new(None);
    replica.learn_secrets(&PublishedSecrets {
        version: proto::version::MinorVersion::own(),
        current: ClusterSecret::from_setting("one").encode(),
        previous: None,
        stream_key: ClusterSecret::from_bytes([7; 32]).encode(),
        token_keys: vec![PublicKey { kid: "k".into(), x: x.clone() }],
    });
    let metrics = Metrics::default();
    let control = Control::new(&[], replica.clone(), EdgeId::parse("e").unwrap(), metrics.clone()).unwrap();
    let issuers = r#"[{"issuer":"https://id.example","jwks_url":"http://127.0.0.1:9/","audience":"live"}]"#;
    let settings = [("EDGE_RATE_LIMIT", limit), ("EDGE_VIEWER_RATE_LIMIT", limit), ("TOKEN_ISSUERS", issuers)];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let config = Config::read(kit::env::Env::new(settings)).unwrap();
    let admission = Admission::new(&config, kv, replica.clone(), control, metrics.clone());
    let signer = MediaSigner::new("k".into(), pair.to_pkcs8v1().unwrap().as_ref());
    World { admission, replica, signer, metrics, public: x }
}

fn cam() -> StreamId {
    StreamId::parse("cam").unwrap()
}

impl World {
    fn token(&self, action: Role, single_use: bool) -> String {
        let claims = MediaClaims {
            iss: ISSUER.into(),
            aud: MEDIA_AUDIENCE.into(),
            jti: TokenId::from_bytes([1; 16]),
            stream: cam(),
            action,
            iat: 0,
            exp: u64::MAX / 2,
            single_use,
            ip: None,
            viewer_id: None,
            max_viewers: None,
        };
        self.signer.sign(&claims).unwrap()
    }

    /// A viewer's, of the issuer that [`world_on`] trusts.
    fn foreign_token(&self, stream: &str, exp: u64) -> String {
        let iss = "https://id.example".into();
        let aud = "live".into();
        let stream = StreamId::parse(stream).unwrap();
        let jti = TokenId::from_bytes([2; 16]);
        let claims = MediaClaims {
            iss,
            aud,
            jti,
            stream,
            action: Role::Play,
            iat: 0,
            exp,
            single_use: false,
            ip: None,
            viewer_id: None,
            max_viewers: None,
        };
        self.signer.sign(&claims).unwrap()
    }

    async fn publish(&self, credential: &str) -> Result<Admitted, ApiError> {
        self.publish_as(9, credential).await
    }

    async fn publish_as(&self, session: u8, credential: &str) -> Result<Admitted, ApiError> {
        let stream = cam();
        let session = SessionId::from_bytes([session; 16]);
        let ask = Ask { stream: &stream, credential: Some(credential), client: [192, 0, 2, 1].into(), session };
        self.admission.publish(ask).await
    }

    async fn play(&self, credential: Option<&str>) -> Result<Admitted, ApiError> {
        let stream = cam();
        let session = SessionId::from_bytes([9; 16]);
        self.admission
            .play(
                Ask { stream: &stream, credential, client: [192, 0, 2, 1].into(), session },
                Lookup::RightsAndPlacement,
            )
            .await
    }
}

#[tokio::test]
async fn tokens_that_no_store_can_judge_wait_unless_they_are_known_to_be_revoked() {
    let world = world("off");
    let once = world.token(Role::Publish, true);
    let many = world.token(Role::Publish, false);
    assert_eq!(world.publish(&once).await.unwrap_err(), ApiError::Unavailable { dependency: "Redis" });
    assert_eq!(world.publish(&many).await.unwrap_err(), UNDECIDED);
    assert!(world.metrics.registry.text().contains("keystone_edge_degraded_total{decision=\"token\"} 1"));
    world.replica.learn_revoked(TokenId::from_bytes([1; 16]), u64::MAX);
    for token in [&once, &many] {
        assert_eq!(world.publish(token).await.unwrap_err(), ApiError::TokenInvalid(Fault::Revoked));
    }
}

#[tokio::test]
async fn a_redis_that_fell_back_in_time_revives_neither_revoked_tokens_nor_those_used_here() {
    let world = world_on(Kv::new(FELL_BACK), "off");
    let once = world.token(Role::Publish, true);
    let many = world.token(Role::Publish, false);
    assert!(world.publish_as(1, &once).await.is_ok());
    assert!(world.publish_as(1, &once).await.is_ok(), "asked again by its holder");
    assert_eq!(world.publish_as(2, &once).await.unwrap_err(), ApiError::TokenInvalid(Fault::Used));
    world.admission.give_back(TokenId::from_bytes([1; 16]), SessionId::from_bytes([1; 16])).await;
    assert!(world.publish_as(2, &once).await.is_ok(), "its session did not come about");
    world.replica.learn_revoked(TokenId::from_bytes([1; 16]), u64::MAX);
    for token in [&once, &many] {
        assert_eq!(world.publish_as(2, token).await.unwrap_err(), ApiError::TokenInvalid(Fault::Revoked));
    }
}

/// A Redis that has every token, caches no stream, and runs no script.
fn list_every_token(cmd: &Cmd) -> Result<Reply, KvError> {
    match cmd.args.first() {
        _ if cmd.name == "EVAL" => Err(KvError::Unavailable),
        Some(key) if *key == keys::stream(&cam()) => Ok(Reply::Nil),
        Some(_) | None => Ok(Reply::Text(keys::WHOLE.into())),
    }
}

#[tokio::test]
async fn who_shows_a_good_token_is_known_by_it_on_a_public_stream_too() {
    let world = world_on(Kv::new(Answering(list_every_token)), "off");
    world.replica.learn_visibility(&cam(), &access(Visibility::Public), world.replica.changes(&cam()));
    let let_in = async |token: Option<&str>| world.play(token).await.unwrap().credential;
    let by_token = Credential::Token { jti: TokenId::from_bytes([1; 16]) };
    assert_eq!(let_in(Some(&world.token(Role::Play, false))).await, by_token);
    for none in [None, Some("junk"), Some(world.token(Role::Publish, false).as_str())] {
        assert_eq!(let_in(none).await, Credential::Open);
    }
    assert_eq!(let_in(Some(&world.token(Role::Play, true))).await, Credential::Open, "it cannot be taken now");
}

#[tokio::test]
async fn a_key_that_nobody_can_look_up_waits_and_a_made_up_one_is_refused_all_the_same() {
    let world = world("off");
    let key = StreamKey::make(&cam(), [1; 16], &[7; 32]);
    assert_eq!(world.publish(key.expose()).await.unwrap_err(), ApiError::Unavailable { dependency: "control-api" });
    let made_up = StreamKey::make(&cam(), [1; 16], b"guess");
    assert_eq!(world.publish(made_up.expose()).await.unwrap_err(), ApiError::TokenInvalid(Fault::Unknown));
}

#[tokio::test]
async fn a_stream_stays_as_visible_as_it_was_and_an_unknown_one_admits_nobody() {
    let world = world("off");
    let unknown = ApiError::Unavailable { dependency: "control-api" };
    assert_eq!(world.play(None).await.unwrap_err(), unknown);
    assert_eq!(world.play(Some(&world.token(Role::Play, false))).await.unwrap_err(), unknown);
    world.replica.learn_visibility(&cam(), &access(Visibility::Public), world.replica.changes(&cam()));
    assert!(world.play(None).await.is_ok());
    world.replica.forget_stream(&cam());
    assert_eq!(world.play(None).await.unwrap_err(), unknown);
}

#[tokio::test]
async fn a_trusted_issuers_token_is_good_though_no_store_lists_it() {
    let server = TestRedis::start();
    let mut env = kit::env::Env::new([("REDIS_ADDR".to_owned(), server.addr())]);
    let kv = Redis::connect(&RedisConfig::read(&mut env)).await.unwrap();
    let world = world_on(kv.clone(), "off");
    let private = serde_json::to_string(&access(Visibility::Private)).unwrap();
    // As it was before the issuer became unavailable.
    let published =
        serde_json::json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "x": world.public, "kid": "k" }] }).to_string();
    kv.run(vec![
        Cmd::set(keys::FILLED, "1", None),
        Cmd::set(&keys::stream(&cam()), &private, None),
        Cmd::set(&keys::issuer("https://id.example"), &published, None),
    ])
    .await
    .unwrap();
    let stop = tokio_util::sync::CancellationToken::new();
    tokio::spawn(world.admission.issuers.clone().run(kv, stop.clone()));
    let token = world.foreign_token("cam", 100 + kit::clock::unix());
    let unread = ApiError::Unavailable { dependency: "the token's issuer" };
    while world.play(Some(&token)).await.is_err_and(|error| error == unread) {
        tokio::task::yield_now().await;
    }
    let admitted = world.play(Some(&token)).await.unwrap();
    let jti = admitted.credential.token();
    let expires_at = admitted.bounds.expires_at.unwrap();
    let session = SessionId::from_bytes([9; 16]);
    let edge = EdgeId::parse("e").unwrap();
    let value = proto::viewer::Viewer { session, token: jti, client: None, edge, seat: None, minted_at: 0, expires_at };
    assert_eq!(world.admission.standing(&cam(), &value).await, Ok(Standing::Unknown), "it is not taken for revoked");
    assert_eq!(world.publish(&token).await.unwrap_err(), ApiError::TokenScope(ScopeFault::Action));
    let refused = async |token: String| world.play(Some(&token)).await.unwrap_err();
    assert_eq!(refused(world.foreign_token("other", u64::MAX / 2)).await, ApiError::TokenScope(ScopeFault::Stream));
    assert_eq!(refused(world.foreign_token("cam", 1)).await, ApiError::TokenInvalid(Fault::Expired));
    assert!(world.admission.check_bystander(&world.foreign_token("cam", 1), &cam()).is_ok());
    stop.cancel();
}

#[tokio::test]
async fn limits_are_kept_in_memory() {
    let world = world("1:2");
    world.replica.learn_visibility(&cam(), &access(Visibility::Public), world.replica.changes(&cam()));
    assert!(world.play(None).await.is_ok() && world.play(None).await.is_ok());
    assert!(matches!(world.play(None).await, Err(ApiError::RateLimited { .. })));
    assert!(world.admission.limit("patch", [192, 0, 2, 1].into()).await.is_ok(), "each kind has its own");
}

#[tokio::test(start_paused = true)]
async fn players_do_not_wait_for_a_frozen_control_api_to_confirm_known_rules() {
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", frozen.local_addr().unwrap()).parse().unwrap();
    let World { mut admission, replica, metrics, .. } = world_on(Kv::new(Answering(|_| Ok(Reply::Nil))), "off");
    admission.control = Control::new(&[url], replica.clone(), EdgeId::parse("e").unwrap(), metrics).unwrap();
    let public = access(Visibility::Public);
    replica.learn_visibility(&cam(), &public, replica.changes(&cam()));

    let started = tokio::time::Instant::now();
    assert_eq!(admission.gate(&cam()).await, Ok(Gate::Known(public.periods())));
    assert_eq!(admission.check_site(&cam(), "https://example.com", [192, 0, 2, 1].into(), || false).await, Ok(()));
    assert!(started.elapsed() < Duration::from_millis(400), "{:?}", started.elapsed());

    let stream = cam();
    let change = async { replica.forget_stream(&stream) };
    let (gate, ()) = tokio::join!(biased; admission.gate(&stream), change);
    assert_eq!(gate, Ok(Gate::Unknown), "a change during the wait counts");
}

#[tokio::test]
async fn a_new_edge_decides_by_a_redis_that_timed_out_once() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    fn reply(cmd: &Cmd) -> Result<Reply, KvError> {
        if cmd.name != "GET" {
            return Ok(Reply::Nil);
        }
        let visibility = match CALLS.fetch_add(1, Ordering::Relaxed) {
            1 => Visibility::Public,
            3 => Visibility::Private,
            _ => return Err(KvError::Unavailable),
        };
        Ok(Reply::Text(serde_json::to_string(&access(visibility)).unwrap().into()))
    }
    let play = async || world_on(Kv::new(Answering(reply)), "off").play(None).await.map(drop);
    assert_eq!(play().await, Ok(()));
    assert_eq!(play().await, Err(ApiError::TokenMissing));
    assert_eq!(play().await, Err(ApiError::Unavailable { dependency: "control-api" }));
}
