//! The demo's streams: each with a publisher, a viewer, and what the viewer has seen.

use super::encoder::{self, Encoder};
use crate::demo_line::{Line, Received, kbps};
use anyhow::Context as _;
use clients::webrtc::{self as media, MediaError, PlayOptions, PublishOptions, SessionHandle, Stats, TestPicture};
use proto::{
    api::{CreateStream, CreateToken, Page, RotatedKey, Stream},
    ids::StreamId,
    session::Role,
    stream::Visibility,
};
use reqwest::Method;
use serde_json::json;
use std::{collections::BTreeMap, net::IpAddr, time::Duration};
use supervisor::{
    api::Api,
    cluster::Cluster,
    encoder::{Source, edge_address},
    say,
    tools::MediaChoice,
};
use tokio::time::{Instant, sleep};

/// From the publisher's 201 to the first answer to a viewer: its ICE, DTLS and first keyframe.
const VIEWABLE_WITHIN: Duration = Duration::from_secs(20);
/// A session that receives nothing for this long is given up, as players and encoders do.
const PATIENCE: Duration = Duration::from_secs(3);
/// The delay between the first attempts to watch the main stream.
const TRY_EVERY: Duration = Duration::from_millis(500);

/// The time over which a line's bit rate is averaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Period {
    SinceLastLine,
    Total,
}

/// Everything that is shown.
pub(super) struct Stage {
    /// The WHIP stream first.
    pub(super) shows: Vec<Show>,
    /// Edge id → the name in the table.
    edges: BTreeMap<String, String>,
}

impl Stage {
    pub(super) async fn open(cluster: &Cluster) -> anyhow::Result<Self> {
        let api = cluster.admin().connect().await?;
        let edges = api.edges().await?;
        let edges = edges
            .items
            .into_iter()
            .filter_map(|edge| Some((edge.id.to_string(), edge_name(cluster, &edge.listen)?)))
            .collect();
        let mut shows = vec![Show::whip(cluster, &api).await?];
        for source in encoder::possible().await {
            shows.extend(Show::encoder(cluster, &api, source).await?);
        }
        Ok(Self { shows, edges })
    }

    pub(super) async fn keep_going(&mut self) {
        for show in &mut self.shows {
            show.keep_going().await;
        }
    }

    pub(super) fn edge_name<'a>(&'a self, show: &'a Show) -> Option<&'a str> {
        let id = show.edge.as_deref()?;
        Some(self.edges.get(id).map_or(id, String::as_str))
    }

    pub(super) async fn close(self) {
        for show in self.shows {
            show.close().await;
        }
    }
}

/// A session, with its progress counter and the time when that last changed.
struct Held {
    session: SessionHandle,
    seen: u64,
    since: Instant,
}

impl Held {
    fn new(session: SessionHandle) -> Self {
        Self { session, seen: 0, since: Instant::now() }
    }

    /// Whether the session has ended or stalled. `seen` selects the counter that grows while it is healthy.
    fn is_over(&mut self, seen: impl Fn(Stats) -> u64) -> bool {
        let stats = self.session.stats();
        if seen(stats) != self.seen {
            self.seen = seen(stats);
            self.since = Instant::now();
        }
        stats.state.ended() || self.since.elapsed() > PATIENCE
    }

    /// Stops the session without waiting for the DELETE, like a page that closes, and returns its counters.
    fn leave(self) -> Stats {
        let stats = self.session.stats();
        tokio::spawn(async move { drop(self.session.stop().await) });
        stats
    }
}

/// Who publishes a stream.
enum Publisher {
    /// `None` after a session that has ended and could not be opened again yet.
    Whip {
        session: Option<Held>,
        token: String,
    },
    Encoder(Encoder),
}

pub(super) struct Show {
    api: Api,
    origin: String,
    /// What both clients bind to: nodes answer from the address they were reached by.
    local_ip: IpAddr,
    stream: StreamId,
    media: &'static str,
    publisher: Publisher,
    play_token: String,
    viewer: Option<Held>,
    edge: Option<String>,
    /// Of viewer sessions that have ended.
    before: Received,
    /// Why the last try to publish or watch did not work, as it was printed.
    trouble: Option<String>,
    since: Instant,
    last: std::cell::Cell<(Instant, u64)>,
}

