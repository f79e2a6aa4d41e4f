//! Derives the cluster problems shown to operators from the entries that edges and control-apis renew in Redis.

use proto::{
    api::ClusterProblem,
    fleet::{ControlInfo, EdgeInfo, FLEET_ALIVE_MS},
    internal::{RefusalsReport, Store, StoreRefusal},
};
use std::collections::BTreeMap;

/// A process that stopped reporting without signing off is listed for this long, unless another one takes its address.
pub const LOST_LISTED_MS: u64 = 600_000;
const CLOCK_WRONG: &str = "clock_wrong";

/// The limit on reported refusals. Each service has at most one per store.
const REFUSALS_MAX: usize = 1_024;

/// What stores refuse the services, as those report it. A report counts for as long as an entry in Redis does.
#[derive(Debug, Default)]
pub struct ReportedRefusals(BTreeMap<(String, Store), (StoreRefusal, u64)>);

impl ReportedRefusals {
    pub fn learn(&mut self, RefusalsReport { service, refusals }: RefusalsReport, now_ms: u64) {
        self.0.retain(|_, (_, at_ms)| now_ms.saturating_sub(*at_ms) < FLEET_ALIVE_MS);
        for refusal in refusals.into_iter().take(REFUSALS_MAX.saturating_sub(self.0.len())) {
            self.0.insert((service.clone(), refusal.store), (refusal, now_ms));
        }
    }

    pub fn problems(&self, now_ms: u64) -> Vec<ClusterProblem> {
        let current = self.0.iter().filter(|(_, (_, at_ms))| now_ms.saturating_sub(*at_ms) < FLEET_ALIVE_MS);
        current.map(|((service, _), (refusal, _))| store_refused(service, refusal)).collect()
    }
}

fn store_refused(service: &str, StoreRefusal { store, operation, cause }: &StoreRefusal) -> ClusterProblem {
    let name = store.name();
    let detail = format!("{name} refused {service} `{operation}` ({cause})");
    let remedy = match store {
        Store::Postgres => {
            "check the role's privileges, the migrations and the disk, and that DATABASE_URL leads to the primary"
        }
        Store::Redis => "check the user's ACL and `maxmemory`, and that REDIS_URL leads to the primary",
    };
    ClusterProblem::new(ClusterProblem::STORE_REFUSED, &format!("{name} and {service}"), detail).with_remedy(remedy)
}

pub const fn is_alive(edge: &EdgeInfo, now_ms: u64) -> bool {
    now_ms.saturating_sub(edge.seen_at_ms) < FLEET_ALIVE_MS
}

/// The problem of a control-api that corrects its clock.
pub fn wrong_control_clock(url: &str, correction_ms: i64) -> Option<ClusterProblem> {
    let detail = wrong_clock_detail(&format!("the control-api at {url}"), correction_ms);
    (correction_ms != 0).then(|| ClusterProblem::new(CLOCK_WRONG, url, detail))
}

/// The control-apis that have recently stopped reporting and were not replaced. Each is lost, unless it has signed off.
pub fn silent_controls(controls: &[ControlInfo], now_ms: u64) -> Vec<(&ControlInfo, ClusterProblem)> {
    let is_replaced =
        |old: &ControlInfo| controls.iter().any(|next| next.url == old.url && next.seen_at_ms > old.seen_at_ms);
    let silent = controls.iter().filter_map(|control| {
        let url = &control.url;
        let age_ms = now_ms.saturating_sub(control.seen_at_ms);
        let seconds = age_ms / 1_000;
        let detail =
            format!("the control-api at {url} has not reported for {seconds} s: it has failed, or cannot reach Redis");
        let is_listed = (FLEET_ALIVE_MS..LOST_LISTED_MS).contains(&age_ms) && !is_replaced(control);
        is_listed.then(|| (control, ClusterProblem::new("control_lost", url, detail)))
    });
    silent.collect()
}

/// One problem for each of the `targets` to which `service` has measured high packet loss.
pub fn packet_loss(service: &str, targets: &[String]) -> impl Iterator<Item = ClusterProblem> {
    let links = targets.iter().map(move |target| format!("{service} and {target}"));
    links.map(|link| ClusterProblem::new("packet_loss", &link, format!("many packets are lost between {link}")))
}

fn wrong_clock_detail(service: &str, correction_ms: i64) -> String {
    let direction = if correction_ms < 0 { "ahead" } else { "behind" };
    format!("the clock of {service} is {} s {direction}", correction_ms.unsigned_abs().saturating_add(500) / 1_000)
}

