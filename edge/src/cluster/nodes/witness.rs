//! Decides when to probe a failing node, and when to report it to control-api.

use proto::{
    NodeId, ServiceId,
    node::{NodeReport, ProbeOutcome},
};
use std::{collections::BTreeMap, time::Duration};

/// Time since the edge started. Not an `Instant`, so that tests can construct it.
pub type Mono = Duration;

/// The interval between probes of a node, and between reports about it.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of watched nodes: the capacity of a ring.
pub const NODES_MAX: usize = placement::MEMBERS_MAX;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The outcome of a request to a node whose expected instance was `service`.
    Observation { node: NodeId, service: ServiceId, outcome: ProbeOutcome },
    /// Probe the node, because a witness or a failed request suggests that it is down. With `tell`, success is reported
    /// too.
    Look { node: NodeId, service: ServiceId, tell: bool },
    /// The answer to [`Output::Probe`].
    Probed { node: NodeId, outcome: ProbeOutcome },
    /// The probe has timed out, but the node still sends media.
    Busy(NodeId),
    /// The cluster has declared the node down or restarted, so probing can stop.
    Over(NodeId),
    /// The deadline of [`Witness::next_at`] passed.
    Timeout,
}

/// The I/O that the caller must perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Request the node's identity. The result must always be passed back as [`Input::Probed`] or [`Input::Busy`].
    Probe(NodeId),
    Report(NodeId, NodeReport),
}

#[derive(Debug)]
struct Watched {
    service: ServiceId,
    /// When to probe again; `None` while a probe is in flight.
    probe_at: Option<Mono>,
    reported_at: Option<Mono>,
    /// Whether to report a successful response.
    report_success: bool,
}

/// Decides when to probe and report nodes.
#[derive(Debug, Default)]
pub struct Witness {
    watched: BTreeMap<NodeId, Watched>,
}

impl Witness {
    /// Applies one input and returns the resulting actions.
    pub fn handle(&mut self, now: Mono, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        match input {
            Input::Observation {
                node,
                service,
                outcome: outcome @ (ProbeOutcome::Answered | ProbeOutcome::OtherRun),
            } => {
                self.settled(&node, Some(service), outcome, &mut out);
            }
            Input::Observation { node, service, outcome } => {
                if let Some(watched) = self.watch(&node, service, Some(now + PROBE_INTERVAL)) {
                    report_failure(now, &node, watched, outcome, &mut out);
                }
            }
            Input::Look { node, service, tell } => {
                let known = self.watched.contains_key(&node);
                if let Some(watched) = self.watch(&node, service, None) {
                    watched.report_success |= tell;
                    if !known {
                        out.push(Output::Probe(node));
                    }
                }
            }
            Input::Probed { node, outcome: outcome @ (ProbeOutcome::Answered | ProbeOutcome::OtherRun) } => {
                self.settled(&node, None, outcome, &mut out);
            }
            Input::Probed { node, outcome } => {
                if let Some(watched) = self.watched.get_mut(&node) {
                    watched.probe_at = Some(now + PROBE_INTERVAL);
                    report_failure(now, &node, watched, outcome, &mut out);
                }
            }
            // Each report keeps control-api from declaring the node down for a few seconds.
            Input::Busy(node) => {
                if let Some(watched) = self.watched.get(&node) {
                    let report = NodeReport { service: watched.service.clone(), met: ProbeOutcome::Answered };
                    out.extend([Output::Report(node.clone(), report), Output::Probe(node)]);
                }
            }
            Input::Over(node) => drop(self.watched.remove(&node)),
            Input::Timeout => {
                for (node, watched) in &mut self.watched {
                    if watched.probe_at.is_some_and(|at| now >= at) {
                        watched.probe_at = None;
                        out.push(Output::Probe(node.clone()));
                    }
                }
            }
        }
        out
    }

    /// When the next probe is due.
    pub fn next_at(&self) -> Option<Mono> {
        self.watched.values().filter_map(|watched| watched.probe_at).min()
    }

    fn watch(&mut self, node: &NodeId, service: ServiceId, probe_at: Option<Mono>) -> Option<&mut Watched> {
        if self.watched.len() >= NODES_MAX && !self.watched.contains_key(node) {
            return None;
        }
        let fresh = || Watched { service, probe_at, reported_at: None, report_success: false };
        Some(self.watched.entry(node.clone()).or_insert_with(fresh))
    }

    /// Handles a response from the expected instance or a new one.
    fn settled(&mut self, node: &NodeId, service: Option<ServiceId>, outcome: ProbeOutcome, out: &mut Vec<Output>) {
        let watched = self.watched.remove(node);
        let should_report =
            watched.as_ref().is_some_and(|watched| watched.report_success) || outcome == ProbeOutcome::OtherRun;
        if let Some(service) = watched.map(|watched| watched.service).or(service)
            && should_report
        {
            out.push(Output::Report(node.clone(), NodeReport { service, met: outcome }));
        }
    }
}

