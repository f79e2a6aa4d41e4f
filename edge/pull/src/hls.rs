//! Makes the decisions of an HLS client (RFC 8216): what a playlist says, which segments are new, and when they play.

mod cursor;
mod playlist;
mod timeline;

pub use cursor::Cursor;
pub use playlist::{Key, MediaPlaylist, Playlist, Rendition, Resource, Segment, Variant};
pub use timeline::Timeline;
