//! A short `make chaos`: kills a built-in media node and an edge under a small audience. Only `make chaos` checks recovery times, which
//! need an idle machine.

use crate::support::Scratch;
use std::time::Duration;
use supervisor::config::Media;
use trials::{
    chaos::{Kind, Outcome, run},
    cli::Chaos,
    trial::Place,
};

#[tokio::test]
async fn sessions_that_can_live_outlive_a_node_and_an_edge_and_the_others_come_back() {
    let dir = Scratch::new("chaos");
    let args = Chaos {
        control: 2,
        edge: 2,
        nodes: 3,
        publishers: 6,
        viewers: 12,
        full_load: false,
        media: Some(Media::Builtin),
        only: vec![Kind::Node, Kind::Edge],
        runs: 1,
        redis_outage: Duration::ZERO,
        upgrade_from: None,
        write: None,
        data: None,
    };
    let place = Place::new(&dir, &[]).unwrap();
    let Outcome { rows, connected, .. } = Box::pin(run(&args, &place)).await.unwrap();
    assert_eq!(connected, 18, "everybody has media before anything is broken");
    let [node, edge] = rows.as_slice() else { panic!("{rows:?}") };
    assert_eq!((node.losses.watched, node.losses.lost), (18, 0), "nobody notices that a node is gone: {node:?}");
    assert!(
        edge.losses.unexpected.is_empty(),
        "who was on the edge, who watches somebody on it, and nobody else: {edge:?}"
    );
    for row in &rows {
        assert!(row.failed.is_none() && row.detect.is_some(), "done, and known: {row:?}");
        assert!(row.losses.unrecovered.is_empty(), "who lost a session has media again: {row:?}");
        assert!(row.converged.is_ok(), "the tables of both control-apis and of the nodes are equal again: {row:?}");
        let brief = row.duplicates.seen().values().all(Duration::is_zero);
        assert!(brief, "no stream had two publishers at two looks in a row: {row:?}");
    }
}
