//! The installation of `docs/server.md`, unprivileged, in a network namespace behind a shaped link. This process is on the clients' side.

use crate::{
    cli::Build,
    hostile::raise_files,
    matrix::{ffmpeg, poll},
    trial::{
        limits::{NOBODY, SOCKET_BUFFER_BYTES, shaping, unprivileged},
        namespaces,
        usage::Usage,
    },
};
use anyhow::{Context as _, ensure};
use proto::api::{CreateStream, NewStream};
use reqwest::Method;
use serde_json::json;
use std::{
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    time::Duration,
};
use supervisor::{
    admin::{self, Admin},
    api::Api,
    config::Config,
    paths::repository,
    ports::Ports,
    secrets::Secrets,
    tools,
};
use tokio::process::{Child, Command};

/// Caddy signs the certificate of a `.local` name with its own CA.
pub const SITE: &str = "keystone.local";
pub(super) const ORIGIN: &str = "https://keystone.local";
/// The argument of `nsenter` that runs a program on the server's side of the link.
pub const ON_SERVER: &str = "--net=/run/netns/server";
pub const SERVER: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 2);
pub(super) const CLIENTS: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 1);
const LINK_MBIT: u32 = 1_000;
const UNIT: &str = include_str!("../../../../deploy/systemd/keystone.service");
/// Stands for the server's root directory.
const PREFIX: &str = "/run/server";
const DATA: &str = "/run/server/var/lib/keystone";
const CERTIFICATE: &str = "/run/server/var/lib/keystone/caddy/caddy/pki/authorities/local/root.crt";
/// The output of all its programs.
const LOG: &str = "keystone.log";
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs this program again with its arguments and `--inside logs`, in namespaces where it can start an [`Installation`].
pub fn in_namespaces(logs: &Path) -> anyhow::Result<Command> {
    run_again(namespaces::command(SITE, SERVER, CERTIFICATE)?, logs)
}

pub(super) fn run_again(mut command: Command, logs: &Path) -> anyhow::Result<Command> {
    ensure!(!logs.exists(), "{} is left from an earlier run: remove it", logs.display());
    fs::create_dir_all(logs)?;
    command.args(std::env::args_os().skip(1)).arg("--inside").arg(std::path::absolute(logs)?);
    Ok(command)
}

#[derive(Debug)]
pub struct Installation {
    /// The repository.
    pub root: PathBuf,
    pub logs: PathBuf,
    /// Signed in as the administrator.
    pub api: Api,
    service: Child,
}

/// A private stream with a share link.
#[derive(Clone)]
pub struct Invitation {
    pub stream: NewStream,
    pub(super) code: String,
    pub(super) token: String,
    /// Whether the browsers of those who follow the link have WebRTC.
    pub(super) has_webrtc: bool,
}

proto::debug_fields!(Invitation {});

impl Invitation {
    pub(super) fn id(&self) -> String {
        self.stream.stream.id.to_string()
    }

    pub(super) fn page(&self) -> String {
        format!("{ORIGIN}/watch/{}", self.id())
    }

    pub fn link(&self) -> String {
        // `tests/clients/node/matrix-probe.mjs` reads the fragment.
        let fragment = if self.has_webrtc { "" } else { "#without-webrtc" };
        format!("{}?k={}{fragment}", self.page(), self.code)
    }

    #[must_use]
    pub fn without_webrtc(&self) -> Self {
        Self { has_webrtc: false, ..self.clone() }
    }

    /// The URL for any HLS player, at this port of the server.
    pub fn playlist(&self, port: u16) -> String {
        format!("{ORIGIN}:{port}/live/{}.m3u8?token={}", self.id(), self.token)
    }
}

impl Installation {
    pub async fn start(build: &Build, logs: &Path) -> anyhow::Result<Self> {
        connect().await?;
        Self::start_with(build, logs, "").await
    }

