//! One RTMP connection that publishes the numbered frames. Frames depend only on the time, so two feeds are twins.

use super::frames::{self, FRAME_MS, GOP_FRAMES};
use anyhow::{Context as _, bail, ensure};
use proto::{
    session::Role,
    wire::rtmp::{
        chunk::{Header, push_message},
        message::{self, kind},
        session::{CHUNK_SIZE, Client, ClientProgress, Connect, Plan, STREAM},
    },
};
use std::{sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    time::{Instant, sleep_until, timeout},
};
use tokio_rustls::TlsConnector;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use url::Url;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const MEDIA_CSID: u32 = 6;

trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

/// Dropping it closes the connection.
pub(super) struct Feed {
    task: AbortOnDropHandle<()>,
    frozen: CancellationToken,
}

impl Feed {
    /// `name` is an encoder's stream key field. Frame 0 was due at `started`.
    pub(super) async fn open(server: &Url, name: String, started: Instant) -> anyhow::Result<Self> {
        let connected = async { timeout(CONNECT_TIMEOUT, connect(server, name)).await.context("no response")? };
        let socket = connected
            .await
            .with_context(|| format!("cannot publish to {}://{}", server.scheme(), server.authority()))?;
        let frozen = CancellationToken::new();
        let task = AbortOnDropHandle::new(tokio::spawn(run(socket, started, frozen.clone())));
        Ok(Self { task, frozen })
    }

    /// Stops sending, but keeps the connection, as when a host hangs.
    pub(super) fn freeze(&self) {
        self.frozen.cancel();
    }

    pub(super) fn is_open(&self) -> bool {
        !self.task.is_finished()
    }
}

async fn connect(server: &Url, name: String) -> anyhow::Result<Box<dyn Socket>> {
    let host = server.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_tls = server.scheme() == "rtmps";
    let tcp = TcpStream::connect((host, server.port().unwrap_or(if is_tls { 443 } else { 1935 }))).await?;
    tcp.set_nodelay(true)?;
    let mut socket: Box<dyn Socket> = if is_tls {
        let config = kit::tls::client_config(None).map_err(anyhow::Error::msg)?;
        Box::new(TlsConnector::from(Arc::new(config)).connect(host.to_owned().try_into()?, tcp).await?)
    } else {
        Box::new(tcp)
    };
    let connect = Connect {
        app: "live".to_owned(),
        tc_url: server.join("/live")?.into(),
        flash_ver: format!("keystone-drill/{}", kit::VERSION),
        ..Connect::default()
    };
    let mut input = Vec::new();
    let mut output = Vec::new();
    let mut client = Client::new(Plan { role: Role::Publish, name, connect }, &kit::random::bytes(), &mut output);
    loop {
        flush(&mut socket, &mut output).await?;
        ensure!(socket.read_buf(&mut input).await? > 0, "the server closed the connection");
        let (used, progress) = client.receive(&input, &mut output)?;
        input.drain(..used);
        match progress {
            ClientProgress::More => {}
            ClientProgress::Accepted(_) => return Ok(socket),
            ClientProgress::Refused { code, description } => bail!("{code}: {description}"),
        }
    }
}

/// Ends when the connection does.
async fn run(socket: Box<dyn Socket>, started: Instant, frozen: CancellationToken) {
    let (mut reader, writer) = tokio::io::split(socket);
    let mut ignored = tokio::io::sink();
    tokio::select! {
        _ = tokio::io::copy(&mut reader, &mut ignored) => {}
        Some(_) = frozen.run_until_cancelled(send(writer, started)) => {}
    }
}

async fn send(mut socket: impl AsyncWrite + Unpin, started: Instant) -> std::io::Result<()> {
    let first = frames::next(started.elapsed()).next_multiple_of(GOP_FRAMES);
    let mut output = Vec::new();
    message::push_number(kind::CHUNK_SIZE, CHUNK_SIZE, &mut output);
    push(kind::VIDEO, 0, &frames::VIDEO_CONFIG, &mut output);
    push(kind::AUDIO, 0, &frames::AUDIO_CONFIG, &mut output);
    for number in first..u32::MAX {
        sleep_until(started + frames::due(number)).await;
        let timestamp = (number - first).wrapping_mul(FRAME_MS);
        push(kind::VIDEO, timestamp, &frames::video(number), &mut output);
        for offset in frames::audio_offsets(number) {
            push(kind::AUDIO, timestamp.wrapping_add(offset), &frames::SILENCE, &mut output);
        }
        flush(&mut socket, &mut output).await?;
    }
    Ok(())
}

fn push(kind: u8, timestamp: u32, payload: &[u8], output: &mut Vec<u8>) {
    let len = u32::try_from(payload.len()).unwrap_or_default();
    push_message(&Header { csid: MEDIA_CSID, timestamp, len, kind, stream: STREAM }, payload, CHUNK_SIZE, output);
}

async fn flush(socket: &mut (impl AsyncWrite + Unpin), output: &mut Vec<u8>) -> std::io::Result<()> {
    socket.write_all(&std::mem::take(output)).await?;
    socket.flush().await
}
