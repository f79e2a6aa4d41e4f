//! Pulls an HTTP address: a playlist, or one endless response.
//!
//! The first bytes of the response decide its format.

use super::{
    error::Error,
    fetch::{Body, Fetcher},
    hls,
    segments::{Fragmented, PackedAudio, TransportStream},
    sink::{Item, RateLimit, Sink},
};
use crate::net::outbound::Outbound;
use media::{Demuxed, Frame, MediaTime, Track, TrackId, codec::Codec};
use pull::{
    auth::Login,
    http::{Container, Fragments, Images, SNIFF_LEN_MAX, split_id3, take_tag},
};
use std::time::Duration;
use tokio::time::Instant;
use url::Url;

/// A server may start its own source first.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(18);
/// The limit on ID3 tags before the media, which can include cover art.
const TAGS_LEN_MAX: usize = 1 << 20;
/// JPEG has no timestamps, so images are timed by their arrival, but no closer than this.
const IMAGE_INTERVAL_MIN: MediaTime = MediaTime::from_millis(15);
/// If a read of the body takes this long, no data was buffered.
const EMPTY_AFTER: Duration = Duration::from_millis(2);
/// A larger batch may have filled the receive window. The response is then read as it arrives, for [`PROMPT_DURATION`].
const BATCH_LEN_MAX: usize = 48 << 10;
const PROMPT_DURATION: Duration = Duration::from_secs(30);
const NOT_MEDIA: Error =
    Error::Input(pull::Error::Unreadable("HLS, FLV, MPEG-TS, fragmented MP4, Motion JPEG, AAC or MP3"));

pub(super) async fn pull(outbound: &Outbound, url: Url, login: Option<&Login>, sink: &mut Sink) -> Result<(), Error> {
    let fetcher = Fetcher::new(outbound, url.clone(), login)?;
    let mut body = fetcher.open(url.clone(), None, RESPONSE_TIMEOUT).await?;
    match recognize(&mut body).await? {
        Container::Playlist => return Box::pin(hls::pull(&fetcher, url, body, sink)).await,
        Container::Flv => {
            read(body, sink, |data| {
                let Some(tag) = take_tag(data)? else { return Ok(None) };
                Ok(Some(if tag.body.is_empty() { Vec::new() } else { vec![Item::Raw(tag)] }))
            })
            .await?
        }
        Container::TransportStream => {
            let mut stream = TransportStream::default();
            read(body, sink, |data| (!data.is_empty()).then(|| stream.push(&data.split())).transpose()).await?;
            sink.send_all(stream.finish()).await?;
        }
        Container::Audio => {
            let mut audio = PackedAudio::default();
            read(body, sink, |data| (!data.is_empty()).then(|| audio.push(&data.split())).transpose()).await?;
        }
        Container::Mp4 => fragments(body, sink).await?,
        Container::Images => images(body, sink).await?,
    }
    Err(Error::Closed)
}

async fn recognize(body: &mut Body) -> Result<Container, Error> {
    while body.data.len() <= TAGS_LEN_MAX && split_id3(&body.data).1.len() < SNIFF_LEN_MAX && body.fill().await? {
        if body.has_encoding("deflate") {
            return Ok(Container::Playlist);
        }
        if let Some(container) = Container::of(&body.data) {
            return Ok(container);
        }
    }
    Err(NOT_MEDIA)
}

/// `take` removes one piece of the input, or returns `None` if it needs more.
///
/// The HTTP client hides its socket, so batches are made by pausing whenever the response has been read empty.
async fn read(
    mut body: Body,
    sink: &mut Sink,
    mut take: impl FnMut(&mut bytes::BytesMut) -> Result<Option<Vec<Item>>, Error>,
) -> Result<(), Error> {
    let mut rate = RateLimit::default();
    let mut batch_len = 0;
    let mut prompt_until = Instant::now();
    let mut was_empty = false;
    loop {
        let before = body.data.len();
        let taken = take(&mut body.data)?;
        let rest = body.data.len();
        rate.count(before - rest)?;
        if let Some(items) = taken {
            sink.send_all(items).await?;
            continue;
        }
        if was_empty {
            if std::mem::take(&mut batch_len) > BATCH_LEN_MAX {
                prompt_until = Instant::now() + PROMPT_DURATION;
            } else if Instant::now() >= prompt_until {
                sink.next_batch().await;
            }
        }
        let asked_at = Instant::now();
        if !body.fill().await? {
            return Ok(());
        }
        was_empty = asked_at.elapsed() >= EMPTY_AFTER;
        batch_len += body.data.len() - rest;
    }
}

async fn fragments(body: Body, sink: &mut Sink) -> Result<(), Error> {
    let mut fragments = Fragments::default();
    let mut mp4 = None;
    read(body, sink, |data| {
        let Some((part, is_init)) = fragments.take(data)? else { return Ok(None) };
        if is_init {
            mp4 = Some(Fragmented::new(&part)?);
        }
        Ok(Some(mp4.as_mut().ok_or(NOT_MEDIA)?.push(&part)))
    })
    .await
}

async fn images(body: Body, sink: &mut Sink) -> Result<(), Error> {
    let _urgency = sink.urgency();
    let mut images = Images::default();
    let track = Track::new(TrackId::VIDEO, Codec::Mjpeg, Vec::new());
    let started = Instant::now();
    let mut time = MediaTime::ZERO;
    let mut count = 0_u64;
    let mut items = Vec::new();
    read(body, sink, |data| {
        let Some(image) = images.take(data)? else { return Ok(None) };
        time = (time + IMAGE_INTERVAL_MIN).max(started.elapsed().into());
        count += 1;
        let keyframe = true;
        items.push(Item::Demuxed(Demuxed::Frame(Frame::new(&track, (time, time), keyframe, image))));
        // Only a second image shows that this is video.
        Ok(Some(if count > 1 { std::mem::take(&mut items) } else { Vec::new() }))
    })
    .await?;
    if count > 1 { Ok(()) } else { Err(Error::Unsupported("a single image; use the address of the camera's video")) }
}
