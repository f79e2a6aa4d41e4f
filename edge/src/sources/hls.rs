//! Pulls HLS, as MPEG-TS or fragmented MP4. Every request, also after a redirect, goes only to an address that [`Outbound`] permits.

use super::{
    Sources,
    error::Error,
    segments::{self, PREFETCHED, TransportStream},
    sink::{Item, Sink},
};
use crate::outbound::{self, Outbound};
use bytes::{Bytes, BytesMut};
use futures_util::future::try_join_all;
use m3u8_rs::{AlternativeMediaType, ByteRange, KeyMethod, MasterPlaylist, MediaPlaylist, MediaSegment, Playlist};
use media::format::cmaf::Init;
use reqwest::{
    dns::{Addrs, Name, Resolve, Resolving},
    header,
};
use std::{io, time::Duration};
use tokio::{sync::mpsc, time::sleep};
use url::Url;

const PLAYLIST_MIB_MAX: usize = 2;
const SEGMENT_MIB_MAX: usize = 64;
const REDIRECTS_MAX: usize = 5;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// A playlist is reloaded after half its target duration, within these bounds.
const RELOAD_INTERVAL: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5));
/// A live playlist is joined this many segments before its end (RFC 8216, section 6.3.3).
const HOLD_BACK: u64 = 3;
/// The best variant up to this bandwidth is pulled.
const BANDWIDTH_MAX: u64 = 20_000_000;

impl Resolve for Outbound {
    fn resolve(&self, name: Name) -> Resolving {
        let outbound = self.clone();
        Box::pin(async move { Ok(Box::new(outbound.addresses(name.as_str(), 0).await?.into_iter()) as Addrs) })
    }
}

pub(super) fn client(outbound: &Outbound) -> reqwest::Result<reqwest::Client> {
    let client =
        reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).no_proxy().timeout(REQUEST_TIMEOUT);
    client.dns_resolver(outbound.clone()).user_agent(format!("Keystone/{}", kit::VERSION)).build()
}

struct Fetcher<'a> {
    sources: &'a Sources,
    /// Only this origin gets the login.
    origin: url::Origin,
    login: Option<&'a (String, String)>,
}

