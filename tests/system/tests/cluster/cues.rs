//! Cues from their POST or their encoder to viewers, who read them as docs/captions.md says.

use crate::{
    recordings::ffmpeg,
    support::{PATIENCE, Scratch, Up, eventually, keeps_playing},
};
use futures_util::future::join_all;
use proto::{StreamId, api::CreateToken, session::Role};
use reqwest::Method;
use serde_json::{Value, json};
use std::{collections::BTreeSet, sync::LazyLock, time::Duration};
use tokio::{
    process::Child,
    sync::watch,
    time::{interval, timeout},
};
use trials::{
    media::{self, SessionHandle},
    trial,
};

const INPUT: &str = "-re -f lavfi -i testsrc2=s=160x90:r=25 -f lavfi -i sine=r=22050";
const CODECS: &str = "-c:v libx264 -preset ultrafast -g 50 -c:a aac -aac_coder fast";

/// IDs and texts.
type Cues = Vec<(u64, String)>;

const UUID: &[u8] = b"keystone.cues.v1";

static HTTP: LazyLock<reqwest::Client> =
    LazyLock::new(|| reqwest::Client::builder().pool_max_idle_per_host(0).build().unwrap());

/// Takes a record that follows `skipped` bytes.
fn read_record(rest: &mut &[u8], skipped: usize) -> Option<(u64, String)> {
    let head = &rest.split_off(..skipped + 14)?[skipped..];
    let len = *rest.split_off(..usize::from(head[13]) + 2)?.last_chunk()?;
    let text = String::from_utf8(rest.split_off(..usize::from(u16::from_be_bytes(len)))?.to_vec()).unwrap();
    Some((u64::from_be_bytes(*head.first_chunk()?), text))
}

fn after_uuids(data: &[u8]) -> impl Iterator<Item = &[u8]> {
    (0..data.len()).filter_map(|at| data[at..].strip_prefix(UUID))
}

fn read_sei(unit: &[u8]) -> Option<Cues> {
    let bytes: Vec<_> = (0..unit.len()).filter(|at| !unit[..=*at].ends_with(&[0, 0, 3])).map(|at| unit[at]).collect();
    let mut rest = after_uuids(&bytes).next()?;
    Some(std::iter::from_fn(|| read_record(&mut rest, 2)).collect())
}

/// The cues in the stream's segments, including any repetition, until one starts with `last`.
async fn follow_hls(port: u16, stream: StreamId) -> Cues {
    let get = async |name: String| {
        HTTP.get(format!("http://127.0.0.1:{port}/live/{name}"))
            .send()
            .await
            .ok()?
            .error_for_status()
            .ok()?
            .bytes()
            .await
            .ok()
    };
    let uris = async |name: String| {
        let text = String::from_utf8(get(name).await?.into()).unwrap();
        Some(text.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect::<Vec<_>>())
    };
    let mut cues = Cues::new();
    let mut loaded = BTreeSet::new();
    let mut ticks = interval(Duration::from_millis(200));
    let mut variant = String::new();
    while !cues.iter().any(|cue| cue.1.starts_with("last")) {
        ticks.tick().await;
        let Some(segments) = uris(variant.clone()).await else {
            variant = uris(format!("{stream}.m3u8")).await.and_then(|mut all| all.pop()).unwrap_or_default();
            continue;
        };
        for uri in segments {
            // A gap has no segment.
            if loaded.insert(uri.split('?').next().unwrap().to_owned())
                && let Some(segment) = get(uri).await
            {
                cues.extend(after_uuids(&segment).map(|mut rest| read_record(&mut rest, 1).unwrap()));
            }
        }
    }
    cues
}

struct Viewer(watch::Receiver<Cues>, SessionHandle);

impl Viewer {
    async fn start(up: &Up, edge: u16, stream: &StreamId) -> Self {
        let url = format!("http://127.0.0.1:{}/rtc/v1/whep/{stream}", up.cluster.plan().ports.edge_http(edge));
        let (sender, cues) = watch::channel(Cues::new());
        let token = up.token(stream, Role::Play).await.token;
        let on_video = move |frame: &[u8]| {
            for cue in media::nal_units(frame).filter(|unit| unit.starts_with(&[6, 5])).filter_map(read_sei).flatten() {
                sender.send_modify(|seen| seen.extend(seen.iter().all(|(id, _)| *id != cue.0).then_some(cue)));
            }
        };
        let session = eventually("it plays", async || media::observe(&url, &token, on_video.clone()).await.ok()).await;
        session.until(PATIENCE, |stats| stats.frames_video > 0).await.unwrap();
        Self(cues, session)
    }

