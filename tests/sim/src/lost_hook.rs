//! A fixed schedule in a seed's cluster. A node loses the hook of a WHIP publisher, and keeps its session. The publisher returns later.

use crate::{edge::publisher::accept, exec::Sim, world::KEYRING};
use proto::{
    EdgeId, StreamId,
    internal::{Credential, ReserveRequest},
    session::Protocol,
    stream_key::StreamKey,
};

/// The edge has given up by then, and the session is too old to count as that of a dropped request by its age.
const RETURNS_AFTER_MS: u64 = 8_000;
const RETRY_INTERVAL_MS: u64 = 2_000;

pub(crate) async fn play(sim: &Sim, ready_ms: u64) {
    let stream = StreamId::parse("lost").expect("it is a valid id");
    let key = StreamKey::make(&stream, [1; 16], KEYRING.current.encode().as_bytes());
    sim.w().streams.push(stream.clone());
    sim.w().keys.insert(key.hash(), stream.clone());
    sim.run(ready_ms).await;
    sim.w().loses_next_hook = true;
    // The second attempt finds the stream's name taken. The third must succeed.
    for pause_ms in [RETURNS_AFTER_MS, RETRY_INTERVAL_MS, RETRY_INTERVAL_MS] {
        publish(sim, &key);
        sim.run(sim.now() + pause_ms).await;
    }
    let mut w = sim.w();
    let publishers = w.nodes.iter().filter_map(|node| node.clients.get(node.names.get(&stream)?));
    let accepted: Vec<_> = publishers.map(|client| client.accepted).collect();
    if w.loses_next_hook {
        w.fail("no hook was lost".to_owned());
    } else if accepted != [true] {
        w.fail(format!("a lost hook has left publishers, accepted or not: {accepted:?}"));
    }
}

fn publish(sim: &Sim, key: &StreamKey) {
    let request = ReserveRequest {
        region: None,
        stream: key.stream().clone(),
        session: sim.w().session_id(),
        edge: EdgeId::parse("e0").expect("it is a valid id"),
        nodes: Vec::new(),
        protocol: Protocol::Webrtc,
        credential: Credential::StreamKey { hash: key.hash() },
        client: None,
        takeover: false,
        backup: false,
        replaces: None,
    };
    accept(sim, 0, request);
}
