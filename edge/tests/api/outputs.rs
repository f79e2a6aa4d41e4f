//! Restreams to an RTMP server that behaves differently from SRS.

use super::helpers::{
    World,
    live::{clip, split},
    rtmp::{FakeRtmp, KEY_FRAME, Manner},
    truth::Truth,
    until,
    wire::{self, Reply},
};
use proto::{
    api::OutputState,
    internal::{OutputReport, WorkRequest},
    wire::rtmp::{
        CHUNK_SIZE_FIRST, MESSAGE_LEN_MAX,
        amf0::Value,
        chunk::{Message, RtmpReader},
        handshake::{Accept, BLOCK_LEN, HELLO_LEN, NOISE_LEN},
        message::{self, COMMAND_CSID, Command, kind},
    },
};
use serde_json::json;
use std::{
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    time::timeout,
};

/// The message stream that the platform assigns.
const STREAM_ID: u32 = 5;
const TIMEOUT: Duration = Duration::from_secs(30);

/// The output endpoint of control-api. Other requests go to `truth`.
#[derive(Default)]
struct Control {
    truth: Option<Arc<Truth>>,
    work: Vec<serde_json::Value>,
    reports: Vec<OutputReport>,
    /// How many of the next requests for outputs fail.
    failures: u32,
}

struct Restream {
    world: World,
    nodes: Vec<FakeRtmp>,
    control: Arc<Mutex<Control>>,
}

impl Restream {
    async fn start() -> Self {
        let control = Arc::new(Mutex::new(Control::default()));
        let shared = control.clone();
        let address = wire::serve(move |request| {
            let mut control = shared.lock().unwrap();
            if request.path != "/internal/v1/work" {
                return control.truth.as_ref().map_or(Reply::json(200, &json!({})), |truth| truth.answer(request));
            }
            let mut response = control.truth.as_ref().map_or_else(|| json!({}), |truth| truth.work(&request.body));
            if let Some(outputs) = serde_json::from_slice::<WorkRequest>(&request.body).unwrap().outputs {
                if control.failures > 0 {
                    control.failures -= 1;
                    return Reply::json(503, &json!({}));
                }
                control.reports.extend(outputs.reports);
                response["outputs"] = json!(control.work);
            }
            Reply::json(200, &response)
        })
        .await;
        let url = format!("http://{address}");
        let (world, nodes) =
            World::with_rtmp(1, &[("CONTROL_API_URL", &url), ("OUTPUT_NETWORKS", "127.0.0.0/8")]).await;
        control.lock().unwrap().truth = Some(world.truth.clone());
        Self { world, nodes, control }
    }

    /// Points the output at a server, and accepts the edge's connection with this key.
    async fn send_to(&self, server: &TcpListener, key: &str) -> Platform {
        let url = format!("rtmp://{}/live", server.local_addr().unwrap());
        let output =
            json!({ "id": uuid::Uuid::nil(), "stream": "cam", "url": url, "stream_key": key, "not_before_ms": 0 });
        self.control.lock().unwrap().work = vec![output];
        Platform::accept(server, key).await
    }

    fn reports(&self) -> Vec<OutputReport> {
        self.control.lock().unwrap().reports.clone()
    }
}

async fn server() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").await.unwrap()
}

/// The platform's end of one connection.
struct Platform {
    socket: TcpStream,
    reader: RtmpReader,
    buffer: Vec<u8>,
}

impl Platform {
    async fn accept(server: &TcpListener, key: &str) -> Self {
        let (mut socket, _) = timeout(TIMEOUT, server.accept()).await.unwrap().unwrap();
        let mut hello = [0; HELLO_LEN];
        let mut response = Vec::new();
        socket.read_exact(&mut hello).await.unwrap();
        Accept::default().receive(&hello, &[0; NOISE_LEN], &mut response).unwrap();
        socket.write_all(&response).await.unwrap();
        socket.read_exact(&mut hello[..BLOCK_LEN]).await.unwrap();
        let mut platform = Self { socket, reader: RtmpReader::new(MESSAGE_LEN_MAX), buffer: Vec::new() };
        for (name, result) in [("connect", Value::Null), ("createStream", Value::Number(STREAM_ID.into()))] {
            let (_, request) = platform.command(name).await;
            platform.send(&Command::new("_result", request.transaction, vec![Value::Null, result])).await;
        }
        let (stream, publish) = platform.command("publish").await;
        assert_eq!((stream, publish.arg(1).and_then(Value::text)), (STREAM_ID, Some(key)));
        platform.send(&Command::status("status", "NetStream.Publish.Start", "")).await;
        platform
    }

    async fn send(&mut self, command: &Command) {
        let mut out = Vec::new();
        message::push(COMMAND_CSID, kind::COMMAND, 0, &command.payload(), CHUNK_SIZE_FIRST, &mut out);
        self.socket.write_all(&out).await.unwrap();
    }

