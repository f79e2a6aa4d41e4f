//! Compresses a playlist once for all viewers, although its URIs have each viewer's own value.
//!
//! The text up to the end of the first value is stored uncompressed. In the rest, every value is a back-reference to that one (RFC 1951), so
//! those bytes are the same for all viewers.

use bytes::Bytes;
use flate2::{
    Compression, Crc,
    write::{DeflateEncoder, GzDecoder, GzEncoder},
};
use std::io::{self, Write as _};

/// No name and no time (RFC 1952, section 2.3).
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

pub(crate) fn gzip(text: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text).and_then(|()| encoder.finish()).expect("writing to memory cannot fail").into()
}

#[derive(Debug)]
pub(super) struct GzipTemplate {
    /// The length of the stored text, and the rest. `None` if the compressor has spelled out a value, so that each text needs compressing.
    parts: Option<(u16, Vec<u8>)>,
}

impl GzipTemplate {
    /// For texts that have a value of `len` bytes between each two pieces. The pieces are ASCII.
    pub(super) fn new(pieces: &[String], len: usize) -> Self {
        // Bytes that the pieces do not have. The two values differ in every one.
        let text = |flip: u8| {
            let value: Vec<u8> = (0x80..=u8::MAX).cycle().take(len).map(|byte| byte ^ flip).collect();
            pieces.iter().map(String::as_bytes).collect::<Vec<_>>().join(&*value)
        };
        let template = Self { parts: split(&text(0), pieces.first().map_or(0, String::len) + len).ok() };
        let other = text(1);
        let mut decoder = GzDecoder::new(Vec::new());
        let decoded = decoder.write_all(&template.compress(&other)).and_then(|()| decoder.finish());
        if decoded.is_ok_and(|decoded| decoded == other) { template } else { Self { parts: None } }
    }

    pub(super) fn compress(&self, text: &[u8]) -> Bytes {
        let parts = self.parts.as_ref().and_then(|(len, rest)| Some((*len, text.get(..usize::from(*len))?, rest)));
        let Some((len, stored, rest)) = parts else { return gzip(text) };
        let mut crc = Crc::new();
        crc.update(text);
        let block = [len, !len].map(u16::to_le_bytes);
        let trailer = [crc.sum(), crc.amount()].map(u32::to_le_bytes);
        [&HEADER[..], &[0], block.as_flattened(), stored, rest, trailer.as_flattened()].concat().into()
    }
}

/// Compresses what follows the first `at` bytes, with those as its history.
fn split(text: &[u8], at: usize) -> io::Result<(u16, Vec<u8>)> {
    let (stored, rest) = text.split_at_checked(at).ok_or(io::ErrorKind::InvalidInput)?;
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(stored)?;
    // This ends the block at a byte boundary.
    encoder.flush()?;
    encoder.get_mut().clear();
    encoder.write_all(rest)?;
    Ok((at.try_into().map_err(io::Error::other)?, encoder.finish()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    #[test]
    fn every_viewer_gets_its_own_text_from_one_compression() {
        let part =
            |number| format!("\"\n#EXT-X-PART:DURATION=0.2,URI=\"cam.{}.{}.m4s?v=", 990 + number / 5, number % 5);
        let pieces: Vec<_> = ["#EXTM3U\n#EXT-X-MAP:URI=\"cam.mp4?v=".to_owned()]
            .into_iter()
            .chain((0..80).map(part))
            .chain(["\"\n".to_owned()])
            .collect();
        let mut shared = 0;
        for len in 1..300 {
            let template = GzipTemplate::new(&pieces, len);
            shared += usize::from(template.parts.is_some() && (80..180).contains(&len));
            for alphabet in ["a", "Zm9v-_0123456789EXT"] {
                let text = pieces.join(&alphabet.chars().cycle().take(len).collect::<String>());
                let body = template.compress(text.as_bytes());
                let mut decoded = String::new();
                flate2::read::GzDecoder::new(&*body).read_to_string(&mut decoded).unwrap();
                assert_eq!(decoded, text);
                assert!(body.len() <= gzip(text.as_bytes()).len() + len, "{len}");
            }
        }
        assert_eq!(shared, 100, "the usual lengths");
    }
}
