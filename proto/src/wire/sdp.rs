//! WebRTC session descriptions of clients and media nodes (RFC 8866, 8829, 8840; RFC 9725; draft-ietf-wish-whep).
//!
//! The edge terminates WebRTC: it checks a client's offer ([`Offer::inspect`]) and answers it ([`Offer::answer`]). A
//! media node gets the edge's own offers ([`NodeOffer`]), never a client's SDP.
//!
//! `sdp-types` would parse and print as well, but has no limits on lines, sections or lengths, and does no validation,
//! which is most of the work.
//!
//! Every length is checked against a limit below before it is used, and no input makes this module panic.

mod answer;
mod attribute;
mod error;
mod fragment;
mod node;
mod offer;
mod text;

pub use answer::{Answer, AnswerOptions, Format, Host, Over, rtx_source};
pub use error::{AnswerError, FragmentError, Kind, SdpError};
pub use fragment::{Intent, TrickleFragment};
pub use node::{NODE_AUDIO, NODE_VIDEO, NodeAnswer, NodeOffer};
pub use offer::{Offer, Setup};

/// Maximum size of a description. Chromium's largest offers have about 12 KiB.
pub const BODY_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of lines.
pub const LINES_MAX: usize = 4096;
/// Maximum line length, without the line ending.
pub const LINE_BYTES_MAX: usize = 4096;
/// Maximum number of `m=` sections.
pub const SECTIONS_MAX: usize = 16;
/// Maximum number of formats per section. There are 128 payload types.
pub const FORMATS_MAX: usize = 128;
/// Maximum number of simulcast layers. A publisher that offers more sends only the first.
pub const LAYERS_MAX: usize = 8;
/// Maximum length of a `mid`. RFC 8843 recommends three bytes.
pub const MID_BYTES_MAX: usize = 32;
/// Maximum number of candidates per section of an answer.
pub const CANDIDATES_MAX: usize = 16;
/// Maximum size of an answer. FFmpeg 8 reads at most 8 KiB, including the terminating NUL.
pub const ANSWER_BYTES_MAX: usize = 8 * 1024 - 1;
/// Maximum size of a trickle fragment.
pub const FRAGMENT_BYTES_MAX: usize = 16 * 1024;
/// Bytes of an ICE ufrag (RFC 8839 section 5.4).
pub const UFRAG_BYTES: std::ops::RangeInclusive<usize> = 4..=256;
/// Bytes of an ICE password (RFC 8839 section 5.4).
pub const PASSWORD_BYTES: std::ops::RangeInclusive<usize> = 22..=256;
