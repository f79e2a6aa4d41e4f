//! Encrypts and decrypts SRTP and SRTCP (RFC 3711, 7714).
//!
//! It is designed for fan-out: the payload is read from the shared buffer and encrypted directly into the send buffer. No
//! key schedule is computed per packet.
//!
//! An SRTP index must never be used for two different packets. The callers of [`Encryptor::rtp_with_head`] ensure that.

use super::core::{ReplayWindow, SeqNo, Ssrc};
use aws_lc_rs::{
    aead::{AES_128_GCM, AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    cipher::{AES_128, AES_256, EncryptingKey, EncryptionContext, UnboundCipherKey},
    hmac,
    iv::FixedLength,
};
use proto::wire::rtp::{HEADER_BYTES, Header};

/// The lengths of the authentication tags of HMAC-SHA1 and GCM.
const SHORT_TAG: usize = 10;
const GCM_TAG: usize = 16;
/// The part of an RTCP packet that is not encrypted.
const REPORT_HEAD: usize = 8;
/// The E flag of the SRTCP index.
const ENCRYPTED: u32 = 1 << 31;
/// The limit on SSRCs per connection.
const SOURCES_MAX: usize = 32;

/// The first of the three key derivation labels of SRTP, and of SRTCP (RFC 3711 section 4.3.2). They select the encryption
/// key, the authentication key and the salt, in this order.
const RTP_LABELS: u8 = 0;
const RTCP_LABELS: u8 = 3;

/// A protection profile of RFC 5764 and 7714.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Profile {
    Aes128Gcm,
    Aes256Gcm,
    Aes128CmSha1,
}

impl Profile {
    /// The lengths of the master key and the master salt, in bytes.
    const fn lengths(self) -> (usize, usize) {
        match self {
            Self::Aes128Gcm => (16, 12),
            Self::Aes256Gcm => (32, 12),
            Self::Aes128CmSha1 => (16, 14),
        }
    }

    /// The length of the keying material for both directions, in bytes.
    pub(super) const fn material(self) -> usize {
        let (key, salt) = self.lengths();
        2 * (key + salt)
    }
}

#[expect(clippy::large_enum_variant, reason = "a connection has four, and each packet needs one at once")]
enum Cipher {
    Gcm { key: LessSafeKey, salt: [u8; NONCE_LEN] },
    Counter { key: EncryptingKey, salt: [u8; 14], mac: hmac::Key },
}

/// Keys of one direction.
struct Keys {
    rtp: Cipher,
    rtcp: Cipher,
}

/// The keys for sending.
pub(super) struct Encryptor {
    keys: Keys,
    reports: u32,
}

/// The keys and replay windows for receiving.
pub(super) struct Decryptor {
    keys: Keys,
    /// RTP may be 4,096 packets late, as many as a stream buffers: senders without RTX retransmit under the original index.
    rtp: Sources<64>,
    rtcp: Sources<2>,
}

/// The replay window of each SSRC.
#[derive(Default)]
struct Sources<const BLOCKS: usize>(Vec<(u32, ReplayWindow<BLOCKS>)>);

impl<const BLOCKS: usize> Sources<BLOCKS> {
    fn get(&self, ssrc: u32) -> &ReplayWindow<BLOCKS> {
        match self.0.iter().find(|(known, _)| *known == ssrc) {
            Some((_, window)) => window,
            None => &ReplayWindow::EMPTY,
        }
    }

    /// `None`: the SSRC is new, and there are too many.
    fn entry(&mut self, ssrc: u32) -> Option<&mut ReplayWindow<BLOCKS>> {
        let at = self.0.iter().position(|(known, _)| *known == ssrc).unwrap_or(self.0.len());
        if at == self.0.len() && at < SOURCES_MAX {
            self.0.push((ssrc, ReplayWindow::EMPTY));
        }
        self.0.get_mut(at).map(|(_, window)| window)
    }
}

/// An authentic RTP packet.
pub(super) struct Decrypted<'p> {
    /// The extended sequence number.
    pub(super) index: u64,
    /// The packet without its authentication tag.
    pub(super) plain: &'p [u8],
    /// The index was received before, or is older than the replay window.
    pub(super) replayed: bool,
}

