//! RTMP through the edge: publishers and players of every form, refusals in words, the relay, and what hostile clients get.

use super::helpers::{
    World,
    rtmp::{Caller, KEY_FRAME},
    srs::FakeSrs,
    until,
};
use media::source::Liveness;
use proto::{
    StreamId,
    event::Event,
    session::{EndReason, Role},
    wire::{
        proxy::SIGNATURE,
        rtmp::{
            amf0::Value,
            handshake::{ANSWER_LEN, VERSION},
            message::{Command, kind},
            session::ClientProgress,
        },
    },
};
use std::time::{Duration, Instant};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

const TC_URL: &str = "rtmp://edge.example/live";

#[actix_web::test]
async fn a_publisher_s_media_reaches_the_node_as_it_was_sent() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    let mut caller = world.publish_rtmp().await;
    caller.chunk_size(4096).await;
    for frame in 0..50_u32 {
        let video =
            [vec![if frame == 0 { 0x17 } else { 0x27 }, 1, 0, 0, 0, 9], vec![u8::try_from(frame).unwrap(); 8994]]
                .concat();
        caller.send(6, frame * 40, kind::VIDEO, &video).await.unwrap();
        caller.send(4, frame * 40 + 5, kind::AUDIO, &[0x2F; 200]).await.unwrap();
        if frame == 25 {
            caller.chunk_size(60_000).await;
        }
    }
    until("all of it is there", || async { nodes[0].media().len() == 100 }).await;
    for (at, message) in nodes[0].media().iter().enumerate() {
        let frame = u32::try_from(at / 2).unwrap();
        let (stamp, len) = if at % 2 == 0 { (frame * 40, 9000) } else { (frame * 40 + 5, 200) };
        assert_eq!((message.header.timestamp, message.payload.len()), (stamp, len));
        assert!(at % 2 == 1 || message.payload[6..].iter().all(|byte| u32::from(*byte) == frame));
    }
    let names = nodes[0].names();
    assert_eq!(names.len(), 3, "releaseStream, FCPublish and publish");
    assert!(names.iter().all(|name| *name == names[0]));
    assert!(names.iter().all(|name| name.starts_with("cam?kst=") && !name.contains("token")));
}

#[actix_web::test]
async fn a_player_visits_srs_6_before_the_publisher() {
    let (mut world, nodes) = World::with_rtmp(1, &[]).await;
    world.nodes[0].set_major(6);
    let edge = world.add_edge().await;
    let node = || world.broker(edge).cluster.nodes.get(&world.nodes[0].node);
    until("the version is known", || async { node().is_some_and(|node| node.up && node.needs_priming) }).await;
    let _caller = world.publish_rtmp_at(edge).await;
    let names = nodes[0].names();
    assert_ne!(names[0], names[1], "the player has its own ticket");
    assert!(names[1..4].iter().all(|name| *name == names[1]), "releaseStream, FCPublish and publish");
    until("the player has left", || async { nodes[0].closed() == 1 }).await;
}

#[actix_web::test]
async fn the_end_of_a_publisher_frees_its_stream() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    let caller = world.publish_rtmp().await;
    let cam = StreamId::parse("cam").unwrap();
    assert!(world.truth.claimed(&cam));
    drop(caller);
    until("the node is told", || async { nodes[0].closed() == 1 && nodes[0].unpublished() > 0 }).await;
    until("the claim is gone", || async { !world.truth.claimed(&cam) }).await;
    world.publish_rtmp().await;
}

#[actix_web::test]
async fn players_share_what_the_node_sends_once() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    world.truth.live_on(world.node(), "cam", 1);
    let mut players = Vec::new();
    for _ in 0..3 {
        let mut player = Caller::connect(world.rtmp(), Role::Play, TC_URL, "cam").await.accepted();
        for _ in 0..20 {
            let message = player.next().await.unwrap();
            assert_eq!((message.header.kind, message.payload.as_slice()), (kind::VIDEO, KEY_FRAME.as_slice()));
        }
        players.push(player);
    }
    assert_eq!(nodes[0].players(), 1);
    let metrics = world.http.get(world.url("/metrics")).send().await.unwrap().text().await.unwrap();
    assert!(metrics.contains("keystone_edge_rtmp_streams{role=\"play\"} 3"), "{metrics}");
    assert!(metrics.contains("keystone_edge_rtmp_connections{transport=\"tcp\"} 3"));
}

