//! Gathers the facts, without evaluating them.

use super::{
    facts::{Facts, Node, ProbeResult, Service},
    settings, srs_conf, stores, turn, web,
};
use crate::{
    cli::Doctor,
    operator::client::{ApiClient, ClientError, folder, uses_profile},
};
use proto::{
    api::{self, ClusterProblem, Page, Site},
    fleet::{ControlInfo, EdgeInfo},
};
use serde::de::DeserializeOwned;
use std::path::Path;
use supervisor::config::Config;
use url::Url;

/// Maximum number of entries read per list.
const LIST_MAX: usize = 1_000;
const CONGESTION_FILE: &str = "/proc/sys/net/ipv4/tcp_congestion_control";

/// Gathers all facts that are available from this machine.
pub(super) async fn gather(args: &Doctor, config: &Config) -> anyhow::Result<Facts> {
    let folder = (!uses_profile(&args.api, config)).then(|| folder(&args.api, config));
    let settings = settings::read(args, config, folder.as_deref())?;
    let mut facts = Facts { settings, now: stores::now_ms() / 1000, ..Facts::default() };
    facts.on_server = ["DATABASE_URL", "REDIS_URL", "REDIS_ADDR"].iter().any(|name| facts.setting(name).is_some());
    if let Some(url) = facts.setting("DATABASE_URL").map(str::to_owned) {
        let (answer, ahead) = stores::postgres(&url).await;
        facts.postgres = Some(answer);
        facts.clocks.extend(ahead.map(|ahead| ("Postgres".to_owned(), ahead)));
    }
    if facts.setting("REDIS_URL").or_else(|| facts.setting("REDIS_ADDR")).is_some() {
        let (answer, ahead) = stores::redis(&facts.settings).await;
        facts.redis = Some(answer);
        facts.clocks.extend(ahead.map(|ahead| ("Redis".to_owned(), ahead)));
    }
    cluster(args, config, &mut facts).await;
    public(&mut facts).await;
    relays(&mut facts).await;
    if facts.on_server {
        let congestion = std::fs::read_to_string(CONGESTION_FILE).map(|name| name.trim().to_owned());
        facts.congestion = Some(congestion.map_err(|error| format!("cannot read {CONGESTION_FILE}: {error}")));
        facts.srs_confs = folder.as_deref().map(confs).unwrap_or_default();
        facts.disks = folder.as_deref().into_iter().chain([Path::new("/")]).filter_map(disk).collect();
        facts.disks.dedup_by(|a, b| (a.1 >> 24, a.2) == (b.1 >> 24, b.2));
    }
    Ok(facts)
}

