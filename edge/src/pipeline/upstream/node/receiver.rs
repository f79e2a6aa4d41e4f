//! Receives the frames of a pull from a node or from another edge, and changes from one connection to the next without a gap.

use super::Opened;
use crate::{
    clients::sessions::Session,
    cluster::srs::SrsError,
    metrics::DropReason,
    pipeline::{
        buffer::{Intake, PulledFrom},
        stream::Stream,
        subscription::{Messages, PeerTrack, Subscription},
        upstream::{PullTransport, Target, Transport, Upstream},
    },
};
use media::{Demuxed, Frame, format::wire::Message, source::Instance};
use parking_lot::Mutex;
use proto::{SessionId, fleet::Placement, session::Protocol};
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

/// A relay that cannot subscribe for this long sends its own subscribers to its deputy.
///
/// The delay keeps a publisher that has only just connected from causing that.
const RELAY_FAILURE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node may take to catch up with the edge of a stand-in.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(8);
/// After a change of node: the longest wait for its first frame, and for the frames before that from the publisher's edge.
const FIRST_FRAME_TIMEOUT: Duration = Duration::from_secs(1);
const BACKFILL_TIMEOUT: Duration = Duration::from_millis(1_500);

#[expect(clippy::large_enum_variant, reason = "a pull has only one")]
enum Input {
    Node(Opened, Instance),
    Edge(Messages),
}

impl Input {
    /// Appends what arrives next, and returns whether it was well-formed. `None` when the connection has ended. Cancel safe.
    async fn receive(&mut self, items: &mut Vec<Demuxed>) -> Option<bool> {
        match self {
            Self::Node(node, _) => node.receive(items).await,
            Self::Edge(messages) => {
                if let Message::Frame { frame, .. } = messages.next().await? {
                    items.push(Demuxed::Frame(frame));
                }
                Some(true)
            }
        }
    }
}

pub(super) struct Receiver<'a> {
    upstream: &'a Arc<Upstream>,
    stream: &'a Stream,
    intake: &'a Mutex<Intake>,
    input: Option<Input>,
    /// The publisher whose edge is the input since its takeover.
    stand_in: Option<SessionId>,
    /// Whose frames were received last.
    publisher: Option<SessionId>,
    is_cut_off: &'a watch::Sender<bool>,
    failing_since: Option<Instant>,
}

impl<'a> Receiver<'a> {
    pub(super) const fn new(
        upstream: &'a Arc<Upstream>,
        stream: &'a Stream,
        intake: &'a Mutex<Intake>,
        is_cut_off: &'a watch::Sender<bool>,
    ) -> Self {
        Self { upstream, stream, intake, input: None, stand_in: None, publisher: None, is_cut_off, failing_since: None }
    }

    fn switch(&mut self, input: Input) {
        let from = if matches!(input, Input::Node(..)) { PulledFrom::Node } else { PulledFrom::Edge };
        self.intake.lock().switch_source(from);
        self.input = Some(input);
        self.failing_since = None;
        self.stand_in = None;
        self.is_cut_off.send_replace(false);
    }

    /// Opens a pull. The publisher's edge delivers meanwhile, because a node that has just failed may be slow to accept it.
    async fn open(&mut self, target: &Target) -> Result<Opened, SrsError> {
        let mut opening = pin!(target.play_rtmp());
        let mut state = self.stream.state();
        let publisher = self.publisher;
        if matches!(self.input, Some(Input::Edge(_))) {
            tokio::select! {
                biased;
                _ = state.wait_for(|state| state.live().map(|at| at.session) != publisher) => {}
                result = &mut opening => return result,
                () = self.lost() => {}
            }
        }
        opening.await
    }

    /// A node caches only one GOP, so the next one may start after the last frame of the previous one. The publisher's edge has those between.
    ///
    /// Appends what was read from the node meanwhile to `items`.
    async fn close_gap(&mut self, at: &Placement, node: &mut Opened, items: &mut Vec<Demuxed>) {
        let Ok(Some(first)) = timeout(FIRST_FRAME_TIMEOUT, first_frame(node, self.intake, items)).await else { return };
        if self.intake.lock().age_of(&first).is_some() {
            return;
        }
        let is_complete = timeout(BACKFILL_TIMEOUT, self.backfill(at, &first)).await == Ok(Some(()));
        tracing::info!(stream.id = %at.stream, is_complete, "asked the publisher's edge for the frames before a node's first keyframe");
    }

    async fn backfill(&mut self, at: &Placement, until: &Frame) -> Option<()> {
        if self.stream.ingest(at.session).is_some() {
            return None;
        }
        let track = PeerTrack::Frames { resume_ms: self.resume_ms(at.session) };
        let subscription = Subscription::find(&self.upstream.cluster, at, track).await.ok()?;
        self.switch(Input::Edge(Messages::new(subscription)));
        let mut items = Vec::new();
        loop {
            self.input.as_mut()?.receive(&mut items).await?;
            let is_last = items.iter().filter_map(Demuxed::frame).any(|frame| frame.data() == until.data());
            items.drain(..).for_each(|item| self.intake.lock().push(item));
            if is_last {
                return self.intake.lock().age_of(until).map(drop);
            }
        }
    }
}

