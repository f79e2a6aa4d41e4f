//! The data threads carry all WebRTC media over UDP and TCP on one port. [`Gateway`] is their interface to the rest of the edge.
//!
//! | Module | Job |
//! |---|---|
//! | [`thread`], [`registry`], [`mailbox`] | the event loop, and shared state |
//! | [`intake`] | receives from a publisher or a node |
//! | [`feed`] | a stream's packets at one thread |
//! | [`send`] | sends to a viewer or a node |
//! | [`ice`], [`handshake`], [`dtls`], [`srtp`] | ICE towards nodes, DTLS on threads of its own, and encryption |
//! | [`socket`], [`outbox`], [`candidates`] | UDP and TCP, and their addresses in answers |
//! | [`core`] | rules without I/O |

mod candidates;
pub mod core;
mod description;
mod dtls;
mod feed;
mod handshake;
mod ice;
mod ids;
mod intake;
mod mailbox;
mod metrics;
mod outbox;
mod registry;
mod send;
mod send_queue;
mod side;
mod socket;
mod srtp;
mod thread;

pub use self::core::Drop;

pub(crate) use description::Description;
pub(crate) use ice::{NodeLink, Run};
pub(crate) use ids::FeedId;
pub(crate) use metrics::WebrtcMetrics;
pub(crate) use send_queue::Sent;
pub(crate) use side::{PublisherUpdate, RenditionUpdate, SidePacket};

use crate::{
    clients::sessions::{Bounds, Lease, Session},
    cluster::{
        nodes::NodeActivity,
        replica::{Replica, Secrets},
        srs::Accepted,
    },
    config::MediaSettings,
    net::socket::LinkMeter,
};
use dtls::{Certificate, Terms};
use handshake::Handshakes;
use ice::NodeSession;
use kit::shutdown::Supervisor;
use media::{Budget, Frame, rtp::Packets};
use proto::{
    SessionId, StreamId,
    internal::EdgeSession,
    session::Role,
    wire::{
        sdp::{Answer, AnswerError, AnswerOptions, Host, NodeAnswer, NodeOffer, Offer},
        stun::IntegrityKey,
    },
};
use registry::{Command, Expected, Media, Registry};
use std::{
    hash::{BuildHasher as _, RandomState},
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    thread::JoinHandle,
};
use thread::{NodeMonitor, Start, Thread};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// The limit on data threads. Each serves several Gbit/s.
const THREADS_MAX: usize = 16;
const THREADS_PER_HANDSHAKE_THREAD: usize = 4;
/// The limit on sessions or nodes in each of the [`Inboxes`].
const WAITING_MAX: usize = 1_024;

/// How far a client has come at this edge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Milestone {
    FirstCheck,
    /// DTLS has completed.
    Connected,
}

/// Events from the data threads.
#[derive(Debug)]
pub(crate) struct Inboxes {
    /// Sessions whose offer another edge has answered.
    pub(crate) unknown: mpsc::Receiver<SessionId>,
    pub(crate) progress: mpsc::Receiver<(SessionId, Milestone)>,
    /// Media nodes that do not respond to ICE checks.
    pub(crate) silent: mpsc::Receiver<Run>,
}

/// Which edge has answered a session's offer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AnsweredBy {
    ThisEdge,
    OtherEdge,
}

/// What an expected client will do.
pub(crate) enum Direction {
    Play(FeedId),
    /// `lost` is cancelled when the connection to its first node is lost.
    Publish {
        lost: CancellationToken,
        side: mpsc::Sender<SidePacket>,
    },
}

pub struct Gateway {
    registry: Arc<Registry>,
    certificate: Arc<Certificate>,
    /// The certificate and its key, encoded for a [`Description`].
    encoded: (String, String),
    /// The candidates in answers.
    pub hosts: Vec<Host>,
    pub addresses: Vec<SocketAddr>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    hasher: RandomState,
}

proto::debug_fields!(Gateway { addresses });

