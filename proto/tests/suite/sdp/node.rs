//! The connection between an edge and a media node.

use super::{FINGERPRINT, edited, lines, play, publish, vector};
use proto::{
    session::Role,
    wire::sdp::{AnswerError, NODE_AUDIO, NODE_VIDEO, NodeAnswer, NodeOffer},
};

fn offer(role: Role, sources: [Option<u32>; 2]) -> String {
    NodeOffer { role, ufrag: "edge", password: "0123456789abcdefghijklmn", fingerprint: FINGERPRINT, sources }.text()
}

#[test]
fn our_own_offers_pass_our_own_rules() {
    let both = offer(Role::Publish, [Some(1), Some(2)]);
    assert!(publish(both.as_bytes()).is_ok_and(|offer| offer.has_audio() && offer.has_video()));
    let silent = offer(Role::Publish, [None, Some(2)]);
    assert!(publish(silent.as_bytes()).is_ok_and(|offer| !offer.has_audio() && offer.has_video()));
    let viewer = offer(Role::Play, [None, None]);
    assert!(play(viewer.as_bytes()).is_ok_and(|offer| offer.has_audio() && offer.has_video()));
    let media =
        [format!("m=audio 9 UDP/TLS/RTP/SAVPF {NODE_AUDIO}"), format!("m=video 9 UDP/TLS/RTP/SAVPF {NODE_VIDEO}")];
    assert_eq!(lines(&both, "m="), media);
}

#[test]
fn answers_of_srs_are_read() {
    for name in ["whip", "whep", "whep-eip", "whep-before-publisher"] {
        let answer = NodeAnswer::read(&vector(&format!("srs/{name}.answer.sdp")));
        assert!(answer.is_ok_and(|answer| answer.fingerprints.len() == 1), "{name}");
    }
    let node = NodeAnswer::read(&vector("srs/whep.answer.sdp")).unwrap();
    assert_eq!((&*node.ufrag, &*node.password), ("ko7v2kie", "5659143729482b3dxv2n534y12073438"));
    assert!(!format!("{node:?}").contains("565914"), "a secret");
}

#[test]
fn unusable_answers_are_rejected() {
    let read = |edits: &[(&str, &str)]| NodeAnswer::read(&edited("srs/whep.answer.sdp", edits)).map(drop);
    assert_eq!(NodeAnswer::read(&vector("srs/whep-ice-params.answer.sdp")).map(drop), Ok(()), "SRS allows hyphens");
    assert_eq!(read(&[("ko7v2kie", "ko7v:kie")]), Err(AnswerError::Ice));
    let two = String::from_utf8(vector("srs/whep.answer.sdp")).unwrap().replacen("ko7v2kie", "another1", 1);
    assert_eq!(NodeAnswer::read(two.as_bytes()).map(drop), Err(AnswerError::Ice));
    assert_eq!(read(&[("a=fingerprint", "a=x")]), Err(AnswerError::NoFingerprint));
    assert_eq!(read(&[("a=setup:passive", "a=setup:active")]), Err(AnswerError::Setup));
    assert_eq!(read(&[("m=audio 9", "m=audio 0"), ("m=video 9", "m=video 0")]), Err(AnswerError::NoMedia));
}