#[actix_web::test]
async fn refusals_have_a_readable_reason() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let publish = |name: &str| {
        let at = world.rtmp();
        let name = name.to_owned();
        async move { Caller::connect(at, Role::Publish, TC_URL, &name).await }
    };
    let caller = publish("cam").await;
    assert_eq!(caller.refusal().0, "NetStream.Publish.Denied");
    assert!(caller.refusal().1.contains("put ?token="), "{:?}", caller.refusal());
    let caller = publish("cam?token=sk_cam_x").await;
    assert_eq!(caller.refusal(), ("NetStream.Publish.Denied", "the token or stream key is not valid (token-invalid)"));
    let caller = Caller::connect(world.rtmp(), Role::Play, TC_URL, "cam").await;
    assert_eq!(caller.refusal().0, "NetStream.Play.StreamNotFound");
    let caller = Caller::connect(world.rtmp(), Role::Publish, "rtmp://h/other", "cam").await;
    assert_eq!(caller.refusal().0, "NetConnection.Connect.Rejected");
    let _publisher = world.publish_rtmp().await;
    let caller = publish(&format!("cam?token={}", world.stream_key("cam"))).await;
    assert_eq!(caller.refusal().0, "NetStream.Publish.BadName", "somebody publishes");
}

#[actix_web::test]
async fn every_place_for_a_credential_is_looked_at() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let key = world.stream_key("cam");
    for (tc_url, name) in [
        (TC_URL.to_owned(), format!("cam?token={key}")),
        (TC_URL.to_owned(), format!("cam?key={key}")),
        (format!("{TC_URL}?token={key}"), "cam".to_owned()),
        (TC_URL.to_owned(), key.clone()),
        (format!("{TC_URL}/cam?token={key}"), String::new()),
    ] {
        let caller = Caller::connect(world.rtmp(), Role::Publish, &tc_url, &name).await.accepted();
        drop(caller);
        let cam = StreamId::parse("cam").unwrap();
        until("the stream is free again", || async { !world.truth.claimed(&cam) }).await;
    }
}

#[actix_web::test]
async fn a_connection_may_publish_again_after_it_has_stopped() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    let mut caller = world.publish_rtmp().await;
    caller.send(6, 0, kind::VIDEO, &KEY_FRAME).await.unwrap();
    until("the first is there", || async { nodes[0].media().len() == 1 }).await;
    caller.command(&Command::new("FCUnpublish", 7.0, vec![Value::Null, Value::Text("cam".into())])).await;
    caller.command(&Command::new("deleteStream", 8.0, vec![Value::Null, Value::Number(1.0)])).await;
    let cam = StreamId::parse("cam").unwrap();
    until("the claim is gone", || async { !world.truth.claimed(&cam) }).await;
    let name = format!("cam?token={}", world.token("cam", Role::Publish));
    let call = |name: &str, number, text: &str| Command::new(name, number, vec![Value::Null, Value::Text(text.into())]);
    caller.command(&call("releaseStream", 9.0, &name)).await;
    caller.command(&call("publish", 10.0, &name)).await;
    let mut codes = Vec::new();
    while codes.last().map(String::as_str) != Some("NetStream.Publish.Start") || codes.len() < 4 {
        let message = caller.next().await.expect("the connection lives on");
        let command = Command::read(message.header.kind, &message.payload).unwrap();
        if command.name.starts_with("on") {
            codes.push(command.status_info().1.to_owned());
        }
    }
    assert_eq!(codes[..2], ["NetStream.Unpublish.Success"; 2]);
    caller.send(6, 40, kind::VIDEO, &KEY_FRAME).await.unwrap();
    until("the second is there", || async { nodes[0].media().len() == 2 }).await;
    assert_eq!(nodes[0].closed(), 1);
}