impl Gateway {
    /// Binds the port and starts the threads.
    pub(crate) fn start(
        settings: &MediaSettings,
        replica: Replica,
        metrics: WebrtcMetrics,
        budget: &Budget,
        link: &LinkMeter,
        activity: &NodeActivity,
        supervisor: &Supervisor,
    ) -> io::Result<(Arc<Self>, Inboxes)> {
        kit::process::raise_file_limit();
        let count = std::thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
        let shares_port = settings.webrtc_tcp && settings.webrtc_tcp_listen.is_none();
        let (mut public, addresses) = socket::bind(settings.webrtc, shares_port, count)?;
        let tcp_address = match settings.webrtc_tcp_listen {
            Some(at) => Some(socket::bind_tcp(at, &mut public)?),
            None => None,
        };
        let certificate = Certificate::generate().map_err(io::Error::other)?;
        let (certificate_der, key_der) = certificate.to_der().map_err(io::Error::other)?;
        let encoded = description::encode(&certificate_der, &key_der);
        let (adopt, unknown) = mpsc::channel(WAITING_MAX);
        let (milestones, progress) = mpsc::channel(2 * WAITING_MAX);
        let (silent, silent_nodes) = mpsc::channel(WAITING_MAX);
        let registry = Arc::new(Registry::new(replica, metrics, adopt, milestones));
        let pairs = (0..count).map(|_| Thread::poll()).collect::<io::Result<Vec<_>>>()?;
        let (polls, wakers): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        let inboxes = registry.open(wakers);
        let handshake_threads = count.div_ceil(THREADS_PER_HANDSHAKE_THREAD);
        let (handshakes, mut threads) = Handshakes::start(handshake_threads, &registry, supervisor)?;
        let per_thread = public.into_iter().zip(polls).zip(inboxes);
        for (number, ((public, poll), commands)) in per_thread.enumerate() {
            let registry = registry.clone();
            let handshakes = handshakes.clone();
            let nodes = NodeMonitor::new(silent.clone(), activity.clone());
            let start = Start {
                registry,
                number,
                public,
                budget: budget.clone(),
                handshakes,
                nodes,
                link_wait: link.register(),
            };
            let thread = Thread::new(start, poll, commands)?;
            let builder = std::thread::Builder::new().name(format!("webrtc-{number}"));
            let supervisor = supervisor.clone();
            threads.push(builder.spawn(move || supervisor.watch_thread("WebRTC data", || thread.run()))?);
        }
        let udp_address = addresses.first().copied().unwrap_or(settings.webrtc);
        let gateway = Self {
            registry,
            certificate: Arc::new(certificate),
            encoded,
            hosts: candidates::hosts(settings, udp_address, tcp_address),
            addresses,
            threads: Mutex::new(threads),
            hasher: RandomState::new(),
        };
        Ok((Arc::new(gateway), Inboxes { unknown, progress, silent: silent_nodes }))
    }

    pub(crate) fn metrics(&self) -> &WebrtcMetrics {
        &self.registry.metrics
    }

    /// The number of open feeds.
    pub fn pulls(&self) -> usize {
        usize::try_from(self.registry.metrics.streams.get()).unwrap_or_default()
    }

    /// Returns the answer, and the SSRCs of audio and video.
    pub(crate) fn answer(
        &self,
        offer: &Offer,
        secrets: &Secrets,
        session: &SessionId,
        stream: &StreamId,
    ) -> Result<(Answer, [u32; 2]), AnswerError> {
        let ufrag = proto::ice::ufrag(session);
        // The SSRCs are distinct and not 0.
        let audio_ssrc = u32::from_ne_bytes(kit::random::bytes()) | 1;
        let video_ssrc = u32::from_ne_bytes(kit::random::bytes()) & !1 | 2;
        let sources = [audio_ssrc, video_ssrc];
        let answer = offer.answer(&AnswerOptions {
            ufrag: &ufrag,
            password: &proto::ice::password(&secrets.keyring.current, &ufrag),
            fingerprint: &self.certificate.fingerprint,
            hosts: &self.hosts,
            msid: stream.as_str(),
            sources,
        })?;
        Ok((answer, sources))
    }

    /// Describes a session for whichever edge its client's packets reach.
    pub(crate) fn describe(
        &self,
        handle: String,
        record: &EdgeSession,
        offer: &Offer,
        answer: &Answer,
        sources: [u32; 2],
        upload: Option<&NodeLink>,
    ) -> Description {
        Description {
            handle,
            client: record.client,
            credential: record.credential.clone(),
            asked_ms: record.opened_ms,
            backup: false,
            rendition: None,
            resumes: false,
            audio_track: 0,
            bounds: Bounds::default(),
            fingerprints: offer.fingerprints().to_vec(),
            active: answer.active,
            repeats_last_flight: !offer.is_from_ffmpeg(),
            certificate: self.encoded.clone(),
            formats: [answer.audio.clone(), answer.video.clone()],
            sources,
            upload: upload.map(|link| link.to.clone()),
        }
    }

