//! The response by which an edge pushes parts to a light page, and the page's rules for when to use it.
//!
//! Change this file together with `web/src/play/hls-push*.ts` and `hedging.ts`. Unlike the page, it keeps a response whose parts are
//! slow but not late, which happens only on a full link or behind a proxy that buffers.

use super::client::{Client, REQUEST_TIMEOUT};
use crate::hls::Position;
use anyhow::ensure;
use proto::wire::hls_push::{EXTENSION, RESPONSE_DURATION, Update};
use reqwest::Method;
use std::{collections::VecDeque, time::Duration};

/// How long a late update may follow the ordinary reload that was sent beside it.
pub(super) const GRACE: Duration = Duration::from_millis(40);
/// A response that lasts this long has worked.
const LASTING: Duration = Duration::from_secs(10);
const RETRY_DELAY_MIN: Duration = Duration::from_secs(1);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);
const LATE_FACTOR: f64 = 1.5;
const LATE_MARGIN: Duration = Duration::from_millis(50);
const RESPONSE_TIMES: usize = 8;

/// What one update has brought.
pub(super) struct Pushed {
    pub(super) parts: Vec<Vec<u8>>,
    pub(super) next: Position,
}

pub(super) struct Updates<'a> {
    client: &'a Client,
    url: String,
    /// The first call of [`Self::next`] sends the request, because the headers can be late too.
    response: Option<reqwest::Response>,
    buffer: Vec<u8>,
}

impl<'a> Updates<'a> {
    pub(super) fn new(client: &'a Client, playlist: &str, from: Position) -> Self {
        let url = from.blocking(&playlist.replacen(".m3u8", &format!(".{EXTENSION}"), 1));
        Self { client, url, response: None, buffer: Vec::new() }
    }

    /// Returns `None` when the edge has ended the response.
    pub(super) async fn next(&mut self) -> anyhow::Result<Option<Pushed>> {
        let response = match &mut self.response {
            Some(response) => response,
            None => {
                let request = self.client.request(Method::GET, &self.url).timeout(RESPONSE_DURATION + REQUEST_TIMEOUT);
                self.response.insert(self.client.open(request).await?)
            }
        };
        loop {
            if let Some(Update { head, parts, len, .. }) = Update::parse(&self.buffer)? {
                let parts = parts.into_iter().map(Vec::from).collect();
                self.buffer.drain(..len);
                return Ok(Some(Pushed { parts, next: Position { sequence: head.msn, part: head.part.try_into()? } }));
            }
            let Some(chunk) = response.chunk().await.map_err(reqwest::Error::without_url)? else {
                ensure!(self.buffer.is_empty(), "a pushed response has ended within an update");
                return Ok(None);
            };
            self.buffer.extend_from_slice(&chunk);
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    ByEdge,
    /// It was refused, broke off, or was slower than an ordinary request.
    Failed,
}

#[derive(Debug, Default)]
pub(super) struct RecentTimes(VecDeque<Duration>);

impl RecentTimes {
    pub(super) fn add(&mut self, time: Duration) {
        self.0.push_front(time);
        self.0.truncate(RESPONSE_TIMES);
    }

    /// The second highest, which ignores a single outlier.
    fn usual(&self) -> Duration {
        let mut times = Vec::from(self.0.clone());
        times.sort_unstable();
        times.get(times.len().saturating_sub(2)).copied().unwrap_or_default()
    }
}

/// Decides when an update is late, and when to ask for the next response.
#[derive(Debug, Default)]
pub(super) struct Timing {
    /// How long requests for parts have taken.
    pub(super) parts: RecentTimes,
    /// The same for updates and blocking reloads, which also wait for the encoder.
    pub(super) reloads: RecentTimes,
    retry_delay: Duration,
}

impl Timing {
    /// A pushed part counts as one round trip.
    pub(super) fn part_was_pushed(&mut self) {
        self.parts.add(self.parts.0.iter().min().copied().unwrap_or_default());
    }

    pub(super) fn late_after(&self, part_target: Duration) -> Duration {
        part_target.max(self.reloads.usual()) + self.parts.usual().mul_f64(LATE_FACTOR) + LATE_MARGIN
    }

    /// Returns for how long ordinary requests are used.
    pub(super) fn ended(&mut self, ending: Ending, lasted: Duration) -> Duration {
        self.retry_delay = match ending {
            _ if lasted < LASTING => (2 * self.retry_delay).clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX),
            Ending::Failed => RETRY_DELAY_MIN,
            Ending::ByEdge => Duration::ZERO,
        };
        self.retry_delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_responses_are_retried_ever_later_until_one_lasts() {
        let mut timing = Timing::default();
        let delays = [Ending::ByEdge; 8].map(|ending| timing.ended(ending, Duration::ZERO).as_secs());
        assert_eq!(delays, [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(timing.ended(Ending::Failed, LASTING), RETRY_DELAY_MIN);
        assert_eq!(timing.ended(Ending::ByEdge, RESPONSE_DURATION), Duration::ZERO);
    }
}