impl Fetcher<'_> {
    /// Returns the body, and its URL after redirects.
    async fn get(
        &self,
        mut url: Url,
        range: Option<(u64, u64)>,
        (what, mib_max): (&'static str, usize),
    ) -> Result<(Bytes, Url), Error> {
        for _ in 0..=REDIRECTS_MAX {
            let host = url
                .host_str()
                .filter(|_| matches!(url.scheme(), "http" | "https"))
                .ok_or(Error::Protocol("HLS"))?
                .to_owned();
            // The resolver checks a name again when it connects, but never sees a literal address.
            self.sources.outbound.addresses(&host, 0).await?;
            let (mut request, login) =
                (self.sources.http.get(url.clone()), self.login.filter(|_| url.origin() == self.origin));
            if let Some((user, password)) = login {
                request = request.basic_auth(user, Some(password));
            }
            if let Some((start, len)) = range {
                request = request
                    .header(header::RANGE, format!("bytes={start}-{}", start.saturating_add(len).saturating_sub(1)));
            }
            let mut response = request.send().await.map_err(|error| {
                let error = error.without_url();
                let root = std::iter::successors(Some(&error as &dyn std::error::Error), |error| error.source()).last();
                outbound::Error::Connect {
                    host,
                    cause: io::Error::other(root.map(ToString::to_string).unwrap_or_default()),
                }
            })?;
            let location = response.headers().get(header::LOCATION).filter(|_| response.status().is_redirection());
            if let Some(location) = location {
                url = location
                    .to_str()
                    .ok()
                    .and_then(|location| url.join(location).ok())
                    .ok_or(Error::Protocol("HTTP"))?;
                continue;
            }
            if !response.status().is_success() {
                return Err(Error::status("server", response.status().as_u16(), login.is_some()));
            }
            if range.is_some() && response.status() != reqwest::StatusCode::PARTIAL_CONTENT {
                return Err(Error::Unsupported("a playlist with byte ranges from a server that ignores `Range`"));
            }
            let mut body = BytesMut::new();
            while let Some(chunk) = response.chunk().await.map_err(|_| Error::Closed)? {
                if body.len() + chunk.len() > mib_max << 20 {
                    return Err(Error::TooLarge(what, mib_max));
                }
                body.extend_from_slice(&chunk);
            }
            return Ok((body.freeze(), url));
        }
        Err(Error::Refused("server", "too many redirects".to_owned()))
    }

    async fn playlist(&self, url: Url) -> Result<(Playlist, Url), Error> {
        let (text, url) = self.get(url, None, ("The playlist", PLAYLIST_MIB_MAX)).await?;
        let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&text);
        let playlist = m3u8_rs::parse_playlist_res(text)
            .map_err(|_| Error::Unsupported("an address that is no HLS playlist (.m3u8)"))?;
        Ok((playlist, url))
    }

    async fn media(&self, base: &Url, uri: &str, range: Option<(u64, u64)>) -> Result<Bytes, Error> {
        Ok(self.get(join(base, uri)?, range, ("A segment", SEGMENT_MIB_MAX)).await?.0)
    }

    /// Sends the frames of each new segment, until the playlist ends.
    async fn follow(&self, url: Url, out: mpsc::Sender<Vec<Item>>) -> Result<(), Error> {
        let (mut next, mut stream, mut init) = (None, TransportStream::default(), None::<(m3u8_rs::Map, Init)>);
        loop {
            let (Playlist::MediaPlaylist(playlist), base) = self.playlist(url.clone()).await? else {
                return Err(Error::Protocol("HLS"));
            };
            let (mut map, mut range_end, first) = (None, 0, first_due(&playlist, next));
            for (number, segment) in
                (0..).map(|index| playlist.media_sequence.saturating_add(index)).zip(&playlist.segments)
            {
                if segment.key.as_ref().is_some_and(|key| key.method != KeyMethod::None) {
                    return Err(Error::Unsupported("encrypted HLS"));
                }
                map = segment.map.as_ref().or(map);
                let range = segment
                    .byte_range
                    .as_ref()
                    .map(|ByteRange { length, offset }| (offset.unwrap_or(range_end), *length));
                range_end = range.map_or(0, |(start, len)| start.saturating_add(len));
                if number < first || is_gap(segment) {
                    continue;
                }
                let is_discontinuous = segment.discontinuity || next != Some(number);
                let is_first = next.replace(number.saturating_add(1)).is_none();
                let data = self.media(&base, &segment.uri, range).await?;
                let items = if let Some(map) = map {
                    let is_new = init.as_ref().is_none_or(|(known, _)| known != map);
                    if is_new {
                        let range = map.byte_range.as_ref().map(|range| (range.offset.unwrap_or(0), range.length));
                        let parsed = Init::parse(self.media(&base, &map.uri, range).await?);
                        init = Some((
                            map.clone(),
                            parsed.map_err(|_| {
                                Error::Unsupported("fragmented MP4 with codecs other than H.264, HEVC, AAC and MP3")
                            })?,
                        ));
                    }
                    init.as_ref().map(|(_, init)| segments::fmp4(init, &data, is_new)).transpose()?.unwrap_or_default()
                } else {
                    stream.segment(&data, is_discontinuous)?
                };
                if is_first {
                    sleep(start_delay(&playlist)).await;
                }
                out.send(items).await.map_err(|_| Error::Interrupted)?;
            }
            if playlist.end_list {
                return out.send(stream.finish()).await.map_err(|_| Error::Interrupted);
            }
            sleep(
                (Duration::from_secs(playlist.target_duration.min(60)) / 2).clamp(RELOAD_INTERVAL.0, RELOAD_INTERVAL.1),
            )
            .await;
        }
    }
}

fn join(base: &Url, uri: &str) -> Result<Url, Error> {
    base.join(uri).map_err(|_| Error::Protocol("HLS"))
}

fn is_gap(segment: &MediaSegment) -> bool {
    segment.unknown_tags.iter().any(|tag| tag.tag == "X-GAP")
}