impl Show {
    /// The main stream: published by WHIP, and watched before the first line is printed.
    async fn whip(cluster: &Cluster, api: &Api) -> anyhow::Result<Self> {
        let (stream, _) = make(api, "Test picture").await?;
        // Gives the player a quality menu, for about a tenth of a core.
        let ladder = json!({ "ladder": ["240p", "144p"] });
        api.value(Method::PATCH, &format!("/v1/streams/{stream}"), Some(&ladder)).await?;
        let token = token(api, &stream, Role::Publish).await?;
        let mut show = Self::new(cluster, api, stream, Publisher::Whip { session: None, token: token.clone() }).await?;
        let session = show.publish(&token).await.context("publishing by WHIP")?;
        show.publisher = Publisher::Whip { session: Some(Held::new(session)), token };
        show.since = Instant::now();
        show.last.set((show.since, 0));
        let viewer = show.watch_until(show.since + VIEWABLE_WITHIN).await;
        show.take_viewer(viewer.context("watching by WHEP")?);
        Ok(show)
    }

    /// One more stream, from a program through an edge; its viewer comes when there is something to see.
    async fn encoder(cluster: &Cluster, api: &Api, source: Source) -> anyhow::Result<Option<Self>> {
        let (stream, key) = make(api, source.title()).await?;
        let edge_address = edge_address(cluster, 0);
        let Some(encoder) = Encoder::start(source, &edge_address, stream.as_str(), &key) else { return Ok(None) };
        Self::new(cluster, api, stream, Publisher::Encoder(encoder)).await.map(Some)
    }

    async fn new(cluster: &Cluster, api: &Api, stream: StreamId, publisher: Publisher) -> anyhow::Result<Self> {
        let now = Instant::now();
        Ok(Self {
            api: api.clone(),
            origin: cluster.origin(),
            local_ip: cluster.plan().options.host,
            media: match cluster.plan().media {
                MediaChoice::Srs { .. } => "srs",
                MediaChoice::Builtin { .. } => "builtin",
            },
            play_token: token(api, &stream, Role::Play).await?,
            stream,
            publisher,
            viewer: None,
            edge: None,
            before: Received::default(),
            trouble: None,
            since: now,
            last: std::cell::Cell::new((now, 0)),
        })
    }

    async fn publish(&self, token: &str) -> Result<SessionHandle, MediaError> {
        let picture = TestPicture { label: self.stream.to_string(), ..TestPicture::default() };
        let options = PublishOptions {
            url: format!("{}/rtc/v1/whip/{}", self.origin, self.stream),
            token: Some(token.to_owned()),
            local_ip: Some(self.local_ip),
            source: media::Source::TestPicture(picture),
            ..Default::default()
        };
        media::publish(options).await
    }

    async fn watch(&self) -> Result<SessionHandle, MediaError> {
        let url = format!("{}/rtc/v1/whep/{}", self.origin, self.stream);
        media::play(PlayOptions {
            url,
            token: Some(self.play_token.clone()),
            local_ip: Some(self.local_ip),
            ..Default::default()
        })
        .await
    }

    /// Tries until the stream can be watched: between the publisher's 201 and its first packets there is nothing to see.
    async fn watch_until(&self, deadline: Instant) -> Result<SessionHandle, MediaError> {
        loop {
            match self.watch().await {
                Err(MediaError::Refused { retry_after: Some(_), .. }) if Instant::now() < deadline => {
                    sleep(TRY_EVERY).await
                }
                result => return result,
            }
        }
    }

    /// Reopens a publisher or viewer that has ended, as an encoder or a player would. Makes one attempt per call.
    async fn keep_going(&mut self) {
        match &mut self.publisher {
            Publisher::Encoder(encoder) => encoder.keep_going(),
            Publisher::Whip { session, token } => {
                // A publisher hears from its node each second.
                if let Some(ended) = session.take_if(|held| held.is_over(|stats| stats.datagrams)) {
                    say::note("keystone: the publisher's session has ended, publishing again");
                    ended.leave();
                }
                if session.is_none() {
                    let token = token.clone();
                    let again = self.publish(&token).await;
                    let session = self.opened(again).map(Held::new);
                    self.publisher = Publisher::Whip { session, token };
                }
            }
        }
        if let Some(ended) = self.viewer.take_if(|held| held.is_over(|stats| stats.frames_video)) {
            say::note("keystone: the viewer's session has ended, watching again");
            self.before.add(ended.leave());
        }
        if self.viewer.is_none() {
            let again = self.watch().await;
            if let Some(viewer) = self.opened(again) {
                self.take_viewer(viewer);
            }
        }
    }

