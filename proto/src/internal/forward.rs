//! A request from one edge to another that control-api forwards, because the two cannot reach each other.

use crate::ids::EdgeId;
use serde::{Deserialize, Serialize};

pub const FORWARD_PATH: &str = "/internal/v1/edges:forward";

/// The response is that of the other edge.
#[derive(Clone, Serialize, Deserialize)]
pub struct ForwardRequest {
    pub edge: EdgeId,
    pub path: String,
    pub query: Option<String>,
    /// The sender's bearer token for this path, which the other edge verifies.
    pub ticket: String,
    /// Makes it a POST request, which only cues use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<Vec<u8>>,
}

crate::debug_fields!(ForwardRequest { edge, path });