#[actix_web::test]
async fn a_kick_cuts_both_within_a_second_and_says_so() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    publisher.send(6, 0, kind::VIDEO, &KEY_FRAME).await.unwrap();
    let mut player = Caller::connect(world.rtmp(), Role::Play, TC_URL, "cam").await.accepted();
    let began = Instant::now();
    for id in world.lease_ids(0) {
        let stream = StreamId::parse("cam").unwrap();
        let reason = EndReason::Kicked;
        world.truth.tell(&Event::SessionClosed { id, stream, owner: None, reason });
    }
    let of_publisher = publisher.last_words().await;
    let of_player = player.last_words().await;
    assert!(began.elapsed() < Duration::from_secs(1), "{:?}", began.elapsed());
    let (level, code, words) = of_publisher.last().unwrap();
    assert_eq!((level.as_str(), code.as_str()), ("error", "NetStream.Unpublish.Success"));
    assert!(words.contains("kicked"));
    assert_eq!(of_player.last().unwrap().1, "NetStream.Play.Stop");
    assert_eq!(nodes[0].unpublished(), 0, "an unpublish that coincides with the kick crashes SRS");
    until("the node has no publisher", || async { nodes[0].closed() == 1 }).await;
}

#[actix_web::test]
async fn a_player_that_pauses_is_sent_nothing() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    world.truth.live_on(world.node(), "cam", 1);
    let mut player = Caller::connect(world.rtmp(), Role::Play, TC_URL, "cam").await.accepted();
    let pause = |pauses| Command::new("pause", 9.0, vec![Value::Null, Value::Boolean(pauses)]);
    player.command(&pause(true)).await;
    while tokio::time::timeout(Duration::from_millis(300), player.next()).await.is_ok() {}
    player.command(&pause(false)).await;
    player.next().await.expect("it goes on");
}

#[actix_web::test]
async fn a_publisher_stays_while_its_node_dies() {
    stays_while_its_node_dies(false).await;
}

#[actix_web::test]
async fn a_publisher_stays_while_its_node_dies_slowly() {
    stays_while_its_node_dies(true).await;
}

async fn stays_while_its_node_dies(slowly: bool) {
    let (world, nodes) = World::with_rtmp(2, &[]).await;
    let mut caller = world.publish_rtmp().await;
    let home = usize::from(nodes[0].names().is_empty());
    for frame in 0..70_u32 {
        if frame == 50 {
            until("the first half is there", || async { nodes[home].media().len() == 50 }).await;
            if slowly {
                world.nodes[home].hang_up().await;
            } else {
                world.nodes[home].kill().await;
            }
            nodes[home].kill();
        }
        let payload = [&[if frame % 10 == 0 { 0x17 } else { 0x27 }, 1][..], &frame.to_be_bytes()].concat();
        caller.send(6, frame * 40, kind::VIDEO, &payload).await.unwrap();
    }
    let sent = || nodes[1 - home].media().iter().map(|message| message.header.timestamp).collect::<Vec<_>>();
    until("the rest is at the other", || async { sent().last() == Some(&(69 * 40)) }).await;
    let first = sent()[0] / 40;
    assert!(first % 10 == 0 && first <= 20, "from a keyframe on that the first had for a second: {first}");
    assert_eq!(sent(), (first..70).map(|frame| frame * 40).collect::<Vec<_>>());
}

#[actix_web::test]
async fn failover_does_not_wait_for_a_probe_once_the_cluster_has_given_up_the_node() {
    let (world, nodes) = World::with_rtmp_members(2).await;
    let _publisher = world.publish_rtmp().await;
    let home = usize::from(nodes[0].names().is_empty());
    // Without a response from any node, a probe lasts until its timeout.
    world.nodes.iter().for_each(FakeSrs::freeze_api);
    let probes = world.nodes[home].asked();
    let failed_at = Instant::now();
    nodes[home].kill();
    until("the node is probed", || async { world.nodes[home].asked() > probes }).await;
    let mut members = world.rtmp_members(&nodes);
    members.remove(home);
    world.truth.members(&members);
    until("the other node has the stream", || async { !nodes[1 - home].names().is_empty() }).await;
    assert!(failed_at.elapsed() < Liveness::PROBE_TIMEOUT, "{:?}", failed_at.elapsed());
}