    /// Its cues, once it has one with this text.
    async fn until(&self, text: &str) -> Cues {
        let arrived =
            timeout(PATIENCE, self.0.clone().wait_for(|seen| seen.iter().any(|cue| cue.1 == text))).await.is_ok();
        assert!(arrived, "`{text}` is not among {:?}; {:?}", *self.0.borrow(), self.1.stats());
        self.0.borrow().clone()
    }
}

struct Poster {
    stream: StreamId,
    key: String,
    /// Those of both edges.
    urls: [String; 2],
}

impl Poster {
    async fn new(up: &Up) -> Self {
        let new = trial::stream(&up.user, "Cues").await.unwrap();
        let ports = &up.cluster.plan().ports;
        let urls =
            [0, 1].map(|edge| format!("http://127.0.0.1:{}/rtc/v1/cues/{}", ports.edge_http(edge), new.stream.id));
        Self { stream: new.stream.id, key: new.stream_key, urls }
    }

    fn rtmp(&self, up: &Up, edge: u16) -> String {
        format!("{}?token={}", up.rtmp(edge, &self.stream), self.key)
    }

    /// Posts five cues a second at alternating edges, until `count` are accepted and `is_done`.
    async fn run(&self, label: &str, count: usize, is_done: impl Fn() -> bool) -> Cues {
        let mut accepted = Cues::new();
        let mut ticks = interval(Duration::from_millis(200));
        let mut refusals = 0;
        while accepted.len() < count || !is_done() {
            ticks.tick().await;
            let url = &self.urls[accepted.len() % 2];
            let text = format!("{label} {} ü", accepted.len());
            match post(url, &self.key, json!({ "kind": "caption", "data": text, "language": "de" })).await {
                Ok(id) => accepted.push((id, text)),
                Err(code) => {
                    refusals += 1;
                    let is_temporary = ["stream-not-live", "cue-timeout", "cue-rate-limited"].contains(&&*code);
                    assert!(is_temporary && refusals < 200, "{text}: {code}");
                }
            }
        }
        accepted
    }
}

/// The cue's ID, or the error's code.
async fn post(url: &str, credential: &str, body: Value) -> Result<u64, String> {
    let body: Value = HTTP.post(url).bearer_auth(credential).json(&body).send().await.unwrap().json().await.unwrap();
    body["id"].as_str().map(|id| id.parse().unwrap()).ok_or_else(|| body["code"].as_str().unwrap().to_owned())
}

fn encode(output: &str) -> Child {
    ffmpeg(&format!("{INPUT} {CODECS} {output}")).spawn().unwrap()
}

/// The SRT stream has B-frames, so its viewers get the H.264 copy.
async fn publish(up: &Up, [rtmp, srt, whip]: &[Poster; 3]) -> ([Child; 2], SessionHandle) {
    let port = up.cluster.plan().ports.edge_srt(0);
    let url = format!("srt://127.0.0.1:{port}?streamid=%23!::r=live/{},m=publish,token={}", srt.stream, srt.key);
    let encoders =
        [format!("-f flv {}", rtmp.rtmp(up, 0)), format!("-bf 2 -f mpegts {url}")].map(|output| encode(&output));
    (encoders, up.publish_whip(0, &whip.stream).await)
}