    /// Starts it on the network of [`connect`], with further lines in its settings file. It replaces a stopped one.
    pub async fn start_with(build: &Build, logs: &Path, settings: &str) -> anyhow::Result<Self> {
        let root = repository(&std::env::current_dir()?);
        install(build, &root, logs, settings).await?;
        let log = logs.join(LOG);
        let output = fs::File::options().create(true).append(true).open(&log)?;
        let mut service = ffmpeg::spawn(service()?.stdout(output), &log)?;
        let is_up = async || match service.try_wait() {
            Ok(None) => fs::read_to_string(&log).ok()?.contains("Keystone is up").then_some(true),
            Ok(Some(_)) | Err(_) => Some(false),
        };
        ensure!(poll(START_TIMEOUT, is_up).await == Some(true), "Keystone did not start; see {}", log.display());
        ensure!(Path::new(CERTIFICATE).exists(), "Caddy has made no CA");
        let anyone = Api::new(&format!("{ORIGIN}/api"));
        let has_certificate = async || anyone.value(Method::GET, "/v1/site", None).await.ok();
        poll(START_TIMEOUT, has_certificate).await.context("the API does not respond by HTTPS")?;
        let admin: Admin = serde_json::from_slice(&fs::read(Path::new(DATA).join(admin::FILE))?)?;
        let api = anyone.sign_in(&admin.email, &admin.password).await?;
        let installation = Self { root, logs: logs.to_owned(), api, service };
        installation.set_link(LINK_MBIT).await?;
        Ok(installation)
    }

    /// Stops it as systemd does.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        shell(&format!("kill {}", self.service.id().context("Keystone has exited")?), &[]).await?;
        tokio::time::timeout(START_TIMEOUT, self.service.wait()).await.context("Keystone does not stop")??;
        Ok(())
    }

    pub(super) fn start_again(&mut self) -> anyhow::Result<()> {
        let log = self.logs.join(LOG);
        self.service = ffmpeg::spawn(service()?.stdout(fs::File::options().append(true).open(&log)?), &log)?;
        Ok(())
    }

    /// Sets the rate of both directions. As with a network card, queued packets count against their socket's send buffer.
    pub async fn set_link(&self, mbit: u32) -> anyhow::Result<()> {
        let shape = shaping("eth0", mbit);
        shell(&format!("tc {shape}; tc -n server {shape}"), &[]).await
    }

    pub async fn invite(&self, record: bool) -> anyhow::Result<Invitation> {
        let settings = CreateStream { title: "Town hall".to_owned(), record, ..CreateStream::default() };
        let stream = self.api.create_stream(&settings).await?;
        let request = serde_json::from_value(json!({ "action": "play", "link": true }))?;
        let link = self.api.create_token(&stream.stream.id, &request).await?;
        Ok(Invitation { stream, code: link.code.context("the link has no code")?, token: link.token, has_webrtc: true })
    }

    pub fn usage(&self) -> anyhow::Result<Usage> {
        Usage::of(self.service.id().context("Keystone has exited")?)
    }

    /// The edge's Prometheus metrics, which are also saved with the logs.
    pub async fn edge_metrics(&self) -> anyhow::Result<String> {
        let port = Ports::new(0)?.edge_http(0);
        let metrics = ffmpeg::run(&mut on_server(&format!("curl -fsS -m 10 http://127.0.0.1:{port}/metrics"))).await?;
        fs::write(self.logs.join("edge.prom"), &metrics)?;
        Ok(String::from_utf8(metrics)?)
    }

    /// The largest send or receive buffer that the edge's WebRTC sockets were granted.
    pub async fn socket_buffer(&self) -> anyhow::Result<u32> {
        let port = Ports::new(0)?.edge_rtc(0);
        let sockets = String::from_utf8(ffmpeg::run(&mut on_server(&format!("ss -uamn sport = :{port}"))).await?)?;
        let size = |field: &str| field.strip_prefix("tb").or(field.strip_prefix("rb"))?.parse::<u32>().ok();
        // The kernel doubles each request for its own overhead (socket(7)).
        Ok(sockets.split(',').filter_map(size).max().context("the edge has no WebRTC socket")? / 2)
    }

    /// Makes PostgreSQL log every statement, for [`Self::statements`].
    pub async fn log_statements(&self) -> anyhow::Result<()> {
        self.sql("alter system set log_statement = 'all'").await?;
        self.sql("select pg_reload_conf()").await
    }

    /// Runs a statement in Keystone's database.
    pub(super) async fn sql(&self, statement: &str) -> anyhow::Result<()> {
        let secrets = Secrets::read(Path::new(DATA))?.context("the installation has no secrets")?;
        let port = Ports::new(0)?.postgres();
        let user = supervisor::postgres::USER;
        let mut psql = on_server(&format!("psql -v ON_ERROR_STOP=1 -h 127.0.0.1 -p {port} -U {user} keystone"));
        psql.args(["-c", statement]);
        ffmpeg::run(psql.env("PGPASSWORD", secrets.postgres)).await.map(drop)
    }

    pub fn statements(&self) -> anyhow::Result<usize> {
        let log = fs::read_to_string(self.logs.join(LOG))?;
        Ok(log.matches("LOG:  execute ").count() + log.matches("LOG:  statement: ").count())
    }
}

