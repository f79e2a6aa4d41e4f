//! This crate handles frames, codecs, timestamps and stream health, without I/O or a clock.
//!
//! A stream is a [`Catalog`] of [`Track`]s and their [`Frame`]s. Containers exist only at its borders. A publisher's frames are first
//! [normalized](format::normalize). Then every source takes the same path: a [`Timeline`] removes its timestamp discontinuities, a splicer joins
//! its frames to those of the previous source, and a [`Buffer`] keeps them for readers within the edge's [`Budget`]. [`Receiver`] connects these
//! steps for whole frames, and [`rtp::Receiver`] for RTP.
//!
//! [`mod@format`] handles containers and [`codec`] bitstreams. An [`Inspector`] uses both to measure what a publisher sends, and [`health`] turns the
//! measurements into warnings. [`hls`] packages frames as segments and playlists. [`transcode`] plans conversions and renditions, and
//! [`select`] chooses among them for a viewer. Arguments named `now` are the time since any fixed instant.

#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod buffer;
mod cataloger;
pub mod codec;
pub mod cue;
mod encoder_ladder;
pub mod format;
mod frame;
mod gaps;
pub mod health;
mod history;
pub mod hls;
mod inspect;
pub mod loss;
mod opus;
mod pacer;
pub mod pulled;
mod receiver;
pub mod rtp;
pub mod select;
mod selection;
mod silent_track;
pub mod slate;
pub mod source;
mod splice;
mod stamp;
mod still;
mod throttle;
mod time;
mod timeline;
mod track;
pub mod transcode;

pub use buffer::{Budget, Buffer, Cursor, Share};
pub use cataloger::Cataloger;
pub use encoder_ladder::{EncoderLadder, nearest_rendition};
pub use frame::{Demuxed, Frame, FrameMaker, Payload, Sample};
pub use gaps::GapFiller;
pub use history::{History, replay_from};
pub use inspect::{Conversion, Conversions, Fault, Inspector};
pub use opus::OpusPassthrough;
pub use pacer::{Pacer, SkewDetector};
pub use receiver::{Dropped, Receiver};
pub use selection::{AudioChoice, H264View, Selection, Selector};
pub use silent_track::SilentTrack;
pub use stamp::{PublisherTag, Stamp};
pub use still::StillFiller;
pub use throttle::Throttle;
pub use time::MediaTime;
pub use timeline::{Timeline, Transport};
pub use track::{Catalog, Language, PerTrack, Track, TrackId, TrackKind};