/// Derives the keys of both directions. `active`: this side is the DTLS client.
pub(super) fn keys(profile: Profile, material: &[u8], active: bool) -> Option<(Encryptor, Decryptor)> {
    let (key, salt) = profile.lengths();
    let (client_key, rest) = material.split_at_checked(key)?;
    let (server_key, rest) = rest.split_at_checked(key)?;
    let (client_salt, server_salt) = rest.split_at_checked(salt)?;
    let client = Keys::new(profile, client_key, client_salt)?;
    let server = Keys::new(profile, server_key, server_salt)?;
    let (ours, theirs) = if active { (client, server) } else { (server, client) };
    let encryptor = Encryptor { keys: ours, reports: 0 };
    let decryptor = Decryptor { keys: theirs, rtp: Sources::default(), rtcp: Sources::default() };
    Some((encryptor, decryptor))
}

impl Keys {
    /// Derives the session keys (RFC 3711 section 4.3) from the AES-CTR keystream of the master key. The label selects the IV.
    fn new(profile: Profile, master: &[u8], salt: &[u8]) -> Option<Self> {
        let algorithm = if master.len() == 32 { &AES_256 } else { &AES_128 };
        let stream = EncryptingKey::ctr(UnboundCipherKey::new(algorithm, master).ok()?).ok()?;
        let derive = |label: u8, out: &mut [u8]| {
            let mut iv = [0; 16];
            iv.iter_mut().zip(salt).for_each(|(iv, salt)| *iv = *salt);
            iv[7] ^= label;
            stream.less_safe_encrypt(out, EncryptionContext::Iv128(FixedLength::from(iv))).is_ok()
        };
        let cipher = |first: u8| {
            let mut bytes = [0; 32];
            let key = bytes.get_mut(..master.len())?;
            if !derive(first, key) {
                return None;
            }
            Some(match profile {
                Profile::Aes128Gcm | Profile::Aes256Gcm => {
                    let algorithm = if profile == Profile::Aes256Gcm { &AES_256_GCM } else { &AES_128_GCM };
                    let mut salt = [0; NONCE_LEN];
                    derive(first + 2, &mut salt);
                    let key = LessSafeKey::new(UnboundKey::new(algorithm, key).ok()?);
                    Cipher::Gcm { key, salt }
                }
                Profile::Aes128CmSha1 => {
                    let mut sign = [0; 20];
                    let mut salt = [0; 14];
                    derive(first + 1, &mut sign);
                    derive(first + 2, &mut salt);
                    let key = EncryptingKey::ctr(UnboundCipherKey::new(&AES_128, key).ok()?).ok()?;
                    let mac = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &sign);
                    Cipher::Counter { key, salt, mac }
                }
            })
        };
        Some(Self { rtp: cipher(RTP_LABELS)?, rtcp: cipher(RTCP_LABELS)? })
    }
}

impl Cipher {
    const fn tag(&self) -> usize {
        match self {
            Self::Gcm { .. } => GCM_TAG,
            Self::Counter { .. } => SHORT_TAG,
        }
    }
}

/// The GCM nonce: the salt XOR the SSRC and index (RFC 7714 sections 8.1 and 9.1).
fn nonce(salt: &[u8; NONCE_LEN], ssrc: u32, index: u64) -> Nonce {
    let mut iv = *salt;
    let [_, _, i0, i1, i2, i3, i4, i5] = index.to_be_bytes();
    let [s0, s1, s2, s3] = ssrc.to_be_bytes();
    let mask = [0, 0, s0, s1, s2, s3, i0, i1, i2, i3, i4, i5];
    iv.iter_mut().zip(mask).for_each(|(iv, mask)| *iv ^= mask);
    Nonce::assume_unique_for_key(iv)
}

/// The initial counter of AES-CTR (RFC 3711 section 4.1.1).
fn counter(salt: &[u8; 14], ssrc: u32, index: u64) -> EncryptionContext {
    let mut iv = [0; 16];
    let [_, _, i0, i1, i2, i3, i4, i5] = index.to_be_bytes();
    let [s0, s1, s2, s3] = ssrc.to_be_bytes();
    let mask = [0, 0, 0, 0, s0, s1, s2, s3, i0, i1, i2, i3, i4, i5];
    iv.iter_mut().zip(salt.iter().zip(mask)).for_each(|(iv, (salt, mask))| *iv = salt ^ mask);
    EncryptionContext::Iv128(FixedLength::from(iv))
}