/// A stream that has only just begun is held back as far as any other, or it would stall while each next segment is awaited.
fn start_delay(playlist: &MediaPlaylist) -> Duration {
    let present = playlist.segments.iter().filter(|segment| !is_gap(segment)).count() as u64;
    let missing = if playlist.end_list { 0 } else { HOLD_BACK.saturating_sub(present) };
    Duration::from_secs(missing.saturating_mul(playlist.target_duration)).min(super::sink::MEDIA_TIMEOUT)
}

/// The number of the first segment to fetch. `next` follows the last one that was.
fn first_due(playlist: &MediaPlaylist, next: Option<u64>) -> u64 {
    let (start, count) = (playlist.media_sequence, playlist.segments.len() as u64);
    let end = start.saturating_add(count);
    // A cache may have an older playlist. One that is far behind comes from a server that has restarted.
    let continues = next.filter(|next| (start..=end.saturating_add(HOLD_BACK)).contains(next));
    continues.unwrap_or(if playlist.end_list { start } else { end.saturating_sub(HOLD_BACK).max(start) })
}

/// The best variant, and its audio if that has a playlist of its own.
fn choose(playlist: &MasterPlaylist) -> Option<Vec<&str>> {
    let variants = playlist.variants.iter().filter(|variant| !variant.is_i_frame);
    let rank = |bandwidth: u64| {
        bandwidth.checked_sub(BANDWIDTH_MAX + 1).map_or((true, bandwidth), |excess| (false, u64::MAX - excess))
    };
    let variant = variants.max_by_key(|variant| rank(variant.bandwidth))?;
    let audio = playlist
        .alternatives
        .iter()
        .filter(|it| it.media_type == AlternativeMediaType::Audio && Some(&it.group_id) == variant.audio.as_ref());
    let audio = audio.min_by_key(|audio| !audio.default).and_then(|audio| audio.uri.as_deref());
    Some(std::iter::once(variant.uri.as_str()).chain(audio.filter(|audio| *audio != variant.uri)).collect())
}

pub(super) async fn pull(
    sources: &Sources,
    url: Url,
    login: Option<&(String, String)>,
    sink: &mut Sink,
) -> Result<(), Error> {
    let fetcher = Fetcher { sources, origin: url.origin(), login };
    let urls = match fetcher.playlist(url).await? {
        (Playlist::MediaPlaylist(_), url) => vec![url],
        (Playlist::MasterPlaylist(playlist), base) => choose(&playlist)
            .ok_or(Error::Protocol("HLS"))?
            .into_iter()
            .map(|uri| join(&base, uri))
            .collect::<Result<_, _>>()?,
    };
    let (senders, receivers): (Vec<_>, Vec<_>) = urls.iter().map(|_| mpsc::channel(PREFETCHED)).unzip();
    let followers = try_join_all(urls.into_iter().zip(senders).map(|(url, out)| fetcher.follow(url, out)));
    tokio::try_join!(followers, segments::play(receivers, sink)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_playlist_is_joined_near_its_end_and_again_after_a_restart_or_a_long_stall() {
        let live =
            MediaPlaylist { media_sequence: 100, segments: vec![MediaSegment::empty(); 6], ..MediaPlaylist::default() };
        assert_eq!(
            [None, Some(101), Some(107), Some(50), Some(900)].map(|next| first_due(&live, next)),
            [103, 101, 107, 103, 103]
        );
        assert_eq!(first_due(&MediaPlaylist { end_list: true, ..live }, None), 100);
    }

    #[test]
    fn the_best_variant_within_the_limit_is_chosen_with_its_default_audio() {
        let text = "#EXTM3U\n#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a\",NAME=\"de\",URI=\"de.m3u8\"\n\
                    #EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a\",NAME=\"en\",DEFAULT=YES,URI=\"en.m3u8\"\n\
                    #EXT-X-STREAM-INF:BANDWIDTH=800000,AUDIO=\"a\"\nlow.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=5000000,AUDIO=\"a\"\nhigh.m3u8\n\
                    #EXT-X-STREAM-INF:BANDWIDTH=40000000\nhuge.m3u8\n";
        assert_eq!(
            choose(&m3u8_rs::parse_master_playlist_res(text.as_bytes()).unwrap()).unwrap(),
            ["high.m3u8", "en.m3u8"]
        );
    }
}
