//! A [`Description`] is what an edge needs to adopt a session whose offer another edge has answered.
//!
//! Behind one UDP address, a client's POST and its packets can reach different edges. So the description is stored in
//! Redis, sealed with the cluster secret.

use super::{dtls::Certificate, ice::NodeSession};
use crate::clients::sessions::Bounds;
use data_encoding::BASE64URL_NOPAD;
use media::rtp::VideoCodec;
use proto::{
    api::Rendition,
    handle::Handle,
    internal::Credential,
    secret::{Keyring, Purpose},
    wire::sdp::Format,
};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Description {
    /// The session handle from its URL.
    pub(crate) handle: String,
    pub(crate) client: IpAddr,
    pub(crate) credential: Credential,
    /// The Unix time of its POST in milliseconds.
    pub(crate) asked_ms: u64,
    /// The publisher connected with `backup=1`.
    pub(crate) backup: bool,
    /// The rendition that a viewer has chosen.
    pub(crate) rendition: Option<Rendition>,
    /// The viewer continues a broken session.
    pub(crate) resumes: bool,
    /// The index of its audio track.
    pub(crate) audio_track: u8,
    pub(crate) bounds: Bounds,
    pub(super) fingerprints: Vec<String>,
    /// The edge is the DTLS client.
    pub(super) active: bool,
    pub(super) repeats_last_flight: bool,
    /// The edge's certificate and key, which the client knows by their fingerprint.
    pub(super) certificate: (String, String),
    /// The payload formats of audio and video.
    pub(super) formats: [Option<Format>; 2],
    /// The SSRCs of a viewer's audio and video.
    pub(super) sources: [u32; 2],
    /// The node session that a publisher's stream is pushed to.
    pub(super) upload: Option<NodeSession>,
}

proto::debug_fields!(Description { formats });

/// Encodes a DER certificate and its key for a [`Description`].
pub(super) fn encode(certificate: &[u8], key: &[u8]) -> (String, String) {
    (BASE64URL_NOPAD.encode(certificate), BASE64URL_NOPAD.encode(key))
}

impl Description {
    pub(crate) fn seal(&self, keys: &Keyring) -> Option<String> {
        let plain = serde_json::to_vec(self).ok()?;
        Some(BASE64URL_NOPAD.encode(&keys.current.seal(Purpose::Description, kit::random::bytes(), plain)?))
    }

    /// Decrypts a description that an edge of this cluster sealed.
    pub(crate) fn open(text: &str, keys: &Keyring) -> Option<(Self, Handle)> {
        let plain = keys.open(Purpose::Description, &BASE64URL_NOPAD.decode(text.as_bytes()).ok()?)?;
        let description: Self = serde_json::from_slice(&plain).ok()?;
        let handle = Handle::open(&description.handle, keys).ok()?;
        Some((description, handle))
    }

    /// Whether the session has audio, and whether it has video.
    pub(crate) fn media(&self) -> [bool; 2] {
        self.formats.each_ref().map(Option::is_some)
    }

    pub(crate) fn video_codec(&self) -> VideoCodec {
        if self.formats.iter().flatten().any(|format| format.vp8) { VideoCodec::Vp8 } else { VideoCodec::H264 }
    }

    /// Decodes the certificate whose fingerprint was in the answer.
    pub(super) fn certificate(&self) -> Option<Certificate> {
        let decode = |text: &str| BASE64URL_NOPAD.decode(text.as_bytes()).ok();
        let (certificate, key) = &self.certificate;
        Certificate::from_der(&decode(certificate)?, &decode(key)?).ok()
    }
}
