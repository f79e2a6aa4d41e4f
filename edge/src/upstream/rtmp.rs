//! RTMP to and from media nodes.

use super::{Target, Transport};
use crate::{
    cluster::Cluster,
    metrics::MediaMetrics,
    rtmp::{self, Intake, Opened, Request, SharedBuffer},
    sessions::Session,
    srs::SrsError,
};
use media::format::flv::Packet;
use proto::{
    session::{Protocol, Role},
    srs::PULL_ADDRESS,
    wire::rtmp::{chunk::Message, session::Connect},
};
use std::{sync::Arc, time::Duration};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

const INSPECT_RETRY_INTERVAL: Duration = Duration::from_secs(5);

impl Target {
    /// `client` is the publisher's own `connect` command.
    pub(crate) async fn publish_rtmp(&self, client: Connect) -> Result<Opened, SrsError> {
        self.prime().await;
        rtmp::open(self.request(Role::Publish, &self.ticket, client)).await
    }

    pub(super) async fn play_rtmp(&self) -> Result<Opened, SrsError> {
        rtmp::open(self.pull_request(&self.ticket)).await
    }

    /// If the node is at fault, the publisher's own request reports that.
    pub(super) async fn prime(&self) {
        if let Some(ticket) = &self.primer
            && let Err(error) = Box::pin(rtmp::visit(self.pull_request(ticket))).await
        {
            tracing::warn!(stream.id = %self.stream, node = %self.address.id, %error, "cannot prepare a media node for a publisher");
        }
    }

    fn pull_request<'a>(&'a self, ticket: &'a str) -> Request<'a> {
        // control-api recognizes an edge's pull by this page URL.
        self.request(Role::Play, ticket, Connect { page_url: PULL_ADDRESS.to_owned(), ..Connect::default() })
    }

    fn request<'a>(&'a self, role: Role, ticket: &'a str, client: Connect) -> Request<'a> {
        Request { node: &self.address, role, stream: &self.stream, ticket, client, deadline: self.deadline }
    }
}

/// Asks a publisher's connection to push to another node. The token in the response is cancelled when that push is lost.
pub(crate) struct Reconnect {
    pub(crate) target: Target,
    pub(crate) response: oneshot::Sender<Result<CancellationToken, SrsError>>,
}

/// Controls a push whose socket belongs to the task of the publisher's connection, which gives backpressure without a queue.
pub(crate) struct RtmpPush {
    /// Dropping this disconnects the publisher.
    pub(crate) commands: mpsc::Sender<Reconnect>,
    pub(crate) lost: CancellationToken,
}

impl Transport for RtmpPush {
    const PROTOCOL: Protocol = Protocol::Rtmp;

    async fn connect(&mut self, target: Target) -> Result<(), SrsError> {
        let (response, result) = oneshot::channel();
        // If the publisher has left, `response` is dropped with the command.
        drop(self.commands.send(Reconnect { target, response }).await);
        self.lost = result.await.map_err(|_| SrsError::BadAnswer("the publisher has disconnected"))??;
        Ok(())
    }

    async fn lost(&mut self) {
        self.lost.cancelled().await;
    }
}

/// Fills the buffer of a stream's RTMP and HTTP-FLV viewers and restreams.
pub(crate) struct RtmpPull {
    intake: Intake,
    connection: Option<Opened>,
}

impl RtmpPull {
    pub(crate) fn new(buffer: Arc<SharedBuffer>, metrics: MediaMetrics) -> Self {
        Self { intake: Intake::new(buffer, metrics), connection: None }
    }
}

impl Transport for RtmpPull {
    const PROTOCOL: Protocol = Protocol::Rtmp;

    async fn connect(&mut self, target: Target) -> Result<(), SrsError> {
        self.connection = Some(target.play_rtmp().await?);
        self.intake.switch_source();
        Ok(())
    }

    async fn lost(&mut self) {
        self.intake.receive(self.connection.as_mut()).await;
        self.connection = None;
    }
}

/// Feeds the probe of a relayed SRT publisher from its node, because the edge cannot decrypt it. Never returns.
pub(super) async fn inspect(cluster: &Cluster, session: &Session) {
    let (stream, node) = (&session.record.stream, session.first_node());
    let open = async || Target::for_pull(cluster, stream, &node, Protocol::Rtmp)?.play_rtmp().await;
    loop {
        match open().await {
            Ok(mut connection) => {
                session.probe.start();
                while let Some(Message { header, payload }) = connection.next_message().await {
                    if let Some(packet) = Packet::parse(header.kind, &payload) {
                        session.probe.flv(header.timestamp, packet);
                    }
                }
            }
            Err(error) => tracing::warn!(stream.id = %stream, %error, "cannot pull an SRT stream to inspect it"),
        }
        tokio::time::sleep(INSPECT_RETRY_INTERVAL).await;
    }
}
