//! Requests to the API of a simulated media node.

use super::Ports;
use crate::{
    exec::Sim,
    net::{Fail, Proc},
    srs,
};
use cluster::{
    claims::ports::{NodeApi, NodeError},
    connection::ConnectionId,
};
use proto::{NodeId, ServiceId, session::Role, srs::api::Client};
use std::time::Duration;

const API_TIMEOUT_MS: u64 = 2_000;

impl Ports {
    /// Asks one instance of a node.
    async fn ask<T: Send + 'static>(
        &self,
        node: &NodeId,
        service: &ServiceId,
        work: impl FnOnce(&Sim, usize) -> T + Send + 'static,
    ) -> Result<T, NodeError> {
        let n = self.sim.w().node_index(node).ok_or(NodeError::Gone)?;
        let sim = self.sim.clone();
        let run = service.clone();
        let response = self.sim.call(Proc::C(self.c), Proc::N(n), API_TIMEOUT_MS, async move {
            let same = sim.w().nodes[n].service == run;
            same.then(|| work(&sim, n))
        });
        match response.await {
            Ok(response) => response.ok_or(NodeError::Restarted),
            Err(Fail::Refused) => Err(NodeError::Gone),
            Err(Fail::Silent) => Err(NodeError::Unavailable("it is cut off".into())),
        }
    }
}

fn listed(id: u32, client: &srs::Client, now: u64) -> Client {
    Client {
        id: format!("c{id}"),
        ip: String::new(),
        url: format!("/live/{}", client.stream),
        page_url: String::new(),
        kind: if client.role == Role::Publish { "srt-publish" } else { "srt-play" }.to_owned(),
        publish: client.role == Role::Publish,
        alive: Duration::from_millis(now.saturating_sub(client.since)).as_secs_f64(),
        recv_bytes: srs::bytes(client, now),
    }
}

impl NodeApi for Ports {
    async fn clients(&self, node: &NodeId, service: &ServiceId) -> Result<Vec<Client>, NodeError> {
        let list = |sim: &Sim, n: usize| {
            let w = sim.w();
            w.nodes[n].clients.iter().map(|(id, client)| listed(*id, client, w.now)).collect()
        };
        self.ask(node, service, list).await
    }

    async fn client(&self, client: &ConnectionId) -> Result<Option<Client>, NodeError> {
        let id = srs::client_number(&client.client).ok_or(NodeError::Gone)?;
        let find = move |sim: &Sim, n: usize| {
            let w = sim.w();
            w.nodes[n].clients.get(&id).map(|client| listed(id, client, w.now))
        };
        self.ask(&client.node, &client.service, find).await
    }

    async fn kick(&self, client: &ConnectionId) -> Result<(), NodeError> {
        let c = self.c;
        let id = client.client.clone();
        let node = client.node.clone();
        let number = srs::client_number(&id).ok_or(NodeError::Gone)?;
        let end = move |sim: &Sim, n: usize| srs::close(sim, n, number, srs::Closer::Arbitrated);
        let kicked = self.ask(&node, &client.service, end).await;
        self.sim.w().note(|| format!("control {c}: kick of {id} at {node}: {kicked:?}"));
        kicked
    }
}
