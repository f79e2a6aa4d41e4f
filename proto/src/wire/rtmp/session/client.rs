//! The client side, towards a media node, a restream's target or a source: handshake, connect, then publish or play.

use super::{Acks, CHUNK_SIZE, Connect, MESSAGES_MAX, STREAM, SessionError};
use crate::{
    session::Role,
    wire::rtmp::{
        CHUNK_SIZE_FIRST, MESSAGE_LEN_MAX,
        amf0::{self, Value},
        chunk::{Decoder, Header, Message, RtmpReader, push_message},
        handshake::{self, NOISE_LEN},
        message::{self, COMMAND_CSID, Command, kind},
    },
};

/// The chunk stream of `publish` and `play`.
const STREAM_CSID: u32 = 8;
/// The player buffer length that is announced to the node.
const BUFFER_MS: u32 = 3000;

const CONNECT: f64 = 1.0;
const RELEASE: f64 = 2.0;
const FC_PUBLISH: f64 = 3.0;
const CREATE: f64 = 4.0;
const BEGIN: f64 = 5.0;

/// The request to send to the server.
#[derive(Clone)]
pub struct Plan {
    pub role: Role,
    /// The stream name, followed by the ticket if the server is a media node. Every command uses the same.
    pub name: String,
    /// The `connect` properties. For a media node, their URL has no virtual host or credential.
    pub connect: Connect,
}

crate::debug_fields!(Plan { role });

/// The result of processing input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientProgress {
    More,
    /// The node accepted. For a player, this may hold the stream's first message, which must be forwarded first.
    Accepted(Option<Message>),
    /// The node rejected the request.
    Refused {
        code: String,
        description: String,
    },
}

/// The state of the connection setup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Hello,
    Connecting,
    Creating,
    Asked,
    /// A node announces the start before it calls its hook, so only media proves admission.
    Started,
}

/// One connection to a server, until it accepts or rejects the request.
#[derive(Debug)]
pub struct Client {
    plan: Plan,
    stage: Stage,
    reader: RtmpReader,
    messages: u32,
    acks: Acks,
    stream: u32,
    is_tolerant: bool,
}

impl Client {
    /// Starts the handshake, writing to `out`. `noise` must be random.
    pub fn new(plan: Plan, noise: &[u8; NOISE_LEN], out: &mut Vec<u8>) -> Self {
        handshake::push_hello(noise, out);
        let reader = RtmpReader::new(MESSAGE_LEN_MAX);
        Self {
            plan,
            stage: Stage::Hello,
            reader,
            messages: 0,
            acks: Acks::default(),
            stream: STREAM,
            is_tolerant: false,
        }
    }

    /// For playing from a third-party server, which may skip `NetStream.Play.Start` and send malformed commands.
    #[must_use]
    pub fn tolerant(self) -> Self {
        Self { is_tolerant: true, ..self }
    }

    /// The message stream that the server assigned. SRS always assigns [`STREAM`].
    pub const fn stream(&self) -> u32 {
        self.stream
    }

    /// Whether the node has announced the start of playback. SRS does so before it calls its hook.
    pub fn started(&self) -> bool {
        self.stage == Stage::Started
    }

    /// Processes input, appends replies to `out`, and returns the bytes consumed. Stops before media, and after
    /// acceptance or rejection.
    pub fn receive(&mut self, input: &[u8], out: &mut Vec<u8>) -> Result<(usize, ClientProgress), SessionError> {
        let mut used = 0_usize;
        if self.stage == Stage::Hello {
            used = handshake::answer(input, out)?;
            if used == 0 {
                return Ok((0, ClientProgress::More));
            }
            self.push_connect(out);
            self.stage = Stage::Connecting;
        }
        loop {
            let mut media = std::cell::Cell::new(false);
            let rest = input.get(used..).unwrap_or_default();
            let (step, message) = self.reader.next_unless(rest, |header| {
                let is = is_media(header);
                media.set(is);
                is
            })?;
            used = used.saturating_add(step);
            self.acks.received(step);
            if *media.get_mut() {
                let progress =
                    if self.started() { ClientProgress::Accepted(None) } else { return Err(SessionError::Early) };
                return Ok((used, progress));
            }
            let Some(message) = message else { return Ok((used, ClientProgress::More)) };
            self.messages = self.messages.saturating_add(1);
            if self.messages > MESSAGES_MAX {
                return Err(SessionError::Messages);
            }
            match self.message(message, out)? {
                ClientProgress::More => {}
                progress @ (ClientProgress::Accepted(_) | ClientProgress::Refused { .. }) => {
                    return Ok((used, progress));
                }
            }
        }
    }

