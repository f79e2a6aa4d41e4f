//! A light watch page: it makes the requests of `web/src/pages/watch.tsx` for a share link or a signed-in viewer, and decodes nothing.
//!
//! The check `alike` of each town hall fails when the two differ. Change this file together with the page.

use super::{
    client::{Client, Record, Refusal, jitter, retry_delay},
    hls,
    installation::Invitation,
    live::{self, HlsViewer},
    playout::Playout,
    staff::Employee,
    status::{Protocol, has_tracks, is_live, join_delay, prefers_hls},
    whep::{Peer, Viewer},
};
use futures_util::future::join_all;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    convert::Infallible,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use tokio::{join, select, sync::watch, time::sleep};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

const WAITING_STATUS_INTERVAL: Duration = Duration::from_secs(5);
const LIVE_STATUS_INTERVAL: Duration = Duration::from_secs(15);
/// While the tracks of a new broadcast are unknown.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(1);
const DRAIN_INTERVAL: Duration = Duration::from_secs(10);
const ATTENDANCE_INTERVAL: Duration = Duration::from_secs(30);
const TIMELINE_RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// The files that the real page has loaded so far. Their names change with every build.
pub type Files = watch::Receiver<BTreeSet<String>>;

/// Closed when it is dropped.
pub struct LightPage {
    page: Arc<Page>,
    _task: AbortOnDropHandle<()>,
}

proto::debug_fields!(LightPage {});

impl LightPage {
    pub(super) fn open(invitation: &Invitation, files: &Files, employee: Option<&Employee>) -> anyhow::Result<Self> {
        Self::start(invitation, files, None, employee)
    }

    /// A page that polls the session of `viewer`, and opens none of its own.
    pub fn without_video(invitation: &Invitation, files: &Files, viewer: &Viewer) -> anyhow::Result<Self> {
        Self::start(invitation, files, Some(viewer.session.clone()), None)
    }

    fn start(
        invitation: &Invitation,
        files: &Files,
        session: Option<String>,
        employee: Option<&Employee>,
    ) -> anyhow::Result<Self> {
        let page = Arc::new(Page {
            client: Arc::new(Client::new()?),
            stream: invitation.id(),
            has_webrtc: invitation.has_webrtc,
            files: files.clone(),
            cookie: employee.map(|employee| employee.cookie.clone()),
            token: OnceLock::new(),
            status: watch::Sender::default(),
            recording: watch::Sender::default(),
            rewind: CancellationToken::new(),
        });
        let task = tokio::spawn(Arc::clone(&page).run(invitation.clone(), session));
        Ok(Self { page, _task: AbortOnDropHandle::new(task) })
    }

