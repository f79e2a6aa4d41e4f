//! A cluster of one edge: the real program and a real Redis; media node and control-api are played.

use crate::{
    process::{Process, Scratch, beside},
    serve::{Reply, Request, serve},
    wire::{Conn, get},
};
use anyhow::{Context as _, bail};
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use data_encoding::BASE64URL_NOPAD;
use kit::{
    env::Env,
    kv::{Cmd, Kv, Redis, RedisConfig},
    testing::{TestRedis, free_port},
    token::MediaSigner,
};
use proto::{
    NodeId, ServiceId, SessionId, StreamId, TokenId, UserId,
    fleet::{Placement, StreamCache},
    internal::{Reservation, ReserveRequest},
    keys,
    secret::{ClusterSecret, PublishedSecrets},
    session::{Protocol, Role},
    stream::Visibility,
    token::{ISSUER, MEDIA_AUDIENCE, MediaClaims, PublicKey},
};
use serde_json::json;
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

pub const NODE: &str = "node-0";
pub const SERVICE: &str = "9j51a805";
/// How long a service may take until it is ready.
const READY_WITHIN: Duration = Duration::from_secs(30);
const WHIP_ANSWER: &str = include_str!("../../tests/fixtures/srs5-whip-answer.sdp");
const WHEP_ANSWER: &str = include_str!("../../tests/fixtures/srs5-whep-answer.sdp");

/// The cluster; ends with the value.
#[derive(Debug)]
pub struct World {
    pub edge: SocketAddr,
    /// Where it takes WebRTC's datagrams.
    pub media: SocketAddr,
    pub process: Process,
    /// The node, for those who go around the edge.
    pub node: SocketAddr,
    /// Where children keep their files.
    pub dir: Scratch,
    _redis: TestRedis,
}

/// What a node has that is not played here.
enum Beside<'a> {
    Rtmp(SocketAddr),
    /// All of it. The edge runs `program`, and may have one core only.
    Srs {
        upstream: &'a str,
        program: &'a Path,
        one_core: bool,
        settings: &'a [(&'a str, &'a str)],
    },
}

/// A stream and a token to publish it.
#[derive(Debug)]
pub struct Published {
    pub stream: String,
    pub token: String,
}

impl World {
    /// Starts everything with `count` public streams, each with a publish token.
    pub async fn start(count: usize) -> anyhow::Result<(Self, Vec<Published>)> {
        Self::with(count, None, None, "off".to_owned()).await
    }

    /// The same with an edge that listens for RTMP and has a node that does.
    pub async fn with_rtmp(count: usize, node: SocketAddr, edge: SocketAddr) -> anyhow::Result<(Self, Vec<Published>)> {
        Self::with(count, None, Some(Beside::Rtmp(node)), edge.to_string()).await
    }

    /// An edge with `count` streams that are live on a real SRS: its entry for `SRS_UPSTREAM`, and its run. On one core the edge has one data thread.
    pub async fn with_srs(
        count: usize,
        upstream: &str,
        service: &str,
        one_core: bool,
    ) -> anyhow::Result<(Self, Vec<Published>)> {
        let node = Beside::Srs { upstream, program: &beside("edge-gateway")?, one_core, settings: &[] };
        Self::with(count, Some(service), Some(node), "off".to_owned()).await
    }

    /// The given edge-gateway in front of a real SRS, and its one stream, which has the same name every time. `settings` override the environment.
    pub async fn with_program(
        program: &Path,
        upstream: &str,
        service: &str,
        settings: &[(&str, &str)],
    ) -> anyhow::Result<(Self, String)> {
        let node = Beside::Srs { upstream, program, one_core: false, settings };
        let (world, mut streams) = Self::with(1, Some(service), Some(node), "off".to_owned()).await?;
        Ok((world, streams.pop().context("no stream")?.stream))
    }

    /// Where a stream is played.
    pub fn whep(&self, stream: &str) -> String {
        format!("http://{}/rtc/v1/whep/{stream}", self.edge)
    }

