//! A private, recorded stream that reaches both edges from the client's host.

use super::{
    clients::{HEALTHY_TIMEOUT, Lab, ingest_url},
    network::Host,
    page::longest_silence,
};
use crate::{
    expected::{Check, measure},
    matrix::{Programme, ffmpeg, poll, unroll},
};
use anyhow::{Context as _, bail};
use proto::api::{CreateStream, NewStream, Recording, RecordingState};
use reqwest::Method;
use serde_json::{Value, json};
use std::{
    fs::{self, File},
    time::Duration,
};
use tokio::{process::Child, time::sleep};

/// The options of docs/reconnect.md.
const TEE: &str = "-f tee -use_fifo 1 -fifo_options \
    attempt_recovery=1:recover_any_error=1:recovery_wait_time=1:drop_pkts_on_overflow=1:restart_with_keyframe=1:queue_size=1000";
/// Other bytes than the primary's, with a keyframe every 2 s.
const BACKUP_VIDEO: &str = "-c:v libx264 -preset ultrafast -g 60";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standby {
    /// A second encoder.
    Backup,
    /// A second output of the same encoder.
    Twin,
}

pub(super) struct Redundant {
    pub(super) created: NewStream,
    /// The end of its share link.
    pub(super) link: String,
    pub(super) token: String,
    standby: Standby,
    programme: Programme,
    /// The primary comes first.
    pub(super) encoders: Vec<Child>,
}

impl Redundant {
    pub(super) async fn start(lab: &Lab, standby: Standby, video: &'static str) -> anyhow::Result<Self> {
        let api = &lab.deployment.api;
        let created = api
            .create_stream(&CreateStream { title: "Broadcast".to_owned(), record: true, ..CreateStream::default() })
            .await?;
        let share = serde_json::from_value(json!({ "action": "play", "link": true }))?;
        let issued = api.create_token(&created.stream.id, &share).await?;
        let link = format!("{}?k={}", created.stream.id, issued.code.context("the link has no code")?);
        let primary = ingest_url(&created, Host::EdgeA);
        let backup = ingest_url(&created, Host::EdgeB) + "&backup=1";
        let encode = |programme: &Programme, output: String| {
            let args = format!(
                "-loglevel warning -analyzeduration 500000 -f flv -i pipe:0 -map 0:v -map 0:a -c copy {output}"
            );
            let log = File::options().create(true).append(true).open(lab.logs.join("encoders.log"))?;
            programme.feed(Host::Client.command("ffmpeg", &args).stderr(log))
        };
        if standby == Standby::Backup {
            // This fills the cache, so that both programmes start together.
            Programme::start(&lab.root, BACKUP_VIDEO).await?;
        }
        let programme = Programme::start(&lab.root, video).await?;
        let encoders = match standby {
            Standby::Twin => vec![encode(&programme, format!("{TEE} [f=flv]{primary}|[f=flv]{backup}"))?],
            Standby::Backup => vec![
                encode(&programme, format!("-f flv {primary}"))?,
                encode(&Programme::start(&lab.root, BACKUP_VIDEO).await?, format!("-f flv {backup}"))?,
            ],
        };
        Ok(Self { created, link, token: issued.token, standby, programme, encoders })
    }

    async fn call(&self, lab: &Lab, method: Method, path: &str) -> anyhow::Result<Value> {
        Ok(lab.deployment.api.value(method, &format!("/v1/streams/{}/{path}", self.created.stream.id), None).await?)
    }

    /// Waits until the standby can take over. Returns the edge that is on air, and the other.
    pub(super) async fn edges(&self, lab: &Lab) -> anyhow::Result<[Host; 2]> {
        let mut health = Value::Null;
        let is_ready = poll(HEALTHY_TIMEOUT, async || {
            health = self.call(lab, Method::GET, "health").await.ok()?;
            let is_twin = health["standby"]["twin"] == true;
            (health["standby"]["state"] == "ready" && is_twin == (self.standby == Standby::Twin)).then_some(())
        });
        is_ready.await.with_context(|| format!("the standby is not ready: {}", health["standby"]))?;
        Ok(if health["standby"]["encoder"] == "backup" { Host::EDGES } else { [Host::EdgeB, Host::EdgeA] })
    }

    async fn recording(&self, lab: &Lab) -> anyhow::Result<Recording> {
        let list: Vec<Recording> =
            serde_json::from_value(self.call(lab, Method::GET, "recordings").await?["items"].take())?;
        match <[Recording; 1]>::try_from(list) {
            Ok([recording]) => Ok(recording),
            Err(list) => bail!("the broadcast has {} recordings", list.len()),
        }
    }

    /// Stops the recording. Its download must have each frame that was sent until now, once and in order, and their audio.
    pub(super) async fn check_recording(&self, lab: &Lab, name: &str) -> anyhow::Result<Check> {
        /// A stopped recording ends with its last complete segment.
        const TAIL: Duration = Duration::from_secs(3);
        /// The clip's loop has one silent AAC frame, which also spoils the blocks around it.
        const SILENCE_MAX: Duration = Duration::from_millis(65);
        let sent = self.programme.frames_sent();
        let id = self.recording(lab).await?.id;
        sleep(TAIL).await;
        self.call(lab, Method::POST, &format!("recordings/{id}:stop")).await?;
        let ready =
            async || self.recording(lab).await.ok().filter(|recording| recording.state == RecordingState::Ready);
        let Recording { mp4, gaps, .. } =
            poll(HEALTHY_TIMEOUT, ready).await.context("the recording is not completed")?;
        let download = reqwest::Client::new().get(mp4).bearer_auth(&self.token).send().await?.error_for_status()?;
        fs::write(lab.logs.join("recording.mp4"), download.bytes().await?)?;
        let mut playback = ffmpeg::decode("recording.mp4", &lab.logs, "recording").await?;
        unroll(&mut playback.frames);
        let mut next = 0;
        let mut jumps = Vec::new();
        let mut end_ms = 0.0;
        for (number, at_ms) in playback.frames.iter().filter_map(|frame| Some((frame.number?, frame.at_ms))) {
            if next < sent {
                jumps.extend((number != next).then_some(next..number));
                next = number + 1;
                end_ms = at_ms;
            }
        }
        let silence = longest_silence(playback.frames.first().map_or(0.0, |frame| frame.at_ms), &playback, end_ms)?;
        let figure = format!(
            "it reaches frame {next} of {sent}, lacks {jumps:?} and at most {silence:.0?} of audio, and reports {gaps} gaps"
        );
        Ok(measure(name, next >= sent && jumps.is_empty() && silence <= SILENCE_MAX && gaps == 0, &figure))
    }
}
