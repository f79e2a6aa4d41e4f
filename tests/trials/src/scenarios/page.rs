//! A light watch page: it makes the requests of `web/src/pages/watch.tsx` for a share link, and decodes nothing.
//!
//! The check `town-hall.alike` fails when the two differ. Change this file together with the page.

use super::{
    client::{Client, Record, Refusal, jitter, retry_delay},
    hls,
    installation::Invitation,
    playout::Playout,
    whep::{Peer, Viewer},
};
use futures_util::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{join, select, sync::watch, time::sleep};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

const WAITING_STATUS_INTERVAL: Duration = Duration::from_secs(5);
const LIVE_STATUS_INTERVAL: Duration = Duration::from_secs(15);
/// While the tracks of a new broadcast are unknown.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(1);
const JOINS_AT_ONCE: u64 = 100;
const JOIN_SPREAD_STEP_MS: u64 = 15;
const JOIN_SPREAD_MAX: Duration = Duration::from_secs(15);
const DRAIN_INTERVAL: Duration = Duration::from_secs(10);
const LENGTH_RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// The files that the real page has loaded so far. Their names change with every build.
pub type Files = watch::Receiver<BTreeSet<String>>;

/// Closed when it is dropped.
pub struct LightPage {
    page: Arc<Page>,
    _task: AbortOnDropHandle<()>,
}

proto::debug_fields!(LightPage {});

impl LightPage {
    pub(super) fn open(invitation: &Invitation, files: &Files) -> anyhow::Result<Self> {
        Self::start(invitation, files, None)
    }

    /// A page that polls the session of `viewer`, and opens none of its own.
    pub fn without_video(invitation: &Invitation, files: &Files, viewer: &Viewer) -> anyhow::Result<Self> {
        Self::start(invitation, files, Some(viewer.session.clone()))
    }

    fn start(invitation: &Invitation, files: &Files, session: Option<String>) -> anyhow::Result<Self> {
        let page = Arc::new(Page {
            client: Arc::new(Client::new()?),
            stream: invitation.id(),
            files: files.clone(),
            status: watch::Sender::default(),
            recording: watch::Sender::default(),
            rewind: CancellationToken::new(),
        });
        let task = tokio::spawn(Arc::clone(&page).run(invitation.clone(), session));
        Ok(Self { page, _task: AbortOnDropHandle::new(task) })
    }

    /// Whether it has read the stream's status.
    pub fn is_open(&self) -> bool {
        !self.page.status.borrow().is_null()
    }

    /// How many of its requests were refused or have failed.
    pub fn failures(&self) -> u32 {
        self.page.client.record().failures.values().sum()
    }

    pub(super) fn live(&self) -> Playout {
        self.page.client.record().live
    }

    pub(super) fn record(&self) -> Record {
        self.page.client.record().clone()
    }

    /// Goes to the beginning of the recording.
    pub(super) fn rewind(&self) {
        self.page.client.record().rewound_at = Some(Instant::now());
        self.page.rewind.cancel();
    }
}

struct Page {
    client: Arc<Client>,
    stream: String,
    files: Files,
    status: watch::Sender<Value>,
    /// The ID of the running recording.
    recording: watch::Sender<Option<String>>,
    rewind: CancellationToken,
}

impl Page {
    async fn run(self: Arc<Self>, invitation: Invitation, session: Option<String>) {
        self.get(&invitation.link()).await;
        self.load_files().await;
        let (token, ..) =
            join!(self.exchange(&invitation.code), self.get("/api/v1/site"), self.get("/api/v1/auth/register"));
        let player = async {
            match &session {
                Some(session) => match self.poll_drain(session).await {},
                None => Box::pin(self.play(&token)).await,
            }
        };
        join!(self.poll_status(&token), self.show_recording(&token), player);
    }

    /// The JSON of the response, or null.
    async fn get(&self, target: &str) -> Value {
        let response = self.client.get(target).await.inspect_err(|error| self.client.fail(error)).ok();
        let response = response.filter(|response| response.header("content-type") == Some("application/json"));
        response.and_then(|response| response.json().inspect_err(|error| self.client.fail(error)).ok()).into()
    }

    async fn load_files(&self) {
        let mut files = self.files.borrow().clone();
        files.retain(|file| !self.client.record().requests.contains_key(&format!("GET {file}")));
        join_all(files.iter().map(|file| self.get(file))).await;
    }

    async fn exchange(&self, code: &str) -> String {
        let (path, mut tries) = (format!("/api/v1/streams/{}/tokens:open", self.stream), 0);
        loop {
            let response =
                self.client.send(self.client.request(Method::POST, &path).json(&json!({ "code": code }))).await;
            match response.and_then(|response| Ok(serde_json::from_value(response.json()?["token"].take())?)) {
                Ok(token) => return token,
                Err(error) => self.back_off(&error, &mut tries).await,
            }
        }
    }

    async fn back_off(&self, error: &anyhow::Error, tries: &mut u32) {
        if !error.downcast_ref().is_some_and(Refusal::is_not_live) {
            self.client.fail(error);
        }
        *tries += 1;
        sleep(retry_delay(error, *tries)).await;
    }

    async fn poll_status(&self, token: &str) {
        loop {
            let status = self.get(&format!("/api/v1/streams/{}?token={token}", self.stream)).await;
            if !status.is_null() {
                let before = self.status.send_replace(status.clone());
                let version = &status["recordings_version"];
                if version.is_null() || *version != before["recordings_version"] {
                    self.read_recordings(token).await;
                }
            }
            let interval = match (is_live(&status), has_tracks(&status)) {
                (false, _) => WAITING_STATUS_INTERVAL,
                (true, false) => INSPECTION_INTERVAL,
                (true, true) => LIVE_STATUS_INTERVAL,
            };
            sleep(interval).await;
        }
    }

