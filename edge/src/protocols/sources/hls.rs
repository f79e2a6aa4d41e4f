//! Pulls HLS: the best variant that works, and its audio renditions.
//!
//! Each media playlist has a [`Follower`], and the playout interleaves their segments in real time. If the variant fails
//! later, the next one with the same tracks takes its place.

mod follower;
mod loader;

use super::{
    error::Error,
    fetch::{Body, Fetcher},
    playout,
    segments::PREFETCHED,
    sink::{Item, MEDIA_TIMEOUT, Sink},
};
use follower::{Follower, Role};
use futures_util::future::join_all;
use loader::{join, parse};
use media::TrackId;
use pull::hls::{Playlist, Variant};
use std::time::Duration;
use tokio::sync::mpsc;
use url::Url;

/// `body` is the response to `url`.
pub(super) async fn pull(fetcher: &Fetcher<'_>, url: Url, body: Body, sink: &mut Sink) -> Result<(), Error> {
    let (out, segments) = mpsc::channel(PREFETCHED);
    let mut main = Follower::new(fetcher, Role::Variant(None), out);
    let (variants, base) = match parse(body).await? {
        (Playlist::Multivariant(variants), base) => (variants, base),
        (Playlist::Media(playlist), base) => {
            let delay = playlist.start_delay();
            let follow = async move { Box::pin(main.follow(&url, Some((playlist, base)))).await };
            return tokio::try_join!(follow, play(delay, vec![segments], sink)).map(drop);
        }
    };
    let mut variants = variants.into_iter();
    let mut error = None;
    let (variant, url, first) = loop {
        let Some(variant) = variants.next() else { return Err(error.unwrap_or(Error::Protocol("HLS"))) };
        let url = join(&base, &variant.uri)?;
        match main.first_playlist(&url).await {
            Ok(first) => break (variant, url, first),
            Err(cause @ Error::Password(_)) => return Err(cause),
            Err(cause) => error = error.or(Some(cause)),
        }
    };
    main.role = role(&variant);
    let delay = first.0.start_delay();
    let mut playlists = vec![segments];
    let mut renditions = Vec::new();
    for (index, rendition) in (0..).zip(&variant.audio) {
        let Some(Ok(url)) = rendition.uri.as_ref().map(|uri| join(&base, uri)) else { continue };
        let (out, segments) = mpsc::channel(PREFETCHED);
        playlists.push(segments);
        renditions
            .push(Follower::new(fetcher, Role::Audio(TrackId::audio(index), rendition.language), out).persist(url));
    }
    let follow = async move {
        let mut result = Box::pin(main.follow(&url, Some(first))).await;
        for other in variants.filter(|other| role(other) == role(&variant)) {
            if result.as_ref().is_err_and(|error| !matches!(error, Error::Password(_) | Error::Interrupted)) {
                result = Box::pin(main.follow(&join(&base, &other.uri)?, None)).await.or(result);
            }
        }
        result
    };
    let audio = async {
        join_all(renditions).await;
        std::future::pending().await
    };
    tokio::select! {
        result = async { tokio::try_join!(follow, play(delay, playlists, sink)) } => result.map(drop),
        never = audio => never,
    }
}

async fn play(delay: Duration, playlists: Vec<mpsc::Receiver<Vec<Item>>>, sink: &mut Sink) -> Result<(), Error> {
    tokio::time::sleep(delay.min(MEDIA_TIMEOUT)).await;
    playout::play(playlists, sink).await
}

/// Which tracks come from a variant's own segments.
fn role(variant: &Variant) -> Role {
    match (0..).zip(&variant.audio).find(|(_, rendition)| rendition.uri.is_none()) {
        Some((index, own)) => Role::Variant(Some((TrackId::audio(index), own.language))),
        None if variant.audio.is_empty() => Role::Variant(None),
        None => Role::Video,
    }
}
