//! The supervisor is the task that fills a channel's window.
//!
//! It works in steps. Each begins with a survey of the other edges, from which [`media::hls::election`] decides whether
//! this edge packages the stream, follows the edge that does, asks another edge to package, or waits. The step lasts until
//! that decision may no longer hold.

use super::{
    channel::{Channel, FEED_EVENTS_MAX, Packaging},
    channels::Channels,
    packager::{Input, Packager},
    peers::{CopyPurpose, StatusQuery},
};
use crate::pipeline::stream::{Origin, Phase, Stream, StreamState};
use media::hls::{
    Event, Window,
    election::{Candidate, Decision, Survey, Term},
};
use proto::{EdgeId, SessionId, fleet::Placement};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{broadcast, watch},
    time::{sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;

/// How often a packager without the publisher checks for a second packager.
const CONFLICT_CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// How long the last frames of a stream take to come back from the media node.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(600);
/// hls.js stops fetching a segment's parts when it sees `EXT-X-ENDLIST`.
const ENDLIST_DELAY: Duration = Duration::from_secs(1);
const SURVEY_INTERVAL_MIN: Duration = Duration::from_millis(100);
const SURVEY_INTERVAL_MAX: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// The publisher of a live stream, and the term that this edge would package it under.
fn claim(state: &StreamState) -> Option<(SessionId, Term)> {
    let placement = state.live()?;
    let term = Term { epoch: placement.epoch, at_ingest: state.ingest.is_some() };
    Some((placement.session, term))
}

/// The epoch of a standby encoder that stands in for the publisher.
fn stand_in_epoch(state: &StreamState) -> Option<u64> {
    let placement = state.live()?;
    state.stand_in.is_some().then_some(placement.epoch)
}

async fn sleep_until_some(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at.into()).await,
        None => std::future::pending().await,
    }
}

pub(super) struct Supervisor<'a> {
    channels: &'a Arc<Channels>,
    stream: &'a Stream,
    channel: &'a Channel,
    state: watch::Receiver<StreamState>,
    orphaned_since: Option<Instant>,
    /// The publisher whose edge was followed last.
    followed: Option<SessionId>,
}

impl<'a> Supervisor<'a> {
    pub(super) fn new(channels: &'a Arc<Channels>, stream: &'a Stream, channel: &'a Channel) -> Self {
        Self { channels, stream, channel, state: stream.state(), orphaned_since: None, followed: None }
    }

    /// Returns when the edge stops.
    pub(super) async fn run(mut self) {
        self.wait_until(|state| state.phase != Phase::Unknown).await;
        while !self.channels.stopping.is_cancelled() {
            if let Err(error) = Box::pin(self.step()).await {
                tracing::warn!(stream.id = %self.channel.stream, error = format!("{error:#}"), "HLS was interrupted");
                timeout(RETRY_INTERVAL, self.state.changed()).await.ok();
            }
        }
    }

    async fn step(&mut self) -> anyhow::Result<()> {
        let channels = self.channels;
        let channel = self.channel;
        let stream = self.stream;
        let state = self.observe();
        let (publisher, term) = claim(&state).unzip();
        let takeover = match term {
            Some(Term { epoch, at_ingest: true }) => Some(epoch),
            _ => None,
        };
        // Frames are held during the survey, so that a slow edge does not cost the start of the stream.
        let open = |publisher, origin| Input::open(&channels.upstream, stream, publisher, origin);
        let input = match (publisher, state.ingest) {
            (Some(publisher), Some(origin)) => Some(open(publisher, origin)),
            _ => None,
        };
        let query = StatusQuery { takeover, ..StatusQuery::default() };
        let has_better_claim = |now: &StreamState| claim(now).is_some_and(|(_, own)| Some(own) > term);
        let mut survey = tokio::select! {
            survey = channels.survey(stream.id(), &state, query) => survey,
            // A takeover goes on, because its input has frames that would not come again.
            () = self.wait_until(has_better_claim), if takeover.is_none() => return Ok(()),
        };
        for (_, status) in &mut survey.responses {
            status.term.take_if(|replaced| Some(replaced.epoch) < stand_in_epoch(&state));
        }
        channel.update(|state| {
            if state.placement.is_none() {
                state.placement = survey.placement().cloned();
            }
        });
        if term.is_none() {
            self.orphaned_since = None;
        } else if self.orphaned_since.is_none() {
            self.orphaned_since = Some(Instant::now());
        }
        let decision = survey.decide(Candidate {
            edge: &channels.cluster.edge,
            stream: stream.id(),
            term,
            // A stand-in is about to package, although its edge still has it on standby.
            has_publisher: super::peers::has_publisher(stream) || state.stand_in.is_some(),
            orphaned_for: self.orphaned_since.map_or(Duration::ZERO, |since| since.elapsed()),
            ingest_lost: publisher.is_some() && self.followed == publisher,
        });
        if let Decision::Follow(edge, term) = decision {
            drop(input);
            return self.follow(edge, term).await;
        }
        self.catch_up(&survey).await;
        match (decision, publisher) {
            (Decision::Package(term), Some(publisher)) => {
                let input = input.unwrap_or_else(|| open(publisher, Origin::Node));
                return self.package(publisher, term, input).await;
            }
            (Decision::Assign(edge), _) => channels.assign(edge, stream.id()).await?,
            _ if state.phase == Phase::Ended => self.end_playlist()?,
            _ => {}
        }
        drop(input);
        self.wait_for_next_survey(&state).await;
        Ok(())
    }

