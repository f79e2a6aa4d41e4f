//! Keystone on the hosts, set up from the files in `deploy/systemd/` by the steps of the hosting guide's option B.
//!
//! Programs are started as their units start them, but without systemd and its sandbox.

mod failures;
mod proxies;

pub(super) use failures::Failure;

use super::network::{Host, shell};
use crate::{
    matrix::{ffmpeg, poll},
    trial::limits::{SOCKET_BUFFER_BYTES, unprivileged},
};
use anyhow::{Context as _, bail, ensure};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};
use supervisor::{
    api::Api,
    child::{Env, Spec},
    children::{Supervisor, run_once},
    config::{Config, Media},
    postgres::Postgres,
    ready::Ready,
    redis::Redis,
    secrets::random_text,
    tools::{self, MediaChoice},
    users::{self, RunAs},
};

pub(super) const SITE: &str = "keystone.example.com";
pub(super) const CERTIFICATE: &str = "/run/site.pem";
pub(super) const ADMIN_EMAIL: &str = "you@example.com";
pub(super) const KEY: &str = "/run/site.key";
const CONTROL_ENV: &str = "/run/control.env";
const START_TIMEOUT: Duration = Duration::from_secs(40);
/// The private and the public address of the edge in the shipped files.
const SHIPPED_ADDRESSES: [&str; 2] = ["10.0.0.5", "203.0.113.7"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Plain,
    /// As in every scenario: no privileges, small socket buffers, the shipped quotas, and a durable database.
    Installed,
}

pub(super) struct Programs {
    pub(super) web: PathBuf,
    control: PathBuf,
    edge: PathBuf,
    keystone: PathBuf,
    srs: PathBuf,
    caddy: PathBuf,
    haproxy: PathBuf,
    coturn: PathBuf,
    redis: PathBuf,
    postgres: PathBuf,
    libfaketime: PathBuf,
}

impl Programs {
    pub(super) fn find(config: &Config) -> anyhow::Result<Self> {
        let MediaChoice::Srs { program: srs, .. } = tools::media(config, Media::Srs)? else { bail!("SRS is missing") };
        let mut libraries =
            fs::read_dir("/usr/lib")?.flatten().map(|dir| dir.path().join("faketime/libfaketimeMT.so.1"));
        Ok(Self {
            web: supervisor::paths::repository(&std::env::current_dir()?).join("web/dist"),
            control: tools::ours(config, "control-api")?,
            edge: tools::ours(config, "edge-gateway")?,
            keystone: tools::ours(config, "keystone")?,
            srs,
            caddy: tools::system(config, "caddy", "caddy")?,
            haproxy: tools::system(config, "haproxy", "haproxy")?,
            coturn: tools::system(config, "turnserver", "coturn")?,
            redis: tools::system(config, "redis-server", "redis-server")?,
            postgres: tools::postgres_bin(config)?,
            libfaketime: libraries
                .find(|file| file.exists())
                .context("libfaketime is missing: run `scripts/setup.sh hosts`")?,
        })
    }

    /// Mounts the files where an ordinary user can read them, and lets that user open the balancer's ports.
    async fn install(&mut self) -> anyhow::Result<()> {
        shell(None, &format!("chmod a+r {KEY}; chmod 1777 /run/tmp; mkdir /run/usr")).await?;
        for path in [&mut self.web, &mut self.control, &mut self.edge, &mut self.srs, &mut self.caddy] {
            let target = Path::new("/run/usr").join(path.file_name().unwrap_or_default());
            if path.is_dir() { fs::create_dir(&target) } else { fs::write(&target, "") }?;
            ffmpeg::run(ffmpeg::program("mount", "--bind -o ro").args([&*path, &target])).await?;
            *path = target;
        }
        shell(Some(Host::Balancer), "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start").await
    }
}

pub(super) struct Deployment {
    /// The administrator, at control-api's private address.
    pub(super) api: Api,
    pub(super) password: String,
    token: String,
    redis_url: String,
    supervisor: Supervisor,
    services: Vec<(Host, Spec)>,
    mode: Mode,
    programs: Programs,
    root: PathBuf,
    logs: PathBuf,
    env: Env,
}

