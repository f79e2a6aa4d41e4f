//! Each stream has one actor. It owns the stream at this edge: its [`StreamState`], its sessions, and its [`Child`]ren.
//!
//! | Child | Job | Runs for |
//! |---|---|---|
//! | `buffer::StreamBuffer` | buffers the stream's frames | its publishers and all readers |
//! | `upstream::node::RtmpPull` | fills that buffer while no publisher here does | viewers, restreams and other children |
//! | `playback::CopyPull` | buffers the H.264 copy and its audio | the same viewers and restreams, if the video has another codec |
//! | `webrtc::WhepFeed` | fills the data threads' feed | WHEP viewers |
//! | `srt::OwnFeeds`, `srt::FeedCopy` | buffer the original transport stream | SRT publishers and viewers |
//! | `hls::Channel` | packages HLS, or follows the edge that does | the publisher, HLS viewers and recordings |
//! | `renditions::Renditions` | runs the ladder and the H.264 copy | the publisher and the packager |
//! | `transcode::Policy` | holds the ladder, quota and other settings from control-api | publishers, HLS and jobs |
//!
//! An actor starts with the first admitted request and stops when the stream has been unused for a while. Frames never cross its mailbox.
//!
//! If a task of the stream panics, the stream's clients at this edge are disconnected. The actor and children then restart, because recordings,
//! restreams and other edges keep their handles.

mod actor;
mod child;
mod core;
mod directory;
mod handle;
mod lookup;

pub(crate) use self::core::{Origin, Phase, StandIn, StreamState, Update};
pub(crate) use child::{Child, Demand, Held, LINGER};
pub(crate) use directory::Streams;
pub(crate) use handle::Stream;
pub(crate) use lookup::Lookup;

#[cfg(test)]
mod tests;