    /// Waits until the stream's phase or this edge's claim differs from that in `surveyed`, or a retry is due.
    async fn wait_for_next_survey(&mut self, surveyed: &StreamState) {
        // A survey is a request to every edge, so a stream that stays without a packager backs off.
        let backoff = self.orphaned_since.map(|since| since.elapsed().clamp(SURVEY_INTERVAL_MIN, SURVEY_INTERVAL_MAX));
        let retry_at = backoff.map(|backoff| Instant::now() + backoff);
        let has_changed = |now: &StreamState| now.phase != surveyed.phase || claim(now) != claim(surveyed);
        tokio::select! {
            () = self.wait_until(has_changed) => {}
            () = sleep_until_some(retry_at) => {}
        }
    }

    /// Adopts the most advanced window in the cluster, which has everything that viewers can still be given.
    async fn catch_up(&self, survey: &Survey) {
        let position = self.channel.read(|state| state.window.position());
        if let Some(edge) = survey.ahead_of(position)
            && let Err(error) = self.channels.copy_from(edge, self.channel, CopyPurpose::CatchUp).await
        {
            tracing::warn!(stream.id = %self.channel.stream, peer = %edge, %error, "cannot copy an HLS window");
        }
        self.channel.update(|state| state.settled = true);
    }

    async fn follow(&mut self, edge: &EdgeId, term: Term) -> anyhow::Result<()> {
        let channels = self.channels;
        let channel = self.channel;
        let was_recorded = self.channel.is_recorded();
        let is_replaced = |now: &StreamState| {
            now.lost_edge() == Some(edge)
                || stand_in_epoch(now) > Some(term.epoch)
                || claim(now).is_some_and(|(_, own)| own.at_ingest && own > term)
        };
        let follower = tokio::select! {
            follower = channels.copy_from(edge, channel, CopyPurpose::Follow) => follower?,
            () = self.wait_until(is_replaced) => return Ok(()),
        };
        channel.update(|state| {
            state.settled = true;
            state.relayed = Some(broadcast::Sender::new(FEED_EVENTS_MAX));
        });
        self.orphaned_since = None;
        let publisher = || {
            let session = channel.read(|state| state.placement.as_ref().map(|at| at.session));
            if term.at_ingest { session } else { None }
        };
        self.followed = publisher();
        let copy = StatusQuery { copy: true, ..StatusQuery::default() };
        let viewers = StatusQuery { viewers: true, ..StatusQuery::default() };
        // A subscription for a recording does not hurry the packager, and a relay's may be one.
        let may_be_batched = was_recorded || channels.cluster.nodes.region.is_some();
        let result = tokio::select! {
            () = channels.forward_demand(edge, &channel.stream, &channel.copy, copy) => Ok(()),
            () = channels.forward_demand(edge, &channel.stream, &channel.viewers, viewers), if may_be_batched => Ok(()),
            result = follower.follow(channel) => result,
            () = self.wait_until(is_replaced) => Ok(()),
            // The packager learns of a recording from the request, so a change needs a new one.
            () = channel.recorded_changed(was_recorded) => Ok(()),
        };
        channel.update(|state| state.relayed = None);
        // A packager stops cleanly when a publisher connects elsewhere. If it fails, it still had the current one.
        if result.is_err() {
            self.followed = publisher();
        }
        result
    }

