//! Viewer limits across edges and protocols.

use crate::{
    rtmp::{play_frames, publish},
    support::{PATIENCE, Up, eventually, within},
};
use clients::playlist::{Playlist, variant};
use futures_util::future::join_all;
use proto::{
    StreamId,
    api::{CreateToken, Stream},
    session::Role,
    stream::Visibility,
};
use reqwest::{Client, Method, Response};
use serde_json::{Value, json};
use std::{sync::LazyLock, time::Duration};
use tokio::{process::Child, task::JoinHandle};
use trials::media::{self, MediaError, PlayOptions};

/// Other work on the machine must not make an edge turn viewers away.
pub(crate) const NO_CPU_LIMIT: (&str, &str) = ("EDGE_CPU_LIMIT", "off");

pub(crate) async fn get(url: &str) -> Response {
    static CLIENT: LazyLock<Client> = LazyLock::new(|| Client::builder().pool_max_idle_per_host(0).build().unwrap());
    CLIENT.get(url).send().await.unwrap()
}

/// An HTTP-FLV viewer, whose task ends with its connection. `None` if the stream is full.
async fn watch(url: String) -> Option<JoinHandle<()>> {
    let mut response = get(&url).await;
    if response.status() != 200 {
        assert_eq!(response.json::<Value>().await.unwrap()["code"], "stream-full");
        return None;
    }
    Some(tokio::spawn(async move { while let Ok(Some(_)) = response.chunk().await {} }))
}

async fn crowd(count: u16, url: impl Fn(u16) -> String) -> Vec<JoinHandle<()>> {
    join_all((0..count).map(url).map(watch)).await.into_iter().flatten().collect()
}

struct Show {
    id: StreamId,
    _encoder: Child,
}

impl Up {
    pub(crate) fn media_url(&self, edge: u16, file: &str) -> String {
        format!("http://127.0.0.1:{}/live/{file}", self.cluster.plan().ports.edge_http(edge))
    }

    pub(crate) fn srt_url(&self, edge: u16, stream: &StreamId) -> String {
        format!("srt://127.0.0.1:{}?streamid=%23!::r=live/{stream}", self.cluster.plan().ports.edge_srt(edge))
    }

    pub(crate) async fn configure(&self, stream: &StreamId, change: Value) {
        self.user.value(Method::PATCH, &format!("/v1/streams/{stream}"), Some(&change)).await.unwrap();
    }

    async fn show(&self, max_viewers: Option<u32>) -> Show {
        let id = self.stream(Visibility::Public).await.id;
        self.configure(&id, json!({ "max_viewers": max_viewers })).await;
        let encoder = publish(&format!("{}?token={}", self.rtmp(0, &id), self.token(&id, Role::Publish).await.token));
        self.live(&id).await;
        Show { id, _encoder: encoder }
    }
}

