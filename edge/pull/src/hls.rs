//! The decisions of an HLS client (RFC 8216).

mod cursor;
mod playlist;
mod timeline;

pub use cursor::Cursor;
pub use playlist::{Key, MediaPlaylist, Playlist, Rendition, Resource, Segment, Variant};
pub use timeline::Timeline;
