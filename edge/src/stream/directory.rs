//! The running actors by stream, and the routing of cluster events to them.

use super::{
    core::Update,
    handle::{Command, StreamError, StreamHandle},
};
use crate::{nodes::StreamEvents, replica::Replica};
use parking_lot::RwLock;
use proto::{NodeId, ServiceId, StreamId, event::Event, session::EndReason};
use std::{collections::HashMap, sync::Arc};

const ACTORS_MAX: usize = 50_000;
/// Stopped actors are removed whenever the directory reaches a multiple of this size.
const SWEEP_SIZE: usize = 256;

#[derive(Debug)]
pub(crate) struct Directory {
    actors: RwLock<HashMap<StreamId, StreamHandle>>,
    replica: Replica,
}

impl Directory {
    pub(crate) fn new(replica: Replica) -> Self {
        Self { actors: RwLock::default(), replica }
    }

    pub(super) fn get(&self, stream: &StreamId) -> Option<StreamHandle> {
        self.actors.read().get(stream).filter(|actor| !actor.is_stopped()).cloned()
    }

    pub(super) fn get_or_insert(
        &self,
        stream: &StreamId,
        start: impl FnOnce() -> StreamHandle,
    ) -> Result<StreamHandle, StreamError> {
        if let Some(actor) = self.get(stream) {
            return Ok(actor);
        }
        let mut actors = self.actors.write();
        if let Some(actor) = actors.get(stream).filter(|actor| !actor.is_stopped()) {
            return Ok(actor.clone());
        }
        if actors.len() >= ACTORS_MAX || (actors.len() + 1).is_multiple_of(SWEEP_SIZE) {
            actors.retain(|_, actor| !actor.is_stopped());
        }
        if actors.len() >= ACTORS_MAX {
            return Err(StreamError::Overloaded);
        }
        let actor = start();
        actors.insert(stream.clone(), actor.clone());
        Ok(actor)
    }

    pub(crate) fn update(&self, stream: &StreamId, update: Update) {
        self.tell(stream, Command::Update(update));
    }

    fn tell(&self, stream: &StreamId, command: Command) {
        if let Some(actor) = self.get(stream) {
            actor.tell(command);
        }
    }

    fn tell_all(&self, command: impl Fn() -> Command) {
        self.actors.read().values().for_each(|actor| actor.tell(command()));
    }
}

impl StreamEvents for Directory {
    fn event(&self, event: &Event) {
        match event {
            Event::StreamLive { placement, .. } => {
                self.update(&placement.stream, Update::Live(Arc::new(placement.clone())))
            }
            Event::StreamEnded { stream, epoch, reason, .. } => {
                let left_node = matches!(reason, EndReason::NodeLost | EndReason::StreamMoved);
                self.update(stream, Update::Ended { epoch: *epoch, left_node });
                self.tell(stream, Command::EncodersChanged);
            }
            Event::StreamChanged { stream, .. } => self.tell(stream, Command::EncodersChanged),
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
        for (stream, actor) in self.actors.read().iter() {
            actor.tell(Command::Update(Update::EventBus { healthy }));
            // The replica has just been read again.
            if healthy && let Some(placement) = self.replica.placements(|all| all.get(stream).cloned()) {
                actor.tell(Command::Update(Update::Live(Arc::new(placement))));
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