/// Reads into `items` until they have a frame of the leading track. Cancel safe.
async fn first_frame(node: &mut Opened, intake: &Mutex<Intake>, items: &mut Vec<Demuxed>) -> Option<Frame> {
    loop {
        let known = items.len();
        node.receive(items).await?;
        if let Some(frame) = items.iter().skip(known).filter_map(Demuxed::frame).find(|it| intake.lock().is_leading(it))
        {
            return Some(frame.clone());
        }
    }
}

/// Opens a pull, and skips its frames up to those that `intake` is getting from elsewhere. Returns the items that are still needed.
async fn catch_up(target: &Target, intake: &Mutex<Intake>) -> Result<(Opened, Vec<Demuxed>), SrsError> {
    let mut opened = target.play_rtmp().await?;
    let mut items = Vec::<Demuxed>::new();
    while !items.iter().filter_map(Demuxed::frame).any(|frame| intake.lock().has_recent(frame)) {
        items.retain(|item| item.frame().is_none());
        opened.receive(&mut items).await.ok_or(SrsError::HungUp)?;
    }
    Ok((opened, items))
}

impl Transport for Receiver<'_> {
    const PROTOCOL: Protocol = Protocol::Rtmp;

    async fn connect(&mut self, target: Target) -> Result<(), SrsError> {
        let intake = self.intake;
        let mut caught_up = None;
        // The stand-in's edge delivers until the node does, so that viewers have no second pause.
        if self.stream.state().borrow().live().is_some_and(|at| Some(at.session) == self.stand_in) {
            tokio::select! {
                result = timeout(CATCH_UP_TIMEOUT, Box::pin(catch_up(&target, intake))) => {
                    caught_up = Some(result.unwrap_or(Err(SrsError::HungUp))?);
                }
                () = self.lost() => {}
            }
        }
        let (mut opened, mut items) = match caught_up {
            Some(caught_up) => caught_up,
            None => (Box::pin(self.open(&target)).await?, Vec::new()),
        };
        let live = self.stream.state().borrow().live().cloned();
        // A WHIP publisher's edge has its frames only from the node.
        if let Some(at) = live.filter(|at| Some(at.session) == self.publisher && at.protocol != Protocol::Webrtc)
            && items.is_empty()
        {
            Box::pin(self.close_gap(&at, &mut opened, &mut items)).await;
        }
        self.switch(Input::Node(opened, target.instance));
        items.into_iter().for_each(|item| intake.lock().push(item));
        // SRS caches no GOP of a WHIP publisher until its first RTMP player.
        self.stream.sessions(Session::is_on_air).iter().for_each(|publisher| publisher.pull_opened.notify_one());
        Ok(())
    }

    async fn lost(&mut self) {
        let Some(input) = &mut self.input else { return };
        let mut items = Vec::new();
        let publisher = self.stream.state().borrow().live().map(|at| at.session);
        loop {
            let wait = self.intake.lock().poll_interval();
            match timeout(wait, input.receive(&mut items)).await {
                Ok(Some(true)) => {
                    for item in items.drain(..) {
                        self.publisher = publisher;
                        self.intake.lock().push(item);
                    }
                }
                Ok(Some(false)) => self.upstream.cluster.metrics.media.dropped(DropReason::Malformed, 1),
                Ok(None) => break,
                Err(_) => {
                    match input {
                        Input::Node(node, _) if self.intake.lock().is_splicing() => node.request_flush(),
                        // The encoder has paused, or packets between this edge and the node are being dropped.
                        Input::Node(_, instance) if self.stream.state().borrow().live().is_some() => {
                            let prober = self.upstream.prober.clone();
                            let instance = instance.clone();
                            actix::spawn(async move { prober.probe(&instance).await });
                        }
                        Input::Node(..) | Input::Edge(..) => {}
                    }
                    self.intake.lock().poll();
                }
            }
        }
        self.input = None;
    }
}

impl PullTransport for Receiver<'_> {
    const CAN_SUBSCRIBE: bool = true;

    fn resume_ms(&self, publisher: SessionId) -> Option<u64> {
        self.intake.lock().newest_keyframe_ms(publisher)
    }

    fn subscribed(&mut self, subscription: Subscription) {
        self.switch(Input::Edge(Messages::new(subscription)));
        self.stand_in = self.stream.state().borrow().stand_in.as_ref().map(|stand_in| stand_in.placement.session);
    }

    fn cannot_subscribe(&mut self) {
        let since = self.failing_since.get_or_insert_with(Instant::now);
        self.is_cut_off.send_replace(since.elapsed() >= RELAY_FAILURE_TIMEOUT);
    }

    /// A closed RTMP port must not take the node away from WebRTC. It only prompts a check.
    fn node_error(error: SrsError) -> SrsError {
        if matches!(error, SrsError::NotListening | SrsError::Unreachable) { SrsError::HungUp } else { error }
    }
}