/// Queries the API, and then each control-api and edge directly.
async fn cluster(args: &Doctor, config: &Config, facts: &mut Facts) {
    let mut client = match ApiClient::open(&args.api, config).await {
        Ok(client) => client,
        Err(ClientError::NoCluster | ClientError::NoToken) => return,
        Err(error) => {
            facts.nodes = Some(Err(error.to_string()));
            facts.services = Some(Err(error.to_string()));
            let why = "control-api could not be queried";
            facts.diagnostics = Some(Err(why.to_owned()));
            facts.integrations = Some(Err(why.to_owned()));
            facts.problems = Some(Err(why.to_owned()));
            facts.storage = Some(Err(why.to_owned()));
            return;
        }
    };
    let http = web::client();
    facts.api = Some(client.base().to_owned());
    facts.diagnostics = Some(report(&mut client, "/v1/diagnostics").await);
    facts.integrations = Some(report(&mut client, "/v1/diagnostics/integrations").await);
    facts.problems = Some(report::<Page<ClusterProblem>>(&mut client, "/v1/problems").await.map(|page| page.items));
    facts.storage = Some(match report::<Site>(&mut client, "/v1/site").await {
        Ok(site) => {
            facts.recordings_enabled = site.recordings;
            // Each edge writes a segment to the store and reads it back.
            report(&mut client, "/v1/recordings/storage?probe=true").await
        }
        Err(why) => Err(why),
    });
    // Heartbeat times are on the cluster's clock.
    let offset_ms = web::clock_offset(&http, client.base()).await;
    facts.clocks.extend(offset_ms.map(|ms| ("the API".to_owned(), ms)));
    let now = stores::now_ms().saturating_add(offset_ms.unwrap_or_default());
    let nodes = list(&mut client, "/v1/nodes").await;
    facts.nodes = Some(nodes.map(|nodes| nodes.into_iter().map(|item| node(item, now)).collect()));
    let mut services = Vec::new();
    let mut failed = None;
    match list(&mut client, "/v1/controls").await {
        Ok(controls) => services.extend(controls.into_iter().map(control)),
        Err(why) => failed = Some(why),
    }
    match list(&mut client, "/v1/edges").await {
        Ok(edges) => services.extend(edges.into_iter().map(edge)),
        Err(why) => failed = Some(why),
    }
    if !facts.on_server {
        // Their addresses are private, and may belong to other hosts on this machine's network.
        facts.services = Some(failed.map_or(Ok(services), Err));
        return;
    }
    let mut asked = Vec::new();
    for service in services {
        let id = service.id.clone();
        let (service, ahead) = web::service(&http, service).await;
        facts.clocks.extend(ahead.map(|ahead| (id, ahead)));
        asked.push(service);
    }
    facts.services = Some(failed.map_or(Ok(asked), Err));
}

async fn report<T: DeserializeOwned>(client: &mut ApiClient, path: &str) -> ProbeResult<T> {
    client.read(path).await.map_err(|error| error.to_string())
}

async fn list<T: DeserializeOwned>(client: &mut ApiClient, path: &str) -> ProbeResult<Vec<T>> {
    client.list(path, LIST_MAX).await.map(|list| list.items).map_err(|error| error.to_string())
}

fn node(item: api::Node, now: i64) -> Node {
    let failed = item.checks.into_iter().filter(|check| !check.ok);
    Node {
        id: item.id,
        state: item.state,
        silent_ms: item.info.as_ref().map(|info| now.saturating_sub_unsigned(info.seen_at_ms)),
        version: item.info.map(|info| info.version).unwrap_or_default(),
        warnings: item.warnings,
        failed: failed.map(|check| (check.check, check.why)).collect(),
        cordoned: item.cordoned,
        addresses: item.public,
    }
}

fn control(item: ControlInfo) -> Service {
    Service { kind: "control", id: item.id.to_string(), url: item.url, version: item.version, ..Service::default() }
}

fn edge(item: EdgeInfo) -> Service {
    Service {
        kind: "edge",
        id: item.id.to_string(),
        url: item.url,
        version: item.version,
        answers: Vec::new(),
        receive_buffer_bytes: item.load.receive_buffer_bytes,
        unreachable_edges: item.unreachable_edges.iter().map(ToString::to_string).collect(),
        has_ffmpeg: None,
        has_srt_passphrase: item.has_srt_passphrase,
        transcoding: item
            .transcoding
            .map(|capacity| (u64::from(capacity.used_millicores), u64::from(capacity.budget_millicores))),
        encoder_test: item.encoder_test,
    }
}

