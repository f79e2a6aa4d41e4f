//! Loads a live stream or a growing recording as the watch page's hls.js does, and counts the samples in it.

use super::{
    client::{Client, Record, resolve},
    playout::Playout,
};
use crate::hls::{Media, Playlist, Position, variant};
use anyhow::Context as _;
use mp4_atom::{Any, DecodeMaybe as _, FourCC};
use reqwest::Method;
use std::{
    collections::VecDeque,
    convert::Infallible,
    time::{Duration, Instant},
};

/// `maxBufferLength` of hls.js.
const RECORDING_BUFFER: Duration = Duration::from_secs(30);
const VIDEO_FRAME: Duration = Duration::from_nanos(1_000_000_000 / 30);
const AAC_FRAME: Duration = Duration::from_nanos(1_024_000_000_000 / 48_000);

/// Follows the live edge with blocking reloads.
pub(super) async fn play_live(client: &Client, url: &str) -> anyhow::Result<Infallible> {
    probe(client, url).await?;
    let url = resolve(url, variant(&client.get(url).await?.text()?)?)?;
    let mut loader = Loader { client, playlist: &url, playout: |record| &mut record.live, init: None, video_track: 0 };
    let mut playlist = Playlist::parse(&client.get(&url).await?.text()?)?;
    let mut position = Position { part: 0, ..playlist.end() };
    loop {
        for media in playlist.since(Some(position))? {
            loader.load(media).await?;
        }
        position = playlist.end();
        let reload = format!("{}&_HLS_skip=YES", position.blocking(&url));
        playlist = Playlist::parse(&client.get(&reload).await?.text()?)?;
    }
}

/// Plays from the beginning.
pub(super) async fn play_recording(client: &Client, url: &str) -> anyhow::Result<Infallible> {
    probe(client, url).await?;
    let mut loader =
        Loader { client, playlist: url, playout: |record| &mut record.rewound, init: None, video_track: 0 };
    let (mut position, mut queue) = (None, VecDeque::new());
    let has_room = || client.record().rewound.video.buffered_until < Some(Instant::now() + RECORDING_BUFFER);
    loop {
        let text = client.get(url).await?.text()?;
        let target = text.lines().find_map(|line| line.strip_prefix("#EXT-X-TARGETDURATION:"));
        let target = Duration::from_secs(target.context("the playlist has no target duration")?.parse()?);
        let playlist = Playlist::parse(&text)?;
        let added = playlist.since(position.replace(playlist.end()))?;
        // RFC 8216, 6.3.4.
        let reload = tokio::time::sleep(if added.is_empty() { target / 2 } else { target });
        queue.extend(added);
        while has_room()
            && let Some(media) = queue.pop_front()
        {
            loader.load(media).await?;
        }
        reload.await;
    }
}

/// `look` of `web/src/play/hls.ts`: only the response to a GET has the reason for a refusal.
async fn probe(client: &Client, url: &str) -> anyhow::Result<()> {
    if client.send(client.request(Method::HEAD, url)).await.is_err() {
        client.get(url).await?;
    }
    Ok(())
}

struct Loader<'a> {
    client: &'a Client,
    playlist: &'a str,
    playout: fn(&mut Record) -> &mut Playout,
    init: Option<String>,
    video_track: u32,
}

impl Loader<'_> {
    async fn load(&mut self, media: Media) -> anyhow::Result<()> {
        // The query is a credential, which can change between reloads.
        let path = |uri: &str| uri.split('?').next().map(str::to_owned);
        if let Some(init) = media.init.filter(|init| self.init != path(init)) {
            self.read(&init).await?;
            self.init = path(&init);
        }
        self.read(&media.uri).await
    }

    async fn read(&mut self, uri: &str) -> anyhow::Result<()> {
        let response = self.client.get(&resolve(self.playlist, uri)?).await?;
        let (mut boxes, mut record) = (&*response.body, self.client.record());
        let Playout { video, audio } = (self.playout)(&mut record);
        while let Some(atom) = Any::decode_maybe(&mut boxes)? {
            if let Any::Moov(moov) = &atom {
                let track = moov.trak.iter().find(|track| track.mdia.hdlr.handler == FourCC::new(b"vide"));
                self.video_track = track.context("HLS has no video")?.tkhd.track_id;
            }
            let Any::Moof(moof) = atom else { continue };
            for fragment in moof.traf {
                let samples = u32::try_from(fragment.trun.iter().map(|run| run.samples.len()).sum::<usize>())?;
                if fragment.tfhd.track_id == self.video_track {
                    video.add(Instant::now(), Duration::ZERO, VIDEO_FRAME * samples);
                } else {
                    audio.add(Instant::now(), Duration::ZERO, AAC_FRAME * samples);
                }
            }
        }
        Ok(())
    }
}
