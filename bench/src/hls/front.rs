//! The front for large audiences, beside Caddy. Both terminate TLS.

use super::{
    Broadcast, WARM_UP, first_edge, pid,
    requests::{ROUNDS, VIDEO, rate},
    root,
};
use crate::{
    certificate::Certificate,
    cluster::with_settings,
    load::Source,
    nginx,
    process::{self, Process},
    report::{Report, median},
    wire::{Conn, get, header},
};
use anyhow::Context as _;
use kit::testing::free_port;
use std::{collections::BTreeSet, net::SocketAddr, path::Path, sync::Arc};
use supervisor::{config::Config, ports::Shape, tools};
use tokio_rustls::TlsConnector;
use trials::{matrix::Programme, trial::Scratch};

const SHAPE: Shape = Shape { controls: 1, edges: 3, nodes: 1 };
const RATIO_MAX: f64 = 0.3;
const REQUESTS: usize = 30;

pub(super) async fn run() -> anyhow::Result<Report> {
    let programme = Programme::start(&root()?, VIDEO).await?;
    let dir = Scratch::new("nginx");
    let certificate = Certificate::create(dir.path()).await?;
    let trust = kit::tls::client_config(Some(&certificate.chain)).map_err(anyhow::Error::msg)?;
    let tls = TlsConnector::from(Arc::new(trust));
    with_settings(SHAPE, &[("EDGE_HLS_CDN", "true")], async |cluster, api| {
        let edge = first_edge(cluster);
        let edge_pid = pid(cluster, "edge-0")?;
        let edges: Vec<_> = (0..SHAPE.edges)
            .map(|edge| SocketAddr::new(first_edge(cluster).ip(), cluster.plan().ports.edge_http(edge)))
            .collect();
        let [front, proxy] = [free_port(), free_port()].map(|port| SocketAddr::new(edge.ip(), port));
        let nginx = nginx::start_cdn(front, &edges, Some(dir.path()), &root()?, dir.path())?;
        let caddy = start_caddy(proxy, edge, dir.path())?;
        let broadcast = Broadcast::start(cluster, api, &programme).await?;
        tokio::time::sleep(WARM_UP).await;

        let mut ours = Vec::new();
        let mut theirs = Vec::new();
        for _ in 0..ROUNDS {
            let parts = broadcast.follow(cluster).await?.reload().await?;
            let request = get(&format!("/live/{}", parts.last().context("no part is listed")?.uri));
            let source: Source = Arc::new(move |_| request.clone());
            let with_edge = |front: &Process| Ok(front.cpu_seconds()? + process::cpu_seconds(edge_pid)?);
            ours.push(1e6 / rate(front, Some(&tls), &source, || with_edge(&nginx)).await.context("nginx")?);
            theirs.push(1e6 / rate(proxy, Some(&tls), &source, || with_edge(&caddy)).await.context("Caddy")?);
        }
        let mut report = Report::new("CPU per HLS part with TLS");
        report.add("nginx and the edge", median(&ours), "µs");
        report.add("Caddy and the edge", median(&theirs), "µs");
        report.add_wanted("nginx / Caddy", median(&ours) / median(&theirs), "×", RATIO_MAX);

        let mut conn = Conn::with_tls(front, Some(tls.clone()));
        let one = edges_reached(&mut conn, |_| broadcast.created.stream.id.to_string()).await?;
        report.add_wanted("edges that one address reaches for one stream", one.len() as f64, "", 1.0);
        report.add(
            "edges that it reaches for many",
            edges_reached(&mut conn, |number| format!("s{number}")).await?.len() as f64,
            "",
        );
        let position = api.edges().await?.items.into_iter().find(|edge| one.contains(edge.id.as_str()));
        let index = edges
            .iter()
            .position(|at| position.as_ref().is_some_and(|edge| edge.listen.ends_with(&format!(":{}", at.port()))));
        cluster.children().kill(&format!("edge-{}", index.context("the edge is not listed")?)).await?;
        let next = edges_reached(&mut conn, |_| broadcast.created.stream.id.to_string()).await?;
        report.add_wanted("edges for that stream once its own is gone", next.len() as f64, "", 1.0);
        Ok(report)
    })
    .await
}

async fn edges_reached(conn: &mut Conn, stream: impl Fn(usize) -> String) -> anyhow::Result<BTreeSet<String>> {
    let mut edges = BTreeSet::new();
    for number in 0..REQUESTS {
        let response = conn.request(&get(&format!("/rtc/v1/whep/{}", stream(number)))).await?;
        edges.insert(header(response.head, "x-keystone-edge").context("no edge has responded")?.to_owned());
    }
    Ok(edges)
}

fn start_caddy(listen: SocketAddr, edge: SocketAddr, dir: &Path) -> anyhow::Result<Process> {
    let at = dir.display().to_string();
    let file = dir.join("Caddyfile");
    let site = format!(
        ":{} {{\nbind {}\ntls {at}/site.pem {at}/site.key\nreverse_proxy {edge}\n}}",
        listen.port(),
        listen.ip()
    );
    std::fs::write(&file, format!("{{\nadmin off\nauto_https off\n}}\n{site}\n"))?;
    let program = tools::system(&Config::from_process()?, "caddy", "caddy")?;
    Process::start(&program, &["run", "--config", &file.display().to_string()], &[("HOME", at)], &dir.join("caddy.log"))
}