/// Creates the server's network, and the link to it.
///
/// The routes name Linux's default congestion control, so that results do not depend on this machine's.
/// Port 443 is opened to every user of the namespace, so that the service needs no capability.
pub async fn connect() -> anyhow::Result<()> {
    namespaces::ensure_inside().await?;
    raise_files()?;
    let side = |ip: &str, own: Ipv4Addr, peer: Ipv4Addr| {
        format!(
            "{ip} link set lo up; {ip} link set eth0 up; {ip} address add {own} dev eth0
             {ip} route add default via {peer} dev eth0 onlink congctl cubic"
        )
    };
    let clients = side("ip", CLIENTS, SERVER);
    let server = side("ip -n server", SERVER, CLIENTS);
    let script = format!(
        "ip netns add server; ip link add eth0 type veth peer name eth0 netns server; {clients}; {server}
         echo 0 | nsenter {ON_SERVER} tee /proc/sys/net/ipv4/ip_unprivileged_port_start"
    );
    shell(&script, &[]).await
}

/// Copies the files to where the package has them, because the service's user may not be able to read the checkout.
async fn install(build: &Build, root: &Path, logs: &Path, settings: &str) -> anyhow::Result<()> {
    let mut config = Config::from_process()?;
    config.bin_dir = build.programs.clone().or(config.bin_dir);
    let web = build.web.clone().unwrap_or_else(|| root.join("web/dist"));
    ensure!(web.join("index.html").exists(), "{} has no web UI: run `make web`", web.display());
    let srs = config.srs_bin.clone().or_else(|| config.on_path("srs")).context("SRS is missing: see docs/server.md")?;
    let ours = |name| tools::ours(&config, name);
    let script = format!(
        "rm -rf {PREFIX}/usr
         mkdir -p {PREFIX}/usr/bin {PREFIX}/usr/share/keystone {PREFIX}/etc/keystone {DATA} \"$1\"
         cp -r \"$2/.\" {PREFIX}/usr/share/keystone/web; cp \"$3\" {PREFIX}/usr/bin/srs; cp \"$4\" \"$5\" \"$6\" {PREFIX}/usr/bin
         printf '%s\\n' KEYSTONE_DOMAIN={SITE} PUBLIC_IP={SERVER} REGISTRATION=closed \
           EDGE_SOCKET_BUFFER={SOCKET_BUFFER_BYTES} {settings} >{PREFIX}/etc/keystone/keystone.env
         chmod -R a+rX {PREFIX}; mount --bind \"$1\" {DATA}
         [ \"$(id -u)\" != 0 ] || chown {NOBODY}:{NOBODY} {DATA}"
    );
    shell(&script, &[logs.join("data"), web, srs, ours("keystone")?, ours("control-api")?, ours("edge-gateway")?]).await
}

/// The command and the environment of the shipped unit.
fn service() -> anyhow::Result<Command> {
    let values = |key: &'static str| UNIT.lines().filter_map(move |line| line.strip_prefix(key));
    let start = values("ExecStart=").next().context("the unit has no command")?.replace(" /", &format!(" {PREFIX}/"));
    let environment = values("Environment=").collect::<Vec<_>>().join(" ");
    let mut command = on_server(&format!(
        "{} env -i HOME={DATA} PATH={PREFIX}/usr/bin:/usr/local/bin:/usr/sbin:/usr/bin {environment} {PREFIX}{start}",
        unprivileged()
    ));
    command.current_dir(DATA);
    Ok(command)
}

pub(super) fn on_server(command: &str) -> Command {
    ffmpeg::program("nsenter", &format!("{ON_SERVER} {command}"))
}

pub(super) async fn shell(script: &str, args: &[PathBuf]) -> anyhow::Result<()> {
    ffmpeg::run(ffmpeg::program("sh", "-ec").args([script, "sh"]).args(args)).await.map(drop)
}
