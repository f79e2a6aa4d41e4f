//! Message types, protocol control messages and commands.
//!
//! Source: specification 5.4, 6.2 and 7.

use super::{
    Bytes,
    amf0::{self, AmfError, Value},
    chunk::{ChunkError, Header, Message, push_message},
};

pub mod kind {
    pub const CHUNK_SIZE: u8 = 1;
    pub const ABORT: u8 = 2;
    /// Bytes received so far.
    pub const ACK: u8 = 3;
    /// Stream begin, buffer length, ping.
    pub const USER_CONTROL: u8 = 4;
    /// Window Acknowledgement Size.
    pub const WINDOW: u8 = 5;
    /// Set Peer Bandwidth.
    pub const BANDWIDTH: u8 = 6;
    pub const AUDIO: u8 = 8;
    pub const VIDEO: u8 = 9;
    /// Data in AMF3.
    pub const DATA_AMF3: u8 = 15;
    /// A command in AMF3: one byte, then AMF0.
    pub const COMMAND_AMF3: u8 = 17;
    /// Data, such as `onMetaData`.
    pub const DATA: u8 = 18;
    pub const COMMAND: u8 = 20;
    /// Several messages in one.
    pub const AGGREGATE: u8 = 22;
}

const METADATA: &str = "onMetaData";
/// The chunk stream of protocol control messages.
pub const CONTROL_CSID: u32 = 2;
/// The chunk stream of commands about the connection.
pub const COMMAND_CSID: u32 = 3;
/// The chunk stream of stream status notifications.
pub const STATUS_CSID: u32 = 5;
/// Longest command, in bytes: a `connect` with all properties has under 2 KiB, or under 4 KiB with a token.
pub const COMMAND_LEN_MAX: u32 = 16 * 1024;
/// Longest data message of a publisher, in bytes: `onMetaData` of encoders has under 2 KiB.
pub const DATA_LEN_MAX: u32 = 64 * 1024;
/// The acknowledgement window for both sides, as in SRS.
pub const WINDOW: u32 = 2_500_000;

/// A command or, with transaction id 0, a notification.
#[derive(Debug, Clone, PartialEq)]
pub struct Command {
    /// Its name; `_result` or `_error` for a response.
    pub name: String,
    /// The id that its response repeats.
    pub transaction: f64,
    /// The arguments, starting with the command object or null.
    pub args: Vec<Value>,
}

impl Command {
    /// Parses a command's payload. A missing name is empty, and a missing transaction id is 0.
    pub fn read(kind: u8, payload: &[u8]) -> Result<Self, AmfError> {
        let mut values = command_values(in_amf0(kind, payload))?.into_iter();
        let name = values.next().as_ref().and_then(Value::text).unwrap_or_default().to_owned();
        let transaction = values.next().as_ref().and_then(Value::number).unwrap_or_default();
        Ok(Self { name, transaction, args: values.collect() })
    }

    /// The argument at this index.
    pub fn arg(&self, at: usize) -> Option<&Value> {
        self.args.get(at)
    }

    pub fn payload(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(256);
        amf0::push_text(&self.name, &mut out);
        amf0::push_number(self.transaction, &mut out);
        self.args.iter().for_each(|value| value.push(&mut out));
        out
    }

    /// An outgoing command.
    pub fn new(name: &str, transaction: f64, args: Vec<Value>) -> Self {
        Self { name: name.to_owned(), transaction, args }
    }

    /// A status notification for a stream or connection.
    pub fn status(level: &str, code: &str, description: &str) -> Self {
        let info = Value::texts(&[("level", level), ("code", code), ("description", description)]);
        Self::new("onStatus", 0.0, vec![Value::Null, info])
    }

    /// The level, code and description of a status. Missing ones are empty.
    pub fn status_info(&self) -> (&str, &str, &str) {
        let info = self.args.iter().find(|value| value.get("code").is_some());
        let field = |name| info.and_then(|info| info.get(name)).and_then(Value::text).unwrap_or_default();
        (field("level"), field("code"), field("description"))
    }
}

/// The values of a command. SRS ignores what follows those that it needs: four of `publish` and `play`, three of `connect`.
fn command_values(payload: &[u8]) -> Result<Vec<Value>, AmfError> {
    if let Ok(values) = amf0::read_all(payload) {
        return Ok(values);
    }
    if let Ok(values) = leading(payload, 4) {
        return Ok(values);
    }
    leading(payload, 3)
}

