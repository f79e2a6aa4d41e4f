//! Session descriptions against captured and hand-written ones (`vectors/sdp/README.md`). Tests that carry out a line of the WHIP or WHEP
//! check-list begin with its number (W: RFC 9725, P: WHEP draft).

use proto::{
    session::Role,
    wire::sdp::{Answer, AnswerOptions, Host, Offer, Over, SdpError},
};
use std::path::Path;

mod answer;
mod node;
mod offer;
mod properties;
mod trickle;

/// The bytes of a vector.
fn vector(name: &str) -> Vec<u8> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/sdp").join(name);
    std::fs::read(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

/// A vector as text, edited.
fn edited(name: &str, edits: &[(&str, &str)]) -> Vec<u8> {
    let mut text = String::from_utf8(vector(name)).expect("vectors are text");
    for (from, to) in edits {
        assert!(text.contains(from), "{name} has no {from:?}");
        text = text.replace(from, to);
    }
    text.into_bytes()
}

fn publish(bytes: &[u8]) -> Result<Offer, SdpError> {
    Offer::inspect(bytes, Role::Publish)
}

fn play(bytes: &[u8]) -> Result<Offer, SdpError> {
    Offer::inspect(bytes, Role::Play)
}

const FINGERPRINT: &str = "sha-256 \
    00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF:00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF";

/// One address over UDP, one over TCP.
fn hosts() -> [Host; 2] {
    let at = "203.0.113.7:8000".parse().expect("an address");
    [Host { at, over: Over::Tcp }, Host { at, over: Over::Udp }]
}

fn options(hosts: &[Host]) -> AnswerOptions<'_> {
    let password = "0123456789abcdefghijklmn";
    AnswerOptions { ufrag: "edge", password, fingerprint: FINGERPRINT, hosts, msid: "cam1", sources: [7, 8] }
}

/// The edge's answer to a valid offer.
fn answer(offer: &Offer) -> Answer {
    offer.answer(&options(&hosts())).expect("an offer that is taken is answered")
}

/// Lines that begin with `start`.
fn lines<'a>(text: &'a str, start: &str) -> Vec<&'a str> {
    text.lines().filter(|line| line.starts_with(start)).collect()
}

/// Cuts a description into its session part and its sections.
fn parts(text: &str) -> Vec<String> {
    let mut parts = vec![String::new()];
    for line in text.split_inclusive("\r\n") {
        if line.starts_with("m=") {
            parts.push(String::new());
        }
        parts.last_mut().expect("never empty").push_str(line);
    }
    parts
}