    async fn message(&mut self, kind: u8) -> Message {
        loop {
            let (used, message) = self.reader.next(&self.buffer).unwrap();
            self.buffer.drain(..used);
            match message {
                Some(message) if message.header.kind == kind => return message,
                Some(_) => {}
                None => assert_ne!(timeout(TIMEOUT, self.socket.read_buf(&mut self.buffer)).await.unwrap().unwrap(), 0),
            }
        }
    }

    /// The next command of this name, and its message stream.
    async fn command(&mut self, name: &str) -> (u32, Command) {
        loop {
            let message = self.message(kind::COMMAND).await;
            let command = Command::read(kind::COMMAND, &message.payload).unwrap();
            if command.name == name {
                return (message.header.stream, command);
            }
        }
    }
}

#[actix_web::test]
async fn output_uses_the_assigned_stream_id_and_reports_a_later_error() {
    let restream = Restream::start().await;
    let server = server().await;
    restream.world.truth.live_on(restream.world.node(), "cam", 1);
    let mut platform = restream.send_to(&server, "secret").await;
    let video = platform.message(kind::VIDEO).await;
    assert!(video.header.stream == STREAM_ID && video.payload.starts_with(&KEY_FRAME));
    let is_live = |report: &OutputReport| report.state == OutputState::Live && report.kbps > 0;
    until("the output is live", || async { restream.reports().iter().any(is_live) }).await;

    platform.send(&Command::status("error", "NetStream.Publish.BadName secret", "")).await;
    let error = || restream.reports().into_iter().find_map(|report| report.error);
    until("the error is reported", || async { error().is_some() }).await;
    assert_eq!(error().unwrap(), "the server stopped the stream (NetStream.Publish.BadName ***)");
    Platform::accept(&server, "secret").await;
}

#[actix_web::test]
async fn output_follows_edits_and_is_not_live_without_media() {
    let restream = Restream::start().await;
    let first = server().await;
    let second = server().await;
    let mut old = restream.send_to(&first, "old").await;
    let _edited_key = restream.send_to(&first, "new").await;
    assert_eq!(old.command("deleteStream").await.1.arg(1), Some(&Value::Number(STREAM_ID.into())));
    restream.send_to(&second, "new").await;
    let reports = restream.reports();
    assert!(!reports.is_empty() && reports.iter().all(|report| report.state != OutputState::Live), "{reports:?}");
}

#[actix_web::test]
async fn output_stays_connected_but_is_not_live_during_the_reconnect_window() {
    let restream = Restream::start().await;
    let server = server().await;
    let world = &restream.world;
    world.truth.live_on(world.node(), "cam", 1);
    let mut platform = restream.send_to(&server, "secret").await;
    platform.message(kind::VIDEO).await;
    // The node never stops sending, so only the window can change the state.
    let reports = async |state| {
        restream.control.lock().unwrap().reports.clear();
        until("the state is reported", || async {
            restream.nodes[0].frame([&KEY_FRAME[..], &kit::random::bytes::<8>()].concat());
            restream.reports().iter().any(|report| report.state == state)
        })
        .await;
    };
    reports(OutputState::Live).await;
    world.lose_encoder(1).await;
    reports(OutputState::Connecting).await;
    world.truth.live_on(world.node(), "cam", 2);
    // The platform accepts no second connection.
    reports(OutputState::Live).await;
}

#[actix_web::test]
async fn output_stays_connected_while_control_api_fails() {
    let restream = Restream::start().await;
    let server = server().await;
    restream.world.truth.live_on(restream.world.node(), "cam", 1);
    let mut platform = restream.send_to(&server, "secret").await;
    platform.message(kind::VIDEO).await;
    restream.control.lock().unwrap().failures = 2;
    until("the requests have failed", || async { restream.control.lock().unwrap().failures == 0 }).await;

    let frame = [&KEY_FRAME[..], b"after the outage"].concat();
    restream.nodes[0].frame(frame);
    let arrives = async { while !platform.message(kind::VIDEO).await.payload.ends_with(b"after the outage") {} };
    timeout(TIMEOUT, arrives).await.unwrap();
}

#[actix_web::test]
async fn output_gets_silence_when_the_audio_stops() {
    const AUDIO_END_MS: u32 = 2_000;
    let restream = Restream::start().await;
    restream.nodes[0].manner(Manner::Live);
    let server = server().await;
    let mut tags = clip(16, "");
    tags.retain(|tag| tag.tag_type == kind::VIDEO || tag.timestamp < AUDIO_END_MS);
    let (with_audio, without) = split(&tags, AUDIO_END_MS);
    let mut publisher = restream.world.publish_rtmp().await;
    publisher.send_tags(with_audio).await;
    let mut platform = restream.send_to(&server, "secret").await;
    platform.message(kind::AUDIO).await;

    publisher.send_tags(without).await;
    while platform.message(kind::AUDIO).await.header.timestamp <= AUDIO_END_MS + 10_000 {}
}
