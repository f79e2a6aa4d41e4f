//! ICE over TCP: the same session through a connection.

use super::{client::Client, connections, dropped, published, rtp};
use crate::helpers::{World, until};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpSocket, TcpStream},
    time::{Duration, timeout},
};

const WITHIN: Duration = Duration::from_secs(5);

fn frame(datagram: &[u8]) -> Vec<u8> {
    let mut bytes = u16::try_from(datagram.len()).unwrap().to_be_bytes().to_vec();
    bytes.extend(datagram);
    bytes
}

async fn read_frame(stream: &mut TcpStream) -> Vec<u8> {
    let read = async {
        let length = stream.read_u16().await.unwrap();
        let mut bytes = vec![0; usize::from(length)];
        stream.read_exact(&mut bytes).await.unwrap();
        bytes
    };
    timeout(WITHIN, read).await.expect("a frame comes")
}

async fn is_closed(stream: &mut TcpStream) {
    let mut rest = Vec::new();
    let end = timeout(Duration::from_secs(8), stream.read_to_end(&mut rest)).await.expect("it is closed");
    assert!(rest.is_empty() && end.is_ok_and(|len| len == 0) || rest.is_empty());
}

async fn none_left(world: &World) {
    until("no connection is left", || async { world.metric("keystone_edge_webrtc_tcp_connections").await == Some(0) })
        .await;
}

#[actix_web::test]
async fn checks_pass_in_frames() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    let mut stream = TcpStream::connect(client.to).await.unwrap();
    let own = stream.local_addr().unwrap();
    // In two pieces, the first of which ends inside the length.
    let check = frame(&client.check_bytes(1, true));
    stream.write_all(&check[..1]).await.unwrap();
    stream.flush().await.unwrap();
    stream.write_all(&check[1..]).await.unwrap();
    client.is_answer(&read_frame(&mut stream).await, 1, own);
    drop(stream);
    none_left(&world).await;
}

#[actix_web::test]
async fn udp_and_tcp_are_two_paths_of_one_session() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    client.check(1, true).await;
    client.answered(1).await;
    let mut stream = TcpStream::connect(client.to).await.unwrap();
    let own = stream.local_addr().unwrap();
    stream.write_all(&frame(&client.check_bytes(2, true))).await.unwrap();
    client.is_answer(&read_frame(&mut stream).await, 2, own);
    assert_eq!(connections(&world).await, 1);
    until("media moved", || async { world.metric("keystone_edge_webrtc_path_changes_total").await == Some(1) }).await;
    drop(stream);
    none_left(&world).await;
    client.check(3, true).await;
    client.answered(3).await;
}

#[actix_web::test]
async fn whoever_does_not_prove_himself_first_is_closed() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    let wrong = Client { password: "0123456789012345678901".into(), ..Client::of(&opened).await };
    let firsts = [
        frame(&rtp(1, 100)),
        frame(&wrong.check_bytes(1, true)),
        frame(&client.unsigned(1)),
        b"GET / HTTP/1.1\r\nHost: x\r\n\r\n".to_vec(),
        vec![0xff; 64],
        frame(&[]),
    ];
    for first in firsts {
        let mut stream = TcpStream::connect(client.to).await.unwrap();
        stream.write_all(&first).await.unwrap();
        is_closed(&mut stream).await;
    }
    // And whoever says nothing, after a while.
    is_closed(&mut TcpStream::connect(client.to).await.unwrap()).await;
    none_left(&world).await;
}

#[actix_web::test]
async fn a_crowd_that_says_nothing_keeps_nobody_out() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    // More than all threads together hold without a check; the kernel shares connections out among them.
    let threads = std::thread::available_parallelism().unwrap().get().min(16);
    let mut crowd = Vec::new();
    for number in 0..1_024 * threads + 900 {
        // From many addresses: what one may do in a second is not what this is about.
        let from = [127, 0, 1, u8::try_from(number / 500 + 1).unwrap()];
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((from, 0).into()).unwrap();
        crowd.push(socket.connect(client.to).await.unwrap());
    }
    until("the oldest make room", || async { dropped(&world, "full").await > 0 }).await;
    let mut stream = TcpStream::connect(client.to).await.unwrap();
    stream.write_all(&frame(&client.check_bytes(1, true))).await.unwrap();
    client.is_answer(&read_frame(&mut stream).await, 1, stream.local_addr().unwrap());
}

#[actix_web::test]
async fn a_connection_ends_with_its_session() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    let mut stream = TcpStream::connect(client.to).await.unwrap();
    stream.write_all(&frame(&client.check_bytes(1, true))).await.unwrap();
    read_frame(&mut stream).await;
    assert_eq!(world.request(reqwest::Method::DELETE, &opened.url).send().await.unwrap().status(), 200);
    is_closed(&mut stream).await;
    none_left(&world).await;
}

#[actix_web::test]
async fn connections_at_other_threads_end_with_the_session() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    // The kernel spreads them over the threads, and only one thread owns the session.
    let mut streams = Vec::new();
    for number in 1..=24 {
        let mut stream = TcpStream::connect(client.to).await.unwrap();
        stream.write_all(&frame(&client.check_bytes(number, false))).await.unwrap();
        read_frame(&mut stream).await;
        streams.push(stream);
    }
    assert_eq!(world.request(reqwest::Method::DELETE, &opened.url).send().await.unwrap().status(), 200);
    for stream in &mut streams {
        is_closed(stream).await;
    }
    none_left(&world).await;
}
