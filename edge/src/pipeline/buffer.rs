//! Keeps a stream's frames in memory for all who read them.
//!
//! A stream has one [`StreamBuffer`] at each edge. Its publisher writes it if that is connected here, and a pull otherwise, both through the
//! [`Intake`]. The push, the packager and every viewer have a [`BufferReader`].

mod intake;
mod reader;
mod shared;
mod slate;
mod stream_buffer;

pub(crate) use intake::{Intake, PulledFrom};
pub(crate) use reader::BufferReader;
pub(crate) use shared::{BUFFER_SIZE_MAX, EVICT_INTERVAL, Publish, SharedBuffer};
pub(crate) use slate::Slates;
pub(crate) use stream_buffer::{PullClaim, StreamBuffer};

#[cfg(test)]
mod tests;
