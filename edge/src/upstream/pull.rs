//! A pull follows the stream's placement. One pull per transport serves all viewers at this edge.

use super::{
    Target, Transport, Upstream,
    failover::{self, Event, Link},
};
use crate::{sessions::Session, srs::SrsError, webrtc::PublisherUpdate};
use media::source::{Instance, Route, Source};
use proto::{StreamId, session::Protocol};
use std::{cell::RefCell, rc::Rc, sync::Arc};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub(crate) struct Pull<T> {
    pub(crate) upstream: Arc<Upstream>,
    pub(crate) stream: StreamId,
    /// The stream's node, if it is known to have one.
    pub(crate) origin: watch::Receiver<Option<Instance>>,
    pub(crate) transport: T,
    pub(crate) stop: CancellationToken,
}

impl<T: Transport> Pull<T> {
    pub(crate) async fn run(mut self, source: Rc<RefCell<Source>>) {
        failover::run(&source, &mut self).await;
        self.transport.close().await;
    }
}

impl<T> Route for Pull<T> {
    /// The connection stays while there is no publisher, because an encoder usually returns to the same node.
    fn keeps(&self, node: &Instance) -> bool {
        self.origin.borrow().as_ref().is_none_or(|origin| origin == node)
    }

    fn candidates(&self) -> Vec<Instance> {
        self.origin.borrow().iter().cloned().collect()
    }
}

impl<T: Transport> Link for Pull<T> {
    fn is_needed(&self) -> bool {
        !self.stop.is_cancelled()
    }

    async fn connect(&mut self, instance: &Instance) -> bool {
        let Self { upstream, stream, origin, transport, .. } = self;
        let attempt =
            async { transport.connect(Target::for_pull(&upstream.cluster, stream, instance, T::PROTOCOL)?).await };
        let result = tokio::select! {
            result = attempt => result,
            // A frozen node must not delay the pull from its successor.
            Ok(_) = origin.wait_for(|origin| origin.as_ref().is_some_and(|origin| origin != instance)) => return false,
        };
        let (Instance { node, service }, protocol) = (instance, T::PROTOCOL.as_str());
        match result {
            Ok(()) => {
                tracing::info!(stream.id = %stream, %node, protocol, "pulling from a media node");
                if T::PROTOCOL == Protocol::Rtmp {
                    request_keyframe(upstream, stream);
                }
            }
            Err(error) => {
                tracing::warn!(stream.id = %stream, %node, protocol, %error, "cannot pull from a media node");
                // Every stream is pulled by RTMP for HLS, so a closed RTMP port must not take the node away from WebRTC. It only prompts a check.
                let is_closed = matches!(error, SrsError::NotListening | SrsError::Unreachable);
                upstream.keeper.erred(
                    node,
                    service,
                    if is_closed && T::PROTOCOL == Protocol::Rtmp { SrsError::HungUp } else { error },
                );
            }
        }
        result.is_ok()
    }

    async fn next_event(&mut self, connected: bool) -> Event {
        tokio::select! {
            () = self.transport.lost(), if connected => Event::ConnectionLost,
            Ok(()) = self.origin.changed() => Event::Changed,
            () = self.stop.cancelled() => Event::Changed,
        }
    }
}

/// SRS caches no GOP of a WHIP publisher until its first RTMP player, so HLS and the recording would have no video until the next keyframe.
fn request_keyframe(upstream: &Upstream, stream: &StreamId) {
    let sessions = &upstream.cluster.replica.sessions;
    let is_whip = |session: &Session| session.is_on_air() && session.record.protocol == Protocol::Webrtc;
    for publisher in sessions.of_stream(stream, is_whip).iter().filter_map(|id| sessions.get(id)) {
        upstream.gateway.update_publisher(&publisher, PublisherUpdate::RtmpPullOpened);
    }
}
