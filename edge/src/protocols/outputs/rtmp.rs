//! Publishes a stream to another platform's server by RTMP, with TLS or without.

use super::{END_WITHIN, OutputError, Shared};
use crate::{
    net::{
        outbound::{Outbound, Socket},
        rtmp_client::{self, Refusal, shown},
    },
    pipeline::playback::FlvPlayback,
    protocols::rtmp::{Event, Peer},
};
use media::format::flv::Tag;
use proto::{
    internal::OutputWork,
    session::Role,
    wire::rtmp::{
        chunk::{Header, Message, push_message},
        message::{
            Command, kind, {self},
        },
        session::{CHUNK_SIZE, Client, Connect, Plan},
    },
};
use std::{
    borrow::Cow,
    pin::pin,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::sync::watch;
use url::Url;

const RTMP_PORT: u16 = 1935;
const RTMPS_PORT: u16 = 443;
/// The `flashVer` of the `connect` command, by which platforms recognize an encoder.
const ENCODER: &str = "FMLE/3.0 (compatible; Keystone)";
/// How long the server may take to accept the stream.
const ACCEPT_WITHIN: Duration = Duration::from_secs(10);
/// Chunk streams of video, and of audio and metadata.
const VIDEO_CSID: u32 = 6;
const AUDIO_CSID: u32 = 4;

/// A connection on which the server has accepted the stream, and the message stream it assigned.
type Accepted = (Peer<Box<dyn Socket>>, u32);

/// A server, and the application on it.
#[derive(Debug, PartialEq, Eq)]
struct Target {
    host: String,
    port: u16,
    tls: bool,
    app: String,
    tc_url: String,
}

impl Target {
    fn parse(text: &str) -> Option<Self> {
        let url = Url::parse(text).ok()?;
        let tls = match url.scheme() {
            "rtmp" => false,
            "rtmps" => true,
            _ => return None,
        };
        // A URL has an IPv6 address in brackets.
        let host = url.host_str()?.trim_matches(['[', ']']).to_owned();
        let port = url.port().unwrap_or(if tls { RTMPS_PORT } else { RTMP_PORT });
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        let app = format!("{}{query}", url.path().trim_matches('/'));
        Some(Self { host, port, tls, app, tc_url: text.trim_end_matches('/').to_owned() })
    }
}

/// Sends a stream until its output changes (`true`) or is no longer assigned to this edge (`false`).
pub(super) async fn send(
    shared: &Shared,
    item: &OutputWork,
    work: &mut watch::Receiver<OutputWork>,
) -> Result<bool, OutputError> {
    let (mut peer, stream) = tokio::select! {
        opened = open(&item.url, &item.stream_key, &shared.outbound) => opened?,
        changed = work.changed() => return Ok(changed.is_ok()),
    };
    tracing::info!(stream.id = %item.stream, output = %item.id, "restream started");
    let mut watched = FlvPlayback::from(shared.watch(item)?);
    let sent = AtomicU64::new(0);
    let mut stalled = pin!(shared.monitor(item, &sent));
    let mut has_started = false;
    loop {
        while has_started
            && peer.has_room()
            && let Some(tag) = watched.next()
        {
            let tag: Tag = tag.into();
            if tag.tag_type != kind::DATA {
                sent.fetch_add(tag.body.len() as u64, Ordering::Relaxed);
            }
            peer.add(|out| push_tag(&tag, stream, out));
        }
        let has_room = peer.has_room();
        let ready = async {
            if has_started {
                watched.ready().await;
            } else {
                watched.ensure_audio().await;
            }
        };
        tokio::select! {
            event = peer.next() => match event {
                Event::Message(message) => check_status(&message, &item.stream_key)?,
                Event::Progress => {}
                Event::Closed => return Err(OutputError::Closed),
                Event::Stalled => return Err(OutputError::Late),
                Event::Broken(_) => return Err(OutputError::Protocol),
            },
            () = ready, if has_room => has_started = true,
            error = &mut stalled => return Err(error),
            changed = work.changed() => {
                peer.add(|out| Client::push_end_of(stream, Role::Publish, &item.stream_key, out));
                let closed = async { while !matches!(peer.next().await, Event::Closed | Event::Stalled | Event::Broken(_)) {} };
                // A server that keeps the connection open has still received the unpublish.
                drop(tokio::time::timeout(END_WITHIN, closed).await);
                return Ok(changed.is_ok());
            }
        }
    }
}

/// Writes a tag as a publisher does: on the assigned message stream, and metadata with its `@setDataFrame` prefix.
fn push_tag(tag: &Tag, stream: u32, out: &mut Vec<u8>) {
    const SET: &[u8] = b"\x02\x00\x0d@setDataFrame";
    let payload: Cow<'_, [u8]> =
        if tag.tag_type == kind::DATA { [SET, &tag.body].concat().into() } else { tag.body[..].into() };
    let csid = if tag.tag_type == kind::VIDEO { VIDEO_CSID } else { AUDIO_CSID };
    let header = Header { timestamp: tag.timestamp, ..message::header(csid, tag.tag_type, stream, &payload) };
    push_message(&header, &payload, CHUNK_SIZE, out);
}

/// Fails if the server ends a stream that it had accepted. It may keep the connection open.
fn check_status(message: &Message, key: &str) -> Result<(), OutputError> {
    if !matches!(message.header.kind, kind::COMMAND | kind::COMMAND_AMF3) {
        return Ok(());
    }
    let Ok(command) = Command::read(message.header.kind, &message.payload) else { return Ok(()) };
    match (command.name.as_str(), command.status_info()) {
        ("close", _) => Err(OutputError::Closed),
        ("onStatus", ("error", code, _) | (_, code @ "NetStream.Unpublish.Success", _)) => {
            Err(OutputError::Stopped { code: shown(code, key) })
        }
        _ => Ok(()),
    }
}

/// Connects to the server, and waits until it accepts a publish under this stream key.
async fn open(url: &str, key: &str, outbound: &Outbound) -> Result<Accepted, OutputError> {
    let Target { host, port, tls, app, tc_url } = Target::parse(url).ok_or(OutputError::Address)?;
    let socket = outbound.connect(&host, port, tls).await?;
    let connect = Connect { flash_ver: ENCODER.to_owned(), app, tc_url, ..Connect::default() };
    let opening = rtmp_client::open(
        socket,
        Plan { role: Role::Publish, name: key.to_owned(), connect },
        rtmp_client::Server::Foreign,
    );
    match tokio::time::timeout(ACCEPT_WITHIN, opening).await.map_err(|_| OutputError::Late)? {
        Ok(rtmp_client::Opened { peer, stream, .. }) => Ok((peer, stream)),
        Err(Refusal::Closed) => Err(OutputError::Closed),
        Err(Refusal::Protocol) => Err(OutputError::Protocol),
        Err(Refusal::Status(code, _)) => Err(OutputError::Refused { code }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tokio::io::AsyncReadExt as _;
    use tokio_rustls::rustls::ClientConfig;

    #[test]
    fn servers_are_read_as_platforms_write_them() {
        let of = |text: &str| {
            let target = Target::parse(text)?;
            Some((target.host, target.port, target.tls, target.app, target.tc_url))
        };
        let target = |host: &str, port, tls, app: &str, url: &str| {
            Some((host.to_owned(), port, tls, app.to_owned(), url.to_owned()))
        };
        let youtube = "rtmps://a.rtmps.youtube.com/live2";
        assert_eq!(of(youtube), target("a.rtmps.youtube.com", 443, true, "live2", youtube));
        let other = "rtmps://live.example.com:444/rtmp";
        assert_eq!(of(&format!("{other}/")), target("live.example.com", 444, true, "rtmp", other));
        assert_eq!(of("rtmp://[::1]/a/b"), target("::1", 1935, false, "a/b", "rtmp://[::1]/a/b"));
        assert_eq!(of("https://example.com/live"), None);
    }

    /// A server with a certificate for 127.0.0.1; what it is sent first, if anything.
    async fn first_byte(client: ClientConfig) -> (Option<u8>, OutputError) {
        let file =
            |name: &str| std::path::PathBuf::from(format!("{}/tests/fixtures/tls/{name}", env!("CARGO_MANIFEST_DIR")));
        let server = Arc::new(kit::tls::server_config(&file("server.pem"), &file("server.key")).unwrap());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("rtmps://{}/live", listener.local_addr().unwrap());
        let served = tokio::spawn(async move {
            let (socket, _) = listener.accept().await.unwrap();
            tokio_rustls::TlsAcceptor::from(server).accept(socket).await.ok()?.read_u8().await.ok()
        });
        let opened = open(
            &url,
            "secret",
            &Outbound { allowed: "127.0.0.0/8".parse().unwrap(), setting: "", tls: Arc::new(client), pacing: None },
        )
        .await;
        (served.await.unwrap(), opened.err().expect("the server hangs up"))
    }

    #[tokio::test]
    async fn a_server_is_sent_something_only_if_its_certificate_is_good() {
        let authority = format!("{}/tests/fixtures/tls/ca.pem", env!("CARGO_MANIFEST_DIR"));
        let (first, error) = first_byte(kit::tls::client_config(Some(authority.as_ref())).unwrap()).await;
        assert!(first == Some(3) && matches!(error, OutputError::Closed), "{first:?}, {error}");
        let (first, error) = first_byte(kit::tls::client_config(None).unwrap()).await;
        assert!(
            first.is_none() && matches!(error, OutputError::Outbound(crate::net::outbound::Error::Connect { .. })),
            "{first:?}, {error}"
        );
    }
}
