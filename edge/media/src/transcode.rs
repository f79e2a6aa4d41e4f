//! What to transcode and how (docs/transcoding.md). The edge runs the processes.
//!
//! | Module | Job |
//! |---|---|
//! | [`job`] | the work of one ffmpeg, and its arguments |
//! | [`cost`], [`budget`] | the CPU that a job needs, and which jobs yield to it |
//! | [`input`] | frames to ffmpeg's input, and its timestamps back |
//! | [`progress`] | whether ffmpeg keeps up |
//! | [`backlog`] | the frames with which another ffmpeg can continue |

mod backlog;
mod budget;
mod cost;
mod input;
mod job;
mod progress;

pub use backlog::Backlog;
pub use budget::make_room;
pub use cost::{CostMeter, FRAME_RATE_DEFAULT, Preset, RateMeter, Revision, break_even_viewers};
pub use input::Input;
pub(crate) use job::encode;
pub use job::{Container, Job, Output, VideoProfile, ladder};
pub use progress::Progress;
