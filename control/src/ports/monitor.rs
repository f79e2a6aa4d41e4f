//! The ports for the node monitor: enrolments, the other control-apis, and the membership in Redis.

use super::Ports;
use crate::store::cache::event;
use cluster::{
    claims::ports::RedisUnavailable,
    monitor::ports::{ControlUnavailable, MonitorPorts, Observation},
};
use kit::{
    clock,
    kv::{Cmd, KvError},
};
use proto::{
    ControlId, EdgeId, NodeId, ServiceId,
    event::Event,
    internal::bearer,
    keys,
    node::{LookRequest, Member, Membership, NodeReport, NodeState, ProbeOutcome},
};
use std::time::{Duration, Instant};

/// The timeout for another control-api: a 1 s probe plus network latency.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Replaces the document if it has the expected version (0 if it is absent). Returns 1 on success, and otherwise 0.
const REPLACE: &str = "
local was = redis.call('GET', KEYS[1])
local version = 0
if was then
  local ok, it = pcall(cjson.decode, was)
  if ok and type(it) == 'table' and tonumber(it.version) then version = tonumber(it.version) end
end
if version ~= tonumber(ARGV[1]) then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
return 1";

impl MonitorPorts for Ports {
    fn enrolled(&self) -> Vec<NodeId> {
        self.nodes.enrolments().keys().cloned().collect()
    }

    fn member(&self, node: &NodeId, state: NodeState, service: Option<&ServiceId>) -> Option<Member> {
        let enrolment = self.nodes.enrolment(node)?;
        Some(Member {
            id: node.clone(),
            service: service.cloned(),
            state,
            draining: enrolment.cordoned_at.is_some(),
            evicts: enrolment.drain_deadline.is_some(),
            weight: enrolment.weight,
            zone: enrolment.zone.clone(),
            region: enrolment.region.clone(),
            at: self.nodes.addresses(node).unwrap_or_default(),
            public: enrolment.public.clone(),
            limits: enrolment.limits,
        })
    }

    fn is_checked(&self, node: &NodeId, service: &ServiceId) -> bool {
        self.nodes.is_checked(node, service)
    }

    async fn probe(&self, node: &NodeId) -> Option<Result<ServiceId, ProbeOutcome>> {
        let api = self.nodes.api(node)?;
        let began = Instant::now();
        let answer = self.srs.probe(&api, node).await;
        let outcome = answer.as_ref().map_or_else(|outcome| *outcome, |_| ProbeOutcome::Answered);
        self.metrics.nodes.probes.with_label_values(&[outcome.as_str()]).observe(began.elapsed().as_secs_f64());
        Some(answer)
    }

    async fn request_probe(
        &self,
        control: &ControlId,
        url: &str,
        node: &NodeId,
        service: ServiceId,
    ) -> Result<Option<NodeReport>, ControlUnavailable> {
        let Some(by) = self.health.controls.caller() else { return Ok(None) };
        let url = format!("{url}/internal/v1/nodes/{node}:look");
        let Some(response) = self.post(control, &by, &url, &LookRequest { service }).await? else { return Ok(None) };
        if !response.status().is_success() {
            tracing::debug!(%node, %control, status = %response.status(), "another control-api did not probe a node");
            return Ok(None);
        }
        Ok(response.json().await.ok())
    }

    async fn forward_report(
        &self,
        control: &ControlId,
        url: &str,
        node: &NodeId,
        by: &EdgeId,
        report: NodeReport,
    ) -> Result<(), ControlUnavailable> {
        let url = format!("{url}/internal/v1/nodes/{node}:report?forwarded=true");
        self.post(control, by, &url, &report).await.map(|_| ())
    }

    async fn membership(&self) -> Result<Membership, RedisUnavailable> {
        self.kv.json(keys::MEMBERS).await.map(Option::unwrap_or_default).map_err(|_| RedisUnavailable)
    }

    async fn replace_membership(&self, expected: u64, next: &Membership) -> Result<bool, RedisUnavailable> {
        let replaced = async {
            let json = serde_json::to_vec(next).map_err(|_| KvError::Shape)?;
            self.kv.one(Cmd::eval(REPLACE, keys::MEMBERS).num(expected).arg(json)).await?.int()
        };
        match replaced.await {
            Ok(1) => {
                // Best effort, because every process also polls the document each second.
                let changed = event(&Event::MembersChanged { version: next.version });
                self.cache.write("members", vec![changed]).await;
                Ok(true)
            }
            Ok(_) => Ok(false),
            Err(error) => {
                if error != KvError::Unavailable {
                    tracing::error!(%error, "the membership cannot be written");
                }
                self.cache.skipped("members");
                Err(RedisUnavailable)
            }
        }
    }

    async fn publish_node_event(&self, about: Event) {
        self.cache.write("node", vec![event(&about)]).await;
    }

    fn observe(&self, what: Observation) {
        match what {
            Observation::Changed(to, cause, silent_ms) => {
                self.metrics.nodes.verdicts.with_label_values(&[to.as_str(), cause.as_str()]).inc();
                if let Some(ms) = silent_ms
                    && to == NodeState::Down
                {
                    self.metrics.nodes.detect.observe(Duration::from_millis(ms).as_secs_f64());
                }
            }
            Observation::Reported(by, outcome) => {
                self.metrics.nodes.witnesses.with_label_values(&[by, outcome.as_str()]).inc();
            }
        }
    }
}

impl Ports {
    /// Posts to another control-api; `None` while the cluster's secrets are not known.
    pub(crate) async fn post(
        &self,
        control: &ControlId,
        by: &EdgeId,
        url: &str,
        body: &impl serde::Serialize,
    ) -> Result<Option<reqwest::Response>, ControlUnavailable> {
        let Ok(secrets) = self.secrets.get() else { return Ok(None) };
        let bearer = bearer(&secrets.keyring.current, by, clock::unix());
        let request = self.srs.http().post(url).bearer_auth(bearer).timeout(RESPONSE_TIMEOUT).json(body);
        request.send().await.map(Some).map_err(|error| {
            tracing::debug!(%control, error = %kit::telemetry::chain(&error), "another control-api is not responding");
            ControlUnavailable
        })
    }
}
