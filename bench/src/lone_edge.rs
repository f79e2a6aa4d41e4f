//! One edge and its Redis in front of an SRS, without control-api, so that a benchmark measures the edge alone.

use crate::{
    process::{Process, beside},
    serve::serve_health,
    srs::{NODE, Srs},
    wire::ready,
};
use anyhow::Context as _;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use data_encoding::BASE64URL_NOPAD;
use kit::{
    env::Env,
    kv::{Cmd, Kv, Redis, RedisConfig},
    testing::{TestRedis, free_port},
};
use proto::{
    NodeId, ServiceId, SessionId, StreamId, UserId,
    fleet::{Placement, StreamCache},
    keys,
    secret::{ClusterSecret, PublishedSecrets},
    session::Protocol,
    stream::Visibility,
    token::PublicKey,
};
use serde_json::json;
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::Path,
};
use trials::trial::Scratch;

/// Stopped when dropped.
#[derive(Debug)]
pub(crate) struct LoneEdge {
    edge: SocketAddr,
    pub(crate) process: Process,
    _dir: Scratch,
    _redis: TestRedis,
}

impl LoneEdge {
    /// An edge with `count` public streams that are placed on `srs`. They have the same names every time.
    pub(crate) async fn with_streams(count: usize, srs: &Srs) -> anyhow::Result<(Self, Vec<String>)> {
        Self::start(&beside("edge-gateway")?, count, srs, &[]).await
    }

    /// The given edge-gateway with one such stream. `settings` override its environment.
    pub(crate) async fn with_program(
        program: &Path,
        srs: &Srs,
        settings: &[(&str, &str)],
    ) -> anyhow::Result<(Self, String)> {
        let (lone_edge, mut streams) = Self::start(program, 1, srs, settings).await?;
        Ok((lone_edge, streams.pop().context("no stream")?))
    }

    pub(crate) fn whep(&self, stream: &str) -> String {
        format!("http://{}/rtc/v1/whep/{stream}", self.edge)
    }

    /// The WebRTC messages that the edge passes to the kernel.
    pub(crate) async fn messages_per_second(&self, duration: std::time::Duration) -> anyhow::Result<f64> {
        const METRIC: &str = "keystone_edge_webrtc_messages_total";
        let count = async || crate::metrics::Metrics::scrape(self.edge).await?.sum(METRIC, "")?.context(METRIC);
        let before = count().await?;
        tokio::time::sleep(duration).await;
        Ok((count().await? - before) / duration.as_secs_f64())
    }

    async fn start(
        program: &Path,
        count: usize,
        srs: &Srs,
        settings: &[(&str, &str)],
    ) -> anyhow::Result<(Self, Vec<String>)> {
        let dir = Scratch::new("edge");
        let redis = TestRedis::start();
        let mut pairs = vec![(keys::SECRETS.to_owned(), secrets()?), (keys::FILLED.to_owned(), "1".to_owned())];
        let streams: Vec<_> = (0..count).map(|number| format!("bench{number:07}")).collect();
        for stream in &streams {
            pairs.extend(placed(stream, &srs.service)?);
        }
        connect(&redis).await?.run(pairs.iter().map(|(key, value)| Cmd::set(key, value, None)).collect()).await?;
        let [edge, media] = [free_port(), free_port()].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let mut env = vec![
            ("EDGE_LISTEN", edge.to_string()),
            ("REDIS_ADDR", redis.addr()),
            ("EDGE_DRAIN_SECONDS", "0".to_owned()),
            ("EDGE_CPU_LIMIT", "off".to_owned()),
            ("SRS_UPSTREAM", srs.upstream.clone()),
            ("EDGE_RTMP_LISTEN", "off".to_owned()),
            ("EDGE_SRT_LISTEN", "off".to_owned()),
            ("EDGE_RTC_LISTEN", media.to_string()),
            ("CONTROL_API_URL", format!("http://{}", serve_health().await?)),
            ("EDGE_RATE_LIMIT", "off".to_owned()),
            ("EDGE_VIEWER_RATE_LIMIT", "off".to_owned()),
            ("RUST_LOG", "error".to_owned()),
        ];
        env.extend(settings.iter().map(|(name, value)| (*name, (*value).to_owned())));
        let log = dir.path().join("edge.log");
        let process = Process::start(program, &[], &env, &log)?;
        ready(edge, &log).await?;
        Ok((Self { edge, process, _dir: dir, _redis: redis }, streams))
    }
}

async fn connect(redis: &TestRedis) -> anyhow::Result<Kv> {
    let mut env = Env::new([("REDIS_ADDR".to_owned(), redis.addr())]);
    Redis::connect(&RedisConfig::read(&mut env)).await.map_err(anyhow::Error::msg)
}

fn secrets() -> anyhow::Result<String> {
    let secret = || ClusterSecret::from_bytes(kit::random::bytes()).encode();
    let x = BASE64URL_NOPAD.encode(Ed25519KeyPair::generate()?.public_key().as_ref());
    let token_keys = vec![PublicKey { kid: "k1".to_owned(), x }];
    Ok(serde_json::to_string(&PublishedSecrets {
        version: proto::version::MinorVersion::own(),
        current: secret(),
        previous: None,
        stream_key: secret(),
        token_keys,
    })?)
}

/// The Redis entries of a public stream that is live on the node's run `service`.
fn placed(stream: &str, service: &str) -> anyhow::Result<[(String, String); 2]> {
    let id = StreamId::parse(stream)?;
    let owner: UserId = serde_json::from_value(json!("0198f0c2-7a10-7000-8000-000000000001"))?;
    let cache = StreamCache { visibility: Visibility::Public, owner };
    let placement = Placement {
        stream: id.clone(),
        node: NodeId::parse(NODE)?,
        service: ServiceId::parse(service)?,
        epoch: 1,
        session: SessionId::from_bytes(kit::random::bytes()),
        protocol: Protocol::Rtmp,
        since_ms: kit::clock::unix_ms(),
        edge: None,
    };
    Ok([
        (keys::stream(&id), serde_json::to_string(&cache)?),
        (keys::placement(&id), serde_json::to_string(&placement)?),
    ])
}
