//! A public stream becomes private while people watch it by every protocol: strangers are cut at once, whoever showed a token goes on.

mod event;
mod rehearsal;

use crate::support::{PATIENCE, Up, eventually};
use proto::{
    StreamId,
    api::{CreateStream, NewStream},
    session::Role,
    stream::Visibility,
};
use reqwest::Method;
use serde_json::json;
use std::{process::Stdio, time::Duration};
use tokio::process::{Child, Command};
use trials::media::{self, PlayOptions, SessionHandle};

/// A viewer that is sent 25 pictures a second and gets none for this long gets none any more.
const SILENCE: Duration = Duration::from_secs(1);

/// Somebody who watches.
enum Viewer {
    Ffmpeg(Child),
    Webrtc(Box<SessionHandle>),
}

impl Viewer {
    /// Returns when nothing comes any more.
    async fn ends(&mut self) {
        match self {
            Self::Ffmpeg(child) => drop(child.wait().await.unwrap()),
            Self::Webrtc(session) => {
                let mut stats = session.watch();
                while let Ok(Ok(())) = tokio::time::timeout(SILENCE, stats.changed()).await {}
            }
        }
    }
}

async fn watch(up: &Up, by: &str, id: &StreamId, token: Option<&str>) -> Viewer {
    let ports = &up.cluster.plan().ports;
    let query = token.map(|token| format!("?token={token}")).unwrap_or_default();
    let url = match by {
        "rtmp" => format!("rtmp://127.0.0.1:{}/live/{id}{query}", ports.edge_rtmp(1)),
        "flv" => format!("{}/live/{id}.flv{query}", up.cluster.origin()),
        "srt" => {
            let token = token.map(|token| format!(",token={token}")).unwrap_or_default();
            format!("srt://127.0.0.1:{}?streamid=%23!::r=live/{id},m=request{token}", ports.edge_srt(1))
        }
        _ => {
            let local_ip = Some(up.cluster.plan().options.host);
            let options =
                PlayOptions { url: up.whep(id), token: token.map(str::to_owned), local_ip, ..Default::default() };
            return Viewer::Webrtc(Box::new(media::play(options).await.unwrap()));
        }
    };
    let mut command = Command::new("ffmpeg");
    command.args(["-nostdin", "-hide_banner", "-loglevel", "error", "-i", &url, "-map", "0:v", "-f", "null", "-"]);
    Viewer::Ffmpeg(command.stdin(Stdio::null()).kill_on_drop(true).spawn().expect("`make setup` installs ffmpeg"))
}

fn publish(format: &str, url: &str) -> Child {
    let args = "-nostdin -hide_banner -loglevel error -re -f lavfi -i testsrc2=size=160x90:rate=25 -f lavfi -i sine \
                -c:v libx264 -preset ultrafast -profile:v baseline -tune zerolatency -g 25 -pix_fmt yuv420p -c:a aac -aac_coder fast -f";
    let mut command = Command::new("ffmpeg");
    command.args(args.split_whitespace()).args([format, url]).stdin(Stdio::null()).kill_on_drop(true);
    command.spawn().expect("`make setup` installs ffmpeg")
}

pub(crate) async fn becomes_private(up: &Up, (format, address): (&str, &str), kinds: &[&str]) {
    let body =
        CreateStream { title: "Becomes private".to_owned(), visibility: Visibility::Public, ..CreateStream::default() };
    let NewStream { stream, stream_key, .. } = up.user.create_stream(&body).await.unwrap();
    let id = stream.id;
    let mut publisher = publish(format, &address.replace("ID", id.as_str()).replace("KEY", &stream_key));
    eventually("it is live", async || up.user.stream(&id).await.ok()?.live).await;
    let playlist = format!("{}/live/{id}.m3u8", up.cluster.origin());
    let own = eventually("there is a playlist", async || {
        let first = reqwest::get(&playlist).await.ok()?.error_for_status().ok()?.text().await.ok()?;
        Some(format!("{}/live/{}", up.cluster.origin(), first.lines().last()?))
    })
    .await;
    let list = reqwest::get(&own).await.unwrap().text().await.unwrap();
    let segment = format!("{}/live/{}", up.cluster.origin(), crate::hls::tag_uri(&list, "#EXT-X-PART:").unwrap());
    assert_eq!(reqwest::get(&segment).await.unwrap().status(), 200);

    let token = up.token(&id, Role::Play).await.token;
    let mut strangers = Vec::new();
    let mut known = Vec::new();
    for kind in kinds {
        strangers.push(watch(up, kind, &id, None).await);
        known.push(watch(up, kind, &id, Some(&token)).await);
    }
    let sessions = async || {
        let path = format!("/v1/streams/{id}/sessions?role=play");
        let all = up.user.value(Method::GET, &path, None).await.unwrap()["items"].as_array().unwrap().clone();
        all.into_iter().filter(|session| session["protocol"] != "hls").count()
    };
    eventually("everybody watches", async || (sessions().await == 2 * kinds.len()).then_some(())).await;

    let private = json!({ "visibility": "private" });
    up.user.value(Method::PATCH, &format!("/v1/streams/{id}"), Some(&private)).await.unwrap();
    for url in [&own, &segment, &playlist] {
        // Both edges take their turn.
        eventually("every edge refuses it", async || {
            let status = async || reqwest::get(url).await.unwrap().status();
            (status().await == 401 && status().await == 401).then_some(())
        })
        .await;
    }
    for (stranger, kind) in strangers.iter_mut().zip(kinds) {
        assert!(tokio::time::timeout(PATIENCE, stranger.ends()).await.is_ok(), "{kind} goes on");
    }
    assert_eq!(sessions().await, kinds.len(), "whoever showed a token stays");
    for (viewer, kind) in known.iter_mut().zip(kinds) {
        assert!(tokio::time::timeout(2 * SILENCE, viewer.ends()).await.is_err(), "{kind} with a token ended");
    }
    publisher.kill().await.unwrap();
    tokio::time::timeout(PATIENCE, publisher.wait()).await.unwrap().unwrap();
}
