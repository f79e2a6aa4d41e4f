//! Frames, codecs, timestamps and stream health, without I/O or a clock.
//!
//! [`format`] reads containers and [`codec`] reads bitstreams. An [`Inspector`] uses both to measure what a publisher sends, and [`health`] turns the
//! measurements into warnings. A [`Timeline`] removes timestamp discontinuities. Arguments named `now` are the time since any fixed instant.

#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod buffer;
pub mod codec;
pub mod format;
mod frame;
pub mod health;
mod inspect;
pub mod source;
mod time;
mod timeline;
mod track;

pub use buffer::{Budget, Buffer, Cursor, Share};
pub use frame::{Frame, Payload, Sample};
pub use inspect::Inspector;
pub use time::MediaTime;
pub use timeline::Timeline;
pub use track::{Catalog, PerTrack, Track, TrackKind};
