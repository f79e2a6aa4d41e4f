//! The encoders and viewers of a case.

use super::{
    deployment::{ADMIN_EMAIL, Deployment, Mode, Programs, SITE, edge_url},
    network::{CORE_PUBLIC, Host, Network},
};
use crate::{
    expected::{Check, SLACK, check, with_target},
    matrix::{
        Browser, Programme, Tab, ffmpeg, poll,
        signal::{self, FRAME_BYTES, HEIGHT, WIDTH},
    },
    media::{self, PlayOptions, SessionHandle},
    trial::{self, Collector, locked},
};
use anyhow::{Context as _, ensure};
use proto::api::{Live, NewStream};
use reqwest::Method;
use serde_json::json;
use std::{
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use supervisor::{config::Config, paths::repository};
use tokio::{
    io::AsyncReadExt as _,
    process::Child,
    time::{Instant, sleep},
};

/// For anything that must happen in a healthy cluster.
pub(super) const HEALTHY_TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const FRAME_RATE: u32 = 30;
/// The noise makes the encoder use its bitrate. A keyframe comes every 2 s.
pub(super) const VIDEO: &str = "-vf scale=320:180:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                                -b:v 1500k -maxrate 1500k -bufsize 1500k";

pub(super) const LIGHT_VIDEO: &str = "-c:v libx264 -preset veryfast -profile:v baseline -g 30 -sc_threshold 0";
/// More than the load bound admits to one of two nodes.
pub(super) const STREAMS_TO_FILL_A_NODE: usize = 8;

/// x264's defaults: B-frames, which WebRTC viewers get transcoded, and a keyframe every 250 frames.
pub(super) const DEFAULT_VIDEO: &str = "-c:v libx264";

pub(super) fn ingest_url(stream: &NewStream, edge: Host) -> String {
    format!("rtmp://{}/live/{}?token={}", edge.public(), stream.stream.id, stream.stream_key)
}

/// What a case works with.
pub(super) struct Lab {
    pub(super) network: Network,
    pub(super) deployment: Deployment,
    pub(super) root: PathBuf,
    pub(super) logs: PathBuf,
}

/// A live stream, and its FFmpeg on a perfect link.
pub(super) struct Broadcast {
    pub(super) created: NewStream,
    pub(super) id: String,
    pub(super) node: Host,
    pub(super) encoder: Child,
}

impl Lab {
    pub(super) async fn start(programs: Programs, mode: Mode, logs: &Path, config: &Config) -> anyhow::Result<Self> {
        let network = Network::build().await?;
        let root = repository(&std::env::current_dir()?);
        let deployment = Box::pin(Deployment::start(programs, mode, &root, logs, config)).await?;
        Ok(Self { network, deployment, root, logs: logs.to_owned() })
    }

    pub(super) async fn until_healthy(&self) -> anyhow::Result<()> {
        let mut status = String::new();
        let is_ok = poll(HEALTHY_TIMEOUT, async || {
            status = self.deployment.status().await.ok()?;
            status.starts_with("OK").then_some(())
        });
        is_ok.await.with_context(|| format!("without a fault, the status is {status:?}"))
    }

    pub(super) async fn stream(&self) -> anyhow::Result<NewStream> {
        Ok(trial::stream(&self.deployment.api, "Hosts").await?)
    }

    /// Publishes a new stream by RTMP at `edge`. `video` are FFmpeg's options.
    pub(super) async fn broadcast(&self, edge: Host, video: &'static str) -> anyhow::Result<Broadcast> {
        self.go_live(self.stream().await?, edge, video).await
    }

    async fn go_live(&self, created: NewStream, edge: Host, video: &'static str) -> anyhow::Result<Broadcast> {
        let encoder = self.publish(&created, edge, video).await?;
        let live =
            poll(HEALTHY_TIMEOUT, async || self.live(&created).await).await.context("the stream does not go live")?;
        let node = Host::NODES.into_iter().find(|node| live.node.as_ref().is_some_and(|id| id.as_str() == node.name()));
        Ok(Broadcast {
            id: created.stream.id.to_string(),
            created,
            node: node.context("the stream has no node")?,
            encoder,
        })
    }

    /// Publishes a light stream at `edge` that is placed on `node`.
    pub(super) async fn broadcast_on(&self, edge: Host, node: Host) -> anyhow::Result<Broadcast> {
        const ATTEMPTS_MAX: usize = 32;
        for _ in 0..ATTEMPTS_MAX {
            let created = self.stream().await?;
            let route = self
                .deployment
                .api
                .value(Method::GET, &format!("/v1/streams/{}/route?explain=1", created.stream.id), None)
                .await?;
            if route["choice"] == node.name() {
                let broadcast = self.go_live(created, edge, LIGHT_VIDEO).await?;
                if broadcast.node == node {
                    return Ok(broadcast);
                }
            }
        }
        anyhow::bail!("no stream was placed on {}", node.name())
    }

    pub(super) async fn publish(&self, stream: &NewStream, edge: Host, video: &'static str) -> anyhow::Result<Child> {
        Programme::start(&self.root, video).await?.publish(&ingest_url(stream, edge))
    }

    pub(super) async fn live(&self, stream: &NewStream) -> Option<Live> {
        self.deployment.api.stream(&stream.stream.id).await.ok()?.live
    }

    /// Starts FFmpeg as a player, on a host or on the core.
    pub(super) fn player(&self, host: Option<Host>, url: &str) -> anyhow::Result<Player> {
        let args = format!(
            "-loglevel error -nostdin -threads 1 -analyzeduration 500000 -i {url} -map 0:v:0 -filter_threads 1 \
             -vf scale={WIDTH}:{HEIGHT}:flags=area,format=gray -fps_mode passthrough -flush_packets 1 -f rawvideo pipe:1"
        );
        let mut command = host.map_or_else(|| ffmpeg::program("ffmpeg", &args), |host| host.command("ffmpeg", &args));
        let mut child = ffmpeg::spawn(command.stdout(Stdio::piped()), &self.logs.join("players.log"))?;
        let mut pipe = child.stdout.take().context("no pipe from FFmpeg")?;
        let progress = Collector::<Progress>::start(async move |progress| {
            let mut pixels = [0; FRAME_BYTES];
            let mut previous = None;
            while pipe.read_exact(&mut pixels).await.is_ok() {
                let Some(number) = signal::frame_number(&pixels) else { continue };
                let mut progress = locked(&progress);
                progress.frames += 1;
                progress.missed +=
                    previous.replace(number).map_or(0, |before| Programme::frames_between(before, number));
            }
            locked(&progress).ended = true;
        });
        Ok(Player::Ffmpeg { progress, _child: Box::new(child) })
    }

    /// Chromium on the client's host.
    pub(super) async fn browser(&self) -> anyhow::Result<Browser> {
        Browser::start_with(Host::Client.command("node", ""), Some(SITE), &self.root, &self.logs.join("browser.log"), 1)
            .await
    }

    /// A lighter one for two watch pages. `probe` is `video`, `media` to record their audio too, or `sampled` to inspect only some frames.
    pub(super) async fn viewers_browser(&self, probe: &str) -> anyhow::Result<Browser> {
        let node = Host::Client.command("env", &format!("PROBE={probe} node"));
        Browser::start_with(node, Some(SITE), &self.root, &self.logs.join("browser.log"), 2).await
    }

    /// Signs in, and presses "Go live" in the studio of a new stream.
    pub(super) async fn studio<'a>(&self, browser: &'a Browser) -> anyhow::Result<(Tab<'a>, NewStream)> {
        let stream = self.stream().await?;
        let url = format!("https://{SITE}/streams/{}", stream.stream.id);
        let request = json!({ "role": "studio", "url": url, "account": [ADMIN_EMAIL, self.deployment.password] });
        Ok((browser.open(&request).await?, stream))
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    /// Intact video frames.
    pub(super) frames: u64,
    /// Frames that FFmpeg lacked or got damaged, by their numbers.
    pub(super) missed: u32,
    pub(super) ended: bool,
}

/// Plays at `edge` from the core.
pub(super) async fn whep_session(edge: Host, stream: &str) -> anyhow::Result<SessionHandle> {
    let url = format!("{}/rtc/v1/whep/{stream}", edge_url(edge));
    Ok(media::play(PlayOptions { url, local_ip: Some(CORE_PUBLIC.into()), ..PlayOptions::default() }).await?)
}

/// A viewer without a browser.
pub(super) enum Player {
    Ffmpeg { progress: Collector<Progress>, _child: Box<Child> },
    Whep(Box<SessionHandle>),
}

impl Player {
    pub(super) async fn whep(edge: Host, stream: &str) -> anyhow::Result<Self> {
        Ok(Self::Whep(Box::new(whep_session(edge, stream).await?)))
    }

    pub(super) fn progress(&self) -> Progress {
        match self {
            Self::Ffmpeg { progress, .. } => *progress.read(),
            Self::Whep(session) => {
                Progress { frames: session.stats().frames_video, missed: 0, ended: session.stats().state.ended() }
            }
        }
    }

    /// Whether it gets another second of video within `timeout`.
    pub(super) async fn advances(&self, timeout: Duration) -> bool {
        let wanted = self.progress().frames + u64::from(FRAME_RATE);
        poll(timeout, async || Some(self.progress()).filter(|now| now.frames >= wanted || now.ended)).await;
        self.progress().frames >= wanted
    }

    /// The same as a check, with `target` as the time that it should take.
    pub(super) async fn plays(&self, name: &str, target: Duration) -> Check {
        let start = Instant::now();
        if !self.advances(target + SLACK).await {
            return check(name, false, if self.progress().ended { "the session has ended" } else { "no video" });
        }
        let took = start.elapsed();
        with_target(name, true, took <= target, &format!("it takes {took:.1?}"))
    }

    /// The longest time without a new frame during `duration`.
    pub(super) async fn longest_gap(&self, duration: Duration) -> Duration {
        const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
        let start = Instant::now();
        let mut frames = self.progress().frames;
        let mut advanced_at = start;
        let mut longest = Duration::ZERO;
        while start.elapsed() < duration {
            sleep(SAMPLE_INTERVAL).await;
            longest = longest.max(advanced_at.elapsed());
            if std::mem::replace(&mut frames, self.progress().frames) != frames {
                advanced_at = Instant::now();
            }
        }
        longest
    }

    /// The precondition of most cases.
    pub(super) async fn playing(self, name: &str) -> anyhow::Result<Self> {
        ensure!(self.advances(HEALTHY_TIMEOUT).await, "{name} does not play, even without the fault");
        Ok(self)
    }
}
