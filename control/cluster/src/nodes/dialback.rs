//! Probes for a node's ports before it joins, and validation of their responses.

use super::heartbeat::{VersionSupport, VersionVerdict, version};
use proto::{NodeId, ServiceId, api::NodeCheck, srs::api::Head};

/// Bytes of an RTMP client's first message: C0 and C1.
pub const RTMP_HELLO_BYTES: usize = 1 + 1536;
const RTMP_VERSION: u8 = 3;
/// Bytes of an SRT induction: a header of 16 and a handshake of 48.
pub const SRT_HELLO_BYTES: usize = 64;
/// In an SRT listener's response to an induction.
const SRT_MAGIC: u16 = 0x4A17;
/// RFC 8489, 5.
const STUN_COOKIE: u32 = 0x2112_A442;
/// The username of our STUN probe. No session has it, and SRS responds only to names that it knows.
const STUN_NAME: &[u8; 16] = b"keystone:dialing";

pub fn check(what: &str, answer: Result<&str, String>) -> NodeCheck {
    let (ok, why) = match answer {
        Ok(note) => (true, note.to_owned()),
        Err(why) => (false, why),
    };
    NodeCheck { check: what.to_owned(), ok, why }
}

/// Checks the identity that the API reports against that of the heartbeat.
pub fn check_api_identity(head: &Head, node: &NodeId, service: &ServiceId) -> Result<(), String> {
    if head.code != 0 {
        return Err(format!("SRS returned code {}", head.code));
    }
    if head.server != node.as_str() {
        return Err(format!("this address belongs to another node: {}", head.server.escape_debug()));
    }
    if head.service != service.as_str() {
        return Err(format!(
            "this address belongs to another SRS instance than the heartbeats: {}",
            head.service.escape_debug()
        ));
    }
    Ok(())
}

pub fn version_check(text: &str, allow_unknown: bool) -> NodeCheck {
    let VersionSupport { verdict, lines } = version(text, allow_unknown);
    match verdict {
        VersionVerdict::Refuse => check("version", Err(lines.join("; "))),
        VersionVerdict::Fine | VersionVerdict::Warn => check("version", Ok(text)),
    }
}

/// C0 and C1.
pub fn rtmp_hello() -> [u8; RTMP_HELLO_BYTES] {
    let mut hello = [0; RTMP_HELLO_BYTES];
    hello[0] = RTMP_VERSION;
    hello
}

pub fn check_rtmp_response(first: u8) -> Result<(), String> {
    if first == RTMP_VERSION { Ok(()) } else { Err("the service on this port does not speak RTMP".to_owned()) }
}

/// An SRT caller's induction. Source: draft-sharabayko-srt, 3.2.1 and 4.3.1.1.
pub fn srt_hello(socket: u32) -> [u8; SRT_HELLO_BYTES] {
    let words: [u32; 16] = [
        0x8000_0000, // control packet, handshake
        0,
        0,
        0,
        4,           // handshake version of an induction
        0x0000_0002, // no encryption; the extension field of an induction
        0,
        1_500,
        8_192,
        1, // induction
        socket,
        0,
        0x7F00_0001,
        0,
        0,
        0,
    ];
    let mut hello = [0; SRT_HELLO_BYTES];
    for (at, field) in hello.as_chunks_mut().0.iter_mut().zip(words) {
        *at = field.to_be_bytes();
    }
    hello
}

/// Validates the response to [`srt_hello`].
pub fn check_srt_response(answer: &[u8], socket: u32) -> Result<(), String> {
    let field = |at: usize| {
        answer.get(at..at.saturating_add(4)).and_then(|bytes| bytes.try_into().ok()).map(u32::from_be_bytes)
    };
    let fits = answer.len() >= SRT_HELLO_BYTES
        && field(0) == Some(0x8000_0000)
        && field(12) == Some(socket)
        && field(20).is_some_and(|field| field & 0xFFFF == u32::from(SRT_MAGIC))
        && field(36) == Some(1);
    if fits { Ok(()) } else { Err("the service on this port does not speak SRT".to_owned()) }
}

/// A STUN binding request with an unknown username. SRS does not respond to it, so it only detects a closed port or another service.
pub fn stun_hello(transaction: &[u8; 12]) -> Vec<u8> {
    let mut hello = vec![0, 1, 0, 20];
    hello.extend(STUN_COOKIE.to_be_bytes());
    hello.extend(transaction);
    // USERNAME, 16 bytes.
    hello.extend([0, 6, 0, 16]);
    hello.extend(STUN_NAME);
    hello
}

/// Validates the response to [`stun_hello`]: a success or an error of the same transaction.
pub fn check_stun_response(answer: &[u8], transaction: &[u8; 12]) -> Result<(), String> {
    let kind = answer.get(..2);
    let known = kind == Some(&[1, 1]) || kind == Some(&[1, 0x11]);
    if known && answer.get(8..20) == Some(transaction) {
        Ok(())
    } else {
        Err("the service on this port does not speak STUN".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// From SRS 5.0.216 to an induction of socket 0x12345678.
    const SRT_ANSWER: &str = "8000000000000000003aa906123456780000000500004a1700000000000005dc00002000000000011234567834ac8ed00100007f000000000000000000000000";

    #[test]
    fn an_srt_listener_is_recognised() {
        let answer = data_encoding::HEXLOWER.decode(SRT_ANSWER.as_bytes()).unwrap();
        assert_eq!(check_srt_response(&answer, 0x1234_5678), Ok(()));
        assert!(check_srt_response(&answer, 1).is_err(), "an answer to somebody else");
        assert!(check_srt_response(&answer[..63], 0x1234_5678).is_err());
        assert!(check_srt_response(&srt_hello(0x1234_5678), 0x1234_5678).is_err(), "an echo");
    }

    #[test]
    fn a_stun_server_is_recognised() {
        let transaction = [7; 12];
        let hello = stun_hello(&transaction);
        assert_eq!((hello.len(), &hello[..2]), (40, &[0, 1][..]));
        let mut answer = hello.clone();
        assert!(check_stun_response(&answer, &transaction).is_err(), "an echo");
        answer[0] = 1;
        answer[1] = 1;
        assert_eq!(check_stun_response(&answer, &transaction), Ok(()));
        assert!(check_stun_response(&answer, &[8; 12]).is_err());
    }

    #[test]
    fn the_api_must_belong_to_the_instance_that_sends_heartbeats() {
        let node = NodeId::parse("n1").unwrap();
        let run = ServiceId::parse("s1").unwrap();
        let head = |code, server: &str, service: &str| Head {
            code,
            server: server.into(),
            service: service.into(),
            pid: String::new(),
        };
        assert_eq!(check_api_identity(&head(0, "n1", "s1"), &node, &run), Ok(()));
        for head in [head(1, "n1", "s1"), head(0, "n2", "s1"), head(0, "n1", "s2"), head(0, "", "")] {
            assert!(check_api_identity(&head, &node, &run).is_err(), "{head:?}");
        }
    }

    #[test]
    fn an_unsupported_version_fails_its_check() {
        assert!(version_check("5.0.216", false).ok && version_check("", false).ok);
        assert!(!version_check("5.0.199", true).ok, "known to be bad");
        assert!(!version_check("9.0.1", false).ok && version_check("9.0.1", true).ok);
    }

    proptest! {
        #[test]
        fn no_answer_panics(answer: Vec<u8>) {
            prop_assert!(check_srt_response(&answer, 1).is_err() || answer.len() >= SRT_HELLO_BYTES);
            prop_assert!(check_stun_response(&answer, &[1; 12]).is_err() || answer.len() >= 20);
        }
    }
}
