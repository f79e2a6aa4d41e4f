//! Node heartbeats, and the state that control-apis share through Redis: their own presence, the membership, and each node's latest
//! heartbeat and hook.

use crate::{config::Config, nodes::HeartbeatOutcome, ports::Ports};
use cluster::{
    Failure,
    monitor::{LastSeen, Monitor},
    nodes::{
        discovery,
        enrolment::Enrolment,
        health::Input,
        heartbeat::{VersionSupport, VersionVerdict, version},
        heartbeat_validation::{InvalidHeartbeat, Verdict, fits, reported_addresses},
    },
};
use kit::{
    clock,
    kv::{Cmd, KvError},
};
use proto::{
    NodeId, ServiceId,
    fleet::{ControlInfo, NodeInfo},
    keys,
    srs::heartbeat::Heartbeat,
};
use std::sync::Arc;

/// A control-api is removed after this many milliseconds without an update.
const PRESENCE_TTL_MS: u64 = 3_600_000;
/// A rejection reason may quote the heartbeat, so it is cut to this length.
const REASON_CHARS_MAX: usize = 400;

/// This control-api's presence in the cluster.
#[derive(Debug)]
pub struct Presence {
    pub(crate) ports: Ports,
    pub(crate) monitor: Arc<Monitor<Ports>>,
    /// Its URL for edges and other control-apis.
    pub(crate) url: String,
}

impl Presence {
    /// Announces this control-api in Redis, and passes what the others have written there to the monitor.
    pub async fn run_once(&self) -> Result<(), Failure> {
        let now_ms = clock::unix_ms();
        let info = ControlInfo {
            id: self.ports.id.clone(),
            url: self.url.clone(),
            version: kit::VERSION.to_owned(),
            seen_at_ms: now_ms,
        };
        let mut commands = vec![
            Cmd::hset(keys::CONTROLS, self.ports.id.as_str(), serde_json::to_vec(&info)?),
            Cmd::hgetall(keys::CONTROLS),
            Cmd::hgetall(keys::NODES),
            Cmd::hgetall(keys::NODE_SIGNS),
            Cmd::get(keys::MEMBERS),
        ];
        for LastSeen { node, service, at_ms } in self.ports.health.unshared(now_ms) {
            commands.push(Cmd::hset(keys::NODE_SIGNS, node.as_str(), format!("{service} {at_ms}")));
        }
        let mut replies = self.ports.kv.run(commands).await?.into_iter().skip(1);
        let mut next = || replies.next().ok_or("no answer");
        let controls = next()?.map()?;
        let nodes = next()?.map()?;
        let hooks = next()?.map()?;
        let membership = next()?.json()?;
        let controls: Vec<ControlInfo> =
            controls.values().filter_map(|value| serde_json::from_slice(value).ok()).collect();
        self.forget(&controls, now_ms).await?;
        let hooks: Vec<LastSeen> = hooks.iter().filter_map(|(node, value)| last_hook(node, value)).collect();
        self.monitor.learn(controls, membership.unwrap_or_default(), &hooks);
        self.learn_heartbeats(nodes.values().filter_map(|value| serde_json::from_slice(value).ok()).collect(), now_ms);
        Ok(())
    }

    async fn forget(&self, controls: &[ControlInfo], now_ms: u64) -> Result<(), Failure> {
        let old = controls.iter().filter(|control| now_ms.saturating_sub(control.seen_at_ms) > PRESENCE_TTL_MS);
        let commands: Vec<Cmd> = old.map(|control| Cmd::hdel(keys::CONTROLS, control.id.as_str())).collect();
        if !commands.is_empty() {
            self.ports.kv.run(commands).await?;
        }
        Ok(())
    }

    /// Merges heartbeats that other control-apis received.
    fn learn_heartbeats(&self, infos: Vec<NodeInfo>, now_ms: u64) {
        let newer = |info: &NodeInfo| match self.ports.nodes.info(&info.id) {
            // Clocks differ, so for a known node it only matters that the timestamp has advanced.
            Some(known) => (info.seen_at_ms > known.seen_at_ms).then_some(now_ms),
            None => Some(now_ms.min(info.seen_at_ms)),
        };
        let beats: Vec<LastSeen> = infos
            .iter()
            .filter_map(|info| {
                Some(LastSeen { node: info.id.clone(), service: info.service.clone(), at_ms: newer(info)? })
            })
            .collect();
        self.ports.nodes.merge(infos);
        for LastSeen { node, service, at_ms } in beats {
            if self.ports.nodes.info(&node).is_some_and(|info| info.service == service) {
                self.monitor.feed(&node, Input::RelayedHeartbeat(service), at_ms);
            }
        }
    }
}

fn last_hook(node: &str, value: &[u8]) -> Option<LastSeen> {
    let (service, at_ms) = std::str::from_utf8(value).ok()?.split_once(' ')?;
    Some(LastSeen {
        node: NodeId::parse(node).ok()?,
        service: ServiceId::parse(service).ok()?,
        at_ms: at_ms.parse().ok()?,
    })
}

fn printable_id(id: &str) -> String {
    id.chars().take(NodeId::LEN_MAX).flat_map(char::escape_debug).collect()
}

#[derive(Debug)]
pub struct Heartbeats {
    pub(crate) ports: Ports,
    pub(crate) monitor: Arc<Monitor<Ports>>,
    pub(crate) config: Arc<Config>,
}

