//! Entry keys and their compact representation.

use proto::{ClientId, EdgeId, NodeId, ServiceId, session::Session};

/// An instance of a media node, or an edge. Its loss ends all its sessions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Run {
    Node {
        node: NodeId,
        /// Changes each time the node starts.
        service: ServiceId,
    },
    /// An edge, for the viewers that it serves itself, and that no media node knows.
    Edge(EdgeId),
}

impl Run {
    /// The node, unless it is an edge.
    pub const fn node(&self) -> Option<&NodeId> {
        match self {
            Self::Node { node, .. } => Some(node),
            Self::Edge(_) => None,
        }
    }
}

/// The key of an entry: a run, and the connection's id there.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    pub run: Run,
    /// The client id at the node or, at an edge, the session id.
    pub client: ClientId,
}

impl Key {
    pub const fn new(node: NodeId, service: ServiceId, client: ClientId) -> Self {
        Self { run: Run::Node { node, service }, client }
    }

    /// The key of a session: under its edge if it [is edge-only](Session::is_edge_only), otherwise under its node.
    pub fn of(session: &Session) -> Self {
        if session.is_edge_only()
            && let Some(edge) = &session.edge
            && let Ok(client) = ClientId::parse(&session.id.to_string())
        {
            return Self { run: Run::Edge(edge.clone()), client };
        }
        Self::new(session.node.clone(), session.service.clone(), session.client_id.clone())
    }
}

/// The longest client id that is stored inline, in bytes. SRS generates 8 characters.
const SHORT_MAX: usize = 22;

/// A client id in 24 bytes, as the table stores it. A short one needs no allocation.
#[derive(Debug)]
pub(crate) enum Client {
    Short { len: u8, bytes: [u8; SHORT_MAX] },
    Long(Box<str>),
}

impl Client {
    pub(crate) fn new(client: &ClientId) -> Self {
        let text = client.as_str();
        let mut bytes = [0; SHORT_MAX];
        match (bytes.get_mut(..text.len()), u8::try_from(text.len())) {
            (Some(place), Ok(len)) => {
                place.copy_from_slice(text.as_bytes());
                Self::Short { len, bytes }
            }
            _ => Self::Long(text.into()),
        }
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Short { len, bytes } => bytes.get(..usize::from(*len)).unwrap_or_default(),
            Self::Long(text) => text.as_bytes(),
        }
    }

    pub(crate) fn id(&self) -> Option<ClientId> {
        std::str::from_utf8(self.as_bytes()).ok().and_then(|text| ClientId::parse(text).ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_keep_their_names() {
        for text in ["m0579z19", "0123456789012345678901", "01234567890123456789012345678901"] {
            let id = ClientId::parse(text).unwrap();
            assert_eq!(Client::new(&id).id(), Some(id));
        }
        assert_eq!(std::mem::size_of::<Client>(), 24);
    }
}