/// Kills the node of each stream, and then reconnects its publisher.
async fn survive_failures(mut up: Up, count: usize) {
    let posters = [Poster::new(&up).await, Poster::new(&up).await, Poster::new(&up).await];
    let (encoders, browser) = publish(&up, &posters).await;
    let start = |poster: usize| join_all([0, 1].map(|edge| Viewer::start(&up, edge, &posters[poster].stream)));
    let viewers = join_all([0, 1, 2].map(start)).await;
    let is_done = std::cell::Cell::new(false);
    let port = up.cluster.plan().ports.edge_http(1);
    let hls = posters.each_ref().map(|poster| tokio::spawn(follow_hls(port, poster.stream.clone())));
    let failures = async {
        join_all(viewers.iter().flatten().map(|viewer| viewer.until("cue 2 ü"))).await;
        let first = join_all(posters.iter().map(|poster| up.live(&poster.stream))).await;
        let nodes: BTreeSet<_> = first.into_iter().map(|live| live.node.unwrap()).collect();
        for node in nodes {
            up.cluster.children().kill(node.as_str()).await.unwrap();
            for Poster { stream, .. } in &posters {
                eventually("it has moved", async || up.live(stream).await.node.filter(|now| *now != node)).await;
            }
            up.cluster.children().start_again(node.as_str()).await.unwrap();
            let is_back = async || {
                let state = up.admin.value(Method::GET, &format!("/v1/nodes/{node}"), None).await.ok()?["state"].take();
                let at_edge = reqwest::get(format!("http://127.0.0.1:{}/readyz", up.cluster.plan().ports.edge_http(0)));
                (state == "up" && at_edge.await.ok()?.text().await.ok()?.contains("2 of 2 answer")).then_some(())
            };
            eventually("the node is back", is_back).await;
            join_all(viewers.iter().flatten().map(|viewer| keeps_playing(&viewer.1))).await;
        }
        drop(encoders);
        browser.stop().await.unwrap();
        for Poster { stream, .. } in &posters {
            eventually("it is offline", async || up.user.stream(stream).await.ok()?.live.is_none().then_some(())).await;
        }
        let publishers = publish(&up, &posters).await;
        join_all(viewers.iter().flatten().map(|viewer| keeps_playing(&viewer.1))).await;
        is_done.set(true);
        publishers
    };
    let (accepted, publishers) =
        tokio::join!(join_all(posters.iter().map(|poster| poster.run("cue", count, || is_done.get()))), failures);
    for (index, (mut accepted, hls)) in accepted.into_iter().zip(hls).enumerate() {
        let protocol = ["RTMP", "SRT", "WHIP"][index];
        let viewers = &viewers[index];
        accepted.extend(posters[index].run("last", 1, || true).await);
        for (edge, viewer) in viewers.iter().enumerate() {
            assert_eq!(viewer.until(&accepted.last().unwrap().1).await, accepted, "{protocol} at edge {edge}");
        }
        assert_eq!(timeout(PATIENCE, hls).await.expect(protocol).unwrap(), accepted, "{protocol} by HLS");
    }
    drop(publishers);
    up.stop().await;
}

/// Its ten clients need more CPU than one thread gets on a busy machine.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn accepted_cues_arrive_once_and_in_order_across_killed_nodes_and_reconnects() {
    Box::pin(survive_failures(Up::start_default(&[]).await, 20)).await;
}

#[tokio::test]
async fn refusals_say_why_and_a_rehearsal_stays_private() {
    let up = Up::start_default(&[]).await;
    let poster = Poster::new(&up).await;
    let radio = Poster::new(&up).await;
    let cue = json!({ "kind": "metadata", "data": { "slide": 2 } });
    let Poster { stream, key, urls } = &poster;
    let radio_encoder = encode(&format!("-vn -f flv {}", radio.rtmp(&up, 0)));
    let once = up
        .user
        .create_token(stream, &CreateToken { single_use: true, ..CreateToken::new(Role::Publish) })
        .await
        .unwrap()
        .token;
    for (credential, body, code) in [
        (&String::new(), cue.clone(), "token-missing"),
        (&radio.key, cue.clone(), "token-scope"),
        (&up.token(stream, Role::Play).await.token, cue.clone(), "token-scope"),
        (&once, cue.clone(), "stream-not-live"),
        (key, json!({ "kind": "caption", "data": "ü".repeat(513) }), "cue-too-large"),
        (key, json!({ "kind": "scte35", "data": "" }), "bad-request"),
        (key, json!({ "kind": "caption", "data": "", "language": "English" }), "bad-request"),
        (key, json!({ "kind": "caption", "data": "", "duration_ms": 0 }), "bad-request"),
    ] {
        assert_eq!(
            post(&format!("{}/rtc/v1/cues/{stream}", up.cluster.origin()), credential, body).await.unwrap_err(),
            code
        );
    }
    let rehearse = async |is_on: bool| {
        up.user
            .value(Method::PATCH, &format!("/v1/streams/{stream}"), Some(&json!({ "rehearsal": is_on })))
            .await
            .unwrap()
    };
    rehearse(true).await;
    let encoder = encode(&format!("-f flv {}?token={once}", up.rtmp(0, stream)));
    eventually("the publisher's token posts", async || post(&urls[1], &once, cue.clone()).await.ok()).await;
    let burst = join_all(urls.iter().cycle().take(40).map(|url| post(url, key, cue.clone()))).await;
    assert!(burst.contains(&Err("cue-rate-limited".into())), "{burst:?}");
    rehearse(false).await;
    up.live(&radio.stream).await;
    let (viewer, refused) = tokio::join!(Viewer::start(&up, 1, stream), post(&radio.urls[1], &radio.key, cue.clone()));
    assert_eq!(refused.unwrap_err(), "cues-unsupported");
    let text = "ü".repeat(512);
    let id = post(&urls[1], key, json!({ "kind": "caption", "data": text })).await.unwrap();
    assert_eq!(viewer.until(&text).await, [(id, text)]);

    drop(encoder);
    eventually("it is offline", async || up.user.stream(stream).await.ok()?.live.is_none().then_some(())).await;
    let encoder = encode(&format!("-f flv {}", poster.rtmp(&up, 0)));
    poster.run("next", 1, || true).await;
    assert_eq!(post(&urls[0], &once, cue).await.unwrap_err(), "token-invalid");
    drop((encoder, radio_encoder));
    up.stop().await;
}

