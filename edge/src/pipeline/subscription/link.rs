//! Subscriptions between regions. TCP's rate collapses with loss on a long path, so they use SRT, set to deliver everything.
//!
//! The request is SRT's stream id, sealed with the cluster secret, and has a new key for the response. The response is a salt, followed by
//! [`Record`]s under AES-256-GCM, each after its length.

use super::{Feed, PeerTrack, Query, READ_TIMEOUT, Subscription};
use crate::{
    cluster::{Cluster, peers::Peer},
    net::libsrt::{self, PAYLOAD_LEN, POLL_INTERVAL, Socket},
    pipeline::buffer::BUFFER_SIZE_MAX,
};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use bytes::{Buf as _, Bytes, BytesMut};
use data_encoding::BASE64URL_NOPAD;
use futures_util::{StreamExt as _, future::OptionFuture, stream};
use kit::metrics::IntCounter;
use proto::{
    StreamId,
    secret::{Keyring, Purpose},
};
use serde::{Deserialize, Serialize};
use std::{io, net::SocketAddr, pin::pin, sync::Arc, time::Duration};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::codec::{Decoder as _, LengthDelimitedCodec};

/// Each subscription's limit, 100 Mbit/s. SRT has no congestion control, and a backlog would otherwise leave in one burst.
const BYTES_PER_SECOND_MAX: i64 = 12_500_000;
const SUBSCRIBERS_MAX: usize = 20_000;
const REQUEST_LIFE_SECONDS: u64 = 60;
const ACCEPT_INTERVAL: Duration = Duration::from_millis(40);
/// How long a subscriber may take nothing.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "RequestFields", into = "RequestFields")]
struct Request {
    stream: StreamId,
    track: String,
    query: Query,
    /// The Unix time in seconds after which it is refused.
    expires_at: u64,
    /// The key of the response, in base64.
    key: String,
}

/// The JSON of a [`Request`] is a list, because it must fit in the 512 bytes of SRT's stream id.
#[derive(Serialize, Deserialize)]
struct RequestFields(StreamId, String, Query, u64, String);

impl From<Request> for RequestFields {
    fn from(request: Request) -> Self {
        Self(request.stream, request.track, request.query, request.expires_at, request.key)
    }
}

impl From<RequestFields> for Request {
    fn from(RequestFields(stream, track, query, expires_at, key): RequestFields) -> Self {
        Self { stream, track, query, expires_at, key }
    }
}

impl Request {
    fn seal(&self, keys: &Keyring) -> Option<String> {
        let random = kit::random::bytes();
        let plain = serde_json::to_vec(self).ok()?;
        let sealed = keys.current.seal(Purpose::Peer, random, plain)?;
        Some(BASE64URL_NOPAD.encode(&sealed))
    }

    fn open(text: &str, keys: &Keyring, now: u64) -> Option<Self> {
        let sealed = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        let plain = keys.open(Purpose::Peer, &sealed)?;
        let request: Self = serde_json::from_slice(&plain).ok()?;
        if now > request.expires_at {
            return None;
        }
        Some(request)
    }
}

/// The last byte of a record's plain text.
#[derive(Debug, Clone, Copy)]
enum Record {
    /// The first, unless the request is refused: the length of the backlog.
    Accepted,
    /// Empty for a keepalive.
    Chunk,
    End,
}

/// Records are numbered, so none can be left out, repeated or moved. The salt keeps a replayed request from reusing nonces.
struct Cipher {
    key: LessSafeKey,
    salt: [u8; NONCE_LEN],
    records: u64,
}

impl Cipher {
    fn new(key: &str, salt: [u8; NONCE_LEN]) -> io::Result<Self> {
        let key = BASE64URL_NOPAD.decode(key.as_bytes()).map_err(io::Error::other)?;
        let key = UnboundKey::new(&AES_256_GCM, &key).map_err(io::Error::other)?;
        Ok(Self { key: LessSafeKey::new(key), salt, records: 0 })
    }

    fn next_nonce(&mut self) -> Nonce {
        let mut nonce = self.salt;
        for (byte, count) in nonce.iter_mut().zip(self.records.to_le_bytes()) {
            *byte ^= count;
        }
        self.records += 1;
        Nonce::assume_unique_for_key(nonce)
    }

    fn seal(&mut self, kind: Record, data: &[u8]) -> io::Result<Vec<u8>> {
        let nonce = self.next_nonce();
        let mut record = [data, &[kind as u8]].concat();
        self.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut record).map_err(io::Error::other)?;
        let len = u32::try_from(record.len()).map_err(io::Error::other)?;
        Ok([&len.to_be_bytes()[..], &record].concat())
    }

    /// `None` for [`Record::End`].
    fn open(&mut self, mut record: BytesMut) -> io::Result<Option<Bytes>> {
        let nonce = self.next_nonce();
        let plain = self.key.open_in_place(nonce, Aad::empty(), &mut record).map_err(|_| io::ErrorKind::InvalidData)?;
        let (kind, data) = plain.split_last().ok_or(io::ErrorKind::InvalidData)?;
        if *kind == Record::End as u8 {
            return Ok(None);
        }
        let len = data.len();
        Ok(Some(record.split_to(len).freeze()))
    }
}

