//! Waits for a source's first keyframe. Most cameras start a new client in the middle of a GOP.

use super::{
    error::Error,
    sink::{Item, MEDIA_TIMEOUT},
};
use media::{
    Demuxed, Frame, TrackId,
    format::{
        flv::{Parser, Tag},
        normalize::Normalizer,
    },
};
use proto::wire::rtmp::message::kind;
use std::time::Duration;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

/// A source has only audio if nothing has announced video this long after its first frame.
const VIDEO_TIMEOUT: Duration = Duration::from_secs(3);
/// The limit on headers and metadata before the first frame.
pub(super) const EARLY_MAX: usize = 64;

/// Returns the keyframe, or `None` without video. `early` gets the headers and the last item, and none of the frames before that.
pub(super) async fn first(items: &mut mpsc::Receiver<Item>, early: &mut Vec<Item>) -> Result<Option<Frame>, Error> {
    let mut parser = Parser::default();
    let mut normalizer = Normalizer::default();
    let mut has_video = false;
    let mut started = None;
    loop {
        let item = timeout(2 * MEDIA_TIMEOUT, items.recv()).await.ok().flatten().ok_or(Error::Silent)?;
        let mut raw = Vec::new();
        let mut normalized = Vec::new();
        match &item {
            Item::Raw(tag) => {
                for part in parts(tag) {
                    parser.push(part, &mut raw);
                }
            }
            Item::Demuxed(demuxed) => raw.push(demuxed.clone()),
            Item::Expect(tracks) => has_video |= tracks.video,
        }
        has_video |= raw.iter().any(|it| {
            matches!(
                it,
                Demuxed::Track(media::Track { id: TrackId::VIDEO, .. })
                    | Demuxed::Frame(Frame { track: TrackId::VIDEO, .. })
            )
        });
        raw.into_iter().for_each(|demuxed| normalizer.push(demuxed, &mut normalized));
        let keyframe =
            normalized.iter().filter_map(Demuxed::frame).find(|frame| frame.keyframe && frame.track == TrackId::VIDEO);
        let is_media =
            normalized.iter().any(|it| matches!(it, Demuxed::Frame(_) | Demuxed::Unusable(_) | Demuxed::Loss));
        if keyframe.is_some()
            || (is_media && !has_video && started.get_or_insert_with(Instant::now).elapsed() >= VIDEO_TIMEOUT)
        {
            early.push(item);
            return Ok(keyframe.cloned());
        }
        if !is_media && early.len() < EARLY_MAX {
            early.push(item);
        }
    }
}

fn parts(tag: &Tag) -> Vec<Tag> {
    let mut rest = &*tag.body;
    let next = || Tag::take(&mut rest).map(|part| Tag::new(part.tag_type, part.timestamp, part.body.to_vec()));
    if tag.tag_type == kind::AGGREGATE { std::iter::from_fn(next).collect() } else { vec![tag.clone()] }
}
