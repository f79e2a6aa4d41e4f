//! The one Chromium of a run, controlled through `tests/clients/node/driver.mjs`.

use super::{
    ffmpeg,
    judge::{Frame, Playback},
    lab::poll,
    signal::{self, Chunk},
};
use crate::trial::Scratch;
use anyhow::{Context as _, ensure};
use data_encoding::BASE64;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::{path::Path, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub struct Browser {
    /// Closes Chromium and exits when its standard input is closed.
    driver: Child,
    http: reqwest::Client,
    _socket_dir: Scratch,
}

impl Browser {
    pub async fn start(root: &Path, log: &Path, tabs: u16) -> anyhow::Result<Self> {
        Self::start_with(ffmpeg::program("node", ""), None, root, log, tabs).await
    }

    /// `command` runs Node. `site` is a name that Chromium may visit, whatever its certificate.
    pub(crate) async fn start_with(
        mut command: Command,
        site: Option<&str>,
        root: &Path,
        log: &Path,
        tabs: u16,
    ) -> anyhow::Result<Self> {
        let dir = Scratch::new("browser");
        let socket = dir.path().join("socket");
        command.arg("tests/clients/node/driver.mjs").arg(&socket).arg(tabs.to_string()).args(site);
        command.current_dir(root).stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(false);
        let mut driver = ffmpeg::spawn(&mut command, log)?;
        let mut lines = BufReader::new(driver.stdout.take().context("no pipe from Node")?).lines();
        let ready = tokio::time::timeout(REQUEST_TIMEOUT, lines.next_line()).await??;
        ready.with_context(|| format!("Chromium did not start; see {}", log.display()))?;
        let http = reqwest::Client::builder().no_proxy().unix_socket(socket).timeout(REQUEST_TIMEOUT).build()?;
        Ok(Self { driver, http, _socket_dir: dir })
    }

    pub async fn stop(mut self) -> anyhow::Result<()> {
        tokio::time::timeout(REQUEST_TIMEOUT, self.driver.wait()).await??;
        Ok(())
    }

    /// Calls a function of `tests/clients/node/viewers-page.mjs`. `call` is an array of its name and arguments.
    pub async fn viewers(&self, call: &Value) -> anyhow::Result<Value> {
        self.call("viewers", call).await
    }

    /// Opens a watch page with an empty cache, and returns the time until its video moves.
    pub async fn time_to_video(&self, url: &str, timeout: Duration) -> anyhow::Result<Duration> {
        let tab = self.open(&json!({ "role": "page", "url": url, "fresh": true })).await?;
        let mut first = None;
        let moved = poll(timeout, async || {
            let mut frames = tab.take().await.ok()?.frames.into_iter();
            frames.find(|(.., pixels)| first.get_or_insert_with(|| pixels.clone()) != pixels)
        })
        .await;
        tab.close().await?;
        Ok(Duration::try_from_secs_f64(moved.context("the page shows no video")?.0 / 1_000.0)?)
    }

    pub(crate) async fn open(&self, request: &Value) -> anyhow::Result<Tab<'_>> {
        Ok(Tab { browser: self, id: self.call("open", request).await? })
    }

    async fn call<T: DeserializeOwned>(&self, command: &str, body: &Value) -> anyhow::Result<T> {
        let response = self.http.post(format!("http://localhost/{command}")).json(body).send().await?;
        ensure!(response.status().is_success(), "Chromium: {}", ffmpeg::last_message(&response.text().await?));
        Ok(response.json().await?)
    }
}

#[derive(Debug)]
pub(crate) struct Tab<'a> {
    browser: &'a Browser,
    id: u32,
}

impl Tab<'_> {
    /// What the tab has presented since the last call.
    pub(crate) async fn take(&self) -> anyhow::Result<Samples> {
        self.browser.call("take", &json!({ "id": self.id })).await
    }

    /// The method and URL of each request of a page that was opened as `fresh`.
    pub(crate) async fn requests(&self) -> anyhow::Result<Vec<(String, String)>> {
        self.browser.call("requests", &json!({ "id": self.id })).await
    }

    /// Waits until the watch page has a player, and has stopped loading.
    pub(crate) async fn loaded(&self) -> anyhow::Result<()> {
        self.browser.call("loaded", &json!({ "id": self.id })).await
    }

    /// Makes the watch page play its recording from the beginning.
    pub(crate) async fn rewind(&self) -> anyhow::Result<()> {
        self.browser.call("rewind", &json!({ "id": self.id })).await
    }

    pub(crate) async fn close(self) -> anyhow::Result<()> {
        self.browser.call("close", &json!({ "id": self.id })).await
    }
}

/// Decoded media, as the browser's probe and the aiortc client report it.
#[derive(Debug, Deserialize)]
pub(crate) struct Samples {
    /// Milliseconds, uninspected frames, and greyscale pixels in Base64.
    frames: Vec<(f64, u32, String)>,
    /// Milliseconds, and 16-bit stereo samples in Base64.
    audio: Vec<(f64, String)>,
    #[serde(default)]
    skews: Vec<(f64, f64)>,
    #[serde(default)]
    pub(crate) concealment: Concealment,
    #[serde(default)]
    pub(crate) player: Player,
    /// The Unix time from which the other milliseconds count.
    #[serde(default)]
    pub(crate) time_origin: f64,
    /// When these samples were taken.
    #[serde(default)]
    pub(crate) now: f64,
    /// When the bare HLS player was opened, and all its errors so far.
    #[serde(default)]
    pub(crate) opened: f64,
    #[serde(default)]
    pub(crate) errors: Vec<String>,
}

/// The audio samples of the WebRTC session so far. The probe sends them as an array, in this order.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
pub(crate) struct Concealment {
    pub(crate) concealed: f64,
    pub(crate) received: f64,
}

/// The state of the watch page's player.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct Player {
    pub(crate) hls: bool,
    pub(crate) captions_button: bool,
    /// The video's width divided by its height.
    #[serde(default)]
    pub(crate) aspect: f64,
    #[serde(default)]
    pub(crate) height: u32,
    /// How many decoded frames its media element has dropped.
    #[serde(default)]
    pub(crate) unpainted_frames: u32,
    /// The SDP answer of its newest connected WebRTC session.
    pub(crate) answer: Option<String>,
    /// Only the studio has one.
    pub(crate) phase: Option<String>,
    pub(crate) limitation: Option<String>,
    /// How often its media element has been emptied.
    #[serde(default)]
    pub(crate) restarts: u32,
    /// How many of its DELETE requests have succeeded.
    #[serde(default)]
    pub(crate) deletions: u32,
    /// The ID of the edge that has answered its latest offer, or its latest request for pushed HLS.
    pub(crate) edge_id: Option<String>,
}

impl Samples {
    pub(crate) fn intact_frames(&self) -> anyhow::Result<Vec<Frame>> {
        let mut playback = Playback::default();
        self.append_to(&mut playback)?;
        Ok(playback.frames.into_iter().filter(|frame| frame.number.is_some()).collect())
    }

    pub(crate) fn append_to(&self, playback: &mut Playback) -> anyhow::Result<()> {
        playback.skews.extend(&self.skews);
        for &(at_ms, uninspected, ref pixels) in &self.frames {
            let image = BASE64.decode(pixels.as_bytes())?;
            playback.frames.push(Frame { at_ms, number: signal::frame_number(&image), uninspected });
            playback.images.push(image);
        }
        for (at_ms, samples) in &self.audio {
            playback.audio.push(Chunk::from_s16le(*at_ms, &BASE64.decode(samples.as_bytes())?));
        }
        Ok(())
    }
}
