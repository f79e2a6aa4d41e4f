//! Reads an SRT publisher, as the source of a [`Publishing`](crate::pipeline::ingest::Publishing).
//!
//! Its transport stream goes unchanged to SRT viewers, and demuxed to ingest. libsrt delivers packets only after the
//! connection's latency, so reading goes on for that long after the caller has left.

use super::{
    feed::Writer,
    libsrt::{Receiver, Socket},
};
use crate::{
    clients::sessions::Session,
    metrics::Ended,
    pipeline::ingest::{Encoder, Ingest},
};
use media::{
    Demuxed, Fault, Frame,
    format::mpegts::{Aligner, Demuxer},
};
use proto::{
    api::SrtConnection,
    wire::srt::{TrackSelection, session::Ended as Disconnect},
};
use std::{sync::Arc, time::Duration};
use tokio::{sync::oneshot, time::Instant};

const STATS_INTERVAL: Duration = Duration::from_millis(500);
/// After a publisher has left, its last packets are due within its latency, plus this.
const DRAIN_MARGIN: Duration = Duration::from_millis(30);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// How a caller has gone, and when its last packet is due.
struct Departure {
    how: Ended,
    drained_at: Instant,
}

pub(super) struct SrtEncoder {
    receiver: Receiver,
    /// The relay's report that the caller has gone.
    disconnect: oneshot::Receiver<Disconnect>,
    departure: Option<Departure>,
    /// Set once nothing more is read.
    ended: Option<Ended>,
    aligner: Aligner,
    feed: Writer,
    demuxer: Demuxer,
    ingest: Ingest,
    demuxed: Vec<Demuxed>,
    encrypted: bool,
    /// When libsrt last had nothing more, in Unix milliseconds.
    emptied_ms: u64,
    started: Instant,
    received_at: Instant,
    stats_at: Instant,
}

impl SrtEncoder {
    pub(super) fn new(
        socket: Socket,
        disconnect: oneshot::Receiver<Disconnect>,
        encrypted: bool,
        tracks: TrackSelection,
        feed: Writer,
        ingest: Ingest,
    ) -> Self {
        let now = Instant::now();
        Self {
            receiver: Receiver::new(socket, ingest.pacing().clone()),
            disconnect,
            departure: None,
            ended: None,
            aligner: Aligner::default(),
            feed,
            demuxer: Demuxer::new(tracks),
            ingest,
            demuxed: Vec::new(),
            encrypted,
            emptied_ms: kit::clock::unix_ms(),
            started: now,
            received_at: now,
            stats_at: now,
        }
    }

    /// Moves what libsrt has ready into the feed and the ingest.
    fn read(&mut self) -> Result<(), Ended> {
        let result = self.receiver.read();
        let data = self.receiver.data();
        let now = Instant::now();
        if !data.is_empty() {
            self.received_at = now;
            self.ingest.session.traffic.received(data.len() as u64);
        }
        let packets = self.aligner.push(data).map_err(|_| Ended::InvalidMedia)?;
        self.demuxer.push(now - self.started, &packets, &mut self.demuxed);
        self.feed.push(packets, self.emptied_ms);
        self.ingest.expect(self.demuxer.tracks());
        self.demuxed.drain(..).for_each(|item| self.ingest.push(item));
        result.map_err(|_| Ended::Client)?;
        if self.receiver.has_backlog() {
            return Ok(());
        }
        self.emptied_ms = kit::clock::unix_ms();
        match self.departure {
            Some(Departure { how, drained_at }) if now >= drained_at => Err(how),
            Some(_) | None => Ok(()),
        }
    }

    fn depart(&mut self, why: Option<Disconnect>) {
        self.receiver.hurry();
        self.departure = Some(if matches!(why, Some(Disconnect::CallerLeft)) {
            let rest = (self.receiver.latency() + DRAIN_MARGIN).min(DRAIN_TIMEOUT);
            Departure { how: Ended::Unpublished, drained_at: Instant::now() + rest }
        } else {
            Departure { how: Ended::Client, drained_at: Instant::now() }
        });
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
        let connection = SrtConnection { encrypted: self.encrypted, ..self.receiver.connection };
        self.ingest.session.probe.with(|inspector, _| inspector.srt = Some(connection));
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
        tokio::select! {
            biased;
            why = &mut self.disconnect, if self.departure.is_none() => self.depart(why.ok()),
            () = self.receiver.tick() => {}
        }
        if Instant::now() >= self.stats_at {
            self.update_health();
        }
        if self.ended.is_none()
            && let Err(how) = self.read()
        {
            self.ended = Some(self.finish(how));
        }
        self.ingest.take(frames);
        match self.ended {
            Some(how) if self.ingest.is_drained() => Err(how),
            Some(_) | None => Ok(()),
        }
    }

    fn idle(&self) -> Duration {
        self.received_at.elapsed()
    }

    fn set_session(&mut self, session: Arc<Session>) {
        self.feed.set_publisher(session.id());
        self.ingest.set_session(session);
    }
}
