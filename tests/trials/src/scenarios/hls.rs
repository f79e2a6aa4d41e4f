//! Counts the samples in HLS media, and loads a growing recording as the watch page's hls.js does.

use super::{
    client::{Client, Record, resolve},
    playout::Playout,
};
use crate::hls::{Media, Playlist};
use anyhow::Context as _;
use mp4_atom::{Any, DecodeAtom as _, DecodeMaybe as _, FourCC, Header};
use std::{
    collections::VecDeque,
    convert::Infallible,
    time::{Duration, Instant},
};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// `maxBufferLength` of hls.js.
const RECORDING_BUFFER: Duration = Duration::from_secs(30);
/// As in `web/src/play/cursor.ts`.
const PIECE_SECONDS: u32 = 60;
const LISTED_AHEAD_MIN: Duration = Duration::from_secs(30);
const PIECE_INTERVAL: Duration = Duration::from_secs(2);
/// As in `web/src/play/recorded-captions.ts` and `recording.ts`, with captions off.
const CAPTION_INTERVAL: Duration = Duration::from_secs(30);
const CAPTION_PREFETCH: Duration = Duration::from_secs(2);
const CAPTION_LOOKBACK: Duration = Duration::from_secs(30);
const VIDEO_FRAME: Duration = Duration::from_nanos(1_000_000_000 / 30);
const AAC_FRAME: Duration = Duration::from_nanos(1_024_000_000_000 / 48_000);

/// Plays a timeline from a date on, in overlapping pieces, and requests its captions.
pub(super) async fn play_timeline(
    client: &Client,
    url: &str,
    captions_url: &str,
    from: &str,
) -> anyhow::Result<Infallible> {
    let piece = |from: &str, audio: &str| format!("{url}&from={from}&limit={PIECE_SECONDS}&audio={audio}");
    client.get(&piece(from, "all")).await?;
    let mut loader = Loader::new(client, url, |record| &mut record.rewound);
    let mut cursor = OffsetDateTime::parse(from, &Rfc3339)?;
    let mut queue = VecDeque::<Listed>::new();
    let mut loaded_until = cursor;
    let mut captions = Captions { client, url: captions_url, last: None };
    let buffered =
        || client.record().rewound.video.buffered_until.map_or(Duration::ZERO, |until| until - Instant::now());
    loop {
        let pause = tokio::time::sleep(PIECE_INTERVAL);
        if buffered() + queue.iter().map(|segment| segment.duration).sum::<Duration>() < LISTED_AHEAD_MIN {
            let text = client.get(&piece(&cursor.format(&Rfc3339)?, "0")).await?.text()?;
            // Dates are rounded, so the cursor's own segment is recognized by its start.
            let is_first = loader.init.is_none();
            queue.extend(listed(&text)?.into_iter().filter(|segment| is_first || segment.date > cursor));
            cursor = queue.back().map_or(cursor, |last| last.date + last.duration / 2);
        }
        while buffered() < RECORDING_BUFFER
            && let Some(segment) = queue.pop_front()
        {
            loaded_until = segment.date + segment.duration;
            loader.load(segment.media).await?;
        }
        let listed_until = queue.back().map_or(loaded_until, |last| last.date + last.duration);
        captions.update(loaded_until - buffered(), listed_until).await?;
        pause.await;
    }
}

struct Captions<'a> {
    client: &'a Client,
    url: &'a str,
    /// The time of the last request, and the end of its range.
    last: Option<(Instant, OffsetDateTime)>,
}

impl Captions<'_> {
    async fn update(&mut self, playhead: OffsetDateTime, listed_until: OffsetDateTime) -> anyhow::Result<()> {
        let needed = listed_until.min(playhead + CAPTION_PREFETCH);
        if self.last.is_none_or(|(at, until)| needed > until && at.elapsed() >= CAPTION_INTERVAL) {
            self.last = Some((Instant::now(), listed_until));
            let from = (playhead - CAPTION_LOOKBACK).format(&Rfc3339)?;
            let to = listed_until.format(&Rfc3339)?;
            self.client.get(&format!("{}&from={from}&to={to}", self.url)).await?;
        }
        Ok(())
    }
}

