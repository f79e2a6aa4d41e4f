//! The access table of an event, on decoded frames: every person, phase and output.
//!
//! The rehearsal is red, the title slide after "Go live" is green, and the talk, which alone is published, is blue.

use super::rehearsal::{BLUE, GOP_FRAMES, RED, publish};
use crate::{
    operator::keystone,
    recordings::ffmpeg,
    support::{PATIENCE, Up, eventually},
};
use futures_util::future::join_all;
use proto::{
    api::{CreateStream, NewStream, RecordingState, Stream},
    session::Role,
};
use reqwest::Method;
use serde_json::{Value, json};
use std::{cell::Cell, time::Instant};
use supervisor::api::Api;
use trials::{
    media::{self, MediaError, PlayOptions},
    trial::{self, Scratch},
};

const GREEN: [u8; 3] = [0, 255, 0];

/// The colors of the first frames, without repetitions. Empty if the request is refused.
async fn colors(url: &str, frames: u32) -> String {
    let oldest = if url.contains(".m3u8") { "-live_start_index 0" } else { "" };
    let args = format!(
        "{oldest} -analyzeduration 1 -fpsprobesize 0 -i {url} -frames:v {frames} -s 2x2 -pix_fmt rgb24 -f rawvideo -"
    );
    let output = tokio::time::timeout(PATIENCE, ffmpeg(&args).output()).await.expect(url).unwrap();
    let name = |frame: &[u8]| frame.iter().zip(["red", "green", "blue"]).max().unwrap().1;
    let mut names = Vec::from_iter(output.stdout.chunks(12).map(name));
    names.dedup();
    names.join(" ")
}

struct Event<'a> {
    up: &'a Up,
    http: reqwest::Client,
    stream: Stream,
    /// Each person's best token: the audience, then managers, then those who are kept out.
    people: Vec<(&'static str, Option<String>)>,
}

impl<'a> Event<'a> {
    fn new(up: &'a Up, stream: Stream) -> Self {
        Self {
            up,
            http: reqwest::Client::builder().pool_max_idle_per_host(0).build().unwrap(),
            stream,
            people: Vec::new(),
        }
    }

    async fn post(&self, who: &Api, rest: &str, body: Value) -> Option<Value> {
        who.value(Method::POST, &format!("/v1/streams/{}{rest}", self.stream.id), Some(&body)).await.ok()
    }

    async fn command(&self, name: &str, args: &[&str]) -> String {
        let (code, out, error) = keystone(self.up, &[&["streams", name, self.stream.id.as_str()], args].concat()).await;
        assert_eq!(code, 0, "{error}");
        out
    }

    async fn invite(&mut self) {
        let [member, manager, former, other] = join_all([(); 4].map(async |()| {
            let api = trial::account(&self.up.cluster).await.unwrap();
            let me = api.value(Method::GET, "/v1/auth/me", None).await.unwrap();
            (api, me["email"].as_str().unwrap().to_owned())
        }))
        .await
        .try_into()
        .unwrap();
        self.command("audience", &["--users", &member.1]).await;
        self.command("managers", &["--add", &manager.1]).await;
        self.command("managers", &["--add", &former.1]).await;
        let link = self.command("invite", &[]).await;
        let stranger = Api::new(&self.up.cluster.admin().api);
        let guest =
            self.post(&stranger, "/tokens:open", json!({ "code": link.trim().split_once("?k=").unwrap().1 })).await;
        let text = |issued: Value| issued["token"].as_str().unwrap().to_owned();
        self.people.push(("guest", guest.map(text)));
        let accounts = [&member.0, &self.up.user, &manager.0, &former.0, &other.0, &stranger];
        for (name, api) in
            ["member", "owner", "manager", "former manager", "other account", "stranger"].into_iter().zip(accounts)
        {
            let preview = self.post(api, "/tokens", json!({ "action": "play", "preview": true })).await;
            let token = preview.or(self.post(api, "/tokens:join", json!({})).await).map(text);
            assert_eq!(token.is_none(), matches!(name, "other account" | "stranger"), "{name}");
            self.people.push((name, token));
        }
        self.command("managers", &["--remove", &former.1]).await;
    }

