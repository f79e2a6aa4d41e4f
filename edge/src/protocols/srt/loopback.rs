//! The libsrt listeners that admitted callers are relayed to.
//!
//! libsrt must decide on a caller synchronously, whereas admission takes requests to other services. So the edge admits a caller first, and
//! then presents it here under a random stream id that works once. The listeners last as long as the process.

use super::libsrt::{Error, Socket, Terms};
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
    listeners: Vec<(Socket, SocketAddr)>,
    next: AtomicUsize,
}

impl Loopback {
    /// Starts `count` listeners on the first call.
    pub(super) fn get(count: usize) -> Result<&'static Self, Error> {
        static LOOPBACK: OnceLock<Result<Loopback, Error>> = OnceLock::new();
        let admit = |id: &str| EXPECTED.lock().get(id).map(|expected| expected.terms.clone());
        let start = || {
            let listeners = (0..count.max(1)).map(|_| Socket::listen(admit, IDLE_TIMEOUT)).collect::<Result<_, _>>()?;
            Ok(Self { listeners, next: 0.into() })
        };
        LOOPBACK.get_or_init(start).as_ref().map_err(Error::clone)
    }

    pub(super) fn invite(&'static self, terms: Terms) -> Invitation {
        let (stream_id, (sender, socket)) = (kit::random::letters(STREAM_ID_LETTERS), oneshot::channel());
        EXPECTED.lock().insert(stream_id.clone(), Expected { terms, socket: sender });
        let (listener, address) = &self.listeners[self.next.fetch_add(1, Ordering::Relaxed) % self.listeners.len()];
        Invitation { address: *address, stream_id, listener, socket }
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
