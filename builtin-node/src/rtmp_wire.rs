//! The transport of one RTMP connection: the handshake, and reading and writing messages. `rtmp` interprets them.

use bytes::{Buf, BytesMut};
use media::format::flv::Tag;
use proto::wire::rtmp::{
    MESSAGE_LEN_MAX,
    amf0::{AmfError, Value},
    chunk::{ChunkError, Header, Message, RtmpReader, push_message},
    handshake::{Accept, HandshakeError},
    message::{self, COMMAND_CSID, Command, STATUS_CSID, WINDOW, kind},
    session::{Acks, CHUNK_SIZE, STREAM},
};
use std::time::Duration;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

/// The timeout for the whole handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The write timeout, which disconnects a client that stops reading.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// Bytes read at once.
const READ_BYTES: usize = 16 * 1024;

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Fault {
    #[error("closed by the client")]
    Closed,
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error("{0}")]
    Handshake(#[from] HandshakeError),
    #[error("{0}")]
    Chunk(#[from] ChunkError),
    #[error("{0}")]
    Command(#[from] AmfError),
    #[error("the client was silent or did not read")]
    Slow(#[from] tokio::time::error::Elapsed),
    #[error("the client is too far behind")]
    Behind,
    #[error("refused")]
    Refused,
}

pub(crate) struct Wire {
    stream: TcpStream,
    input: BytesMut,
    reader: RtmpReader,
    acks: Acks,
    /// Output buffered until [`Wire::flush`].
    out: Vec<u8>,
}

impl Wire {
    pub(crate) async fn accept(stream: TcpStream) -> Result<Self, Fault> {
        let reader = RtmpReader::new(MESSAGE_LEN_MAX);
        let mut acks = Acks::default();
        acks.window(WINDOW);
        let mut wire = Self { stream, input: BytesMut::new(), reader, acks, out: Vec::new() };
        timeout(HANDSHAKE_TIMEOUT, wire.handshake()).await??;
        Ok(wire)
    }

    async fn handshake(&mut self) -> Result<(), Fault> {
        let mut handshake = Accept::default();
        let noise = kit::random::bytes();
        while handshake != Accept::Done {
            self.read().await?;
            let used = handshake.receive(&self.input, &noise, &mut self.out)?;
            self.input.advance(used);
            self.flush().await?;
        }
        Ok(())
    }

    async fn read(&mut self) -> Result<(), Fault> {
        self.input.reserve(READ_BYTES);
        let read = self.stream.read_buf(&mut self.input).await?;
        if let Some(total) = self.acks.received(read) {
            message::push_number(kind::ACK, total, &mut self.out);
        }
        if read == 0 { Err(Fault::Closed) } else { Ok(()) }
    }

    /// The next message. Pings are returned too, so that the caller flushes the response and counts them as activity. Cancel safe.
    pub(crate) async fn next(&mut self) -> Result<Message, Fault> {
        loop {
            let (used, message) = self.reader.next(&self.input)?;
            self.input.advance(used);
            let Some(message) = message else {
                self.read().await?;
                continue;
            };
            if message.header.kind == kind::USER_CONTROL
                && let Some(pong) = message::pong(&message.payload)
            {
                self.push(pong);
            }
            return Ok(message);
        }
    }

    /// Sends what was pushed, and acknowledgements that are due.
    pub(crate) async fn flush(&mut self) -> Result<(), Fault> {
        timeout(SEND_TIMEOUT, self.stream.write_all(&self.out)).await??;
        self.out.clear();
        Ok(())
    }

    #[expect(clippy::needless_pass_by_value, reason = "messages are made to be pushed")]
    fn push(&mut self, message: Message) {
        push_message(&message.header, &message.payload, CHUNK_SIZE, &mut self.out);
    }

    /// Answers `connect`.
    pub(crate) fn connected(&mut self, transaction: f64) {
        for (kind, number) in [(kind::WINDOW, WINDOW), (kind::BANDWIDTH, WINDOW), (kind::CHUNK_SIZE, CHUNK_SIZE)] {
            message::push_number(kind, number, &mut self.out);
        }
        let server = Value::texts(&[("fmsVer", "FMS/3,5,3,888")]);
        let info = Value::texts(&[("level", "status"), ("code", "NetConnection.Connect.Success")]);
        self.command(COMMAND_CSID, 0, &Command::new("_result", transaction, vec![server, info]));
    }

    /// Answers a command about the stream.
    pub(crate) fn result(&mut self, transaction: f64, value: Value) {
        self.command(COMMAND_CSID, 0, &Command::new("_result", transaction, vec![Value::Null, value]));
    }

    /// Sends Stream Begin, and a status message for each code.
    pub(crate) fn begin(&mut self, codes: &[&str]) {
        message::push_stream_begin(STREAM, &mut self.out);
        for code in codes {
            self.command(STATUS_CSID, STREAM, &Command::status("status", code, ""));
        }
    }

    fn command(&mut self, csid: u32, stream: u32, command: &Command) {
        message::push(csid, kind::COMMAND, stream, &command.payload(), CHUNK_SIZE, &mut self.out);
    }

    pub(crate) async fn tag(&mut self, tag: &Tag) -> Result<(), Fault> {
        let csid = match tag.tag_type {
            kind::AUDIO => 4,
            kind::VIDEO => 6,
            _ => STATUS_CSID,
        };
        let header = Header { timestamp: tag.timestamp, ..message::header(csid, tag.tag_type, STREAM, &tag.body) };
        push_message(&header, &tag.body, CHUNK_SIZE, &mut self.out);
        self.flush().await
    }
}