    async fn whep(&self, token: Option<&str>) -> String {
        let local_ip = Some(self.up.cluster.plan().options.host);
        let options = PlayOptions {
            url: self.up.whep(&self.stream.id),
            token: token.map(str::to_owned),
            local_ip,
            ..Default::default()
        };
        let viewer = match media::play(options).await {
            Err(MediaError::Refused { .. }) => return String::new(),
            viewer => viewer.unwrap(),
        };
        viewer.until(PATIENCE, |stats| stats.frames_video > 0).await.unwrap();
        let dir = Scratch::new("whep");
        let file = dir.path().join("first.h264");
        std::fs::write(&file, viewer.first_video().unwrap()).unwrap();
        viewer.stop().await.unwrap();
        colors(file.to_str().unwrap(), 1).await
    }

    /// `output` is a protocol, or what follows the stream's id in an HTTP URL.
    async fn watch(&self, output: &str, token: Option<&str>, frames: u32) -> String {
        let id = &self.stream.id;
        let cluster = &self.up.cluster;
        let (url, joint) = match output {
            "whep" => return self.whep(token).await,
            "rtmp" => (self.up.rtmp(1, id), '?'),
            "srt" => (
                format!("srt://127.0.0.1:{}?streamid=%23!::r=live/{id},m=request", cluster.plan().ports.edge_srt(0)),
                ',',
            ),
            _ => (format!("{}/live/{id}{output}", cluster.origin()), if output.contains('?') { '&' } else { '?' }),
        };
        let url = url + &token.map(|token| format!("{joint}token={token}")).unwrap_or_default();
        if !url.starts_with("http") {
            return colors(&url, frames).await;
        }
        if matches!(self.http.get(&url).send().await.unwrap().status().as_u16(), 401 | 404 | 409) {
            return String::new();
        }
        Some(colors(&url, frames).await)
            .filter(|seen| !seen.is_empty())
            .unwrap_or_else(|| "neither refused nor played".to_owned())
    }

    /// Checks what the audience sees, that managers see one of their alternatives, and that the others see nothing.
    async fn table(&self, phase: &str, (outputs, frames): (&[String], u32), audience: &str, managers: &[&str]) {
        let mut wrong = Vec::new();
        for (name, token) in &self.people {
            let allowed = match *name {
                "guest" | "member" => &[audience],
                "owner" | "manager" => managers,
                _ => &[""],
            };
            let seen = join_all(outputs.iter().map(|output| self.watch(output, token.as_deref(), frames))).await;
            let cells = outputs.iter().zip(seen).filter(|(_, seen)| !allowed.contains(&seen.as_str()));
            wrong.extend(cells.map(|(output, seen)| format!("{name} by {output}: {seen:?}")));
        }
        assert!(wrong.is_empty(), "{phase}: {wrong:#?}");
    }

    /// A recording as HLS and MP4, by its id and by clock time, and then its first picture.
    fn recorded(&self, id: impl std::fmt::Display) -> [String; 5] {
        let at = |minutes| {
            (self.stream.created_at + time::Duration::minutes(minutes))
                .format(&time::format_description::well_known::Rfc3339)
                .unwrap()
        };
        let from = at(0);
        let to = at(15);
        let range = format!("?from={from}&to={to}");
        [
            format!("/{id}.m3u8"),
            format!("/{id}.mp4"),
            format!("/timeline.m3u8{range}"),
            format!("/timeline.mp4{range}"),
            format!("/{id}.jpg"),
        ]
    }

    async fn run(&self, platform: &Stream, color: &Cell<[u8; 3]>, sent: &Cell<u32>) -> String {
        let up = self.up;
        let id = &self.stream.id;
        let publisher = up.live(id).await.session;
        self.table("rehearsal", (&live_outputs(), 1), "", &["red"]).await;
        assert!(up.recording(&self.stream).await.is_none() && up.recording(platform).await.is_none());

        // Every cache has red media when the audience comes.
        let owner = self.people[2].1.as_deref();
        assert_eq!(
            join_all([".jpg", ".m3u8", "rtmp", "whep"].map(|output| self.watch(output, owner, 1))).await,
            ["red"; 4]
        );
        eventually("a GOP has begun", async || (5..15).contains(&(sent.get() % GOP_FRAMES)).then_some(())).await;
        color.set(GREEN);
        let went_live = Instant::now();
        up.user.value(Method::PATCH, &format!("/v1/streams/{id}"), Some(&json!({ "rehearsal": false }))).await.unwrap();
        self.table("live", (&live_outputs(), 1), "green", &["red", "green"]).await;
        let recorded = self.recorded(up.recording(&self.stream).await.unwrap().id);
        eventually("it is recorded", async || (!self.watch(&recorded[2], owner, 1).await.is_empty()).then_some(()))
            .await;
        self.table("rewind", (&recorded, 1), "green", &["green"]).await;
        assert_eq!(colors(&up.complete(platform).await.mp4, u32::MAX).await, "green", "the whole restream");

        color.set(BLUE);
        let talk_starts = went_live.elapsed().as_secs() + 2;
        let last = sent.get() + 6 * GOP_FRAMES;
        eventually("the talk is over", async || (sent.get() > last).then_some(())).await;
        assert_eq!(up.live(id).await.session, publisher, "the encoder never reconnected");
        format!("{talk_starts}s")
    }
}

