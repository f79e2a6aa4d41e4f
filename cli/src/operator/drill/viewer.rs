//! WebRTC and HLS viewers that note when each numbered frame arrives.

use super::{frames, report::Arrival};
use anyhow::{Context as _, anyhow, bail, ensure};
use clients::{
    playlist::{Playlist, Position, variant},
    webrtc::{self, ConnectionState},
};
use futures_util::{TryStreamExt as _, stream::FuturesOrdered};
use proto::session::Protocol;
use reqwest::Client;
use std::{convert::Infallible, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use url::Url;

const WEBRTC_START_TIMEOUT: Duration = Duration::from_secs(8);
/// Enough for HLS with whole segments.
const FRAME_TIMEOUT: Duration = Duration::from_secs(15);
/// Between playlist reloads that bring nothing new.
const RELOAD_INTERVAL: Duration = Duration::from_millis(200);
const BODY_BYTES_MAX: usize = 4 * 1_024 * 1_024;

#[derive(Debug, Default)]
pub(super) struct Received {
    /// In ascending order of frames.
    pub(super) arrivals: Vec<Arrival>,
    /// Why it stopped playing.
    pub(super) error: Option<String>,
}

impl Received {
    fn add(&mut self, data: &[u8], at: Duration) {
        for frame in frames::numbers(data) {
            if frames::due(frame) <= at {
                self.add_frame(frame, at);
            }
        }
    }

    /// A repeated frame is ignored, because an HLS viewer can get a part again within its segment.
    fn add_frame(&mut self, frame: u32, at: Duration) {
        if !self.has_reached(frame) {
            self.arrivals.push(Arrival { frame, at });
        } else if let Err(1..) = self.arrivals.binary_search_by_key(&frame, |arrival| arrival.frame) {
            self.error.get_or_insert(format!("frame {frame} arrives out of order"));
        }
    }

    fn has_reached(&self, frame: u32) -> bool {
        self.arrivals.last().is_some_and(|last| last.frame >= frame)
    }
}

/// Dropping it ends its session.
pub(super) struct Viewer {
    pub(super) protocol: Protocol,
    /// `None` for HLS, whose requests go to any edge.
    pub(super) edge: Option<String>,
    pub(super) session: Option<String>,
    /// Where it gets its media.
    pub(super) address: String,
    pub(super) received: watch::Receiver<Received>,
}

impl Viewer {
    /// Fails only if the WHEP offer gets no usable answer. A viewer that gets no media has an [error](Self::error).
    pub(super) async fn webrtc(url: &str, token: &str, started: Instant) -> anyhow::Result<Self> {
        let (sender, received) = watch::channel(Received::default());
        let frames = sender.clone();
        let on_video = move |data: &[u8]| frames.send_modify(|received| received.add(data, started.elapsed()));
        let session = webrtc::observe(url, token, on_video).await.with_context(|| format!("cannot play {url}"))?;
        let address = Vec::from_iter(session.candidates().iter().map(ToString::to_string)).join(",");
        let edge = session.edge().map(str::to_owned);
        let id = session.id().map(str::to_owned);
        let mut stats = session.watch();
        let owner = sender.clone();
        tokio::spawn(async move {
            owner.closed().await;
            // Without the DELETE, the edge times the session out.
            session.stop().await.ok();
        });
        let playing = stats.wait_for(|stats| stats.frames_audio > 0 && stats.frames_video > 0);
        if !timeout(WEBRTC_START_TIMEOUT, playing).await.is_ok_and(|result| result.is_ok()) {
            let stats = *stats.borrow();
            let error = match stats.state {
                _ if stats.datagrams == 0 => {
                    "no response by UDP. Open that port in the firewall, and check PUBLIC_IP or WEBRTC_PUBLIC_ADDR"
                }
                ConnectionState::Connected if stats.frames_video > 0 => "connected, but no audio arrives",
                ConnectionState::Connected => "connected, but no video arrives. Check the MTU, and the edge's log",
                ConnectionState::Connecting | ConnectionState::Lost | ConnectionState::Stopped => {
                    "the edge responds, but the connection failed"
                }
            };
            sender.send_modify(|received| received.error = Some(error.to_owned()));
        }
        Ok(Self { protocol: Protocol::Webrtc, edge, session: id, address, received })
    }

    pub(super) async fn hls(url: &str, token: &str, started: Instant) -> anyhow::Result<Self> {
        let (sender, received) = watch::channel(Received::default());
        let url = Url::parse_with_params(url, [("token", token)])?;
        let http = Client::builder().no_proxy().timeout(FRAME_TIMEOUT).build()?;
        let address = url.origin().ascii_serialization();
        tokio::spawn(async move {
            tokio::select! {
                () = sender.closed() => {}
                Err(error) = follow(&http, &url, &sender, started) => {
                    sender.send_modify(|received| received.error = Some(format!("{error:#}")));
                }
            }
        });
        let viewer = Self { protocol: Protocol::Hls, edge: None, session: None, address, received };
        viewer.wait_for(0).await;
        Ok(viewer)
    }

    pub(super) fn error(&self) -> Option<String> {
        self.received.borrow().error.clone()
    }

    /// Waits for this frame or a later one. What has not arrived by the timeout counts as lost.
    pub(super) async fn wait_for(&self, frame: u32) {
        let mut received = self.received.clone();
        timeout(FRAME_TIMEOUT, received.wait_for(|all| all.error.is_some() || all.has_reached(frame))).await.ok();
    }
}

/// Fetches each new part or segment.
async fn follow(
    http: &Client,
    url: &Url,
    sender: &watch::Sender<Received>,
    started: Instant,
) -> anyhow::Result<Infallible> {
    let url = url.join(variant(str::from_utf8(&get(http, url.as_str()).await?)?)?)?;
    let mut playlist = Playlist::parse(str::from_utf8(&get(http, url.as_str()).await?)?)?;
    let mut position = playlist.end();
    while !playlist.ended {
        let reload = if playlist.has_parts { position.blocking(url.as_str()) } else { url.to_string() };
        playlist = Playlist::parse(str::from_utf8(&get(http, &reload).await?)?)?;
        // A cache, or another edge, may be behind.
        if playlist.end() <= position {
            sleep(RELOAD_INTERVAL).await;
            continue;
        }
        // After a stall, a segment's parts may no longer be listed.
        let new = playlist.since(Some(position)).or_else(|_| playlist.since(Some(Position { part: 0, ..position })))?;
        let urls = new.iter().map(|media| url.join(&media.uri)).collect::<Result<Vec<_>, _>>()?;
        position = playlist.end();
        // Requested together, so that it keeps up when the round trip is longer than a part.
        let mut bodies: FuturesOrdered<_> = urls.iter().map(|url| get(http, url.as_str())).collect();
        while let Some(data) = bodies.try_next().await? {
            sender.send_modify(|received| received.add(&data, started.elapsed()));
        }
    }
    bail!("the playlist has ended")
}

/// Errors omit the query, which has a token.
async fn get(http: &Client, url: &str) -> anyhow::Result<Vec<u8>> {
    let hide = |error: reqwest::Error| anyhow!(error.without_url());
    let mut response = http.get(url).send().await.map_err(hide)?;
    let edge = response.headers().get("x-keystone-edge").and_then(|edge| edge.to_str().ok());
    let status = response.status();
    let path = response.url().path();
    ensure!(status.is_success(), "{status} for {path} from {}", edge.unwrap_or("a proxy"));
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(hide)? {
        body.extend_from_slice(&chunk);
        ensure!(body.len() <= BODY_BYTES_MAX, "a response is too large");
    }
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_after(frames: &[u32]) -> Option<String> {
        let mut received = Received::default();
        for &frame in frames {
            received.add_frame(frame, Duration::ZERO);
        }
        received.error
    }

    #[test]
    fn a_wrong_order_is_told_from_loss_and_repetition() {
        assert_eq!(error_after(&[5, 7, 6]).as_deref(), Some("frame 6 arrives out of order"));
        assert_eq!(error_after(&[5, 7, 8]), None);
        assert_eq!(error_after(&[5, 6, 4, 5, 6, 7]), None);
    }
}
