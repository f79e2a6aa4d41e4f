//! hls.js or the watch page in Chromium as the viewer of a [`Programme`], for benchmarks.

use super::{
    browser::{Browser, Tab},
    judge::Playback,
    programme::Programme,
};
use serde_json::json;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlayerSettings {
    Defaults,
    /// Those of `web/src/play/hls-tuning.ts`.
    WatchPage,
}

#[derive(Debug)]
pub struct Screen<'a> {
    tab: Tab<'a>,
    programme: &'a Programme,
    /// The intact frames presented so far.
    pub frames: Vec<Presented>,
    /// When hls.js or the tab was given the URL, in Unix milliseconds.
    pub opened_ms: f64,
    /// What hls.js has reported: fatal errors, and responses with an error status.
    pub errors: Vec<String>,
}

#[derive(Debug, Clone, Copy)]
pub struct Presented {
    pub unix_ms: f64,
    pub latency_ms: f64,
    /// How many frames were presented since the previous one that the probe has seen.
    pub uninspected: u32,
}

impl<'a> Screen<'a> {
    /// Nothing handles the player's errors or reloads it.
    pub async fn open(
        browser: &'a Browser,
        programme: &'a Programme,
        url: &str,
        settings: PlayerSettings,
    ) -> anyhow::Result<Self> {
        let tab =
            browser.open(&json!({ "role": "hls", "url": url, "tuned": settings == PlayerSettings::WatchPage })).await?;
        Ok(Self { tab, programme, frames: Vec::new(), opened_ms: 0.0, errors: Vec::new() })
    }

    /// Opens a watch page with an empty cache.
    pub async fn open_page(browser: &'a Browser, programme: &'a Programme, url: &str) -> anyhow::Result<Self> {
        let tab = browser.open(&json!({ "role": "page", "url": url, "fresh": true })).await?;
        Ok(Self { tab, programme, frames: Vec::new(), opened_ms: 0.0, errors: Vec::new() })
    }

    /// Updates the public fields.
    pub async fn refresh(&mut self) -> anyhow::Result<()> {
        let samples = self.tab.take().await?;
        let mut playback = Playback::default();
        samples.append_to(&mut playback)?;
        self.frames.extend(playback.frames.iter().filter_map(|frame| {
            let unix_ms = samples.time_origin + frame.at_ms;
            Some(Presented {
                unix_ms,
                latency_ms: self.programme.age_ms(frame.number?, unix_ms),
                uninspected: frame.uninspected,
            })
        }));
        self.opened_ms = samples.time_origin + samples.opened;
        self.errors = samples.errors;
        Ok(())
    }

    pub async fn close(self) -> anyhow::Result<()> {
        self.tab.close().await
    }
}
