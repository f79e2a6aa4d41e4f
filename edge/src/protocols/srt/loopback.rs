//! Runs the libsrt listeners that admitted callers are relayed to.
//!
//! libsrt must decide on a caller synchronously, whereas admission takes requests to other services. So the edge admits a caller first, and
//! then presents it here under a random stream id that works once. A listener starts with its first caller, because its threads poll,
//! and lasts as long as the process.

use super::libsrt::{Error, Socket, Terms, check_installed};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

/// Longer than the relay's idle timeouts, which decide when a caller is lost.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// libsrt queues a socket right after it has responded to the handshake.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(1);
/// No thread may block in libsrt, whose destructors would wait for it when the process exits.
const ACCEPT_POLL_INTERVAL: Duration = Duration::from_millis(2);
const STREAM_ID_LETTERS: usize = 32;

struct Expected {
    terms: Terms,
    socket: oneshot::Sender<Socket>,
}

static EXPECTED: Mutex<BTreeMap<String, Expected>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
pub(super) struct Loopback {
    /// Each listener has one thread that receives and one that sends.
    listeners: Vec<OnceLock<(Socket, SocketAddr)>>,
    next: AtomicUsize,
}

impl Loopback {
    /// The first call decides the number of listeners.
    pub(super) fn get(count: usize) -> Result<&'static Self, Error> {
        static LOOPBACK: OnceLock<Loopback> = OnceLock::new();
        check_installed()?;
        Ok(LOOPBACK.get_or_init(|| Self::new(count)))
    }

    fn new(count: usize) -> Self {
        Self { listeners: (0..count.max(1)).map(|_| OnceLock::new()).collect(), next: 0.into() }
    }

    pub(super) fn invite(&'static self, terms: Terms) -> Result<Invitation, Error> {
        let slot = &self.listeners[self.next.fetch_add(1, Ordering::Relaxed) % self.listeners.len()];
        let (listener, address) = match slot.get() {
            Some(listening) => listening,
            None => {
                let admit = |id: &str| EXPECTED.lock().get(id).map(|expected| expected.terms.clone());
                let listening = Socket::listen(admit, IDLE_TIMEOUT)?;
                slot.get_or_init(|| listening)
            }
        };
        let stream_id = kit::random::letters(STREAM_ID_LETTERS);
        let (sender, socket) = oneshot::channel();
        EXPECTED.lock().insert(stream_id.clone(), Expected { terms, socket: sender });
        Ok(Invitation { address: *address, stream_id, listener, socket })
    }
}

/// Hands every queued socket to its invitation, and closes those without one.
fn accept_queued(listener: &Socket) {
    while let Ok(socket) = listener.accept() {
        // Closing a socket takes libsrt's locks, whose holder may be waiting for this one.
        let expected = socket.stream_id().ok().and_then(|id| EXPECTED.lock().remove(&id));
        drop(expected.map(|expected| expected.socket.send(socket)));
    }
}

/// Lets one caller connect to `address` with `stream_id`, until it is dropped.
pub(super) struct Invitation {
    pub(super) address: SocketAddr,
    pub(super) stream_id: String,
    listener: &'static Socket,
    socket: oneshot::Receiver<Socket>,
}

impl Invitation {
    /// Call it once the listener has responded to the handshake.
    pub(super) async fn accepted(&mut self) -> Option<Socket> {
        let poll = async {
            loop {
                accept_queued(self.listener);
                match self.socket.try_recv() {
                    Ok(socket) => return socket,
                    Err(_) => sleep(ACCEPT_POLL_INTERVAL).await,
                }
            }
        };
        timeout(ACCEPT_TIMEOUT, poll).await.ok()
    }
}

impl Drop for Invitation {
    fn drop(&mut self) {
        EXPECTED.lock().remove(&self.stream_id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_starts_with_its_first_caller() {
        let loopback: &Loopback = Box::leak(Box::new(Loopback::new(2)));
        for expected in [0, 1, 2, 2] {
            assert_eq!(loopback.listeners.iter().filter_map(OnceLock::get).count(), expected);
            loopback.invite(Terms { passphrase: None, latency: Duration::ZERO }).unwrap();
        }
    }
}
