//! What a viewer or restream reads of a stream.

use crate::{
    broker::Grant,
    buffer::Reader,
    sessions::Lease,
    stream::{Demand, Origin, Stream},
    upstream::{Upstream, node::source},
};
use std::sync::Arc;

/// A reader that keeps its source running.
#[derive(Debug)]
pub(crate) struct Watched {
    pub(crate) media: Reader,
    _demand: Demand,
}

impl Watched {
    pub(crate) fn new(upstream: &Arc<Upstream>, stream: &Stream, origin: Origin) -> Self {
        let (buffer, demand) = source(upstream, stream, origin);
        Self { media: Reader::new(buffer, &upstream.cluster.metrics), _demand: demand }
    }
}

/// Opens the session of an RTMP or HTTP-FLV viewer.
pub(crate) fn open_viewer(grant: Grant) -> (Lease, Watched) {
    let mut watched = Watched::new(&grant.broker.upstream, &grant.stream, Origin::Node);
    watched.media.set_not_before(grant.bounds.not_before_ms);
    (grant.open_viewer(), watched)
}