/// The associated data of an SRTCP packet: its unencrypted head, and then its E flag and index (RFC 7714 section 9).
fn rtcp_aad(head: &[u8], trailer: [u8; 4]) -> Aad<[u8; REPORT_HEAD + 4]> {
    let mut aad = [0; REPORT_HEAD + 4];
    for (to, from) in aad.iter_mut().zip(head.iter().chain(&trailer)) {
        *to = *from;
    }
    Aad::from(aad)
}

fn sign(mac: &hmac::Key, parts: [&[u8]; 2]) -> [u8; SHORT_TAG] {
    let mut sum = hmac::Context::with_key(mac);
    parts.iter().for_each(|part| sum.update(part));
    sum.sign().as_ref().first_chunk().copied().unwrap_or_default()
}

/// The rollover counter, which is authenticated and not sent.
fn rounds(index: u64) -> [u8; 4] {
    let [_, _, r0, r1, r2, r3, _, _] = index.to_be_bytes();
    [r0, r1, r2, r3]
}

impl Encryptor {
    /// The length of an SRTP packet with `payload` bytes of payload and no header extension.
    pub(super) const fn packet_len(&self, payload: usize) -> usize {
        HEADER_BYTES + payload + self.keys.rtp.tag()
    }

    /// Appends an encrypted packet to `out`. `head` is its RTP header, and `padding` follows the payload.
    pub(super) fn rtp_with_head(
        &self,
        head: &[u8],
        Ssrc(ssrc): Ssrc,
        SeqNo(index): SeqNo,
        [payload, padding]: [&[u8]; 2],
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        out.extend_from_slice(head);
        let text = out.len();
        let sealed = match &self.keys.rtp {
            Cipher::Gcm { key, salt } => {
                out.resize(text + payload.len() + padding.len() + GCM_TAG, 0);
                let (text, tag) = out.get_mut(text..).unwrap_or_default().split_at_mut(payload.len());
                let nonce = nonce(salt, ssrc, index);
                key.seal_out_of_place_scatter(nonce, Aad::from(head), payload, text, padding, tag)
            }
            Cipher::Counter { key, salt, mac } => {
                out.extend_from_slice(payload);
                out.extend_from_slice(padding);
                let text = out.get_mut(text..).unwrap_or_default();
                let sealed = key.less_safe_encrypt(text, counter(salt, ssrc, index));
                let packet = out.get(start..).unwrap_or_default();
                let tag = sign(mac, [packet, &rounds(index)]);
                out.extend_from_slice(&tag);
                sealed.map(drop)
            }
        };
        if sealed.is_err() {
            out.truncate(start);
        }
    }

    /// Encrypts a compound RTCP packet.
    pub(super) fn rtcp(&mut self, reports: &[u8], out: &mut Vec<u8>) {
        out.clear();
        let Some((head, text)) = reports.split_first_chunk::<REPORT_HEAD>() else { return };
        let [_, _, _, _, s0, s1, s2, s3] = *head;
        let ssrc = u32::from_be_bytes([s0, s1, s2, s3]);
        self.reports = self.reports.wrapping_add(1) & !ENCRYPTED;
        let trailer = (self.reports | ENCRYPTED).to_be_bytes();
        out.extend_from_slice(reports);
        let sealed = match &self.keys.rtcp {
            Cipher::Gcm { key, salt } => {
                let aad = rtcp_aad(head, trailer);
                out.resize(reports.len() + GCM_TAG, 0);
                let (text, tag) = out.get_mut(REPORT_HEAD..).unwrap_or_default().split_at_mut(text.len());
                let nonce = nonce(salt, ssrc, self.reports.into());
                let sealed = key.seal_in_place_scatter(nonce, aad, text, &[], tag);
                out.extend_from_slice(&trailer);
                sealed
            }
            Cipher::Counter { key, salt, mac } => {
                let text = out.get_mut(REPORT_HEAD..).unwrap_or_default();
                let sealed = key.less_safe_encrypt(text, counter(salt, ssrc, self.reports.into()));
                out.extend_from_slice(&trailer);
                let tag = sign(mac, [out, &[]]);
                out.extend_from_slice(&tag);
                sealed.map(drop)
            }
        };
        if sealed.is_err() {
            out.clear();
        }
    }
}

