use crate::{
    limits::{NO_CPU_LIMIT, get},
    operator::keystone,
    recordings::ffmpeg,
    support::{PATIENCE, Up, eventually},
};
use clients::playlist::{Playlist, variant};
use proto::{
    StreamId,
    api::{Page, Usage, UsageKind},
};
use reqwest::Method;
use serde_json::json;
use std::{
    process::Stdio,
    time::{Duration, Instant},
};
use tokio::{io::AsyncReadExt as _, process::Child, sync::watch};
use trials::media::{self, PlayOptions};

/// The ledger has whole seconds, so a shorter time could not show 2%.
const WATCHED: Duration = Duration::from_secs(60);
const REPORT_SECONDS: f64 = 5.0;

#[derive(Debug, Clone, Copy, Default)]
struct Count {
    bytes: f64,
    seconds: f64,
}

/// Noise makes a small picture take 1 Mbit/s.
fn encoder(url: &str) -> Child {
    let video =
        "-vf noise=alls=60:allf=t -c:v libx264 -preset ultrafast -tune zerolatency -g 25 -b:v 1M -pix_fmt yuv420p";
    ffmpeg(&format!(
        "-re -f lavfi -i testsrc2=size=160x90:rate=25 -f lavfi -i sine {video} -c:a aac -aac_coder fast -f flv {url}"
    ))
    .spawn()
    .unwrap()
}

async fn ledger(up: &Up, kind: UsageKind) -> Count {
    let page: Page<Usage> =
        serde_json::from_value(up.user.value(Method::GET, "/v1/usage", None).await.unwrap()).unwrap();
    let rows = || page.items.iter().filter(|row| row.kind == kind);
    Count { bytes: rows().map(|row| row.bytes as f64).sum(), seconds: rows().map(|row| row.seconds as f64).sum() }
}

/// What ffmpeg receives, without demuxing it.
async fn received(input: String) -> Count {
    let arguments = format!("-probesize 32 -f data {input} -map 0 -c copy -flush_packets 1 -f data -");
    let mut player = ffmpeg(&arguments).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut output = player.stdout.take().unwrap();
    let mut buffer = vec![0; 65_536];
    let mut bytes = output.read(&mut buffer).await.unwrap();
    let started = Instant::now();
    while started.elapsed() < WATCHED {
        let read = output.read(&mut buffer).await.unwrap();
        assert!(read > 0, "{input} has ended");
        bytes += read;
    }
    drop(output);
    player.wait().await.unwrap();
    Count { bytes: bytes as f64, seconds: started.elapsed().as_secs_f64() }
}

async fn by_whep(up: &Up, id: &StreamId) -> Count {
    let started = Instant::now();
    let viewer = media::play(PlayOptions { url: up.whep(id), light: true, ..Default::default() }).await.unwrap();
    viewer.until(WATCHED + PATIENCE, |_| started.elapsed() >= WATCHED).await.unwrap();
    Count { bytes: viewer.stop().await.unwrap().datagram_bytes as f64, seconds: started.elapsed().as_secs_f64() }
}

async fn fetch(url: &str, count: &mut Count) -> String {
    let body = get(url).await.error_for_status().unwrap().bytes().await.unwrap();
    count.bytes += body.len() as f64;
    String::from_utf8_lossy(&body).into_owned()
}

/// Asks both edges in turn.
async fn by_hls(up: &Up, id: &StreamId) -> Count {
    let mut count = Count::default();
    let multivariant = fetch(&up.media_url(0, &format!("{id}.m3u8")), &mut count).await;
    let uri = variant(&multivariant).unwrap();
    let started = Instant::now();
    let mut position = Playlist::parse(&fetch(&up.media_url(0, uri), &mut count).await).unwrap().end();
    for edge in [0, 1].into_iter().cycle().take_while(|_| started.elapsed() < WATCHED) {
        let playlist = Playlist::parse(&fetch(&up.media_url(edge, &position.blocking(uri)), &mut count).await).unwrap();
        for part in playlist.since(Some(position)).unwrap() {
            fetch(&up.media_url(edge, &part.uri), &mut count).await;
        }
        position = playlist.end();
    }
    Count { seconds: started.elapsed().as_secs_f64(), ..count }
}

async fn replay(url: &str) -> Count {
    let mut count = Count::default();
    for line in fetch(url, &mut count).await.lines() {
        if let Some(duration) = line.strip_prefix("#EXTINF:") {
            count.seconds += duration.trim_end_matches(',').parse::<f64>().unwrap();
        } else if !line.starts_with('#') {
            fetch(reqwest::Url::parse(url).unwrap().join(line).unwrap().as_str(), &mut count).await;
        }
    }
    count
}

async fn restream(up: &Up, id: &StreamId) -> Count {
    let url = format!("rtmp://{}/live", kit::testing::free_address());
    let body = json!({ "name": "Copy", "url": url, "stream_key": "key" });
    up.user.value(Method::POST, &format!("/v1/streams/{id}/outputs"), Some(&body)).await.unwrap();
    Count { seconds: 0.0, ..received(format!("-listen 1 -i {url}/key")).await }
}