/// The problems that edges report, and the edges that were lost. `edges` includes entries that are no longer renewed.
pub fn problems(edges: &[EdgeInfo], now_ms: u64) -> Vec<ClusterProblem> {
    let mut found = Vec::new();
    let mut add = |code: &str, subject: &str, detail| found.push(ClusterProblem::new(code, subject, detail));
    for edge in edges {
        let url = &edge.url;
        let age_ms = now_ms.saturating_sub(edge.seen_at_ms);
        if is_alive(edge, now_ms) {
            for peer in edges.iter().filter(|peer| is_alive(peer, now_ms) && edge.unreachable_edges.contains(&peer.id))
            {
                add(
                    "edge_unreachable",
                    &format!("{url} to {}", peer.url),
                    format!("the edge at {url} cannot reach the edge at {}", peer.url),
                );
            }
            for node in &edge.unreachable_nodes {
                add(
                    "node_unreachable",
                    &format!("{url} to {node}"),
                    format!("the edge at {url} cannot reach node {node}"),
                );
            }
            if edge.load.link_full {
                add(
                    "link_full",
                    url,
                    format!("the network link of the edge at {url} is full, so it refuses new viewers"),
                );
            }
            if edge.control_unreachable {
                add("control_unreachable", url, format!("the edge at {url} cannot reach any control-api"));
            }
            packet_loss(&format!("the edge at {url}"), &edge.lossy_links)
                .for_each(|lost| add(&lost.code, &lost.subject, lost.detail));
            if let Some(correction_ms) = edge.clock_correction_ms {
                add(CLOCK_WRONG, url, wrong_clock_detail(&format!("the edge at {url}"), correction_ms));
            }
        } else if age_ms < LOST_LISTED_MS
            && !edges.iter().any(|next| next.url == *url && next.seen_at_ms > edge.seen_at_ms)
        {
            let seconds = age_ms / 1_000;
            add(
                "edge_lost",
                url,
                format!("the edge at {url} has not reported for {seconds} s: it has failed, or cannot reach Redis"),
            );
        }
    }
    found.sort_by(|a, b| a.detail.cmp(&b.detail));
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const NOW_MS: u64 = 1_000_000;

    fn edge(id: &str, url: &str, age_ms: u64) -> EdgeInfo {
        let entry =
            json!({ "id": id, "listen": "", "url": url, "version": "", "sessions": 0, "seen_at_ms": NOW_MS - age_ms });
        serde_json::from_value(entry).unwrap()
    }

    fn codes(edges: &[EdgeInfo]) -> Vec<String> {
        problems(edges, NOW_MS).into_iter().map(|problem| problem.code).collect()
    }

    #[test]
    fn a_lost_edge_is_listed_until_it_is_replaced_or_long_gone() {
        assert_eq!(codes(&[edge("e1", "a", 10_000), edge("e2", "b", 0)]), ["edge_lost"]);
        assert!(codes(&[edge("e1", "a", 10_000), edge("e2", "a", 0)]).is_empty());
        assert!(codes(&[edge("e1", "a", 9_999), edge("e2", "b", 600_000)]).is_empty());
    }

    #[test]
    fn a_silent_control_api_is_listed_until_it_is_replaced_or_long_gone() {
        let control = |(url, age_ms): (&str, u64)| -> ControlInfo {
            serde_json::from_value(json!({ "id": "c-1", "url": url, "version": "", "seen_at_ms": NOW_MS - age_ms }))
                .unwrap()
        };
        let controls = [("a", 10_000), ("b", 10_000), ("b", 0), ("c", 9_999), ("d", 600_000)].map(control);
        let urls: Vec<_> = silent_controls(&controls, NOW_MS).into_iter().map(|(control, _)| &control.url).collect();
        assert_eq!(urls, ["a"]);
    }

    #[test]
    fn wrong_clocks_and_a_lost_control_api_are_named() {
        let entry = EdgeInfo { control_unreachable: true, clock_correction_ms: Some(179_990), ..edge("e1", "a", 0) };
        let found = problems(&[entry], NOW_MS)
            .into_iter()
            .chain([0, -6_000].map(|ms| wrong_control_clock("c", ms)).into_iter().flatten());
        assert_eq!(
            found.map(|problem| problem.detail).collect::<Vec<_>>(),
            [
                "the clock of the edge at a is 180 s behind",
                "the edge at a cannot reach any control-api",
                "the clock of the control-api at c is 6 s ahead"
            ]
        );
    }

    #[test]
    fn a_refusal_is_listed_while_its_service_reports_it() {
        let refusal = StoreRefusal { store: Store::Redis, operation: "SET ks:a".into(), cause: "OOM".into() };
        let mut reported = ReportedRefusals::default();
        for at_ms in [0, 3_000] {
            reported.learn(RefusalsReport { service: "the edge at a".into(), refusals: vec![refusal.clone()] }, at_ms);
        }
        let details: Vec<_> = reported.problems(12_999).into_iter().map(|problem| problem.detail).collect();
        assert_eq!(details, ["Redis refused the edge at a `SET ks:a` (OOM)"]);
        assert_eq!(reported.problems(13_000), []);
    }

    #[test]
    fn a_full_link_is_a_problem() {
        let mut full = edge("e1", "a", 0);
        full.load.link_full = true;
        assert_eq!(codes(&[full, edge("e2", "b", 0)]), ["link_full"]);
    }

    #[test]
    fn a_lossy_link_names_both_ends() {
        let found = problems(&[EdgeInfo { lossy_links: vec!["node n".to_owned()], ..edge("e1", "a", 0) }], NOW_MS);
        let detail = "many packets are lost between the edge at a and node n".to_owned();
        assert_eq!(found, [ClusterProblem::new("packet_loss", "the edge at a and node n", detail)]);
    }

    #[test]
    fn broken_links_name_both_ends() {
        let mut first = edge("e1", "a", 0);
        let second = edge("e2", "b", 0);
        first.unreachable_edges = vec![second.id.clone(), edge("gone", "c", 0).id];
        first.unreachable_nodes = vec![proto::NodeId::parse("srs-0").unwrap()];
        let details: Vec<_> = problems(&[first, second], NOW_MS).into_iter().map(|problem| problem.detail).collect();
        assert_eq!(details, ["the edge at a cannot reach node srs-0", "the edge at a cannot reach the edge at b"]);
    }
}
