//! Tracks clients and publishers by the rules of an SRS node, without sockets or a clock.
//!
//! The central rule: a stream name is *taken* before the hook is sent, and is released only when the session ends, even
//! if the hook was rejected. Times are passed in, as durations since startup.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio_util::sync::CancellationToken;

/// Seconds over which a bit rate is averaged.
const RATE_SAMPLES: usize = 30;
/// Maximum number of concurrent clients.
const CLIENTS_MAX: usize = 1_000;

/// SRS's client types.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    RtcPublish,
    RtcPlay,
    RtmpPublish,
    RtmpPlay,
}

impl Kind {
    pub(crate) fn publishes(self) -> bool {
        matches!(self, Self::RtcPublish | Self::RtmpPublish)
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::RtcPublish => "rtc-publish",
            Self::RtcPlay => "rtc-play",
            Self::RtmpPublish => "fmle-publish",
            Self::RtmpPlay => "rtmp-play",
        }
    }
}

/// An amount for each direction, as the node sees it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Transfer {
    pub(crate) received: u64,
    pub(crate) sent: u64,
}

impl std::iter::Sum for Transfer {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, one| Self { received: sum.received + one.received, sent: sum.sent + one.sent })
    }
}

/// One client's byte counters, updated by the I/O tasks.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    received: AtomicU64,
    sent: AtomicU64,
}

impl Traffic {
    pub(crate) fn received(&self, bytes: usize) {
        self.received.fetch_add(u64::try_from(bytes).unwrap_or(0), Ordering::Relaxed);
    }

    pub(crate) fn sent(&self, bytes: usize) {
        self.sent.fetch_add(u64::try_from(bytes).unwrap_or(0), Ordering::Relaxed);
    }

    pub(crate) fn totals(&self) -> Transfer {
        Transfer { received: self.received.load(Ordering::Relaxed), sent: self.sent.load(Ordering::Relaxed) }
    }
}

/// The client's details that are sent in hooks.
#[derive(Clone)]
pub(crate) struct Subject {
    /// 8 characters, random.
    pub(crate) client_id: String,
    pub(crate) ip: String,
    pub(crate) app: String,
    pub(crate) stream: String,
    pub(crate) tc_url: String,
    /// The page URL that the client reports.
    pub(crate) page_url: String,
    /// The client's query, in its protocol's format.
    pub(crate) param: String,
    /// `/app/stream`.
    pub(crate) url: String,
}

// `param` and `tc_url` hold tokens.
proto::debug_fields!(Subject { client_id, url });

#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) subject: Subject,
    pub(crate) kind: Kind,
    pub(crate) traffic: Arc<Traffic>,
    /// WebRTC: `server ufrag:client ufrag`; empty for others.
    pub(crate) session: String,
    /// WebRTC: the token that `DELETE` requires.
    pub(crate) delete_token: String,
    /// Tells the task that holds the connection to end it.
    pub(crate) cancel: CancellationToken,
    pub(crate) since: Duration,
    /// A publisher that the hook rejected reserves its stream name until this time, without sending media.
    pub(crate) zombie_until: Option<Duration>,
    samples: VecDeque<Transfer>,
}

impl Client {
    pub(crate) fn new(subject: Subject, kind: Kind, since: Duration) -> Self {
        Self {
            subject,
            kind,
            traffic: Arc::default(),
            session: String::new(),
            delete_token: String::new(),
            cancel: CancellationToken::new(),
            since,
            zombie_until: None,
            samples: VecDeque::new(),
        }
    }

    /// Received and sent kbit/s, averaged over at most 30 s.
    pub(crate) fn kbps(&self) -> Transfer {
        let first = self.samples.front().copied().unwrap_or_default();
        let last = self.samples.back().copied().unwrap_or_default();
        let seconds = u64::try_from(self.samples.len().saturating_sub(1)).unwrap_or(1).max(1);
        let rate = |from: u64, to: u64| to.saturating_sub(from).saturating_mul(8) / 1_000 / seconds;
        Transfer { received: rate(first.received, last.received), sent: rate(first.sent, last.sent) }
    }
}

/// A stream with a publisher, a waiting viewer, or a rejected publisher that blocks it.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) id: String,
    pub(crate) app: String,
    pub(crate) name: String,
    /// Client that holds the name.
    pub(crate) holder: Option<String>,
    /// The holder is publishing.
    pub(crate) active: bool,
}

/// Why a client was not added.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refused {
    /// Another client holds the name.
    #[error("stream is busy")]
    Busy,
    /// [`CLIENTS_MAX`].
    #[error("node is full")]
    Full,
}

#[derive(Debug, Default)]
pub(crate) struct Registry {
    pub(crate) clients: BTreeMap<String, Client>,
    /// By `/app/stream`.
    pub(crate) streams: BTreeMap<String, Stream>,
}

impl Registry {
    /// Registers a client. A publisher does not hold the stream name yet.
    pub(crate) fn add(&mut self, client: Client) -> Result<(), Refused> {
        if self.clients.len() >= CLIENTS_MAX {
            return Err(Refused::Full);
        }
        let subject = &client.subject;
        self.streams.entry(subject.url.clone()).or_insert_with(|| Stream {
            id: format!("vid-{}", kit::random::letters(7)),
            app: subject.app.clone(),
            name: subject.stream.clone(),
            holder: None,
            active: false,
        });
        self.clients.insert(subject.client_id.clone(), client);
        Ok(())
    }

