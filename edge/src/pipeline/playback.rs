//! Reads one video and one audio track of a stream, for an RTMP, HTTP-FLV or SRT viewer or for a restream.

mod copy;
mod flv;

pub(crate) use flv::FlvPlayback;

use crate::{
    clients::{broker::Grant, sessions::Lease},
    pipeline::{
        buffer::BufferReader,
        pace::{Pace, Urgency},
        stream::{Demand, Stream},
        upstream::{Upstream, node::current_buffer},
    },
};
use copy::CopyPull;
use media::{AudioChoice, Catalog, Frame, MediaTime, Selection, TrackKind};
use std::sync::Arc;

/// The distance between the last frame of the original and the first of the copy.
const SWITCH_GAP: MediaTime = MediaTime::from_millis(20);

/// Reads the stream's buffer. If its video is not H.264, it changes for good to the copy, and takes the audio from the same origin.
#[derive(Debug)]
pub(crate) struct Playback {
    upstream: Arc<Upstream>,
    stream: Stream,
    selection: Selection,
    reader: BufferReader,
    demand: Demand,
    _urgency: Urgency,
    not_before_ms: u64,
    /// The receiver takes only H.264, and still reads the stream's buffer.
    may_switch: bool,
    /// The latest time that it has been given.
    end: Option<MediaTime>,
    /// Added to the timestamps of the current origin.
    offset: Option<MediaTime>,
}

impl Playback {
    pub(crate) fn new(upstream: &Arc<Upstream>, stream: &Stream, audio: AudioChoice) -> Self {
        let (buffer, demand) = current_buffer(upstream, stream);
        let selection = Selection::Program { audio, renditions: false };
        let reader = BufferReader::new(buffer, selection, &upstream.cluster.metrics);
        Self {
            upstream: upstream.clone(),
            stream: stream.clone(),
            _urgency: stream.pacing().require(Pace::Buffer),
            selection,
            reader,
            demand,
            not_before_ms: 0,
            may_switch: true,
            end: None,
            offset: None,
        }
    }

    /// See [`BufferReader::set_not_before`].
    pub(crate) const fn set_not_before(&mut self, unix_ms: u64) {
        self.not_before_ms = unix_ms;
        self.reader.set_not_before(unix_ms);
    }

    /// See [`BufferReader::ready`].
    pub(crate) async fn ready(&self) {
        self.reader.ready().await;
    }

    /// Waits for the first frames, and for a track that starts late. Cancel safe.
    pub(crate) async fn catalog(&mut self) -> Arc<Catalog> {
        loop {
            self.ready().await;
            let switches = |catalog: &Catalog| self.may_switch && catalog.needs_copy();
            let is_complete = |catalog: &Catalog| TrackKind::ALL.iter().all(|kind| catalog.main(*kind).is_some());
            let catalog = self.reader.catalog(|catalog| switches(catalog) || is_complete(catalog)).await;
            if !switches(&catalog) {
                return catalog;
            }
            self.switch();
        }
    }

    /// See [`BufferReader::read`].
    pub(crate) fn read(&mut self, mut take: impl FnMut(&Frame)) {
        let mut switches = false;
        self.reader.read(|frame| {
            switches |= self.may_switch && frame.payload.catalog.needs_copy();
            if !switches {
                let offset =
                    *self.offset.get_or_insert(self.end.map_or(MediaTime::ZERO, |end| end + SWITCH_GAP - frame.dts));
                self.end = self.end.max(Some(frame.pts + offset));
                if offset == MediaTime::ZERO { take(frame) } else { take(&frame.clone().at(frame.dts + offset)) }
            }
        });
        if switches {
            self.switch();
        }
    }

    fn switch(&mut self) {
        let copy = self.stream.child::<CopyPull>(&self.upstream);
        self.reader = BufferReader::new(copy.buffer.clone(), self.selection, &self.upstream.cluster.metrics);
        self.reader.set_not_before(self.not_before_ms);
        self.demand = copy.demand;
        self.may_switch = false;
        self.offset = None;
    }
}

/// Opens the session of an RTMP or HTTP-FLV viewer.
pub(crate) fn open_viewer(grant: Grant) -> (Lease, FlvPlayback) {
    let mut playback = Playback::new(&grant.broker.upstream, &grant.stream, grant.request.audio);
    playback.set_not_before(grant.bounds.not_before_ms);
    playback.may_switch = !grant.request.original;
    (grant.open_viewer(), playback.into())
}
