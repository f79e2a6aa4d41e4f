//! Wires the parts together and runs them.

use crate::{
    clients::{
        admit::{Admission, Callback},
        broker::Broker,
    },
    cluster::{
        Cluster,
        control::Control,
        drain,
        load::Load,
        nodes::{
            Keeper, Nodes,
            watch::{self, Watch},
            witness,
        },
        peers::Peers,
        replica::{Replica, feed::Feed},
        srs::SrsClient,
    },
    config::{AuthMode, Config, DrainSettings, Region},
    coordination::{
        hooks::{Hooks, JournalSender},
        reports,
        reports::health,
    },
    http::{
        Servers, Services, {self},
    },
    metrics::Metrics,
    net::congestion,
    pipeline::{
        ffmpeg,
        renditions::Renditions,
        stream::{Lookup, Stream, Streams},
        subscription::link,
        transcode::Transcoder,
        upstream::{OnAir, Upstream, learn_versions},
    },
    protocols::{
        hls::{Channels, Hls},
        outputs,
        rtmp::{Bound, Rtmp},
        sources::{SourceTester, Sources},
        srt,
        webrtc::{
            Signaling, Webrtc,
            gateway::{Gateway, Inboxes, WebrtcMetrics},
        },
    },
    recordings::{self, Recordings},
};
use actix_web::web;
use anyhow::Context as _;
use futures_util::{FutureExt as _, TryFutureExt as _, future::LocalBoxFuture};
use kit::{
    kv::Redis,
    shutdown::{Supervisor, Tasks, contain},
};
use media::Budget;
use proto::{EdgeId, StreamId};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::sync::{broadcast, mpsc};
use tokio_util::sync::CancellationToken;

/// How long shutdown waits for [`Cluster::tasks`], and for background tasks.
const CLEAN_UP_TIMEOUT: Duration = Duration::from_secs(5);
const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(3);
/// How long shutdown may take after a task has failed. Its steps may be waiting for that task.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(20);
/// Characters of the random part of an edge id.
const EDGE_ID_LETTERS: usize = 8;
/// The limit on threads for stream actors, which also run the RTMP pulls.
const ARBITERS_MAX: usize = 16;
const ON_AIR_QUEUE_MAX: usize = 1_024;

/// A bound edge, not yet serving.
pub struct App {
    server: Servers,
    /// The bound addresses of HTTP, HTTPS, RTMP, SRT and WebRTC.
    pub address: SocketAddr,
    pub tls: Option<SocketAddr>,
    pub rtmp: Bound,
    pub srt: Option<srt::Listener>,
    pub webrtc: Vec<SocketAddr>,
    pub broker: Arc<Broker>,
    drain: DrainSettings,
    gateway: Arc<Gateway>,
    hls: Arc<Hls>,
    on_air: broadcast::Sender<StreamId>,
    /// Started with the server, because it stops at a point of its own.
    recordings: Option<Arc<Recordings>>,
    /// The RTMP listener and the sources, which stop before the other tasks.
    ingest: Tasks,
    tasks: Tasks,
}

proto::debug_fields!(App { address });