    /// Accepts ICE checks for a session.
    pub(crate) fn expect(
        &self,
        lease: Lease,
        secrets: &Secrets,
        description: Description,
        answered_by: AnsweredBy,
        direction: Direction,
    ) {
        let certificate = match answered_by {
            AnsweredBy::ThisEdge => Some(self.certificate.clone()),
            AnsweredBy::OtherEdge => description.certificate().map(Arc::new),
        };
        let Some(certificate) = certificate else { return };
        let Description { fingerprints, active, repeats_last_flight, formats, sources, upload, rendition, .. } =
            description;
        let peer = dtls::Negotiated { active, repeats_last_flight, fingerprints };
        let EdgeSession { id, node, service, .. } = &lease.session.record;
        let media = match direction {
            Direction::Publish { lost, side } => {
                let run = (node.clone(), service.clone());
                let certificate = certificate.clone();
                let upload = upload.map(|to| Box::new(NodeLink { run, lost, to, certificate }));
                Media::Publish { formats, side, upload }
            }
            Direction::Play(feed) => {
                let [audio, video] = formats;
                let [audio_ssrc, video_ssrc] = sources;
                let audio = audio.map(|format| (format, core::Ssrc(audio_ssrc)));
                let video = video.map(|format| (format, core::Ssrc(video_ssrc)));
                Media::Play { feed, formats: [audio, video].into(), pinned: rendition, resumes: description.resumes }
            }
        };
        if answered_by == AnsweredBy::OtherEdge {
            self.registry.metrics.adopted.inc();
        }
        let ufrag = proto::ice::ufrag(id);
        let password = proto::ice::password(&secrets.keyring.current, &ufrag);
        let key = IntegrityKey::new(&password);
        self.registry.expect(Expected { lease, key, terms: Terms { certificate, peer }, media });
    }

    /// Assigns a stream's pull to a thread, until [`Self::close_feed`].
    pub(crate) fn open_feed(&self, stream: &StreamId) -> FeedId {
        self.registry.metrics.streams.inc();
        let hash = usize::try_from(self.hasher.hash_one(stream) & u64::from(u32::MAX)).unwrap_or_default();
        FeedId { thread: hash % self.registry.threads(), number: self.registry.number() }
    }

    /// Closes a session's connection at once.
    pub(crate) fn cut(&self, session: &Session) {
        self.registry.cut(session);
    }

    /// Leaves a session to another edge, unless its client has completed DTLS here.
    pub(crate) fn abandon(&self, session: &Session) {
        self.registry.abandon(session);
    }

    /// The offer to a media node, and the SSRCs that a push will use.
    pub(crate) fn node_offer(&self, role: Role, ufrag: &str, media: [bool; 2]) -> (String, [Option<u32>; 2]) {
        let [has_audio, has_video] = media;
        let sources = match role {
            Role::Publish => [has_audio.then_some(1), has_video.then_some(2)],
            Role::Play => [None; 2],
        };
        let password = kit::random::letters(24);
        let fingerprint = &self.certificate.fingerprint;
        let offer = NodeOffer { role, ufrag, password: &password, fingerprint, sources };
        (offer.text(), sources)
    }

    /// Reads a media node's answer.
    pub(crate) fn link(
        &self,
        run: Run,
        at: SocketAddr,
        ufrag: &str,
        accepted: &Accepted,
        sources: [Option<u32>; 2],
    ) -> Result<NodeLink, AnswerError> {
        let answer = NodeAnswer::read(accepted.answer.as_bytes())?;
        let to = NodeSession { at, ufrag: ufrag.to_owned(), answer, sources };
        Ok(NodeLink { run, lost: CancellationToken::new(), to, certificate: self.certificate.clone() })
    }

    /// Adds a pull to a feed.
    pub(crate) fn pull(&self, feed: FeedId, link: NodeLink) {
        self.registry.tell(feed.thread, Command::Pull(feed, Box::new(link)));
    }

    /// Adds frames from a [`media::rtp::Bridge`] to a feed.
    pub(crate) fn append(&self, feed: FeedId, frames: Vec<Frame<Packets>>) {
        self.registry.tell(feed.thread, Command::Append(feed, frames));
    }

    /// Offers the beginning of the current GOP to a new feed, which cancels `started` if its video has already started.
    pub(crate) fn offer_cached_gop(&self, feed: FeedId, gop: Vec<Frame<Packets>>, started: CancellationToken) {
        self.registry.tell(feed.thread, Command::CachedGop(feed, gop, started));
    }

    /// The time on the data threads' clock.
    pub(crate) fn now(&self) -> core::Mono {
        self.registry.now()
    }

    pub(crate) fn update_renditions(&self, feed: FeedId, update: RenditionUpdate) {
        self.registry.tell(feed.thread, Command::Renditions(feed, update));
    }

    pub(crate) fn update_publisher(&self, session: &Session, update: PublisherUpdate) {
        self.registry.update_publisher(session, update);
    }

    pub(crate) fn close_feed(&self, feed: FeedId) {
        self.registry.tell(feed.thread, Command::EndFeed(feed));
        self.registry.metrics.streams.dec();
    }

    /// Sends a publisher's stream to another node.
    pub(crate) fn upload(&self, session: &Session, link: NodeLink) {
        self.registry.upload(session, link);
    }

    /// Ends the threads, and with them all connections.
    pub async fn stop(&self) {
        self.registry.stop();
        let threads = std::mem::take(&mut *self.threads.lock().unwrap_or_else(PoisonError::into_inner));
        // The supervisor has their failures.
        drop(tokio::task::spawn_blocking(move || threads.into_iter().for_each(|thread| drop(thread.join()))).await);
    }
}
