//! RTMP ingest and playback, with hooks in SRS's order.
//!
//! Publishing: `on_connect`, `on_publish`, the name is taken, ..., `on_unpublish`, `on_close`. If the name is busy,
//! only `on_close` follows, as in SRS. Playback: `on_connect`, the play response, `on_play`, ..., `on_stop`,
//! `on_close`. A viewer of an offline stream waits. A rejection closes the connection.

use super::{
    http::accept,
    query::stream_url,
    registry::{Client, Kind, Subject, Traffic},
    rtmp_wire::{Fault, Wire},
    shared::Node,
};
use media::format::flv::Tag;
use proto::{
    srs::hook::Action,
    wire::rtmp::{
        amf0::Value,
        chunk::Message,
        message::{self, Command, kind},
        session::STREAM,
    },
};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    net::{TcpListener, TcpStream},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

/// Maximum number of concurrent RTMP connections.
const CONNECTIONS_MAX: usize = 200;
/// The timeout between commands, before `publish` or `play`.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// Until a publisher's first message, and between two later ones (SRS: `publish_1stpkt_timeout`,
/// `publish_normal_timeout`).
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(20);
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);

/// Accepts RTMP connections. Stopping the node closes them without hooks, as in SRS.
pub(crate) async fn serve(node: Node, listener: TcpListener) {
    accept(listener, CONNECTIONS_MAX, |stream, peer| connection(Arc::clone(&node), stream, peer)).await;
}

async fn connection(node: Node, stream: TcpStream, peer: SocketAddr) {
    let kicked = CancellationToken::new();
    let mut session = Session { node: Arc::clone(&node), peer, kicked: kicked.clone(), known: None };
    match kicked.run_until_cancelled(session.run(stream)).await {
        None => tracing::info!(%peer, "rtmp client kicked"),
        Some(Ok(()) | Err(Fault::Closed)) => tracing::debug!(%peer, "rtmp connection ended"),
        Some(Err(error)) => tracing::info!(%peer, %error, "rtmp connection ended"),
    }
    if let Some(known) = session.known {
        finish(&node, &known).await;
    }
}

/// The state for the hooks at the end of a connection.
#[derive(Debug)]
struct Known {
    subject: Subject,
    /// The hook to send before `on_close`, for a publisher that holds its name or an admitted viewer.
    due: Option<Action>,
}

async fn finish(node: &Node, known: &Known) {
    let subject = &known.subject;
    if known.due == Some(Action::OnUnpublish) {
        // Before the name is released, so that this cannot clear the next publisher's frames.
        node.taps.end(&subject.url);
    }
    node.registry().remove(&subject.client_id);
    if let Some(end) = known.due {
        // An end hook cannot be rejected.
        node.hooks.ask(end, subject).await;
    }
    node.hooks.send(&node.hooks.about(Action::OnClose, subject)).await;
}

struct Session {
    node: Node,
    peer: SocketAddr,
    kicked: CancellationToken,
    known: Option<Known>,
}

impl Session {
    async fn run(&mut self, stream: TcpStream) -> Result<(), Fault> {
        let mut wire = Wire::accept(stream).await?;
        let mut app = None;
        let mut page = String::new();
        loop {
            wire.flush().await?;
            let message = timeout(COMMAND_TIMEOUT, wire.next()).await??;
            let Some(command) = command(&message)? else { continue };
            let name = || command.arg(1).and_then(Value::text).ok_or(Fault::Refused);
            match command.name.as_str() {
                "connect" => {
                    let text = |name| command.arg(0).and_then(|object| object.get(name)).and_then(Value::text);
                    app = text("app").map(str::to_owned);
                    text("pageUrl").unwrap_or_default().clone_into(&mut page);
                    wire.connected(command.transaction);
                }
                "createStream" => wire.result(command.transaction, Value::Number(f64::from(STREAM))),
                "releaseStream" | "FCPublish" => wire.result(command.transaction, Value::Null),
                "publish" => return self.publish(wire, (&app.ok_or(Fault::Refused)?, &page), name()?).await,
                "play" => return self.play(wire, (&app.ok_or(Fault::Refused)?, &page), name()?).await,
                _ => {}
            }
        }
    }

