//! An RTMP publisher that is light enough to run by the hundred. Like an encoder, it writes each message alone when it is due.

use crate::{
    ffmpeg::{CLIP_SECONDS, Clip, Tag},
    random,
};
use anyhow::{Context as _, bail, ensure};
use proto::{
    session::Role,
    wire::rtmp::{
        MESSAGE_LEN_MAX,
        chunk::{Header, RtmpReader, push_message},
        message::{self, kind},
        session::{Client, ClientProgress, Connect, Plan},
    },
};
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::{Instant, sleep_until, timeout, timeout_at},
};

/// As in OBS.
const CHUNK_SIZE: u32 = 4_096;
const MEDIA_CSID: u32 = 4;
const LOOP_MS: u32 = CLIP_SECONDS * 1_000;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// A server may admit several publishers at the same instant, so each waits for a random part of this.
const START_DELAY_MAX: Duration = Duration::from_millis(100);
const LATE_MAX: Duration = Duration::from_secs(3);

/// A clip that can be sent in a loop.
pub(super) struct Tape {
    headers: Vec<Tag>,
    frames: Vec<Tag>,
}

impl Tape {
    pub(super) async fn of(clip: &Clip) -> anyhow::Result<Arc<Self>> {
        let mut tape = Self { headers: Vec::new(), frames: Vec::new() };
        for tag in clip.tags().await?.into_iter().filter(|tag| tag.kind != kind::DATA) {
            match tag.body.get(1) {
                Some(0) => tape.headers.push(tag),
                // The AAC encoder's delay adds a frame, which would overlap the next loop.
                Some(1) if tag.timestamp < LOOP_MS - 1 => tape.frames.push(tag),
                _ => {}
            }
        }
        ensure!(!tape.frames.is_empty(), "the clip has no frames");
        Ok(Arc::new(tape))
    }
}

pub(super) struct Publisher {
    socket: TcpStream,
    reader: RtmpReader,
    stream: u32,
    input: Vec<u8>,
    output: Vec<u8>,
}

impl Publisher {
    pub(super) async fn connect(url: &str) -> anyhow::Result<Self> {
        timeout(CONNECT_TIMEOUT, Self::negotiate(url)).await.context("a publisher was not admitted in time")?
    }

    async fn negotiate(url: &str) -> anyhow::Result<Self> {
        let (server, name) = url.rsplit_once('/').context("the URL names no stream")?;
        let (address, app) = server.trim_start_matches("rtmp://").split_once('/').context("the URL names no app")?;
        let mut socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let flash_ver = "FMLE/3.0".to_owned();
        let connect = Connect { app: app.to_owned(), tc_url: server.to_owned(), flash_ver, ..Connect::default() };
        let plan = Plan { role: Role::Publish, name: name.to_owned(), connect };
        let mut input = Vec::new();
        let mut output = Vec::new();
        let mut client = Client::new(plan, &kit::random::bytes(), &mut output);
        loop {
            socket.write_all(&std::mem::take(&mut output)).await?;
            ensure!(socket.read_buf(&mut input).await? > 0, "the server has closed a new publisher's connection");
            let (used, progress) = client.receive(&input, &mut output)?;
            input.drain(..used);
            match progress {
                ClientProgress::More => {}
                ClientProgress::Accepted(_) => break,
                ClientProgress::Refused { code, description } => bail!("a publisher was refused: {code} {description}"),
            }
        }
        message::push_number(kind::CHUNK_SIZE, CHUNK_SIZE, &mut output);
        let stream = client.stream();
        let (decoder, _) = client.lend()?;
        Ok(Self { socket, reader: RtmpReader::of(decoder, MESSAGE_LEN_MAX), stream, input, output })
    }

    /// Ends when the connection does, or when it cannot keep up with real time.
    pub(super) async fn replay(mut self, tape: Arc<Tape>) -> anyhow::Result<Infallible> {
        let start = Instant::now() + random::duration(Duration::ZERO..START_DELAY_MAX);
        for header in &tape.headers {
            self.send(header, 0, start).await?;
        }
        let mut offset = 0;
        loop {
            for frame in &tape.frames {
                self.send(frame, offset + frame.timestamp, start).await?;
            }
            offset += LOOP_MS;
        }
    }

    async fn send(&mut self, tag: &Tag, timestamp: u32, start: Instant) -> anyhow::Result<()> {
        let due = start + Duration::from_millis(timestamp.into());
        sleep_until(due).await;
        ensure!(due.elapsed() < LATE_MAX, "a publisher cannot keep up");
        self.answer_pings()?;
        let header = Header { timestamp, ..message::header(MEDIA_CSID, tag.kind, self.stream, &tag.body) };
        push_message(&header, &tag.body, CHUNK_SIZE, &mut self.output);
        timeout_at(due + LATE_MAX, self.socket.write_all(&self.output)).await.context("the server does not read")??;
        self.output.clear();
        Ok(())
    }

    fn answer_pings(&mut self) -> anyhow::Result<()> {
        match self.socket.try_read_buf(&mut self.input) {
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => return Ok(()),
            read => ensure!(read? > 0, "the server has closed a publisher's connection"),
        }
        loop {
            let (used, received) = self.reader.next(&self.input)?;
            self.input.drain(..used);
            let Some(received) = received else { return Ok(()) };
            if received.header.kind == kind::USER_CONTROL
                && let Some(pong) = message::pong(&received.payload)
            {
                push_message(&pong.header, &pong.payload, CHUNK_SIZE, &mut self.output);
            }
        }
    }
}