struct RecordReader {
    socket: Socket,
    input: BytesMut,
    codec: LengthDelimitedCodec,
    received: IntCounter,
}

impl RecordReader {
    /// Waits for more input.
    async fn fill(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        let read = async {
            while !self.socket.receive(&mut bytes).map_err(io::Error::other)? {
                sleep(POLL_INTERVAL).await;
            }
            // An error is left for the next call.
            while self.socket.receive(&mut bytes) == Ok(true) {}
            io::Result::Ok(())
        };
        timeout(READ_TIMEOUT, read).await??;
        self.received.inc_by(bytes.len() as u64);
        self.input.extend_from_slice(&bytes);
        Ok(())
    }

    async fn record(&mut self, cipher: &mut Cipher) -> io::Result<Option<Bytes>> {
        loop {
            match self.codec.decode(&mut self.input)? {
                Some(record) => return cipher.open(record),
                None => self.fill().await?,
            }
        }
    }
}

pub(super) async fn open(
    cluster: &Cluster,
    peer: &Peer,
    stream: &StreamId,
    track: &str,
    query: Query,
) -> io::Result<Subscription> {
    let own = cluster.peers.region.as_ref().ok_or(io::ErrorKind::Unsupported)?.listen;
    let url = url::Url::parse(&peer.url).map_err(io::Error::other)?;
    let host = url.host_str().ok_or(io::ErrorKind::AddrNotAvailable)?;
    let port = peer.region_port.ok_or(io::ErrorKind::AddrNotAvailable)?;
    let mut found = tokio::net::lookup_host((host.trim_matches(['[', ']']), port)).await?;
    let to = found.find(|to| to.is_ipv4() == own.is_ipv4()).ok_or(io::ErrorKind::AddrNotAvailable)?;

    let key = BASE64URL_NOPAD.encode(&kit::random::bytes::<32>());
    let expires_at = kit::clock::unix() + REQUEST_LIFE_SECONDS;
    let request = Request { stream: stream.clone(), track: track.to_owned(), query, expires_at, key };
    let sealed = cluster.replica.secrets().and_then(|secrets| request.seal(&secrets.keyring));
    let sealed = sealed.ok_or_else(|| io::Error::other("the cluster secret is not known yet"))?;
    let (socket, _) = Socket::reliable(own, BYTES_PER_SECOND_MAX).map_err(io::Error::other)?;
    let socket = socket.call(to, &sealed).map_err(io::Error::other)?;
    if !socket.connected().await {
        return Err(io::Error::other(format!("no response from UDP {to}; check EDGE_REGION_LISTEN and the firewall")));
    }

    let codec = LengthDelimitedCodec::builder().max_frame_length(BUFFER_SIZE_MAX).new_codec();
    let received = cluster.metrics.nodes.region_bytes.with_label_values(&["received"]);
    let mut reader = RecordReader { socket, input: BytesMut::new(), codec, received };
    reader.fill().await?;
    let salt = *reader.input.first_chunk().ok_or(io::ErrorKind::InvalidData)?;
    reader.input.advance(NONCE_LEN);
    let mut cipher = Cipher::new(&request.key, salt)?;
    let mut accepted = reader.record(&mut cipher).await?.ok_or(io::ErrorKind::NotFound)?;
    let backlog_len = accepted.try_get_u64()?.try_into().map_err(io::Error::other)?;
    let chunks = stream::try_unfold((reader, cipher), async |(mut reader, mut cipher)| {
        loop {
            match reader.record(&mut cipher).await? {
                Some(chunk) if chunk.is_empty() => {}
                Some(chunk) => return Ok(Some((chunk, (reader, cipher)))),
                None => return Ok(None),
            }
        }
    });
    Ok(Subscription { backlog_len, chunks: chunks.boxed() })
}

/// The port for edges of other regions.
pub(crate) struct Listener(Socket);

impl Listener {
    pub(crate) fn bind(at: SocketAddr) -> Result<(Self, SocketAddr), libsrt::Error> {
        let (socket, bound) = Socket::reliable(at, BYTES_PER_SECOND_MAX)?;
        Ok((Self(socket.start_listening()?), bound))
    }

