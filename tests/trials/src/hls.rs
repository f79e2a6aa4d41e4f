//! An LL-HLS client that shares no code with the edge's packager.

pub use clients::playlist::{Media, Playlist, Position, variant};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use reqwest::Client;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Between reloads that did not block.
const RELOAD_INTERVAL: Duration = Duration::from_millis(200);

/// Follows a live playlist from its oldest segment. Each reload goes to the next edge.
#[derive(Debug)]
pub struct Follower {
    http: Client,
    /// The first one served the last reload.
    edges: Vec<String>,
    uri: String,
    playlist: Playlist,
    position: Option<Position>,
}

impl Follower {
    /// Opens a session. `edges` are origins, and `uri` is a multivariant playlist relative to `/live/`.
    pub async fn open(edges: Vec<String>, uri: &str) -> anyhow::Result<Self> {
        Self::open_variant(edges, uri, 0).await
    }

    /// The same for the variant at `index`.
    pub async fn open_variant(edges: Vec<String>, uri: &str, index: usize) -> anyhow::Result<Self> {
        ensure!(!edges.is_empty(), "no edge");
        let http = Client::builder().no_proxy().timeout(REQUEST_TIMEOUT).build()?;
        let follower = Self { http, edges, uri: String::new(), playlist: Playlist::default(), position: None };
        let multivariant = follower.get(0, uri).await?;
        let text = str::from_utf8(&multivariant)?;
        playlists::check(text)?;
        let start = text.match_indices("#EXT-X-STREAM-INF:").nth(index).map_or(text.len(), |(start, _)| start);
        Ok(Self { uri: variant(&text[start..])?.to_owned(), ..follower })
    }

    /// The media playlist's URI, relative to `/live/`.
    pub fn uri(&self) -> &str {
        &self.uri
    }

    pub fn playlist(&self) -> &Playlist {
        &self.playlist
    }

    /// Reloads the playlist, and returns what is new in it.
    pub async fn reload(&mut self) -> anyhow::Result<Vec<Media>> {
        ensure!(!self.playlist.ended, "the playlist has ended");
        self.edges.rotate_left(1);
        let blocking = self.position.filter(|_| self.playlist.has_parts);
        let uri = blocking.map_or_else(|| self.uri.clone(), |position| position.blocking(&self.uri));
        let text = String::from_utf8(self.get(0, &uri).await?.into())?;
        playlists::check(&text)?;
        self.playlist = Playlist::parse(&text)?;
        let media = self.playlist.since(self.position)?;
        if media.is_empty() {
            tokio::time::sleep(RELOAD_INTERVAL).await;
        } else {
            self.position = Some(self.playlist.end());
        }
        Ok(media)
    }

    /// Gets `uri` from the edge that comes `offset` places after the one that served the last reload.
    pub async fn get(&self, offset: usize, uri: &str) -> anyhow::Result<Bytes> {
        let url = format!("{}/live/{uri}", self.edges[offset % self.edges.len()]);
        let body = async { self.http.get(url).send().await?.error_for_status()?.bytes().await };
        body.await.map_err(reqwest::Error::without_url).with_context(|| uri.split('?').take(1).collect::<String>())
    }

    /// Whether every edge serves the same bytes for `uri`.
    pub async fn is_identical(&self, uri: &str) -> anyhow::Result<bool> {
        let requests = (0..self.edges.len()).map(|offset| self.get(offset, uri));
        Ok(futures_util::future::try_join_all(requests).await?.windows(2).all(|pair| pair[0] == pair[1]))
    }
}
