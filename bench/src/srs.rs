//! A real SRS without hooks: its API takes everybody.

use crate::{process::Process, wire::until_ok};
use anyhow::Context as _;
use kit::testing::free_port;
use std::path::Path;
use supervisor::{
    config::{Config, Media},
    tools::{self, MediaChoice},
};

pub(crate) const NODE: &str = "node-0";

/// Stopped when dropped.
#[derive(Debug)]
pub(crate) struct Srs {
    pub(crate) process: Process,
    /// Its entry for `SRS_UPSTREAM`.
    pub(crate) upstream: String,
    pub(crate) service: String,
    api: u16,
    rtmp: u16,
}

impl Srs {
    /// Starts one that keeps its files in `dir`.
    pub(crate) async fn start(dir: &Path) -> anyhow::Result<Self> {
        let MediaChoice::Srs { program, .. } = tools::media(&Config::from_process()?, Media::Srs)? else {
            anyhow::bail!("there is no srs on the PATH");
        };
        let rtmp = free_port();
        let api = free_port();
        let rtc = free_port();
        let conf = format!(
            "server_id {NODE};\nlisten 127.0.0.1:{rtmp};\nmax_connections 1000;\ndaemon off;\npid {at}/srs.pid;\nsrs_log_tank console;\n\
             srs_log_level error;\nff_log_dir /dev/null;\nquery_latest_version off;\nhttp_api {{ enabled on; listen 127.0.0.1:{api}; }}\n\
             rtc_server {{ enabled on; listen {rtc}; candidate 127.0.0.1; api_as_candidates off; }}\nstats {{ network 0; }}\n\
             vhost __defaultVhost__ {{ tcp_nodelay on; min_latency on; play {{ mw_latency 0; }}\n\
             rtc {{ enabled on; rtmp_to_rtc on; rtc_to_rtmp off; nack on; twcc on; }} }}\n",
            at = dir.display()
        );
        let path = dir.join("srs.conf");
        let log = dir.join("srs.log");
        std::fs::write(&path, conf)?;
        let process = Process::start(&program, &["-c", &path.display().to_string()], &[], &log)?;
        let versions = until_ok(([127, 0, 0, 1], api).into(), "/api/v1/versions", &log).await?;
        let versions: serde_json::Value = serde_json::from_slice(&versions)?;
        let service = versions["service"].as_str().context("SRS does not name its run")?.to_owned();
        let upstream = format!("http://127.0.0.1:{api}?id={NODE}&http={api}&rtc={rtc}&rtmp=127.0.0.1:{rtmp}");
        Ok(Self { process, upstream, service, api, rtmp })
    }

    pub(crate) fn rtmp_url(&self, stream: &str) -> String {
        format!("rtmp://127.0.0.1:{}/live/{stream}", self.rtmp)
    }

    /// Where a stream is published (`whip`) or played (`whep`).
    pub(crate) fn url(&self, what: &str, stream: &str) -> String {
        format!("http://127.0.0.1:{}/rtc/v1/{what}/?app=live&stream={stream}", self.api)
    }
}
