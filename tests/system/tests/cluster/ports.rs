//! Clusters beside each other.
use crate::support::Scratch;
use futures_util::poll;
use std::{
    net::{Ipv4Addr, TcpListener},
    pin::pin,
};
use supervisor::{
    cluster::Cluster,
    config::Media,
    plan::{ClusterError, Options},
    ports::{Ports, Shape, free_shift},
};
use trials::trial::Place;

async fn start(dir: &Scratch) -> Result<Cluster, ClusterError> {
    let place = Place::new(dir, &[]).unwrap();
    let shape = Shape { controls: 1, edges: 1, nodes: 1 };
    place.start(Options { shape, media: Some(Media::Builtin), durable: false, ..place.options() }).await
}

/// One of them also loses a port to another program after it has drawn it.
#[tokio::test]
async fn two_clusters_that_start_at_once_both_come_up() {
    let dirs = [Scratch::new("first"), Scratch::new("second")];
    let shape = Shape { controls: 1, edges: 1, nodes: 1 };
    let drawn = free_shift(20, |ports: Ports| ports.of_all(shape)).unwrap().0;
    let mut first = pin!(start(&dirs[0]));
    assert!(poll!(&mut first).is_pending(), "it has drawn its ports and begins with the first child");
    let _thief = TcpListener::bind((Ipv4Addr::LOCALHOST, drawn.redis())).unwrap();
    let (first, second) = tokio::join!(first, start(&dirs[1]));
    let clusters = [first, second].map(|started| started.unwrap_or_else(|error| panic!("{error}")));
    let shifts = clusters.each_ref().map(|cluster| cluster.plan().ports.shift());
    assert!(shifts[0] != shifts[1] && !shifts.contains(&drawn.shift()), "{shifts:?}, drawn first: {drawn:?}");
    for cluster in clusters {
        assert!(cluster.stop().await.is_empty());
    }
}
