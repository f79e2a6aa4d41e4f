//! MediaMTX under a load.

use super::{
    Part,
    figures::Processes,
    load::{Load, Server, Urls, stored_bytes},
};
use crate::{
    cluster::{root, until},
    mediamtx::MediaMtx,
};
use anyhow::{Context as _, ensure};
use kit::testing::free_port;
use reqwest::Method;
use serde_json::Value;
use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};
use supervisor::api::Api;
use trials::trial::Scratch;

pub(super) struct Peer {
    server: MediaMtx,
    api: Api,
    recordings: Scratch,
}

impl Peer {
    pub(super) async fn start(part: Part) -> anyhow::Result<Self> {
        let api = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let recordings = Scratch::new("recordings");
        let server = MediaMtx::with_api(&root()?, api, (part == Part::Recorded).then(|| recordings.path())).await?;
        Ok(Self { server, api: Api::new(&format!("http://{api}")), recordings })
    }

    async fn live_paths(&self) -> anyhow::Result<Vec<Value>> {
        let list = self.api.value(Method::GET, "/v3/paths/list?itemsPerPage=1000", None).await?;
        let paths = list["items"].as_array().context("MediaMTX lists no paths")?;
        Ok(paths.iter().filter(|path| path["ready"] == true).cloned().collect())
    }
}

impl Server for Peer {
    fn processes(&self) -> Processes {
        Processes { root: self.server.process.id(), edge: None }
    }

    async fn create(&mut self, load: &Load) -> anyhow::Result<Vec<Urls>> {
        let urls = |index| Urls {
            rtmp: self.server.ingest_url(index),
            srt: self.server.srt_url(index),
            hls: format!("http://{}{}", self.server.hls, MediaMtx::playlist_path(index)),
        };
        Ok((0..load.count).map(urls).collect())
    }

    async fn pull(&self, sources: &[String]) -> anyhow::Result<()> {
        Ok(self.server.pull(sources)?)
    }

    async fn until_live(&self, load: &Load) -> anyhow::Result<()> {
        let live = until("every stream is live", async || Ok(self.live_paths().await?.len() == load.count)).await;
        live.with_context(|| std::fs::read_to_string(&self.server.log).unwrap_or_default())
    }

    async fn verify(&self, load: &Load, live_for: Duration) -> anyhow::Result<()> {
        let paths = self.live_paths().await?;
        ensure!(paths.len() == load.count, "only {} streams are live", paths.len());
        let due = load.bytes_due(live_for);
        for path in paths {
            let name = path["name"].as_str().context("a path has no name")?;
            ensure!(
                path["bytesReceived"].as_f64() >= Some(due),
                "{name} has received less than {due:.0} bytes: {path}"
            );
            if load.part == Part::Recorded {
                let stored = stored_bytes(&self.recordings.path().join(name));
                ensure!(stored >= due, "{name} has recorded {stored} of {due:.0} bytes");
            }
        }
        Ok(())
    }
}
