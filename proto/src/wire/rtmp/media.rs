//! Classifies an audio or video message by its first bytes, and decides whether a media node may get it.
//!
//! After a message in a format that it does not read, SRS uses the freed samples of the previous message. It refuses a sequence header with
//! three-byte NAL lengths but keeps it, and crashes on the stream's next video frame, even from another publisher.
//!
//! Source: srs 5.0.216, `srs_kernel_codec.cpp:661-745,881-907,1351-1362`; read 2026-12-17. FLV specification E.4.2 and E.4.3; Enhanced RTMP v1 for the bit
//! 0x80 and v2 for sound format 9.

use super::message::kind;

const MP3: u8 = 2;
const ENHANCED: u8 = 9;
const AAC: u8 = 10;
/// Codec ids: H.264, and HEVC as encoders wrote it before it had one.
const AVC: u8 = 7;
const HEVC: u8 = 12;
/// Where a sequence header has the size of lengths, less 1, in its last two bits.
const AVC_LENGTH_AT: usize = 5 + 4;
const HEVC_LENGTH_AT: usize = 5 + 21;

/// What a decoder makes of an audio or video message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Frame {
    /// It cannot begin without this.
    SequenceHeader,
    Keyframe,
    /// It needs what came before.
    Other,
}

impl Frame {
    /// By the message type and its payload.
    pub fn of(kind: u8, payload: &[u8]) -> Self {
        let byte = |at: usize| payload.get(at).copied().unwrap_or(u8::MAX);
        let (first, low) = (byte(0), byte(0) & 0x0F);
        let header = match kind {
            kind::AUDIO => (first >> 4 == AAC && byte(1) == 0) || (first >> 4 == ENHANCED && low == 0),
            // Enhanced: the low half is the packet type, 0 the sequence header.
            _ if first & 0x80 != 0 => low == 0,
            _ => matches!(low, AVC | HEVC) && byte(1) == 0,
        };
        match header {
            true => Self::SequenceHeader,
            // An end of sequence carries the keyframe flag too.
            false if matches!(low, AVC | HEVC) && byte(1) == 2 => Self::Other,
            false if kind == kind::VIDEO && (first >> 4) & 7 == 1 => Self::Keyframe,
            false => Self::Other,
        }
    }
}

/// Whether SRS reads an audio or video message.
pub fn node_accepts(kind: u8, payload: &[u8]) -> bool {
    let byte = |at: usize| payload.get(at).copied().unwrap_or_default();
    if kind == kind::VIDEO { !payload.is_empty() && video(byte) } else { matches!(byte(0) >> 4, AAC | MP3) }
}

fn video(byte: impl Fn(usize) -> u8) -> bool {
    // Enhanced RTMP has the packet type in the low half, and then a name of four letters: `hvc1`.
    let length_at = match (byte(0) & 0x80 != 0, byte(0) & 0x0F) {
        (true, 0) if byte(1) == b'h' => HEVC_LENGTH_AT,
        (false, AVC) if byte(1) == 0 => AVC_LENGTH_AT,
        (false, HEVC) if byte(1) == 0 => HEVC_LENGTH_AT,
        (true, _) | (false, AVC | HEVC) => return true,
        (false, _) => return false,
    };
    byte(length_at) & 3 != 2
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(kind: u8, payload: &[u8]) -> bool {
        node_accepts(kind, payload)
    }

    #[test]
    fn frames_are_known_by_their_first_bytes() {
        for (payload, frame) in [
            (&[0x17, 0][..], Frame::SequenceHeader),
            (&[0x17, 1], Frame::Keyframe),
            (&[0x27, 1], Frame::Other),
            (&[0x17, 2], Frame::Other),
            (&[0x90], Frame::SequenceHeader),
            (&[0x91], Frame::Keyframe),
            (&[0xA1], Frame::Other),
            (&[0x12], Frame::Keyframe),
            (&[], Frame::Other),
        ] {
            assert_eq!(Frame::of(kind::VIDEO, payload), frame, "{payload:x?}");
        }
        for (payload, frame) in [
            (&[0xAF, 0][..], Frame::SequenceHeader),
            (&[0x90], Frame::SequenceHeader),
            (&[0xAF, 1], Frame::Other),
            (&[0x2F], Frame::Other),
            (&[], Frame::Other),
        ] {
            assert_eq!(Frame::of(kind::AUDIO, payload), frame, "{payload:x?}");
        }
    }

    #[test]
    fn what_srs_reads_passes() {
        let avc = [0x17, 0, 0, 0, 0, 1, 0x42, 0xC0, 0x1E, 0xFF, 0xE1];
        for video in
            [&avc[..], &[0x17, 1, 0, 0, 0], &[0x27, 1], &[0x1C, 1, 2], &[0x90, b'a', b'v', b'0', b'1'], &[0x91, 1]]
        {
            assert!(of(kind::VIDEO, video), "{video:x?}");
        }
        assert!(of(kind::AUDIO, &[0xAF, 0, 0x12, 0x10]) && of(kind::AUDIO, &[0x2F, 9]));
    }

    #[test]
    fn what_harms_it_does_not() {
        for video in [&[][..], &[0x22, 1, 2], &[0x14, 0], &[0x06]] {
            assert!(!of(kind::VIDEO, video), "{video:x?}");
        }
        assert!(!of(kind::AUDIO, &[0xB2, 0]) && !of(kind::AUDIO, &[]), "Speex, nothing");
        let sized = |head: &[u8], at: usize, size: u8| {
            let mut header = vec![0xFC; 60];
            header[..head.len()].copy_from_slice(head);
            header[at] = 0xFC | (size - 1);
            of(kind::VIDEO, &header)
        };
        for (head, at) in [(&[0x17, 0][..], 9), (&[0x27, 0], 9), (&[0x1C, 0], 26), (b"\x90hvc1", 26)] {
            assert_eq!([1, 2, 3, 4].map(|size| sized(head, at, size)), [true, true, false, true], "{head:x?}");
        }
    }
}
