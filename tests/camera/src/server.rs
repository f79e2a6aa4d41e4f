//! What the servers share: listening, TLS, requests and logins.

use anyhow::{Context as _, ensure};
use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::{BASE64, HEXLOWER};
use md5::{Digest as _, Md5};
use openssl::{
    asn1::Asn1Time,
    ec::{EcGroup, EcKey},
    hash::MessageDigest,
    nid::Nid,
    pkey::PKey,
    x509::{X509, X509Name},
};
use std::{net::SocketAddr, sync::Arc};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite},
    net::TcpListener,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig, SupportedProtocolVersion,
        crypto::aws_lc_rs::default_provider,
        pki_types::PrivateKeyDer,
        sign::{CertifiedKey, SingleCertAndKey},
    },
};
use tokio_util::sync::{CancellationToken, DropGuard};

pub const USER: &str = "admin";
pub const PASSWORD: &str = "s3cret-pw";
pub(crate) const REALM: &str = "IP Camera, 1";

pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin + Send + Sync {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send + Sync> Socket for S {}

/// A self-signed certificate of X.509 version 1 that names no host, as cameras have.
#[derive(Debug)]
pub struct Certificate {
    certificate: X509,
    key: PKey<openssl::pkey::Private>,
    /// SHA-256, in hexadecimal.
    pub fingerprint: String,
}

impl Certificate {
    pub fn new() -> anyhow::Result<Self> {
        let key = PKey::from_ec_key(EcKey::generate(&*EcGroup::from_curve_name(Nid::X9_62_PRIME256V1)?)?)?;
        let mut builder = X509::builder()?;
        let mut name = X509Name::builder()?;
        name.append_entry_by_text("CN", "camera")?;
        let name = name.build();
        builder.set_subject_name(&name)?;
        builder.set_issuer_name(&name)?;
        builder.set_not_before(&*Asn1Time::days_from_now(0)?)?;
        builder.set_not_after(&*Asn1Time::days_from_now(1)?)?;
        builder.set_pubkey(&key)?;
        builder.sign(&key, MessageDigest::sha256())?;
        let certificate = builder.build();
        Ok(Self { fingerprint: HEXLOWER.encode(&certificate.digest(MessageDigest::sha256())?), certificate, key })
    }

    /// The certificate and its key.
    pub fn to_pem(&self) -> anyhow::Result<Vec<u8>> {
        Ok([self.certificate.to_pem()?, self.key.private_key_to_pem_pkcs8()?].concat())
    }

    /// The same certificate at a server that lacks its key.
    pub(crate) fn with_other_key(self) -> anyhow::Result<Self> {
        Ok(Self { key: Self::new()?.key, ..self })
    }

    fn acceptor(&self, version: &'static SupportedProtocolVersion) -> anyhow::Result<TlsAcceptor> {
        let provider = Arc::new(default_provider());
        let key =
            provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(self.key.private_key_to_pkcs8()?.into()))?;
        let resolver = SingleCertAndKey::from(CertifiedKey::new(vec![self.certificate.to_der()?.into()], key));
        let config = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[version])?;
        Ok(Arc::new(config.with_no_client_auth().with_cert_resolver(Arc::new(resolver))).into())
    }
}

/// Dropping it closes the port and all connections.
#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) fingerprint: Option<String>,
    _running: DropGuard,
}

impl Server {
    /// `serve` gets each connection with its local and remote address.
    pub(crate) async fn start<F: Future<Output = anyhow::Result<()>> + Send>(
        at: SocketAddr,
        tls: Option<(Certificate, &'static SupportedProtocolVersion)>,
        serve: impl Fn(Box<dyn Socket>, [SocketAddr; 2]) -> F + Clone + Send + 'static,
    ) -> anyhow::Result<Self> {
        let listener = TcpListener::bind(at).await?;
        let stop = CancellationToken::new();
        let acceptor = tls.as_ref().map(|(certificate, version)| certificate.acceptor(version)).transpose()?;
        let address = listener.local_addr()?;
        let running = stop.clone().drop_guard();
        tokio::spawn(async move {
            while let Some(Ok((socket, peer))) = stop.run_until_cancelled(listener.accept()).await {
                let acceptor = acceptor.clone();
                let serve = serve.clone();
                tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
                    socket.set_nodelay(true)?;
                    let addresses = [socket.local_addr()?, peer];
                    let socket: Box<dyn Socket> = match acceptor {
                        Some(acceptor) => Box::new(acceptor.accept(socket).await?),
                        None => Box::new(socket),
                    };
                    let serving = serve(socket, addresses);
                    serving.await
                }));
            }
        });
        Ok(Self { address, fingerprint: tls.map(|(certificate, _)| certificate.fingerprint), _running: running })
    }
}

#[derive(Debug, Clone)]
pub struct Request {
    pub method: String,
    pub uri: String,
    head: String,
    pub(crate) body: String,
}

impl Request {
    /// Empty if it is missing. As on many cameras, the name's case matters.
    pub fn header(&self, name: &str) -> &str {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).unwrap_or_default().trim()
    }

    pub(crate) fn has_basic(&self, password: &str) -> bool {
        self.header("Authorization") == format!("Basic {}", BASE64.encode(format!("{USER}:{password}").as_bytes()))
    }

    /// RFC 7616, section 3.4.1.
    pub(crate) fn has_digest(&self, password: &str, nonce: &str) -> bool {
        let field = |name| {
            let mut fields = self.header("Authorization").split(',').filter_map(|field| field.trim().split_once('='));
            fields.find(|field| field.0 == name).map(|field| field.1.trim_matches('"'))
        };
        let hash = |text: String| match field("algorithm") {
            Some("SHA-256") => HEXLOWER.encode(digest(&SHA256, text.as_bytes()).as_ref()),
            _ => HEXLOWER.encode(&Md5::digest(text)),
        };
        let secret = hash(format!("{USER}:{REALM}:{password}"));
        let target = hash(format!("{}:{}", self.method, self.uri));
        let parts = [Some(&*secret), Some(nonce), field("nc"), field("cnonce"), field("qop"), Some(&*target)];
        field("response") == Some(&hash(parts.into_iter().flatten().collect::<Vec<_>>().join(":")))
    }
}

pub(crate) enum Input {
    Request(Request),
    Packet(u8, Vec<u8>),
}

/// Cancelling it loses nothing.
pub(crate) async fn read(socket: &mut impl Socket, buffer: &mut Vec<u8>) -> anyhow::Result<Input> {
    loop {
        if let Some((input, len)) = parse(buffer) {
            buffer.drain(..len);
            return Ok(input);
        }
        ensure!(socket.read_buf(buffer).await.context("cannot read")? > 0, "the client has left");
    }
}

fn parse(buffer: &[u8]) -> Option<(Input, usize)> {
    if let [b'$', channel, high, low, rest @ ..] = buffer {
        let packet = rest.get(..usize::from(u16::from_be_bytes([*high, *low])))?;
        return Some((Input::Packet(*channel, packet.to_vec()), 4 + packet.len()));
    }
    let end = buffer.windows(4).position(|bytes| bytes == b"\r\n\r\n")? + 4;
    let head = String::from_utf8_lossy(&buffer[..end]).into_owned();
    let mut words = head.split(' ').map(str::to_owned);
    let mut request = Request { method: words.next()?, uri: words.next()?, head, body: String::new() };
    let len = end + request.header("Content-Length").parse().unwrap_or(0);
    request.body = String::from_utf8_lossy(buffer.get(end..len)?).into_owned();
    Some((Input::Request(request), len))
}
