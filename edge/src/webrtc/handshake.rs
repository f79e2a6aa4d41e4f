//! Threads that do DTLS handshakes, so that thousands who arrive at once hold up nobody who watches.

use super::{
    dtls::{Connection, Progress, Terms},
    ids::Owner,
    registry::{Command, Registry},
    socket::Way,
};
use std::{
    collections::HashMap,
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

/// Tasks that wait for one thread at most; handshakes repeat what is lost.
const WAITING_MAX: usize = 8_192;
/// How long a handshake may take.
const DONE_WITHIN: Duration = Duration::from_secs(15);
/// How long its end, or what its peer repeats, is listened for after it.
const KEPT_FOR: Duration = Duration::from_secs(10);
/// Between two looks at what was not answered.
const AGAIN_EVERY: Duration = Duration::from_millis(50);

/// What there is to do for a connection.
pub(super) enum Task {
    Begin(Terms, Way),
    Datagram(Way, Box<[u8]>),
    /// The connection is over; the other side is told if `tell`.
    End {
        tell: bool,
    },
}

#[derive(Debug, Clone)]
pub(super) struct Handshakes {
    inboxes: Arc<[SyncSender<(Owner, Task)>]>,
    overloads: kit::metrics::IntCounter,
}

impl Handshakes {
    /// Starts `count` threads; they end when the last inbox is dropped.
    pub(super) fn start(count: usize, registry: &Arc<Registry>) -> std::io::Result<(Self, Vec<JoinHandle<()>>)> {
        let (mut inboxes, mut threads) = (Vec::new(), Vec::new());
        for number in 0..count {
            let (sender, tasks) = sync_channel(WAITING_MAX);
            let registry = registry.clone();
            let name = format!("webrtc-dtls-{number}");
            threads.push(std::thread::Builder::new().name(name).spawn(move || run(&registry, &tasks))?);
            inboxes.push(sender);
        }
        Ok((Self { inboxes: inboxes.into(), overloads: registry.metrics.overloads.clone() }, threads))
    }

    pub(super) fn send(&self, owner: Owner, task: Task) {
        let at = usize::try_from(owner.number).unwrap_or_default().checked_rem(self.inboxes.len()).unwrap_or_default();
        let full = |inbox: &SyncSender<_>| matches!(inbox.try_send((owner, task)), Err(TrySendError::Full(_)));
        if self.inboxes.get(at).is_some_and(full) {
            self.overloads.inc();
            tracing::debug!("too many handshakes at once: a datagram is dropped and comes again");
        }
    }
}

struct Pending {
    connection: Connection,
    way: Way,
    until: Instant,
    done: bool,
}

fn run(registry: &Registry, tasks: &Receiver<(Owner, Task)>) {
    let mut all: HashMap<Owner, Pending> = HashMap::new();
    let mut again_at = Instant::now() + AGAIN_EVERY;
    loop {
        let wait = if all.is_empty() { DONE_WITHIN } else { again_at.saturating_duration_since(Instant::now()) };
        match tasks.recv_timeout(wait) {
            Ok((owner, Task::Begin(terms, way))) => {
                let Terms { certificate, active, fingerprints } = terms;
                match Connection::new(&certificate, active, fingerprints) {
                    Ok(connection) => {
                        let until = Instant::now() + DONE_WITHIN;
                        all.insert(owner, Pending { connection, way, until, done: false });
                        advance(registry, &mut all, owner, None);
                    }
                    Err(error) => {
                        tracing::error!(%error, "a handshake cannot begin: {error}");
                        registry.tell(owner.thread, Command::Closed(owner.number));
                    }
                }
            }
            Ok((owner, Task::Datagram(way, bytes))) => {
                if let Some(pending) = all.get_mut(&owner) {
                    pending.way = way;
                    advance(registry, &mut all, owner, Some(&bytes));
                }
            }
            Ok((owner, Task::End { tell })) => {
                if let Some(Pending { connection, way, .. }) = all.remove(&owner).filter(|_| tell)
                    && let Some(alert) = connection.close()
                {
                    way.send(&alert, alert.len());
                }
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        if Instant::now() >= again_at {
            again_at = Instant::now() + AGAIN_EVERY;
            look(registry, &mut all);
        }
    }
}

/// Sends again what was not answered, and gives up what took too long. Of a connection that was made, only the alert that ends it is kept.
fn look(registry: &Registry, all: &mut HashMap<Owner, Pending>) {
    let now = Instant::now();
    for (owner, Pending { connection, .. }) in all.extract_if(|_, pending| now >= pending.until) {
        let Some(alert) = connection.close() else {
            tracing::debug!("a handshake took too long");
            registry.tell(owner.thread, Command::Closed(owner.number));
            continue;
        };
        registry.tell(owner.thread, Command::Established(owner.number, alert));
    }
    let under_way: Vec<Owner> = all.iter().filter(|(_, pending)| !pending.done).map(|(owner, _)| *owner).collect();
    under_way.into_iter().for_each(|owner| advance(registry, all, owner, None));
}

fn advance(registry: &Registry, all: &mut HashMap<Owner, Pending>, owner: Owner, datagram: Option<&[u8]>) {
    let Some(pending) = all.get_mut(&owner) else { return };
    let way = &pending.way;
    // What is not taken is lost as on any network, and sent again.
    let progress = pending.connection.advance(registry.now(), datagram, |sent| {
        way.send(sent, sent.len());
    });
    match progress {
        Progress::Wait => {}
        Progress::Done(keys) => {
            (pending.done, pending.until) = (true, Instant::now() + KEPT_FOR);
            registry.tell(owner.thread, Command::Secured(owner.number, keys));
        }
        Progress::Over(why) => {
            tracing::debug!(why, "a DTLS connection is over: {why}");
            all.remove(&owner);
            registry.tell(owner.thread, Command::Closed(owner.number));
        }
    }
}
