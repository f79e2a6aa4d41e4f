//! Follows live HLS without decoding it: as the watch page does, or as a plain hls.js does at any server.
//!
//! A plain player makes a blocking reload and a request for each part. The page lets the edge push its parts, and makes those requests
//! whenever that fails. It does not repeat late requests at other edges, because an installation has only one.

use super::{
    client::{Client, resolve},
    hls::Loader,
    playout::Count,
    push::{Ending, GRACE, Timing, Updates},
};
use crate::hls::{Media, Playlist, Position, variant};
use anyhow::Context as _;
use proto::wire::hls_push::OFFER_HEADER;
use reqwest::{Certificate, Method};
use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{select, time::sleep, try_join};
use tokio_util::task::AbortOnDropHandle;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Player {
    WatchPage,
    Plain,
}

/// A viewer for benchmarks. It stops when it is dropped.
#[derive(Debug)]
pub struct HlsViewer {
    pub(super) client: Arc<Client>,
    pub(super) _task: AbortOnDropHandle<()>,
}

/// A viewer's totals so far.
#[derive(Debug, Clone, Copy)]
pub struct Received {
    pub video: Count,
    pub audio: Count,
    pub requests: u32,
}

impl HlsViewer {
    /// Plays a multivariant playlist by HTTP/2 with ordinary requests. It trusts only `certificate`, which is PEM.
    pub fn plain(url: String, certificate: &[u8]) -> anyhow::Result<Self> {
        let builder = reqwest::Client::builder().tls_certs_only([Certificate::from_pem(certificate)?]);
        let client = Arc::new(Client::with(builder.http2_prior_knowledge())?);
        let player = Arc::clone(&client);
        let task = tokio::spawn(async move {
            let Err(error) = play(&player, &url, Player::Plain).await;
            player.fail(&error);
        });
        Ok(Self { client, _task: AbortOnDropHandle::new(task) })
    }

    /// # Errors
    /// If any of its requests was refused or has failed.
    pub fn received(&self) -> anyhow::Result<Received> {
        let record = self.client.record();
        anyhow::ensure!(record.failures.is_empty(), "a viewer has failed: {:?}", record.failures);
        let now = Instant::now();
        Ok(Received {
            video: record.live.video.count(now),
            audio: record.live.audio.count(now),
            requests: record.requests.values().sum(),
        })
    }
}

/// Starts as `checkPlaylist` of `web/src/play/hls.ts` does. Only the response to a GET has the reason for a refusal.
pub(super) async fn play_as_page(client: &Client, shared_url: &str) -> anyhow::Result<Infallible> {
    let url = format!("{shared_url}&player_id={}", client.player_id);
    if client.send(client.request(Method::HEAD, shared_url)).await.is_err() {
        client.get(&url).await?;
    }
    play(client, &url, Player::WatchPage).await
}

async fn play(client: &Client, url: &str, player: Player) -> anyhow::Result<Infallible> {
    let multivariant = client.get(url).await?.text()?;
    let video_url = resolve(url, variant(&multivariant)?)?;
    let video = Box::pin(follow(client, &video_url, player));
    let Some(audio) = audio_rendition(&multivariant) else { return video.await };
    let audio_url = resolve(url, audio)?;
    select! {
        failed = video => failed,
        failed = Box::pin(follow(client, &audio_url, player)) => failed,
    }
}

/// The URI of the default audio, if that has a playlist of its own, as at MediaMTX.
fn audio_rendition(multivariant: &str) -> Option<&str> {
    let line = multivariant.lines().find(|line| line.contains("TYPE=AUDIO") && line.contains("DEFAULT=YES"))?;
    line.split_once("URI=\"")?.1.split('"').next()
}

async fn follow(client: &Client, url: &str, player: Player) -> anyhow::Result<Infallible> {
    let began = Instant::now();
    let mut reload = Reload::get(client, url).await?;
    let mut timing = Timing::default();
    timing.parts.add(began.elapsed());
    let end = reload.playlist.end();
    let position = match player {
        Player::WatchPage => Position { part: 0, ..end },
        // Its segments can be a whole GOP long. One listed part is enough to learn the initialization section.
        Player::Plain => Position { part: end.part.saturating_sub(1), ..end },
    };
    let loader = Loader::new(client, url, |record| &mut record.live);
    let mut rendition =
        Rendition { client, url, loader, position, has_media: false, part_target: reload.part_target, timing };
    let mut push_from = Instant::now();
    loop {
        let may_push = player == Player::WatchPage && reload.offers_push && Instant::now() >= push_from;
        if may_push && let Some(first) = reload.playlist.since(Some(rendition.position))?.first() {
            // hls.js has sent its next reload before it asks for a part.
            let next_url = reload.playlist.end().blocking(url) + "&_HLS_skip=YES";
            let (retry_delay, _) = try_join!(Box::pin(rendition.play_pushed(first)), client.get(&next_url))?;
            push_from = Instant::now() + retry_delay;
        } else {
            rendition.load(reload).await?;
        }
        let began = Instant::now();
        reload = Reload::get(client, &rendition.reload_url()).await?;
        rendition.timing.reloads.add(began.elapsed());
    }
}

/// The response to a request for a media playlist.
struct Reload {
    playlist: Playlist,
    part_target: Duration,
    offers_push: bool,
}

impl Reload {
    async fn get(client: &Client, url: &str) -> anyhow::Result<Self> {
        let response = client.get(url).await?;
        let text = response.text()?;
        let target = text.lines().find_map(|line| line.strip_prefix("#EXT-X-PART-INF:PART-TARGET="));
        Ok(Self {
            playlist: Playlist::parse(&text)?,
            part_target: Duration::try_from_secs_f64(target.context("the playlist has no parts")?.parse()?)?,
            offers_push: response.header(OFFER_HEADER).is_some(),
        })
    }
}

