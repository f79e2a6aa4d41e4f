//! Classifies an audio or video message by its first bytes.
//!
//! Source: FLV specification E.4.2 and E.4.3; Enhanced RTMP v1 for the bit 0x80 and v2 for sound format 9.

use super::message::kind;

const ENHANCED: u8 = 9;
const AAC: u8 = 10;
/// Codec ids: H.264, and the unofficial one that encoders used for HEVC before it was standardised.
const AVC: u8 = 7;
const HEVC: u8 = 12;

/// The role of an audio or video message in decoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Frame {
    /// The decoder configuration, which must come first.
    SequenceHeader,
    Keyframe,
    /// Depends on earlier messages.
    Other,
}

impl Frame {
    /// By the message type and its payload.
    pub fn of(kind: u8, payload: &[u8]) -> Self {
        let byte = |at: usize| payload.get(at).copied().unwrap_or(u8::MAX);
        let first = byte(0);
        let low = byte(0) & 0x0F;
        let header = match kind {
            kind::AUDIO => (first >> 4 == AAC && byte(1) == 0) || (first >> 4 == ENHANCED && low == 0),
            // Enhanced RTMP: the low nibble is the packet type, and 0 is the sequence header.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_classified_by_their_first_bytes() {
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
}
