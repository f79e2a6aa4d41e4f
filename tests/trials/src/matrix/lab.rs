//! A running cluster as the cases use it, and one case's stream on it.

use super::{
    EdgeAddress,
    browser::Browser,
    case::{BrowserVideo, Case, Credential, Output, PageMode, Publisher},
    edge_address, ffmpeg,
};
use crate::trial;
use proto::{
    api::{CreateStream, VideoMode},
    stream::Visibility,
};
use reqwest::Method;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};
use supervisor::{api::Api, cluster::Cluster};
use tokio::{process::Command, sync::Mutex, time::Instant};

const SRT_PASSPHRASE: &str = "keystone-matrix-passphrase";
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// An access token is valid for 15 minutes, most of which the longest case needs.
const SIGN_IN_INTERVAL: Duration = Duration::from_secs(60);
const READ_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) struct Lab<'a> {
    cluster: &'a Cluster,
    accounts: Mutex<Option<Accounts>>,
    pub(crate) browser: &'a Browser,
    /// The process ID of each service, by name.
    pub(crate) processes: BTreeMap<String, u32>,
    /// The repository.
    pub(crate) root: &'a Path,
    pub(crate) http: reqwest::Client,
    /// Caddy, which serves the watch page and balances over both edges.
    pub(crate) origin: String,
    pub(crate) ingest: EdgeAddress,
    pub(crate) ingest_rtc: SocketAddr,
    pub(crate) egress: EdgeAddress,
}

impl<'a> Lab<'a> {
    pub(crate) fn new(cluster: &'a mut Cluster, browser: &'a Browser, root: &'a Path) -> anyhow::Result<Self> {
        let processes = cluster.children().running().into_iter().map(|(name, pid)| (name.to_owned(), pid)).collect();
        let cluster = &*cluster;
        Ok(Self {
            cluster,
            accounts: Mutex::default(),
            browser,
            processes,
            root,
            http: reqwest::Client::builder().no_proxy().read_timeout(READ_TIMEOUT).build()?,
            origin: cluster.origin(),
            ingest: edge_address(cluster, 0),
            ingest_rtc: SocketAddr::new(cluster.plan().options.host, cluster.plan().ports.edge_rtc(0)),
            egress: edge_address(cluster, 1),
        })
    }

    pub(crate) fn python(&self) -> PathBuf {
        self.root.join(".keystone/venv/bin/python")
    }

    /// The same arguments for the pinned FFmpeg. The system's may be too old for WHIP and Enhanced RTMP.
    pub(crate) async fn with_recent_ffmpeg(&self, command: &Command) -> anyhow::Result<Command> {
        let script = "import imageio_ffmpeg; print(imageio_ffmpeg.get_ffmpeg_exe(), end='')";
        let program = String::from_utf8(ffmpeg::run(ffmpeg::program(self.python(), "-c").arg(script)).await?)?;
        let mut recent = ffmpeg::program(program, "");
        recent.args(command.as_std().get_args());
        Ok(recent)
    }

    /// An administrator and a streamer whose access tokens outlast a case.
    async fn accounts(&self) -> anyhow::Result<Accounts> {
        let mut cached = self.accounts.lock().await;
        if let Some(accounts) = cached.as_ref().filter(|accounts| accounts.signed_in.elapsed() < SIGN_IN_INTERVAL) {
            return Ok(accounts.clone());
        }
        let admin = trial::admin(self.cluster).await?;
        let owner = trial::account(self.cluster).await?;
        Ok(cached.insert(Accounts { owner, admin, signed_in: Instant::now() }).clone())
    }
}

#[derive(Clone)]
pub(crate) struct Accounts {
    signed_in: Instant,
    pub(crate) owner: Api,
    pub(crate) admin: Api,
}

pub(crate) struct Stream<'a> {
    pub(crate) lab: &'a Lab<'a>,
    pub(crate) accounts: Accounts,
    pub(crate) case: &'a Case,
    pub(crate) id: String,
    pub(crate) key: String,
    /// Holds the captures and the clients' logs.
    pub(crate) dir: PathBuf,
}

impl<'a> Stream<'a> {
    pub(crate) async fn create(lab: &'a Lab<'a>, case: &'a Case) -> anyhow::Result<Self> {
        let title = case.name.clone();
        let record = case.plays(Output::Recording) || case.plays(Output::Mp4);
        let ladder = case
            .rendition()
            .filter(|_| case.publisher != Publisher::Chromium(BrowserVideo::Simulcast))
            .map(|name| vec![name]);
        let body = CreateStream {
            title,
            record,
            ladder,
            video: case.converted.then_some(VideoMode::H264),
            real_time: case.page == PageMode::RealTime,
            visibility: Visibility::Public,
            ..CreateStream::default()
        };
        let accounts = lab.accounts().await?;
        let created = accounts.owner.create_stream(&body).await?;
        let id = created.stream.id.to_string();
        if case.credential == Credential::WithPassphrase {
            let body = json!({ "passphrase": SRT_PASSPHRASE });
            accounts.owner.value(Method::PUT, &format!("/v1/streams/{id}/srt-passphrase"), Some(&body)).await?;
        }
        let dir = lab.cluster.plan().data.join("cases").join(format!("{}.{id}", case.name));
        std::fs::create_dir_all(&dir)?;
        Ok(Self { lab, accounts, case, id, key: created.stream_key, dir })
    }

    /// Gets `/v1/streams/{id}` followed by `path`, as the owner.
    pub(crate) async fn get(&self, path: &str) -> anyhow::Result<Value> {
        Ok(self.accounts.owner.value(Method::GET, &format!("/v1/streams/{}{path}", self.id), None).await?)
    }

    pub(crate) async fn post(&self, path: &str, body: Option<&Value>) -> anyhow::Result<Value> {
        Ok(self.accounts.owner.value(Method::POST, &format!("/v1/streams/{}{path}", self.id), body).await?)
    }

    pub(crate) async fn is_live(&self) -> Option<bool> {
        Some(self.get("").await.ok()?["live"].is_object())
    }

    pub(crate) async fn open_sessions(&self) -> anyhow::Result<Vec<Value>> {
        let page =
            self.accounts.admin.value(Method::GET, &format!("/v1/sessions?limit=200&stream={}", self.id), None).await?;
        let sessions = page["items"].as_array().into_iter().flatten();
        Ok(sessions.filter(|session| session["closed_at"].is_null()).cloned().collect())
    }

    pub(crate) fn whep_url(&self) -> String {
        let query = self.case.rendition().map(|name| format!("?rendition={}", name.as_str())).unwrap_or_default();
        format!("{}/rtc/v1/whep/{}{query}", self.lab.egress.http, self.id)
    }

    pub(crate) fn srt_url(&self, edge: &EdgeAddress) -> String {
        let encrypted = self.case.credential == Credential::WithPassphrase;
        let secret = if encrypted { format!("&passphrase={SRT_PASSPHRASE}&pbkeylen=16") } else { String::new() };
        format!("srt://{}?mode=caller{secret}", edge.srt)
    }
}

/// Polls until there is a value, or `timeout` has passed.
pub(crate) async fn poll<T>(timeout: Duration, mut attempt: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + timeout;
    loop {
        let value = attempt().await;
        if value.is_some() || Instant::now() >= deadline {
            return value;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