struct Rendition<'a> {
    client: &'a Client,
    url: &'a str,
    loader: Loader<'a>,
    /// The first part that has not been loaded.
    position: Position,
    has_media: bool,
    part_target: Duration,
    timing: Timing,
}

impl Rendition<'_> {
    fn reload_url(&self) -> String {
        // A delta update may leave out the initialization section.
        let skip = if self.has_media { "&_HLS_skip=YES" } else { "" };
        self.position.blocking(self.url) + skip
    }

    /// Requests what is new in a playlist.
    async fn load(&mut self, reload: Reload) -> anyhow::Result<()> {
        for media in reload.playlist.since(Some(self.position))? {
            let requested = Instant::now();
            self.loader.load(media).await?;
            self.timing.parts.add(requested.elapsed());
            self.client.record().parts_requested += 1;
            self.has_media = true;
        }
        self.position = reload.playlist.end();
        Ok(())
    }

    /// Reads pushed responses until one fails. Returns for how long ordinary requests are used then.
    async fn play_pushed(&mut self, first: &Media) -> anyhow::Result<Duration> {
        self.loader.load_init(first).await?;
        self.has_media = true;
        loop {
            let began = Instant::now();
            let ending = self.receive_pushed().await?;
            let retry_delay = self.timing.ended(ending, began.elapsed());
            if !retry_delay.is_zero() {
                return Ok(retry_delay);
            }
        }
    }

    /// Reads one pushed response. A late update races an ordinary reload.
    async fn receive_pushed(&mut self) -> anyhow::Result<Ending> {
        let client = self.client;
        let mut updates = Updates::new(client, self.url, self.position);
        loop {
            let began = Instant::now();
            let late_after = self.timing.late_after(self.part_target);
            let reload_url = self.reload_url();
            let ordinary = async {
                sleep(late_after).await;
                let reload = Reload::get(client, &reload_url).await;
                sleep(GRACE).await;
                reload
            };
            let update = select! {
                biased;
                update = updates.next() => update,
                reload = ordinary => {
                    drop(updates);
                    self.load(reload?).await?;
                    return Ok(Ending::Failed);
                }
            };
            let pushed = match update {
                Ok(Some(pushed)) => pushed,
                Ok(None) => return Ok(Ending::ByEdge),
                Err(error) => {
                    client.fail(&error);
                    return Ok(Ending::Failed);
                }
            };
            self.timing.reloads.add(began.elapsed());
            for part in &pushed.parts {
                self.timing.part_was_pushed();
                self.loader.append(part)?;
                client.record().parts_pushed += 1;
            }
            self.position = pushed.next;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::wire::hls_push::{Head, PartHead};
    use tokio::{
        io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
        net::TcpListener,
    };

    /// The edge lists part 0, pushes it with part 1 and then hangs, lists part 2, and refuses to go on.
    fn response(target: &str) -> Vec<u8> {
        let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n{OFFER_HEADER}: 1\r\n");
        let whole = |body: &str| format!("{head}content-length: {}\r\n\r\n{body}", body.len()).into_bytes();
        let playlist = |count: usize| {
            let parts = "#EXT-X-PART:URI=\"part\"\n".repeat(count);
            whole(&format!("#EXTM3U\n#EXT-X-PART-INF:PART-TARGET=0.01\n{parts}"))
        };
        match target.trim_end_matches("&_HLS_skip=YES") {
            "/a.m3u8" => playlist(1),
            "/part" => whole(""),
            "/a.push?_HLS_msn=0&_HLS_part=0" => {
                let parts = vec![PartHead { name: "part".into(), size: 0 }; 2];
                [head.as_bytes(), b"\r\n", &Head { msn: 0, part: 2, playlist: 0, parts }.encode()].concat()
            }
            "/a.m3u8?_HLS_msn=0&_HLS_part=0" => Vec::new(),
            "/a.m3u8?_HLS_msn=0&_HLS_part=1" => playlist(2),
            "/a.m3u8?_HLS_msn=0&_HLS_part=2" => playlist(3),
            _ => b"HTTP/1.1 410 Gone\r\nconnection: close\r\ncontent-length: 0\r\n\r\n".to_vec(),
        }
    }

    #[tokio::test]
    async fn a_page_goes_on_with_ordinary_requests_where_its_pushed_response_hangs() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/a.m3u8", listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(async move {
                    let mut lines = BufReader::new(socket).lines();
                    while let Ok(Some(line)) = lines.next_line().await {
                        if let Some(request) = line.strip_prefix("GET ") {
                            drop(lines.get_mut().write_all(&response(request.trim_end_matches(" HTTP/1.1"))).await);
                        }
                    }
                });
            }
        });
        let client = Client::with(reqwest::Client::builder()).unwrap();
        let Err(error) = Box::pin(follow(&client, &url, Player::WatchPage)).await;
        assert!(error.to_string().contains("410"), "{error:#}");
        assert_eq!(client.record().parts_pushed, 2);
        assert_eq!(client.record().parts_requested, 1);
    }

    #[test]
    fn audio_is_followed_only_if_it_has_a_playlist() {
        assert_eq!(audio_rendition("#EXT-X-MEDIA:TYPE=AUDIO,DEFAULT=YES,URI=\"a.m3u8\"\n"), Some("a.m3u8"));
        assert_eq!(audio_rendition("#EXT-X-MEDIA:TYPE=AUDIO,DEFAULT=YES\n#EXT-X-MEDIA:TYPE=AUDIO,URI=\"b\"\n"), None);
    }
}
