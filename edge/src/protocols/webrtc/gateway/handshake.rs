//! DTLS handshakes run on their own threads, so that a crowd of new clients does not delay media.
//!
//! A data thread passes a connection's DTLS datagrams here as [`Task`]s, and gets its SRTP keys back as a command.

use super::{
    dtls::{Connection, Progress, Terms},
    ids::Owner,
    mailbox::{self, Receiver},
    registry::{Command, Registry},
    socket::Destination,
};
use kit::shutdown::Supervisor;
use std::{
    collections::HashMap,
    sync::{Arc, mpsc::RecvTimeoutError},
    thread::JoinHandle,
    time::{Duration, Instant},
};

/// The limit on queued datagrams per thread. DTLS retransmits those that are dropped.
const WAITING_MAX: usize = 8_192;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the state is kept after the handshake, for retransmissions and alerts.
const LINGER: Duration = Duration::from_secs(10);
const RETRANSMIT_INTERVAL: Duration = Duration::from_millis(50);

pub(super) enum Task {
    Begin(Terms, Destination),
    Datagram(Destination, Box<[u8]>),
    /// `tell`: sends `close_notify`.
    End {
        tell: bool,
    },
}

impl mailbox::Message for (Owner, Task) {
    fn is_droppable(&self) -> bool {
        matches!(self.1, Task::Datagram(..))
    }
}

#[derive(Clone)]
pub(super) struct Handshakes {
    inboxes: Arc<[mailbox::Sender<(Owner, Task)>]>,
    overloads: kit::metrics::IntCounter,
}

impl Handshakes {
    /// Starts `count` threads; they end when the last inbox is dropped.
    pub(super) fn start(
        count: usize,
        registry: &Arc<Registry>,
        supervisor: &Supervisor,
    ) -> std::io::Result<(Self, Vec<JoinHandle<()>>)> {
        let mut inboxes = Vec::new();
        let mut threads = Vec::new();
        for number in 0..count {
            let (sender, tasks) = mailbox::channel(WAITING_MAX);
            let registry = registry.clone();
            let name = format!("webrtc-dtls-{number}");
            let supervisor = supervisor.clone();
            let work = move || {
                run(&registry, &tasks);
                Ok(())
            };
            threads.push(std::thread::Builder::new().name(name).spawn(move || supervisor.watch_thread("DTLS", work))?);
            inboxes.push(sender);
        }
        Ok((Self { inboxes: inboxes.into(), overloads: registry.metrics.overloads.clone() }, threads))
    }

    pub(super) fn send(&self, owner: Owner, task: Task) {
        let at = usize::try_from(owner.number).unwrap_or_default().checked_rem(self.inboxes.len()).unwrap_or_default();
        if self.inboxes.get(at).is_some_and(|inbox| !inbox.send((owner, task))) {
            self.overloads.inc();
            tracing::debug!("too many concurrent handshakes; dropping a datagram, which the peer retransmits");
        }
    }
}

struct Pending {
    connection: Connection,
    destination: Destination,
    until: Instant,
    done: bool,
}

fn run(registry: &Registry, tasks: &Receiver<(Owner, Task)>) {
    let mut all: HashMap<Owner, Pending> = HashMap::new();
    let mut again_at = Instant::now() + RETRANSMIT_INTERVAL;
    loop {
        let wait = if all.is_empty() { HANDSHAKE_TIMEOUT } else { again_at.saturating_duration_since(Instant::now()) };
        match tasks.recv_timeout(wait) {
            Ok((owner, Task::Begin(terms, destination))) => match Connection::new(&terms.certificate, terms.peer) {
                Ok(connection) => {
                    let until = Instant::now() + HANDSHAKE_TIMEOUT;
                    all.insert(owner, Pending { connection, destination, until, done: false });
                    advance(registry, &mut all, owner, None);
                }
                Err(error) => {
                    tracing::error!(%error, "cannot start a DTLS handshake: {error}");
                    registry.tell(owner.thread, Command::Closed(owner.number));
                }
            },
            Ok((owner, Task::Datagram(destination, bytes))) => {
                if let Some(pending) = all.get_mut(&owner) {
                    pending.destination = destination;
                    advance(registry, &mut all, owner, Some(&bytes));
                }
            }
            Ok((owner, Task::End { tell })) => {
                if let Some(Pending { connection, destination, .. }) = all.remove(&owner)
                    && tell
                    && let Some(alert) = connection.close()
                {
                    destination.send(&alert, alert.len());
                }
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        if Instant::now() >= again_at {
            again_at = Instant::now() + RETRANSMIT_INTERVAL;
            check_timers(registry, &mut all);
        }
    }
}

/// Retransmits, and times handshakes out. Of an established connection, only its `close_notify` is kept.
fn check_timers(registry: &Registry, all: &mut HashMap<Owner, Pending>) {
    let now = Instant::now();
    for (owner, Pending { connection, .. }) in all.extract_if(|_, pending| now >= pending.until) {
        let Some(alert) = connection.close() else {
            tracing::debug!("DTLS handshake timed out");
            registry.tell(owner.thread, Command::Abandon(owner.number));
            continue;
        };
        registry.tell(owner.thread, Command::Established(owner.number, alert));
    }
    let under_way: Vec<Owner> = all.iter().filter(|(_, pending)| !pending.done).map(|(owner, _)| *owner).collect();
    under_way.into_iter().for_each(|owner| advance(registry, all, owner, None));
}

fn advance(registry: &Registry, all: &mut HashMap<Owner, Pending>, owner: Owner, datagram: Option<&[u8]>) {
    let Some(pending) = all.get_mut(&owner) else { return };
    let destination = &pending.destination;
    // DTLS retransmits datagrams that the socket drops.
    let progress = pending.connection.advance(registry.now(), datagram, |sent| {
        destination.send(sent, sent.len());
    });
    match progress {
        Progress::Wait => {}
        Progress::Done(keys) => {
            pending.done = true;
            pending.until = Instant::now() + LINGER;
            registry.tell(owner.thread, Command::Secured(owner.number, keys));
        }
        Progress::Over(why) => {
            tracing::debug!(why, "DTLS connection closed: {why}");
            all.remove(&owner);
            registry.tell(owner.thread, Command::Closed(owner.number));
        }
    }
}
