//! A client's connection to a media node.

use proto::{ClientId, NodeId, ServiceId, session::Session};

/// A connection as SRS identifies it. It is the identity of an accepted publisher.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId {
    pub node: NodeId,
    pub service: ServiceId,
    pub client: ClientId,
}

impl ConnectionId {
    pub fn of(session: &Session) -> Self {
        Self { node: session.node.clone(), service: session.service.clone(), client: session.client_id.clone() }
    }
}