/// The first `count` values. As in SRS, an object that ends with the message needs no end marker.
fn leading(payload: &[u8], count: usize) -> Result<Vec<Value>, AmfError> {
    const OBJECT_END: &[u8] = &[0, 0, 9];
    let error = match amf0::read_first(payload, count) {
        Ok(values) => return Ok(values),
        Err(error) => error,
    };
    let closed = [payload, OBJECT_END].concat();
    match amf0::read_first(&closed, count) {
        Ok(values) if matches!(values.last(), Some(Value::Object(_))) => Ok(values),
        Ok(_) | Err(_) => Err(error),
    }
}

/// AMF3 messages start with a byte that indicates AMF0. librtmp omits it.
fn in_amf0(kind: u8, payload: &[u8]) -> &[u8] {
    match payload.split_first() {
        Some((0, rest)) if matches!(kind, kind::COMMAND_AMF3 | kind::DATA_AMF3) => rest,
        Some(_) | None => payload,
    }
}

/// Re-encodes a publisher's `onMetaData` and its object as [`kind::DATA`], for the media node.
///
/// `None` if it is malformed, and for all other data, which SRS ignores (ffmpeg sends time codes that are not AMF0).
pub fn metadata(kind: u8, payload: &[u8]) -> Option<Vec<u8>> {
    let mut values = leading(in_amf0(kind, payload), 3).ok()?.into_iter();
    let first = values.next()?;
    let name = if first.text() == Some("@setDataFrame") { values.next()? } else { first };
    let object = values.next()?;
    if !matches!(object, Value::Object(_)) || name.text() != Some(METADATA) {
        return None;
    }
    let mut out = Vec::with_capacity(payload.len());
    amf0::push_text(METADATA, &mut out);
    object.push(&mut out);
    Some(out)
}

/// A header for an outgoing message, with timestamp 0.
pub fn header(csid: u32, kind: u8, stream: u32, payload: &[u8]) -> Header {
    Header { csid, timestamp: 0, len: u32::try_from(payload.len()).unwrap_or(u32::MAX), kind, stream }
}

/// Appends a whole message with a full header.
pub fn push(csid: u32, kind: u8, stream: u32, payload: &[u8], chunk_size: u32, out: &mut Vec<u8>) {
    push_message(&header(csid, kind, stream, payload), payload, chunk_size, out);
}

/// Appends a protocol control message that carries one number.
pub fn push_number(kind: u8, number: u32, out: &mut Vec<u8>) {
    let [a, b, c, d] = number.to_be_bytes();
    // Set Peer Bandwidth ends with the limit type: 2 is dynamic.
    let payload: &[u8] = if kind == kind::BANDWIDTH { &[a, b, c, d, 2] } else { &[a, b, c, d] };
    push(CONTROL_CSID, kind, 0, payload, u32::MAX, out);
}

/// Appends a Stream Begin event.
pub fn push_stream_begin(stream: u32, out: &mut Vec<u8>) {
    let mut payload = vec![0, 0];
    payload.extend_from_slice(&stream.to_be_bytes());
    push(CONTROL_CSID, kind::USER_CONTROL, 0, &payload, u32::MAX, out);
}

/// Appends a player's buffer length.
pub fn push_buffer_length(stream: u32, ms: u32, out: &mut Vec<u8>) {
    let mut payload = vec![0, 3];
    payload.extend_from_slice(&stream.to_be_bytes());
    payload.extend_from_slice(&ms.to_be_bytes());
    push(CONTROL_CSID, kind::USER_CONTROL, 0, &payload, u32::MAX, out);
}

/// Appends a ping request.
pub fn push_ping(out: &mut Vec<u8>) {
    push(CONTROL_CSID, kind::USER_CONTROL, 0, &[0, 6, 0, 0, 0, 0], u32::MAX, out);
}

/// The response to a user control message, if that is a ping.
pub fn pong(payload: &[u8]) -> Option<Message> {
    let [0, 6, a, b, c, d] = *payload else { return None };
    let payload = vec![0, 7, a, b, c, d];
    Some(Message { header: header(CONTROL_CSID, kind::USER_CONTROL, 0, &payload), payload })
}