#[actix_web::test]
async fn connection_to_a_drained_node_is_left_open_for_the_kick() {
    let (world, nodes) = World::with_rtmp_members(2).await;
    let _publisher = world.publish_rtmp().await;
    let home = usize::from(nodes[0].names().is_empty());
    let mut members = world.rtmp_members(&nodes);
    members[home].draining = true;
    members[home].evicts = true;
    world.truth.members(&members);
    until("the other node has the stream", || async { !nodes[1 - home].names().is_empty() }).await;
    // A dropped connection sends no unpublish. One that waits for a kick does, when none comes.
    until("the previous connection is unpublished", || async { nodes[home].unpublished() > 0 }).await;
    assert_eq!(nodes[1 - home].unpublished(), 0);
}

#[actix_web::test]
async fn a_proxy_that_is_trusted_says_who_the_client_is() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let bound = world.token_with("cam", Role::Publish, |claims| claims.ip = Some("203.0.113.5".parse().unwrap()));
    let name = format!("cam?token={bound}");
    let direct = Caller::connect(world.rtmp(), Role::Publish, TC_URL, &name).await;
    assert!(direct.refusal().1.contains("another address"));
    let mut stream = TcpStream::connect(world.rtmp()).await.unwrap();
    let header = [SIGNATURE.as_slice(), &[0x21, 0x11, 0, 12, 203, 0, 113, 5, 10, 0, 0, 1, 0x30, 0x39, 7, 143]].concat();
    let (first, second) = header.split_at(5);
    stream.write_all(first).await.unwrap();
    stream.write_all(second).await.unwrap();
    Caller::over(stream, Role::Publish, TC_URL, &name).await.accepted();
}

#[actix_web::test]
async fn rtmps_is_the_same_behind_tls() {
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls");
    let cert = format!("{fixtures}/server.pem");
    let key = format!("{fixtures}/server.key");
    let settings =
        [("RTMP_TLS_CERT", cert.as_str()), ("RTMP_TLS_KEY", key.as_str()), ("EDGE_RTMPS_LISTEN", "127.0.0.1:0")];
    let (world, nodes) = World::with_rtmp(1, &settings).await;
    let config = kit::tls::client_config(Some(format!("{fixtures}/ca.pem").as_ref())).unwrap();
    let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(config));
    let stream = TcpStream::connect(world.rtmps()).await.unwrap();
    let stream = connector.connect("edge.example".try_into().unwrap(), stream).await.unwrap();
    let name = format!("cam?token={}", world.token("cam", Role::Publish));
    let mut caller = Caller::over(stream, Role::Publish, TC_URL, &name).await;
    assert!(matches!(caller.progress, ClientProgress::Accepted(_)), "{:?}", caller.progress);
    caller.send(6, 0, kind::VIDEO, &[&KEY_FRAME[..], &[0x17; 100_000]].concat()).await.unwrap();
    caller.stream.flush().await.unwrap();
    until("media is there", || async { nodes[0].media().len() == 1 }).await;
    let mut plain = TcpStream::connect(world.rtmps()).await.unwrap();
    plain.write_all(&[VERSION; 2000]).await.unwrap();
    let mut answer = Vec::new();
    drop(plain.read_to_end(&mut answer).await);
    assert!(answer.len() < 100, "no RTMP without TLS there");
}

/// What a client that sends these bytes after a handshake is told, and how long it took.
async fn refusal_text(world: &World, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(world.rtmp()).await.unwrap();
    stream.write_all(&[VERSION; 1 + 2 * 1536]).await.unwrap();
    let mut answer = vec![0; ANSWER_LEN];
    stream.read_exact(&mut answer).await.unwrap();
    // It may be refused before it has said all.
    stream.write_all(bytes).await.ok();
    let mut words = Vec::new();
    tokio::time::timeout(Duration::from_secs(3), stream.read_to_end(&mut words)).await.expect("it is closed").ok();
    String::from_utf8_lossy(&words).into_owned()
}

