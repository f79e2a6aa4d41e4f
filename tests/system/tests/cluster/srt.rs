//! SRT end to end with FFmpeg: publishes through one edge, plays through the other, and is refused and cut as it should be.
use crate::support::{PATIENCE, Up, eventually};
use proto::{
    NodeId, StreamId,
    api::{CreateStream, NewStream},
    session::{Protocol, Role},
    stream::Visibility,
    wire::srt::{HANDSHAKE_BYTES, Handshake, Kind, conclude},
};
use reqwest::Method;
use serde_json::{Value, json};
use std::{
    net::SocketAddr,
    process::{Output, Stdio},
    time::{Duration, Instant},
};
use tokio::{
    net::UdpSocket,
    process::{Child, Command},
};
use trials::link::{Conditions, Link, Relay};

/// Pictures that a player counts.
const FRAMES: usize = 50;
/// Of the edges of an encrypted cluster.
pub(crate) const PASSPHRASE: &str = "a-passphrase-of-the-test";

pub(crate) fn edge(up: &Up, i: u16) -> SocketAddr {
    ([127, 0, 0, 1], up.cluster.plan().ports.edge_srt(i)).into()
}

pub(crate) fn url(at: SocketAddr, query: &str, stream_id: &str) -> String {
    // FFmpeg's default of 3 s includes admission, which can take longer on a busy machine.
    let timeout_ms = crate::support::PATIENCE.as_millis();
    // `#` would begin a fragment.
    format!("srt://{at}?connect_timeout={timeout_ms}&{query}streamid={}", stream_id.replace('#', "%23"))
}

async fn fresh(up: &Up, visibility: Visibility) -> (StreamId, String) {
    let body = CreateStream { title: "SRT".to_owned(), visibility, ..CreateStream::default() };
    let NewStream { stream, stream_key, .. } = up.user.create_stream(&body).await.unwrap();
    (stream.id, stream_key)
}

pub(crate) async fn plain(up: &Up) {
    let (id, key) = fresh(up, Visibility::Private).await;
    let publishing = |key: &str| format!("#!::r=live/{id},m=publish,token={key}");

    let wrong = publish(&url(edge(up, 0), "", &publishing("sk_wrong"))).wait_with_output().await.unwrap();
    assert!(words(&wrong).contains("rejection reason"), "the client prints that there is one: {}", words(&wrong));
    assert_eq!(reason(edge(up, 0), &publishing("sk_wrong")).await, 1401);

    let mut publisher = publish(&url(edge(up, 0), "", &publishing(&key)));
    let live = eventually("the stream is live", async || up.user.stream(&id).await.ok()?.live).await;
    assert_eq!(live.protocol, Protocol::Srt);
    let path = format!("/v1/streams/{id}/route?explain=1");
    let route = up.admin.value(Method::GET, &path, None).await.unwrap();
    assert_eq!(
        route["placement"]["node"].as_str(),
        live.node.as_ref().map(NodeId::as_str),
        "placement names where it is: {route}"
    );
    assert_eq!(reason(edge(up, 1), &publishing(&key)).await, 1409, "somebody publishes");
    let playing = |token: &str| format!("#!::r=live/{id},m=request,token={token}");
    assert_eq!(reason(edge(up, 1), &playing("nonsense")).await, 1401);
    let token = up.token(&id, Role::Play).await.token;
    plays(&url(edge(up, 1), "", &playing(&token))).await;

    plays_rtmp_publisher(up).await;
    let session = live.session.unwrap().to_string();
    let began = Instant::now();
    up.admin.value(Method::DELETE, &format!("/v1/sessions/{session}"), None).await.unwrap();
    tokio::time::timeout(PATIENCE, publisher.wait()).await.expect("it is cut").unwrap();
    let took = began.elapsed();
    println!("a kicked SRT publisher was gone after {took:?}");
    assert!(took < Duration::from_secs(1), "{took:?}");
    eventually("the stream has ended", async || up.user.stream(&id).await.ok()?.live.is_none().then_some(())).await;
}

async fn plays_rtmp_publisher(up: &Up) {
    let (id, key) = fresh(up, Visibility::Public).await;
    let at = format!("rtmp://127.0.0.1:{}/live/{id}?token={key}", up.cluster.plan().ports.edge_rtmp(0));
    let mut publisher = publish_as("-f flv", &at);
    let live = async || {
        let has_exited = publisher.try_wait().unwrap().is_some();
        if has_exited { Some(false) } else { up.user.stream(&id).await.ok()?.live.map(|_| true) }
    };
    assert!(eventually("it is live", live).await, "{}", words(&publisher.wait_with_output().await.unwrap()));
    plays(&url(edge(up, 1), "", &format!("#!::r=live/{id},m=request"))).await;
    publisher.kill().await.unwrap();
}