    /// Hands the chunk and acknowledgement state to the media phase. No chunk size has been sent to the node yet. Fails
    /// if a message is incomplete.
    pub fn lend(self) -> Result<(Decoder, Acks), SessionError> {
        let decoder = self.reader.into_decoder().ok_or(SessionError::Early)?;
        Ok((decoder, self.acks))
    }

    fn message(&mut self, message: Message, out: &mut Vec<u8>) -> Result<ClientProgress, SessionError> {
        match message.header.kind {
            kind::COMMAND | kind::COMMAND_AMF3 => match Command::read(message.header.kind, &message.payload) {
                Err(_) if self.is_tolerant => Ok(ClientProgress::More),
                command => self.command(&command?, out),
            },
            kind::WINDOW => {
                self.acks.window(message::number(&message.payload)?);
                Ok(ClientProgress::More)
            }
            kind::USER_CONTROL => {
                if let Some(pong) = message::pong(&message.payload) {
                    push_message(&pong.header, &pong.payload, CHUNK_SIZE_FIRST, out);
                }
                Ok(ClientProgress::More)
            }
            kind::DATA if self.started() && of_the_stream(&message.payload) => {
                Ok(ClientProgress::Accepted(Some(message)))
            }
            _ => Ok(ClientProgress::More),
        }
    }

    fn command(&mut self, command: &Command, out: &mut Vec<u8>) -> Result<ClientProgress, SessionError> {
        let (level, code, description) = command.status_info();
        let is = |transaction: f64| (command.transaction - transaction).abs() < 0.5;
        match (command.name.as_str(), self.stage) {
            ("_result", Stage::Connecting) if is(CONNECT) || self.is_tolerant => {
                self.push_create(out);
                self.stage = Stage::Creating;
            }
            ("_result", Stage::Creating) if is(CREATE) => {
                let assigned = command.args.iter().find_map(Value::number).and_then(stream_id);
                self.stream = assigned.or(self.is_tolerant.then_some(STREAM)).ok_or(SessionError::StreamId)?;
                self.push_begin(out);
                self.stage = if self.is_tolerant { Stage::Started } else { Stage::Asked };
            }
            ("_error", _) if is(CONNECT) || is(CREATE) || is(BEGIN) => return Ok(refused(code, description)),
            ("onStatus", Stage::Asked | Stage::Started) if level == "error" => return Ok(refused(code, description)),
            ("onStatus", Stage::Asked) if code == "NetStream.Publish.Start" => {
                return Ok(ClientProgress::Accepted(None));
            }
            ("onStatus", Stage::Asked) if code == "NetStream.Play.Start" => self.stage = Stage::Started,
            ("close", _) => return Ok(refused("NetConnection.Connect.Closed", "")),
            _ => {}
        }
        Ok(ClientProgress::More)
    }

