//! Implements the ports of reconciliation.

use super::Ports;
use cluster::{
    Failure,
    claims::{ports::RedisUnavailable, rules::Watch},
    connection::ConnectionId,
    recovery::ports::{Contents, NodeRun, ReconcilePorts},
};
use gossip::OnNode;
use proto::{ClientId, NodeId, ServiceId, SessionId, StreamId, fleet::Placement};
use std::collections::HashMap;

impl ReconcilePorts for Ports {
    fn sessions_on(&self, node: &NodeId) -> Vec<OnNode> {
        self.sim.w().controls[self.c].table.of_node(node)
    }

    fn confirm_session(&self, id: SessionId) {
        self.table(|table, now| table.confirm(now, id));
    }

    fn has_complete_table(&self) -> bool {
        self.sim.w().controls[self.c].table.ready()
    }

    fn runs(&self) -> Vec<NodeRun> {
        let w = self.sim.w();
        let run = |(node, _): (&NodeId, &u8)| {
            let run = w.controls[self.c].health.instance_of(node)?;
            // This is the uptime that its last heartbeat would report.
            let began = w.node_index(node).map_or(0, |n| w.nodes[n].began);
            Some(NodeRun { node: node.clone(), service: run, uptime_s: w.now.saturating_sub(began) / 1_000 })
        };
        w.weights.iter().filter_map(run).collect()
    }

    fn take_compare_all(&self) -> bool {
        std::mem::take(&mut self.sim.w().controls[self.c].compare_all)
    }

    async fn placements(&self, streams: &[&StreamId]) -> Result<Vec<Option<Placement>>, RedisUnavailable> {
        self.redis(|redis, _| streams.iter().map(|stream| redis.placements.get(*stream).cloned()).collect()).await
    }

    async fn all_placements(&self) -> Result<Vec<Placement>, RedisUnavailable> {
        self.redis(|redis, _| redis.placements.values().cloned().collect()).await
    }

    /// They do not expire in the simulation.
    async fn renew_placements(&self, _: &[&StreamId]) -> Result<(), RedisUnavailable> {
        Ok(())
    }

    async fn watches(&self, node: &NodeId, service: &ServiceId) -> Result<HashMap<ClientId, Watch>, RedisUnavailable> {
        self.redis(|redis, _| {
            let of_run = |client: &ConnectionId| client.node == *node && client.service == *service;
            let all = redis.watches.iter().filter(|(client, _)| of_run(client));
            all.map(|(client, watch)| (client.client.clone(), *watch)).collect()
        })
        .await
    }

    async fn replace_watches(
        &self,
        node: &NodeId,
        service: &ServiceId,
        watches: HashMap<ClientId, Watch>,
    ) -> Result<(), RedisUnavailable> {
        self.redis(|redis, _| {
            redis.watches.retain(|client, _| client.node != *node);
            for (client, watch) in watches {
                redis.watches.insert(ConnectionId { node: node.clone(), service: service.clone(), client }, watch);
            }
        })
        .await
    }

    async fn redis_contents(&self) -> Result<(Contents, u64), RedisUnavailable> {
        self.redis(|redis, _| (if redis.filled { Contents::Complete } else { Contents::Lost }, redis.events)).await
    }

    async fn mark_redis_lost(&self) -> Result<(), RedisUnavailable> {
        self.redis(|redis, _| redis.filled = false).await
    }

    async fn mark_redis_complete(&self, events: u64) -> Result<(), RedisUnavailable> {
        self.redis(|redis, _| {
            redis.events += events;
            redis.filled = true;
        })
        .await
    }

    /// Rights never change here.
    async fn refill_rights(&self, _: bool, _: u64) -> Result<usize, Failure> {
        Ok(0)
    }

    fn count_refill(&self) {
        self.sim.w().seen("redis filled again");
    }
}
