//! control-api with its stores, and a node and an edge that are played.

use super::request;
use crate::{
    process::{Process, Scratch, beside},
    serve::{Reply, Request, serve},
    wire::{Conn, post},
    world::{NODE, SERVICE, connect, ready, says},
};
use anyhow::{Context as _, bail, ensure};
use kit::{
    kv::Kv,
    testing::{TestRedis, database_url, free_port},
};
use local::{api::Api, secrets::random_text};
use proto::{
    EdgeId, NodeId, ServiceId, SessionId, StreamId,
    api::CreateStream,
    internal::{self, Credential, ProposedNode, Reservation, ReserveRequest},
    keys,
    node::{Membership, NodeState},
    secret::{ClusterSecret, PublishedSecrets},
    session::{Protocol, Role},
    stream::Visibility,
    ticket::{LIFE_SECONDS, Scope, Ticket, ufrag_hash},
};
use secrecy::SecretString;
use serde_json::{Value, json};
use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// What control-api answers to a hook it agrees with.
pub(super) const YES: &[u8] = br#"{"code":0}"#;
const NODE_SECRET: &str = "bench-node-secret-0123456789";
/// As often as SRS is told to.
const BEAT: Duration = Duration::from_secs(2);
/// How long the node may take to join.
const UP_WITHIN: Duration = Duration::from_secs(20);
const UFRAG: &str = "benchufrag";
const EMAIL: &str = "bench@example.com";

/// Everything; ends with the value.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) address: SocketAddr,
    pub(super) process: Process,
    streams: Vec<StreamId>,
    names: Arc<Names>,
    _redis: TestRedis,
    _dir: Scratch,
}

#[derive(Debug)]
struct Names {
    secret: ClusterSecret,
    edge: EdgeId,
    node: NodeId,
    service: ServiceId,
}

impl Cluster {
    pub(super) async fn start(streams: usize) -> anyhow::Result<Self> {
        let (dir, redis) = (Scratch::new("control")?, TestRedis::start());
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let env = [
            ("DATABASE_URL", database().await?),
            ("REDIS_ADDR", redis.addr()),
            ("JWT_SECRET", proto::secret::sha256_hex(&kit::random::bytes::<16>())),
            ("CONTROL_LISTEN", address.to_string()),
            ("NODES_BOOTSTRAP", format!("{NODE}:{NODE_SECRET}")),
            ("RUST_LOG", "error".to_owned()),
        ];
        let program = beside("control-api")?;
        Process::start(&program, &["migrate"], &env, &dir.path().join("migrate.log"))?.finish()?;
        let log = dir.path().join("control.log");
        let process = Process::start(&program, &[], &env, &log)?;
        ready(address, &log).await?;
        let kept = connect(&redis).await?;
        let published: PublishedSecrets =
            kept.json(keys::SECRETS).await?.context("control-api publishes no secrets")?;
        let names = Arc::new(Names {
            secret: ClusterSecret::decode(&published.current).context("no cluster secret")?,
            edge: EdgeId::parse("bench")?,
            node: NodeId::parse(NODE)?,
            service: ServiceId::parse(SERVICE)?,
        });
        let mut cluster = Self { address, process, streams: Vec::new(), names, _redis: redis, _dir: dir };
        cluster.join(&kept).await?;
        cluster.make(streams).await?;
        Ok(cluster)
    }

    pub(super) fn stream(&self, number: u64) -> &StreamId {
        let index = usize::try_from(number).unwrap_or(0) % self.streams.len();
        self.streams.get(index).expect("the remainder is an index")
    }

    /// Makes every stream live.
    pub(super) async fn publish_all(&self) -> anyhow::Result<()> {
        let mut conn = Conn::new(self.address);
        for stream in &self.streams {
            let claimed = self.claim(&mut conn, stream).await?;
            self.say(&mut conn, &claimed.hook("on_publish")).await?;
        }
        Ok(())
    }

    /// Reserves a stream, as an edge does before it opens a publisher at the node.
    pub(super) async fn claim(&self, conn: &mut Conn, stream: &StreamId) -> anyhow::Result<Claimed> {
        let names = &self.names;
        let session = SessionId::from_bytes(kit::random::bytes());
        let ask = ReserveRequest {
            stream: stream.clone(),
            session,
            edge: names.edge.clone(),
            nodes: vec![ProposedNode { node: names.node.clone(), service: names.service.clone() }],
            protocol: Protocol::Webrtc,
            credential: Credential::Open,
            client: None,
            takeover: false,
            backup: false,
            replaces: None,
            srt: None,
        };
        let bearer = internal::bearer(&names.secret, &names.edge, kit::clock::unix());
        let headers = format!("Authorization: Bearer {bearer}\r\n");
        let body = serde_json::to_vec(&ask)?;
        let answer = conn.ask(&post("/internal/v1/claims", "application/json", &headers, &body)).await?;
        ensure!(answer.status == 200, "a claim: {} {}", answer.status, String::from_utf8_lossy(answer.body));
        let reservation: Reservation = serde_json::from_slice(answer.body)?;
        let client = kit::random::letters(8);
        let ticket = names.ticket(Role::Publish, session, reservation.epoch, stream);
        Ok(Claimed { stream: stream.clone(), client, ticket })
    }

    /// Posts a hook and wants a yes.
    pub(super) async fn say(&self, conn: &mut Conn, request: &[u8]) -> anyhow::Result<()> {
        let answer = conn.ask(request).await?;
        let body = String::from_utf8_lossy(answer.body);
        ensure!(answer.status == 200 && answer.body == YES, "a hook: {} {body}", answer.status);
        Ok(())
    }

