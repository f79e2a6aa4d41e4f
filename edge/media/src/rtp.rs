//! Sequence numbers on top of frames.
//!
//! A [`Receiver`] turns the packets of one source into frames of [`Packets`] with the stream's own sequence numbers and timestamps. A [`Stream`]
//! buffers them and finds each packet by its number. Sequence numbers are extended to 64 bits and never wrap.

mod clock;
mod cold_start;
mod packets;
mod receiver;
mod stream;

pub use clock::{Clock, ntp};
pub use cold_start::{CachedGop, Unusable};
pub use packets::{Packet, Packets};
pub use receiver::{Output, Receiver};
pub use stream::{Pushed, Stream};

#[cfg(test)]
mod tests;
