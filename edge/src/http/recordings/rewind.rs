//! Applies viewer limits and the callback to the media of running recordings.

use crate::{
    error::ApiError,
    http::request,
    protocols::hls::{Playback, Rewind},
    recordings::{Growth, Playable, Recordings},
};
use actix_web::{HttpRequest, http::Method};

/// A playlist must keep its URIs until its players have seen its end (RFC 8216, 6.2.1). This includes the wait for a publisher's return.
const URIS_KEPT_MS: u64 = 5 * 60_000;

/// What a request gets of a recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// A playlist or a download.
    Media,
    Segment,
    /// A picture, captions or the bounds of a cut.
    Description,
}

/// Applies the stream's viewer limits and callback if any of the recordings is running, and returns whether it did.
///
/// Unless segments are shared, running and just finished recordings get a viewer value (`?v=`) that names the client.
pub(super) async fn admit<'a>(
    req: &HttpRequest,
    playback: &Playback<'_>,
    recordings: &Recordings,
    content: Content,
    playables: impl IntoIterator<Item = &'a mut Playable>,
) -> Result<bool, ApiError> {
    let is_free = content == Content::Description || (content == Content::Segment && playback.shares_segments());
    if is_free || !playback.is_restricted() {
        return Ok(false);
    }
    let query = req.query_string();
    let mut is_running = false;
    for playable in playables {
        let growth = Box::pin(recordings.growth(playable)).await?;
        is_running |= growth == Growth::Running;
        let names_client = match growth {
            Growth::Running => true,
            Growth::Finished { last_ms } => {
                last_ms.is_some_and(|ms| kit::clock::unix_ms().saturating_sub(ms) < URIS_KEPT_MS)
            }
        };
        if names_client && !playback.shares_segments() {
            playable.value = Some(playback.seated_value(playable.id, playable.value.as_deref(), query)?);
        }
    }
    if is_running {
        let rewind = Rewind { query, page: request::page(req), is_head: req.method() == Method::HEAD };
        Box::pin(playback.rewind(&rewind)).await?;
    }
    Ok(is_running)
}
