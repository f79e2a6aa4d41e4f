//! Writes the requests of an RTSP 1.0 client, and reads the responses (RFC 2326).

mod message;
mod session;
mod urls;

pub use message::{Incoming, Message, RtspReader};
pub use session::{Session, Transport};
pub use urls::{Urls, redirect};
