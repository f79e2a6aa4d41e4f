//! Deprecated metric names, exported as copies of their successors so that older dashboards and alerts keep working.

use prometheus::proto::{Gauge, Metric, MetricFamily};

/// How the labels of a deprecated metric differ from those of its successor.
#[derive(Clone, Copy)]
enum Labels {
    Same,
    /// The only label has this name.
    Renamed(&'static str),
    /// It has none: the gauge's series are added up.
    Summed,
}

/// The deprecated name and its successor.
const ALIASES: [(&str, &str, Labels); 10] = [
    ("keystone_control_strangers_total", "keystone_control_unauthenticated_hooks_total", Labels::Renamed("what")),
    ("keystone_edge_control_away_total", "keystone_edge_control_unavailable_total", Labels::Same),
    ("keystone_edge_news_lost_total", "keystone_edge_events_missed_total", Labels::Same),
    ("keystone_edge_rtc_connections", "keystone_edge_webrtc_tcp_connections", Labels::Same),
    ("keystone_edge_rtc_dropped_total", "keystone_edge_webrtc_dropped_total", Labels::Same),
    ("keystone_edge_rtc_lost_total", "keystone_edge_webrtc_send_errors_total", Labels::Same),
    ("keystone_edge_rtc_moved_total", "keystone_edge_webrtc_path_changes_total", Labels::Same),
    ("keystone_edge_rtc_sessions", "keystone_edge_webrtc_connections", Labels::Summed),
    ("keystone_edge_rtc_taken_over_total", "keystone_edge_webrtc_adopted_total", Labels::Same),
    ("keystone_edge_unheard_total", "keystone_edge_abandoned_sessions_total", Labels::Same),
];

/// Adds the alias of each family that has one.
pub(super) fn with_aliases(mut families: Vec<MetricFamily>) -> Vec<MetricFamily> {
    for (deprecated, successor, labels) in ALIASES {
        let Some(mut alias) = families.iter().find(|family| family.name() == successor).cloned() else { continue };
        alias.set_name(deprecated.to_owned());
        alias.set_help(format!("Deprecated: use {successor}."));
        match labels {
            Labels::Same => {}
            Labels::Renamed(name) => {
                let labels = alias.mut_metric().iter_mut().flat_map(Metric::mut_label);
                labels.for_each(|label| label.set_name(name.to_owned()));
            }
            Labels::Summed => {
                let mut sum = Gauge::default();
                sum.set_value(alias.get_metric().iter().map(|series| series.get_gauge().get_value()).sum());
                alias.set_metric(vec![Metric::from_gauge(sum)]);
            }
        }
        families.push(alias);
    }
    families
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::{IntCounter, IntCounterVec, IntGaugeVec, MetricRegistry};

    #[test]
    fn aliases_have_the_values_of_their_successors_and_their_old_labels() {
        let registry = MetricRegistry::new();
        registry.add::<IntCounter>("keystone_edge_events_missed_total", &[], "Help.", &[]).inc_by(7);
        let hooks: IntCounterVec =
            registry.add("keystone_control_unauthenticated_hooks_total", &["reason"], "Help.", &[]);
        hooks.with_label_values(&["secret"]).inc();
        let connections: IntGaugeVec = registry.add("keystone_edge_webrtc_connections", &["role"], "Help.", &[]);
        connections.with_label_values(&["publish"]).set(2);
        connections.with_label_values(&["play"]).set(3);
        let text = registry.text();
        for expected in [
            "keystone_edge_events_missed_total 7",
            "keystone_edge_news_lost_total 7",
            "keystone_control_strangers_total{what=\"secret\"} 1",
            "keystone_edge_rtc_sessions 5",
        ] {
            assert!(text.lines().any(|line| line == expected), "{expected} is not in {text}");
        }
    }

    #[test]
    fn every_successor_is_a_documented_metric() {
        let page = include_str!("../../../docs/metrics.md");
        for (_, successor, _) in ALIASES {
            assert!(page.contains(&format!("\n| `{successor}` |")), "{successor}");
        }
    }
}
