//! Finds or starts the actor of each stream, and routes cluster events to the running ones.

use super::{Child, Lookup, Stream, actor::StreamActor, core::Update, handle::Command};
use crate::{cluster::nodes::StreamEvents, error::ApiError, metrics::Metrics};
use actix::Arbiter;
use parking_lot::RwLock;
use proto::{NodeId, ServiceId, StreamId, event::Event};
use std::{
    collections::HashMap,
    hash::BuildHasher as _,
    sync::{Arc, atomic::Ordering::Relaxed},
};
use tokio_util::sync::CancellationToken;

const ACTORS_MAX: usize = 50_000;

#[derive(Debug)]
pub(crate) struct Streams {
    pub(crate) lookup: Lookup,
    pub(super) metrics: Metrics,
    actors: RwLock<HashMap<StreamId, Stream>>,
    arbiters: Vec<Arbiter>,
}

impl Streams {
    /// Starts the actors' threads. Needs an actix system.
    pub(crate) fn new(threads: usize, lookup: Lookup, metrics: Metrics) -> Self {
        let arbiters = (0..threads.max(1)).map(|_| Arbiter::new()).collect();
        Self { lookup, metrics, actors: RwLock::default(), arbiters }
    }

    /// Returns when one of the actors' threads has ended, which drops its tasks.
    pub(crate) fn thread_ended(&self) -> impl Future<Output = ()> + use<> {
        let ended = CancellationToken::new();
        for arbiter in &self.arbiters {
            let guard = ended.clone().drop_guard();
            arbiter.spawn(async move {
                let _guard = guard;
                std::future::pending().await
            });
        }
        ended.cancelled_owned()
    }

    /// Starts the stream's actor unless it runs.
    pub(crate) fn get(self: &Arc<Self>, id: &StreamId) -> Result<Stream, ApiError> {
        let stream = self.find(id).map_or_else(|| self.start(id), Ok)?;
        stream.0.requested.store(true, Relaxed);
        Ok(stream)
    }

    fn start(self: &Arc<Self>, id: &StreamId) -> Result<Stream, ApiError> {
        let mut actors = self.actors.write();
        if let Some(stream) = actors.get(id) {
            return Ok(stream.clone());
        }
        if actors.len() >= ACTORS_MAX {
            return Err(ApiError::NodeUnavailable);
        }
        let index = actors.hasher().hash_one(id) % self.arbiters.len() as u64;
        let arbiter = &self.arbiters[usize::try_from(index).unwrap_or(0)];
        let (stream, mailbox) = Stream::new(id.clone(), arbiter.handle());
        let streams = self.clone();
        let own = Arc::downgrade(&stream.0);
        arbiter.spawn_fn(move || drop(actix::spawn(StreamActor::run(streams, own, mailbox))));
        actors.insert(id.clone(), stream.clone());
        Ok(stream)
    }

    /// A stream whose actor runs already.
    pub(crate) fn find(&self, id: &StreamId) -> Option<Stream> {
        self.actors.read().get(id).cloned()
    }

    /// Whether [`Stream::locate`] needs no lookup.
    pub(crate) fn is_cached(&self, id: &StreamId) -> bool {
        self.find(id).is_some_and(|stream| stream.peek().is_some())
    }

    /// The children of one type, of all streams.
    pub(crate) fn children<T: Child>(&self) -> Vec<Arc<T>> {
        let streams: Vec<Stream> = self.actors.read().values().cloned().collect();
        streams.iter().filter_map(Stream::find).collect()
    }

    /// Removes a stream unless somebody besides its actor has it. Nobody can get it meanwhile.
    pub(super) fn remove_if_unused(&self, stream: &Stream) -> bool {
        let mut actors = self.actors.write();
        stream.is_unused() && actors.remove(stream.id()).is_some()
    }

    pub(crate) fn stop(&self) {
        for arbiter in &self.arbiters {
            arbiter.stop();
        }
        let actors = std::mem::take(&mut *self.actors.write());
        actors.into_values().for_each(|stream| drop(stream.take_children()));
    }

    pub(crate) fn update(&self, id: &StreamId, update: Update) {
        if let Some(stream) = self.find(id) {
            stream.tell(Command::Update(update));
        }
    }

    fn encoders_changed(&self, id: &StreamId) {
        if let Some(stream) = self.find(id) {
            stream.0.encoders_changed.send_replace(());
        }
    }

    fn tell_all(&self, command: impl Fn() -> Command) {
        self.actors.read().values().for_each(|stream| stream.tell(command()));
    }
}

impl StreamEvents for Streams {
    fn event(&self, event: &Event) {
        match event {
            Event::StreamLive { placement, .. } => {
                self.update(&placement.stream, Update::Live(Arc::new(placement.clone())))
            }
            Event::StreamEnded { stream, epoch, .. } => {
                self.update(stream, Update::Ended { epoch: *epoch });
                self.encoders_changed(stream);
            }
            Event::StreamChanged { stream, .. } => self.encoders_changed(stream),
            Event::TokenRevoked { jti, .. } => self.tell_all(|| Command::Revoked(*jti)),
            Event::SessionOpened { .. }
            | Event::SessionClosed { .. }
            | Event::KeyRevoked { .. }
            | Event::SecretsChanged
            | Event::MembersChanged { .. }
            | Event::NodeUp { .. }
            | Event::NodeDown { .. } => {}
        }
    }

    fn healthy(&self, healthy: bool) {
        for (id, stream) in self.actors.read().iter() {
            stream.tell(Command::Update(Update::EventBus { healthy }));
            // The replica has just been read again.
            if healthy && let Some(placement) = self.lookup.replica.placements(|all| all.get(id).cloned()) {
                stream.tell(Command::Update(Update::Live(Arc::new(placement))));
            }
        }
    }

    fn node_changed(&self, node: &NodeId, service: Option<&ServiceId>) {
        self.tell_all(|| Command::Update(Update::Node { node: node.clone(), service: service.cloned() }));
    }

    fn node_doubted(&self, node: &NodeId) {
        self.tell_all(|| Command::Update(Update::NodeUnreachable(node.clone())));
    }
}