    /// A page in a browser without WebRTC, which has the scripts in its cache.
    pub fn by_hls(invitation: &Invitation) -> anyhow::Result<HlsViewer> {
        let (_, files) = watch::channel(BTreeSet::new());
        let Self { page, _task } = Self::open(&invitation.without_webrtc(), &files, None)?;
        Ok(HlsViewer { client: Arc::clone(&page.client), _task })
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

    /// Closes the page with a last report, and returns for how long it has played video.
    pub(super) async fn leave(self) -> Duration {
        let watched = self.record().periods(Instant::now()).map(|period| period.end - period.start).sum();
        self.page.report_attendance().await;
        watched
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
    has_webrtc: bool,
    files: Files,
    /// The sign-in of a viewer who has no share link.
    cookie: Option<String>,
    /// The play token that it was exchanged for.
    token: OnceLock<String>,
    status: watch::Sender<Value>,
    /// The ID of the running recording.
    recording: watch::Sender<Option<String>>,
    rewind: CancellationToken,
}

impl Page {
    async fn run(self: Arc<Self>, invitation: Invitation, session: Option<String>) {
        self.get(&if self.cookie.is_some() { invitation.page() } else { invitation.link() }).await;
        self.load_files().await;
        let token = async {
            match &self.cookie {
                Some(cookie) => self.join(cookie).await,
                None => self.exchange(&invitation.code).await,
            }
        };
        let (token, _) = join!(Box::pin(token), self.get("/api/v1/site"));
        let player = async {
            match &session {
                Some(session) => match self.poll_drain(session).await {},
                None => Box::pin(self.play(&token)).await,
            }
        };
        join!(self.poll_status(&token), self.show_recording(&token), self.attend(), player);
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
        let path = format!("/api/v1/streams/{}/tokens:open", self.stream);
        let request = || self.client.request(Method::POST, &path).json(&json!({ "code": code }));
        join!(self.read_field("token", request), self.get("/api/v1/auth/register")).0
    }

    async fn join(&self, cookie: &str) -> String {
        let refresh = || {
            self.client
                .request(Method::POST, "/api/v1/auth/refresh?session=cookie")
                .header("x-keystone", "1")
                .header("cookie", cookie)
        };
        let bearer = self.read_field("access_token", refresh).await;
        let request = |method, rest: &str| {
            self.client.request(method, &format!("/api/v1/streams/{}{rest}", self.stream)).bearer_auth(&bearer)
        };
        // The page reads the stream, and so does its player before it asks for a token.
        for _ in 0..2 {
            self.read_field("id", || request(Method::GET, "")).await;
        }
        let token = self.read_field("token", || request(Method::POST, "/tokens:join")).await;
        self.token.get_or_init(|| token).clone()
    }

    /// Repeats a request until it succeeds.
    async fn read_field(&self, field: &str, request: impl Fn() -> RequestBuilder) -> String {
        let mut tries = 0;
        loop {
            let response = self.client.send(request()).await;
            match response.and_then(|response| Ok(serde_json::from_value(response.json()?[field].take())?)) {
                Ok(text) => return text,
                Err(error) => self.back_off(&error, &mut tries).await,
            }
        }
    }

    /// As in `web/src/pages/event/presence.tsx`.
    async fn attend(&self) {
        while self.cookie.is_some() {
            sleep(ATTENDANCE_INTERVAL).await;
            self.report_attendance().await;
        }
    }

    async fn report_attendance(&self) {
        let now = Instant::now();
        let span = |std::ops::Range::<Instant> { start, end }| json!({ "age_ms": (now - start).as_millis(), "duration_ms": (end - start).as_millis() });
        let spans: Vec<_> = self.client.record().periods(now).map(span).collect();
        let request = self.client.request(Method::POST, &format!("/api/v1/streams/{}/attendance", self.stream));
        if !spans.is_empty()
            && let Err(error) =
                self.client.send(request.json(&json!({ "token": self.token.get(), "spans": spans }))).await
        {
            self.client.fail(&error);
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

    /// The date at which the seek bar starts. A new recording is not listed at once.
    async fn read_timeline(&self, token: &str) -> String {
        let mut tries = 0;
        loop {
            let timeline = self.get(&format!("/api/v1/streams/{}/timeline?token={token}", self.stream)).await;
            if let Some(from) = timeline["spans"][0]["from"].as_str() {
                return from.to_owned();
            }
            tries += 1;
            sleep(TIMELINE_RETRY_INTERVAL * tries).await;
        }
    }

    /// Loads the thumbnail of the recording's card, which may not exist yet, and the timeline for the seek bar.
    async fn show_recording(&self, token: &str) {
        drop(self.recording.subscribe().wait_for(Option::is_some).await);
        if let Err(error) = self.client.get(&format!("/live/{}.jpg?at=0&token={token}", self.stream)).await
            && !matches!(error.downcast_ref(), Some(Refusal { status: 404, .. }))
        {
            self.client.fail(&error);
        }
        self.read_timeline(token).await;
    }

    fn protocol(&self, status: &Value) -> Protocol {
        if self.has_webrtc && !prefers_hls(status) { Protocol::WebRtc } else { Protocol::Hls }
    }

    async fn play(&self, token: &str) {
        self.until_status(|status| !status.is_null()).await;
        while !self.rewind.is_cancelled() {
            let protocol = self.protocol(&self.status.borrow());
            let mut session = None;
            select! {
                biased;
                () = self.until_status(|status| self.protocol(status) != protocol) => {}
                () = self.rewind.cancelled() => {}
                () = self.play_live(token, protocol, &mut session) => {}
            }
            self.close(session).await;
        }
        self.load_files().await;
        // The seek bar reads the timeline again when it appears.
        let from = self.read_timeline(token).await;
        let url = |suffix: &str| format!("/live/{}/timeline{suffix}?token={token}", self.stream);
        let playlist = format!("{}&player_id={}", url(".m3u8"), self.client.player_id);
        let Err(error) = hls::play_timeline(&self.client, &playlist, &url("/captions.json"), &from).await;
        self.client.fail(&error);
    }

    async fn play_live(&self, token: &str, protocol: Protocol, session: &mut Option<String>) {
        let playlist = format!("/live/{}.m3u8?segments=short&video=h264&audio=0&token={token}", self.stream);
        // Only WebRTC waits for the tracks, because it could start a transcoder.
        let has_started = if protocol == Protocol::Hls { is_live } else { has_tracks };
        let mut tries = 0;
        let mut peer = None;
        loop {
            let had_started = has_started(&self.status.borrow());
            self.load_files().await;
            let Err(error) = match protocol {
                Protocol::Hls => live::play_as_page(&self.client, &playlist).await,
                Protocol::WebRtc => self.play_whep(token, &mut peer, session).await,
            };
            self.close(session.take()).await;
            if had_started || !error.downcast_ref().is_some_and(Refusal::is_not_live) {
                self.back_off(&error, &mut tries).await;
            }
            self.until_status(is_live).await;
            let delay = if had_started { Duration::ZERO } else { join_delay(&self.status.borrow()) };
            join!(self.until_status(has_started), sleep(delay));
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