    /// Takes the stream name for a registered publisher.
    pub(crate) fn take(&mut self, client_id: &str) -> Result<(), Refused> {
        let stream = self.clients.get(client_id).and_then(|client| self.streams.get_mut(&client.subject.url));
        match stream {
            Some(stream) if stream.holder.is_none() => {
                stream.holder = Some(client_id.to_owned());
                Ok(())
            }
            Some(_) | None => Err(Refused::Busy),
        }
    }

    /// True while some client holds the name of `url`.
    pub(crate) fn is_taken(&self, url: &str) -> bool {
        self.streams.get(url).is_some_and(|stream| stream.holder.is_some())
    }

    /// Marks the holder as publishing.
    pub(crate) fn activate(&mut self, client_id: &str) {
        if let Some(stream) = self.held(client_id) {
            stream.active = true;
        }
    }

    /// The stream whose name `client_id` holds.
    pub(crate) fn held(&mut self, client_id: &str) -> Option<&mut Stream> {
        let url = &self.clients.get(client_id)?.subject.url;
        self.streams.get_mut(url).filter(|stream| stream.holder.as_deref() == Some(client_id))
    }

    /// The hook refused a WebRTC publisher: it keeps its name until `until`.
    pub(crate) fn refuse(&mut self, client_id: &str, until: Duration) {
        if let Some(client) = self.clients.get_mut(client_id) {
            client.zombie_until = Some(until);
        }
    }

    /// Rejected publishers that have timed out.
    pub(crate) fn expired(&self, now: Duration) -> Vec<String> {
        let over = |client: &&Client| client.zombie_until.is_some_and(|until| until <= now);
        self.clients.values().filter(over).map(|client| client.subject.client_id.clone()).collect()
    }

    /// Forgets a client, frees its name, and drops a stream without clients.
    pub(crate) fn remove(&mut self, client_id: &str) -> Option<Client> {
        let client = self.clients.remove(client_id)?;
        let url = client.subject.url.clone();
        if let Some(stream) = self.streams.get_mut(&url) {
            if stream.holder.as_deref() == Some(client_id) {
                stream.holder = None;
                stream.active = false;
            }
            if !self.clients.values().any(|other| other.subject.url == url) {
                self.streams.remove(&url);
            }
        }
        Some(client)
    }

    /// The client of a WebRTC session.
    pub(crate) fn by_session(&self, session: &str) -> Option<&Client> {
        self.clients.values().find(|client| !client.session.is_empty() && client.session == session)
    }

    /// Total bytes received from and sent to the connected clients.
    pub(crate) fn traffic(&self) -> Transfer {
        self.clients.values().map(|client| client.traffic.totals()).sum()
    }

    /// Samples every client's byte counters. Called once per second.
    pub(crate) fn sample(&mut self) {
        for client in self.clients.values_mut() {
            client.samples.push_back(client.traffic.totals());
            if client.samples.len() > RATE_SAMPLES {
                client.samples.pop_front();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(id: &str, kind: Kind) -> Client {
        let subject = Subject {
            client_id: id.into(),
            ip: "127.0.0.1".into(),
            app: "live".into(),
            stream: "s".into(),
            tc_url: String::new(),
            page_url: String::new(),
            param: String::new(),
            url: "/live/s".into(),
        };
        Client::new(subject, kind, Duration::ZERO)
    }

    fn registry(ids: &[(&str, Kind)]) -> Registry {
        let mut registry = Registry::default();
        for (id, kind) in ids {
            registry.add(client(id, *kind)).unwrap();
        }
        registry
    }

    #[test]
    fn a_stream_name_has_one_holder() {
        let mut registry = registry(&[("a", Kind::RtcPublish), ("b", Kind::RtmpPublish)]);
        assert_eq!(registry.take("a"), Ok(()));
        assert_eq!(registry.take("b"), Err(Refused::Busy));
        // Removing the rejected client does not release the name.
        registry.remove("b");
        assert!(registry.is_taken("/live/s"));
        registry.remove("a");
        assert!(!registry.is_taken("/live/s") && registry.streams.is_empty());
    }

    #[test]
    fn a_refused_publisher_blocks_its_name_until_its_time_is_up() {
        let mut registry = registry(&[("a", Kind::RtcPublish)]);
        registry.take("a").unwrap();
        registry.refuse("a", Duration::from_secs(30));
        assert!(registry.is_taken("/live/s"));
        assert!(registry.expired(Duration::from_secs(29)).is_empty());
        assert_eq!(registry.expired(Duration::from_secs(30)), ["a"]);
    }

    #[test]
    fn a_stream_lives_as_long_as_anyone_waits_for_it() {
        let mut registry = registry(&[("v", Kind::RtcPlay), ("p", Kind::RtcPublish)]);
        registry.take("p").unwrap();
        registry.activate("p");
        registry.remove("p").unwrap();
        let stream = &registry.streams["/live/s"];
        assert!(!stream.active && stream.holder.is_none());
        assert_eq!(registry.take("p"), Err(Refused::Busy), "an unknown client takes nothing");
    }

    #[test]
    fn rates_are_averages_of_the_last_samples() {
        let mut registry = registry(&[("p", Kind::RtcPublish)]);
        for _ in 0..3 {
            registry.clients["p"].traffic.received(125_000);
            registry.sample();
        }
        assert_eq!(registry.clients["p"].kbps(), Transfer { received: 1_000, sent: 0 });
    }
}
