//! Makes the bytes of the pieces at the ends of a cut, once per edge.

use super::pieces::Piece;
use crate::{
    error::ApiError,
    recordings::{
        convert::{Conversions, Work},
        name::SegmentName,
        reader::{DAMAGED, RecordingReader},
    },
};
use bytes::Bytes;
use media::{
    Frame, TrackId,
    format::cmaf::{self, Init, Timing},
};
use moka::{future::Cache, policy::EvictionPolicy};
use proto::StreamId;
use std::{collections::HashMap, sync::Arc, time::Duration};

const CACHE_BYTES: u64 = 128 * 1024 * 1024;
/// A player reaches the end of a replay, or asks for another range of its MP4, long after the start.
const CACHE_IDLE_TIMEOUT: Duration = Duration::from_secs(6 * 3_600);

/// Shared by all recordings of an edge.
#[derive(Debug)]
pub(crate) struct Renderer {
    conversions: Arc<Conversions>,
    /// By folder and name.
    rendered: Cache<(String, SegmentName), Bytes>,
}

impl Renderer {
    pub(in crate::recordings) fn new(conversions: Arc<Conversions>) -> Self {
        let weigh = |_: &(String, SegmentName), body: &Bytes| u32::try_from(body.len()).unwrap_or(u32::MAX);
        let cache = Cache::builder().max_capacity(CACHE_BYTES).weigher(weigh).time_to_idle(CACHE_IDLE_TIMEOUT);
        Self { conversions, rendered: cache.eviction_policy(EvictionPolicy::lru()).build() }
    }
}

/// The pieces that one client may read. Any other name of a piece is not found, even if its bytes are cached.
#[derive(Debug, Clone)]
pub(crate) struct Pieces {
    renderer: Arc<Renderer>,
    stream: StreamId,
    known: Arc<HashMap<SegmentName, Arc<Piece>>>,
    pinned: Arc<HashMap<SegmentName, Bytes>>,
}

impl Pieces {
    pub(in crate::recordings) fn new(renderer: Arc<Renderer>, stream: StreamId) -> Self {
        Self { renderer, stream, known: Arc::default(), pinned: Arc::default() }
    }

    pub(in crate::recordings) fn allow(&mut self, cut: Option<&super::Cut>) {
        if let Some(cut) = cut {
            Arc::make_mut(&mut self.known).extend(cut.pieces.iter().map(|(name, piece)| (*name, piece.clone())));
        }
    }

    /// Keeps these bytes for the piece. It might be encoded differently once the cache has dropped it.
    pub(in crate::recordings) fn pin(&mut self, name: SegmentName, body: Bytes) {
        Arc::make_mut(&mut self.pinned).insert(name, body);
    }

    /// `reader` is that of the piece's own recording.
    pub(in crate::recordings) async fn read(
        &self,
        reader: &RecordingReader,
        name: SegmentName,
    ) -> Result<Bytes, ApiError> {
        let piece = self.known.get(&name).ok_or(ApiError::SegmentNotFound)?;
        if let Some(body) = self.pinned.get(&name) {
            return Ok(body.clone());
        }
        let render = Box::pin(self.render(reader, name, piece));
        let body = self.renderer.rendered.try_get_with((reader.folder.to_string(), name), render).await;
        body.map_err(Arc::unwrap_or_clone)
    }

    async fn render(&self, reader: &RecordingReader, name: SegmentName, piece: &Piece) -> Result<Bytes, ApiError> {
        let init = reader.init(name.init().ok_or(DAMAGED)?).await?;
        let runs = Vec::from_iter(piece.excerpt.encoded_runs());
        let mut frames = Vec::new();
        for run in runs {
            frames.extend(self.encode(reader, &init, piece, run).await?);
        }
        let mut segments = Vec::new();
        for source in &piece.sources {
            segments.push(reader.original(*source).await?);
        }
        piece.excerpt.write(&init, &segments, &frames).map_err(|_| DAMAGED)
    }

    /// Each run starts with a keyframe, so the pieces of different edges can be mixed.
    async fn encode(
        &self,
        reader: &RecordingReader,
        init: &Init,
        piece: &Piece,
        run: &[Timing],
    ) -> Result<Vec<Frame>, ApiError> {
        let place = self.renderer.conversions.enter()?;
        let mut input = Vec::new();
        for name in &piece.inputs {
            let frames = cmaf::frames(init, &reader.original(*name).await?).map_err(|_| DAMAGED)?;
            input.extend(frames.into_iter().filter(|frame| frame.track == TrackId::VIDEO));
        }
        let work = Work::replacing(init, input, run).ok_or(DAMAGED)?;
        place.convert(&self.stream, &work).await
    }
}
