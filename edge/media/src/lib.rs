//! Frames, codecs, timestamps and stream health, without I/O or a clock.
//!
//! A publisher's media is first [normalized](format::normalize). Then every source takes the same path. A [`Timeline`] removes its timestamp discontinuities, its packets or tags become [`Frame`]s, a splicer joins
//! them to those of the previous source, and a [`Buffer`] keeps them for readers within the edge's [`Budget`]. [`format::flv::Receiver`] and
//! [`rtp::Receiver`] connect these steps for RTMP and WebRTC.
//!
//! [`mod@format`] handles containers and [`codec`] bitstreams. An [`Inspector`] uses both to measure what a publisher sends, and [`health`] turns the
//! measurements into warnings. [`hls`] packages frames as segments and playlists. [`transcode`] plans conversions and renditions, and
//! [`select`] chooses among them for a viewer. Arguments named `now` are the time since any fixed instant.

#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod buffer;
pub mod codec;
mod encoded;
pub mod format;
mod frame;
pub mod health;
pub mod hls;
mod inspect;
pub mod loss;
mod pacer;
pub mod pulled;
pub mod rtp;
pub mod select;
mod silent_track;
pub mod slate;
pub mod source;
mod splice;
mod still;
mod throttle;
mod time;
mod timeline;
mod track;
pub mod transcode;

pub use buffer::{Budget, Buffer, Cursor, Share};
pub use frame::{Frame, Payload, Sample};
pub use inspect::{Conversion, Conversions, Fault, Inspector};
pub use pacer::{Pacer, SkewDetector};
pub use silent_track::SilentTrack;
pub use still::StillFiller;
pub use throttle::Throttle;
pub use time::MediaTime;
pub use timeline::{Timeline, Transport};
pub use track::{Catalog, PerTrack, Track, TrackKind};