    async fn package(&mut self, publisher: SessionId, term: Term, input: Input) -> anyhow::Result<()> {
        let channels = self.channels;
        let channel = self.channel;
        let stream = self.stream;
        let superseded = CancellationToken::new();
        tracing::info!(stream.id = %channel.stream, epoch = term.epoch, assigned = !term.at_ingest, "packaging HLS");
        // Other edges may follow it, so it stays open without viewers here.
        let _open = stream.child::<Channel>(channels);
        channel.update(|state| state.packaging = Some(Packaging::new(term, superseded.clone())));
        self.orphaned_since = None;
        let origin = input.origin;
        let mut packager = Packager::new(channel, input);
        let ours = |session| session == publisher || stream.ingest(session) == Some(origin);
        let mut current = publisher;
        let (mut result, ended) = loop {
            let (mut result, ended) = tokio::select! {
                result = packager.run(ours) => (result, false),
                ended = self.hold_term(current, origin) => (Ok(()), ended),
                () = superseded.cancelled() => (Ok(()), false),
                () = channels.stopping.cancelled() => (Ok(()), false),
            };
            if ended || channels.stopping.is_cancelled() {
                let drain = superseded.run_until_cancelled(packager.run(ours));
                if let Ok(Some(drained)) = timeout(DRAIN_TIMEOUT, drain).await {
                    result = drained;
                }
            }
            // The drain may have taken the first frames of the next publisher. A new packager would lose the rest of that GOP.
            match packager.publisher() {
                Some(next) if ended && result.is_ok() && stream.ingest(next).is_some() => current = next,
                _ => break (result, ended),
            }
        };
        result = result.and(packager.finish(ours));
        // A publisher that connects meanwhile continues the playlist.
        let is_over = ended && superseded.run_until_cancelled(self.stays_ended()).await == Some(true);
        if is_over && result.is_ok() {
            result = self.end_playlist();
        }
        channel.update(|state| state.packaging = None);
        Ok(result?)
    }

    /// Keeps the term current. Returns true when the stream has ended, and false when it belongs to another edge or has another origin.
    async fn hold_term(&mut self, mut publisher: SessionId, origin: Origin) -> bool {
        let mut check_at = Instant::now() + CONFLICT_CHECK_INTERVAL;
        loop {
            let state = self.observe();
            let mut is_assigned = false;
            if let Some((session, term)) = claim(&state) {
                let has_other_input = match state.ingest {
                    Some(ingest) => ingest != origin,
                    None => session != publisher,
                };
                if has_other_input {
                    return false;
                }
                publisher = session;
                is_assigned = !term.at_ingest;
                self.update_term(term);
                if is_assigned && Instant::now() >= check_at {
                    let edge = &self.channels.cluster.edge;
                    let stream = self.stream.id();
                    let survey = self.channels.survey(stream, &state, StatusQuery::default()).await;
                    if survey.outranks(edge, stream, term) {
                        return false;
                    }
                    check_at = Instant::now() + CONFLICT_CHECK_INTERVAL;
                }
            } else if state.phase == Phase::Ended {
                return true;
            }
            tokio::select! {
                _ = self.state.changed() => {}
                () = sleep_until_some(is_assigned.then_some(check_at)) => {}
            }
        }
    }

    fn update_term(&self, term: Term) {
        let is_outdated = self.channel.read(|state| state.packaging.as_ref().is_some_and(|own| own.term != term));
        if is_outdated {
            self.channel.update(|state| {
                if let Some(own) = &mut state.packaging {
                    own.term = term;
                }
            });
        }
    }

    /// Whether the stream is still over after [`ENDLIST_DELAY`]. Returns as soon as it is not.
    async fn stays_ended(&mut self) -> bool {
        timeout(ENDLIST_DELAY, self.state.wait_for(|state| state.phase != Phase::Ended)).await.is_err()
    }

    fn end_playlist(&self) -> Result<(), media::hls::Error> {
        let is_open = self.channel.read(|state| state.window.position().is_some() && !state.window.is_ended());
        self.channel.apply(is_open.then_some(Event::End))
    }

    /// Also returns when the edge stops. Meanwhile it empties the window of a stream that has long ended.
    async fn wait_until(&mut self, condition: impl Fn(&StreamState) -> bool) {
        loop {
            let state = self.observe();
            if condition(&state) {
                return;
            }
            let expires_at = self.channel.read(|own| own.expires_at());
            let clear_at = if state.phase == Phase::Ended { expires_at } else { None };
            tokio::select! {
                _ = self.state.changed() => {}
                () = self.channels.stopping.cancelled() => return,
                () = sleep_until_some(clear_at) => {
                    self.channel.replace(Window::default());
                    self.channel.update(|state| state.placement = None);
                }
            }
        }
    }

    /// The stream's state. This also tells the channel's readers of a new placement.
    fn observe(&mut self) -> StreamState {
        let state = self.state.borrow_and_update().clone();
        if let Some(at) = state.live()
            && self.channel.read(|own| own.placement.as_ref() != Some(at))
        {
            self.channel.update(|own| own.placement = Some(Placement::clone(at)));
        }
        state
    }
}
