//! Performs the DTLS handshake with OpenSSL, and exports the SRTP keys (RFC 5764).
//!
//! OpenSSL is used because some clients have RSA certificates (GStreamer before 1.26), and every Rust DTLS implementation that accepts those brings
//! a second cryptography library with it (CONTRIBUTING.md).

use super::{
    core::Mono,
    srtp::{
        Decryptor, Encryptor, Profile, {self},
    },
};
use openssl::{
    asn1::Asn1Time,
    bn::{BigNum, MsbOption},
    ec::{EcGroup, EcKey},
    error::ErrorStack,
    hash::MessageDigest,
    nid::Nid,
    pkey::{PKey, Private},
    srtp::SrtpProfileId,
    ssl::{ErrorCode, Ssl, SslContext, SslMethod, SslMode, SslOptions, SslStream, SslVerifyMode, SslVersion},
    x509::{X509, X509NameBuilder, X509Ref},
};
use std::{
    collections::VecDeque,
    io::{
        Read, Write, {self},
    },
    sync::Arc,
};

/// The size limit of handshake datagrams, small enough for any tunnel.
const MTU: u32 = 1_200;
/// The limit on queued incoming datagrams. A handshake has only a few.
const WAITING_MAX: usize = 64;
/// Milliseconds before each early retransmission of a flight. OpenSSL's own timer, which continues after these, waits 1, 2, 4 and 8 s:
/// longer than clients wait. The `openssl` crate cannot change it.
const RETRANSMIT_BACKOFF_MS: [u64; 7] = [100, 100, 150, 200, 300, 400, 800];
const PROFILES: &str = "SRTP_AEAD_AES_128_GCM:SRTP_AEAD_AES_256_GCM:SRTP_AES128_CM_SHA1_80";
/// The suite that every WebRTC peer supports comes first (RFC 8827, section 6.5).
const CIPHERS: &str = "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES";
/// So does its curve. Some peers list the far slower P-384 or P-521 first, so this order applies in both roles.
const GROUPS: &str = "P-256:P-384:P-521";
/// The certificate's validity period. Peers do not check it.
const DAYS: u32 = 3_650;
const DAY_SECONDS: i64 = 86_400;

/// A certificate that clients and nodes know by its fingerprint.
pub(super) struct Certificate {
    context: SslContext,
    x509: X509,
    key: PKey<Private>,
    /// In SDP format: `sha-256 AB:CD:..`.
    pub(super) fingerprint: String,
}

proto::debug_fields!(Certificate { fingerprint });

impl Certificate {
    /// Generates a self-signed ECDSA P-256 certificate.
    pub(super) fn generate() -> Result<Self, ErrorStack> {
        let group = EcGroup::from_curve_name(Nid::X9_62_PRIME256V1)?;
        Self::signed_by(PKey::from_ec_key(EcKey::generate(&group)?)?)
    }

    /// Creates a self-signed certificate for `key`.
    fn signed_by(key: PKey<Private>) -> Result<Self, ErrorStack> {
        let mut name = X509NameBuilder::new()?;
        name.append_entry_by_text("CN", "WebRTC")?;
        let name = name.build();
        let mut serial = BigNum::new()?;
        serial.rand(64, MsbOption::MAYBE_ZERO, false)?;
        let mut builder = X509::builder()?;
        builder.set_version(2)?;
        builder.set_serial_number(serial.to_asn1_integer()?.as_ref())?;
        builder.set_subject_name(&name)?;
        builder.set_issuer_name(&name)?;
        let now = i64::try_from(kit::clock::unix()).unwrap_or_default();
        builder.set_not_before(Asn1Time::from_unix(now - DAY_SECONDS)?.as_ref())?;
        builder.set_not_after(Asn1Time::days_from_now(DAYS)?.as_ref())?;
        builder.set_pubkey(&key)?;
        builder.sign(&key, MessageDigest::sha256())?;
        Self::new(builder.build(), key)
    }

