//! The ICE client of one session at a media node.

use super::{
    core::Mono,
    dtls::{Certificate, Terms},
    socket::{Udp, Way},
};
use proto::{
    NodeId, ServiceId,
    wire::{
        sdp::NodeAnswer,
        stun::{Class, IntegrityKey, Message, Writer, kind},
    },
};
use serde::{Deserialize, Serialize};
use std::{io, net::SocketAddr, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// Between two checks until the node has answered, and after that: SRS forgets whom it does not hear for 30 s.
const CHECK_FIRST: Duration = Duration::from_millis(100);
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A session that a node answers no check of for so long is gone.
const GONE_AFTER: Duration = Duration::from_secs(4);
/// RFC 8445's priority of a host's only candidate.
const PRIORITY: u32 = (126 << 24) | (0xffff << 8) | 255;

/// A node and its run.
pub(crate) type Run = (NodeId, ServiceId);

/// How to reach a session that a node accepted.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct NodeSession {
    pub(crate) at: SocketAddr,
    /// The ufrag that the edge gave itself in its offer.
    pub(crate) ufrag: String,
    pub(crate) answer: NodeAnswer,
    /// Whose packets are sent there: sound, pictures.
    pub(crate) sources: [Option<u32>; 2],
}

/// A session that a node accepted, for the thread that connects to it.
pub(crate) struct NodeLink {
    pub(crate) run: Run,
    /// Cancelled when the connection is over and was not replaced.
    pub(crate) lost: CancellationToken,
    pub(crate) to: NodeSession,
    /// The certificate of the edge's offer.
    pub(in crate::webrtc) certificate: Arc<Certificate>,
}

pub(super) struct Node {
    pub(crate) socket: Arc<Udp>,
    pub(crate) way: Way,
    pub(crate) lost: CancellationToken,
    /// The place of its run in the thread's list.
    pub(crate) run: usize,
    username: String,
    key: IntegrityKey,
    pub(super) check_at: Mono,
    pub(crate) received_at: Mono,
    /// What the handshake takes, until the node has answered.
    pub(super) terms: Option<Terms>,
}

impl Node {
    /// Opens a socket.
    pub(crate) fn new(now: Mono, link: &NodeLink, run: usize) -> io::Result<Self> {
        let socket = Arc::new(Udp::node(link.to.at)?);
        let terms = Terms {
            certificate: link.certificate.clone(),
            active: true,
            fingerprints: link.to.answer.fingerprints.clone(),
        };
        Ok(Self {
            way: Way::Udp { socket: socket.clone(), to: link.to.at, from: None },
            socket,
            lost: link.lost.clone(),
            run,
            username: format!("{}:{}", link.to.answer.ufrag, link.to.ufrag),
            key: IntegrityKey::new(&link.to.answer.password),
            check_at: now,
            received_at: now,
            terms: Some(terms),
        })
    }

    /// Sends a check when one is due. False: the node is gone.
    pub(crate) fn check(&mut self, now: Mono, room: &mut Vec<u8>) -> bool {
        if now.saturating_sub(self.received_at) >= GONE_AFTER {
            return false;
        }
        if now >= self.check_at {
            self.check_at = now + if self.terms.is_some() { CHECK_FIRST } else { CHECK_EVERY };
            let transaction = kit::random::bytes();
            Writer::binding(Class::Request, &transaction, room)
                .attribute(kind::USERNAME, self.username.as_bytes())
                .attribute(kind::PRIORITY, &PRIORITY.to_be_bytes())
                .attribute(kind::ICE_CONTROLLING, &[0; 8])
                .attribute(kind::USE_CANDIDATE, &[])
                .integrity(&self.key)
                .fingerprint();
            // A refused port is told by the next receive.
            self.way.send(room, room.len());
        }
        true
    }

    /// The node answered a check: the handshake that can begin now.
    pub(crate) fn answered(&mut self, now: Mono, datagram: &[u8]) -> Option<Terms> {
        let message = Message::parse(datagram).ok().filter(Message::is_success)?;
        message.verify(&self.key).ok()?;
        self.received_at = now;
        self.terms.take()
    }
}