    fn push_connect(&self, out: &mut Vec<u8>) {
        let client = &self.plan.connect;
        let mut fields = vec![
            ("app", client.app.as_str()),
            ("type", "nonprivate"),
            ("flashVer", client.flash_ver.as_str()),
            ("tcUrl", client.tc_url.as_str()),
        ];
        for (name, text) in [("swfUrl", &client.swf_url), ("pageUrl", &client.page_url)] {
            if !text.is_empty() {
                fields.push((name, text.as_str()));
            }
        }
        let mut object = Value::texts(&fields);
        // Some servers send only the codecs that a player names (RTMP specification, 7.2.1.1, and Enhanced RTMP).
        if let (true, Value::Object(fields)) = (self.is_tolerant, &mut object) {
            let flags = [("capabilities", 15), ("audioCodecs", 0xFFF), ("videoCodecs", 0xFF), ("videoFunction", 1)];
            fields.extend(flags.map(|(name, bits)| (name.to_owned(), Value::Number(bits.into()))));
            let codecs = ["avc1", "hvc1", "av01", "vp09", "mp4a", ".mp3", "Opus", "ac-3"];
            fields
                .push(("fourCcList".to_owned(), Value::Array(codecs.map(|name| Value::Text(name.to_owned())).into())));
        }
        push(COMMAND_CSID, 0, &Command::new("connect", CONNECT, vec![object]), out);
    }

    /// Pipelines the commands, because none depends on an earlier response.
    fn push_create(&self, out: &mut Vec<u8>) {
        message::push_number(kind::WINDOW, message::WINDOW, out);
        let name = || vec![Value::Null, Value::Text(self.plan.name.clone())];
        if self.plan.role == Role::Publish {
            push(COMMAND_CSID, 0, &Command::new("releaseStream", RELEASE, name()), out);
            push(COMMAND_CSID, 0, &Command::new("FCPublish", FC_PUBLISH, name()), out);
        }
        push(COMMAND_CSID, 0, &Command::new("createStream", CREATE, vec![Value::Null]), out);
    }

    fn push_begin(&self, out: &mut Vec<u8>) {
        let name = Value::Text(self.plan.name.clone());
        let command = match self.plan.role {
            Role::Publish => Command::new("publish", BEGIN, vec![Value::Null, name, Value::Text("live".to_owned())]),
            // A start of -2, which is sent in milliseconds: the live stream, or else a recording.
            Role::Play => Command::new("play", BEGIN, vec![Value::Null, name, Value::Number(-2000.0)]),
        };
        // After `play`, SRS reads only one message every 350 ms.
        if self.plan.role == Role::Play {
            message::push_buffer_length(self.stream, BUFFER_MS, out);
        }
        push(STREAM_CSID, self.stream, &command, out);
    }

    /// Appends the commands that end the stream cleanly before the connection closes.
    pub fn push_end(role: Role, name: &str, out: &mut Vec<u8>) {
        Self::push_end_of(STREAM, role, name, out);
    }

    /// [`Client::push_end`] for the message stream that another server assigned.
    pub fn push_end_of(stream: u32, role: Role, name: &str, out: &mut Vec<u8>) {
        let mut send = |command: &Command| {
            message::push(COMMAND_CSID, kind::COMMAND, 0, &command.payload(), CHUNK_SIZE, out);
        };
        if role == Role::Publish {
            send(&Command::new("FCUnpublish", BEGIN + 1.0, vec![Value::Null, Value::Text(name.to_owned())]));
        }
        send(&Command::new("deleteStream", BEGIN + 2.0, vec![Value::Null, Value::Number(f64::from(stream))]));
    }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
fn stream_id(number: f64) -> Option<u32> {
    (0.0..=f64::from(u32::MAX)).contains(&number).then_some(number as u32)
}

fn is_media(header: &Header) -> bool {
    matches!(header.kind, kind::AUDIO | kind::VIDEO | kind::AGGREGATE)
}

/// Whether a data message comes from the stream. SRS generates two of its own, before it calls its hook.
fn of_the_stream(payload: &[u8]) -> bool {
    let name = amf0::read_all(payload).ok().and_then(|values| values.into_iter().next());
    !matches!(name.as_ref().and_then(Value::text), Some("|RtmpSampleAccess" | "onStatus") | None)
}

fn refused(code: &str, description: &str) -> ClientProgress {
    ClientProgress::Refused { code: code.to_owned(), description: description.to_owned() }
}

fn push(csid: u32, stream: u32, command: &Command, out: &mut Vec<u8>) {
    message::push(csid, kind::COMMAND, stream, &command.payload(), CHUNK_SIZE_FIRST, out);
}
