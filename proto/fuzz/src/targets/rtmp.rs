//! RTMP: the handshake, chunks, media classification, AMF0, both ends of a session, and PROXY headers.

use super::any;
use proto::{
    session::Role,
    wire::{
        proxy,
        rtmp::{
            MESSAGE_LEN_MAX, amf0,
            chunk::{Message, RtmpReader, push_message},
            handshake::{self, Accept, NOISE_LEN, VERSION},
            media::Frame,
            message::{self, kind},
            session::{CHUNK_SIZE, Client, Connect, Plan, Server},
        },
    },
};

const NOISE: [u8; NOISE_LEN] = [7; NOISE_LEN];

/// Either side's handshake consumes the same bytes, whether it arrives in one piece or two.
pub(crate) fn handshake(data: &[u8]) {
    let mut out = Vec::new();
    any(proxy::read(data));
    any(handshake::answer(data, &mut out));
    let whole = Accept::default().receive(data, &NOISE, &mut Vec::new());
    let mut accept = Accept::default();
    let half = data.len() / 2;
    let first = accept.receive(&data[..half], &NOISE, &mut out);
    if let (Ok(whole), Ok(first)) = (whole, first) {
        let second = accept.receive(&data[first..], &NOISE, &mut out).expect("the version was checked");
        assert_eq!(whole, first + second);
    }
}

/// Messages round-trip, and each can be classified.
pub(crate) fn chunk(data: &[u8]) {
    let Ok(messages) = messages(data) else { return };
    let mut written = Vec::new();
    message::push_number(kind::CHUNK_SIZE, CHUNK_SIZE, &mut written);
    for Message { header, payload } in messages.iter().filter(|message| message.header.kind > kind::BANDWIDTH) {
        any(Frame::of(header.kind, payload));
        push_message(header, payload, CHUNK_SIZE, &mut written);
    }
    let again = self::messages(&written).expect("what was written reads");
    assert!(again.iter().skip(1).eq(messages.iter().filter(|message| message.header.kind > kind::BANDWIDTH)));
}

fn messages(data: &[u8]) -> Result<Vec<Message>, ()> {
    let mut reader = RtmpReader::new(MESSAGE_LEN_MAX);
    let mut rest = data;
    let mut all = Vec::new();
    loop {
        let (used, message) = reader.next(rest).map_err(|_| ())?;
        rest = &rest[used..];
        match message {
            Some(message) => all.push(message),
            None => return Ok(all),
        }
    }
}

/// Parsed values round-trip within the same limits. Bytes are compared because NaN does not equal itself.
pub(crate) fn amf0(data: &[u8]) {
    if let Some(sent) = message::metadata(kind::DATA, data) {
        assert_eq!(message::metadata(kind::DATA, &sent).as_ref(), Some(&sent), "a node is sent what is read here");
    }
    let Ok(values) = amf0::read_all(data) else { return };
    let written = |values: &[amf0::Value]| {
        let mut out = Vec::new();
        values.iter().for_each(|value| value.push(&mut out));
        out
    };
    let once = written(&values);
    assert_eq!(written(&amf0::read_all(&once).expect("what is written is read")), once);
}

/// Neither end panics on any input after the handshake.
pub(crate) fn session(data: &[u8]) {
    let mut shaken = vec![VERSION];
    shaken.resize(1 + 2 * handshake::BLOCK_LEN, 0);
    let bytes = [shaken.as_slice(), data].concat();
    let mut out = Vec::new();
    any(Server::new(Box::new(NOISE)).receive(&bytes, &mut out));
    for role in [Role::Publish, Role::Play] {
        let plan = Plan { role, name: "cam".to_owned(), connect: Connect::default() };
        any(Client::new(plan, &NOISE, &mut out).receive(&bytes, &mut out));
    }
}
