//! An installation under a load. Its own `keystone up` starts it, because that holds a release's settings for SRS, Caddy and the stores.

use super::{
    Part,
    figures::Processes,
    load::{Load, Server, Urls, stored_bytes},
};
use crate::{
    cluster::{paced, until},
    process::children,
    sources::source,
};
use anyhow::{Context as _, ensure};
use proto::StreamId;
use reqwest::Method;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use supervisor::{
    admin::{self, Admin},
    api::Api,
    config::Config,
    tools,
};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
    time::timeout,
};
use trials::trial::Scratch;

const UP: &str = "up --json --control 1 --edge 1 --nodes 1 --media srs --port-base free --data";
/// All clients and cameras have the loopback address.
const SETTINGS: [(&str, &str); 3] =
    [("EDGE_RATE_LIMIT", "off"), ("EDGE_VIEWER_RATE_LIMIT", "off"), ("SOURCE_NETWORKS", "127.0.0.1/32")];
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// An edge measures the frame rate over a few seconds.
const FRAME_RATE_SHARE_MIN: f64 = 0.85;

pub(super) struct Keystone {
    processes: Processes,
    /// What `keystone up --json` has printed.
    addresses: Value,
    pub(super) api: Api,
    data: PathBuf,
    streams: Vec<StreamId>,
}

pub(super) struct Created {
    pub(super) id: StreamId,
    pub(super) key: String,
}

impl Keystone {
    /// Runs `measure` with a new installation. After an error, its logs are kept.
    pub(super) async fn with<T>(
        programs: Option<&Path>,
        settings: &[(&str, &str)],
        measure: impl AsyncFnOnce(&mut Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut config = Config::from_process()?;
        config.bin_dir = programs.map(Path::to_path_buf).or(config.bin_dir);
        let program = std::path::absolute(tools::ours(&config, "keystone")?)?;
        let dir = Scratch::new("streams");
        let data = dir.path().join("data");
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "TERM", "--"]).arg(&program).args(UP.split(' ')).arg(&data);
        command.envs(SETTINGS).envs(settings.iter().copied()).env("KEYSTONE_BIN_DIR", program.with_file_name(""));
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(fs::File::create(dir.path().join("keystone.log"))?);
        let mut child = command.spawn()?;
        let result = async { measure(&mut Self::attach(&mut child, data).await?).await }.await;
        if let Some(pid) = child.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process(pid, Signal::TERM)?;
        }
        child.wait().await?;
        result.with_context(|| format!("{} failed; logs are in {}", program.display(), dir.keep().display()))
    }

    async fn attach(child: &mut Child, data: PathBuf) -> anyhow::Result<Self> {
        let root = child.id().context("it has exited")?;
        let mut lines = BufReader::new(child.stdout.as_mut().context("it has no output")?).lines();
        let line = timeout(START_TIMEOUT, lines.next_line()).await??.context("it did not start")?;
        let admin: Admin = serde_json::from_slice(&fs::read(data.join(admin::FILE))?)?;
        let api = Api::new(&admin.api).sign_in(&admin.email, &admin.password).await?;
        let is_edge =
            |pid: &u32| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.contains("edge"));
        let edge = children(root).into_iter().find(is_edge).context("it has no edge")?;
        let processes = Processes { root, edge: Some(edge) };
        Ok(Self { processes, addresses: serde_json::from_str(&line)?, api, data, streams: Vec::new() })
    }

    /// Creates a public stream. It uses plain JSON, because another release has other fields.
    pub(super) async fn create_stream(&self, mut settings: Value) -> anyhow::Result<Created> {
        settings["title"] = "Benchmark".into();
        settings["visibility"] = "public".into();
        let created = paced(async || self.api.value(Method::POST, "/v1/streams", Some(&settings)).await).await?;
        let id = StreamId::parse(created["stream"]["id"].as_str().context("a new stream has no id")?)?;
        let key = created["stream_key"].as_str().context("a new stream has no key")?;
        Ok(Created { id, key: key.to_owned() })
    }

    pub(super) fn address(&self, name: &str) -> anyhow::Result<&str> {
        self.addresses[name].as_str().with_context(|| format!("it has no address for {name}"))
    }

    pub(super) async fn is_live(&self, id: &StreamId) -> anyhow::Result<bool> {
        Ok(get(&self.api, &format!("/v1/streams/{id}")).await?["live"].is_object())
    }
}

impl Server for Keystone {
    fn processes(&self) -> Processes {
        self.processes
    }

    async fn create(&mut self, load: &Load) -> anyhow::Result<Vec<Urls>> {
        let mut urls = Vec::new();
        for _ in 0..load.count {
            let Created { id, key } = self.create_stream(json!({ "record": load.part == Part::Recorded })).await?;
            urls.push(Urls {
                rtmp: format!("{}/live/{key}", self.address("rtmp")?),
                srt: format!("{}?streamid={key}", self.address("srt")?),
                hls: format!("{}/live/{id}.m3u8?video=original", self.address("api")?.trim_end_matches("/api")),
            });
            self.streams.push(id);
        }
        Ok(urls)
    }

    async fn pull(&self, sources: &[String]) -> anyhow::Result<()> {
        for (id, url) in self.streams.iter().zip(sources) {
            source(&self.api, "PUT", id, Some(&json!({ "url": url }))).await?;
        }
        Ok(())
    }

    async fn until_live(&self, _: &Load) -> anyhow::Result<()> {
        for id in &self.streams {
            until("every stream is live", async || self.is_live(id).await).await?;
        }
        Ok(())
    }

    async fn verify(&self, load: &Load, live_for: Duration) -> anyhow::Result<()> {
        if load.part == Part::Recorded {
            let stored = stored_bytes(&self.data.join("recordings"));
            let due = load.bytes_due(live_for) * load.count as f64;
            ensure!(stored >= due, "the recordings have {stored} of {due:.0} bytes");
        }
        for id in &self.streams {
            ensure!(self.is_live(id).await?, "{id} is no longer live");
            verify_frame_rate(&self.api, id, load.frame_rate).await?;
            if load.part == Part::Recorded {
                let list = get(&self.api, &format!("/v1/streams/{id}/recordings")).await?;
                let newest = &list["items"][0];
                let is_growing = newest["state"] == "recording" && newest["bytes"].as_u64() > Some(0);
                ensure!(is_growing && newest["problem"].is_null(), "{id} is not recorded: {list}");
            }
        }
        Ok(())
    }
}

pub(super) async fn verify_frame_rate(api: &Api, id: &StreamId, frame_rate: f64) -> anyhow::Result<()> {
    let health = get(api, &format!("/v1/streams/{id}/health")).await?;
    let is_full = health["video"]["frame_rate"].as_f64() >= Some(frame_rate * FRAME_RATE_SHARE_MIN);
    ensure!(is_full, "{id} does not arrive at {frame_rate} frames a second: {health}");
    Ok(())
}

pub(super) async fn get(api: &Api, path: &str) -> anyhow::Result<Value> {
    paced(async || api.value(Method::GET, path, None).await).await
}