    fn new(x509: X509, key: PKey<Private>) -> Result<Self, ErrorStack> {
        let mut context = SslContext::builder(SslMethod::dtls())?;
        context.set_certificate(&x509)?;
        context.set_private_key(&key)?;
        context.set_min_proto_version(Some(SslVersion::DTLS1_2))?;
        context.set_cipher_list(CIPHERS)?;
        context.set_groups_list(GROUPS)?;
        context.set_options(SslOptions::NO_QUERY_MTU | SslOptions::NO_RENEGOTIATION | SslOptions::NO_TICKET);
        context.set_options(SslOptions::CIPHER_SERVER_PREFERENCE);
        context.set_mode(SslMode::RELEASE_BUFFERS);
        context.set_tlsext_use_srtp(PROFILES)?;
        // The peer is authenticated by its fingerprint alone, after the handshake.
        context.set_verify_callback(SslVerifyMode::PEER | SslVerifyMode::FAIL_IF_NO_PEER_CERT, |_, _| true);
        let fingerprint = format!("sha-256 {}", fingerprint(&x509, MessageDigest::sha256())?);
        Ok(Self { context: context.build(), x509, key, fingerprint })
    }

    /// Loads another edge's certificate and private key.
    pub(super) fn from_der(certificate: &[u8], key: &[u8]) -> Result<Self, ErrorStack> {
        Self::new(X509::from_der(certificate)?, PKey::private_key_from_der(key)?)
    }

    /// Exports the certificate and private key for another edge.
    pub(super) fn to_der(&self) -> Result<(Vec<u8>, Vec<u8>), ErrorStack> {
        Ok((self.x509.to_der()?, self.key.private_key_to_der()?))
    }
}

fn fingerprint(certificate: &X509Ref, hash: MessageDigest) -> Result<String, ErrorStack> {
    let bytes = certificate.digest(hash)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(":"))
}

/// Whether a certificate has one of these fingerprints, each `hash value`. An unknown hash function never matches.
fn matches(certificate: &X509Ref, wanted: &[String]) -> bool {
    wanted.iter().any(|one| {
        let Some((hash, value)) = one.split_once(' ') else { return false };
        let hash = match hash.to_ascii_lowercase().as_str() {
            "sha-256" => MessageDigest::sha256(),
            "sha-384" => MessageDigest::sha384(),
            "sha-512" => MessageDigest::sha512(),
            "sha-1" => MessageDigest::sha1(),
            _ => return false,
        };
        fingerprint(certificate, hash).is_ok_and(|own| own.eq_ignore_ascii_case(value.trim()))
    })
}

/// The in-memory transport that OpenSSL reads from and writes to.
#[derive(Debug, Default)]
struct Datagrams {
    received: VecDeque<Vec<u8>>,
    sent: Vec<Vec<u8>>,
}

impl Read for Datagrams {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let one = self.received.pop_front().ok_or(io::ErrorKind::WouldBlock)?;
        one.as_slice().read(buffer)
    }
}

