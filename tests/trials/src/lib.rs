//! `keystone-trials`: whole clusters broken, attacked, and played to by every client. Never in a production image: one of them is a flood generator.

pub mod chaos;
pub mod cli;
pub mod drill;
pub mod expected;
pub mod history;
pub mod hls;
pub mod hostile;
pub mod hosts;
pub mod link;
pub mod list;
pub mod matrix;
pub mod scenarios;
pub mod trial;

pub use clients::webrtc as media;