#[tokio::test]
async fn the_ledger_is_within_2_percent_for_every_protocol() {
    let mut up = Up::start_default(&[NO_CPU_LIMIT, ("OUTPUT_NETWORKS", "127.0.0.1/32")]).await;
    let (stream, url) = up.recorded_stream().await;
    let id = &stream.id;
    let mut encoder = encoder(&url);
    up.live(id).await;
    let started = Instant::now();
    up.grows(&eventually("it is recorded", async || up.recording(&stream).await).await, 1).await;
    let play = |url: String| Box::pin(received(format!("-i {url}")));
    let (flv, rtmp, srt, whep, hls, restreamed) = tokio::join!(
        play(up.media_url(1, &format!("{id}.flv"))),
        play(up.rtmp(1, id)),
        play(up.srt_url(0, id)),
        Box::pin(by_whep(&up, id)),
        Box::pin(by_hls(&up, id)),
        Box::pin(restream(&up, id))
    );
    let recording = up.complete(&stream).await;
    encoder.kill().await.unwrap();
    let live = Count { bytes: 0.0, seconds: started.elapsed().as_secs_f64() };
    let replayed = replay(&recording.hls).await;
    let mut download = Count::default();
    fetch(&recording.hls.replace(".m3u8", ".mp4"), &mut download).await;
    up.user.value(Method::DELETE, &format!("/v1/streams/{id}"), None).await.unwrap();
    // An edge that stops reports the rest.
    assert_eq!(up.cluster.children().stop_some("edge").await, [""; 0]);

    let mut wrong = Vec::new();
    for (kind, own) in UsageKind::ALL.into_iter().zip([live, whep, hls, flv, rtmp, srt, replayed, download, restreamed])
    {
        let counted = ledger(&up, kind).await;
        let percent = |counted: f64, own: f64| (counted - own) / own.max(1.0) * 100.0;
        let errors = [percent(counted.bytes, own.bytes), percent(counted.seconds, own.seconds)];
        println!("{kind:?}: bytes {:+.2}%, time {:+.2}% of {own:?}", errors[0], errors[1]);
        wrong.extend(errors.iter().any(|error| error.abs() > 2.0).then_some(kind));
    }
    assert_eq!(wrong, []);
    let (_, csv, _) = keystone(&up, &["usage", "--all", "--csv"]).await;
    assert!(csv.contains(&format!("{id},download,,0,{}", download.bytes)), "{csv}");
    up.stop().await;
}

#[tokio::test]
async fn failures_count_nothing_twice_and_lose_at_most_one_report() {
    let mut up = Up::start_default(&[NO_CPU_LIMIT]).await;
    let (stream, url) = up.recorded_stream().await;
    let _encoder = encoder(&url);
    up.live(&stream.id).await;
    let started = Instant::now();
    let mut response = get(&up.media_url(1, &format!("{}.flv", stream.id))).await;
    let (counter, mut own) = watch::channel(Count::default());
    let viewer = tokio::spawn(async move {
        while let Ok(Some(chunk)) = response.chunk().await {
            counter.send_modify(|count| {
                *count = Count { bytes: count.bytes + chunk.len() as f64, seconds: started.elapsed().as_secs_f64() }
            });
        }
    });
    for names in [&["control-0", "control-1"][..], &["redis"]] {
        for name in names {
            up.cluster.children().kill(name).await.unwrap();
        }
        let until = own.borrow().seconds + 2.0 * REPORT_SECONDS;
        let watched = *own.wait_for(|count| count.seconds > until).await.unwrap();
        for name in names {
            up.cluster.children().start_again(name).await.unwrap();
        }
        eventually("the API is back", async || up.user.stream(&stream.id).await.ok()).await;
        let counted = eventually("the ledger catches up", async || {
            Some(ledger(&up, UsageKind::HttpFlv).await).filter(|it| it.bytes >= watched.bytes)
        })
        .await;
        println!("after {names:?}: {counted:?} of {:?}", *own.borrow());
    }
    let until = own.borrow().seconds + REPORT_SECONDS / 2.0;
    own.wait_for(|count| count.seconds > until).await.unwrap();
    up.cluster.children().kill("edge-1").await.unwrap();
    viewer.await.unwrap();
    let own = *own.borrow();
    let counted = ledger(&up, UsageKind::HttpFlv).await;
    println!("after the edge: {counted:?} of {own:?}");
    for missing_seconds in [(1.0 - counted.bytes / own.bytes) * own.seconds, own.seconds.round() - counted.seconds] {
        assert!((0.0..=REPORT_SECONDS).contains(&missing_seconds), "{missing_seconds}");
    }
    up.cluster.children().start_again("edge-1").await.unwrap();
    up.stop().await;
}