/// Its futures are boxed, because an `async fn` and all that it awaits would be compiled again in each program and test that calls it.
impl App {
    /// Connects to Redis (and goes on without it if it is unavailable), asks the nodes who they are, binds the ports and starts the background tasks.
    ///
    /// Runs inside an actix system; the stream actors' threads belong to it.
    pub fn build(config: Config) -> LocalBoxFuture<'static, anyhow::Result<Self>> {
        Box::pin(Self::assemble(config))
    }

    async fn assemble(config: Config) -> anyhow::Result<Self> {
        if config.auth == AuthMode::Open {
            tracing::warn!("EDGE_AUTH=open: anyone can publish and play any stream at this edge");
        }
        for (upstream, entry) in config.upstreams.iter().zip(1_usize..) {
            for port in upstream.invalid_ports() {
                tracing::warn!(entry, port, "SRS_UPSTREAM: this is neither a port nor host:port, so it is not used");
            }
        }
        let (services, background) = Background::wire(Arc::new(config)).await?;
        let Services { config, broker, gateway, .. } = &**services;
        congestion::report(config);
        let server = Servers::bind(&services)?;
        let address = server.address;
        let listener = Rtmp::bind(&config.media)?;
        let rtmp = listener.bound;
        let webrtc = gateway.addresses.clone();
        let start = |at| {
            srt::Listener::start(at, broker, &config.srt)
                .with_context(|| format!("cannot listen for SRT on {at} (EDGE_SRT_LISTEN; `off` switches it off)"))
        };
        let srt = config.media.srt.map(start).transpose()?;
        let on_air = background.on_air.clone();
        let tasks = background.run(&services, address).await;
        let mut ingest = Tasks::new(&broker.cluster.supervisor);
        ingest.spawn("rtmp", listener.run(broker.clone(), config.clone(), ingest.token()));
        ingest
            .spawn("sources", Sources::new(config, broker.clone(), services.recordings.clone(), ingest.token())?.run());
        Ok(Self {
            tls: server.tls_address,
            server,
            address,
            rtmp,
            srt,
            webrtc,
            broker: broker.clone(),
            drain: config.drain,
            gateway: gateway.clone(),
            hls: services.hls.clone(),
            on_air,
            recordings: services.recordings.clone(),
            ingest,
            tasks,
        })
    }

    /// Serves until a [drain](drain::run) is over, which `shutdown` or the API starts. The remaining sessions are then closed.
    ///
    /// If a task fails, it closes them without a drain, and returns that failure.
    pub fn run(self, shutdown: CancellationToken) -> LocalBoxFuture<'static, anyhow::Result<()>> {
        let supervisor = self.broker.cluster.supervisor.clone();
        let serving = Box::pin(self.serve(shutdown));
        Box::pin(async move {
            let overdue = supervisor.failed().then(|()| tokio::time::sleep(FAILURE_TIMEOUT));
            let served = tokio::select! {
                served = serving => served,
                () = overdue => Ok(()),
            };
            supervisor.result()?;
            served
        })
    }

    async fn serve(self, shutdown: CancellationToken) -> anyhow::Result<()> {
        let Self { server, address, srt, broker, drain, gateway, hls, on_air, recordings, ingest, tasks, .. } = self;
        let cluster = broker.cluster.clone();
        let handle = server.handle();
        tracing::info!(edge = %cluster.edge, pid = std::process::id(), %address, "edge-gateway serves on {address}");
        let mut recording = Tasks::new(&cluster.supervisor);
        let packaged = recording.token();
        if let Some(recordings) = recordings {
            recording.spawn("recordings", recordings.run(cluster.clone(), on_air.subscribe(), packaged.clone()));
        } else {
            let checks = recordings::check_publishers(cluster.clone(), hls.clone(), on_air.subscribe());
            recording.spawn("publisher checks", packaged.clone().run_until_cancelled_owned(checks).map(drop));
        }
        let close = async {
            drain::run(&cluster, drain, &shutdown).await;
            // The server only pauses for now, because `cluster.tasks` run on its threads.
            handle.pause().await;
            if let Some(srt) = srt {
                srt.stop().await;
            }
            cluster.tasks.close();
            if tokio::time::timeout(CLEAN_UP_TIMEOUT, cluster.tasks.wait()).await.is_err() {
                tracing::warn!(left = cluster.tasks.len(), "some sessions were still being opened at the end");
            }
            // Publishers stop before the packagers, and those before the server, so that recordings and other edges get every frame.
            tokio::join!(ingest.stop(BACKGROUND_TIMEOUT), gateway.stop());
            hls.channels.stop().await;
            packaged.cancel();
            handle.stop().await;
        };
        let serving = server.run().map(|served| served.context("the HTTP server failed"));
        let served = tokio::try_join!(serving, contain("drain", Box::pin(close)).err_into());
        // The edge stays registered while it uploads, so that operators see it and can change its deadline.
        tokio::select! {
            () = recording.stop(Duration::MAX) => {}
            () = drain::follow_requests(&cluster) => {}
        }
        tasks.stop(BACKGROUND_TIMEOUT).await;
        broker.streams.stop();
        served.map(drop)
    }
}

/// A stream is packaged and gets its renditions at its publisher's edge, with or without viewers.
fn start_on_air(upstream: Arc<Upstream>, channels: Arc<Channels>, announce: broadcast::Sender<StreamId>) -> OnAir {
    Arc::new(move |stream: &Stream| {
        let channel = channels.open_for(stream);
        let channel =
            channel.inspect_err(|error| tracing::error!(stream.id = %stream.id(), %error, "cannot package HLS"));
        // Nobody listens at an edge that does not record.
        announce.send(stream.id().clone()).ok();
        channel
            .map(|channel| channel.demand)
            .into_iter()
            .chain([stream.child::<Renditions>(&upstream).demand])
            .collect()
    })
}