impl Deployment {
    pub(super) async fn start(
        mut programs: Programs,
        mode: Mode,
        root: &Path,
        logs: &Path,
        config: &Config,
    ) -> anyhow::Result<Self> {
        ffmpeg::run(&mut ffmpeg::program("openssl", &format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN={SITE} -keyout {KEY} -out {CERTIFICATE} \
             -addext subjectAltName=DNS:{SITE},IP:{} -addext basicConstraints=CA:FALSE",
            Host::Turn.public()
        )))
        .await?;
        let mut env = config.passed_on.clone();
        if mode == Mode::Installed {
            programs.install().await?;
            env.push(("EDGE_SOCKET_BUFFER".into(), SOCKET_BUFFER_BYTES.to_string().into()));
        }
        env.push(("RECORDINGS_URL".into(), "file:///run/recordings".into()));
        shell(None, "mkdir -m 777 /run/recordings").await?;
        let mut deployment = Self {
            mode,
            api: Api::new(&control_url()),
            password: random_text(),
            token: String::new(),
            redis_url: String::new(),
            supervisor: Supervisor::default(),
            services: Vec::new(),
            programs,
            root: root.to_owned(),
            logs: logs.to_owned(),
            env,
        };
        let (database_url, redis_url) = deployment.start_stores().await?;
        deployment.start_control(&database_url, &redis_url).await?;
        deployment.redis_url = redis_url;
        for edge in Host::EDGES {
            deployment.start_edge(edge, "").await?;
        }
        for node in Host::NODES {
            deployment.start_hook_proxy(node).await?;
            deployment.start_node(node).await?;
        }
        deployment.start_balancer().await?;
        deployment.until_nodes_are_up().await?;
        Ok(deployment)
    }

    async fn start_stores(&mut self) -> anyhow::Result<(String, String)> {
        let postgres = Postgres {
            bin: self.programs.postgres.clone(),
            stores: "/run".into(),
            user: users::of_store("postgres"),
            port: 5432,
            password: random_text(),
            log: self.logs.join("postgres.log"),
            env: self.env.clone(),
            durable: self.mode == Mode::Installed,
        };
        postgres.prepare().await?;
        let mut spec = postgres.spec();
        let ip = Host::Stores.private();
        spec.args.extend(["-c".into(), format!("listen_addresses={ip}").into()]);
        fs::write(postgres.dir().join("pg_hba.conf"), "host all all all scram-sha-256\n")?;
        self.run(Host::Stores, Spec { ready: Ready::Running, ..spec }).await?;

        let program = self.programs.redis.clone();
        let password = random_text();
        let redis = Redis {
            program,
            dir: "/run/redis".into(),
            user: users::of_store("redis"),
            port: 6379,
            password: password.clone(),
        };
        redis.prepare()?;
        let address = (Host::Stores.private(), redis.port).into();
        let mut spec = redis.spec(self.spec("redis", &redis.program, "", ""));
        spec.args.extend(["--bind".into(), Host::Stores.private().to_string().into()]);
        self.run(Host::Stores, Spec { ready: Ready::Redis { address, password: password.clone() }, ..spec }).await?;
        let database_url = postgres.url("postgres").replace("127.0.0.1", &ip.to_string()) + "?sslmode=disable";
        Ok((database_url, format!("redis://:{password}@{address}")))
    }

    async fn start_control(&mut self, database_url: &str, redis_url: &str) -> anyhow::Result<()> {
        let quota = if self.mode == Mode::Plain { "QUOTA_LIVE_STREAMS=" } else { "" };
        let settings = self
            .shipped("control.env.example", &[(SHIPPED_ADDRESSES[1], &Host::EdgeA.public().to_string())])?
            + &format!(
                "DATABASE_URL={database_url}\nDATABASE_URL_DIRECT={database_url}\nREDIS_URL={redis_url}\nJWT_SECRET={}\n\
                 {quota}\n",
                random_text()
            );
        fs::write(
            CONTROL_ENV,
            variables(&settings).iter().map(|(name, value)| format!("{name}={value}\n")).collect::<String>(),
        )?;
        let control = |name, args: &str| self.spec(name, &self.programs.control, args, &settings);
        // It fails until PostgreSQL has started.
        let migrate = on(Host::Control, control("migrate", "migrate"));
        if poll(START_TIMEOUT, async || run_once(&migrate, "").await.ok()).await.is_none() {
            run_once(&migrate, "").await?;
        }
        let create = control("admin-create", &format!("admin create --email {ADMIN_EMAIL} --password-stdin"));
        run_once(&on(Host::Control, create), &self.password).await?;
        let ready = Ready::Http { url: format!("{}/readyz?only=secrets,sessions", control_url()) };
        self.run(Host::Control, Spec { ready, ..control("control-api", "") }).await?;
        self.token = self.api.login(ADMIN_EMAIL, &self.password, None).await?.access_token;
        self.api = self.api.with_bearer(&self.token);
        Ok(())
    }

    /// `more` are lines for its environment file.
    pub(super) async fn start_edge(&mut self, edge: Host, more: &str) -> anyhow::Result<()> {
        let name = edge.name();
        let [private, public] = [edge.private(), edge.public()].map(|ip| ip.to_string());
        let addresses = [(SHIPPED_ADDRESSES[0], private.as_str()), (SHIPPED_ADDRESSES[1], public.as_str())];
        let settings = self.shipped("edge.env.example", &addresses)?
            + &format!("REDIS_URL={}\nRECORDINGS_SPOOL=/run/{name}-spool\n{more}\n", self.redis_url);
        let ready = Ready::Http { url: readiness_url(edge) };
        self.run(edge, Spec { ready, ..self.spec(name, &self.programs.edge, "", &settings) }).await
    }

    async fn start_node(&mut self, node: Host) -> anyhow::Result<()> {
        let name = node.name();
        let ip = node.private().to_string();
        let enrolled = self.keystone(&format!(
            "nodes add {name} --api {ip}:1985 --http {ip}:8080 --rtmp {ip}:11935 --srt {ip}:20080 --rtc {ip}:18000 --hooks-to 127.0.0.1:8881"
        ))
        .await?;
        let secret = enrolled.split_whitespace().last().context("`keystone nodes add` printed no secret")?;
        let changes = [(SHIPPED_ADDRESSES[0], ip.as_str()), ("srs-0", name), ("SECRET", secret)];
        let dir = Path::new("/run").join(name);
        let settings = self.shipped("srs.env.example", &changes)? + &format!("SRS_PID={}/pid\n", dir.display());
        fs::create_dir_all(dir.join("objs/nginx/html"))?;
        fs::copy(self.root.join("deploy/srs.conf.container"), dir.join("srs.conf"))?;
        shell(None, &format!("chmod -R a+rwX /run/{name}")).await?;
        let ready = Ready::Srs { url: format!("http://{ip}:1985/api/v1/versions") };
        self.run(node, Spec { ready, dir, ..self.spec(name, &self.programs.srs, "-c srs.conf", &settings) }).await
    }

    pub(super) async fn until_nodes_are_up(&self) -> anyhow::Result<()> {
        let up = async || Some(self.api.nodes().await.ok()?.items.iter().filter(|node| node.state == "up").count());
        let all_up = poll(START_TIMEOUT, async || up().await.filter(|up| *up == Host::NODES.len())).await;
        all_up.map(drop).context("the media nodes are not up")
    }

    /// Restarts the host's services with a wall clock that is off by `seconds`.
    pub(super) async fn shift_clock(&mut self, host: Host, seconds: i32) -> anyhow::Result<()> {
        let library = self.programs.libfaketime.display();
        // With its "monotonic fix", libfaketime ends timed waits at once, and libsrt's threads spin.
        let monotonic = "FAKETIME_DONT_FAKE_MONOTONIC=1\nFAKETIME_FORCE_MONOTONIC_FIX=0";
        self.restart(host, &format!("LD_PRELOAD={library}\nFAKETIME={seconds:+}\n{monotonic}")).await
    }

    /// Restarts the host's services with more settings. It does not wait for them, as they may never be ready.
    pub(super) async fn restart(&mut self, host: Host, settings: &str) -> anyhow::Result<()> {
        self.kill(host).await?;
        let (services, others) = std::mem::take(&mut self.services).into_iter().partition(|(on, _)| *on == host);
        self.services = others;
        for (_, mut spec) in services {
            spec.env.extend(variables(settings).into_iter().map(|(name, value)| (name.into(), value.into())));
            self.run(host, Spec { name: format!("{} again", spec.name), ready: Ready::Running, ..spec }).await?;
        }
        Ok(())
    }

    /// The findings of `keystone doctor`, with more settings than control-api's.
    pub(super) async fn doctor(&self, host: Host, settings: &str) -> anyhow::Result<Vec<Value>> {
        // Its exit status says whether the cluster is healthy.
        let mut command = self.keystone_command(host, &format!("doctor --json --env-file {CONTROL_ENV}"));
        let output = command.envs(variables(settings)).output().await?;
        let report: Value = serde_json::from_slice(&output.stdout).context("the doctor printed no report")?;
        report["checks"].as_array().cloned().context("the doctor's report has no checks")
    }

    /// The first paragraph of `keystone status`.
    pub(super) async fn status(&self) -> anyhow::Result<String> {
        let output = String::from_utf8(self.keystone_command(Host::Control, "status").output().await?.stdout)?;
        Ok(output.split("\n\n").next().unwrap_or_default().to_owned())
    }

    async fn keystone(&self, args: &str) -> anyhow::Result<String> {
        Ok(String::from_utf8(ffmpeg::run(&mut self.keystone_command(Host::Control, args)).await?)?)
    }

    fn keystone_command(&self, host: Host, args: &str) -> tokio::process::Command {
        let mut command = host.command(&self.programs.keystone, args);
        command.env("KEYSTONE_API", control_url()).env("KEYSTONE_TOKEN", &self.token).current_dir("/run");
        command
    }

    fn shipped(&self, file: &str, changes: &[(&str, &str)]) -> anyhow::Result<String> {
        replace(fs::read_to_string(self.root.join("deploy/systemd").join(file))?, changes).context(file.to_owned())
    }

    /// `settings` are the text of an environment file.
    fn spec(&self, name: &str, program: &Path, args: &str, settings: &str) -> Spec {
        let settings = variables(settings).into_iter().map(|(name, value)| (name.into(), value.into()));
        Spec {
            name: name.to_owned(),
            program: program.to_owned(),
            args: args.split_whitespace().map(Into::into).collect(),
            env: self.env.iter().cloned().chain(settings).collect(),
            dir: "/run".into(),
            log: self.logs.join(format!("{name}.log")),
            ready_within: START_TIMEOUT,
            ..Spec::default()
        }
    }

    async fn run(&mut self, host: Host, mut spec: Spec) -> anyhow::Result<()> {
        self.services.push((host, spec.clone()));
        // The stores have users of their own.
        if self.mode == Mode::Installed && spec.user == RunAs::Us {
            let program = std::mem::replace(&mut spec.program, "env".into());
            spec.args =
                unprivileged().split_whitespace().map(Into::into).chain([program.into()]).chain(spec.args).collect();
        }
        Ok(self.supervisor.start(vec![on(host, spec)]).await?)
    }
}