impl Decryptor {
    /// Decrypts a packet in place. `None`: it is not authentic.
    pub(super) fn rtp<'p>(&mut self, packet: &'p mut [u8], header: &Header) -> Option<Decrypted<'p>> {
        let index = self.rtp.get(header.ssrc).index(header.sequence)?;
        let end = match &self.keys.rtp {
            Cipher::Gcm { key, salt } => {
                let (head, text) = packet.split_at_mut_checked(header.len)?;
                let nonce = nonce(salt, header.ssrc, index);
                let plain = key.open_in_place(nonce, Aad::from(&*head), text).ok()?;
                header.len + plain.len()
            }
            Cipher::Counter { key, salt, mac } => {
                let end = packet.len().checked_sub(SHORT_TAG)?;
                let (signed, tag) = packet.split_at_mut_checked(end)?;
                let expected = sign(mac, [signed, &rounds(index)]);
                if !proto::secret::same(&expected, tag) {
                    return None;
                }
                let text = signed.get_mut(header.len..)?;
                key.less_safe_encrypt(text, counter(salt, header.ssrc, index)).ok()?;
                end
            }
        };
        let window = self.rtp.entry(header.ssrc)?;
        let replayed = !window.is_new(index);
        if !replayed {
            window.add(index);
        }
        Some(Decrypted { index, plain: packet.get(..end)?, replayed })
    }

    /// Accepts the indexes after `index` again, for a media node that has restarted its sequence.
    pub(super) fn rewind(&mut self, ssrc: u32, index: u64) {
        if let Some(window) = self.rtp.entry(ssrc) {
            window.rewind(index);
        }
    }

    /// Decrypts a compound RTCP packet in place.
    pub(super) fn rtcp<'p>(&mut self, packet: &'p mut [u8]) -> Option<&'p [u8]> {
        let ssrc = u32::from_be_bytes(*packet.get(4..)?.first_chunk::<4>()?);
        let (trailer, end) = match &self.keys.rtcp {
            Cipher::Gcm { key, salt } => {
                let (body, trailer) = packet.split_last_chunk_mut::<4>()?;
                let trailer = u32::from_be_bytes(*trailer);
                let (head, text) = body.split_at_mut_checked(REPORT_HEAD)?;
                let aad = rtcp_aad(head, trailer.to_be_bytes());
                let nonce = nonce(salt, ssrc, (trailer & !ENCRYPTED).into());
                // Unencrypted SRTCP fails here, because all profiles encrypt.
                let text = key.open_in_place(nonce, aad, text).ok()?;
                (trailer, REPORT_HEAD + text.len())
            }
            Cipher::Counter { key, salt, mac } => {
                let signed_len = packet.len().checked_sub(SHORT_TAG)?;
                let (signed, tag) = packet.split_at_mut_checked(signed_len)?;
                let expected = sign(mac, [signed, &[]]);
                if !proto::secret::same(&expected, tag) {
                    return None;
                }
                let (body, trailer) = signed.split_last_chunk_mut::<4>()?;
                let trailer = u32::from_be_bytes(*trailer);
                let text = body.get_mut(REPORT_HEAD..)?;
                key.less_safe_encrypt(text, counter(salt, ssrc, (trailer & !ENCRYPTED).into())).ok()?;
                (trailer, body.len())
            }
        };
        let index = u64::from(trailer & !ENCRYPTED);
        if trailer & ENCRYPTED == 0 || !self.rtcp.get(ssrc).is_new(index) {
            return None;
        }
        self.rtcp.entry(ssrc)?.add(index);
        packet.get(..end)
    }
}

