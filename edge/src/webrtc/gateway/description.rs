//! What an edge must know to go on with a session whose answer another edge gave: behind one UDP address a client's POST and its packets reach different
//! edges. It waits in Redis, sealed with the cluster secret.

use super::{dtls::Certificate, ice::NodeSession};
use crate::sessions::Bounds;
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
    /// The session as its URL has it.
    pub(crate) handle: String,
    pub(crate) client: IpAddr,
    pub(crate) credential: Credential,
    /// Unix milliseconds of its POST. An edge of an older version does not tell.
    #[serde(default = "kit::clock::unix_ms")]
    pub(crate) asked_ms: u64,
    /// The publisher connected with `backup=1`.
    #[serde(default)]
    pub(crate) backup: bool,
    /// The rendition that a viewer has chosen.
    #[serde(default)]
    pub(crate) rendition: Option<Rendition>,
    #[serde(default)]
    pub(crate) bounds: Bounds,
    pub(super) fingerprints: Vec<String>,
    /// The edge opens the handshake.
    pub(super) active: bool,
    /// The edge's certificate and key, which the client knows by their fingerprint.
    pub(super) certificate: (String, String),
    /// How sound and pictures are sent.
    pub(super) formats: [Option<Format>; 2],
    /// Whose packets a viewer gets.
    pub(super) sources: [u32; 2],
    /// Where a publisher's stream goes.
    pub(super) upload: Option<NodeSession>,
}

proto::debug_fields!(Description { formats });

/// A certificate and its key, as a description has them.
pub(super) fn encode((certificate, key): &(Vec<u8>, Vec<u8>)) -> (String, String) {
    (BASE64URL_NOPAD.encode(certificate), BASE64URL_NOPAD.encode(key))
}

impl Description {
    pub(crate) fn seal(&self, keys: &Keyring) -> Option<String> {
        let plain = serde_json::to_vec(self).ok()?;
        Some(BASE64URL_NOPAD.encode(&keys.current.seal(Purpose::Description, kit::random::bytes(), plain)?))
    }

    /// Opens one that an edge of this cluster sealed.
    pub(crate) fn open(text: &str, keys: &Keyring) -> Option<(Self, Handle)> {
        let plain = keys.open(Purpose::Description, &BASE64URL_NOPAD.decode(text.as_bytes()).ok()?)?;
        let description: Self = serde_json::from_slice(&plain).ok()?;
        let handle = Handle::open(&description.handle, keys).ok()?;
        Some((description, handle))
    }

    /// Whether there is sound, and pictures.
    pub(crate) fn media(&self) -> [bool; 2] {
        self.formats.each_ref().map(Option::is_some)
    }

    pub(crate) fn video_codec(&self) -> VideoCodec {
        if self.formats.iter().flatten().any(|format| format.vp8) { VideoCodec::Vp8 } else { VideoCodec::H264 }
    }

    /// The certificate that the client knows.
    pub(super) fn certificate(&self) -> Option<Certificate> {
        let decode = |text: &str| BASE64URL_NOPAD.decode(text.as_bytes()).ok();
        Certificate::from_der(&decode(&self.certificate.0)?, &decode(&self.certificate.1)?).ok()
    }
}