    /// Never returns. `feed` gets the stream, the track and [`Query::relay`].
    pub(crate) async fn run<F>(self, cluster: Arc<Cluster>, feed: impl Fn(StreamId, PeerTrack, bool) -> F)
    where
        F: Future<Output = Option<Feed>> + Send + 'static,
    {
        let mut subscribers = JoinSet::new();
        loop {
            while subscribers.try_join_next().is_some() {}
            let Some(socket) = self.0.accept().ok() else {
                sleep(ACCEPT_INTERVAL).await;
                continue;
            };
            let request = match (socket.stream_id(), cluster.replica.secrets()) {
                (Ok(text), Some(secrets)) if subscribers.len() < SUBSCRIBERS_MAX => {
                    Request::open(&text, &secrets.keyring, kit::clock::unix())
                }
                _ => None,
            };
            let Some(Request { stream, track, query, key, .. }) = request else {
                tracing::debug!(subscribers = subscribers.len(), "refused a connection from another region");
                continue;
            };
            let track = PeerTrack::parse(&track, query);
            let feed = OptionFuture::from(track.map(|track| feed(stream.clone(), track, query.relay)));
            let sent = cluster.metrics.nodes.region_bytes.with_label_values(&["sent"]);
            subscribers.spawn(async move {
                let feed = feed.await.flatten();
                if let Err(error) = respond(&socket, &key, feed, &sent).await {
                    tracing::debug!(stream.id = %stream, %error, "a subscriber in another region has disconnected");
                }
            });
        }
    }
}

async fn respond(socket: &Socket, key: &str, feed: Option<Feed>, sent: &IntCounter) -> io::Result<()> {
    let salt = kit::random::bytes();
    let mut cipher = Cipher::new(key, salt)?;
    write(socket, &salt, sent).await?;
    if let Some(feed) = feed {
        let backlog_len = (feed.backlog_len as u64).to_be_bytes();
        write(socket, &cipher.seal(Record::Accepted, &backlog_len)?, sent).await?;
        let mut chunks = pin!(feed.with_keepalive());
        while let Some(chunk) = chunks.next().await {
            write(socket, &cipher.seal(Record::Chunk, &chunk)?, sent).await?;
        }
    }
    write(socket, &cipher.seal(Record::End, &[])?, sent).await?;
    // The subscriber closes first, because libsrt discards what has not been read by then.
    until(|| Ok(socket.is_connected() != Some(true))).await
}

async fn write(socket: &Socket, bytes: &[u8], sent: &IntCounter) -> io::Result<()> {
    for message in bytes.chunks(PAYLOAD_LEN) {
        until(|| socket.send(message)).await?;
    }
    sent.inc_by(bytes.len() as u64);
    Ok(())
}

async fn until(is_done: impl Fn() -> Result<bool, libsrt::Error>) -> io::Result<()> {
    let poll = async {
        while !is_done().map_err(io::Error::other)? {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    timeout(WRITE_TIMEOUT, poll).await?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pipeline::subscription::KnownSegments;
    use proto::{SessionId, secret::ClusterSecret};

    #[test]
    fn the_longest_request_fits_a_stream_id_and_opens_only_in_its_cluster_and_minute() {
        let [ours, theirs] =
            ["a", "b"].map(|text| Keyring { current: ClusterSecret::from_setting(text), previous: None });
        let track = PeerTrack::Mpegts(SessionId::from_bytes([7; 16]));
        let key = BASE64URL_NOPAD.encode(&[1; 32]);
        let stream = (1..300).rev().find_map(|len| StreamId::parse(&"s".repeat(len)).ok()).unwrap();
        let mut query = track.query();
        query.from_ms = u64::MAX;
        let request = Request { stream, track: "renditions".into(), query, expires_at: 4_000_000_000, key };
        let released_form = serde_json::json!([request.stream, "renditions", query, 4_000_000_000_u64, request.key]);
        assert_eq!(serde_json::to_value(&request).unwrap(), released_form);
        let sealed = request.seal(&ours).unwrap();
        assert!(sealed.len() <= 512, "{}", sealed.len());
        // The events of HLS have no higher numbers.
        let known = KnownSegments { start: 1 << 43, end: 1 << 43 };
        let hls = Request { track: "hls".into(), query: PeerTrack::Hls { recorded: false, known }.query(), ..request };
        assert!(hls.seal(&ours).unwrap().len() <= 512);
        let opens = |keys, now| Request::open(&sealed, keys, now).is_some();
        assert_eq!([opens(&ours, 4_000_000_000), opens(&ours, 4_000_000_001), opens(&theirs, 0)], [true, false, false]);
    }

    #[test]
    fn a_record_that_was_changed_or_moved_is_an_error() {
        let cipher = || Cipher::new(&BASE64URL_NOPAD.encode(&[1; 32]), [2; NONCE_LEN]).unwrap();
        let mut sender = cipher();
        let [first, end] = [(Record::Chunk, &b"frame"[..]), (Record::End, &[])]
            .map(|(kind, data)| BytesMut::from(&sender.seal(kind, data).unwrap()[4..]));
        let mut changed = first.clone();
        changed[0] ^= 1;
        assert!(cipher().open(changed).is_err() && cipher().open(end.clone()).is_err());
        let mut receiver = cipher();
        assert_eq!([first, end].map(|record| receiver.open(record).unwrap()), [Some("frame".into()), None]);
    }
}
