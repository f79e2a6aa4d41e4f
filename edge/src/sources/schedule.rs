//! Plays recordings as a live stream. The clock gives the position, so another edge resumes at the right place.

use super::{
    error::Error,
    segments::{self, PREFETCHED, TransportStream},
    sink::{Item, Sink},
};
use crate::{
    error::ApiError,
    recordings::{PlaylistRequest, Recordings},
};
use media::hls::Container;
use proto::{RecordingId, StreamId, internal::Schedule};
use std::time::Duration;
use tokio::sync::mpsc;

/// Playback that is further behind the clock skips ahead. Segments are read up to three ahead of their time.
const LAG_MAX_MS: u64 = 5_000;

struct Segment<'a> {
    recording: &'a (StreamId, RecordingId),
    name: String,
    is_discontinuous: bool,
}

pub(super) async fn play(recordings: Option<&Recordings>, schedule: &Schedule, sink: &mut Sink) -> Result<(), Error> {
    let recordings = recordings.ok_or(Error::Unsupported("recordings at an edge that has no store"))?;
    let (sender, receiver) = mpsc::channel(PREFETCHED);
    tokio::try_join!(read(recordings, schedule, sender), segments::play(vec![receiver], sink)).map(drop)
}

async fn read(recordings: &Recordings, schedule: &Schedule, out: mpsc::Sender<Vec<Item>>) -> Result<(), Error> {
    let (mut segments, mut durations) = (Vec::new(), Vec::new());
    for recording @ (stream, id) in &schedule.recordings {
        let request = PlaylistRequest { container: Some(Container::Ts), viewer: None, gzip: false };
        let text = recordings.playlist(stream, *id, request).await.map_err(Error::Recording)?;
        let playlist = m3u8_rs::parse_media_playlist_res(&text).map_err(|_| Error::Recording(ApiError::Internal))?;
        for (index, segment) in playlist.segments.into_iter().enumerate() {
            let name = segment.uri.rsplit('/').next().unwrap_or_default().to_owned();
            segments.push(Segment { recording, name, is_discontinuous: index == 0 || segment.discontinuity });
            let duration = Duration::try_from_secs_f32(segment.duration).unwrap_or_default();
            durations.push(u64::try_from((duration.as_micros() + 500) / 1_000).unwrap_or(0));
        }
    }
    // The time at which the next segment is due.
    let (mut stream, mut due_ms) = (TransportStream::default(), 0);
    loop {
        let now_ms = kit::clock::unix_ms().max(schedule.start_ms);
        let skips = now_ms > due_ms + LAG_MAX_MS;
        let at_ms = if skips { now_ms } else { due_ms };
        let Some((index, offset)) = schedule.position(&durations, at_ms) else { break };
        let (Segment { recording: (of, id), name, is_discontinuous }, duration) =
            segments.get(index).zip(durations.get(index)).ok_or(Error::Ended)?;
        due_ms = at_ms - offset + duration;
        let data = recordings.segment(of, *id, name).await.map_err(Error::Recording)?;
        out.send(stream.segment(&data, skips || *is_discontinuous)?).await.map_err(|_| Error::Interrupted)?;
    }
    out.send(stream.finish()).await.map_err(|_| Error::Interrupted)
}
