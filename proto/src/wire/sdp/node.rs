//! SDP between the edge and a media node: our offer, and the fields that we need from the answer.

use super::{attribute, error::AnswerError, offer::Setup, text::Description};
use crate::session::Role;
use serde::{Deserialize, Serialize};

/// Payload types of audio and video between edge and node; SRS answers with those of the offer.
pub const NODE_AUDIO: u8 = 111;
/// See [`NODE_AUDIO`].
pub const NODE_VIDEO: u8 = 96;

/// An offer to a media node.
#[derive(Clone, Copy)]
pub struct NodeOffer<'a> {
    pub role: Role,
    pub ufrag: &'a str,
    pub password: &'a str,
    /// The fingerprint of its certificate, `sha-256 AB:CD:..`.
    pub fingerprint: &'a str,
    /// A publisher's audio and video SSRCs; `None` for an absent track.
    pub sources: [Option<u32>; 2],
}

crate::debug_fields!(NodeOffer<'_> { role, sources });

impl NodeOffer<'_> {
    pub fn text(&self) -> String {
        let media = [("audio", NODE_AUDIO, self.sources[0]), ("video", NODE_VIDEO, self.sources[1])];
        let wanted = media.into_iter().filter(|(_, _, source)| self.role == Role::Play || source.is_some());
        let mut sections = String::new();
        let mut mids = String::new();
        for (mid, (kind, pt, source)) in wanted.enumerate() {
            mids.push_str(&format!(" {mid}"));
            let codec = match kind {
                "audio" => format!("a=rtpmap:{pt} opus/48000/2\r\na=fmtp:{pt} minptime=10;useinbandfec=1\r\n"),
                _ => format!(
                    "a=rtpmap:{pt} H264/90000\r\na=rtcp-fb:{pt} nack\r\na=rtcp-fb:{pt} nack pli\r\n\
                     a=fmtp:{pt} level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f\r\n"
                ),
            };
            let direction = match source {
                Some(source) => format!(
                    "a=sendonly\r\na=msid:keystone {kind}\r\na=ssrc:{source} cname:keystone\r\n\
                     a=ssrc:{source} msid:keystone {kind}\r\n"
                ),
                None => "a=recvonly\r\n".to_owned(),
            };
            sections.push_str(&format!(
                "m={kind} 9 UDP/TLS/RTP/SAVPF {pt}\r\nc=IN IP4 0.0.0.0\r\na=rtcp:9 IN IP4 0.0.0.0\r\n\
                 a=ice-ufrag:{}\r\na=ice-pwd:{}\r\na=fingerprint:{}\r\na=setup:actpass\r\na=mid:{mid}\r\n\
                 a=rtcp-mux\r\na=rtcp-rsize\r\n{codec}{direction}",
                self.ufrag, self.password, self.fingerprint
            ));
        }
        format!(
            "v=0\r\no=- 1 2 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE{mids}\r\n\
             a=msid-semantic: WMS keystone\r\n{sections}"
        )
    }
}

/// A media node's answer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAnswer {
    pub ufrag: String,
    /// Its ICE password: a secret.
    pub password: String,
    /// The fingerprints of its certificate.
    pub fingerprints: Vec<String>,
}

crate::debug_fields!(NodeAnswer { fingerprints });

impl NodeAnswer {
    /// Parses an answer. On error, the caller must delete the node's session.
    pub fn read(bytes: &[u8]) -> Result<Self, AnswerError> {
        let text = Description::parse(bytes)?;
        let mut live = text.sections.iter().filter(|part| !part.is_off());
        let first = live.next().ok_or(AnswerError::NoMedia)?;
        let find = |name| text.inherited(first, name);
        let ufrag = find("ice-ufrag").filter(|value| attribute::is_ufrag(value)).ok_or(AnswerError::Ice)?;
        let password = find("ice-pwd").filter(|value| attribute::is_password(value)).ok_or(AnswerError::Ice)?;
        if live.any(|part| text.inherited(part, "ice-ufrag").is_some_and(|other| other != ufrag)) {
            return Err(AnswerError::Ice);
        }
        let block = if first.block.has("fingerprint") { &first.block } else { &text.session };
        let fingerprints: Vec<String> = block.attributes("fingerprint").map(str::to_owned).collect();
        if fingerprints.is_empty() || !fingerprints.iter().all(|value| attribute::is_fingerprint(value)) {
            return Err(AnswerError::NoFingerprint);
        }
        // SRS expects the edge to initiate the DTLS handshake.
        if Setup::of_offer(find("setup")) != Some(Setup::Passive) {
            return Err(AnswerError::Setup);
        }
        Ok(Self { ufrag: ufrag.to_owned(), password: password.to_owned(), fingerprints })
    }
}
