//! Two edges behind one UDP address: a client's POST and its packets reach different ones.
use crate::support::{PATIENCE, Up, eventually, metric, small_source};
use proto::{session::Role, stream::Visibility};
use std::{
    collections::HashMap,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};
use tokio::{
    net::UdpSocket,
    task::{AbortHandle, JoinSet},
};
use trials::media::{self, PlayOptions, PublishOptions, Stats};

/// One edge answers a publisher and a viewer, the other gets the packets of both, and carries them.
pub(crate) async fn behind_one_address(up: &Up) {
    let stream = up.stream(Visibility::Public).await.id;
    let publish = up.token(&stream, Role::Publish).await;
    let ports = up.cluster.plan().ports;
    let local_ip = Some(up.cluster.plan().options.host);
    let balancer = Balancer::start(SocketAddr::from((Ipv4Addr::LOCALHOST, ports.edge_rtc(1)))).await;
    let url = |what| format!("http://127.0.0.1:{}/rtc/v1/{what}/{stream}", ports.edge_http(0));

    let adopted = "keystone_edge_webrtc_adopted_total";
    let sent = "keystone_edge_webrtc_packets_total{direction=\"sent\"}";
    let before = (metric(ports.edge_http(1), adopted).await, metric(ports.edge_http(0), sent).await);
    let via = Some(balancer.address);
    let options = PublishOptions {
        url: url("whip"),
        token: Some(publish.token),
        local_ip,
        source: small_source(),
        via,
        ..Default::default()
    };
    let publisher = media::publish(options).await.unwrap();
    let viewer = eventually("the stream can be watched", async || {
        media::play(PlayOptions { url: url("whep"), local_ip, via, ..Default::default() }).await.ok()
    })
    .await;
    let seen = viewer.until(PATIENCE, |s: &Stats| s.frames_video >= 60).await.unwrap();
    assert_eq!(seen.frames_bad, 0, "frames that do not parse");
    assert_eq!(metric(ports.edge_http(1), adopted).await, before.0 + 2);
    assert_eq!(metric(ports.edge_http(0), sent).await, before.1, "nothing passes the edge that answered");

    viewer.stop().await.unwrap();
    publisher.stop().await.unwrap();
    eventually("the stream has ended", async || up.user.stream(&stream).await.unwrap().live.is_none().then_some(()))
        .await;
}

/// A load balancer for UDP: each client has a socket of its own towards the edge.
struct Balancer {
    address: SocketAddr,
    task: AbortHandle,
}

impl Balancer {
    async fn start(edge: SocketAddr) -> Self {
        let front = Arc::new(UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap());
        let address = front.local_addr().unwrap();
        let task = tokio::spawn(balance(front, edge)).abort_handle();
        Self { address, task }
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(crate) async fn balance(front: Arc<UdpSocket>, edge: SocketAddr) {
    let mut clients: HashMap<SocketAddr, Arc<UdpSocket>> = HashMap::new();
    let mut answers = JoinSet::new();
    let mut bytes = vec![0; 2_048];
    loop {
        let (len, client) = front.recv_from(&mut bytes).await.unwrap();
        let back = match clients.get(&client) {
            Some(back) => back.clone(),
            None => {
                let back = Arc::new(UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap());
                clients.insert(client, back.clone());
                answers.spawn(answer(front.clone(), back.clone(), client));
                back
            }
        };
        back.send_to(&bytes[..len], edge).await.unwrap();
    }
}

async fn answer(front: Arc<UdpSocket>, back: Arc<UdpSocket>, client: SocketAddr) {
    let mut bytes = vec![0; 2_048];
    while let Ok((len, _)) = back.recv_from(&mut bytes).await {
        front.send_to(&bytes[..len], client).await.unwrap();
    }
}
