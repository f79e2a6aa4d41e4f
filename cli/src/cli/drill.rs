//! `keystone drill`.

use super::ApiArgs;
use clap::Args;
use std::{net::SocketAddr, time::Duration};
use supervisor::args::seconds;
use url::Url;

#[derive(Debug, Args)]
pub struct Drill {
    #[command(flatten)]
    pub api: ApiArgs,
    /// Repeat until Ctrl-C, and serve the results to Prometheus.
    #[arg(long)]
    pub watch: bool,
    /// Pause between rounds of `--watch`.
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = seconds, requires = "watch")]
    pub interval: Duration,
    /// Address of `/metrics` with `--watch`.
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:9464", requires = "watch")]
    pub listen: SocketAddr,
    /// Fail if a viewer gets no frame for longer than this.
    #[arg(long, value_name = "MS", default_value_t = 1_500)]
    pub max_gap_ms: u64,
    /// Another edge's RTMP address, such as `rtmp://edge2.example:1935`, if the public one always leads to the same edge.
    #[arg(long, value_name = "URL", value_parser = rtmp_origin)]
    pub backup_rtmp: Option<Url>,
    /// Pass even if the public URL does not lead to every edge, as with regions or a sticky load balancer.
    #[arg(long)]
    pub allow_unreached: bool,
}

fn rtmp_origin(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "rtmp" | "rtmps") && url.has_host());
    url.ok_or("expected rtmp://HOST[:PORT] or rtmps://HOST[:PORT]")
}
