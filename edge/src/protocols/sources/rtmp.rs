//! Plays a stream of another server by RTMP or RTMPS.

use super::{
    error::Error,
    sink::{Item, Sink},
};
use crate::net::{
    chunk_stream::Event,
    outbound::{Outbound, Socket},
    rtmp_client::{self, Opened, Refusal, Server},
};
use media::format::flv::Tag;
use proto::wire::rtmp::{
    chunk::Message,
    message::{Command, kind},
    session::Plan,
};
use pull::{
    auth::Login,
    rtmp::{answer, plans},
};
use url::Url;

const RTMP_PORT: u16 = 1935;
const RTMPS_PORT: u16 = 443;
/// A login takes three connections: for its method, for the challenge, and with the answer.
const CONNECTIONS_MAX: usize = 3;

async fn open(
    outbound: &Outbound,
    url: &Url,
    original: &Plan,
    login: Option<&Login>,
) -> Result<Opened<Box<dyn Socket>>, Error> {
    let is_secure = url.scheme() == "rtmps";
    let mut plan = original.clone();
    let port = url.port().unwrap_or(if is_secure { RTMPS_PORT } else { RTMP_PORT });
    for _ in 0..CONNECTIONS_MAX {
        let socket = outbound.connect(url.host_str().ok_or(Error::Address)?, port, is_secure).await?;
        plan = match rtmp_client::open(socket, plan, Server::Foreign).await {
            Ok(opened) => return Ok(opened),
            Err(Refusal::Closed) => {
                let advice = "it closed the connection; check the path and the login, and that the stream is live";
                return Err(Error::Refused("server", advice.to_owned()));
            }
            Err(Refusal::Protocol) => return Err(Error::Protocol("RTMP")),
            Err(Refusal::Status(code, _)) if code.ends_with("StreamNotFound") => return Err(Error::NotFound("server")),
            Err(Refusal::Status(code, description)) => {
                let next = answer(original, &description, login, u32::from_be_bytes(kit::random::bytes()));
                next.map_err(|why| Error::denied("server", why))?.ok_or(Error::Refused("server", code))?
            }
        };
    }
    Err(Error::Password("server"))
}

pub(super) async fn pull(outbound: &Outbound, url: &Url, login: Option<&Login>, sink: &mut Sink) -> Result<(), Error> {
    let mut opened = Err(Error::NotFound("server"));
    for plan in plans(url) {
        if matches!(opened, Err(Error::NotFound(_) | Error::Refused(..))) {
            opened = open(outbound, url, &plan, login).await;
        }
    }
    let Opened { mut peer, mut first, .. } = opened?;
    loop {
        let event = match first.take() {
            Some(message) => Event::Message(message),
            None => peer.next().await,
        };
        match event {
            Event::Message(Message { header, payload })
                if matches!(header.kind, kind::COMMAND | kind::COMMAND_AMF3) =>
            {
                let command = Command::read(header.kind, &payload);
                if command.is_ok_and(|it| {
                    matches!(it.status_info().1, "NetStream.Play.Stop" | "NetStream.Play.UnpublishNotify")
                }) {
                    return Err(Error::Closed);
                }
            }
            Event::Message(Message { header, payload }) if !payload.is_empty() => {
                sink.send(Item::Raw(Tag::new(header.kind, header.timestamp, payload))).await?;
            }
            Event::Message(_) | Event::Progress => {}
            Event::Closed | Event::Stalled => return Err(Error::Closed),
            Event::Broken(_) => return Err(Error::Protocol("RTMP")),
        }
    }
}
