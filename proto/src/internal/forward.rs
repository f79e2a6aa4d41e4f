//! A request from one edge to another that control-api forwards, because the two cannot reach each other.

use crate::ids::EdgeId;
use serde::{Deserialize, Serialize};

pub const FORWARD_PATH: &str = "/internal/v1/edges:forward";

/// The response is that of the other edge to a GET request.
#[derive(Clone, Serialize, Deserialize)]
pub struct ForwardRequest {
    pub edge: EdgeId,
    pub path: String,
    pub query: Option<String>,
    /// The sender's bearer token for this path, which the other edge verifies.
    pub ticket: String,
}

crate::debug_fields!(ForwardRequest { edge, path });