fn initial_metrics(config: &Config) -> Metrics {
    let metrics = Metrics::default();
    for (method, routes) in http::MONITORED_ROUTES {
        routes.split(' ').for_each(|route| metrics.add_route(route, method));
    }
    ffmpeg::report(&config.ffmpeg, &metrics);
    metrics
}

/// Returns the region with the address that was bound.
fn bind_region(region: Option<&Region>) -> anyhow::Result<Option<(link::Listener, Region)>> {
    let Some(Region { name, listen }) = region.cloned() else { return Ok(None) };
    let bound = link::Listener::bind(listen);
    let (listener, listen) = bound.with_context(|| format!("cannot listen on UDP {listen} (EDGE_REGION_LISTEN)"))?;
    Ok(Some((listener, Region { name, listen })))
}

/// What the background tasks need besides the parts they share with requests.
struct Background {
    journal_sender: JournalSender,
    signs: mpsc::Receiver<witness::Input>,
    inboxes: Inboxes,
    link: Option<link::Listener>,
    /// Names each stream whose publisher goes on air at this edge.
    on_air: broadcast::Sender<StreamId>,
}

impl Background {
    /// Makes all parts.
    async fn wire(config: Arc<Config>) -> anyhow::Result<(web::Data<Services>, Self)> {
        let edge =
            EdgeId::parse(&format!("edge-{}", kit::random::letters(EDGE_ID_LETTERS))).context("letters make an id")?;
        let metrics = initial_metrics(&config);
        let (link, region) = bind_region(config.region.as_ref())?.unzip();
        let mut redis = config.redis.clone();
        let margin = region.as_ref().map_or(Duration::ZERO, |_| Region::TIMEOUT_MARGIN);
        redis.margin = margin;
        let kv = Redis::connect(&redis).await.map_err(anyhow::Error::msg)?;
        let replica = Replica::new(config.secret.clone());
        let control =
            Control::new(&config.controls, replica.clone(), edge.clone(), metrics.clone())?.with_margin(margin)?;
        let srs = SrsClient::new(metrics.clone())?;
        let (nodes, signs) =
            Nodes::new(&config.upstreams, config.zone.as_deref(), region.as_ref().map(|region| region.name.clone()));
        let lookup = Lookup { kv: kv.clone(), replica: replica.clone(), control: control.clone() };
        let threads = std::thread::available_parallelism().map_or(1, usize::from).min(ARBITERS_MAX);
        let streams = Arc::new(Streams::new(threads, lookup, metrics.clone()));
        let admission = Admission::new(&config, kv.clone(), replica.clone(), control.clone(), metrics.clone())
            .with_callback(Callback::new(&config, &edge)?);
        let keeper = Keeper {
            nodes: nodes.clone(),
            streams: streams.clone(),
            replica: replica.clone(),
            metrics: metrics.clone(),
        };
        let (hooks, journal_sender) = Hooks::new(control.clone(), keeper.clone(), kv.clone());
        let budget = Budget::new(config.buffer_memory_bytes);
        let load = Load::new(config.limits)?;
        let webrtc_metrics = WebrtcMetrics::start(&metrics.registry);
        let supervisor = Supervisor::default();
        let (gateway, inboxes) = Gateway::start(
            &config.media,
            replica.clone(),
            webrtc_metrics,
            &budget,
            &load.link,
            &nodes.activity,
            &supervisor,
        )
        .with_context(|| {
            let at = config.media.webrtc;
            format!("cannot take WebRTC packets on {at}: end what listens there, or move EDGE_RTC_LISTEN")
        })?;
        tracing::info!(addresses = ?gateway.addresses, candidates = ?gateway.hosts, "listening for WebRTC");
        watch::round(&keeper, &srs).await;
        let drain = Default::default();
        let tasks = Default::default();
        let peers = Arc::new(Peers::new(edge.clone(), region, kv.clone(), replica.clone(), control.clone())?);
        let cluster =
            Arc::new(Cluster { edge, kv, control, replica, nodes, peers, metrics, drain, load, tasks, supervisor });
        let transcoder =
            Transcoder::new(cluster.clone(), streams.clone(), config.ffmpeg.clone(), config.transcode.clone());
        let upstream = Arc::new(Upstream::new(cluster.clone(), keeper, srs, budget, Arc::new(transcoder)));
        let channels = Arc::new(Channels::new(streams.clone(), upstream.clone(), &config));
        let on_air = broadcast::Sender::new(ON_AIR_QUEUE_MAX);
        let start = start_on_air(upstream.clone(), channels.clone(), on_air.clone());
        let webrtc = Webrtc { upstream: upstream.clone(), gateway: gateway.clone() };
        let broker = Arc::new(Broker { cluster: cluster.clone(), admission, streams, upstream, on_air: start });
        let hls = Arc::new(Hls::new(&broker, channels, &config));
        let open =
            |to: &_| Recordings::new(to, config.ffmpeg.clone(), hls.clone(), cluster.metrics.clone()).map(Arc::new);
        let recordings = config.recordings.as_ref().map(open).transpose()?;
        let signaling = Signaling { broker: broker.clone(), webrtc };
        let tester = SourceTester::new(&config)?;
        let services = Services { tester, config, cluster, broker, signaling, hls, recordings, hooks, gateway };
        Ok((web::Data::new(services), Self { journal_sender, signs, inboxes, on_air, link }))
    }