    /// Returns the session, or prints the error, unless it has a `Retry-After` or repeats the previous one.
    fn opened(&mut self, result: Result<SessionHandle, MediaError>) -> Option<SessionHandle> {
        let trouble = match &result {
            Ok(_) | Err(MediaError::Refused { retry_after: Some(_), .. }) => None,
            Err(error) => Some(error.to_string()),
        };
        if let Some(text) = trouble.as_ref().filter(|_| trouble != self.trouble) {
            say::note(&format!("keystone: {text}"));
        }
        self.trouble = trouble;
        result.ok()
    }

    fn take_viewer(&mut self, viewer: SessionHandle) {
        self.edge = viewer.edge().map(str::to_owned);
        self.viewer = Some(Held::new(viewer));
    }

    /// The current state and counters. An API that does not answer shows as a stream that is not live.
    pub(super) async fn line(&self, period: Period) -> Line {
        let live = self.api.stream(&self.stream).await.ok().and_then(|stream| stream.live);
        let mut received = self.before;
        if let Some(viewer) = &self.viewer {
            received.add(viewer.session.stats());
        }
        let now = Instant::now();
        let (last_at, last_bytes) = match period {
            Period::SinceLastLine => self.last.replace((now, received.bytes)),
            Period::Total => (self.since, 0),
        };
        Line {
            t: (now - self.since).as_secs(),
            stream: self.stream.to_string(),
            node: live.as_ref().and_then(|live| live.node.as_ref()).map(ToString::to_string),
            edge: self.edge.clone(),
            media: self.media,
            live: live.is_some(),
            viewers: live.map_or(0, |live| live.viewers),
            frames_video: received.video,
            frames_audio: received.audio,
            bytes: received.bytes,
            kbps: kbps(received.bytes - last_bytes, now - last_at),
            total: period == Period::Total,
        }
    }

    /// The tracks of which the viewer received nothing.
    pub(super) fn missing(&self, total: &Line) -> Vec<String> {
        let tracks = [("video", total.frames_video), ("audio", total.frames_audio)];
        let missing = tracks.into_iter().filter(|(_, frames)| *frames == 0);
        missing.map(|(what, ..)| format!("{what} of {}", self.stream)).collect()
    }

    /// Stops the viewer and the publisher. The stream is kept for the next run.
    async fn close(self) {
        let publisher = match self.publisher {
            Publisher::Whip { session, .. } => session,
            Publisher::Encoder(encoder) => {
                drop(encoder);
                None
            }
        };
        for held in [self.viewer, publisher].into_iter().flatten() {
            if let Err(error) = held.session.stop().await {
                say::note(&format!("keystone: {error}"));
            }
        }
    }
}

/// The stream of that title, with the recordings of earlier runs, or a new one; and its key.
async fn make(api: &Api, title: &str) -> anyhow::Result<(StreamId, String)> {
    let own = api.value(Method::GET, "/v1/streams?owner=me&limit=200", None).await?;
    let own: Page<Stream> = serde_json::from_value(own)?;
    if let Some(known) = own.items.into_iter().find(|stream| stream.title == title) {
        let path = format!("/v1/streams/{}:rotate-key", known.id);
        let rotated: RotatedKey = serde_json::from_value(api.value(Method::POST, &path, Some(&json!({}))).await?)?;
        return Ok((known.id, rotated.stream_key));
    }
    let title = title.to_owned();
    let visibility = Visibility::Public;
    let body = CreateStream { title, visibility, record: true, ..CreateStream::default() };
    let made = api.create_stream(&body).await?;
    Ok((made.stream.id, made.stream_key))
}

async fn token(api: &Api, stream: &StreamId, action: Role) -> anyhow::Result<String> {
    let body = CreateToken { ttl_seconds: Some(86_400), ..CreateToken::new(action) };
    Ok(api.create_token(stream, &body).await.map(|issued| issued.token)?)
}

/// `edge-1` for the edge that listens on that edge's port.
fn edge_name(cluster: &Cluster, listen: &str) -> Option<String> {
    let plan = cluster.plan();
    let port: u16 = listen.rsplit(':').next()?.parse().ok()?;
    (0..plan.options.shape.edges).find(|i| plan.ports.edge_http(*i) == port).map(|i| format!("edge-{i}"))
}