#[actix_web::test]
async fn hostile_messages_are_refused_with_a_reason() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let chunk_size = [2, 0, 0, 0, 0, 0, 4, kind::CHUNK_SIZE, 0, 0, 0, 0, 0x80, 0, 0, 0];
    assert!(refusal_text(&world, &chunk_size).await.contains("a chunk size of 2147483648"));
    let long = [3, 0, 0, 0, 0xFF, 0xFF, 0xFF, kind::COMMAND, 0, 0, 0, 0];
    assert!(refusal_text(&world, &long).await.contains("a message of 16777215 bytes"));
    // Nested objects, as many as a command may hold.
    let mut nested = vec![2, 0, 7];
    nested.extend_from_slice(b"connect");
    nested.extend_from_slice(&[0, 0x3F, 0xF0, 0, 0, 0, 0, 0, 0]);
    nested.extend([3, 0, 1, b'a'].repeat(4000));
    let mut bytes = vec![2, 0, 0, 0, 0, 0, 4, kind::CHUNK_SIZE, 0, 0, 0, 0, 0, 0, 0xEA, 0x60];
    let len = u32::try_from(nested.len()).unwrap().to_be_bytes();
    bytes.extend_from_slice(&[3, 0, 0, 0, len[1], len[2], len[3], kind::COMMAND, 0, 0, 0, 0]);
    bytes.extend_from_slice(&nested);
    assert!(refusal_text(&world, &bytes).await.contains("nested deeper"));
    let metrics = world.http.get(world.url("/metrics")).send().await.unwrap().text().await.unwrap();
    assert!(metrics.contains("keystone_edge_rtmp_refused_total{reason=\"protocol\"} 3"), "{metrics}");
}

#[actix_web::test]
async fn another_protocol_and_a_slow_hand_are_let_go() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let mut stream = TcpStream::connect(world.rtmp()).await.unwrap();
    stream.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.ok();
    assert!(answer.is_empty());
    // One byte at a time: five seconds for the whole handshake, however many come.
    let mut slow = TcpStream::connect(world.rtmp()).await.unwrap();
    let began = Instant::now();
    let mut sink = [0; 16];
    loop {
        let wrote = slow.write_all(&[VERSION]).await;
        let read = tokio::time::timeout(Duration::from_millis(200), slow.read(&mut sink)).await;
        if wrote.is_err() || matches!(read, Ok(Ok(0) | Err(_))) {
            break;
        }
    }
    let took = began.elapsed();
    assert!((Duration::from_secs(4)..Duration::from_secs(8)).contains(&took), "{took:?}");
}

#[actix_web::test]
async fn half_open_connections_of_one_address_leave_room_for_others() {
    // Loopback is a proxy's address by default.
    let (world, _nodes) = World::with_rtmp(1, &[("TRUSTED_PROXIES", "192.0.2.1")]).await;
    let mut open = Vec::new();
    for _ in 0..200 {
        open.push(TcpStream::connect(world.rtmp()).await.unwrap());
    }
    until("the rest is refused", || async {
        let metrics = world.http.get(world.url("/metrics")).send().await.unwrap().text().await.unwrap();
        metrics.contains("keystone_edge_rtmp_refused_total{reason=\"address\"} 150")
    })
    .await;
    drop(open);
    until("the address has its room again", || async {
        let name = format!("cam?token={}", world.token("cam", Role::Publish));
        matches!(
            Caller::connect(world.rtmp(), Role::Publish, TC_URL, &name).await.progress,
            ClientProgress::Accepted(_)
        )
    })
    .await;
}

#[actix_web::test]
async fn an_edge_that_ends_tells_its_clients() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    world.stop(0);
    let words = publisher.last_words().await;
    assert!(words.last().unwrap().2.contains("is draining"), "{words:?}");
}