fn live_outputs() -> [String; 7] {
    ["whep", "rtmp", "srt", ".flv", ".m3u8?format=fmp4", ".m3u8?format=ts", ".jpg"].map(str::to_owned)
}

#[tokio::test]
async fn each_person_sees_only_their_part_of_an_event() {
    let up = Up::start_default(&[]).await;
    let body = CreateStream { title: "Town hall".to_owned(), record: true, rehearsal: true, ..CreateStream::default() };
    let NewStream { stream, stream_key, .. } = up.user.create_stream(&body).await.unwrap();
    let (platform, target) = up.recorded_stream().await;
    let (server, key) = target.rsplit_once('/').unwrap();
    let mut event = Event::new(&up, stream);
    event.invite().await;
    event.post(&up.user, "/outputs", json!({ "name": "Platform", "url": server, "stream_key": key })).await.unwrap();
    let url = format!("{server}/{stream_key}");
    let color = Cell::new(RED);
    let sent = Cell::new(0);
    let talk_starts = tokio::select! {
        () = publish("flv", &url, &color, &sent) => unreachable!(),
        at = Box::pin(event.run(&platform, &color, &sent)) => at,
    };
    event.command("end", &[]).await;
    let ready = async || up.recording(&event.stream).await.filter(|found| found.state == RecordingState::Ready);
    let recording = eventually("the recording is ready", ready).await;
    assert_eq!(recording.gaps, 0);
    let recorded = event.recorded(recording.id);
    event.table("draft", (&recorded, 1), "", &["green"]).await;
    let too_late = ["streams", "replay", event.stream.id.as_str(), &recording.id.to_string(), "--from", "1h"];
    let (_, _, error) = keystone(event.up, &too_late).await;
    assert!(error.contains("--from: must be before the end of the recording"), "{error}");
    event.command("replay", &[&recording.id.to_string(), "--from", &talk_starts]).await;
    // This keeps the trim.
    event.command("replay", &[&recording.id.to_string(), "--for", "audience"]).await;
    event.table("replay", (&recorded, 1), "blue", &["green"]).await;
    event.table("replay", (&live_outputs(), 1), "", &[""]).await;
    event.table("whole replay", (&recorded[..2], u32::MAX), "blue", &["green blue"]).await;
    up.stop().await;
}

#[tokio::test]
async fn a_rehearsal_disconnects_those_who_were_watching() {
    let up = Up::start_default(&[]).await;
    let (stream, url) = up.recorded_stream().await;
    let id = stream.id.clone();
    let _publisher = super::publish("flv", &url);
    up.live(&id).await;
    let token = up.token(&id, Role::Play).await.token;
    let mut viewers = join_all(["rtmp", "flv", "srt", "whep"].map(|by| super::watch(&up, by, &id, Some(&token)))).await;
    let first = reqwest::get(format!("{}/live/{id}.m3u8?token={token}", up.cluster.origin())).await.unwrap();
    let playlist = format!("{}/live/{}", up.cluster.origin(), first.text().await.unwrap().lines().last().unwrap());
    let plays = async || reqwest::get(&playlist).await.unwrap().status() == 200;
    eventually("everybody watches", async || (plays().await && up.live(&id).await.viewers == 5).then_some(())).await;

    let event = Event { people: vec![("member", Some(token)), ("stranger", None)], ..Event::new(&up, stream) };
    event.command("rehearse", &[]).await;
    tokio::time::timeout(PATIENCE, join_all(viewers.iter_mut().map(super::Viewer::ends))).await.unwrap();
    assert!(!plays().await && !plays().await, "neither edge continues the playlist");
    event.table("public rehearsal", (&live_outputs(), 1), "", &[]).await;
    event.command("go-live", &[]).await;
    assert_ne!(event.watch("rtmp", None, 1).await, "");
    up.stop().await;
}
