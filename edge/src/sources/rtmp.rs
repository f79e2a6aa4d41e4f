//! Plays a stream of another server by RTMP or RTMPS.

use super::{
    error::Error,
    sink::{Item, Sink},
};
use crate::{
    outbound::Outbound,
    rtmp::{
        Event,
        client::{self, Opened, Refusal},
    },
};
use media::format::flv::Tag;
use proto::{
    session::Role,
    wire::rtmp::{
        chunk::Message,
        message::{Command, kind},
        session::{Connect, Plan},
    },
};
use url::Url;

const RTMP_PORT: u16 = 1935;
const RTMPS_PORT: u16 = 443;
/// What servers know players by.
const PLAYER: &str = "LNX 9,0,124,2";

/// The last part of the path is the stream's name, and has the query.
fn plan(url: &Url) -> Plan {
    let path = url.path().trim_matches('/');
    let (app, name) = path.rsplit_once('/').unwrap_or((path, ""));
    let name = url.query().map_or_else(|| name.to_owned(), |query| format!("{name}?{query}"));
    let tc_url = format!("{}://{}/{app}", url.scheme(), url.authority());
    Plan {
        role: Role::Play,
        name,
        connect: Connect { flash_ver: PLAYER.to_owned(), app: app.to_owned(), tc_url, ..Connect::default() },
    }
}

pub(super) async fn pull(outbound: &Outbound, url: &Url, sink: &mut Sink) -> Result<(), Error> {
    let is_secure = url.scheme() == "rtmps";
    let port = url.port().unwrap_or(if is_secure { RTMPS_PORT } else { RTMP_PORT });
    let socket = outbound.connect(url.host_str().ok_or(Error::Address)?, port, is_secure).await?;
    let Opened { mut peer, mut first, .. } =
        client::open(socket, plan(url)).await.map_err(|refusal| match refusal {
            Refusal::Closed => Error::Refused(
                "server",
                "it closed the connection; check the path, and that the stream is live".to_owned(),
            ),
            Refusal::Protocol => Error::Protocol("RTMP"),
            Refusal::Status(code) if code.ends_with("StreamNotFound") => Error::NotFound("server"),
            Refusal::Status(code) => Error::Refused("server", code),
        })?;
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
