//! A client's connection ends when its session does.

use super::{client::Client, connections, dropped, published, rtp};
use crate::helpers::{Opened, World, until};
use proto::{
    SessionId, StreamId,
    event::Event,
    ice,
    node::{Member, NodeState},
    session::EndReason,
};
use reqwest::Method;

/// A client that was answered, and its session.
async fn connected(opened: &Opened) -> (Client, SessionId) {
    let client = Client::of(opened).await;
    client.check(1, true).await;
    client.answered(1).await;
    let session = ice::read_ufrag(&client.ufrag).unwrap();
    (client, session)
}

/// Awaits that nobody is connected, and that whoever was is not answered any more.
async fn cut(world: &World, client: &Client) {
    until("the connection is over", || async { connections(world).await == 0 }).await;
    let over = dropped(world, "over").await;
    client.check(9, true).await;
    until("and it does not come back", || async { dropped(world, "over").await > over }).await;
}

#[actix_web::test]
async fn a_kick_cuts_it() {
    let (world, opened) = published().await;
    let (client, id) = connected(&opened).await;
    let stream = StreamId::parse("cam").unwrap();
    world.truth.tell(&Event::SessionClosed { id, stream, owner: None, reason: EndReason::Kicked });
    cut(&world, &client).await;
}

#[actix_web::test]
async fn w15_delete_cuts_the_connection_at_once() {
    let (world, opened) = published().await;
    let (client, _) = connected(&opened).await;
    assert_eq!(world.request(Method::DELETE, &opened.url).send().await.unwrap().status(), 200);
    cut(&world, &client).await;
}

#[actix_web::test]
async fn a_lost_node_ends_nobody() {
    let world = World::of_members(2, &[]).await;
    let ready =
        || async { world.http.get(world.url("/readyz")).send().await.is_ok_and(|answer| answer.status() == 200) };
    until("the edge is ready", ready).await;
    let (publisher, _) = connected(&world.publish().await).await;
    let (viewer, _) = connected(&world.play().await).await;
    let home = world.nodes.iter().position(|node| node.has_publisher()).unwrap();
    world.nodes[home].kill().await;
    world.truth.members(&world.members_but(home, |member| Member { state: NodeState::Down, ..member }));
    until("the other node has the publisher", || async { world.nodes[1 - home].has_publisher() }).await;
    assert_eq!(connections(&world).await, 2);
    for client in [publisher, viewer] {
        client.check(2, true).await;
        client.answered(2).await;
    }
}

#[actix_web::test]
async fn every_thread_forgets_the_addresses_of_an_ended_session() {
    let (world, opened) = published().await;
    // The kernel spreads them over the threads, and only one thread owns the session.
    let mut clients = Vec::new();
    for _ in 0..24 {
        clients.push(connected(&opened).await.0);
    }
    assert_eq!(world.request(Method::DELETE, &opened.url).send().await.unwrap().status(), 200);
    for client in &clients {
        let unknown = dropped(&world, "unknown_source").await;
        until("its address is unknown", || async {
            client.send(&rtp(1, 100)).await;
            dropped(&world, "unknown_source").await > unknown
        })
        .await;
    }
}
