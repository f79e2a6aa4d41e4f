//! What the callers of one thread share.

use super::{
    drops::DropMetrics,
    socket::{Room, Socket},
};
use crate::{broker::Broker, metrics::SrtMetrics};
use proto::wire::srt::session::{Mono, Output};
use std::{cell::RefCell, sync::Arc};
use tokio::{runtime::Handle, time::Instant};
use tokio_util::sync::CancellationToken;

pub(super) struct Shard {
    pub(super) broker: Arc<Broker>,
    /// The runtime for admission, whose connections outlive this thread.
    pub(super) main: Handle,
    pub(super) socket: Socket,
    pub(super) metrics: SrtMetrics,
    pub(super) drops: DropMetrics,
    pub(super) stop: CancellationToken,
    /// The receive buffer for datagrams from nodes.
    pub(super) room: RefCell<Room>,
    /// Reused by every step of a session.
    pub(super) outputs: RefCell<Vec<Output>>,
    started: Instant,
}

impl Shard {
    pub(super) fn new(
        broker: Arc<Broker>,
        main: Handle,
        socket: Socket,
        drops: DropMetrics,
        stop: CancellationToken,
    ) -> Self {
        let (metrics, room) = (broker.cluster.metrics.srt.clone(), RefCell::new(Room::new()));
        Self { broker, main, socket, metrics, drops, stop, room, outputs: RefCell::default(), started: Instant::now() }
    }

    pub(super) fn now(&self) -> Mono {
        self.started.elapsed()
    }

    pub(super) fn instant(&self, at: Mono) -> Instant {
        self.started + at
    }
}
