//! An SRT publisher as the source of a [`Publishing`](crate::pipeline::ingest::Publishing).

use super::{POLL_INTERVAL, feed::Writer, libsrt::Socket};
use crate::{
    clients::sessions::Session,
    metrics::Ended,
    pipeline::ingest::{Encoder, Ingest},
};
use media::{
    Fault, Frame,
    format::mpegts::{Aligner, Demuxer},
};
use proto::{
    api::SrtConnection,
    wire::srt::{TrackSelection, session::Ended as Disconnect},
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::oneshot,
    time::{Instant, Interval, MissedTickBehavior, interval_at},
};

const STATS_INTERVAL: Duration = Duration::from_millis(500);
/// How much is read per poll, so that one publisher's backlog does not hold up its thread.
const READ_LEN_MAX: usize = 256 * 1024;
/// After a publisher has left, its last packets are due within its latency, plus this.
const DRAIN_MARGIN: Duration = Duration::from_millis(30);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct SrtEncoder {
    socket: Socket,
    /// The relay's report that the caller has gone.
    disconnect: oneshot::Receiver<Disconnect>,
    drained_at: Option<Instant>,
    /// Set once nothing more is read.
    ended: Option<Ended>,
    polls: Interval,
    aligner: Aligner,
    feed: Writer,
    demuxer: Demuxer,
    ingest: Ingest,
    connection: SrtConnection,
    started: Instant,
    received_at: Instant,
    stats_at: Instant,
}

impl SrtEncoder {
    pub(super) fn new(
        (socket, disconnect): (Socket, oneshot::Receiver<Disconnect>),
        encrypted: bool,
        tracks: TrackSelection,
        feed: Writer,
        ingest: Ingest,
    ) -> Self {
        // A socket that is already broken fails at the first read.
        let connection =
            SrtConnection { latency_ms: socket.latency_ms().unwrap_or(0), encrypted, ..Default::default() };
        let now = Instant::now();
        // All publishers of a thread are polled at the same instants, so that it wakes once for them.
        let phase = kit::clock::since_epoch().as_micros() % POLL_INTERVAL.as_micros();
        let mut polls = interval_at(now - Duration::from_micros(phase.try_into().unwrap_or(0)), POLL_INTERVAL);
        polls.set_missed_tick_behavior(MissedTickBehavior::Skip);
        Self {
            socket,
            disconnect,
            drained_at: None,
            ended: None,
            polls,
            aligner: Aligner::default(),
            feed,
            demuxer: Demuxer::new(tracks),
            ingest,
            connection,
            started: now,
            received_at: now,
            stats_at: now,
        }
    }

    /// Moves what libsrt has ready into the feed and the ingest.
    fn read(&mut self) -> Result<(), Ended> {
        let (mut data, mut result) = (Vec::new(), Ok(true));
        while result == Ok(true) && data.len() < READ_LEN_MAX {
            result = self.socket.receive(&mut data);
        }
        if !data.is_empty() {
            self.received_at = Instant::now();
            self.ingest.session.traffic.received(data.len() as u64);
        }
        let (packets, mut demuxed) = (self.aligner.push(&data).map_err(|_| Ended::InvalidMedia)?, Vec::new());
        self.demuxer.push(self.started.elapsed(), &packets, &mut demuxed);
        self.feed.push(packets);
        self.ingest.expect(self.demuxer.tracks());
        demuxed.into_iter().for_each(|item| self.ingest.push(item));
        match result {
            Ok(true) => Ok(()),
            Ok(false) => self.check_disconnect(),
            Err(_) => Err(Ended::Client),
        }
    }

    fn check_disconnect(&mut self) -> Result<(), Ended> {
        match (self.drained_at, self.disconnect.try_recv()) {
            (Some(at), _) if Instant::now() >= at => return Err(Ended::Unpublished),
            (None, Ok(Disconnect::CallerLeft)) => {
                let latency = Duration::from_millis(self.connection.latency_ms.into());
                self.drained_at = Some(Instant::now() + (latency + DRAIN_MARGIN).min(DRAIN_TIMEOUT));
            }
            (None, Ok(_) | Err(oneshot::error::TryRecvError::Closed)) => return Err(Ended::Client),
            (Some(_), _) | (None, Err(oneshot::error::TryRecvError::Empty)) => {}
        }
        Ok(())
    }

    /// Takes the frames that were waiting for their end, and returns why the stream ended.
    fn finish(&mut self, how: Ended) -> Ended {
        let mut last = Vec::new();
        self.demuxer.finish(&mut last);
        last.into_iter().for_each(|item| self.ingest.push(item));
        self.ingest.finish();
        if how == Ended::InvalidMedia || self.aligner.finish().is_err() {
            tracing::info!(session.id = %self.ingest.session.id(), "an SRT publisher sent something other than MPEG-TS");
            return Ended::InvalidMedia;
        }
        how
    }

    fn update_health(&mut self) {
        self.stats_at = Instant::now() + STATS_INTERVAL;
        let Ok(stats) = self.socket.take_stats() else { return };
        let connection = &mut self.connection;
        connection.rtt_ms = (stats.rtt_ms * 10.0).round() / 10.0;
        connection.packets_received += stats.received;
        connection.packets_lost += stats.lost;
        connection.packets_retransmitted += stats.retransmitted;
        connection.packets_dropped += stats.dropped;
        self.ingest.session.probe.with(|inspector, _| inspector.srt = Some(*connection));
        if self.demuxer.has_other_tracks() {
            self.ingest.fault(Fault::OtherTracks);
        }
        if self.demuxer.is_selection_missing() {
            self.ingest.fault(Fault::TrackNotFound);
        }
    }
}

impl Encoder for SrtEncoder {
    async fn receive(&mut self, frames: &mut Vec<Frame>) -> Result<(), Ended> {
        self.polls.tick().await;
        if Instant::now() >= self.stats_at {
            self.update_health();
        }
        if self.ended.is_none()
            && let Err(how) = self.read()
        {
            self.ended = Some(self.finish(how));
        }
        self.ingest.take(frames);
        self.ended.filter(|_| self.ingest.is_drained()).map_or(Ok(()), Err)
    }

    fn idle(&self) -> Duration {
        self.received_at.elapsed()
    }

    fn set_session(&mut self, session: Arc<Session>) {
        self.feed.set_publisher(session.id());
        self.ingest.set_session(session);
    }
}