/// Stereo and mono audio in one program, which crashes SRS if it reaches it.
pub(crate) async fn broadcast_feed(up: &Up) {
    let (id, key) = fresh(up, Visibility::Public).await;
    let options = "-map 0 -map 1 -map 1 -ac:a:0 2 -ac:a:1 1 -muxrate 900k -f mpegts";
    let _publisher = publish_as(options, &url(edge(up, 0), "latency=200000&", &format!("{key}?audio=2")));
    let health = health(up, &id).await;
    assert_eq!((&health["status"], &health["audio"]["channels"]), (&json!("good"), &json!(1)), "{health}");
    assert_eq!((&health["srt"]["latency_ms"], &health["srt"]["encrypted"]), (&json!(200), &json!(false)), "{health}");
    assert!(
        health["srt"]["packets_received"].as_u64() > Some(10) && health["srt"]["rtt_ms"].as_f64() > Some(0.0),
        "{health}"
    );
    for (source, tracks) in [(url(edge(up, 1), "", id.as_str()), &["stereo", "mono"][..]), (up.rtmp(1, &id), &["mono"])]
    {
        let decoded = decode(&source).await;
        let layouts: Vec<_> =
            decoded.lines().filter_map(|line| line.strip_prefix("#channel_layout_name")?.split(": ").nth(1)).collect();
        assert_eq!(layouts, tracks, "{source}");
    }
}

#[tokio::test]
async fn latency_follows_the_round_trip_and_not_a_lost_handshake_packet() {
    let up = Up::start_default(&[("EDGE_SRT_PASSPHRASE", PASSPHRASE)]).await;
    let encrypted = format!("passphrase={PASSPHRASE}&");
    // The caller's first packet is its induction, and the second its conclusion.
    for (lost, query, round_trip_ms, expected) in
        [(1, "", 0, 200..=200), (2, &encrypted, 0, 200..=200), (1, "", 50, 400..=600)]
    {
        let (id, key) = fresh(&up, Visibility::Public).await;
        let conditions = Conditions { round_trip: Duration::from_millis(round_trip_ms), ..Conditions::PERFECT };
        let link = Relay::udp(edge(&up, 0), Link::new(conditions, 0)).await.unwrap();
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let _publisher = publish(&url(socket.local_addr().unwrap(), &format!("latency=200000&{query}"), &key));
        let relay = tokio::spawn(relay_without(lost, socket, link.address));
        let health = health(&up, &id).await;
        assert!(expected.contains(&health["srt"]["latency_ms"].as_u64().unwrap()), "{expected:?}: {health}");
        assert_eq!(health["video"]["codec"], "H.264", "{health}");
        relay.abort();
    }
    up.stop().await;
}

/// Relays all datagrams but the client's `lost`th.
async fn relay_without(lost: usize, socket: UdpSocket, server: SocketAddr) {
    let mut buffer = [0; 1_500];
    let mut client = server;
    let mut count = 0;
    loop {
        let (len, from) = socket.recv_from(&mut buffer).await.unwrap();
        if from == server {
            socket.send_to(&buffer[..len], client).await.unwrap();
            continue;
        }
        client = from;
        count += 1;
        if count != lost {
            socket.send_to(&buffer[..len], server).await.unwrap();
        }
    }
}

pub(crate) async fn other_container(up: &Up) {
    let (id, key) = fresh(up, Visibility::Public).await;
    let publisher = publish_as("-f flv", &url(edge(up, 0), "", &key));
    tokio::time::timeout(PATIENCE, publisher.wait_with_output()).await.expect("it is disconnected").unwrap();
    let ended = eventually("the broadcast has ended", async || up.user.stream(&id).await.ok()?.ended).await;
    assert_eq!(ended.reason, proto::session::EndReason::InvalidMedia);
}

/// The edges have [`PASSPHRASE`], and the stream has another.
pub(crate) async fn own_passphrase(up: &Up) {
    let (id, key) = fresh(up, Visibility::Public).await;
    let set = up.user.value(Method::PUT, &format!("/v1/streams/{id}/srt-passphrase"), Some(&json!({}))).await.unwrap();
    let own = |key_len| {
        format!(
            "passphrase={}&pbkeylen={key_len}&kmrefreshrate=40&kmpreannounce=10&",
            set["passphrase"].as_str().unwrap()
        )
    };
    assert_eq!(reason(edge(up, 0), &key).await, 11, "no passphrase");
    let wrong =
        publish(&url(edge(up, 0), &format!("passphrase={PASSPHRASE}&"), &key)).wait_with_output().await.unwrap();
    assert!(words(&wrong).contains("Incorrect passphrase"), "{}", words(&wrong));
    let broadcasts = up.user.value(Method::GET, &format!("/v1/streams/{id}/broadcasts"), None).await.unwrap();
    assert_eq!(broadcasts["items"], json!([]));

    let _publisher = publish(&url(edge(up, 0), &own(32), &key));
    assert_eq!(health(up, &id).await["srt"]["encrypted"], true);
    let session = up.live(&id).await.session;
    let takeover = format!("{key}?takeover=1");
    assert_eq!(reason(edge(up, 1), &takeover).await, 11, "a takeover without the passphrase");
    let wrong = publish(&url(edge(up, 1), &format!("passphrase={PASSPHRASE}&"), &takeover));
    assert!(words(&wrong.wait_with_output().await.unwrap()).contains("Incorrect passphrase"));
    assert_eq!(up.user.stream(&id).await.unwrap().live.and_then(|live| live.session), session, "it is still on air");
    assert_eq!(reason(edge(up, 1), id.as_str()).await, 11, "a player without the passphrase");
    let players = [url(edge(up, 0), &own(16), id.as_str()), url(edge(up, 1), &own(24), id.as_str()), up.rtmp(1, &id)];
    futures_util::future::join_all(players.iter().map(|url| plays(url))).await;
}

