//! The task behind a channel. It packages the stream, follows the edge that does, or waits, as [`super::core`] decides.

use super::{
    channel::{Channel, Packaging},
    channels::Channels,
    core::{Candidate, Decision, Survey, Term},
    packager::Packager,
    presence::{Observer, Presence},
    replication::StatusQuery,
};
use crate::{renditions::Renditions, rtmp::Frames, stream::Demand};
use media::hls::{Event, Window};
use proto::{EdgeId, SessionId};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often a packager without the publisher checks for a second packager.
const CONFLICT_CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// How long the last frames of a stream take to come back from the media node.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(600);
/// hls.js stops fetching a segment's parts when it sees `EXT-X-ENDLIST`.
const ENDLIST_DELAY: Duration = Duration::from_secs(1);
const SURVEY_INTERVAL_MAX: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Supervisor {
    channels: Arc<Channels>,
    channel: Arc<Channel>,
    observer: Observer,
    orphaned_since: Option<Instant>,
    /// The publisher whose edge was followed last.
    followed: Option<SessionId>,
}

impl Supervisor {
    pub(super) fn new(channels: Arc<Channels>, channel: Arc<Channel>) -> Self {
        Self { channels, channel, observer: Observer::new(), orphaned_since: None, followed: None }
    }

    pub(super) async fn run(mut self) {
        while !self.channels.stopping.is_cancelled() && !self.channels.close_if_idle(&self.channel) {
            if let Err(error) = Box::pin(self.step()).await {
                tracing::warn!(stream.id = %self.channel.stream, error = format!("{error:#}"), "HLS was interrupted");
                sleep(RETRY_INTERVAL).await;
            }
        }
        self.channel.update(|state| state.closed = true);
    }

    async fn step(&mut self) -> anyhow::Result<()> {
        let (channels, channel, presence) = (self.channels.clone(), self.channel.clone(), self.observe().await);
        let (stream, term) = (&channel.stream, presence.term());
        let takeover = term.filter(|term| term.at_ingest).map(|term| term.epoch);
        // Frames queue up during the survey, so that a slow edge does not cost the start of the stream.
        let tap = if takeover.is_some() { Some(channels.streams.tap(stream).await?) } else { None };
        let survey =
            channels.survey(stream, term.map_or(0, |term| term.epoch), StatusQuery { takeover, assign: false }).await;
        channel.update(|state| state.placement = state.placement.take().or_else(|| survey.placement().cloned()));
        self.orphaned_since = term.map(|_| self.orphaned_since.unwrap_or_else(Instant::now));
        let decision = survey.decide(Candidate {
            edge: &channels.cluster.edge,
            stream,
            term,
            has_publisher: channels.has_publisher(stream),
            orphaned_for: self.orphaned_since.map_or(Duration::ZERO, |since| since.elapsed()),
            ingest_lost: matches!(presence, Presence::Live(publisher, _) if self.followed == Some(publisher)),
        });
        if let Decision::Follow(edge, term) = decision {
            drop(tap);
            return self.follow(edge, term).await;
        }
        self.catch_up(&survey).await;
        match (decision, presence) {
            (Decision::Package(term), Presence::Live(publisher, _)) => {
                let tap = if let Some(tap) = tap { tap } else { channels.streams.tap(stream).await? };
                return self.package(publisher, term, tap).await;
            }
            (Decision::Assign(edge), _) => channels.assign(edge, stream).await?,
            (_, Presence::Ended) => self.end_playlist()?,
            (_, Presence::Live(..) | Presence::Interrupted) => {}
        }
        // A survey is a request to every edge, so a stream that stays without a packager backs off.
        let retry_at = self.orphaned_since.map(|since| Instant::now() + since.elapsed().min(SURVEY_INTERVAL_MAX));
        self.wait_until(|now| now != presence || retry_at.is_some_and(|at| at <= Instant::now())).await;
        Ok(())
    }

    /// Adopts the most advanced window in the cluster, which has everything that viewers can still be given.
    async fn catch_up(&self, survey: &Survey) {
        if let Some(edge) = survey.ahead_of(self.channel.read(|state| state.window.position()))
            && let Err(error) = self.channels.copy_from(edge, &self.channel).await
        {
            tracing::warn!(stream.id = %self.channel.stream, peer = %edge, %error, "cannot copy an HLS window");
        }
        self.channel.update(|state| state.settled = true);
    }

