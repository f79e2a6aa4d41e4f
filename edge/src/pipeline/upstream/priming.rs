//! Works around a fault of SRS 6, and of SRS 7 before 7.0.151.
//!
//! Every 3 s these versions delete each stream that has no active client, even one that a client is still opening. That client then
//! stays connected to a stream that nobody else can find. So a player goes first. Either it survives, and protects the stream until 3 s
//! after it has left, or the deletion has just run and will not run again for 3 s.

use crate::cluster::{
    nodes::{NodeTable, Nodes},
    srs::SrsClient,
};
use futures_util::future::join_all;
use proto::{NodeId, ServiceId, srs::api::Version};
use std::{collections::HashMap, time::Duration};
use tokio::time::timeout;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

const fn needs_priming(version: &Version) -> bool {
    version.major == 6 || (version.major == 7 && version.revision < 151)
}

/// Asks each new instance of a node for its version. Never returns.
pub(crate) async fn learn_versions(nodes: Nodes, srs: SrsClient) {
    let mut changed = nodes.changed.subscribe();
    let mut known = HashMap::<NodeId, Option<ServiceId>>::new();
    loop {
        let in_use = nodes.look(NodeTable::in_use);
        known.retain(|id, service| in_use.iter().any(|node| node.id == *id && node.service == *service));
        let unknown: Vec<_> = in_use.into_iter().filter(|node| !known.contains_key(&node.id)).collect();
        let responses = join_all(unknown.iter().map(|node| srs.versions(&node.api, REQUEST_TIMEOUT))).await;
        for (node, response) in unknown.into_iter().zip(responses) {
            match response {
                Ok(versions) => {
                    nodes.set_needs_priming(&node.id, needs_priming(&versions.data));
                    known.insert(node.id, node.service);
                }
                Err(error) => tracing::debug!(node = %node.id, %error, "cannot get a media node's version"),
            }
        }
        drop(timeout(RETRY_INTERVAL, changed.changed()).await);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_versions_that_delete_new_streams_are_primed() {
        let versions = [(5, 213), (6, 157), (6, 191), (7, 150), (7, 151), (8, 29)];
        let primed =
            versions.map(|(major, revision)| needs_priming(&Version { major, revision, ..Version::default() }));
        assert_eq!(primed, [false, true, true, true, false, false]);
    }
}
