//! Serves WHIP and WHEP (docs/webrtc.md). Clients have their connections with this edge, and media nodes have the edge as their only WebRTC client.
//!
//! | Module | Job |
//! |---|---|
//! | `signaling` | offers, answers and session URLs |
//! | `publisher` | a WHIP publisher's VP8 and simulcast layers |
//! | `viewer` | fills the feed that a stream's WHEP viewers share |
//! | `node` | pushes to and pulls from media nodes |
//! | `gateway` | the data threads: ICE, DTLS, SRTP and RTP |

pub mod gateway;
mod node;
mod publisher;
mod signaling;
mod viewer;

pub(crate) use gateway::Gateway;
pub(crate) use signaling::{Opened, Signaling, etag};

use crate::pipeline::upstream::Upstream;
use std::sync::Arc;

/// The services of the tasks that feed the data threads.
#[derive(Debug, Clone)]
pub(crate) struct Webrtc {
    pub(crate) upstream: Arc<Upstream>,
    pub(crate) gateway: Arc<Gateway>,
}
