//! Encoders of recorded streams that crash and return through the other edge. Each connection crosses its protocol's timestamp wrap.

use super::SHAPE;
use crate::{cluster::root, ffmpeg::Clip, random};
use proto::{StreamId, api::CreateStream, stream::Visibility};
use std::{cell::Cell, ops::Range, time::Duration};
use supervisor::{api::Api, cluster::Cluster, say};
use tokio::{
    process::Child,
    time::{Instant, sleep, timeout},
};
use trials::{
    matrix::{Programme, edge_address},
    media::{self, PublishOptions, Source},
    trial::Scratch,
};

const BASELINE: &str = "-c:v libx264 -profile:v baseline -g 30";
/// These are converted for WebRTC viewers, which makes the edges start and stop FFmpeg.
const B_FRAMES: &str = "-c:v libx264 -g 60";
const WRAP_DELAY: Duration = Duration::from_secs(10);
/// Ten seconds before 2^33 ticks.
const TS_OFFSET: [&str; 2] = ["-output_ts_offset", "95432"];
const CONNECTION_SECONDS: Range<u64> = 40..160;
/// Longer than an edge takes to notice a silent SRT or WHIP encoder, and shorter than the reconnect window.
const DROPOUT_SECONDS: Range<u64> = 10..18;
/// Every few connections the encoder stays away until its broadcast has ended.
const CONNECTIONS_PER_BROADCAST: u32 = 3;
const BREAK_SECONDS: Range<u64> = 45..60;
/// From an encoder's start until its stream can be played.
const STARTUP: Duration = Duration::from_secs(8);

#[derive(Debug, Clone, Copy)]
pub(super) enum Ingest {
    Rtmp { video: &'static str, wrap_bits: u32 },
    Srt,
    Whip,
}

impl Ingest {
    pub(super) const ALL: [Self; 4] = [
        Self::Rtmp { video: BASELINE, wrap_bits: 31 },
        Self::Rtmp { video: B_FRAMES, wrap_bits: 32 },
        Self::Srt,
        Self::Whip,
    ];
}

enum Input {
    Rtmp(Programme),
    Srt { clip: Clip, _dir: Scratch },
    Whip(media::Clip),
}

pub(super) struct Encoder {
    pub(super) stream: StreamId,
    key: String,
    input: Input,
    pub(super) connections: Cell<u32>,
    /// Connections that were refused or cut.
    pub(super) failures: Cell<u32>,
    started: Cell<Option<Instant>>,
}

impl Encoder {
    pub(super) async fn new(api: &Api, ingest: Ingest) -> anyhow::Result<Self> {
        let body =
            CreateStream { title: "Soak".into(), visibility: Visibility::Public, record: true, ..Default::default() };
        let created = api.create_stream(&body).await?;
        let input = match ingest {
            Ingest::Rtmp { video, wrap_bits } => {
                Input::Rtmp(Programme::start(&root()?, video).await?.wrapping(wrap_bits))
            }
            Ingest::Srt => {
                let dir = Scratch::new("soak");
                Input::Srt { clip: Clip::encode_as(&dir, 1, "320x180", "300k").await?, _dir: dir }
            }
            Ingest::Whip => Input::Whip(media::Clip::moving(20).await?),
        };
        Ok(Self {
            stream: created.stream.id,
            key: created.stream_key,
            input,
            connections: Cell::new(0),
            failures: Cell::new(0),
            started: Cell::new(None),
        })
    }

    /// Identifies the current connection, if viewers can expect video from it.
    pub(super) fn on_air(&self) -> Option<Instant> {
        self.started.get().filter(|started| started.elapsed() >= STARTUP)
    }

    /// Never returns.
    pub(super) async fn run(&self, cluster: &Cluster) {
        for (count, edge) in (1..=u32::MAX).zip((0..SHAPE.edges).cycle()) {
            self.connections.set(count);
            self.started.set(Some(Instant::now()));
            if let Ok(ended) = timeout(random::seconds(CONNECTION_SECONDS), Box::pin(self.publish(cluster, edge))).await
            {
                let reason = ended.unwrap_or_else(|error| format!("{error:#}"));
                say::note(&format!("connection {count} of the encoder of {} failed: {reason}", self.stream));
                self.failures.update(|count| count + 1);
            }
            self.started.set(None);
            let ends_broadcast = count.is_multiple_of(CONNECTIONS_PER_BROADCAST);
            sleep(random::seconds(if ends_broadcast { BREAK_SECONDS } else { DROPOUT_SECONDS })).await;
        }
    }

    /// Returns why the connection ended. Dropping it ends the encoder without a goodbye.
    async fn publish(&self, cluster: &Cluster, edge: u16) -> anyhow::Result<String> {
        let Self { stream, key, .. } = self;
        let edge = edge_address(cluster, edge);
        let exit = async |mut ffmpeg: Child| Ok(format!("FFmpeg's {}", ffmpeg.wait().await?));
        match &self.input {
            Input::Rtmp(programme) => exit(programme.publish(&format!("rtmp://{}/live/{key}", edge.rtmp))?).await,
            Input::Srt { clip, .. } => {
                let url = format!("srt://{}?streamid=#!::r=live/{stream},m=publish,token={key}", edge.srt);
                exit(clip.publish_with(&TS_OFFSET, &url)?).await
            }
            Input::Whip(clip) => {
                let url = format!("{}/rtc/v1/whip/{stream}", cluster.origin());
                let source = Source::Clip(clip.clone());
                let options = PublishOptions {
                    url,
                    token: Some(key.clone()),
                    source,
                    wraps_after: WRAP_DELAY,
                    ..Default::default()
                };
                let mut session = super::viewers::Abandoned(Some(media::publish(options).await?));
                Ok(session.ended().await)
            }
        }
    }
}
