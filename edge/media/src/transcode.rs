//! What to transcode and how (docs/transcoding.md). The edge runs the processes.
//!
//! | Module | Job |
//! |---|---|
//! | [`job`] | the work of one ffmpeg, its cost and its arguments |
//! | [`input`] | frames to ffmpeg's input, and its timestamps back |
//! | [`progress`] | whether ffmpeg keeps up |
//! | [`feed`] | renditions between edges |

mod feed;
mod input;
mod job;
mod progress;

pub use crate::encoded::Encoded;
pub use feed::{Message, VideoFrame};
pub use input::Input;
pub use job::{Container, FRAME_RATE_DEFAULT, Job, Output, VideoProfile, ladder};
pub use progress::Progress;
