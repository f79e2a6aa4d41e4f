//! One media node of a local cluster: real SRS from the template `deploy/srs.conf.local`, or the built-in one, on the same ports
//! and with the same hooks.

use crate::{
    child::Spec,
    data::{DataDir, DataError, at, write_private},
    ports::Ports,
    ready::Ready,
    template::{TemplateError, fill},
    tools::MediaChoice,
};
use std::{net::Ipv4Addr, time::Duration};

/// A node's one thread competes with every thread of the other services. When it is kept waiting, its API stops responding, and SRS can crash
/// because a session's timer and its deletion fall into the same turn.
const NICENESS: i32 = -10;
const UDP_ADDRESS_SINCE: [u32; 3] = [7, 0, 67];
const TEMPLATE: &str = include_str!("../../deploy/srs.conf.local");

#[derive(Clone)]
pub struct Node {
    /// Counted from 0.
    pub index: u16,
    pub ports: Ports,
    /// Its secret, a path segment of its hooks.
    pub secret: String,
    /// The loopback port that receives its hooks and heartbeats.
    pub hooks: u16,
}

proto::debug_fields!(Node { index });

/// The id of node `index`.
pub fn id(index: u16) -> String {
    format!("node-{index}")
}

/// Whether this version of SRS accepts an address for its UDP ports. Earlier ones would read `127.0.0.1:PORT` as port 127.
fn binds_udp_address(version: &str) -> bool {
    let numbers: Vec<u32> = version.split('.').filter_map(|part| part.parse().ok()).collect();
    numbers.as_slice() >= UDP_ADDRESS_SINCE.as_slice()
}

impl Node {
    /// `node-0` and so on.
    pub fn id(&self) -> String {
        id(self.index)
    }

    /// Its hook URL. It has an IP address, because DNS lookups block SRS's only thread.
    pub fn hook_url(&self) -> String {
        format!("http://127.0.0.1:{}/v1/hooks/srs/{}/{}", self.hooks, self.id(), self.secret)
    }

    /// Where it sends its heartbeats.
    pub fn heartbeat_url(&self) -> String {
        format!("http://127.0.0.1:{}/v1/hooks/heartbeat/{}/{}", self.hooks, self.id(), self.secret)
    }