#[tokio::test]
async fn tokens_streams_and_accounts_admit_only_so_many() {
    let up = Up::start_default(&[NO_CPU_LIMIT]).await;
    let show = up.show(Some(5)).await;
    let id = &show.id;
    let flv = |edge: u16, query: &str| up.media_url(edge % 2, &format!("{id}.flv?{query}"));
    let issue = async |body| format!("token={}", up.user.create_token(id, &body).await.unwrap().token);
    let token = issue(CreateToken { max_viewers: Some(3), ..CreateToken::new(Role::Play) }).await;
    let holders = crowd(10, |edge| flv(edge, &token)).await;
    assert_eq!(holders.len(), 3);
    watch(flv(0, "player_id=page")).await.unwrap();
    assert_eq!(crowd(10, |edge| flv(edge, "")).await.len(), 1);

    assert_eq!(get(&up.media_url(1, &format!("{id}.m3u8"))).await.status(), 429);
    assert_eq!(Client::new().head(up.media_url(1, &format!("{id}.m3u8"))).send().await.unwrap().status(), 429);
    let whep = media::play(PlayOptions { url: up.whep(id), ..Default::default() }).await;
    assert!(matches!(whep, Err(MediaError::Refused { status: 429, .. })), "{whep:?}");
    assert!(String::from_utf8_lossy(&play_frames(&up.rtmp(1, id), 1).await.stderr).contains("stream-full"));
    assert!(!play_frames(&up.srt_url(1, id), 1).await.status.success());
    watch(flv(1, &issue(CreateToken { preview: true, ..CreateToken::new(Role::Play) }).await)).await.unwrap();

    holders[0].abort();
    assert!(watch(flv(1, "")).await.is_none(), "the seat waits for its client");
    eventually("that client returns", async || watch(flv(1, &token)).await).await;
    changes_to_hls_and_cannot_share_it(&up, id).await;

    let quota = format!("/v1/users/{}/quota", up.user.stream(id).await.unwrap().owner);
    up.configure(id, json!({ "max_viewers": null })).await;
    up.admin.value(Method::PUT, &quota, Some(&json!({ "max_viewers": 0 }))).await.unwrap();
    assert!(
        get(&flv(0, "")).await.text().await.unwrap().contains("the stream's account has reached its limit of viewers")
    );
    up.admin.value(Method::PUT, &quota, Some(&json!({ "monthly_sent_bytes": 0 }))).await.unwrap();
    for file in [".flv", ".m3u8"] {
        assert!(get(&up.media_url(1, &format!("{id}{file}"))).await.text().await.unwrap().contains("monthly traffic"));
    }
    assert!(!holders[1].is_finished());
    up.stop().await;
}

async fn changes_to_hls_and_cannot_share_it(up: &Up, id: &StreamId) {
    let text =
        async |edge, file: &str| get(&up.media_url(edge, file)).await.error_for_status().unwrap().text().await.unwrap();
    let multivariant = text(1, &format!("{id}.m3u8?player_id=page")).await;
    let segment = eventually("a segment is listed at the other edge", async || {
        Playlist::parse(&text(0, variant(&multivariant).unwrap()).await).unwrap().segments().next_back().cloned()
    })
    .await;
    for status in [200, 200, 429] {
        assert_eq!(get(&up.media_url(0, &segment.uri)).await.status(), status);
    }
}

impl Up {
    /// The playlists and downloads that have the media of a stream's running recording. Each ends where a parameter can follow.
    pub(crate) async fn rewind_files(&self, stream: &Stream) -> [String; 4] {
        let id = &stream.id;
        let recording = eventually("it is recorded", async || self.recording(stream).await).await;
        let started = serde_json::to_value(&recording).unwrap()["started_at"].as_str().unwrap().to_owned();
        [
            format!("{id}/{}.m3u8?", recording.id),
            format!("{id}/{}.m3u8?audio=all&", recording.id),
            format!("{id}/timeline.m3u8?from={started}&limit=60&"),
            format!("{id}/{}.mp4?", recording.id),
        ]
    }

    /// Waits until both edges serve a recording's playlist, and returns its first segment.
    pub(crate) async fn first_segment(&self, stream: &StreamId, playlist: &str) -> String {
        let load = async |edge| get(&self.media_url(edge, playlist)).await.error_for_status().ok();
        eventually("the first edge lists a segment", async || load(0).await).await;
        let text = eventually("the second edge does", async || load(1).await).await.text().await.unwrap();
        format!("{stream}/{}", text.lines().find(|line| !line.starts_with('#')).unwrap())
    }
}