/// The number in a protocol control message.
pub fn number(payload: &[u8]) -> Result<u32, ChunkError> {
    Bytes::new(payload).u32().map_err(|_| ChunkError::Control { len: payload.len() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_parse_as_amf0_and_amf3() {
        let command = Command::new("publish", 6.0, vec![Value::Null, Value::Text("cam?token=T".into())]);
        let payload = command.payload();
        assert_eq!(Command::read(kind::COMMAND, &payload), Ok(command.clone()));
        let amf3 = [&[0], payload.as_slice()].concat();
        assert_eq!(Command::read(kind::COMMAND_AMF3, &amf3), Ok(command.clone()));
        assert_eq!(Command::read(kind::COMMAND_AMF3, &payload), Ok(command), "librtmp leaves the byte out");
    }

    #[test]
    fn commands_tolerate_trailing_bytes_and_a_missing_object_end() {
        let connect = Command::new("connect", 1.0, vec![Value::texts(&[("app", "live")])]);
        let publish = Command::new("publish", 5.0, vec![Value::Null, Value::Text("cam".into())]);
        let payload = connect.payload();
        assert_eq!(Command::read(kind::COMMAND, &payload[..payload.len() - 3]).as_ref(), Ok(&connect));
        assert!(Command::read(kind::COMMAND, &payload[..payload.len() - 4]).is_err());
        for command in [connect, publish] {
            assert_eq!(Command::read(kind::COMMAND, &[command.payload(), vec![0, 0, 9]].concat()), Ok(command));
        }
    }

    #[test]
    fn metadata_is_normalized() {
        let values = |values: &[Value]| {
            let mut out = Vec::new();
            values.iter().for_each(|value| value.push(&mut out));
            out
        };
        let text = |text: &str| Value::Text(text.to_owned());
        let object = Value::Object(vec![("width".to_owned(), Value::Number(640.0))]);
        let one_form = values(&[text("onMetaData"), object.clone()]);
        let of_ffmpeg = values(&[text("@setDataFrame"), text("onMetaData"), object.clone()]);
        assert_eq!(metadata(kind::DATA, &of_ffmpeg), Some(one_form.clone()));
        assert_eq!(metadata(kind::DATA, &one_form), Some(one_form.clone()));
        assert_eq!(metadata(kind::DATA_AMF3, &[&[0], of_ffmpeg.as_slice()].concat()), Some(one_form.clone()));
        assert_eq!(
            metadata(kind::DATA, &[of_ffmpeg.as_slice(), &[0, 0, 9]].concat()),
            Some(one_form),
            "an end too many"
        );
        for other in [
            values(&[text("onTextData"), object]),
            values(&[text("onMetaData")]),
            values(&[text("@setDataFrame"), text("onMetaData"), Value::Number(1.0)]),
            vec![0, 0, 0, 1],
            Vec::new(),
        ] {
            assert_eq!(metadata(kind::DATA, &other), None, "{other:?}");
        }
    }

    #[test]
    fn status_fields_are_extracted() {
        let status = Command::status("error", "NetStream.Publish.Denied", "no");
        assert_eq!(status.status_info(), ("error", "NetStream.Publish.Denied", "no"));
        assert_eq!(Command::new("onBWDone", 0.0, vec![Value::Null]).status_info(), ("", "", ""));
    }

    #[test]
    fn control_messages_match_a_capture() {
        let mut out = Vec::new();
        push_number(kind::WINDOW, WINDOW, &mut out);
        push_number(kind::BANDWIDTH, WINDOW, &mut out);
        push_stream_begin(1, &mut out);
        let hex = "02 000000 000004 05 00000000 002625a0 02 000000 000005 06 00000000 002625a002 \
                   02 000000 000006 04 00000000 0000 00000001";
        assert_eq!(data_encoding::HEXLOWER.encode(&out), hex.replace(' ', ""));
        assert_eq!(number(&[0, 0x26, 0x25, 0xA0, 2]), Ok(WINDOW));
        assert_eq!(number(&[1]), Err(ChunkError::Control { len: 1 }));
        assert_eq!(pong(&[0, 6, 1, 2, 3, 4]).unwrap().payload, [0, 7, 1, 2, 3, 4]);
        assert_eq!(pong(&[0, 3, 0, 0, 0, 1, 0, 0, 3, 0]), None, "a player's buffer is no ping");
    }
}
