//! SRS's hooks, heartbeats and HTTP API responses. They are parsed leniently and validated strictly.

pub mod api;
pub mod heartbeat;
pub mod hook;
pub mod param;

/// Where SRS 8 registers itself: the body of a heartbeat, with its secret as Bearer.
pub const REGISTER_PATH: &str = "/api/v1/srs/register";
/// The client address that an edge gives a node for a pull shared by all its viewers. A pull is not a session.
pub const PULL_ADDRESS: &str = "keystone-pull";
/// Where SRS reports its id, instance and version.
pub const VERSIONS_PATH: &str = "/api/v1/versions";

/// An edge marks its pull by the address (WebRTC) or the page URL (RTMP). Other clients can forge both.
fn has_pull_mark(ip: &str, page_url: &str) -> bool {
    ip == PULL_ADDRESS || page_url == PULL_ADDRESS
}