fn report_failure(now: Mono, node: &NodeId, watched: &mut Watched, outcome: ProbeOutcome, out: &mut Vec<Output>) {
    if watched.reported_at.is_none_or(|at| now >= at + PROBE_INTERVAL) {
        watched.reported_at = Some(now);
        watched.report_success = true;
        out.push(Output::Report(node.clone(), NodeReport { service: watched.service.clone(), met: outcome }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node() -> NodeId {
        NodeId::parse("n1").unwrap()
    }

    fn run() -> ServiceId {
        ServiceId::parse("run1").unwrap()
    }

    fn observation(outcome: ProbeOutcome) -> Input {
        Input::Observation { node: node(), service: run(), outcome }
    }

    fn probed(outcome: ProbeOutcome) -> Input {
        Input::Probed { node: node(), outcome }
    }

    fn report(outcome: ProbeOutcome) -> Output {
        Output::Report(node(), NodeReport { service: run(), met: outcome })
    }

    const fn at(ms: u64) -> Mono {
        Mono::from_millis(ms)
    }

    #[test]
    fn the_first_failure_is_reported_at_once_and_then_once_a_second_while_it_lasts() {
        let mut witness = Witness::default();
        assert_eq!(witness.handle(at(5), observation(ProbeOutcome::Refused)), [report(ProbeOutcome::Refused)]);
        assert_eq!(witness.handle(at(6), observation(ProbeOutcome::Refused)), [], "many viewers cause one report");
        assert_eq!(witness.next_at(), Some(at(1005)));
        assert_eq!(witness.handle(at(1005), Input::Timeout), [Output::Probe(node())]);
        assert_eq!((witness.handle(at(1006), Input::Timeout), witness.next_at()), (vec![], None), "one at a time");
        assert_eq!(witness.handle(at(1010), probed(ProbeOutcome::Silent)), [report(ProbeOutcome::Silent)]);
        assert_eq!(witness.handle(at(2010), Input::Timeout), [Output::Probe(node())]);
        assert_eq!(witness.handle(at(2011), probed(ProbeOutcome::Answered)), [report(ProbeOutcome::Answered)]);
        assert_eq!(witness.handle(at(2012), observation(ProbeOutcome::Answered)), [], "the recovery is reported once");
        assert_eq!(witness.next_at(), None);
    }

    #[test]
    fn a_suspect_node_is_probed_at_once_and_the_result_is_reported() {
        let mut witness = Witness::default();
        let look = |tell| Input::Look { node: node(), service: run(), tell };
        assert_eq!(witness.handle(at(0), look(true)), [Output::Probe(node())]);
        assert_eq!(witness.handle(at(1), look(true)), []);
        assert_eq!(witness.handle(at(2), probed(ProbeOutcome::Answered)), [report(ProbeOutcome::Answered)]);
        assert_eq!(witness.handle(at(3), look(true)), [Output::Probe(node())]);
        assert_eq!(witness.handle(at(4), probed(ProbeOutcome::Refused)), [report(ProbeOutcome::Refused)]);
        assert_eq!(witness.handle(at(5), Input::Over(node())), []);
        assert_eq!((witness.next_at(), witness.handle(at(6), probed(ProbeOutcome::Refused))), (None, vec![]));
        witness.handle(at(7), look(false));
        assert_eq!(witness.handle(at(8), probed(ProbeOutcome::Answered)), [], "nobody else suspected the node");
    }

    #[test]
    fn a_busy_node_is_reported_as_alive_until_it_falls_silent() {
        let mut witness = Witness::default();
        witness.handle(at(0), Input::Look { node: node(), service: run(), tell: false });
        for ms in [1_000, 2_000] {
            assert_eq!(
                witness.handle(at(ms), Input::Busy(node())),
                [report(ProbeOutcome::Answered), Output::Probe(node())]
            );
        }
        assert_eq!(witness.handle(at(3_000), probed(ProbeOutcome::Silent)), [report(ProbeOutcome::Silent)]);
        witness.handle(at(3_001), Input::Over(node()));
        assert_eq!(witness.handle(at(4_000), Input::Busy(node())), []);
    }

    #[test]
    fn a_restart_is_reported_under_the_previous_instance() {
        let mut witness = Witness::default();
        assert_eq!(witness.handle(at(0), observation(ProbeOutcome::OtherRun)), [report(ProbeOutcome::OtherRun)]);
        witness.handle(at(1), observation(ProbeOutcome::Refused));
        witness.handle(at(1001), Input::Timeout);
        assert_eq!(witness.handle(at(1002), probed(ProbeOutcome::OtherRun)), [report(ProbeOutcome::OtherRun)]);
        assert_eq!(witness.next_at(), None);
    }

    #[test]
    fn no_more_nodes_are_watched_than_a_ring_has() {
        let mut witness = Witness::default();
        for n in 0..=NODES_MAX {
            let input = Input::Observation {
                node: NodeId::parse(&format!("n{n}")).unwrap(),
                service: run(),
                outcome: ProbeOutcome::Silent,
            };
            assert_eq!(witness.handle(at(0), input).len(), usize::from(n < NODES_MAX));
        }
    }
}
