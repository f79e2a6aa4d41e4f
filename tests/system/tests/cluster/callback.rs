//! A handler that was written for SRS decides on publishers and viewers of every protocol.

use crate::{
    limits::{NO_CPU_LIMIT, get},
    rtmp::{play_frames, publish},
    support::{Up, eventually},
};
use proto::{session::Role, stream::Visibility};
use serde_json::Value;
use std::sync::{Arc, Mutex};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use trials::media::{self, MediaError, PlayOptions, PublishOptions};

type Calls = Arc<Mutex<Vec<Value>>>;

/// Approves a query that ends with `=good`, and never responds to `=slow`.
async fn handle(mut socket: TcpStream, calls: Calls) {
    let mut request = Vec::new();
    while !request.ends_with(b"}") {
        assert!(socket.read_buf(&mut request).await.unwrap() > 0);
    }
    let call: Value =
        serde_json::from_str(str::from_utf8(&request).unwrap().split_once("\r\n\r\n").unwrap().1).unwrap();
    let param = call["param"].as_str().unwrap().to_owned();
    calls.lock().unwrap().push(call);
    if param.ends_with("=slow") {
        return std::future::pending().await;
    }
    let response = format!("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n{}", u8::from(!param.ends_with("=good")));
    socket.write_all(response.as_bytes()).await.unwrap();
}

async fn start(auth: &str, calls: Calls) -> Up {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/hook", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            tokio::spawn(handle(socket, calls.clone()));
        }
    });
    Up::start_default(&[NO_CPU_LIMIT, ("EDGE_AUTH", auth), ("EDGE_ON_PUBLISH", &url), ("EDGE_ON_PLAY", &url)]).await
}

#[tokio::test]
async fn it_narrows_access_once_for_each_session() {
    let calls = Calls::default();
    let up = start("token", calls.clone()).await;
    let id = up.stream(Visibility::Private).await.id;
    let key = up.token(&id, Role::Publish).await.token;
    let whip =
        media::publish(PublishOptions { url: format!("{}?token={key}&pass=bad", up.whip(&id)), ..Default::default() })
            .await;
    assert!(matches!(whip, Err(MediaError::Refused { status: 403, .. })), "{whip:?}");
    let _encoder = publish(&format!("{}?token={key}&pass=good", up.rtmp(0, &id)));
    up.live(&id).await;
    let token = up.token(&id, Role::Play).await.token;
    let flv = up.media_url(1, &format!("{id}.flv"));
    assert_eq!(get(&format!("{flv}?pass=good")).await.status(), 401);
    for pass in ["bad", "good"] {
        let query = format!("?token={token}&pass={pass}");
        let urls = [
            format!("{flv}{query}"),
            up.media_url(1, &format!("{id}.m3u8{query}")),
            up.rtmp(1, &id) + &query,
            format!("{},token={token},pass={pass}", up.srt_url(1, &id)),
        ];
        for played in futures_util::future::join_all(urls.iter().map(|url| play_frames(url, 1))).await {
            assert_eq!(played.status.success(), pass == "good", "{played:?}");
        }
        assert_eq!(
            media::play(PlayOptions { url: up.whep(&id) + &query, ..Default::default() }).await.is_ok(),
            pass == "good"
        );
    }
    let calls = calls.lock().unwrap().clone();
    let count = |action: &str, param: &str| {
        calls.iter().filter(|call| call["action"] == action && call["param"] == param).count()
    };
    assert_eq!(
        [count("on_publish", "?pass=good"), count("on_play", "?pass=good"), count("on_play", "pass=good")],
        [1, 3, 2],
        "{calls:#?}"
    );
    assert!(
        calls.iter().all(|call| call["stream"] == id.as_str() && call["app"] == "live" && call["ip"] == "127.0.0.1")
    );
    up.stop().await;
}

#[tokio::test]
async fn it_alone_decides_at_an_open_edge_and_a_timeout_refuses() {
    let up = start("open", Calls::default()).await;
    let id = up.stream(Visibility::Private).await.id;
    let _encoder = publish(&format!("{}?key=good", up.rtmp(0, &id)));
    up.live(&id).await;
    for (token, status) in [("good", 200), ("bad", 403), ("slow", 503)] {
        assert_eq!(get(&up.media_url(1, &format!("{id}.flv?token={token}"))).await.status(), status);
    }
    up.stop().await;
}

#[tokio::test]
async fn it_decides_once_on_a_viewer_of_a_running_recording() {
    let calls = Calls::default();
    let up = start("token", calls.clone()).await;
    let (stream, url) = up.recorded_stream().await;
    let _encoder = publish(&format!("{url}&key=good"));
    let status = async |file: &str| get(&up.media_url(1, file)).await.status();
    let files = up.rewind_files(&stream).await;
    let segment = up.first_segment(&stream.id, &format!("{}pass=good", files[0])).await;
    for file in &files {
        eventually("it plays", async || (status(&format!("{file}pass=good")).await == 200).then_some(())).await;
        assert_eq!(status(&format!("{file}pass=bad")).await, 403, "{file}");
    }
    assert_eq!(status(&segment).await, 200);
    assert_eq!(status(segment.split_once('?').unwrap().0).await, 403);
    assert_eq!(calls.lock().unwrap().iter().filter(|call| call["param"] == "?pass=good").count(), 1);
    up.complete(&stream).await;
    eventually("the replay needs no approval", async || (status(&files[0]).await == 200).then_some(())).await;
    up.stop().await;
}