/// Certificates, paths and ports of the public addresses.
async fn public(facts: &mut Facts) {
    // An API base without a path is control-api itself, not the public reverse proxy.
    let login = facts.api.as_deref().and_then(|api| Url::parse(api).ok()).filter(|api| api.path() != "/");
    let configured = facts.setting("EDGE_BASE_URL").and_then(|value| Url::parse(value).ok());
    let site = facts.setting("SITE_URL").and_then(|value| Url::parse(value).ok());
    let Some(edge) = configured.or_else(|| site.clone()).or_else(|| login.clone()) else { return };
    let origin = edge.origin().ascii_serialization();
    let http = web::client();
    let mut origins = vec![origin.clone()];
    origins.extend(
        facts
            .setting("HLS_BASE_URL")
            .and_then(|value| Url::parse(value).ok())
            .map(|url| url.origin().ascii_serialization()),
    );
    origins.dedup();
    for origin in origins.into_iter().filter(|origin| origin.starts_with("https://")) {
        let answer = web::certificate(&http, &origin).await;
        facts.tls.push((origin, answer));
    }
    let api = facts.setting("PUBLIC_API_PATH").or(login.as_ref().map(Url::path)).unwrap_or("/api").to_owned();
    facts.paths = web::paths(&http, &origin, &api).await;
    let site = site.map_or(origin, |site| site.origin().ascii_serialization());
    facts.visit = Some(web::visit(&http, &site, &api).await);
    let Some(host) = edge.host_str().map(str::to_owned) else { return };
    for (name, default) in [("RTMP_BASE_URL", 1935), ("SRT_BASE_URL", 10080)] {
        let Some(url) = facts.setting(name).and_then(|value| Url::parse(value).ok()) else { continue };
        let at = url.host_str().unwrap_or(&host).to_owned();
        let port = url.port().unwrap_or(default);
        let knocked = if name == "RTMP_BASE_URL" {
            web::open_tcp("RTMP".to_owned(), &at, port).await
        } else {
            web::open_udp("SRT".to_owned(), &at, port).await
        };
        facts.ports.push(knocked);
    }
    for (at, port) in candidates(facts) {
        facts.ports.push(web::open_udp("WebRTC candidate".to_owned(), &at, port).await);
    }
    let here = host == "localhost"
        || host.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback());
    if !here {
        facts.ports.extend(web::closed(&host).await);
    }
}

async fn relays(facts: &mut Facts) {
    let edge = candidates(facts).iter().find_map(|(ip, _)| ip.parse::<std::net::Ipv4Addr>().ok());
    let urls = facts.setting("TURN_URLS").unwrap_or_default().to_owned();
    let secret = facts.setting("TURN_SECRET").unwrap_or_default().to_owned();
    for text in urls.split(',').map(str::trim).filter(|text| !text.is_empty()) {
        let relay = match text.parse::<proto::turn::TurnUrl>() {
            Ok(url) if url.tcp => Some(turn::inspect(&url, &secret, edge.map(Into::into)).await),
            Ok(_) => None,
            Err(why) => Some(Err(format!("TURN_URLS {why}"))),
        };
        facts.turn.push((text.to_owned(), relay));
    }
}

/// Address and port of each entry of `WEBRTC_PUBLIC_ADDR`; without a port it is the listener's.
fn candidates(facts: &Facts) -> Vec<(String, u16)> {
    let listen =
        facts.setting("EDGE_RTC_LISTEN").and_then(|value| value.rsplit_once(':')?.1.parse().ok()).unwrap_or(8000);
    let listed = facts.setting("WEBRTC_PUBLIC_ADDR").unwrap_or_default();
    listed
        .split(',')
        .map(str::trim)
        .filter(|one| !one.is_empty())
        .map(super::facts::split_candidate)
        .map(|(host, port)| (host, port.unwrap_or(listen)))
        .collect()
}

/// Configurations of media nodes in the folder of a local cluster.
fn confs(folder: &Path) -> Vec<(String, srs_conf::HookLines)> {
    let mut found: Vec<_> = std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .filter_map(|entry| {
            let file = entry.ok()?.path().join("srs.conf");
            let text = std::fs::read_to_string(&file).ok()?;
            Some((file.display().to_string(), srs_conf::hook_lines(&text)))
        })
        .collect();
    found.sort_by(|a, b| a.0.cmp(&b.0));
    found
}

fn disk(path: &Path) -> Option<(String, u64, u64)> {
    let stat = rustix::fs::statvfs(path).ok()?;
    Some((
        path.display().to_string(),
        stat.f_bavail.saturating_mul(stat.f_frsize),
        stat.f_blocks.saturating_mul(stat.f_frsize),
    ))
}