#[tokio::test]
async fn a_running_recording_needs_the_same_seat_as_the_live_stream() {
    let up = Up::start_default(&[NO_CPU_LIMIT]).await;
    let (stream, url) = up.recorded_stream().await;
    let id = &stream.id;
    up.configure(id, json!({ "max_viewers": 1 })).await;
    let _encoder = publish(&url);
    up.live(id).await;
    let status = async |file: &str| get(&up.media_url(1, file)).await.status();
    let live = |player: &str| watch(up.media_url(0, &format!("{id}.flv?player_id={player}")));
    let issue = async |body| up.user.create_token(id, &body).await.unwrap().token;
    let preview = issue(CreateToken { preview: true, ..CreateToken::new(Role::Play) }).await;
    let files = up.rewind_files(&stream).await;
    let playlist = &files[0];

    live("seated").await.unwrap();
    let segment = up.first_segment(id, &format!("{playlist}player_id=seated")).await;
    for file in &files {
        let seated = async || (status(&format!("{file}player_id=seated")).await == 200).then_some(());
        eventually("the seated viewer rewinds", seated).await;
        assert_eq!(status(file).await, 429, "{file}");
        assert_eq!(status(&format!("{file}token={preview}")).await, 200, "{file}");
    }
    assert_eq!(status(segment.split_once('?').unwrap().0).await, 429);
    for expected in [200, 200, 429] {
        assert_eq!(status(&segment).await, expected, "those who share a URL count separately");
    }
    assert!(live("stranger").await.is_none());
    live("seated").await.unwrap();

    up.complete(&stream).await;
    eventually("the replay needs no seat", async || (status(playlist).await == 200).then_some(())).await;
    assert!(live("stranger").await.is_none());
    up.stop().await;
}

mod all_only {
    use super::*;

    /// Longer than a seat is held, so that only renewals can keep it.
    const OBSERVED: Duration = Duration::from_secs(35);

    #[tokio::test]
    async fn of_200_viewers_100_play_and_a_killed_edge_evicts_nobody() {
        let mut up = Up::start_default(&[NO_CPU_LIMIT]).await;
        let show = up.show(Some(100)).await;
        let edges = [0, 1].map(|edge| up.media_url(edge, &format!("{}.flv", show.id)));
        let url = |edge: usize, player: usize| format!("{}?player_id={player}", edges[edge]);
        let mut viewers = join_all((0..200).map(|player| watch(url(player % 2, player)))).await;
        assert_eq!(viewers.iter().flatten().count(), 100);

        up.cluster.children().kill("edge-1").await.unwrap();
        let returned = join_all((1..200).step_by(2).map(|player| watch(url(0, player)))).await;
        println!("100 play, of whom {} have changed their edge", returned.iter().flatten().count());
        assert!(returned.iter().any(Option::is_some));
        for (before, after) in viewers.iter_mut().skip(1).step_by(2).zip(returned) {
            assert_eq!(before.is_some(), after.is_some());
            *before = after;
        }
        let stranger = within(2 * OBSERVED, "a stranger gets in", async || watch(url(0, 200)).await);
        assert!(tokio::time::timeout(OBSERVED, stranger).await.is_err());
        assert!(viewers.iter().flatten().all(|viewer| !viewer.is_finished()));
        up.cluster.children().start_again("edge-1").await.unwrap();
        up.stop().await;
    }

    #[tokio::test]
    async fn earlier_viewers_and_copies_of_a_players_url_count_and_an_outage_refuses_nobody() {
        let mut up = Up::start_default(&[NO_CPU_LIMIT]).await;
        let show = up.show(None).await;
        let edges = [0, 1].map(|edge| up.media_url(edge, &format!("{}.flv", show.id)));
        let earlier = crowd(2, |_| edges[0].clone()).await;
        up.configure(&show.id, json!({ "max_viewers": 5 })).await;
        let copies = crowd(10, |_| format!("{}?player_id=copied", edges[1])).await;
        let playing = || earlier.iter().chain(&copies).filter(|viewer| !viewer.is_finished()).count();
        eventually("the surplus is disconnected", async || (playing() == 5).then_some(())).await;
        assert!(watch(edges[1].clone()).await.is_none());
        earlier[0].abort();
        within(PATIENCE, "a stranger gets the free seat", async || watch(format!("{}?player_id=new", edges[1])).await)
            .await;

        up.cluster.children().kill("redis").await.unwrap();
        watch(edges[1].clone()).await.unwrap();
        up.cluster.children().start_again("redis").await.unwrap();
        eventually("the limit holds again", async || watch(edges[1].clone()).await.is_none().then_some(())).await;
        assert_eq!(playing(), 4);
        up.stop().await;
    }
}
