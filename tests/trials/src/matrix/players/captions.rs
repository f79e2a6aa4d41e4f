//! Captions that name the frame with which they were posted.

use crate::matrix::{
    clip::Clip,
    judge::{Fault, Frame},
    programme::Programme,
};
use anyhow::{Context as _, ensure};
use serde::Deserialize;
use serde_json::json;
use std::{convert::Infallible, time::Duration};

const INTERVAL: Duration = Duration::from_secs(1);
const PREFIX: &str = "Q&A für ";
/// Covers the request, and the encoder's pipe.
const SKEW_FRAMES_MAX: u32 = Clip::CLEAN.frame_rate / 2;

pub(super) async fn post(url: &str, key: &str, programme: &Programme) -> anyhow::Result<Infallible> {
    let http = reqwest::Client::builder().no_proxy().build()?;
    let mut count = 0;
    loop {
        count += 1;
        tokio::time::sleep(INTERVAL).await;
        let body = json!({ "kind": "caption", "language": "en", "data": format!("{PREFIX}{count} {}", programme.frames_sent()) });
        http.post(url).bearer_auth(key).json(&body).send().await?.error_for_status()?;
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct Shown {
    /// When the text on the screen changed, in milliseconds, and to what.
    captions: Vec<(f64, String)>,
}

impl Shown {
    /// From `from_ms` on, captions follow each other without a pause or an overlap, and each starts with its frame.
    /// Returns what is late or skipped. A wrong text or order is an error, and so is the loss of most.
    pub(super) fn check(&self, frames: &[Frame], from_ms: f64, count_min: usize) -> anyhow::Result<Vec<Fault>> {
        let mut faults = Vec::new();
        let mut counts = Vec::<u64>::new();
        for (at_ms, text) in self.captions.iter().filter(|(at_ms, _)| *at_ms >= from_ms) {
            let Some(shown) = frames.iter().filter(|frame| frame.at_ms >= *at_ms).find_map(|frame| frame.number) else {
                break;
            };
            let (count, posted) = parse(text).with_context(|| format!("the caption is {text:?}"))?;
            let skew = Programme::frames_between(posted, shown + 1).min(Programme::frames_between(shown, posted + 1));
            if skew > SKEW_FRAMES_MAX {
                faults.push(Fault::Slow(format!("the caption for frame {posted} starts at {shown}")));
            }
            counts.push(count);
        }
        ensure!(counts.is_sorted_by(|a, b| a < b), "the captions are out of order: {counts:?}");
        ensure!(2 * counts.len() >= count_min, "most captions are missing from {counts:?}");
        if counts.len() < count_min || !counts.is_sorted_by(|a, b| a + 1 == *b) {
            faults.push(Fault::Slow(format!("captions are missing from {counts:?}")));
        }
        Ok(faults)
    }
}

fn parse(text: &str) -> Option<(u64, u32)> {
    let (count, frame) = text.strip_prefix(PREFIX)?.split_once(' ')?;
    count.parse().ok().zip(frame.parse().ok())
}
