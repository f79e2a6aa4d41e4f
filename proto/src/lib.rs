//! Types that Keystone's processes exchange, and pure parsers for external protocols.
//!
//! No sockets, clocks, randomness or environment: bytes and times come in as values. Both services and the operator's
//! commands use these types, so a field exists once.

#![cfg_attr(not(test), warn(clippy::indexing_slicing, clippy::arithmetic_side_effects))]

pub mod access;
pub mod api;
mod debug;
pub mod event;
pub mod fleet;
pub mod handle;
pub mod ice;
pub mod ids;
pub mod internal;
pub mod journal;
pub mod keys;
mod labels;
mod language;
pub mod limits;
pub mod node;
pub mod secret;
pub mod session;
pub mod srs;
pub mod stream;
pub mod stream_key;
pub mod ticket;
pub mod token;
pub mod traffic;
pub mod turn;
pub mod version;
pub mod viewer;
pub mod wire;

pub use ids::{
    BroadcastId, ClientId, ControlId, EdgeId, NodeId, RecordingId, ServiceId, SessionId, StreamId, TokenId, UserId,
};
pub use language::{CaptionLanguage, Language};