    pub(super) fn viewer(&self) -> Viewer {
        Viewer { names: Arc::clone(&self.names), streams: self.streams.clone() }
    }

    /// The node joins, and gives signs of life until the process ends.
    async fn join(&self, kept: &Kv) -> anyhow::Result<()> {
        let joined = Arc::new(AtomicBool::new(false));
        let api = serve(node(Arc::clone(&joined))).await?;
        // Media ports that are not named are not dialled.
        let beat = json!({
            "device_id": NODE, "ip": "127.0.0.1", "server": NODE, "service": SERVICE, "pid": "1", "api": [api.to_string()],
        });
        let beat = request(&format!("/v1/hooks/heartbeat/{NODE}/{NODE_SECRET}"), &beat);
        let mut conn = Conn::new(self.address);
        self.say(&mut conn, &beat).await?;
        tokio::spawn(async move {
            let mut tick = tokio::time::interval(BEAT);
            loop {
                tick.tick().await;
                // One that is lost is followed by the next.
                drop(conn.ask(&beat).await);
            }
        });
        let deadline = Instant::now() + UP_WITHIN;
        while Instant::now() < deadline {
            let known: Option<Membership> = kept.json(keys::MEMBERS).await?;
            if known.is_some_and(|known| known.members.iter().any(|member| member.state == NodeState::Up)) {
                joined.store(true, Ordering::Relaxed);
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        bail!("the node is not up within {UP_WITHIN:?}")
    }

    /// Registers an account and makes public streams.
    async fn make(&mut self, count: usize) -> anyhow::Result<()> {
        let (anyone, password) = (Api::new(&format!("http://{}", self.address)), random_text());
        anyone.register(EMAIL, &password, "Bench").await?;
        let api = anyone.sign_in(EMAIL, &password).await?;
        for number in 0..count {
            let title = format!("bench {number}");
            let body = CreateStream { title, visibility: Visibility::Public, ..CreateStream::default() };
            self.streams.push(api.create_stream(&body).await?.stream.id);
        }
        Ok(())
    }
}

impl Names {
    fn ticket(&self, role: Role, session: SessionId, epoch: u64, stream: &StreamId) -> String {
        let ticket = Ticket {
            session,
            pull: false,
            role,
            protocol: Protocol::Webrtc,
            expires_at: kit::clock::unix() + LIFE_SECONDS,
            epoch,
            client: Some(Ipv4Addr::LOCALHOST.into()),
            ufrag_hash: ufrag_hash(UFRAG),
            edge: self.edge.clone(),
            credential: Some(Credential::Open),
        };
        ticket.seal(&self.secret, Scope { node: &self.node, service: &self.service, stream })
    }
}

/// A publisher that has reserved its stream.
#[derive(Debug)]
pub(super) struct Claimed {
    stream: StreamId,
    client: String,
    ticket: String,
}

impl Claimed {
    /// The node's hook about it.
    pub(super) fn hook(&self, action: &str) -> Vec<u8> {
        hook(action, &self.client, &self.stream, &self.ticket)
    }
}

#[derive(Debug)]
pub(super) struct Viewer {
    names: Arc<Names>,
    streams: Vec<StreamId>,
}

impl Viewer {
    /// The node's hook about the n-th viewer.
    pub(super) fn hook(&self, action: &str, number: u64) -> Vec<u8> {
        let index = usize::try_from(number % 1_000_000_007).unwrap_or(0) % self.streams.len();
        let stream = self.streams.get(index).expect("the remainder is an index");
        let session = SessionId::from_bytes(kit::random::bytes());
        let ticket = self.names.ticket(Role::Play, session, 1, stream);
        hook(action, &format!("v{number:x}"), stream, &ticket)
    }
}

/// The node's API. Nobody is on it while it joins; afterwards whoever asks for lists of streams or clients learns nothing, so control-api trusts
/// the hooks.
fn node(joined: Arc<AtomicBool>) -> impl Fn(&Request<'_>) -> Reply + Send + Sync + 'static {
    move |request| match request.path {
        "/api/v1/versions" => says(&json!({"data": {"major": 5, "minor": 0, "revision": 216, "version": "5.0.216"}})),
        _ if !joined.load(Ordering::Relaxed) => says(&json!({"streams": [], "clients": []})),
        _ => (503, String::new(), Vec::new()),
    }
}

/// A hook in the form that SRS 5 posts for WHIP and WHEP.
fn hook(action: &str, client: &str, stream: &StreamId, ticket: &str) -> Vec<u8> {
    let param = format!("app=live&stream={stream}&kst={ticket}&ice-ufrag={UFRAG}");
    let body: Value = json!({
        "server_id": NODE, "service_id": SERVICE, "action": action, "client_id": client, "ip": "127.0.0.1",
        "vhost": "__defaultVhost__", "app": "live", "stream": stream, "tcUrl": "", "param": param, "pageUrl": "",
        "stream_url": format!("/live/{stream}"), "stream_id": "vid-1sk9c85",
    });
    request(&format!("/v1/hooks/srs/{NODE}/{NODE_SECRET}"), &body)
}

/// A fresh database beside those of the tests.
async fn database() -> anyhow::Result<String> {
    let admin = database_url();
    let name = format!("ks_bench_{}", kit::random::letters(8));
    let client = kit::pg::direct(&SecretString::from(admin.clone())).await.map_err(anyhow::Error::msg)?;
    client.batch_execute(&format!("CREATE DATABASE {name}")).await?;
    let mut url = url::Url::parse(&admin)?;
    url.set_path(&name);
    Ok(url.to_string())
}