    async fn read_recordings(&self, token: &str) {
        let list = self.get(&format!("/api/v1/streams/{}/recordings?limit=24&token={token}", self.stream)).await;
        if let Some(id) = list["items"][0]["id"].as_str() {
            self.recording.send_replace(Some(id.to_owned()));
        }
    }

    async fn until_status(&self, holds: impl Fn(&Value) -> bool) {
        drop(self.status.subscribe().wait_for(holds).await);
    }

    async fn recording_url(&self, token: &str) -> String {
        let id = self.recording.subscribe().wait_for(Option::is_some).await.ok().and_then(|id| id.clone());
        format!("/live/{}/{}.m3u8?token={token}", self.stream, id.unwrap_or_default())
    }

    /// Loads the thumbnail of the recording's card, and the playlist for the seek bar.
    async fn show_recording(&self, token: &str) {
        let (url, mut tries) = (self.recording_url(token).await, 0);
        self.exists(&format!("/live/{}.jpg?at=0&token={token}", self.stream)).await;
        while !self.exists(&url).await {
            tries += 1;
            sleep(LENGTH_RETRY_INTERVAL * tries).await;
        }
    }

    /// Gets something that a new broadcast may not have yet.
    async fn exists(&self, target: &str) -> bool {
        let Err(error) = self.client.get(target).await else { return true };
        if !matches!(error.downcast_ref(), Some(Refusal { status: 404, .. })) {
            self.client.fail(&error);
        }
        false
    }

    async fn play(&self, token: &str) {
        self.until_status(|status| !status.is_null()).await;
        while !self.rewind.is_cancelled() {
            let (by_hls, mut session) = (prefers_hls(&self.status.borrow()), None);
            select! {
                biased;
                () = self.until_status(|status| prefers_hls(status) != by_hls) => {}
                () = self.rewind.cancelled() => {}
                () = self.play_live(token, by_hls, &mut session) => {}
            }
            self.close(session).await;
        }
        self.load_files().await;
        let url = self.recording_url(token).await;
        // The seek bar reads the length again when it appears.
        let (Err(error), _) = join!(hls::play_recording(&self.client, &url), self.get(&url));
        self.client.fail(&error);
    }

    async fn play_live(&self, token: &str, by_hls: bool, session: &mut Option<String>) {
        let (mut tries, mut peer) = (0, None);
        loop {
            let had_started = has_tracks(&self.status.borrow());
            self.load_files().await;
            let Err(error) = if by_hls {
                hls::play_live(&self.client, &format!("/live/{}.m3u8?segments=short&token={token}", self.stream)).await
            } else {
                self.play_whep(token, &mut peer, session).await
            };
            self.close(session.take()).await;
            if had_started || !error.downcast_ref().is_some_and(Refusal::is_not_live) {
                self.back_off(&error, &mut tries).await;
            }
            self.until_status(is_live).await;
            let delay = if had_started { Duration::ZERO } else { join_delay(&self.status.borrow()) };
            join!(self.until_status(has_tracks), sleep(delay));
        }
    }

    /// `spare` keeps a peer whose offer was refused, which saves making another certificate.
    async fn play_whep(
        &self,
        token: &str,
        spare: &mut Option<Peer>,
        session: &mut Option<String>,
    ) -> anyhow::Result<Infallible> {
        let mut peer = spare.take().map_or_else(Peer::new, Ok)?;
        let url = match peer.offer(&self.client, &self.stream, token).await {
            Ok(url) => session.insert(url),
            Err(error) => {
                *spare = Some(peer);
                return Err(error);
            }
        };
        select! {
            failed = peer.receive(&self.client) => failed,
            never = self.poll_drain(url) => Ok(never),
        }
    }

    async fn poll_drain(&self, session: &str) -> Infallible {
        loop {
            sleep(jitter(DRAIN_INTERVAL, 0.5..1.5)).await;
            self.get(&format!("{session}?check=drain")).await;
        }
    }

    async fn close(&self, session: Option<String>) {
        let Some(url) = session else { return };
        if let Err(error) = self.client.send(self.client.request(Method::DELETE, &format!("{url}?stalled_ms=0"))).await
        {
            self.client.fail(&error);
        }
    }
}

/// As in `web/src/play/join-delay.ts`.
fn join_delay(status: &Value) -> Duration {
    let [audience, viewers] = ["audience", "viewers"].map(|field| status["live"][field].as_u64().unwrap_or(0));
    let spread = Duration::from_millis(audience.saturating_sub(viewers + JOINS_AT_ONCE) * JOIN_SPREAD_STEP_MS);
    jitter(spread.min(JOIN_SPREAD_MAX), 0.0..1.0)
}

fn is_live(status: &Value) -> bool {
    !status["live"].is_null()
}

fn has_tracks(status: &Value) -> bool {
    !status["live"]["media"].is_null()
}

/// The choice of "Automatic", for an audience that does not shrink.
fn prefers_hls(status: &Value) -> bool {
    let (live, media) = (&status["live"], &status["live"]["media"]);
    let is_small = live["audience"].as_u64().unwrap_or(0) < media["webrtc_from_viewers"].as_u64().unwrap_or(0);
    media["webrtc"] == false || (is_small && status["real_time"] != true)
}