    pub fn api_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports.node_api(self.index))
    }

    /// Its entry in `SRS_UPSTREAM`.
    pub fn upstream(&self) -> String {
        let p = self.ports;
        let k = self.index;
        format!(
            "{}?id={}&rtmp={}&http={}&rtc={}",
            self.api_url(),
            self.id(),
            p.node_rtmp(k),
            p.node_http(k),
            p.node_rtc(k),
        )
    }

    /// Makes its folder and, for SRS, its configuration.
    pub fn prepare(&self, data: &DataDir, media: &MediaChoice) -> Result<(), DataError> {
        let dir = data.join(&self.id());
        std::fs::create_dir_all(dir.join("html")).map_err(at(&dir))?;
        if let MediaChoice::Srs { version, .. } = media {
            write_private(&dir.join("srs.conf"), self.srs_conf(version)?.as_bytes())?;
        }
        Ok(())
    }

    /// SRS's whole configuration.
    fn srs_conf(&self, version: &str) -> Result<String, TemplateError> {
        let p = self.ports;
        let k = self.index;
        fill(
            TEMPLATE,
            &[
                ("NODE", self.id()),
                ("RTMP_PORT", p.node_rtmp(k).to_string()),
                ("API_PORT", p.node_api(k).to_string()),
                ("HTTP_PORT", p.node_http(k).to_string()),
                ("UDP_HOST", if binds_udp_address(version) { "127.0.0.1:" } else { "" }.to_owned()),
                ("RTC_PORT", p.node_rtc(k).to_string()),
                ("METRICS_PORT", p.node_metrics(k).to_string()),
                // Only edges connect to it, and they put their own address into SDP answers.
                ("CANDIDATE", Ipv4Addr::LOCALHOST.to_string()),
                ("HOOK_URL", self.hook_url()),
                ("HEARTBEAT_URL", self.heartbeat_url()),
            ],
        )
    }

    /// The node's process specification, derived from `base`.
    pub fn spec(&self, media: &MediaChoice, mut base: Spec) -> Spec {
        let p = self.ports;
        let k = self.index;
        let (program, args, vars) = match media {
            MediaChoice::Srs { program, .. } => (
                program,
                "-c srs.conf".to_owned(),
                // Without this, an SRS built with the address sanitizer fails at every exit.
                vec![("ASAN_OPTIONS", "detect_leaks=0".to_owned())],
            ),
            MediaChoice::Builtin { program, .. } => (
                program,
                format!(
                    "devnode --id {} --host 127.0.0.1 --rtmp {} --api {} --rtc {}",
                    self.id(),
                    p.node_rtmp(k),
                    p.node_api(k),
                    p.node_rtc(k)
                ),
                // The secret is in these URLs, so they are not arguments.
                vec![("DEVNODE_HOOK_URL", self.hook_url()), ("DEVNODE_HEARTBEAT_URL", self.heartbeat_url())],
            ),
        };
        base.env.extend(vars.into_iter().map(|(name, value)| (name.into(), value.into())));
        Spec {
            program: program.clone(),
            args: args.split(' ').map(Into::into).collect(),
            ready: Ready::Srs { url: format!("{}/api/v1/versions", self.api_url()) },
            secret: Some(self.secret.clone()),
            niceness: NICENESS,
            // SRS has nothing to save when it stops.
            stop_within: Duration::from_secs(5),
            ..base
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHIPPED: &str = "7.0.221";

    fn node(index: u16) -> Node {
        Node { index, ports: Ports::new(0).unwrap(), secret: "s3cret".into(), hooks: 8881 }
    }

    #[test]
    fn hooks_are_numeric_and_one_per_event() {
        let text = node(1).srs_conf(SHIPPED).unwrap();
        assert_eq!(text.matches("http://127.0.0.1:8881/v1/hooks/srs/node-1/s3cret;").count(), 6);
        assert!(text.contains("http://127.0.0.1:8881/v1/hooks/heartbeat/node-1/s3cret;"));
        assert!(
            text.contains("server_id               node-1;")
                && text.contains("listen                  127.0.0.1:19351;")
        );
        assert!(!text.contains("{$"));
    }

    #[test]
    fn udp_ports_are_on_loopback_where_srs_accepts_an_address() {
        for (version, host) in [(SHIPPED, "127.0.0.1:"), ("10.0.1", "127.0.0.1:"), ("7.0.66", ""), ("5.0.213", "")] {
            let text = node(0).srs_conf(version).unwrap();
            assert!(text.contains(&format!("listen              {host}18000;")), "{version}: {text}");
        }
    }

    #[test]
    fn srs_in_a_container_does_not_reload_its_file() {
        for text in [include_str!("../../deploy/srs.conf.container"), include_str!("../../deploy/k8s/base/srs.conf")] {
            assert!(text.contains("\nauto_reload_for_docker  off;\n"));
        }
    }

    #[test]
    fn device_id_carries_address_and_ports() {
        let text = node(0).srs_conf(SHIPPED).unwrap();
        assert!(text.contains(" node-0@127.0.0.1,api=19850,http=18080,rtmp=19350,srt=off,rtc=18000;"), "{text}");
    }

    #[test]
    fn shipped_heartbeat_sections_are_valid_in_srs_5_0_213() {
        for text in
            [TEMPLATE, include_str!("../../deploy/srs.conf.container"), include_str!("../../deploy/k8s/base/srs.conf")]
        {
            let section =
                text.lines().skip_while(|line| *line != "heartbeat {").skip(1).take_while(|line| *line != "}");
            let names: Vec<_> =
                section.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "#").collect();
            // The complete list of `SrsConfig::check_normal_config` at tag v5.0-r3.
            assert_eq!(names, ["enabled", "interval", "url", "device_id", "summaries"]);
        }
    }

    #[test]
    fn an_upstream_lists_all_its_ports() {
        assert_eq!(node(0).upstream(), "http://127.0.0.1:19850?id=node-0&rtmp=19350&http=18080&rtc=18000");
    }

    #[test]
    fn no_secret_is_an_argument() {
        let spec = node(0).spec(&MediaChoice::Builtin { program: "/k".into(), why: String::new() }, Spec::default());
        assert!(spec.args.iter().all(|arg| !arg.to_string_lossy().contains("s3cret")));
    }
}