async fn health(up: &Up, stream: &StreamId) -> Value {
    eventually("the stream is inspected", async || {
        let health = up.user.value(Method::GET, &format!("/v1/streams/{stream}/health"), None).await.unwrap();
        (health["status"] != "pending" && health["status"] != "offline").then_some(health)
    })
    .await
}

/// ffmpeg with a moving picture and a tone, in real time, until it is ended.
pub(crate) fn publish(url: &str) -> Child {
    publish_as("-f mpegts", url)
}

fn publish_as(options: &str, url: &str) -> Child {
    let args = "-hide_banner -loglevel error -re -f lavfi -i testsrc2=size=160x90:rate=25 -f lavfi -i sine=frequency=440 \
                -c:v libx264 -preset ultrafast -tune zerolatency -g 25 -pix_fmt yuv420p -c:a aac -aac_coder fast";
    let mut command = Command::new("ffmpeg");
    command.args(args.split_whitespace()).args(options.split_whitespace()).arg(url);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
    command.spawn().expect("`make setup` installs ffmpeg")
}

async fn plays(url: &str) {
    assert!(decode(url).await.contains("\n1,"), "no audio from {url}");
}

/// Decodes [`FRAMES`] video frames and all audio beside them, and returns a line for each.
async fn decode(url: &str) -> String {
    let mut command = Command::new("ffmpeg");
    command.args([
        "-v",
        "error",
        "-analyzeduration",
        "2M",
        "-i",
        url,
        "-map",
        "0:v",
        "-map",
        "0:a",
        "-frames:v",
        &FRAMES.to_string(),
    ]);
    command.args(["-f", "framecrc", "-"]).stdin(Stdio::null()).kill_on_drop(true);
    let played = tokio::time::timeout(PATIENCE, command.output()).await.expect("it plays in time");
    let played = played.expect("`make setup` installs ffmpeg");
    let lines = String::from_utf8_lossy(&played.stdout).into_owned();
    assert_eq!(lines.matches("\n0,").count(), FRAMES, "{url}: {}", words(&played));
    lines
}

fn words(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// The reason of a refusal, which ffmpeg has no words for: a bare caller that only shakes hands.
async fn reason(at: SocketAddr, stream_id: &str) -> u32 {
    let udp = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    udp.connect(at).await.unwrap();
    let socket: u32 = u32::from_be_bytes(kit::random::bytes()) | 1;
    let bare = |kind: u32| {
        let mut out = vec![0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0];
        let (version, extension) = if kind == 1 { (4, 2) } else { (5, 1) };
        let words = [version, extension, 42_u32, 1500, 8192, kind, socket, 0, 0x0100_007f, 0, 0, 0];
        words.iter().for_each(|field| out.extend(field.to_be_bytes()));
        assert_eq!(out.len(), HANDSHAKE_BYTES);
        out
    };
    let cookie = receive(&udp, &bare(1)).await.1;
    // With an HSREQ extension, so that libsrt accepts it: a stream is reported as busy only after the handshake.
    let conclusion = [&bare(u32::MAX)[..], &[0, 1, 0, 3, 0, 1, 5, 1, 0, 0, 0, 0xbf, 0, 0x78, 0, 0]].concat();
    let conclusion = conclude(&Handshake::read(&conclusion).unwrap(), cookie, stream_id).unwrap();
    match receive(&udp, &conclusion).await.0 {
        Kind::Rejection(reason) => reason,
        kind @ (Kind::Induction | Kind::Conclusion | Kind::Rendezvous) => panic!("{kind:?}, not a refusal"),
    }
}

/// Sends until something comes back.
async fn receive(udp: &UdpSocket, packet: &[u8]) -> (Kind, u32) {
    let mut buffer = [0; 2048];
    let asked = async {
        loop {
            udp.send(packet).await.unwrap();
            let answer = tokio::time::timeout(Duration::from_millis(250), udp.recv(&mut buffer)).await;
            if let Ok(Ok(got)) = answer {
                return got;
            }
        }
    };
    let got = tokio::time::timeout(PATIENCE, asked).await.expect("the edge answers");
    let read = Handshake::read(&buffer[..got]).unwrap();
    (read.kind, read.cookie)
}
