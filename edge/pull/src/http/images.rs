//! Finds the JPEG images in a response by their own markers, because the boundaries and lengths around them are often wrong.

use crate::{Error, FRAME_LEN_MAX, text::find};
use bytes::{Buf as _, Bytes, BytesMut};

const START: u8 = 0xD8;
const END: u8 = 0xD9;

#[derive(Debug, Default)]
pub struct Images {
    /// Where the search for the next marker continues. Zero between images.
    position: usize,
}

impl Images {
    /// Removes the next whole image.
    pub fn take(&mut self, input: &mut BytesMut) -> Result<Option<Bytes>, Error> {
        if self.position == 0 {
            let start = find(input, &[0xFF, START, 0xFF]);
            input.advance(start.unwrap_or(input.len().saturating_sub(2)));
            let Some(_) = start else { return Ok(None) };
            self.position = 2;
        }
        let end = loop {
            if self.position > FRAME_LEN_MAX {
                return Err(Error::LARGE_FRAME);
            }
            self.position += match *input.get(self.position..).unwrap_or_default() {
                [0xFF, END, ..] => break self.position + 2,
                [0xFF, START, ..] => break self.position,
                // Stuffing, fill bytes and restart markers have no length.
                [0xFF, ..0xC0 | 0xD0..=0xD7 | 0xFF, ..] => 1,
                // A segment may contain a thumbnail.
                [0xFF, _, high, low, ..] => 2 + usize::from(u16::from_be_bytes([high, low])),
                [] | [0xFF, ..] => return Ok(None),
                ref scan => scan.iter().position(|byte| *byte == 0xFF).unwrap_or(scan.len()),
            };
        };
        self.position = 0;
        Ok(Some(input.split_to(end).to_vec().into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thumbnails_wrong_lengths_and_missing_ends_do_not_mislead() {
        let image = b"\xFF\xD8\xFF\xE1\0\x07\xFF\xD8\xFF\xFF\xD9\xFF\xDA\0\x02a\xFF\0b\xFF\xD0c\xFF\xD9";
        let unfinished = &image[..image.len() - 2];
        let body = [b"--a\r\nContent-Length: 3\r\n\r\n", &image[..], b"\0--b\n--b\n\n", unfinished, image].concat();
        for len in 1..body.len() {
            let mut images = Images::default();
            let mut input = BytesMut::new();
            let mut found = Vec::new();
            for piece in body.chunks(len) {
                input.extend(piece);
                found.extend(std::iter::from_fn(|| images.take(&mut input).unwrap()));
            }
            assert_eq!(found, [image, unfinished, image], "{len}");
        }
    }
}
