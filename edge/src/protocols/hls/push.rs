//! Sends a rendition's playlists and parts down one response ([`proto::wire::hls_push`]).
//!
//! An update stands for a blocking reload and the requests for its parts, and is checked and counted as they are. It is made only when the
//! connection has taken the previous one, so nothing queues up for a slow viewer.

use super::{Ask, Hls, access::Right, playlist::Template};
use crate::error::ApiError;
use bytes::Bytes;
use media::hls::{Found, GapListing, Layout, Name, Variant, Window};
use proto::{
    StreamId,
    wire::hls_push::{Head, PartHead},
};
use std::sync::Arc;

/// A viewer who is further behind is refused. Its player does better with whole segments or a smaller rendition.
const PARTS_BEHIND_MAX: usize = 16;
/// The same for the first update, which has every part from the one at which the player starts.
const PARTS_AT_START_MAX: usize = 64;

/// A viewer's place in a rendition.
pub(crate) struct PushCursor {
    pub(crate) stream: StreamId,
    pub(crate) variant: Variant,
    pub(crate) layout: Layout,
    pub(crate) ask: Ask,
    /// The `_HLS_msn` and `_HLS_part` of the next update.
    pub(crate) position: (u64, u32),
    /// The right with which the previous update was made.
    pub(crate) right: Option<Right>,
}

pub(crate) struct PushedUpdate {
    /// The head with the playlist, and then the parts, whose bytes all viewers share.
    pub(crate) chunks: Vec<Bytes>,
    /// The playlist has ended or stopped growing.
    pub(crate) is_last: bool,
}

/// What an update takes from one state of the window.
struct Contents {
    template: Arc<Template>,
    parts: Vec<(Name, Found)>,
    next: (u64, u32),
    is_ended: bool,
    has_ladder: bool,
}

impl PushCursor {
    /// `None` if the rendition is gone, or the viewer is too far behind.
    fn contents(&self, permitted: &Window, template: Arc<Template>) -> Option<Contents> {
        let window = permitted.variant(self.variant)?;
        let names = window.parts_from(self.layout, self.position);
        let parts_max = if self.right.is_some() { PARTS_BEHIND_MAX } else { PARTS_AT_START_MAX };
        if names.len() > parts_max {
            return None;
        }
        Some(Contents {
            template,
            parts: names.into_iter().map(|name| (name, window.find_tracks(&name, self.variant.tracks))).collect(),
            next: window.next_position(self.layout)?,
            is_ended: window.is_ended(),
            has_ladder: permitted.has_ladder(),
        })
    }
}

impl Hls {
    /// Behind a CDN nothing is pushed, because every viewer's response would have to come from an edge.
    pub(crate) fn check_push(&self, variant: Variant, layout: Layout) -> Result<(), ApiError> {
        if self.cdn || !layout.has_parts() || variant.tracks.is_captions() {
            return Err(ApiError::RouteNotFound);
        }
        if self.cluster.drain.noticed.is_cancelled() { Err(ApiError::Leaving) } else { Ok(()) }
    }

    /// Waits for the update at the cursor, and moves the cursor past it.
    pub(crate) async fn next_update(&self, cursor: &mut PushCursor) -> Result<PushedUpdate, ApiError> {
        let PushCursor { ref stream, variant, layout, ref ask, position: (msn, part), right } = *cursor;
        self.check_push(variant, layout)?;
        let right = match right {
            Some(right) => right,
            None => self.playlist_viewer(stream, ask).await?.0,
        };
        let channel = self.await_playlist(stream, (variant, layout), right, Some((msn, Some(part)))).await?.channel;
        // The session may have ended during the wait.
        let (right, viewer) = self.live_viewer(stream, ask).await?;
        let viewer = viewer.ok_or(ApiError::SessionNotFound)?;
        let contents = channel.read(|state| {
            state.view(right.from_ms, |window, playlists| {
                window.position().ok_or(ApiError::StreamNotLive)?;
                let skip = false;
                let template = playlists.get(window, stream, (variant, layout), skip, GapListing::Listed);
                template.and_then(|template| cursor.contents(window, template)).ok_or(ApiError::SegmentNotFound)
            })
        })?;
        self.note_playlist(&viewer, layout, contents.has_ladder.then_some(variant));
        let playlist = contents.template.pushed(self.names_viewer(right, &viewer));
        let mut head =
            Head { msn: contents.next.0, part: contents.next.1, playlist: playlist.len(), parts: Vec::new() };
        let mut chunks = Vec::new();
        for (name, found) in contents.parts {
            let body = self.body_of(stream, variant, name, found)?;
            let file = format!("{variant}{name}");
            self.seat_sharer(&viewer, &file, body.len() as u64, body.len() as u64).await?;
            head.parts.push(PartHead { name: format!("{stream}.{file}"), size: body.len() });
            chunks.push(body);
        }
        let mut start = head.encode();
        start.extend_from_slice(playlist);
        chunks.insert(0, start.into());
        viewer.traffic.sent(chunks.iter().map(|chunk| chunk.len() as u64).sum());
        let is_last = contents.is_ended || contents.next <= cursor.position;
        cursor.position = contents.next;
        cursor.right = Some(right);
        Ok(PushedUpdate { chunks, is_last })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocols::hls::{playlist::Playlists, snapshot::tests::window};
    use media::hls::Container;

    #[test]
    fn a_viewer_may_start_further_back_than_it_may_fall_behind() {
        let window = window(1, 30);
        let stream = StreamId::parse("cam").unwrap();
        let variant = Variant::ORIGINAL;
        let layout = Layout::short(Container::Fmp4);
        let template =
            Playlists::default().get(&window, &stream, (variant, layout), false, GapListing::Listed).unwrap();
        let client = [127, 0, 0, 1].into();
        let largest_update = |right| {
            let positions = window.segments().flat_map(|segment| (0..12).map(|part| (segment.sequence, part)));
            let sizes = positions.filter_map(|position| {
                let ask = Ask { credential: None, viewer: None, client };
                let cursor = PushCursor { stream: stream.clone(), variant, layout, ask, position, right };
                Some(cursor.contents(&window, template.clone())?.parts.len())
            });
            sizes.max()
        };
        assert_eq!(largest_update(None), Some(64));
        assert_eq!(largest_update(Some(Right { client, token: None, from_ms: 0 })), Some(16));
    }
}
