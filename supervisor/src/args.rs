//! Command line arguments that the programs share.

use crate::{
    config::{Config, Media},
    paths,
    plan::{Options, PortBase, Scope},
    ports::Shape,
};
use clap::Args;
use std::{
    net::{IpAddr, Ipv4Addr},
    path::{Path, PathBuf},
    time::Duration,
};

/// `keystone up`.
#[derive(Debug, Args)]
pub struct Up {
    /// The cluster.
    #[command(flatten)]
    pub cluster: ClusterArgs,
    /// Start only PostgreSQL, Redis and the media nodes, and write `.env` for `make run-control` and `make run-gateway`.
    #[arg(long)]
    pub deps_only: bool,
    /// Also start Prometheus with the alert rules and, if it is installed, Grafana with the dashboards.
    #[arg(long, conflicts_with = "deps_only")]
    pub observe: bool,
    /// File with settings (docs/config.md), one `NAME=value` per line; overrides the environment.
    #[arg(long, value_name = "FILE")]
    pub env_file: Option<PathBuf>,
    /// Serve on ports 80 and 443, and use the stores and addresses in the settings (docs/server.md). Requires SRS.
    #[arg(long, conflicts_with_all = ["deps_only", "observe", "host", "port_base"])]
    pub public: bool,
    /// Also serve HTTPS with a certificate from a local CA, so that a phone on the network of `--host` can use its camera (docs/browser.md).
    #[arg(long, conflicts_with_all = ["deps_only", "public"])]
    pub https: bool,
    /// Print the addresses as one line of JSON once the cluster is ready.
    #[arg(long, conflicts_with_all = ["deps_only", "public"])]
    pub json: bool,
    /// Wait this long before restarting a process that has exited, to watch the others take over.
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    pub restart_delay: Option<Duration>,
}

/// What every cluster takes.
#[derive(Debug, Clone, Args)]
pub struct ClusterArgs {
    /// Number of control-api processes.
    #[arg(long, value_name = "N", default_value_t = 2)]
    pub control: u16,
    /// Number of edge-gateway processes.
    #[arg(long, value_name = "M", default_value_t = 2)]
    pub edge: u16,
    /// Number of media nodes.
    #[arg(long, value_name = "K", default_value_t = 2)]
    pub nodes: u16,
    /// Offset added to every port, or `free` to pick unused ports.
    #[arg(long, value_name = "N", default_value = "0", value_parser = port_base)]
    pub port_base: PortBase,
    /// Address of this machine that clients connect to, used in URLs and WebRTC candidates.
    #[arg(long, value_name = "IP", default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST))]
    pub host: IpAddr,
    /// Media node type. Default: `KEYSTONE_MEDIA`, or `auto`.
    #[arg(long, value_name = "KIND")]
    pub media: Option<Media>,
    /// Data directory. Default: `.keystone` in a checkout or if it exists here, otherwise `~/.local/share/keystone`.
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

impl ClusterArgs {
    /// Converts the arguments to cluster options, with the repository at `root`.
    pub fn options(&self, root: &Path, config: &Config, scope: Scope) -> Options {
        let defaults = Options::in_repository(root);
        let web_root = std::env::current_exe().ok().and_then(|program| paths::web_root_of(&program));
        Options {
            shape: Shape { controls: self.control, edges: self.edge, nodes: self.nodes },
            ports: self.port_base,
            host: self.host,
            media: self.media,
            data: self.data.clone().unwrap_or_else(|| paths::default_data_dir(root, config)),
            scope,
            web_root: web_root.unwrap_or(defaults.web_root),
            embedded_web_ui: None,
            rate_limits: defaults.rate_limits,
            durable: defaults.durable,
            public: None,
            https: false,
            prints_link: false,
        }
    }
}

fn port_base(text: &str) -> Result<PortBase, String> {
    match text {
        "free" => Ok(PortBase::Free),
        number => number.parse().map(PortBase::Shift).map_err(|_| "expected a number or `free`".to_owned()),
    }
}

/// The longest drain or secret overlap that the API accepts.
const DURATION_SECONDS_MAX: u64 = 7 * 24 * 3_600;

/// A duration on a command line: `30s`, `2m`, `1h`, or a bare number of seconds.
pub fn seconds(text: &str) -> Result<Duration, String> {
    let with_unit = |(suffix, unit)| Some((text.strip_suffix(suffix)?, unit));
    let (digits, unit) = [('s', 1), ('m', 60), ('h', 3_600)].into_iter().find_map(with_unit).unwrap_or((text, 1));
    let count: u64 =
        digits.parse().map_err(|_| "expected a whole number and one unit, such as 30s, 90m or 2h".to_owned())?;
    match count.checked_mul(unit) {
        Some(seconds @ 1..=DURATION_SECONDS_MAX) => Ok(Duration::from_secs(seconds)),
        Some(_) | None => Err(format!("must be between 1s and {}h", DURATION_SECONDS_MAX / 3_600)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_a_unit_or_mean_seconds() {
        assert_eq!(seconds("30s"), Ok(Duration::from_secs(30)));
        assert_eq!(seconds("2m"), Ok(Duration::from_secs(120)));
        assert_eq!(seconds("7"), Ok(Duration::from_secs(7)));
        assert_eq!(seconds("168h"), Ok(Duration::from_secs(604_800)));
        for bad in ["", "0", "s", "-1s", "99999999999999999999m", "169h", "1h30m"] {
            assert!(seconds(bad).is_err(), "{bad}");
        }
    }
}
