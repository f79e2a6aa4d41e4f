//! Follows one media playlist. A failed request is repeated, and a segment that stays unavailable is skipped.

use super::loader::Loader;
use crate::protocols::sources::{
    error::Error,
    fetch::{AUDIO_SEGMENT, Fetcher, SEGMENT},
    sink::Item,
};
use media::{Demuxed, Language, PerTrack, Track, TrackId, TrackKind};
use pull::hls::{Cursor, MediaPlaylist, Segment};
use std::time::Duration;
use tokio::{sync::mpsc, time::sleep};
use url::Url;

/// A playlist is reloaded after half its target duration, within these bounds.
const RELOAD_INTERVAL_MIN: Duration = Duration::from_millis(500);
const RELOAD_INTERVAL_MAX: Duration = Duration::from_secs(5);
/// A request may stall for one target duration, within these bounds, and for longer at each retry.
const IDLE_TIMEOUT_MIN: Duration = Duration::from_secs(2);
const IDLE_TIMEOUT_MAX: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
const ATTEMPTS_MAX: u32 = 3;
/// A playlist is given up after this many failed reloads, or unavailable segments, in a row.
const RELOADS_MAX: u32 = 8;
const SKIPPED_MAX: u32 = 3;

/// Which tracks of the segments are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// All. If the audio is one of several renditions, it becomes this track.
    Variant(Option<(TrackId, Option<Language>)>),
    Video,
    Audio(TrackId, Option<Language>),
}

impl Role {
    /// Drops what belongs to an unused track, and gives audio its track ID and language.
    fn apply(self, item: Item) -> Option<Item> {
        let (has_video, audio) = match self {
            Self::Variant(None) => return Some(item),
            Self::Variant(audio) => (true, audio),
            Self::Video => (true, None),
            Self::Audio(id, language) => (false, Some((id, language))),
        };
        let rename = |track: &Track| match track.id.kind {
            TrackKind::Video | TrackKind::Data => has_video.then(|| track.clone()),
            TrackKind::Audio => audio.filter(|_| track.id.is_main()).map(|(id, language)| Track {
                id,
                language: language.or(track.language),
                ..track.clone()
            }),
        };
        match item {
            Item::Demuxed(Demuxed::Frame(frame)) => {
                let renamed = rename(frame.format()?)?;
                Some(Item::Demuxed(Demuxed::Frame(frame.with_format(|track| *track = renamed))))
            }
            Item::Demuxed(Demuxed::Track(track)) => rename(&track).map(Demuxed::Track).map(Item::Demuxed),
            Item::Demuxed(Demuxed::Cue(..)) => has_video.then_some(item),
            Item::Expect(tracks) => has_video.then_some(Item::Expect(PerTrack { audio: true, ..tracks })),
            Item::Raw(_) | Item::Demuxed(_) => Some(item),
        }
    }
}

pub(super) struct Follower<'a> {
    loader: Loader<'a>,
    pub(super) role: Role,
    cursor: Cursor,
    out: mpsc::Sender<Vec<Item>>,
}

impl<'a> Follower<'a> {
    pub(super) fn new(fetcher: &'a Fetcher<'a>, role: Role, out: mpsc::Sender<Vec<Item>>) -> Self {
        let limit = if matches!(role, Role::Audio(..)) { AUDIO_SEGMENT } else { SEGMENT };
        Self { loader: Loader::new(fetcher, limit), role, cursor: Cursor::default(), out }
    }

    /// Follows an audio rendition, and starts again after each error, because audio never ends the pull.
    pub(super) async fn persist(mut self, url: Url) {
        while self.follow(&url, None).await.is_err()
            && self.send(vec![Item::Demuxed(Demuxed::OtherTrack)]).await.is_ok()
        {
            sleep(RELOAD_INTERVAL_MAX).await;
        }
    }

    async fn send(&self, items: Vec<Item>) -> Result<(), Error> {
        if items.is_empty() {
            return Ok(());
        }
        self.out
            .send(items.into_iter().filter_map(|item| self.role.apply(item)).collect())
            .await
            .map_err(|_| Error::Interrupted)
    }

    /// Loads the playlist with one retry, and returns it with its URL after redirects.
    pub(super) async fn first_playlist(&self, url: &Url) -> Result<(MediaPlaylist, Url), Error> {
        match self.loader.playlist(url, IDLE_TIMEOUT_MAX).await {
            Err(error) if error.is_transient() && !matches!(error, Error::Timeout) => sleep(RETRY_INTERVAL).await,
            result => return result,
        }
        self.loader.playlist(url, IDLE_TIMEOUT_MAX).await
    }

    /// Sends the frames of each new segment, until the playlist ends.
    pub(super) async fn follow(&mut self, url: &Url, first: Option<(MediaPlaylist, Url)>) -> Result<(), Error> {
        let (mut playlist, mut base) = if let Some(first) = first { first } else { self.first_playlist(url).await? };
        let mut skipped = 0;
        let mut has_break = true;
        loop {
            let (due, continues) = self.cursor.due(&playlist);
            let idle_timeout = playlist.target_duration.clamp(IDLE_TIMEOUT_MIN, IDLE_TIMEOUT_MAX);
            has_break |= !continues && !due.is_empty();
            for segment in due {
                self.cursor.pass(segment);
                let starts_anew = has_break || segment.is_discontinuous;
                has_break = segment.is_gap;
                if starts_anew {
                    let rest = self.loader.finish();
                    self.send(rest).await?;
                }
                if segment.is_gap {
                    continue;
                }
                let items = match self.segment(&base, segment, idle_timeout).await {
                    Ok(items) => {
                        skipped = 0;
                        items
                    }
                    Err(error) if !error.is_transient() => return Err(error),
                    Err(error) if skipped + 1 == SKIPPED_MAX => return Err(Error::Segment(Box::new(error))),
                    Err(_) => {
                        skipped += 1;
                        has_break = true;
                        vec![Item::Demuxed(Demuxed::Loss)]
                    }
                };
                self.send(items).await?;
            }
            if playlist.has_ended {
                let rest = self.loader.finish();
                return self.send(rest).await;
            }
            let interval = (playlist.target_duration / 2).clamp(RELOAD_INTERVAL_MIN, RELOAD_INTERVAL_MAX);
            (playlist, base) = self.reload(url, &base, interval, idle_timeout).await?;
        }
    }

    /// Tries both URLs in turn, because the target of a redirect may hold a session, or may have expired.
    async fn reload(
        &self,
        original: &Url,
        redirected: &Url,
        interval: Duration,
        idle_timeout: Duration,
    ) -> Result<(MediaPlaylist, Url), Error> {
        let mut attempt = 1;
        loop {
            sleep(if attempt == 2 { RETRY_INTERVAL } else { interval }).await;
            let url = if attempt % 2 == 1 { redirected } else { original };
            match self.loader.playlist(url, idle_timeout * attempt).await {
                Err(error) if error.is_transient() && attempt < RELOADS_MAX => attempt += 1,
                result => return result,
            }
        }
    }

    async fn segment(&mut self, base: &Url, segment: &Segment, idle_timeout: Duration) -> Result<Vec<Item>, Error> {
        for attempt in 1..ATTEMPTS_MAX {
            match self.loader.segment(base, segment, idle_timeout * attempt).await {
                // Some origins list a segment before they have it.
                Err(error) if error.is_transient() => sleep(segment.duration.min(idle_timeout) * attempt / 3).await,
                result => return result,
            }
        }
        self.loader.segment(base, segment, idle_timeout * ATTEMPTS_MAX).await
    }
}
