//! A [`Peer`] is a data thread's connection to a client or a media node. Its [`Flow`] says in which direction media goes.

use crate::{
    clients::sessions::Lease,
    protocols::webrtc::gateway::{
        core::{CONSENT, Mono, Path, Paths, Peer as Address},
        dtls::Terms,
        ice::{Node, NodeLink},
        ids::FeedId,
        intake::Intake,
        outbox::Outbox,
        send::Sender,
        socket::{Destination, Udp},
        srtp::{Decryptor, Encryptor},
    },
};
use proto::wire::stun::IntegrityKey;
use std::sync::Arc;

/// The direction of media.
#[expect(clippy::large_enum_variant, reason = "nearly all connections are viewers")]
pub(super) enum Flow {
    Out(Sender),
    In(Box<Intake>),
}

pub(super) enum End {
    Client(Box<Client>),
    Node(Box<Node>),
}

pub(super) struct Client {
    pub(super) lease: Lease,
    pub(super) key: IntegrityKey,
    pub(super) paths: Paths,
    /// Its TCP connections, each with the number in its [`Address`].
    pub(super) outboxes: Vec<(u64, Arc<Outbox>)>,
    /// The DTLS parameters, until the handshake begins.
    pub(super) terms: Option<Terms>,
    /// A publisher's node, until DTLS has completed. The node takes media only from the last edge that connects to it.
    pub(super) upload: Option<Box<NodeLink>>,
    /// The session outlives this connection, because the client may be connected to another edge.
    pub(super) is_abandoned: bool,
    /// The `close_notify` to send when the connection closes. It is set once the DTLS state has been dropped.
    pub(super) close_alert: Option<Box<[u8]>>,
    /// After a DTLS alert, the connection closes at this time unless something authentic arrives.
    pub(super) closing_until: Option<Mono>,
}

impl Client {
    pub(super) fn consent_ends(&self, now: Mono) -> Mono {
        (now + CONSENT).saturating_sub(self.paths.silent_for(now))
    }

    /// The destination for one of its paths.
    pub(super) fn destination(&self, sockets: &[Arc<Udp>], path: Path) -> Option<Destination> {
        match path.peer {
            Address::Udp(to) => {
                let socket = sockets.iter().find(|udp| udp.is_v4 == to.is_ipv4())?.clone();
                Some(Destination::Udp { socket, to, from: path.local })
            }
            Address::Tcp(number, _) => {
                let outbox = self.outboxes.iter().find(|(known, _)| *known == number);
                outbox.map(|(_, outbox)| Destination::Tcp(outbox.clone()))
            }
        }
    }
}

pub(super) struct Peer {
    pub(super) end: End,
    pub(super) flow: Flow,
    pub(super) feed: FeedId,
    /// Where its datagrams go; `None` until that is known.
    pub(super) destination: Option<Destination>,
    pub(super) keys: Option<Box<(Encryptor, Decryptor)>>,
    /// A publisher's upload, or an upload's publisher. The upload closes with its publisher, but not the reverse.
    pub(super) partner: Option<u64>,
    /// When consent to send media expires. Kept here because every pass over a stream's viewers reads it.
    pub(super) consent_ends: Mono,
}

impl Peer {
    pub(super) fn received(&mut self, now: Mono, from: Path) {
        match &mut self.end {
            End::Client(client) => {
                client.paths.received(now, from.peer);
                client.closing_until = None;
                self.consent_ends = client.consent_ends(now);
            }
            End::Node(node) => node.received_at = now,
        }
    }

    /// The lease of a client's session.
    pub(super) const fn lease(&self) -> Option<&Lease> {
        match &self.end {
            End::Client(client) => Some(&client.lease),
            End::Node(_) => None,
        }
    }
}
