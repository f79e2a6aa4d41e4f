//! Captures the HLS that browsers get, part by part. FFmpeg itself is given MPEG-TS, and does not load parts.

use super::{
    ffmpeg,
    judge::Playback,
    lab::{Stream, poll},
};
use crate::hls::Follower;
use anyhow::ensure;
use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

/// Initialization sections, each followed by the media that needs it. FFmpeg reads only one per file.
pub(crate) struct Sections(Vec<Vec<Bytes>>);

/// Opens a session whose requests alternate between the edges, as soon as the stream has a playlist.
pub(crate) async fn open(stream: &Stream<'_>, query: &str, deadline: Instant) -> anyhow::Result<Follower> {
    open_variant(stream, query, stream.case.rendition().into_iter().count(), deadline).await
}

pub(crate) async fn open_variant(
    stream: &Stream<'_>,
    query: &str,
    variant: usize,
    deadline: Instant,
) -> anyhow::Result<Follower> {
    let edges = vec![stream.lab.egress.http.clone(), stream.lab.ingest.http.clone()];
    let uri = format!("{}.m3u8{query}", stream.id);
    let attempt = async || Follower::open_variant(edges.clone(), &uri, variant).await;
    match poll(deadline - Instant::now(), async || attempt().await.ok()).await {
        Some(follower) => Ok(follower),
        None => attempt().await,
    }
}

impl Sections {
    /// Requests each part from one edge as soon as the other lists it.
    pub(crate) async fn capture(stream: &Stream<'_>, deadline: Instant) -> anyhow::Result<Self> {
        Self::follow(open(stream, "?video=original&audio=0", deadline).await?, deadline).await
    }

    pub(crate) async fn follow(mut follower: Follower, deadline: Instant) -> anyhow::Result<Self> {
        let mut sections = Vec::new();
        let mut init = None;
        while let Ok(listed) = timeout_at(deadline, follower.reload()).await {
            for media in listed? {
                if let Some(uri) = media.init.filter(|uri| Some(uri) != init.as_ref()) {
                    sections.push(vec![follower.get(1, init.insert(uri)).await?]);
                }
                let data = follower.get(1, &media.uri).await?;
                match sections.last_mut() {
                    Some(section) => section.push(data),
                    None => sections.push(vec![data]),
                }
            }
        }
        ensure!(!sections.is_empty(), "no media was listed");
        Ok(Self(sections))
    }

    /// Keeps the timestamps, which must continue from one section to the next. The last section is saved as `file`.
    pub(crate) async fn decode(self, stream: &Stream<'_>, file: &str) -> anyhow::Result<Playback> {
        let mut playback = Playback::default();
        for (remaining, section) in (0..self.0.len()).rev().zip(self.0) {
            let name = if remaining == 0 { file.to_owned() } else { format!("{file}.{remaining}") };
            tokio::fs::write(stream.dir.join(&name), section.concat()).await?;
            let decoded = ffmpeg::decode(&format!("{name} -copyts"), &stream.dir, &file.replace('.', "-")).await?;
            playback.frames.extend(decoded.frames);
            playback.images.extend(decoded.images);
            playback.audio.extend(decoded.audio);
        }
        Ok(playback)
    }
}
