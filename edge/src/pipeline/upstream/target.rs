//! A target is a node to connect to, with the ticket that stands in for the client's credential there.

use crate::{
    clients::sessions::new_session_id,
    cluster::{Cluster, nodes::NodeAddress, srs::SrsError},
};
use media::source::Instance;
use proto::{
    SessionId, StreamId, ice,
    internal::{Credential, EdgeSession},
    session::{Protocol, Role},
    ticket::{LIFE_SECONDS, Scope, Ticket, ufrag_hash},
};
use std::{net::IpAddr, time::Duration};
use tokio::time::Instant;

const PULL_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub struct Target {
    pub(crate) instance: Instance,
    pub(crate) address: NodeAddress,
    pub(crate) stream: StreamId,
    pub(crate) session: SessionId,
    /// That of a publisher's claim.
    pub(crate) epoch: u64,
    /// `None` for the edge's own pulls.
    pub(crate) client: Option<IpAddr>,
    pub(crate) ticket: String,
    /// The ticket of a player that must go first; see [`super::priming`].
    pub(crate) primer: Option<String>,
    /// When the node must have accepted.
    pub(crate) deadline: Instant,
}

proto::debug_fields!(Target { instance, stream });

impl Target {
    /// For a client's session, at the node and epoch in `record`. The node's hook learns `credential` from the ticket.
    pub(crate) fn for_client(
        cluster: &Cluster,
        record: &EdgeSession,
        role: Role,
        credential: Option<&Credential>,
        deadline: Instant,
    ) -> Result<Self, SrsError> {
        let ticket = Ticket {
            role,
            pull: false,
            epoch: record.epoch,
            client: Some(record.client),
            credential: credential.cloned(),
            ..pull_ticket(cluster, record.id, record.protocol)
        };
        let instance = Instance { node: record.node.clone(), service: record.service.clone() };
        let mut target = Self::new(cluster, instance.clone(), &record.stream, &ticket, deadline)?;
        if role == Role::Publish && target.address.needs_priming {
            target.primer = Some(Self::for_pull(cluster, &record.stream, &instance, Protocol::Rtmp)?.ticket);
        }
        Ok(target)
    }

    pub(crate) fn for_pull(
        cluster: &Cluster,
        stream: &StreamId,
        instance: &Instance,
        protocol: Protocol,
    ) -> Result<Self, SrsError> {
        let ticket = pull_ticket(cluster, new_session_id(), protocol);
        let target = Self::new(cluster, instance.clone(), stream, &ticket, Instant::now() + PULL_TIMEOUT)?;
        if target.address.lost { Err(SrsError::Unreachable) } else { Ok(target) }
    }

    fn new(
        cluster: &Cluster,
        instance: Instance,
        stream: &StreamId,
        ticket: &Ticket,
        deadline: Instant,
    ) -> Result<Self, SrsError> {
        let known = cluster.nodes.get(&instance.node).zip(cluster.replica.secrets());
        let (address, secrets) = known.ok_or(SrsError::Unreachable)?;
        let Ticket { session, epoch, client, .. } = *ticket;
        let scope = Scope { node: &instance.node, service: &instance.service, stream };
        let ticket = ticket.seal(&secrets.keyring.current, scope);
        Ok(Self { instance, address, stream: stream.clone(), session, epoch, client, ticket, primer: None, deadline })
    }
}

fn pull_ticket(cluster: &Cluster, session: SessionId, protocol: Protocol) -> Ticket {
    Ticket {
        session,
        role: Role::Play,
        pull: true,
        protocol,
        expires_at: kit::clock::unix().saturating_add(LIFE_SECONDS),
        epoch: 0,
        client: None,
        ufrag_hash: if protocol == Protocol::Webrtc { ufrag_hash(&ice::ufrag(&session)) } else { Default::default() },
        edge: cluster.edge.clone(),
        credential: None,
    }
}