mod all_only {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 4)]
    async fn five_hundred_cues_also_cross_a_region_link() {
        let mut up = Up::start_default(&[]).await;
        for node in up.admin.value(Method::GET, "/v1/nodes", None).await.unwrap()["items"].as_array().unwrap() {
            let path = format!("/v1/nodes/{}", node["id"].as_str().unwrap());
            up.admin.value(Method::PATCH, &path, Some(&json!({ "region": "near" }))).await.unwrap();
        }
        for (edge, region) in [("edge-0", "near"), ("edge-1", "far")] {
            let children = up.cluster.children();
            children.stop_one(edge).await.unwrap();
            children.set_env(edge, "EDGE_REGION", region).unwrap();
            children.set_env(edge, "EDGE_REGION_LISTEN", "127.0.0.1:0").unwrap();
            children.start_again(edge).await.unwrap();
        }
        let far = up.cluster.plan().ports.edge_http(1);
        let name = r#"keystone_edge_region_bytes_total{direction="received"}"#;
        let is_linked = async || (crate::support::metric(far, name).await > 100_000).then_some(());
        tokio::join!(Box::pin(survive_failures(up, 500)), eventually("media crosses the link", is_linked));
    }

    #[tokio::test]
    async fn the_encoders_captions_arrive_once_when_its_twin_takes_over() {
        let mut up = Up::start_default(&[]).await;
        let folder = Scratch::new("cues");
        let poster = Poster::new(&up).await;
        let file = folder.path().join("captions.srt");
        let caption = |n: usize| format!("{n}\n00:00:{0:02},{1}00 --> 00:00:{0:02},{1}90\n{n}\n\n", n / 5, n % 5 * 2);
        std::fs::write(&file, (0..300).map(caption).collect::<String>()).unwrap();
        let outputs = format!(
            "[f=flv:onfail=ignore]{}|[f=flv:onfail=ignore]{}&backup=1",
            poster.rtmp(&up, 0),
            poster.rtmp(&up, 1)
        );
        let tee = format!(
            "{INPUT} -i {} {CODECS} -c:s text -flags +global_header -map 0 -map 1 -map 2 -f tee {outputs}",
            file.display()
        );
        let _encoder = ffmpeg(&tee).spawn().unwrap();
        assert_eq!(crate::twins::active_edge(&up, &poster.stream).await, 0);
        let viewer = Viewer::start(&up, 1, &poster.stream).await;
        viewer.until("40").await;
        up.cluster.children().kill("edge-0").await.unwrap();
        let numbers: Vec<usize> = viewer.until("90").await.iter().map(|cue| cue.1.parse().unwrap()).collect();
        assert!(numbers.array_windows().all(|[last, next]| last + 1 == *next), "{numbers:?}");
        post(&poster.urls[1], &poster.key, json!({ "kind": "metadata", "data": "posted" })).await.unwrap();
        viewer.until("posted").await;
        up.stop().await;
    }
}