    async fn with(
        count: usize,
        live: Option<&str>,
        node_is: Option<Beside<'_>>,
        rtmp: String,
    ) -> anyhow::Result<(Self, Vec<Published>)> {
        let dir = Scratch::new("edge")?;
        let redis = TestRedis::start();
        let (signer, public) = media_keys()?;
        let cluster = ClusterSecret::from_bytes(kit::random::bytes());
        let stream_key = ClusterSecret::from_bytes(kit::random::bytes());
        let secrets = PublishedSecrets {
            current: cluster.encode(),
            previous: None,
            stream_key: stream_key.encode(),
            token_keys: vec![public],
        };
        let mut pairs = vec![
            (keys::SECRETS.to_owned(), serde_json::to_string(&secrets)?),
            (keys::FILLED.to_owned(), "1".to_owned()),
        ];
        let mut published = Vec::with_capacity(count);
        for number in 0..count {
            published.push(stream(number, live, &signer, &mut pairs)?);
        }
        let kv = connect(&redis).await?;
        for some in pairs.chunks(1_000) {
            kv.run(some.iter().map(|(key, value)| Cmd::set(key, value, None)).collect()).await?;
        }
        let node = serve(node()).await?;
        let control = serve(control()).await?;
        let [edge, media] = [free_port(), free_port()].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let played = format!("http://{node}?id={NODE}&http={}", node.port());
        let upstream = match node_is {
            None => played,
            Some(Beside::Rtmp(at)) => format!("{played}&rtmp={at}"),
            Some(Beside::Srs { upstream, .. }) => upstream.to_owned(),
        };
        let mut env = vec![
            ("EDGE_LISTEN", edge.to_string()),
            ("REDIS_ADDR", redis.addr()),
            ("EDGE_DRAIN_SECONDS", "0".to_owned()),
            ("EDGE_CPU_LIMIT", "off".to_owned()),
            ("SRS_UPSTREAM", upstream),
            ("EDGE_RTMP_LISTEN", rtmp),
            ("EDGE_SRT_LISTEN", "off".to_owned()),
            ("EDGE_RTC_LISTEN", media.to_string()),
            ("CONTROL_API_URL", format!("http://{control}")),
            ("EDGE_RATE_LIMIT", "off".to_owned()),
            ("RUST_LOG", "error".to_owned()),
        ];
        if let Some(Beside::Srs { settings, .. }) = node_is {
            env.extend(settings.iter().map(|(name, value)| (*name, (*value).to_owned())));
        }
        let log = dir.path().join("edge.log");
        let process = match node_is {
            Some(Beside::Srs { program, one_core: true, .. }) => {
                Process::start(Path::new("taskset"), &["-c", "0", &program.display().to_string()], &env, &log)
            }
            Some(Beside::Srs { program, .. }) => Process::start(program, &[], &env, &log),
            _ => Process::start(&beside("edge-gateway")?, &[], &env, &log),
        }?;
        ready(edge, &log).await?;
        Ok((Self { edge, media, process, node, dir, _redis: redis }, published))
    }
}

/// The store as services reach it.
pub(crate) async fn connect(redis: &TestRedis) -> anyhow::Result<Kv> {
    let mut env = Env::new([("REDIS_ADDR".to_owned(), redis.addr())]);
    Redis::connect(&RedisConfig::read(&mut env)).await.map_err(anyhow::Error::msg)
}

/// Waits for `/readyz` to say 200.
pub async fn ready(at: SocketAddr, log: &std::path::Path) -> anyhow::Result<()> {
    answers(at, "/readyz", log).await.map(drop)
}

