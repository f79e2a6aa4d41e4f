//! Starting a cluster for one test.
use proto::{
    api::{CreateStream, CreateToken, IssuedToken, Live, Stream},
    ids::StreamId,
    session::Role,
    stream::Visibility,
};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use supervisor::{
    api::Api,
    cluster::Cluster,
    config::{Config, Media},
    plan::Options,
};
use tokio::process::{Child, Command};
pub(crate) use trials::trial::Scratch;
use trials::{
    media::{self, PlayOptions, PublishOptions, SessionHandle, Source, TestPicture},
    trial::{self, Place},
};

/// Longest wait for anything; a condition that holds returns at once.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);
/// For tests that wait for the end of a broadcast whose encoder was lost.
pub(crate) const SHORT_RECONNECT_WINDOW: (&str, &str) = ("RECONNECT_WINDOW_SECONDS", "1");

/// The checkout.
pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_path_buf()
}

/// One of our programs that other crates make.
pub(crate) fn program(name: &'static str) -> PathBuf {
    supervisor::tools::ours(&Config::from_process().unwrap(), name).unwrap_or_else(|error| panic!("{error}"))
}

/// A single process, so that killing it leaves no workers.
pub(crate) fn nginx(program: &Path, dir: &Path, site: &str) -> Child {
    let paths =
        ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|name| format!("{name}_temp_path {name};")).concat();
    let main = "daemon off; master_process off; pid pid; error_log stderr; events {}";
    std::fs::write(dir.join("nginx.conf"), format!("{main} http {{ access_log off; {paths}\n{site} }}")).unwrap();
    Command::new(program).args(["-c", "nginx.conf", "-p"]).arg(dir).kill_on_drop(true).spawn().unwrap()
}

/// A running cluster and an account on it.
pub(crate) struct Up {
    pub(crate) cluster: Cluster,
    /// The administrator.
    pub(crate) admin: Api,
    /// Somebody who registered.
    pub(crate) user: Api,
    _dir: Scratch,
}

impl Up {
    /// Two of everything, with extra service settings. The nodes are SRS if [`has_srs`], and otherwise built in.
    pub(crate) async fn start_default(settings: &[(&str, &str)]) -> Self {
        Self::launch(if has_srs() { Media::Srs } else { Media::Builtin }, settings, |options| options).await
    }

    /// Two of everything with the given media nodes.
    pub(crate) async fn start(media: Media) -> Self {
        Self::start_with(media, |options| options).await
    }

    /// The same with other options.
    pub(crate) async fn start_with(media: Media, change: impl FnOnce(Options) -> Options) -> Self {
        Self::launch(media, &[], change).await
    }

    pub(crate) async fn launch(
        media: Media,
        settings: &[(&str, &str)],
        change: impl FnOnce(Options) -> Options,
    ) -> Self {
        Self::launch_in(Scratch::new("cluster"), media, settings, change).await
    }

    /// Starts on the data in `dir/data`, if there is any.
    pub(crate) async fn launch_in(
        dir: Scratch,
        media: Media,
        settings: &[(&str, &str)],
        change: impl FnOnce(Options) -> Options,
    ) -> Self {
        let place = Place::new(&dir, settings).unwrap();
        Self::launch_at(dir, place, media, change).await
    }

    /// `place` has its data in `dir`.
    pub(crate) async fn launch_at(
        dir: Scratch,
        place: Place,
        media: Media,
        change: impl FnOnce(Options) -> Options,
    ) -> Self {
        let options = Options { media: Some(media), rate_limits: true, durable: false, ..place.options() };
        let cluster = place.start(change(options)).await.unwrap_or_else(|error| panic!("{error}"));
        let admin = trial::admin(&cluster).await.unwrap();
        let user = trial::account(&cluster).await.unwrap();
        Self { cluster, admin, user, _dir: dir }
    }

    pub(crate) fn whip(&self, stream: &StreamId) -> String {
        format!("{}/rtc/v1/whip/{stream}", self.cluster.origin())
    }

    pub(crate) fn whep(&self, stream: &StreamId) -> String {
        format!("{}/rtc/v1/whep/{stream}", self.cluster.origin())
    }

    pub(crate) fn rtmp(&self, edge: u16, stream: &StreamId) -> String {
        format!("rtmp://127.0.0.1:{}/live/{stream}", self.cluster.plan().ports.edge_rtmp(edge))
    }

    /// Waits until the stream is live.
    pub(crate) async fn live(&self, stream: &StreamId) -> Live {
        eventually("the stream is live", async || self.user.stream(stream).await.ok()?.live).await
    }

