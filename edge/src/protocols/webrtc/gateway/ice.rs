//! Acts as the ICE client of one session at a media node: it sends checks, and notices when the node stops responding.

use super::{
    core::Mono,
    dtls::{Certificate, Terms},
    socket::{Destination, Udp},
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

/// Until the node's first response, the interval of ICE checks doubles from this (RFC 8489, section 6.2.1). A slow node responds to every
/// check, and SRS can crash if a session is deleted while its DTLS handshake follows 20 such responses.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The interval of checks once connected. SRS times a session out after 30 s.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const CONSENT_TIMEOUT: Duration = Duration::from_secs(4);
/// RFC 8445's priority of a host's only candidate.
const PRIORITY: u32 = (126 << 24) | (0xffff << 8) | 255;

/// One instance of a node.
pub(crate) type Run = (NodeId, ServiceId);

/// How to reach a session that a node accepted.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct NodeSession {
    pub(crate) at: SocketAddr,
    /// The edge's ufrag in its offer.
    pub(crate) ufrag: String,
    pub(crate) answer: NodeAnswer,
    /// The SSRCs of a push: audio and video.
    pub(crate) sources: [Option<u32>; 2],
}

/// A session that a node accepted, for the thread that connects to it.
pub(crate) struct NodeLink {
    pub(crate) run: Run,
    /// Cancelled when the connection is lost, unless it was replaced.
    pub(crate) lost: CancellationToken,
    pub(crate) to: NodeSession,
    /// The certificate of the edge's offer.
    pub(in crate::protocols::webrtc::gateway) certificate: Arc<Certificate>,
}

pub(super) struct Node {
    pub(crate) socket: Arc<Udp>,
    pub(crate) destination: Destination,
    pub(crate) lost: CancellationToken,
    /// The index of its instance in the thread's list.
    pub(crate) run: usize,
    username: String,
    key: IntegrityKey,
    pub(super) check_at: Mono,
    pub(crate) received_at: Mono,
    /// The DTLS parameters, until the node has responded.
    pub(super) terms: Option<Terms>,
}

impl Node {
    /// Opens a socket.
    pub(crate) fn new(now: Mono, link: &NodeLink, run: usize) -> io::Result<Self> {
        let socket = Arc::new(Udp::node(link.to.at)?);
        let fingerprints = link.to.answer.fingerprints.clone();
        let peer = super::dtls::Negotiated { active: true, repeats_last_flight: false, fingerprints };
        let terms = Terms { certificate: link.certificate.clone(), peer };
        Ok(Self {
            destination: Destination::Udp { socket: socket.clone(), to: link.to.at, from: None },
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

    /// Sends a check if one is due. Returns false after the consent timeout.
    pub(crate) fn check(&mut self, now: Mono, room: &mut Vec<u8>) -> bool {
        if now.saturating_sub(self.received_at) >= CONSENT_TIMEOUT {
            return false;
        }
        if now >= self.check_at {
            self.check_at = now + check_interval(self.terms.is_some().then(|| now.saturating_sub(self.received_at)));
            let transaction = kit::random::bytes();
            Writer::binding(Class::Request, &transaction, room)
                .attribute(kind::USERNAME, self.username.as_bytes())
                .attribute(kind::PRIORITY, &PRIORITY.to_be_bytes())
                .attribute(kind::ICE_CONTROLLING, &[0; 8])
                .attribute(kind::USE_CANDIDATE, &[])
                .integrity(&self.key)
                .fingerprint();
            // A closed port is reported by the next receive.
            self.destination.send(room, room.len());
        }
        true
    }

    /// Handles the response to a check. The first one returns the DTLS parameters.
    pub(crate) fn answered(&mut self, now: Mono, datagram: &[u8]) -> Option<Terms> {
        let message = Message::parse(datagram).ok().filter(Message::is_success)?;
        message.verify(&self.key).ok()?;
        self.received_at = now;
        self.terms.take()
    }
}

/// `connecting` is how long the node's first response has been awaited.
fn check_interval(connecting: Option<Duration>) -> Duration {
    connecting.map_or(CHECK_INTERVAL, |elapsed| elapsed.clamp(CHECK_INTERVAL_MIN, CHECK_INTERVAL))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_to_a_silent_node_back_off() {
        let checks = std::iter::successors(Some(Duration::ZERO), |at| Some(*at + check_interval(Some(*at))));
        let sent: Vec<_> = checks.take_while(|at| *at < CONSENT_TIMEOUT).map(|at| at.as_millis()).collect();
        assert_eq!(sent, [0, 100, 200, 400, 800, 1_600, 2_600, 3_600]);
    }
}