fn control_url() -> String {
    format!("http://{}:8081", Host::Control.private())
}

pub(super) fn edge_url(edge: Host) -> String {
    format!("http://{}:8082", edge.private())
}

/// What the unit and the balancer ask.
pub(super) fn readiness_url(edge: Host) -> String {
    format!("{}/readyz?only=edge,secrets", edge_url(edge))
}

/// The same child on a host. Its user changes only afterwards, because entering the host takes privileges.
fn on(host: Host, spec: Spec) -> Spec {
    let mut args = vec![host.namespace().into()];
    if let RunAs::Other { uid, gid, .. } = spec.user {
        args.extend([format!("--setuid={uid}").into(), format!("--setgid={gid}").into()]);
    }
    args.push(spec.program.into());
    args.extend(spec.args);
    Spec { program: "nsenter".into(), args, user: RunAs::Us, ..spec }
}

/// The variables of an environment file. As in systemd, the last assignment counts.
fn variables(file: &str) -> BTreeMap<&str, &str> {
    file.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once('=')).collect()
}

fn replace(mut text: String, changes: &[(&str, &str)]) -> anyhow::Result<String> {
    for (from, to) in changes {
        ensure!(text.contains(from), "the shipped file does not contain `{from}`");
        text = text.replace(from, to);
    }
    Ok(text)
}
