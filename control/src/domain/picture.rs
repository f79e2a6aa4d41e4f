//! Validation of uploaded images.

use cluster::Invalid;
use imagesize::{ImageSize, ImageType, blob_size, image_type};

pub const PICTURE_BYTES_MAX: usize = 256 * 1024;
/// A small file can decode to an image that exhausts a browser's memory.
const SIDE_MAX: usize = 2_048;

/// Detects the content type from the image's bytes. The declared type is ignored.
pub fn content_type(bytes: &[u8]) -> Result<&'static str, Invalid> {
    let wrong = |rule| Invalid { field: "picture", rule };
    let kind = match image_type(bytes) {
        Ok(ImageType::Jpeg) => "image/jpeg",
        Ok(ImageType::Png) => "image/png",
        Ok(ImageType::Webp) => "image/webp",
        Ok(_) | Err(_) => return Err(wrong("must be a JPEG, PNG or WebP picture")),
    };
    match blob_size(bytes) {
        Ok(ImageSize { width: 1..=SIDE_MAX, height: 1..=SIDE_MAX }) => Ok(kind),
        Ok(_) | Err(_) => Err(wrong("must be at most 2048 pixels wide and high")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn png(width: u32, height: u32) -> Vec<u8> {
        let size = [width.to_be_bytes(), height.to_be_bytes()].concat();
        [b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR".as_slice(), &size, &[8, 2, 0, 0, 0]].concat()
    }

    #[test]
    fn image_type_and_size_are_checked_from_the_bytes() {
        assert_eq!(content_type(&png(960, 540)), Ok("image/png"));
        for refused in [png(0, 1), png(2_049, 1), png(1, 60_000), png(1, 1)[..18].to_vec(), Vec::new()] {
            assert!(content_type(&refused).is_err(), "{refused:?}");
        }
        for text in ["<svg xmlns=\"http://www.w3.org/2000/svg\"/>", "<html>", "GIF89a\x01\0\x01\0"] {
            assert_eq!(content_type(text.as_bytes()).unwrap_err().rule, "must be a JPEG, PNG or WebP picture");
        }
    }
}