impl Write for Datagrams {
    fn write(&mut self, datagram: &[u8]) -> io::Result<usize> {
        self.sent.push(datagram.to_vec());
        Ok(datagram.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The result of [`Connection::advance`].
pub(super) enum Progress {
    Wait,
    /// The handshake has completed with these SRTP keys.
    Done(Box<(Encryptor, Decryptor)>),
    /// The peer closed the connection, has the wrong certificate, or is incompatible.
    Over(&'static str),
}

/// Numbers the unencrypted records, so that a retransmitted one is not discarded as a replay (RFC 6347, section 4.2.4). The handshake's hash
/// does not cover record headers. Encrypted records are only retransmitted by OpenSSL, which numbers them itself.
#[derive(Default)]
struct RecordNumbers {
    next: u64,
}

impl RecordNumbers {
    fn assign(&mut self, mut datagram: &mut [u8]) {
        // The type, version, epoch, sequence number and length (section 4.1).
        while let Some(([_, _, _, 0, 0, sequence @ .., high, low], rest)) = datagram.split_first_chunk_mut::<13>() {
            let [_, _, number @ ..] = self.next.to_be_bytes();
            *sequence = number;
            self.next += 1;
            datagram = rest.get_mut(usize::from(u16::from_be_bytes([*high, *low]))..).unwrap_or_default();
        }
    }
}

/// The handshake datagrams that were sent last.
#[derive(Default)]
struct Flight {
    datagrams: Vec<Vec<u8>>,
    sent_at: Mono,
    retransmissions: usize,
}

impl Flight {
    fn retransmit(&mut self, now: Mono, mut send: impl FnMut(&mut [u8])) {
        let backoff = RETRANSMIT_BACKOFF_MS.get(self.retransmissions);
        if backoff.is_some_and(|ms| now >= self.sent_at + Mono::from_millis(*ms)) {
            self.sent_at = now;
            self.retransmissions += 1;
            self.datagrams.iter_mut().for_each(|datagram| send(datagram));
        }
    }
}

pub(super) struct Connection {
    flight: Flight,
    numbers: RecordNumbers,
    stream: SslStream<Datagrams>,
    active: bool,
    repeats_last_flight: bool,
    fingerprints: Vec<String>,
    done: bool,
}

proto::debug_fields!(Connection { active, done });

impl Connection {
    pub(super) fn new(certificate: &Certificate, peer: Negotiated) -> Result<Self, ErrorStack> {
        let Negotiated { active, repeats_last_flight, fingerprints } = peer;
        let mut ssl = Ssl::new(&certificate.context)?;
        ssl.set_mtu(MTU)?;
        if active {
            ssl.set_connect_state();
        } else {
            ssl.set_accept_state();
        }
        Ok(Self {
            stream: SslStream::new(ssl, Datagrams::default())?,
            active,
            repeats_last_flight,
            fingerprints,
            flight: Flight::default(),
            numbers: RecordNumbers::default(),
            done: false,
        })
    }

    /// Processes a datagram, if there is one, and retransmits a flight when that is due. `send` is called for each outgoing datagram.
    pub(super) fn advance(&mut self, now: Mono, datagram: Option<&[u8]>, mut send: impl FnMut(&[u8])) -> Progress {
        let inbox = &mut self.stream.get_mut().received;
        if let Some(datagram) = datagram
            && inbox.len() < WAITING_MAX
        {
            inbox.push_back(datagram.to_vec());
        }
        let progress = if self.done { self.read() } else { self.handshake() };
        let mut datagrams = std::mem::take(&mut self.stream.get_mut().sent);
        let mut send = |datagram: &mut [u8]| {
            self.numbers.assign(datagram);
            send(datagram);
        };
        datagrams.iter_mut().for_each(|datagram| send(datagram));
        if self.done {
            self.flight = Flight::default();
        } else if datagrams.is_empty() {
            self.flight.retransmit(now, send);
        } else {
            // Only a response from the peer restarts the backoff; OpenSSL's timer does not.
            let retransmissions = match datagram {
                Some(_) if self.active && !self.repeats_last_flight => RETRANSMIT_BACKOFF_MS.len(),
                Some(_) => 0,
                None => self.flight.retransmissions,
            };
            self.flight = Flight { datagrams, sent_at: now, retransmissions };
        }
        progress
    }

    /// Returns the `close_notify` alert for the peer, or `None` if the handshake has not completed.
    pub(super) fn close(mut self) -> Option<Box<[u8]>> {
        if !self.done {
            return None;
        }
        drop(self.stream.shutdown());
        self.stream.get_mut().sent.pop().map(Vec::into_boxed_slice)
    }

    fn handshake(&mut self) -> Progress {
        match self.stream.do_handshake() {
            Ok(()) => {
                self.done = true;
                self.keys().map_or_else(Progress::Over, |keys| Progress::Done(Box::new(keys)))
            }
            Err(error) if waits(error.code()) => Progress::Wait,
            Err(_) => Progress::Over("the handshake failed"),
        }
    }

    /// Reads after the handshake, when only alerts and retransmitted flights are expected.
    fn read(&mut self) -> Progress {
        let mut nothing = [0; 64];
        loop {
            match self.stream.ssl_read(&mut nothing) {
                Ok(_) => {}
                Err(error) if waits(error.code()) => return Progress::Wait,
                Err(_) => return Progress::Over("closed"),
            }
        }
    }

    fn keys(&self) -> Result<(Encryptor, Decryptor), &'static str> {
        let ssl = self.stream.ssl();
        let certificate = ssl.peer_certificate().ok_or("no certificate")?;
        if !matches(&certificate, &self.fingerprints) {
            return Err("another certificate than was announced");
        }
        let profile = match ssl.selected_srtp_profile().map(openssl::srtp::SrtpProtectionProfileRef::id) {
            Some(SrtpProfileId::SRTP_AEAD_AES_128_GCM) => Profile::Aes128Gcm,
            Some(SrtpProfileId::SRTP_AEAD_AES_256_GCM) => Profile::Aes256Gcm,
            Some(SrtpProfileId::SRTP_AES128_CM_SHA1_80) => Profile::Aes128CmSha1,
            _ => return Err("no SRTP profile"),
        };
        let mut material = vec![0; profile.material()];
        ssl.export_keying_material(&mut material, "EXTRACTOR-dtls_srtp", None).map_err(|_| "no keying material")?;
        srtp::keys(profile, &material, self.active).ok_or("keys that cannot be used")
    }
}

fn waits(code: ErrorCode) -> bool {
    code == ErrorCode::WANT_READ || code == ErrorCode::WANT_WRITE
}

/// The parameters of a DTLS handshake.
#[derive(Debug, Clone)]
pub(super) struct Terms {
    pub(super) certificate: Arc<Certificate>,
    pub(super) peer: Negotiated,
}

#[derive(Debug, Clone)]
pub(super) struct Negotiated {
    /// This side is the DTLS client.
    pub(super) active: bool,
    /// Whether this side, as the client, retransmits its last flight early too. It is off for FFmpeg, which stops
    /// sending if a copy arrives after its handshake, and for media nodes.
    pub(super) repeats_last_flight: bool,
    /// The peer's.
    pub(super) fingerprints: Vec<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Exchanges datagrams until both sides have keys, or one fails.
    fn meet(client: &mut Connection, server: &mut Connection) -> Result<[(Encryptor, Decryptor); 2], &'static str> {
        // The client's first turn has nothing to read.
        let mut waiting = vec![None];
        let mut keys = Vec::new();
        for _ in 0..10 {
            for side in [&mut *client, &mut *server] {
                let mut sent = Vec::new();
                for datagram in std::mem::take(&mut waiting) {
                    match side.advance(Mono::ZERO, datagram.as_deref(), |bytes| sent.push(Some(bytes.to_vec()))) {
                        Progress::Wait => {}
                        Progress::Done(made) => keys.push(*made),
                        Progress::Over(why) => return Err(why),
                    }
                }
                waiting = sent;
            }
            if let Ok(both) = std::mem::take(&mut keys).try_into().map_err(|left| keys = left) {
                return Ok(both);
            }
        }
        Err("no end")
    }

    fn pair(client: &Certificate, server: &Certificate, announced: &str) -> (Connection, Connection) {
        let connection = |own, active, fingerprint: &str| {
            let peer = Negotiated { active, repeats_last_flight: false, fingerprints: vec![fingerprint.to_owned()] };
            Connection::new(own, peer).unwrap()
        };
        (connection(client, true, &server.fingerprint), connection(server, false, announced))
    }

    #[test]
    fn both_sides_get_the_same_keys_and_the_close_is_received() {
        let one = Certificate::generate().unwrap();
        let other = Certificate::generate().unwrap();
        let (mut client, mut server) = pair(&one, &other, &one.fingerprint);
        let [(mut seal, _), (_, mut open)] = meet(&mut client, &mut server).unwrap();
        let mut reports = Vec::new();
        let mut sealed = Vec::new();
        proto::wire::rtcp::keyframe_request(&mut reports, 1, 2);
        seal.rtcp(&reports, &mut sealed);
        assert_eq!(open.rtcp(&mut sealed), Some(&reports[..]));
        let alert = client.close().unwrap();
        assert!(matches!(server.advance(Mono::ZERO, Some(&alert), |_| {}), Progress::Over("closed")));
        assert!(pair(&one, &other, &one.fingerprint).0.close().is_none());
    }

    /// Runs a handshake in virtual time, losing the first four copies of each flight of one side. Returns how many sides have keys after 2 s.
    fn connected_despite_loss(lossy: usize) -> usize {
        let one = Certificate::generate().unwrap();
        let other = Certificate::generate().unwrap();
        let mut sides: [Connection; 2] = pair(&one, &other, &one.fingerprint).into();
        let mut in_flight = Vec::<Vec<u8>>::new();
        let mut copies = 0;
        for now in (0..2_000).step_by(50).map(Mono::from_millis) {
            for (at, side) in sides.iter_mut().enumerate() {
                let received = std::mem::take(&mut in_flight);
                for datagram in received.iter().map(|bytes| Some(bytes.as_slice())).chain([None]) {
                    let progress = side.advance(now, datagram, |bytes| in_flight.push(bytes.to_vec()));
                    assert!(!matches!(progress, Progress::Over(_)));
                }
                if at == lossy && !in_flight.is_empty() && !side.done && copies < 5 {
                    copies += 1;
                    in_flight.retain(|_| copies % 5 == 0);
                }
            }
        }
        sides.iter().filter(|side| side.done).count()
    }

    #[test]
    fn lost_flights_are_retransmitted_early_in_both_roles() {
        assert_eq!([0, 1].map(connected_despite_loss), [2, 2]);
    }

    #[test]
    fn retransmitted_records_have_new_sequence_numbers() {
        let one = Certificate::generate().unwrap();
        let other = Certificate::generate().unwrap();
        let (mut client, mut server) = pair(&one, &other, &one.fingerprint);
        let mut hello = Vec::new();
        let mut sent = Vec::new();
        client.advance(Mono::ZERO, None, |bytes| hello = bytes.to_vec());
        server.advance(Mono::ZERO, Some(&hello), |bytes| sent.extend_from_slice(bytes));
        let flight_len = sent.len();
        server.advance(Mono::from_millis(100), None, |bytes| sent.extend_from_slice(bytes));
        assert_eq!(sent.len(), 2 * flight_len);
        let mut rest = &sent[..];
        let mut numbers = Vec::new();
        while !rest.is_empty() {
            numbers.push(rest[10]);
            rest = &rest[13 + usize::from(u16::from_be_bytes([rest[11], rest[12]]))..];
        }
        assert!(numbers.len() >= 10 && numbers.iter().copied().eq((0..).take(numbers.len())), "{numbers:?}");
    }

    #[test]
    fn last_client_flight_is_retransmitted_early_unless_that_harms_the_peer() {
        assert_eq!([false, true].map(repeats_early), [false, true]);
    }

    fn repeats_early(repeats_last_flight: bool) -> bool {
        let one = Certificate::generate().unwrap();
        let other = Certificate::generate().unwrap();
        let (mut client, mut server) = pair(&one, &other, &one.fingerprint);
        client.repeats_last_flight = repeats_last_flight;
        let start = Mono::from_millis(0);
        let mut hello = Vec::new();
        let mut response = Vec::new();
        let mut sent = 0;
        client.advance(start, None, |bytes| hello.push(bytes.to_vec()));
        for datagram in &hello {
            server.advance(start, Some(datagram), |bytes| response.push(bytes.to_vec()));
        }
        for datagram in &response {
            client.advance(start, Some(datagram), |_| sent += 1);
        }
        assert!(sent > 0);
        let mut repeated = 0;
        client.flight.retransmit(Mono::from_millis(900), |_| repeated += 1);
        repeated == sent
    }

    #[test]
    fn the_fastest_curve_is_used_in_both_roles() {
        let edge = Certificate::generate().unwrap();
        let mut node = Certificate::generate().unwrap();
        let mut context = SslContext::builder(SslMethod::dtls()).unwrap();
        context.set_certificate(&node.x509).unwrap();
        context.set_private_key(&node.key).unwrap();
        context.set_options(SslOptions::NO_QUERY_MTU);
        context.set_tlsext_use_srtp(PROFILES).unwrap();
        context.set_verify_callback(SslVerifyMode::PEER, |_, _| true);
        // The groups that SRS configures.
        context.set_groups_list("P-521:P-384:P-256").unwrap();
        node.context = context.build();
        let bits = [(&edge, &node), (&node, &edge)].map(|(active, passive)| {
            let (mut client, mut server) = pair(active, passive, &active.fingerprint);
            meet(&mut client, &mut server).unwrap();
            client.stream.ssl().peer_tmp_key().unwrap().bits()
        });
        assert_eq!(bits, [256, 256]);
    }

    #[test]
    fn another_certificate_than_the_announced_is_refused() {
        let one = Certificate::generate().unwrap();
        let other = Certificate::generate().unwrap();
        let (mut client, mut server) = pair(&one, &other, &other.fingerprint);
        assert_eq!(meet(&mut client, &mut server).err(), Some("another certificate than was announced"));
    }

    /// GStreamer before 1.26 uses RSA certificates.
    #[test]
    fn a_client_with_an_rsa_certificate_is_taken() {
        let other = Certificate::generate().unwrap();
        let key = PKey::from_rsa(openssl::rsa::Rsa::generate(2_048).unwrap()).unwrap();
        let one = Certificate::signed_by(key).unwrap();
        let (mut client, mut server) = pair(&one, &other, &one.fingerprint);
        assert_eq!(meet(&mut client, &mut server).err(), None);
    }

    #[test]
    fn another_edge_goes_on_with_a_certificate() {
        let one = Certificate::generate().unwrap();
        let (certificate, key) = one.to_der().unwrap();
        assert_eq!(Certificate::from_der(&certificate, &key).unwrap().fingerprint, one.fingerprint);
    }
}
