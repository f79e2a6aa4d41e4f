//! What the edges hold, in total.

use crate::{metrics::Metrics, process::children, report::Report};
use anyhow::{Context as _, ensure};
use std::{collections::BTreeMap, net::Ipv4Addr};
use supervisor::{api::Api, cluster::Cluster};

const GAUGES: [(&str, &str); 11] = [
    ("sessions", "keystone_edge_sessions"),
    ("stream actors", "keystone_edge_streams"),
    ("WebRTC connections", "keystone_edge_webrtc_connections"),
    ("WebRTC pulls", "keystone_edge_webrtc_streams"),
    ("RTMP streams", "keystone_edge_rtmp_streams"),
    ("SRT callers", "keystone_edge_srt_callers"),
    ("recordings", "keystone_edge_recordings"),
    ("bytes in buffers", "keystone_edge_buffer_bytes"),
    ("bytes in the HLS cache", "keystone_edge_hls_cache_bytes"),
    ("tasks", "keystone_edge_tasks"),
    ("descriptors", "process_open_fds"),
];
/// Health checks and requests between services come and go at idle too, each with a connection and a task.
const IDLE_CONNECTIONS_MAX: f64 = 8.0;

pub(super) struct Resources(BTreeMap<&'static str, f64>);

impl Resources {
    /// `pids` are those of the edges, in order.
    pub(super) async fn read(cluster: &Cluster, api: &Api, pids: &[u32]) -> anyhow::Result<Self> {
        let mut totals = BTreeMap::new();
        for (edge, pid) in (0..).zip(pids) {
            let metrics = Metrics::scrape((Ipv4Addr::LOCALHOST, cluster.plan().ports.edge_http(edge)).into()).await?;
            for (name, metric) in GAUGES {
                // A gauge with labels is absent until it is first used.
                if let Some(sum) = metrics.sum(metric, "")? {
                    *totals.entry(name).or_default() += sum;
                }
            }
            *totals.entry("child processes").or_default() += children(*pid).len() as f64;
        }
        let admin = cluster.admin();
        let listed =
            api.sign_in(&admin.email, &admin.password).await?.value("GET".parse()?, "/v1/sessions", None).await?;
        totals
            .insert("sessions in control-api", listed["items"].as_array().context("no list of sessions")?.len() as f64);
        Ok(Self(totals))
    }

    fn get(&self, name: &str) -> f64 {
        self.0.get(name).copied().unwrap_or_default()
    }

    fn bound(&self, name: &str) -> f64 {
        self.get(name) + if matches!(name, "tasks" | "descriptors") { IDLE_CONNECTIONS_MAX } else { 0.0 }
    }

    pub(super) fn is_within(&self, idle: &Self) -> bool {
        self.0.iter().all(|(name, value)| *value <= idle.bound(name))
    }

    pub(super) fn report(&self, idle: &Self, report: &mut Report) -> anyhow::Result<()> {
        for (name, metric) in GAUGES {
            ensure!(self.0.contains_key(name), "no edge exports {metric}");
        }
        for (name, value) in &self.0 {
            report.add_wanted(format!("{name} afterwards ({} before)", idle.get(name)), *value, "", idle.bound(name));
        }
        Ok(())
    }
}
