//! The payloads of the attacks. Pure.

use proto::wire::{
    rtmp::{
        chunk::{Header, push_head},
        message,
    },
    stun::{Class, IntegrityKey, Writer, kind},
};

/// A deterministic pseudorandom generator (`SplitMix64`).
#[derive(Debug)]
pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn roll(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

/// A browser's STUN binding request, with random credentials.
pub(crate) fn stun(dice: &mut Dice) -> Vec<u8> {
    let name = format!("{:016x}:{:08x}", dice.roll(), dice.roll() >> 32);
    let key = format!("{:032x}", dice.roll());
    let mut out = Vec::new();
    let mut transaction = [0; 12];
    transaction[..8].copy_from_slice(&dice.roll().to_be_bytes());
    Writer::binding(Class::Request, &transaction, &mut out)
        .attribute(kind::USERNAME, name.as_bytes())
        .attribute(kind::PRIORITY, &0x6e7f_1eff_u32.to_be_bytes())
        .attribute(kind::ICE_CONTROLLING, &dice.roll().to_be_bytes())
        .integrity(&IntegrityKey::new(&key))
        .fingerprint();
    out
}

/// An SRT induction or, half of the time, a conclusion with a random cookie.
pub(crate) fn srt(dice: &mut Dice) -> Vec<u8> {
    let random = dice.roll();
    let low_bits = |value: u64| u32::try_from(value & 0xffff_ffff).unwrap_or(0);
    let conclusion = random & 1 == 1;
    let words = [
        0x8000_0000,
        0,
        0,
        0,
        if conclusion { 5 } else { 4 },
        if conclusion { 5 } else { 2 },
        low_bits(dice.roll()) & 0x7fff_ffff,
        1_500,
        8_192,
        if conclusion { 0xffff_ffff } else { 1 },
        low_bits(dice.roll()),
        if conclusion { low_bits(dice.roll()) } else { 0 },
        0x0100_007f,
        0,
        0,
        0,
    ];
    words.iter().flat_map(|field: &u32| field.to_be_bytes()).collect()
}

/// C0 and C1 of a simple handshake.
pub(crate) fn rtmp_hello() -> Vec<u8> {
    let mut out = vec![3];
    out.resize(1 + 1_536, 0);
    out
}

/// RTMP's default chunk size.
const CHUNK_BYTES: u32 = 128;

/// A chunk of type 0 that announces `length` bytes, with the first of them.
pub(crate) fn announce(chunk_stream: u8, kind: u8, length: u32, payload: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    push_head(&Header { csid: chunk_stream.into(), timestamp: 0, len: length, kind, stream: 0 }, false, &mut out);
    out.extend_from_slice(payload);
    out
}

/// A whole message on chunk stream 3.
pub(crate) fn message(kind: u8, payload: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    message::push(3, kind, 0, payload, CHUNK_BYTES, &mut out);
    out
}

/// `Set Chunk Size` (RTMP 1.0, 5.4.1).
pub(crate) fn chunk_size(size: u32) -> Vec<u8> {
    announce(2, 1, 4, &size.to_be_bytes())
}

/// A `connect` whose argument has `depth` nested objects.
pub(crate) fn nested_connect(depth: usize) -> Vec<u8> {
    let mut body = b"\x02\0\x07connect\0".to_vec();
    body.extend_from_slice(&1_f64.to_be_bytes());
    body.push(3);
    body.extend(b"\0\x01a\x03".repeat(depth));
    message(20, &body)
}

fn text(text: &[u8]) -> Vec<u8> {
    let len = u16::try_from(text.len()).unwrap_or(u16::MAX);
    [&[2][..], &len.to_be_bytes(), text].concat()
}

/// `connect`, and `play` or `publish` of a stream.
pub(crate) fn stream_request(name: &str, stream: &str) -> Vec<u8> {
    let body = [text(name.as_bytes()), vec![0; 9], vec![5], text(stream.as_bytes())].concat();
    let connect = message(20, b"\x02\0\x07connect\0\x3f\xf0\0\0\0\0\0\0\x03\0\x03app\x02\0\x04live\0\0\x09");
    [connect, message(20, &body)].concat()
}

/// Each repetition adds a level of nesting.
const DEEPER: &[u8] = b"\0\0\x03";

/// A command of type 17 that parses as two strings from its first byte, and as nested objects from its second.
pub(crate) fn two_faced() -> Vec<u8> {
    // From the second byte: the string `x`, the number 0, an object. A three-byte key skips the second string's header.
    let first = [b"\x01x\0\0\0\0\0\0\0\0\0\x03".as_slice(), &DEEPER.repeat(166), b"\0\x03"].concat();
    let second = [&[3], DEEPER.repeat(5_200).as_slice()].concat();
    message(17, &[text(&first), text(&second)].concat())
}

/// `onMetaData` with nested objects.
pub(crate) fn nested_metadata() -> Vec<u8> {
    message(18, &[text(b"onMetaData"), vec![3], DEEPER.repeat(20_000)].concat())
}

/// Counts the video frames of an FLV stream that arrives in chunks.
#[derive(Debug, Default)]
pub(crate) struct FlvReader {
    begun: bool,
    buffer: Vec<u8>,
}

impl FlvReader {
    /// Returns the number of video tags that this chunk completes.
    pub(crate) fn push(&mut self, piece: &[u8]) -> u64 {
        const FILE_HEADER: usize = 13;
        const AROUND: usize = 15;
        self.buffer.extend_from_slice(piece);
        let mut at = 0;
        let mut pictures = 0;
        if !self.begun {
            if self.buffer.len() < FILE_HEADER {
                return 0;
            }
            self.begun = true;
            at = FILE_HEADER;
        }
        while let [kind, a, b, c, ..] = self.buffer[at..] {
            let end = at + AROUND + usize::try_from(u32::from_be_bytes([0, a, b, c])).unwrap_or(0);
            if self.buffer.len() < end {
                break;
            }
            pictures += u64::from(kind == 9);
            at = end;
        }
        self.buffer.drain(..at);
        pictures
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attacks_have_the_form_of_their_protocol() {
        let mut dice = Dice(1);
        let request = stun(&mut dice);
        assert_eq!(request.len(), 20 + usize::from(u16::from_be_bytes([request[2], request[3]])));
        assert_ne!(request, stun(&mut dice));
        assert_eq!(srt(&mut dice).len(), 64);
        let types: std::collections::BTreeSet<_> = (0..64).map(|_| srt(&mut dice)[36..40].to_vec()).collect();
        assert_eq!(types.len(), 2, "inductions and conclusions");
        assert_eq!(rtmp_hello().len(), 1_537);
        // Two chunks: 12 bytes of header, 128, one byte of header, 72.
        assert_eq!(message(20, &[7; 200]).len(), 12 + 128 + 1 + 72);
        assert_eq!(chunk_size(1 << 31), [2, 0, 0, 0, 0, 0, 4, 1, 0, 0, 0, 0, 0x80, 0, 0, 0]);
        let two = two_faced();
        assert_eq!(two[12..16], [2, 2, 0, 1], "a string of 512 bytes at the first byte, of one at the second");
        assert_eq!(nested_connect(10_000).iter().filter(|byte| **byte == b'a').count(), 10_000);
    }

    #[test]
    fn flv_is_counted_however_it_is_cut() {
        let mut file = b"FLV\x01\x05\0\0\0\x09\0\0\0\0".to_vec();
        for kind in [9, 8, 9, 18] {
            file.extend_from_slice(&[kind, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 0, 0, 0, 14]);
        }
        for size in [1, 5, 13, 100] {
            let mut reader = FlvReader::default();
            assert_eq!(file.chunks(size).map(|piece| reader.push(piece)).sum::<u64>(), 2, "{size}");
        }
    }
}
