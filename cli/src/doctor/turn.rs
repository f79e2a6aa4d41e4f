//! Opens an allocation at a TURN server as a client would, and asks which peers it relays to (RFC 8656). No data is relayed.

use super::facts::{ProbeResult, Relay};
use anyhow::{Context as _, bail, ensure};
use md5::{Digest as _, Md5};
use proto::{
    turn::{Credentials, TurnUrl},
    wire::stun::{Class, HEADER_BYTES, IntegrityKey, Message, Transaction, Writer, kind::USERNAME},
};
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
};

const TIMEOUT: Duration = Duration::from_secs(6);
const ALLOCATE: u16 = 0x003;
const CREATE_PERMISSION: u16 = 0x008;
const ERROR_CODE: u16 = 0x0009;
const XOR_PEER_ADDRESS: u16 = 0x0012;
const REALM: u16 = 0x0014;
const NONCE: u16 = 0x0015;
const REQUESTED_TRANSPORT: u16 = 0x0019;
const UDP: [u8; 4] = [17, 0, 0, 0];
/// A documentation address (RFC 5737), which is no edge's.
const FOREIGN_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// `url` must be one of TCP or TLS. `edge` is a WebRTC candidate.
pub(super) async fn inspect(url: &TurnUrl, secret: &str, edge: Option<IpAddr>) -> ProbeResult<Relay> {
    let credentials = Credentials::new(secret, "doctor", kit::clock::unix());
    let host = url.host.trim_matches(['[', ']']);
    let inspection = async {
        let socket = TcpStream::connect((host, url.port)).await?;
        if !url.tls {
            return Client { socket, credentials, challenge: None }.inspect(edge).await;
        }
        let config = kit::tls::client_config(None).map_err(anyhow::Error::msg)?;
        let socket =
            tokio_rustls::TlsConnector::from(Arc::new(config)).connect(host.to_owned().try_into()?, socket).await?;
        Client { socket, credentials, challenge: None }.inspect(edge).await
    };
    let result = tokio::time::timeout(TIMEOUT, inspection).await.context("timed out");
    result.flatten().map_err(|error| format!("{error:#}"))
}

struct Client<S> {
    socket: S,
    credentials: Credentials,
    /// The realm and the nonce.
    challenge: Option<(Vec<u8>, Vec<u8>)>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Client<S> {
    async fn inspect(mut self, edge: Option<IpAddr>) -> anyhow::Result<Relay> {
        ensure!(self.request(ALLOCATE, None).await?.is_some(), "it relays without credentials");
        match self.request(ALLOCATE, None).await? {
            None => {}
            Some(401) => bail!("it rejects the credentials"),
            Some(code) => bail!("it refuses an allocation with error {code}"),
        }
        let permits_strangers = self.request(CREATE_PERMISSION, Some(FOREIGN_ADDRESS.into())).await?.is_none();
        let refuses_edge = edge.is_some() && self.request(CREATE_PERMISSION, edge).await?.is_some();
        Ok(Relay { permits_strangers, refuses_edge })
    }

    /// Returns the error code, or `None` on success.
    async fn request(&mut self, method: u16, peer: Option<IpAddr>) -> anyhow::Result<Option<u16>> {
        let transaction: Transaction = kit::random::bytes();
        let mut bytes = Vec::new();
        let mut writer = Writer::new(Class::Request, method, &transaction, &mut bytes);
        writer = match peer {
            // A permission ignores the port.
            Some(peer) => writer.address(XOR_PEER_ADDRESS, SocketAddr::new(peer, 9), &transaction),
            None => writer.attribute(REQUESTED_TRANSPORT, &UDP),
        };
        if let Some((realm, nonce)) = &self.challenge {
            let Credentials { username, password } = &self.credentials;
            let key = Md5::digest([username.as_bytes(), realm, password.as_bytes()].join(&b':'));
            writer = writer.attribute(USERNAME, username.as_bytes()).attribute(REALM, realm).attribute(NONCE, nonce);
            writer = writer.integrity(&IntegrityKey::from_bytes(&key));
        }
        writer.fingerprint();
        self.socket.write_all(&bytes).await?;

        let mut header = [0; HEADER_BYTES];
        self.socket.read_exact(&mut header).await?;
        let [_, _, high, low, ..] = header;
        ensure!(proto::wire::stun::is_stun(&header), "it is not a TURN server");
        let mut body = vec![0; u16::from_be_bytes([high, low]).into()];
        self.socket.read_exact(&mut body).await?;
        let bytes = [&header[..], &body].concat();
        let response = Message::parse(&bytes)?;
        let value =
            |kind| response.attributes().find(|attribute| attribute.kind == kind).map(|attribute| attribute.value);
        if let Some((realm, nonce)) = value(REALM).zip(value(NONCE)) {
            self.challenge = Some((realm.to_vec(), nonce.to_vec()));
        }
        match (response.class(), value(ERROR_CODE)) {
            (Class::Success, _) => Ok(None),
            (_, Some([_, _, hundreds, rest, ..])) => Ok(Some(u16::from(*hundreds) * 100 + u16::from(*rest))),
            _ => bail!("its response is neither a success nor an error"),
        }
    }
}
