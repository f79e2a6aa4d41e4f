//! How the node identifies itself in hooks, heartbeats and its API.

/// Reported in place of an SRS version.
pub(crate) const VERSION: &str = "built-in";

/// The node's identity.
#[derive(Debug, Clone)]
pub(crate) struct Identity {
    pub(crate) server_id: String,
    pub(crate) service_id: String,
    pub(crate) pid: u32,
}

impl Identity {
    pub(crate) fn new(server_id: String) -> Self {
        Self { server_id, service_id: kit::random::letters(8), pid: std::process::id() }
    }

    /// `Server` and `User-Agent`.
    pub(crate) fn software(&self) -> String {
        format!("keystone-devnode/{}", env!("CARGO_PKG_VERSION"))
    }
}