    /// Sends `on_connect`, and registers the client.
    async fn admit(&mut self, app: (&str, &str), name: &str, kind: Kind) -> Result<(Subject, Arc<Traffic>), Fault> {
        let subject = self.subject(app, name);
        let mut client = Client::new(subject.clone(), kind, self.node.now());
        client.cancel = self.kicked.clone();
        let traffic = Arc::clone(&client.traffic);
        self.known = Some(Known { subject: subject.clone(), due: None });
        if !self.node.hooks.ask(Action::OnConnect, &subject).await {
            return Err(Fault::Refused);
        }
        self.node.registry().add(client).map_err(|_| Fault::Refused)?;
        Ok((subject, traffic))
    }

    /// Sets the hook to send when the connection ends.
    fn set_end_hook(&mut self, end: Action) {
        if let Some(known) = &mut self.known {
            known.due = Some(end);
        }
    }

    async fn publish(&mut self, mut wire: Wire, app: (&str, &str), name: &str) -> Result<(), Fault> {
        let (subject, traffic) = self.admit(app, name, Kind::RtmpPublish).await?;
        if !self.node.hooks.ask(Action::OnPublish, &subject).await {
            return Err(Fault::Refused);
        }
        {
            let mut registry = self.node.registry();
            registry.take(&subject.client_id).map_err(|_| Fault::Refused)?;
            registry.activate(&subject.client_id);
        }
        self.set_end_hook(Action::OnUnpublish);
        self.node.taps.begin(&subject.url);
        wire.begin(&["NetStream.Publish.Start"]);
        let mut patience = FIRST_MESSAGE_TIMEOUT;
        loop {
            wire.flush().await?;
            let message = timeout(patience, wire.next()).await??;
            let received = message.payload.len();
            // A second publish on the same connection is not supported.
            if ends(&message)? {
                return Ok(());
            }
            let Some(tag) = tag_of(message) else { continue };
            patience = MESSAGE_TIMEOUT;
            traffic.received(received);
            self.node.taps.push(&subject.url, tag);
        }
    }

    async fn play(&mut self, mut wire: Wire, app: (&str, &str), name: &str) -> Result<(), Fault> {
        let (subject, traffic) = self.admit(app, name, Kind::RtmpPlay).await?;
        wire.begin(&["NetStream.Play.Reset", "NetStream.Play.Start"]);
        wire.flush().await?;
        if !self.node.hooks.ask(Action::OnPlay, &subject).await {
            return Err(Fault::Refused);
        }
        self.set_end_hook(Action::OnStop);
        let mut watch = self.node.taps.watch(&subject.url);
        loop {
            let tag = tokio::select! {
                tag = watch.next() => tag.ok_or(Fault::Behind)?,
                message = wire.next() => {
                    let message = message?;
                    traffic.received(message.payload.len());
                    if ends(&message)? {
                        return Ok(());
                    }
                    continue;
                }
            };
            traffic.sent(tag.body.len());
            wire.tag(&tag).await?;
        }
    }

    /// As in SRS, a query on the app is part of `tcUrl` and appears twice in `param`.
    fn subject(&self, (app, page): (&str, &str), name: &str) -> Subject {
        let (app, app_query) = app.split_once('?').map_or((app, String::new()), |(app, q)| (app, format!("?{q}")));
        let (name, query) = name.split_once('?').map_or((name, String::new()), |(name, q)| (name, format!("?{q}")));
        Subject {
            client_id: kit::random::letters(8),
            ip: self.peer.ip().to_string(),
            app: app.to_owned(),
            stream: name.to_owned(),
            tc_url: format!("rtmp://{}/{app}{app_query}", self.node.endpoints.rtmp),
            page_url: page.to_owned(),
            param: format!("{query}{app_query}{app_query}"),
            url: stream_url(app, name),
        }
    }
}

fn command(message: &Message) -> Result<Option<Command>, Fault> {
    let is_command = matches!(message.header.kind, kind::COMMAND | kind::COMMAND_AMF3);
    if is_command { Ok(Some(Command::read(message.header.kind, &message.payload)?)) } else { Ok(None) }
}

/// Whether a message ends publishing or playback.
fn ends(message: &Message) -> Result<bool, Fault> {
    let name = command(message)?.map(|command| command.name);
    Ok(matches!(name.as_deref(), Some("deleteStream" | "closeStream" | "FCUnpublish")))
}

fn tag_of(message: Message) -> Option<Tag> {
    let (kind, data) = match message.header.kind {
        kind @ (kind::AUDIO | kind::VIDEO) => (kind, message.payload),
        other => (kind::DATA, message::metadata(other, &message.payload)?),
    };
    Some(Tag::new(kind, message.header.timestamp, data))
}
