//! Viewers in Chromium that record what they play.

pub(crate) mod latency;
pub(crate) mod recording;

use crate::cluster::{first_edge, root, until};
use anyhow::ensure;
use recording::Recording;
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use supervisor::cluster::Cluster;
use trials::{
    link::{Link, Relay},
    matrix::{Browser, PlayerSettings},
    trial::Scratch,
};

/// `tabs` are opened in advance, for [`trials::matrix::Screen`]s.
pub(crate) async fn with_browser<T>(
    tabs: u16,
    measure: impl AsyncFnOnce(&Browser) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let root = root()?;
    let dir = Scratch::new("browser");
    ensure!(
        root.join("tests/clients/node/node_modules").exists(),
        "the browser's driver is missing: run `tests/clients/setup node`"
    );
    let browser = match Browser::start(&root, &dir.path().join("browser.log"), tabs).await {
        Ok(browser) => browser,
        Err(error) => return Err(error.context(format!("logs are in {}", dir.keep().display()))),
    };
    let result = Box::pin(measure(&browser)).await;
    browser.stop().await?;
    result
}

pub(crate) fn now_ms() -> f64 {
    kit::clock::unix_ms() as f64
}

pub(crate) struct Viewer<'a> {
    browser: &'a Browser,
    id: Value,
    _relay: Option<Relay>,
}

impl<'a> Viewer<'a> {
    /// `inspect` reads frame numbers and beeps, which takes CPU.
    pub(crate) async fn whep(
        browser: &'a Browser,
        cluster: &Cluster,
        url: &str,
        link: Option<&Link>,
        inspect: bool,
    ) -> anyhow::Result<Self> {
        let edge = (Ipv4Addr::LOCALHOST, cluster.plan().ports.edge_rtc(0)).into();
        let relay = match link {
            Some(link) => Some(Relay::udp(edge, link.clone()).await?),
            None => None,
        };
        let id =
            browser.viewers(&json!(["whep", url, relay.as_ref().map(|relay| relay.address.port()), inspect])).await?;
        Self { browser, id, _relay: relay }.playing(url).await
    }

    pub(crate) async fn hls(
        browser: &'a Browser,
        cluster: &Cluster,
        playlist: &str,
        link: &Link,
        settings: PlayerSettings,
    ) -> anyhow::Result<Self> {
        let relay = Relay::tcp(first_edge(cluster), link.clone()).await?;
        let url = format!("http://{}{playlist}", relay.address);
        let id = browser.viewers(&json!(["hls", url, settings == PlayerSettings::WatchPage])).await?;
        Self { browser, id, _relay: Some(relay) }.playing(&url).await
    }

    async fn playing(self, url: &str) -> anyhow::Result<Self> {
        let is_playing = async || Ok(self.browser.viewers(&json!(["isPlaying", self.id])).await? == true);
        until(&format!("{url} plays"), is_playing).await?;
        Ok(self)
    }

    pub(crate) async fn close(self) -> anyhow::Result<Recording> {
        Recording::parse(self.browser.viewers(&json!(["close", self.id])).await?)
    }
}
