//! Sockets and connections that several protocols share.

pub(crate) mod accept;
pub(crate) mod batched;
pub(crate) mod chunk_stream;
pub(crate) mod congestion;
pub(crate) mod descriptor;
pub(crate) mod libsrt;
pub(crate) mod outbound;
pub(crate) mod rtmp_client;
pub(crate) mod socket;
