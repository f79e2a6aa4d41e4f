//! Media clients that share no code with the edge, for `keystone drill`, the demo and tests.

pub mod playlist;
pub mod webrtc;
