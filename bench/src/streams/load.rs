//! The publishers, cameras and viewers of each part, which are the same for every server.

use super::{
    Part,
    figures::Processes,
    publisher::{Publisher, Tape},
    viewer,
};
use crate::{
    cameras,
    ffmpeg::{self, Clip, KEYFRAME_INTERVAL},
    random,
};
use anyhow::{Context as _, bail, ensure};
use camera::Camera;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use std::{convert::Infallible, fs, path::Path, sync::Arc, time::Duration};
use tokio::{
    process::Child,
    task::JoinSet,
    time::{Instant, sleep_until},
};

const RTMP_STREAMS: usize = 100;
const SRT_STREAMS: usize = 20;
/// An edge limits the connections of one address that have not been admitted yet.
const CONNECTING_MAX: usize = 10;
/// Allows for the first keyframe, the open segment and the containers' overhead.
const LAG_MAX: Duration = Duration::from_secs(6);

/// Where one stream is published and played.
pub(super) struct Urls {
    pub(super) rtmp: String,
    pub(super) srt: String,
    pub(super) hls: String,
}

pub(super) trait Server {
    fn processes(&self) -> Processes;
    async fn create(&mut self, load: &Load) -> anyhow::Result<Vec<Urls>>;
    /// Gives each stream one of these sources.
    async fn pull(&self, sources: &[String]) -> anyhow::Result<()>;
    async fn until_live(&self, load: &Load) -> anyhow::Result<()>;
    /// Fails unless every stream arrives at its full rate, and is recorded if the load asks for that.
    async fn verify(&self, load: &Load, live_for: Duration) -> anyhow::Result<()>;
}

enum Input {
    Rtmp(Arc<Tape>),
    Srt(Clip),
    Rtsp(Arc<camera::Clip>),
}

pub(super) struct Load {
    pub(super) part: Part,
    pub(super) count: usize,
    pub(super) frame_rate: f64,
    bytes_per_second: f64,
    input: Input,
}

impl Load {
    pub(super) async fn of(part: Part) -> anyhow::Result<Option<Self>> {
        let frame_rate = ffmpeg::FRAME_RATE as f64;
        Ok(Some(match part {
            Part::Idle => return Ok(None),
            Part::Rtmp | Part::Recorded => {
                let clip = small_clip().await?;
                let input = Input::Rtmp(Tape::of(&clip).await?);
                Self { part, count: RTMP_STREAMS, frame_rate, bytes_per_second: clip.bytes_per_second()?, input }
            }
            Part::Srt => {
                let clip = Clip::cached("1280x720", "2540k", "-b:a 160k").await?;
                let bytes_per_second = clip.bytes_per_second()?;
                Self { part, count: SRT_STREAMS, frame_rate, bytes_per_second, input: Input::Srt(clip) }
            }
            Part::Hevc | Part::HevcHls => {
                let file = cameras::hevc_file().await?;
                Self {
                    part,
                    count: cameras::COUNT,
                    frame_rate: cameras::FRAME_RATE,
                    bytes_per_second: fs::metadata(&file)?.len() as f64 / f64::from(cameras::CLIP_SECONDS),
                    input: Input::Rtsp(camera::Clip::of_file(&file, cameras::CLIP_SECONDS).await?),
                }
            }
        }))
    }

    /// Of one stream.
    pub(super) fn bytes_in(&self, duration: Duration) -> f64 {
        self.bytes_per_second * duration.as_secs_f64()
    }

    /// What must have been received or recorded of one stream.
    pub(super) fn bytes_due(&self, live_for: Duration) -> f64 {
        self.bytes_in(live_for.saturating_sub(LAG_MAX))
    }

    /// Returns when every stream is live.
    pub(super) async fn start(&self, server: &mut impl Server) -> anyhow::Result<Clients> {
        let streams = server.create(self).await?;
        let mut clients = Clients::default();
        match &self.input {
            Input::Rtmp(tape) => clients.publish(tape, streams.iter().map(|urls| urls.rtmp.clone()).collect()).await?,
            Input::Srt(clip) => {
                for (urls, phase) in streams.iter().zip(phases(self.count)) {
                    sleep_until(phase).await;
                    clients.encoders.push(clip.publish(&urls.srt)?);
                }
            }
            Input::Rtsp(clip) => {
                for phase in phases(self.count) {
                    sleep_until(phase).await;
                    clients.cameras.push(cameras::start(clip).await?);
                }
                server.pull(&clients.cameras.iter().map(cameras::url).collect::<Vec<_>>()).await?;
            }
        }
        server.until_live(self).await?;
        if self.part == Part::HevcHls {
            for urls in streams {
                clients.tasks.spawn(viewer::play_hevc(urls.hls, self.bytes_per_second));
            }
        }
        Ok(clients)
    }
}

/// 0.5 Mbit/s, including its AAC.
pub(super) async fn small_clip() -> anyhow::Result<Clip> {
    Clip::cached("640x360", "436k", "-b:a 64k").await
}

/// Random instants of the next keyframe interval, in order. Streams that are in step would share a server's wake-ups.
fn phases(count: usize) -> Vec<Instant> {
    let now = Instant::now();
    let mut phases: Vec<_> = (0..count).map(|_| now + random::duration(Duration::ZERO..KEYFRAME_INTERVAL)).collect();
    phases.sort_unstable();
    phases
}

/// They stop when this is dropped. None of them reconnects.
#[derive(Default)]
pub(super) struct Clients {
    tasks: JoinSet<anyhow::Result<Infallible>>,
    encoders: Vec<Child>,
    cameras: Vec<Camera>,
}

impl Clients {
    pub(super) async fn publish(&mut self, tape: &Arc<Tape>, urls: Vec<String>) -> anyhow::Result<()> {
        let connect = |(url, phase): (String, Instant)| async move {
            sleep_until(phase).await;
            Publisher::connect(&url).await
        };
        let phases = phases(urls.len());
        let mut connected = stream::iter(urls.into_iter().zip(phases)).map(connect).buffer_unordered(CONNECTING_MAX);
        while let Some(publisher) = connected.try_next().await? {
            self.tasks.spawn(publisher.replay(Arc::clone(tape)));
        }
        Ok(())
    }

    pub(super) fn verify(&mut self) -> anyhow::Result<()> {
        if let Some(ended) = self.tasks.try_join_next() {
            ended?.context("a client has stopped")?;
        }
        for encoder in &mut self.encoders {
            if let Some(status) = encoder.try_wait()? {
                bail!("an encoder has stopped with {status}");
            }
        }
        for camera in &self.cameras {
            ensure!(camera.sessions() == 1, "a camera was pulled {} times", camera.sessions());
        }
        Ok(())
    }
}

/// The size of all files below `path`. A file that is renamed meanwhile counts as empty.
pub(super) fn stored_bytes(path: &Path) -> f64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| stored_bytes(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0.0, |file| file.len() as f64),
    }
}