#[cfg(test)]
impl Encryptor {
    pub(super) fn rtp(&self, header: &Header, index: u64, payload: &[u8], out: &mut Vec<u8>) {
        self.rtp_with_head(&header.to_bytes(), Ssrc(header.ssrc), SeqNo(index), [payload, &[]], out);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const PROFILES: [Profile; 3] = [Profile::Aes128Gcm, Profile::Aes256Gcm, Profile::Aes128CmSha1];

    fn pair(profile: Profile) -> ((Encryptor, Decryptor), (Encryptor, Decryptor)) {
        let material: Vec<u8> = (0..).take(profile.material()).collect();
        (keys(profile, &material, true).unwrap(), keys(profile, &material, false).unwrap())
    }

    /// The master key and salt of RFC 3711 appendix B.3, and the keys it derives from them.
    #[test]
    fn session_keys_are_derived_as_the_standard_has_it() {
        let hex = |text: &str| data_encoding::HEXUPPER.decode(text.as_bytes()).unwrap();
        let key = hex("E1F97A0D3E018BE0D64FA32C06DE4139");
        let salt = hex("0EC675AD498AFEEBB6960B3AABE6");
        let Keys { rtp: Cipher::Counter { salt, mac, .. }, .. } =
            Keys::new(Profile::Aes128CmSha1, &key, &salt).unwrap()
        else {
            panic!("a counter")
        };
        assert_eq!(salt.to_vec(), hex("30CBBC08863D8C85D49DB34A9AE1"));
        let auth =
            hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &hex("CEBE321F6FF7716B6FD4AB49AF256A156D38BAA4"));
        assert_eq!(hmac::sign(&mac, b"x").as_ref(), hmac::sign(&auth, b"x").as_ref());
    }

    #[test]
    fn what_came_before_is_refused_and_numbers_go_round() {
        for profile in PROFILES {
            let ((seal, _), (_, mut open)) = pair(profile);
            let packet = |index: u64| {
                let header = Header::new(96, false, (index & 0xffff) as u16, 7, 9);
                let mut out = Vec::new();
                seal.rtp(&header, index, b"payload", &mut out);
                assert_eq!(out.len(), seal.packet_len(7));
                (header, out)
            };
            let mut take = |index: u64| {
                let (header, mut bytes) = packet(index);
                open.rtp(&mut bytes, &header)
                    .filter(|opened| !opened.replayed)
                    .map(|Decrypted { index, plain, .. }| (index, header.payload(plain).unwrap().to_vec()))
            };
            for index in [65_530, 65_534, 65_540, 65_537] {
                assert_eq!(take(index), Some((index, b"payload".to_vec())), "{profile:?}");
                assert_eq!(take(index), None, "{profile:?}: twice");
            }
            assert_eq!(take(65_531).map(|(index, _)| index), Some(65_531));
            assert!(take(61_500).is_some(), "a retransmission 4,000 packets late");
            assert_eq!(take(61_400), None, "too old to tell");
        }
    }

    proptest! {
        #[test]
        fn what_is_sealed_is_opened_by_the_other_side_alone(which in 0..3_usize, payload in prop::collection::vec(any::<u8>(), 0..1_200), at: prop::sample::Index, bit in 0..8_u8) {
            let ((mut seal, mut own), (_, mut open)) = pair(PROFILES[which]);
            let header = Header::new(96, true, 5, 7, 9);
            let mut packet = Vec::new();
            seal.rtp(&header, 5, &payload, &mut packet);
            let mut spoilt = packet.clone();
            let place = at.index(spoilt.len());
            spoilt[place] ^= 1 << bit;
            if let Some(header) = Header::parse(&spoilt) {
                prop_assert!(open.rtp(&mut spoilt, &header).is_none());
            }
            prop_assert!(own.rtp(&mut packet.clone(), &header).is_none());
            prop_assert_eq!(open.rtp(&mut packet, &header).map(|opened| opened.plain[12..].to_vec()), Some(payload));
            let mut reports = Vec::new();
            proto::wire::rtcp::keyframe_request(&mut reports, 1, 2);
            let mut sealed = Vec::new();
            seal.rtcp(&reports, &mut sealed);
            let mut again = sealed.clone();
            prop_assert_eq!(open.rtcp(&mut sealed), Some(&reports[..]));
            prop_assert_eq!(open.rtcp(&mut again), None);
        }

        #[test]
        fn any_bytes_are_refused(mut bytes in prop::collection::vec(any::<u8>(), 0..100), which in 0..3_usize) {
            let (_, (_, mut open)) = pair(PROFILES[which]);
            prop_assert!(open.rtcp(&mut bytes).is_none());
            if let Some(header) = Header::parse(&bytes) {
                prop_assert!(open.rtp(&mut bytes, &header).is_none());
            }
        }
    }
}
