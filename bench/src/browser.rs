//! Viewers in one Chromium, controlled through `tests/clients/node/viewers.mjs`.

pub(crate) mod latency;
pub(crate) mod recording;
mod relay;

use crate::{
    cluster::{first_edge, root, until},
    line::{Line, Link},
};
use anyhow::{Context as _, ensure};
use local::cluster::Cluster;
use recording::Recording;
use relay::TcpRelay;
use serde_json::{Value, json};
use std::{net::Ipv4Addr, process::Stdio, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines},
    process::{ChildStdin, ChildStdout, Command},
    sync::Mutex,
    time::timeout,
};
use trials::matrix::PlayerSettings;

const CALL_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Browser(Mutex<(ChildStdin, Lines<BufReader<ChildStdout>>)>);

pub(crate) async fn with_browser<T>(measure: impl AsyncFnOnce(&Browser) -> anyhow::Result<T>) -> anyhow::Result<T> {
    let dir = root()?.join("tests/clients/node");
    ensure!(dir.join("node_modules").exists(), "the browser's driver is missing: run `tests/clients/setup node`");
    let mut driver = Command::new("node")
        .arg(dir.join("viewers.mjs"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .context("starting Node")?;
    let (input, output) = driver.stdin.take().zip(driver.stdout.take()).context("no pipes to Node")?;
    let browser = Browser(Mutex::new((input, BufReader::new(output).lines())));
    let result = Box::pin(measure(&browser)).await;
    // The driver exits when its input is closed.
    drop(browser);
    timeout(CALL_TIMEOUT, driver.wait()).await??;
    result
}

pub(crate) fn now_ms() -> f64 {
    kit::clock::unix_ms() as f64
}

impl Browser {
    async fn call(&self, request: Value) -> anyhow::Result<Value> {
        let (input, output) = &mut *self.0.lock().await;
        input.write_all(format!("{request}\n").as_bytes()).await?;
        let line = timeout(CALL_TIMEOUT, output.next_line()).await??;
        Ok(serde_json::from_str(&line.with_context(|| format!("Chromium failed at {request}"))?)?)
    }

    /// `inspect` reads frame numbers and beeps, which takes CPU.
    pub(crate) async fn whep(
        &self,
        cluster: &Cluster,
        url: &str,
        link: Option<&Arc<Link>>,
        inspect: bool,
    ) -> anyhow::Result<Viewer<'_>> {
        let edge = (Ipv4Addr::LOCALHOST, cluster.plan().ports.edge_rtc(0)).into();
        let line = match link {
            Some(link) => Some(Line::over(edge, Arc::clone(link)).await?),
            None => None,
        };
        let id = self.call(json!(["whep", url, line.as_ref().map(|line| line.at.port()), inspect])).await?;
        Viewer { browser: self, id, _line: line, _relay: None }.playing(url).await
    }

    pub(crate) async fn hls(
        &self,
        cluster: &Cluster,
        playlist: &str,
        link: &Arc<Link>,
        settings: PlayerSettings,
    ) -> anyhow::Result<Viewer<'_>> {
        let relay = TcpRelay::open(first_edge(cluster), Arc::clone(link)).await?;
        let url = format!("http://{}{playlist}", relay.address);
        let id = self.call(json!(["hls", url, settings == PlayerSettings::WatchPage])).await?;
        Viewer { browser: self, id, _line: None, _relay: Some(relay) }.playing(&url).await
    }
}

pub(crate) struct Viewer<'a> {
    browser: &'a Browser,
    id: Value,
    _line: Option<Line>,
    _relay: Option<TcpRelay>,
}

impl Viewer<'_> {
    async fn playing(self, url: &str) -> anyhow::Result<Self> {
        let is_playing = async || Ok(self.browser.call(json!(["isPlaying", self.id])).await? == true);
        until(&format!("{url} plays"), is_playing).await?;
        Ok(self)
    }

    pub(crate) async fn close(self) -> anyhow::Result<Recording> {
        Recording::parse(self.browser.call(json!(["close", self.id])).await?)
    }
}
