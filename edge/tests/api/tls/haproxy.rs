//! The listener behind a real `HAProxy` with the shipped configuration.

use super::{publish_as, settings, trusting};
use crate::{
    drain::Process,
    helpers::{Opened, World, header, refused, until},
};
use kit::testing::free_port;
use reqwest::Client;
use std::{
    cell::RefCell,
    fs,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

const SHIPPED: &str = include_str!("../../../../deploy/systemd/haproxy-https.cfg");
const FIRST: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
const SECOND: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 3));

fn find_haproxy() -> PathBuf {
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&paths).chain(["/usr/sbin".into()]);
    folders.map(|folder| folder.join("haproxy")).find(|program| program.is_file()).expect("HAProxy is installed")
}

fn client_at(address: IpAddr) -> Client {
    trusting("ca.pem").local_address(address).build().unwrap()
}

struct Balancer {
    origin: String,
    _process: Process,
}

impl Balancer {
    async fn start(program: &Path, edges: &[SocketAddr]) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        let has_address = |line: &str| matches!(line.split_whitespace().next(), Some("bind" | "server"));
        let mut lines: Vec<_> = SHIPPED.lines().filter(|line| !has_address(line)).map(str::to_owned).collect();
        lines.push(format!("bind {address}"));
        lines.extend(edges.iter().map(|edge| format!("server edge-{} {edge}", edge.port())));
        let file = format!("{}/{}.cfg", env!("CARGO_TARGET_TMPDIR"), kit::random::letters(8));
        fs::write(&file, lines.join("\n") + "\n").unwrap();
        let process = Process(Command::new(program).args(["-db", "-n", "100", "-f", &file]).spawn().unwrap());
        let balancer = Self { origin: format!("https://{address}"), _process: process };
        until("HAProxy reaches an edge", || async { balancer.edge_of(&client_at(FIRST)).await.is_ok() }).await;
        fs::remove_file(file).unwrap();
        balancer
    }

    /// The ID of the edge that serves the client.
    async fn edge_of(&self, client: &Client) -> reqwest::Result<String> {
        let response = client.get(format!("{}/healthz", self.origin)).send().await?;
        Ok(header(&response, "x-keystone-edge"))
    }
}

#[actix_web::test]
async fn tokens_and_rate_limits_see_the_address_of_the_client() {
    let program = find_haproxy();
    let world = World::with(1, &settings(&[("EDGE_RATE_LIMIT", "5:20"), ("EDGE_VIEWER_RATE_LIMIT", "5:20")])).await;
    let balancer = Balancer::start(&program, &world.tls).await;
    let first = client_at(FIRST);
    let second = client_at(SECOND);

    let borrowed = publish_as(FIRST, &world, &second, &balancer.origin).header("X-Forwarded-For", FIRST.to_string());
    refused(borrowed.send().await.unwrap(), 403, "token-scope").await;
    Opened::of(publish_as(FIRST, &world, &first, &balancer.origin).send().await.unwrap()).await;

    let delete = |client: &Client| {
        let claimed = Ipv4Addr::from(kit::random::bytes::<4>()).to_string();
        client.delete(format!("{}/rtc/v1/sessions/unknown", balancer.origin)).header("X-Forwarded-For", claimed).send()
    };
    until("the first client is limited", || async { delete(&first).await.unwrap().status() == 429 }).await;
    for _ in 0..4 {
        assert_eq!(delete(&second).await.unwrap().status(), 404);
    }
}

#[actix_web::test]
async fn a_client_of_a_frozen_edge_moves_to_another() {
    let program = find_haproxy();
    let world = World::with(1, &settings(&[])).await;
    let healthy = header(&world.get(0, "/healthz").await, "x-keystone-edge");
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let mut command = Command::new(env!("CARGO_BIN_EXE_edge-gateway"));
    command.env_clear().envs(world.settings().iter().cloned()).env("EDGE_TLS_LISTEN", address.to_string());
    let victim = Process(command.stdout(Stdio::null()).spawn().unwrap());
    let balancer = Balancer::start(&program, &[world.tls[0], address]).await;
    let connected = RefCell::new(None);
    until("a client is connected to the second edge", || async {
        let client = client_at(FIRST);
        let edge = balancer.edge_of(&client).await;
        connected.replace(Some(client));
        edge.is_ok_and(|edge| edge != healthy)
    })
    .await;
    let client = connected.take().unwrap();

    assert!(Command::new("kill").args(["-STOP", &victim.0.id().to_string()]).status().unwrap().success());
    until("the same client reaches the healthy edge", || async {
        let edge = balancer.edge_of(&client).await;
        assert!(!edge.as_ref().is_err_and(reqwest::Error::is_timeout), "the balancer left a request hanging");
        edge.is_ok_and(|edge| edge == healthy)
    })
    .await;
}
