//! An actor's pulls: at most one by RTMP and one by WebRTC, each for as long as it is in demand.

use crate::{
    rtmp::{Frames, Publish, Reader, SharedBuffer},
    transcode,
    upstream::{Pull, RtmpPull, Transport, Upstream, WebrtcPull},
    webrtc::FeedId,
};
use media::source::{Instance, Source, State};
use proto::{StreamId, fleet::Placement};
use std::{
    cell::RefCell,
    rc::Rc,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

/// How long a pull outlasts its last viewer, so that the next one starts at once.
const LINGER: Duration = Duration::from_secs(10);

/// Keeps a pull running.
#[derive(Debug, Clone, Default)]
pub(crate) struct Demand(Arc<()>);

/// A reader of the RTMP pull.
#[derive(Debug)]
pub(crate) struct Watched {
    pub(crate) media: Reader,
    _demand: Demand,
}

/// A pull that fills `output`. Dropping it stops the pull.
struct Running<T> {
    output: T,
    source: Rc<RefCell<Source>>,
    demand: Demand,
    used_at: Instant,
    stop: DropGuard,
}

impl<T: Clone> Running<T> {
    fn subscribe(&mut self) -> (T, Demand) {
        self.used_at = Instant::now();
        (self.output.clone(), self.demand.clone())
    }

    fn is_unused(&mut self) -> bool {
        if Arc::strong_count(&self.demand.0) > 1 {
            self.used_at = Instant::now();
        }
        self.used_at.elapsed() >= LINGER
    }

    fn state(&self) -> State {
        self.source.borrow().state()
    }
}

pub(super) struct Pulls {
    upstream: Arc<Upstream>,
    stream: StreamId,
    origin: watch::Sender<Option<Instance>>,
    publish: Option<Publish>,
    rtmp: Option<Running<Arc<SharedBuffer>>>,
    webrtc: Option<Running<FeedId>>,
}

impl Pulls {
    pub(super) fn new(upstream: Arc<Upstream>, stream: StreamId) -> Self {
        Self { upstream, stream, origin: watch::Sender::new(None), publish: None, rtmp: None, webrtc: None }
    }

    pub(super) fn watch(&mut self) -> Watched {
        let (buffer, demand) = self.rtmp();
        Watched { media: Reader::new(buffer, &self.upstream.cluster.metrics), _demand: demand }
    }

    pub(super) fn tap(&mut self) -> (Frames, Demand) {
        let (buffer, demand) = self.rtmp();
        (buffer.tap(), demand)
    }

    fn rtmp(&mut self) -> (Arc<SharedBuffer>, Demand) {
        let metrics = &self.upstream.cluster.metrics;
        let running = self.rtmp.take().unwrap_or_else(|| {
            let buffer = Arc::new(SharedBuffer::new(&self.upstream.budget));
            if let Some(publish) = self.publish {
                buffer.follow(publish);
            }
            self.start(buffer.clone(), RtmpPull::new(buffer, metrics.media.clone()))
        });
        self.rtmp.insert(running).subscribe()
    }

    pub(super) fn watch_webrtc(&mut self) -> (FeedId, Demand) {
        let running = self.webrtc.take().unwrap_or_else(|| {
            let feed = self.upstream.gateway.open_feed(&self.stream);
            let running = self.start(feed, WebrtcPull::new(self.upstream.clone(), feed));
            let renditions = transcode::follow(
                self.upstream.transcoder.clone(),
                self.upstream.gateway.clone(),
                self.stream.clone(),
                feed,
                self.origin.subscribe(),
            );
            actix::spawn(running.stop.token().clone().run_until_cancelled_owned(renditions));
            running
        });
        self.webrtc.insert(running).subscribe()
    }

    /// Directs the pulls to the stream's node.
    pub(super) fn follow(&mut self, placement: Option<&Arc<Placement>>) {
        self.publish = placement.map(|at| Publish { session: at.session, epoch: at.epoch, since_ms: at.since_ms });
        if let Some((running, publish)) = self.rtmp.as_ref().zip(self.publish) {
            running.output.follow(publish);
        }
        let node = placement.map(|at| Instance { node: at.node.clone(), service: at.service.clone() });
        if *self.origin.borrow() != node {
            self.origin.send_replace(node);
        }
    }

    pub(super) fn stop_unused(&mut self) {
        self.rtmp.take_if(Running::is_unused);
        self.webrtc.take_if(Running::is_unused);
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.rtmp.is_none() && self.webrtc.is_none()
    }

    pub(super) fn is_failing_over(&self) -> bool {
        [self.rtmp.as_ref().map(Running::state), self.webrtc.as_ref().map(Running::state)]
            .contains(&Some(State::FailingOver))
    }

    fn start<T>(&self, output: T, transport: impl Transport + 'static) -> Running<T> {
        let (source, stop) = (Rc::new(RefCell::new(Source::pull())), CancellationToken::new());
        let (upstream, stream, origin) = (self.upstream.clone(), self.stream.clone(), self.origin.subscribe());
        actix::spawn(Pull { upstream, stream, origin, transport, stop: stop.clone() }.run(source.clone()));
        Running { output, source, demand: Demand::default(), used_at: Instant::now(), stop: stop.drop_guard() }
    }
}
