//! Holds the state that SRT callers share: one part for all threads, and a shard for each thread.

use super::{
    admission::Admission,
    drops::DropMetrics,
    loopback::Loopback,
    socket::{Room, Socket},
};
use crate::{clients::broker::Broker, metrics::SrtMetrics};
use proto::wire::srt::session::{Mono, Output};
use std::{cell::RefCell, sync::Arc};
use tokio::{runtime::Handle, time::Instant};
use tokio_util::sync::CancellationToken;

pub(super) struct Shared {
    pub(super) broker: Arc<Broker>,
    pub(super) admission: Admission,
    pub(super) loopback: &'static Loopback,
    /// The runtime for admission, whose connections outlive the threads.
    pub(super) main: Handle,
    pub(super) stop: CancellationToken,
}

pub(super) struct Shard {
    pub(super) shared: Arc<Shared>,
    pub(super) socket: Socket,
    pub(super) metrics: SrtMetrics,
    pub(super) drops: DropMetrics,
    /// The receive buffer for datagrams from libsrt.
    pub(super) room: RefCell<Room>,
    /// Reused by every step of a session.
    pub(super) outputs: RefCell<Vec<Output>>,
    started: Instant,
}

impl Shard {
    pub(super) fn new(shared: Arc<Shared>, socket: Socket, drops: DropMetrics) -> Self {
        let metrics = shared.broker.cluster.metrics.srt.clone();
        let room = RefCell::new(Room::new());
        Self { shared, socket, metrics, drops, room, outputs: RefCell::default(), started: Instant::now() }
    }

    pub(super) fn now(&self) -> Mono {
        self.started.elapsed()
    }

    pub(super) fn instant(&self, at: Mono) -> Instant {
        self.started + at
    }
}