/// Waits for a path to answer 200, and gives its body.
pub async fn answers(at: SocketAddr, path: &str, log: &std::path::Path) -> anyhow::Result<Vec<u8>> {
    let deadline = Instant::now() + READY_WITHIN;
    while Instant::now() < deadline {
        if let Ok(answer) = Conn::new(at).ask(&get(path)).await
            && answer.status == 200
        {
            return Ok(answer.body.to_vec());
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let text = std::fs::read_to_string(log).unwrap_or_default();
    bail!("{at} is not ready within {READY_WITHIN:?}: {}", text.lines().last().unwrap_or("its log is empty"))
}

fn media_keys() -> anyhow::Result<(MediaSigner, PublicKey)> {
    let pair = Ed25519KeyPair::generate()?;
    let der = pair.to_pkcs8v1()?;
    let x = BASE64URL_NOPAD.encode(pair.public_key().as_ref());
    Ok((MediaSigner::new("k1".to_owned(), der.as_ref()), PublicKey { kid: "k1".to_owned(), x }))
}

fn stream(
    number: usize,
    live: Option<&str>,
    signer: &MediaSigner,
    pairs: &mut Vec<(String, String)>,
) -> anyhow::Result<Published> {
    let id = StreamId::parse(&format!("bench{number:07}"))?;
    let owner: UserId = serde_json::from_value(json!("0198f0c2-7a10-7000-8000-000000000001"))?;
    let cache = StreamCache { visibility: Visibility::Public, owner };
    pairs.push((keys::stream(&id), serde_json::to_string(&cache)?));
    if let Some(service) = live {
        let placement = Placement {
            stream: id.clone(),
            node: NodeId::parse(NODE)?,
            service: ServiceId::parse(service)?,
            epoch: 1,
            session: SessionId::from_bytes(kit::random::bytes()),
            protocol: Protocol::Webrtc,
            since_ms: kit::clock::unix_ms(),
        };
        pairs.push((keys::placement(&id), serde_json::to_string(&placement)?));
    }
    let now = kit::clock::unix();
    let claims = MediaClaims {
        iss: ISSUER.to_owned(),
        aud: MEDIA_AUDIENCE.to_owned(),
        jti: TokenId::from_bytes(kit::random::bytes()),
        stream: id.clone(),
        action: Role::Publish,
        iat: now,
        exp: now + 3_600,
        single_use: false,
        ip: None,
    };
    pairs.push((keys::token(&claims.jti), "1".to_owned()));
    let token = signer.sign(&claims).ok().context("the signer signs")?;
    Ok(Published { stream: id.to_string(), token })
}

/// A node that takes everybody, in SRS 5's words.
fn node() -> impl Fn(&Request<'_>) -> Reply + Send + Sync + 'static {
    let opened = AtomicU64::new(0);
    move |request| match (request.method, request.path) {
        ("POST", "/rtc/v1/whip/") => open(request, WHIP_ANSWER, opened.fetch_add(1, Ordering::Relaxed)),
        ("POST", "/rtc/v1/whep/") => open(request, WHEP_ANSWER, opened.fetch_add(1, Ordering::Relaxed)),
        ("DELETE", _) => (200, String::new(), Vec::new()),
        ("GET", "/api/v1/versions") => {
            says(&json!({"data": {"major": 5, "minor": 0, "revision": 216, "version": "5.0.216"}}))
        }
        ("GET", path) if path.starts_with("/api/v1/clients/") => says(&json!({"client": {"alive": 1.0}})),
        _ => says(&json!({"data": {"ok": true}, "streams": []})),
    }
}

/// An answer of SRS's API with `more` in it.
pub(crate) fn says(more: &serde_json::Value) -> Reply {
    let mut body = json!({"code": 0, "server": NODE, "service": SERVICE, "pid": "1"});
    if let (Some(body), Some(more)) = (body.as_object_mut(), more.as_object()) {
        body.extend(more.clone());
    }
    (200, "Content-Type: application/json\r\n".to_owned(), body.to_string().into_bytes())
}

/// The captured answer with the names that the edge set, as SRS takes them from the query.
fn open(request: &Request<'_>, answer: &str, number: u64) -> Reply {
    let ufrag = request.param("ice-ufrag").unwrap_or("t31m397v");
    let password = request.param("ice-pwd").unwrap_or("5594t0s11n1198050b944inf0g9j2747");
    let line = |line: &str| match line.split_once(':') {
        Some(("a=ice-ufrag", _)) => format!("a=ice-ufrag:{ufrag}\r\n"),
        Some(("a=ice-pwd", _)) => format!("a=ice-pwd:{password}\r\n"),
        _ => format!("{line}\r\n"),
    };
    let body: String = answer.lines().map(line).collect();
    let stream = request.param("stream").unwrap_or_default();
    let location =
        format!("/rtc/v1/whip/?action=delete&token=t{number:08}&app=live&stream={stream}&session={ufrag}:hbsZ");
    (201, format!("Content-Type: application/sdp\r\nLocation: {location}\r\n"), body.into_bytes())
}

/// control-api's internal API for edges: every reservation is granted.
fn control() -> impl Fn(&Request<'_>) -> Reply + Send + Sync + 'static {
    let epoch = AtomicU64::new(1);
    move |request| {
        let granted = serde_json::from_slice::<ReserveRequest>(request.body).ok().and_then(|ask| {
            let node = ask.nodes.into_iter().next()?;
            Some(Reservation { node: node.node, service: node.service, epoch: epoch.fetch_add(1, Ordering::Relaxed) })
        });
        match (request.path, granted) {
            ("/internal/v1/claims", Some(reservation)) => {
                let body = serde_json::to_vec(&reservation).unwrap_or_default();
                (200, "Content-Type: application/json\r\n".to_owned(), body)
            }
            ("/internal/v1/claims:release", _) => (204, String::new(), Vec::new()),
            ("/healthz", _) => (200, String::new(), b"ok".to_vec()),
            _ => (404, String::new(), Vec::new()),
        }
    }
}