impl Heartbeats {
    /// Checks a heartbeat of the authenticated `node`, and completes what its SRS version does not send.
    pub async fn validate(&self, node: &NodeId, mut beat: Heartbeat) -> Result<NodeInfo, InvalidHeartbeat> {
        let now_ms = clock::unix_ms();
        let unfit = |verdict, why: String| InvalidHeartbeat { verdict, why };
        if !beat.server.is_empty() && beat.server != node.as_str() {
            let why = format!("its `server_id` is {}, but it uses the secret of {node}", printable_id(&beat.server));
            return Err(unfit(Verdict::Name, why));
        }
        beat.server = node.to_string();
        let enrolment =
            self.ports.nodes.enrolment(node).ok_or_else(|| unfit(Verdict::Name, "it is not enrolled".to_owned()))?;
        if enrolment.at.is_none() {
            discovery::fill_endpoints(&mut beat)?;
        }
        // Before the instance lookup, which must not connect to an address outside NODES_CIDR.
        fits(&enrolment, &beat, |ip| self.config.nodes_cidr.contains(ip))?;
        if beat.service.is_empty() {
            beat.service =
                self.instance(&enrolment, &beat, now_ms).await.map_err(|why| unfit(Verdict::Instance, why))?;
        }
        beat.info(now_ms).map_err(|error| unfit(Verdict::Malformed, error.to_string()))
    }

    /// The instance id for a heartbeat without one: the known id while the uptime is continuous, else the one that the node's API reports.
    async fn instance(&self, node: &Enrolment, beat: &Heartbeat, now_ms: u64) -> Result<String, String> {
        if let Some(known) = self.ports.nodes.info(&node.id)
            && discovery::is_same_instance(&known, beat, now_ms)
        {
            return Ok(known.service.to_string());
        }
        let remedy = match node.at {
            Some(_) => "check the enrolled address",
            None => "set its heartbeat's `device_id` to NAME@IP,api=PORT, or enrol its addresses",
        };
        let at = node.at.clone().or_else(|| reported_addresses(beat));
        let api = at.ok_or_else(|| format!("its address is unknown; {remedy}"))?.api;
        match self.ports.srs.versions(&format!("http://{api}")).await.map(|versions| versions.head) {
            Ok(head) if head.code != 0 => Err(format!("its API at {api} returned error code {}", head.code)),
            Ok(head) if head.service.is_empty() => Err(format!("its API at {api} reports no instance id; upgrade SRS")),
            Ok(head) if head.server == node.id.as_str() => Ok(head.service),
            Ok(head) => Err(format!(
                "the SRS at {api} has `server_id` {}; correct that, or {remedy}",
                printable_id(&head.server)
            )),
            Err(_) => Err(format!("no response from its API at {api}; {remedy}")),
        }
    }

    /// Records why a heartbeat was rejected. Logs only when the reason changes.
    pub async fn reject(&self, node: &NodeId, why: &str) {
        let why: String = why.chars().filter(|c| !c.is_control()).take(REASON_CHARS_MAX).collect();
        if self.ports.nodes.set_rejection(node, Some(why.clone())) {
            tracing::warn!(%node, why, "rejecting heartbeats of a media node");
        }
        // Shared, because the node list may be requested from a control-api that receives no heartbeats.
        let entry = format!("{} {why}", clock::unix_ms());
        if let Err(error) = self.ports.kv.one(Cmd::hset(keys::NODE_REJECTIONS, node.as_str(), entry)).await
            && error != KvError::Unavailable
        {
            tracing::error!(%error, %node, "cannot write a heartbeat rejection to Redis");
        }
    }

    /// Applies a heartbeat. A restart is handled after the response, because SRS sends heartbeats from a timer that must not block.
    pub async fn accept(&self, info: NodeInfo) {
        let beat = self.ports.nodes.record_heartbeat(info.clone());
        if beat == HeartbeatOutcome::Stale {
            tracing::info!(node = %info.id, "ignored a stale heartbeat: the instance has ended or the node was removed");
            return;
        }
        // This copy includes the bandwidth, computed from the previous heartbeat.
        let info = self.ports.nodes.info(&info.id).unwrap_or(info);
        if let Err(error) = self.write(&info).await
            && error != KvError::Unavailable
        {
            tracing::error!(%error, node = %info.id, "a heartbeat cannot be written to Redis");
        }
        self.monitor.feed(&info.id, Input::Heartbeat(info.service.clone()), clock::unix_ms());
        if beat == HeartbeatOutcome::Same {
            return;
        }
        let VersionSupport { verdict, lines } = version(&info.version, self.config.allow_unknown_srs);
        if verdict != VersionVerdict::Fine {
            tracing::warn!(node = %info.id, version = %info.version.escape_debug(), known = ?lines, "this SRS version has known issues");
        }
    }

    async fn write(&self, info: &NodeInfo) -> Result<(), KvError> {
        let json = serde_json::to_vec(info).map_err(|_| KvError::Shape)?;
        let id = info.id.as_str();
        self.ports
            .kv
            .run(vec![Cmd::hset(keys::NODES, id, json), Cmd::hdel(keys::NODE_REJECTIONS, id)])
            .await
            .map(|_| ())
    }
}
