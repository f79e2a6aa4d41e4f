//! Reasons for refusing a caller, as SRT numbers them. A caller's library shows or prints them.
//!
//! Source: `srtcore/srt.h` (`SRT_REJ_..`) and `srtcore/access_control.h` (`SRT_REJX_..`) of libsrt 1.5; read 2026-11-26.

/// SRT's own: the caller speaks an older handshake, which carries no stream id.
pub const VERSION: u32 = 8;
/// SRT's own: the passphrase is wrong.
pub const BAD_SECRET: u32 = 10;
/// SRT's own: a passphrase is needed and was not given, or was given and is not expected.
pub const UNSECURE: u32 = 11;
/// The stream id cannot be read.
pub const BAD_REQUEST: u32 = 1400;
/// The token or stream key is missing or invalid.
pub const UNAUTHORIZED: u32 = 1401;
/// Too many requests.
pub const OVERLOAD: u32 = 1402;
/// The credential does not permit this request.
pub const FORBIDDEN: u32 = 1403;
/// No such stream, or nobody publishes it.
pub const NOT_FOUND: u32 = 1404;
/// Neither `publish` nor `request`.
pub const BAD_MODE: u32 = 1405;
/// The stream already has a publisher.
pub const CONFLICT: u32 = 1409;
/// An internal error.
pub const INTERNAL: u32 = 1500;
/// The media node failed.
pub const GATEWAY: u32 = 1502;
/// The service is temporarily unavailable.
pub const DOWN: u32 = 1503;
/// No room for another caller.
pub const NO_ROOM: u32 = 1507;