struct Listed {
    media: Media,
    date: OffsetDateTime,
    duration: Duration,
}

fn listed(text: &str) -> anyhow::Result<Vec<Listed>> {
    let playlist = Playlist::parse(text)?;
    let mut media = playlist.segments();
    let mut segments = Vec::new();
    let mut next_date = None;
    let mut duration = Duration::ZERO;
    for line in text.lines().filter(|line| !line.is_empty()) {
        if let Some(date) = line.strip_prefix("#EXT-X-PROGRAM-DATE-TIME:") {
            next_date = Some(OffsetDateTime::parse(date, &Rfc3339)?);
        } else if let Some(seconds) = line.strip_prefix("#EXTINF:") {
            duration = Duration::try_from_secs_f64(seconds.trim_end_matches(',').parse()?)?;
        } else if !line.starts_with('#') {
            let date = next_date.context("a segment has no date")?;
            segments.push(Listed { media: media.next().context("the recording has a gap")?.clone(), date, duration });
            next_date = Some(date + duration);
        }
    }
    Ok(segments)
}

/// Loads the media of one playlist into a [`Playout`].
pub(super) struct Loader<'a> {
    client: &'a Client,
    playlist: &'a str,
    playout: fn(&mut Record) -> &mut Playout,
    init: Option<String>,
    /// `None` in a rendition that has only audio.
    video_track: Option<u32>,
}

impl<'a> Loader<'a> {
    pub(super) fn new(client: &'a Client, playlist: &'a str, playout: fn(&mut Record) -> &mut Playout) -> Self {
        Self { client, playlist, playout, init: None, video_track: None }
    }

    pub(super) async fn load(&mut self, media: Media) -> anyhow::Result<()> {
        self.load_init(&media).await?;
        self.read(&media.uri).await
    }

    pub(super) async fn load_init(&mut self, media: &Media) -> anyhow::Result<()> {
        // The query is a credential, which can change between reloads.
        let path = |uri: &str| uri.split('?').next().map(str::to_owned);
        if let Some(init) = media.init.as_deref().filter(|init| self.init != path(init)) {
            self.read(init).await?;
            self.init = path(init);
        }
        Ok(())
    }

    async fn read(&mut self, uri: &str) -> anyhow::Result<()> {
        let response = self.client.get(&resolve(self.playlist, uri)?).await?;
        self.append(&response.body)
    }

    pub(super) fn append(&mut self, mut boxes: &[u8]) -> anyhow::Result<()> {
        let mut record = self.client.record();
        let Playout { video, audio } = (self.playout)(&mut record);
        while let Some(header) = Header::decode_maybe(&mut boxes)? {
            let mut body = boxes.split_off(..header.size.unwrap_or(boxes.len())).context("a box is truncated")?;
            // The library copies a payload byte by byte, which would take more CPU time than serving it.
            if header.kind == FourCC::new(b"mdat") {
                continue;
            }
            let atom = Any::decode_atom(&header, &mut body)?;
            if let Any::Moov(moov) = &atom {
                let track = moov.trak.iter().find(|track| track.mdia.hdlr.handler == FourCC::new(b"vide"));
                self.video_track = track.map(|track| track.tkhd.track_id);
            }
            let Any::Moof(moof) = atom else { continue };
            for fragment in moof.traf {
                let samples = u32::try_from(fragment.trun.iter().map(|run| run.samples.len()).sum::<usize>())?;
                if Some(fragment.tfhd.track_id) == self.video_track {
                    video.add(Instant::now(), Duration::ZERO, VIDEO_FRAME * samples);
                } else {
                    audio.add(Instant::now(), Duration::ZERO, AAC_FRAME * samples);
                }
            }
        }
        Ok(())
    }
}