    /// Reads what Redis knows, and starts the tasks.
    async fn run(self, services: &web::Data<Services>, address: SocketAddr) -> Tasks {
        let Services { config, cluster, broker, signaling, gateway, .. } = &***services;
        let Cluster { kv, replica, metrics, control, .. } = &**cluster;
        let Upstream { keeper, srs, prober, transcoder, .. } = &*broker.upstream;
        let Inboxes { unknown, progress, silent } = self.inboxes;
        let mut tasks = Tasks::new(&cluster.supervisor);
        let stop = tasks.token();
        let mut feed = Feed::new(&cluster.edge, kv.clone(), replica.clone(), Arc::new(keeper.clone()), metrics.clone());
        crate::cluster::clock::check(cluster).await;
        tasks.spawn("clock", crate::cluster::clock::run(cluster.clone(), stop.clone()));
        // The replica is filled before the first request, if Redis is available.
        feed.first().await;
        cluster.peers.refresh().await;
        tasks.spawn("peers", cluster.peers.clone().run(stop.clone()));
        tasks.spawn("packet loss", cluster.clone().monitor_loss(config.redis.loss_targets(), stop.clone()));
        tasks.spawn("replica", replicate(feed, cluster.supervisor.clone(), stop.clone()));
        tasks.spawn("token issuers", broker.admission.issuers.clone().run(kv.clone(), stop.clone()));
        if let Some(link) = self.link {
            let services = services.clone();
            let serve = link.run(cluster.clone(), move |stream, track, relay| {
                let services = services.clone();
                async move { http::feed(&services, &stream, track, relay) }
            });
            tasks.spawn("other regions", stop.clone().run_until_cancelled_owned(serve).map(drop));
        }
        tasks.spawn("stream threads", stop.clone().run_until_cancelled_owned(broker.streams.thread_ended()).map(drop));
        tasks.spawn("hooks", self.journal_sender.run(stop.clone()));
        tasks.spawn("nodes", watch::poll(keeper.clone(), srs.clone(), stop.clone()));
        let watch = Watch::new(keeper.clone(), srs.clone(), control.clone(), self.signs);
        tasks.spawn("node watch", watch.run(stop.clone()));
        let versions = stop.clone().run_until_cancelled_owned(learn_versions(keeper.nodes.clone(), srs.clone()));
        tasks.spawn("node versions", versions.map(drop));
        tasks.spawn("node liveness", prober.clone().run(silent, stop.clone()));
        tasks.spawn(
            "stream health",
            health::run(replica.sessions.clone(), control.clone(), metrics.media.clone(), stop.clone()),
        );
        let measured = cluster.clone();
        let stopped = stop.clone();
        tasks.spawn("load", async move {
            stopped
                .run_until_cancelled(measured.load.measure(&measured.replica.sessions, &measured.metrics.media))
                .await;
        });
        tasks.spawn("traffic", reports::traffic(cluster.clone(), gateway.metrics().clone(), stop.clone()));
        tasks.spawn("viewers", reports::viewers(cluster.clone(), broker.admission.clone(), stop.clone()));
        tasks.spawn("webrtc handover", signaling.clone().run_handover(unknown, progress, stop.clone()));
        tasks.spawn("outputs", outputs::run(config.clone(), cluster.clone(), broker.clone(), stop.clone()));
        tasks.spawn("transcoder", transcoder.clone().run(stop.clone()));
        tasks.spawn("registration", reports::registration(transcoder.clone(), config.clone(), address, stop));
        tasks
    }
}

/// Keeps the replica up to date, and fails the edge in a cluster of another version.
async fn replicate(feed: Feed, supervisor: Supervisor, stop: CancellationToken) {
    if let Some(error) = feed.run(stop.clone()).await {
        supervisor.fail("replica", &error);
        stop.cancelled().await;
    }
}
