//! What a client with a session of its own may not send.

use super::{client::Client, dropped, published, rtp};
use crate::helpers::until;
use proto::wire::stun::{Class, IntegrityKey, Writer, kind};
use quinn_udp::{Transmit, UdpSockRef, UdpSocketState};
use tokio::{io::AsyncWriteExt as _, net::TcpStream};

/// STUN without its cookie, with an attribute whose padding is missing: SRS 5.0.216 ends on it.
const NO_COOKIE: [u8; 25] = [0, 1, 0, 5, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 1, 0];

fn refused() -> [Vec<u8>; 5] {
    [NO_COOKIE.to_vec(), Vec::new(), b"Healthcheck udp check".to_vec(), rtp(1, 1_473), vec![22; 12]]
}

#[actix_web::test]
async fn a_known_address_sends_what_webrtc_has_and_nothing_else() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    client.check(1, true).await;
    client.answered(1).await;
    for (number, datagram) in (1..).zip(refused()) {
        client.send(&datagram).await;
        until("it is dropped", || async { dropped(&world, "protocol").await == number }).await;
    }
    client.check(2, true).await;
    client.answered(2).await;
}

#[actix_web::test]
async fn a_proved_connection_sends_what_webrtc_has_and_nothing_else() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    let mut stream = TcpStream::connect(client.to).await.unwrap();
    let frame = |datagram: &[u8]| [&u16::try_from(datagram.len()).unwrap().to_be_bytes(), datagram].concat();
    stream.write_all(&frame(&client.check_bytes(1, true))).await.unwrap();
    for datagram in refused() {
        stream.write_all(&frame(&datagram)).await.unwrap();
    }
    until("all were dropped", || async { dropped(&world, "protocol").await == 5 }).await;
}

/// The kernel hands over what one address sent in one piece.
#[actix_web::test]
async fn every_datagram_of_a_joined_batch_is_looked_at() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    client.check(1, true).await;
    client.answered(1).await;
    let contents = [&NO_COOKIE[..], &rtp(2, NO_COOKIE.len()), &NO_COOKIE].concat();
    let segment_size = Some(NO_COOKIE.len());
    let transmit = Transmit { destination: client.to, ecn: None, contents: &contents, segment_size, src_ip: None };
    let state = UdpSocketState::new(UdpSockRef::from(&client.socket)).unwrap();
    assert!(state.max_gso_segments() > 1, "this kernel joins nothing");
    state.try_send(UdpSockRef::from(&client.socket), &transmit).unwrap();
    // The packet between them comes before its keys.
    until("each is dropped", || async { dropped(&world, "protocol").await == 3 }).await;
}

#[actix_web::test]
async fn a_check_names_one_session() {
    let (world, own) = published().await;
    let own = Client::of(&own).await;
    let victim = Client::of(&world.play().await).await;
    let mine = format!("{}:peer", own.ufrag);
    let other = format!("{}:peer", victim.ufrag);
    let key = IntegrityKey::new(&own.password);
    let mut bytes = Vec::new();
    let named = Writer::binding(Class::Request, &[1; 12], &mut bytes).attribute(kind::USERNAME, mine.as_bytes());
    named.attribute(kind::USERNAME, other.as_bytes()).integrity(&key).fingerprint();
    own.send(&bytes).await;
    let named = Writer::binding(Class::Request, &[1; 12], &mut bytes).attribute(kind::USERNAME, mine.as_bytes());
    named.integrity(&key).attribute(kind::USERNAME, other.as_bytes()).fingerprint();
    own.send(&bytes).await;
    until("both are dropped", || async { dropped(&world, "malformed").await == 2 }).await;
    own.check(2, true).await;
    own.answered(2).await;
}