    /// Publishes a small test video with audio through the given edge, and waits for the connection.
    pub(crate) async fn publish_whip(&self, edge: u16, stream: &StreamId) -> SessionHandle {
        let plan = self.cluster.plan();
        let options = PublishOptions {
            url: format!("http://127.0.0.1:{}/rtc/v1/whip/{stream}", plan.ports.edge_http(edge)),
            token: Some(self.token(stream, Role::Publish).await.token),
            local_ip: Some(plan.options.host),
            source: small_source(),
            ..Default::default()
        };
        let publisher = media::publish(options).await.unwrap();
        publisher.connected(PATIENCE).await.unwrap();
        publisher
    }

    /// Plays a public stream through the given edge, and waits for video and audio.
    pub(crate) async fn play_whep(&self, edge: u16, stream: &StreamId) -> SessionHandle {
        self.live(stream).await;
        let plan = self.cluster.plan();
        let url = format!("http://127.0.0.1:{}/rtc/v1/whep/{stream}", plan.ports.edge_http(edge));
        let options = PlayOptions { url, local_ip: Some(plan.options.host), ..Default::default() };
        let viewer = eventually("the edge accepts a viewer", async || media::play(options.clone()).await.ok()).await;
        viewer.until(PATIENCE, |stats| stats.frames_video > 0 && stats.frames_audio > 0).await.unwrap();
        viewer
    }

    pub(crate) async fn stream(&self, visibility: Visibility) -> Stream {
        let body = CreateStream { title: "Test".to_owned(), visibility, ..CreateStream::default() };
        self.user.create_stream(&body).await.unwrap().stream
    }

    pub(crate) async fn token(&self, stream: &StreamId, action: Role) -> IssuedToken {
        let body = CreateToken { ttl_seconds: Some(600), ..CreateToken::new(action) };
        self.user.create_token(stream, &body).await.unwrap()
    }

    /// Edge ids with the ports they listen on.
    pub(crate) async fn edges(&self) -> Vec<(String, u16)> {
        let known = self.admin.edges().await.unwrap().items;
        known
            .into_iter()
            .map(|edge| (edge.id.to_string(), edge.listen.rsplit(':').next().unwrap().parse().unwrap()))
            .collect()
    }

    /// Stops the whole cluster and starts it again on the same data. `user` is then the administrator.
    pub(crate) async fn restart(self) -> Self {
        let options = self.cluster.plan().options.clone();
        assert_eq!(self.cluster.stop().await, [""; 0], "these had to be killed");
        let cluster = Place::new(&self._dir, &[]).unwrap().start(options).await.unwrap();
        let admin = trial::admin(&cluster).await.unwrap();
        let user = trial::admin(&cluster).await.unwrap();
        Self { cluster, admin, user, _dir: self._dir }
    }

    /// Ends it, and checks that nobody had to be killed.
    pub(crate) async fn stop(self) {
        let killed = self.cluster.stop().await;
        assert!(killed.is_empty(), "had to be killed: {killed:?}");
    }
}

/// Whether SRS is installed, and not turned off by `KEYSTONE_MEDIA=builtin`.
pub(crate) fn has_srs() -> bool {
    let config = Config::from_process().unwrap();
    config.media != Media::Builtin && supervisor::tools::media(&config, Media::Srs).is_ok()
}

/// A WHIP source that takes little CPU, because several clusters run at once.
pub(crate) fn small_source() -> Source {
    Source::TestPicture(TestPicture { width: 160, height: 90, video_kbps: 150, ..TestPicture::default() })
}

/// Waits until a WHEP viewer has received another keyframe and about a second of video and audio.
pub(crate) async fn keeps_playing(viewer: &SessionHandle) {
    let before = viewer.stats();
    let advanced = viewer.until(PATIENCE, |now| {
        now.keyframes > before.keyframes
            && now.frames_video > before.frames_video + 25
            && now.frames_audio > before.frames_audio + 50
    });
    advanced.await.unwrap_or_else(|error| panic!("{error}: {before:?}, then {:?}", viewer.stats()));
}

/// Asks again until `probe` gives something.
pub(crate) async fn eventually<T>(what: &str, probe: impl AsyncFnMut() -> Option<T>) -> T {
    within(PATIENCE, what, probe).await
}

/// Like [`eventually`], with another timeout.
pub(crate) async fn within<T>(timeout: Duration, what: &str, mut probe: impl AsyncFnMut() -> Option<T>) -> T {
    let asked = async {
        let mut tick = tokio::time::interval(Duration::from_millis(100));
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            if let Some(value) = probe().await {
                return value;
            }
        }
    };
    tokio::time::timeout(timeout, asked).await.unwrap_or_else(|_| panic!("{what}: not within {timeout:?}"))
}

/// A metric of the service on a port; 0 while it is not there.
pub(crate) async fn metric(port: u16, line: &str) -> u64 {
    let text = reqwest::get(format!("http://127.0.0.1:{port}/metrics")).await.unwrap().text().await.unwrap();
    text.lines().find_map(|l| l.strip_prefix(line)?.trim().parse().ok()).unwrap_or_default()
}