    async fn follow(&mut self, edge: &EdgeId, term: Term) -> anyhow::Result<()> {
        let (channel, was_recorded) = (self.channel.clone(), self.channel.is_recorded());
        let feed = self.channels.copy_from(edge, &channel).await?;
        channel.update(|state| state.settled = true);
        self.orphaned_since = None;
        let publisher =
            || channel.read(|state| state.placement.as_ref().map(|at| at.session)).filter(|_| term.at_ingest);
        self.followed = publisher();
        // The packager learns of a recording from the request, so a change needs a new one.
        let is_outdated = |now: Presence| {
            now.term().is_some_and(|own| own.at_ingest && own > term) || channel.is_recorded() != was_recorded
        };
        let result = tokio::select! {
            result = feed.follow(&channel) => result,
            () = self.wait_until(is_outdated) => Ok(()),
        };
        // A packager stops cleanly when a publisher connects elsewhere. If it fails, it still had the current one.
        result.inspect_err(|_| self.followed = publisher())
    }

    async fn package(&mut self, publisher: SessionId, term: Term, tap: (Frames, Demand)) -> anyhow::Result<()> {
        let (channels, channel, superseded) = (self.channels.clone(), self.channel.clone(), CancellationToken::new());
        tracing::info!(stream.id = %channel.stream, epoch = term.epoch, assigned = !term.at_ingest, "packaging HLS");
        channel.update(|state| state.packaging = Some(Packaging::new(term, superseded.clone())));
        self.orphaned_since = None;
        let renditions = Renditions::new(channels.transcoder.clone(), channels.streams.clone(), channel.stream.clone());
        let mut packager = Packager::new(&channel, tap, renditions);
        let ours = |session| session == publisher || channels.ingests(session);
        let (mut result, ended) = tokio::select! {
            result = packager.run(ours) => (result, false),
            presence = self.hold_term(publisher) => (Ok(()), presence == Presence::Ended),
            () = superseded.cancelled() => (Ok(()), false),
            () = channels.stopping.cancelled() => (Ok(()), false),
        };
        if ended || channels.stopping.is_cancelled() {
            let drain = superseded.run_until_cancelled(packager.run(ours));
            result = timeout(DRAIN_TIMEOUT, drain).await.ok().flatten().unwrap_or(result);
        }
        result = result.and(packager.finish());
        // A publisher that connects meanwhile continues the playlist.
        if ended
            && superseded.run_until_cancelled(sleep(ENDLIST_DELAY)).await.is_some()
            && self.observe().await == Presence::Ended
        {
            result = result.and_then(|()| self.end_playlist());
        }
        channel.touch();
        channel.update(|state| state.packaging = None);
        Ok(result?)
    }

    /// Keeps the term current. Returns when the stream has ended or belongs to another edge.
    async fn hold_term(&mut self, mut publisher: SessionId) -> Presence {
        let mut checked_at = Instant::now();
        loop {
            sleep(POLL_INTERVAL).await;
            let presence = self.observe().await;
            let term = match presence {
                Presence::Live(session, term) if session == publisher || term.at_ingest => {
                    publisher = session;
                    term
                }
                Presence::Interrupted => continue,
                Presence::Live(..) | Presence::Ended => return presence,
            };
            if self.channel.read(|state| state.packaging.as_ref().is_some_and(|own| own.term != term)) {
                self.channel.update(|state| state.packaging.iter_mut().for_each(|own| own.term = term));
            }
            if !term.at_ingest && checked_at.elapsed() >= CONFLICT_CHECK_INTERVAL {
                let (edge, stream) = (&self.channels.cluster.edge, &self.channel.stream);
                if self.channels.survey(stream, term.epoch, StatusQuery::default()).await.outranks(edge, stream, term) {
                    return presence;
                }
                checked_at = Instant::now();
            }
        }
    }

    fn end_playlist(&self) -> Result<(), media::hls::Error> {
        let is_open = self.channel.read(|state| state.window.position().is_some() && !state.window.is_ended());
        self.channel.apply(is_open.then_some(Event::End))
    }

    /// Also returns when the channel is no longer needed.
    async fn wait_until(&mut self, condition: impl Fn(Presence) -> bool) {
        while self.channels.stopping.run_until_cancelled(sleep(POLL_INTERVAL)).await.is_some() {
            let presence = self.observe().await;
            if condition(presence) || self.channel.is_idle() {
                return;
            }
            if presence == Presence::Ended && self.channel.read(|state| state.is_expired()) {
                self.channel.replace(Window::default());
                self.channel.update(|state| state.placement = None);
            }
        }
    }

    async fn observe(&mut self) -> Presence {
        self.observer.observe(&self.channels, &self.channel).await
    }
}
