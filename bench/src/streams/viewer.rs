//! An LL-HLS viewer of any server. Like hls.js, it makes a blocking reload and a request for each part.

use anyhow::{Context as _, ensure};
use reqwest::{Client, Url};
use std::{convert::Infallible, time::Duration};
use tokio::time::{Instant, timeout_at};
use trials::hls::{Playlist, variant};

/// MediaMTX starts packaging for the first viewer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const LAG_MAX: Duration = Duration::from_secs(4);

/// Ends when it has received less than the stream's rate.
pub(super) async fn play_hevc(url: String, bytes_per_second: f64) -> anyhow::Result<Infallible> {
    let http = Client::builder().no_proxy().timeout(REQUEST_TIMEOUT).build()?;
    let multivariant = String::from_utf8(get(&http, &url).await?)?;
    ensure!(multivariant.contains("hvc1"), "a viewer is not offered HEVC");
    let url = Url::parse(&url)?.join(variant(&multivariant)?)?;
    let first = Playlist::parse(str::from_utf8(&get(&http, url.as_str()).await?)?)?;
    ensure!(first.has_parts, "a viewer is not offered parts");
    let mut position = first.end();
    let mut deadline = Instant::now() + LAG_MAX;
    loop {
        let reload = format!("{}&_HLS_skip=YES", position.blocking(url.as_str()));
        let text = timeout_at(deadline, get(&http, &reload)).await.context("a viewer has fallen behind")??;
        let playlist = Playlist::parse(str::from_utf8(&text)?)?;
        for media in playlist.since(Some(position))? {
            let part = get(&http, url.join(&media.uri)?.as_str()).await?;
            deadline += Duration::from_secs_f64(part.len() as f64 / bytes_per_second);
        }
        position = playlist.end();
    }
}

async fn get(http: &Client, url: &str) -> reqwest::Result<Vec<u8>> {
    let body = async { http.get(url).send().await?.error_for_status()?.bytes().await };
    body.await.map(Vec::from).map_err(reqwest::Error::without_url)
}
