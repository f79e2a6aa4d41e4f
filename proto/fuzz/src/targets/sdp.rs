//! Offers, answers of media nodes and trickle fragments.

use super::any;
use proto::{
    session::Role,
    wire::sdp::{ANSWER_BYTES_MAX, AnswerOptions, Host, NodeAnswer, Offer, Over, TrickleFragment},
};

/// An accepted offer gets an answer of bounded size.
pub(crate) fn offer(data: &[u8]) {
    let hosts = [Host { at: ([203, 0, 113, 7], 8000).into(), over: Over::Udp }];
    let options = AnswerOptions {
        ufrag: "edge",
        password: "0123456789abcdefghijklmn",
        fingerprint: "sha-256 00:11",
        hosts: &hosts,
        msid: "cam1",
        sources: [7, 8],
    };
    for role in [Role::Publish, Role::Play] {
        match Offer::inspect(data, role) {
            Err(error) => assert!(!error.to_string().is_empty()),
            Ok(offer) => {
                if let Ok(answer) = offer.answer(&options) {
                    assert!(answer.text.len() <= ANSWER_BYTES_MAX);
                    assert!(!answer.text.contains("a=setup:actpass"));
                }
            }
        }
    }
}

/// An accepted answer has everything that a connection needs.
pub(crate) fn answer(data: &[u8]) {
    if let Ok(answer) = NodeAnswer::read(data) {
        assert!(!answer.ufrag.is_empty() && !answer.password.is_empty() && !answer.fingerprints.is_empty());
    }
}

/// Parses and classifies a fragment.
pub(crate) fn fragment(data: &[u8]) {
    if let Ok(fragment) = TrickleFragment::parse(data) {
        any((fragment.intent("abcd"), fragment.password().map(str::len), fragment.dropped()));
        assert!(fragment.candidates().len() <= data.len());
    }
}
