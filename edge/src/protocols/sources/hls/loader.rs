//! Fetches, decrypts and demuxes the files of one media playlist.

use crate::protocols::sources::{
    error::Error,
    fetch::{Body, Fetcher, KEY, Limit, PLAYLIST},
    segments::{Fragmented, PackedAudio, TransportStream},
    sink::Item,
};
use aws_lc_rs::cipher::{AES_128, DecryptingKey, DecryptionContext, UnboundCipherKey};
use bytes::Bytes;
use pull::{
    hls::{Key, MediaPlaylist, Playlist, Resource, Segment},
    http::Container,
};
use std::time::Duration;
use url::Url;

const BLOCK_LEN: usize = 16;
const NOT_MEDIA: Error = Error::Input(pull::Error::Unreadable("MPEG-TS, fragmented MP4, AAC or MP3"));

pub(super) fn join(base: &Url, uri: &str) -> Result<Url, Error> {
    base.join(uri).map_err(|_| Error::Protocol("HLS"))
}

/// Reads a playlist, and returns it with its URL after redirects.
pub(super) async fn parse(body: Body) -> Result<(Playlist, Url), Error> {
    let url = body.url.clone();
    Ok((Playlist::parse(&body.whole(PLAYLIST).await?).ok_or(Error::Protocol("HLS"))?, url))
}

/// Decrypts AES-128-CBC. Some servers omit the padding.
fn decrypt(key: &[u8], iv: u128, mut data: Vec<u8>) -> Option<Bytes> {
    let key = DecryptingKey::cbc(UnboundCipherKey::new(&AES_128, key.get(..BLOCK_LEN)?).ok()?).ok()?;
    data.truncate(data.len() / BLOCK_LEN * BLOCK_LEN);
    let padding = *key.decrypt(&mut data, DecryptionContext::Iv128(iv.to_be_bytes().into())).ok()?.last()?;
    if usize::from(padding) <= BLOCK_LEN && data.ends_with(&vec![padding; padding.into()]) {
        data.truncate(data.len() - usize::from(padding));
    }
    Some(data.into())
}

/// What the playlist's initialization section contains.
enum Header {
    Mp4(Fragmented),
    /// The tables of a transport stream.
    Tables(Bytes),
}

pub(super) struct Loader<'a> {
    fetcher: &'a Fetcher<'a>,
    key: Option<(Url, Bytes)>,
    header: Option<(Resource, Header)>,
    limit: Limit,
    stream: Box<TransportStream>,
    audio: PackedAudio,
}

impl<'a> Loader<'a> {
    pub(super) fn new(fetcher: &'a Fetcher<'a>, limit: Limit) -> Self {
        Self { fetcher, key: None, header: None, limit, stream: Box::default(), audio: PackedAudio::default() }
    }

    /// A variant can itself be a multivariant playlist, if it comes from a proxy.
    pub(super) async fn playlist(&self, url: &Url, idle_timeout: Duration) -> Result<(MediaPlaylist, Url), Error> {
        let mut url = url.clone();
        for _ in 0..2 {
            match parse(self.fetcher.open(url, None, idle_timeout).await?).await? {
                (Playlist::Media(playlist), base) => return Ok((playlist, base)),
                (Playlist::Multivariant(variants), base) => {
                    url = join(&base, variants.first().map_or("", |best| &best.uri))?
                }
            }
        }
        Err(Error::Protocol("HLS"))
    }

    /// Flushes the frames that the MPEG-TS demuxer still holds. Also forgets the key and the initialization section,
    /// because after a discontinuity their URLs may have other content.
    pub(super) fn finish(&mut self) -> Vec<Item> {
        self.key = None;
        self.header = None;
        self.stream.finish()
    }

    pub(super) async fn segment(
        &mut self,
        base: &Url,
        segment: &Segment,
        idle_timeout: Duration,
    ) -> Result<Vec<Item>, Error> {
        if let Some(init) = segment.init.as_deref()
            && self.header.as_ref().is_none_or(|(known, _)| known != init)
        {
            let data = self.fetch(base, init, segment.number, idle_timeout).await?;
            let header =
                if data.first() == Some(&0x47) { Header::Tables(data) } else { Header::Mp4(Fragmented::new(&data)?) };
            self.header = Some((init.clone(), header));
        }
        let data = self.fetch(base, &segment.media, segment.number, idle_timeout).await?;
        let items = match (Container::of(&data), self.header.as_mut().map(|(_, header)| header)) {
            (_, Some(Header::Tables(tables))) => self.stream.segment(&[&**tables, &data].concat()),
            (Some(Container::TransportStream), _) => self.stream.segment(&data),
            (_, Some(Header::Mp4(mp4))) => {
                let items = mp4.push(&data);
                if items.is_empty() { Err(NOT_MEDIA) } else { Ok(items) }
            }
            (Some(Container::Mp4), None) => Fragmented::new(&data).map(|mut mp4| mp4.push(&data)),
            (Some(Container::Audio), None) => self.audio.push(&data),
            (_, None) => Err(NOT_MEDIA),
        };
        if items.is_err() {
            // The key may have changed under the same URL.
            self.key = None;
            return Err(NOT_MEDIA);
        }
        items
    }

    async fn fetch(
        &mut self,
        base: &Url,
        resource: &Resource,
        number: u64,
        idle_timeout: Duration,
    ) -> Result<Bytes, Error> {
        let data = self
            .fetcher
            .open(join(base, &resource.uri)?, resource.range, idle_timeout)
            .await?
            .whole(self.limit)
            .await?;
        let (url, iv) = match resource.key.as_deref() {
            None => return Ok(data),
            Some(Key::Unsupported) => return Err(Error::Unsupported("HLS with SAMPLE-AES or DRM")),
            Some(Key::Aes128 { uri, iv }) => (join(base, uri)?, iv.unwrap_or(number.into())),
        };
        let key = match (self.key.take(), url.path().split_once("base64,").filter(|_| url.scheme() == "data")) {
            (Some((known, key)), _) if known == url => key,
            (_, Some((_, key))) => {
                data_encoding::BASE64.decode(key.as_bytes()).map_err(|_| Error::Protocol("HLS"))?.into()
            }
            _ => self.fetcher.open(url.clone(), None, idle_timeout).await?.whole(KEY).await?,
        };
        let data = decrypt(&key, iv, data.into()).ok_or(pull::Error::Unreadable("AES-128 with a key of 16 bytes"))?;
        self.key = Some((url, key));
        Ok(data)
    }
}
