//! The libsrt listeners that admitted callers are relayed to.
//!
//! libsrt must decide on a caller synchronously, whereas admission takes requests to other services. So the edge admits a caller first, and
//! then presents it here under a random stream id that works once. The listeners last as long as the process.

use super::libsrt::{Error, Socket};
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
use tokio::{sync::oneshot, time::timeout};

/// Longer than the relay's idle timeouts, which decide when a caller is lost.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// libsrt queues a socket right after it has responded to the handshake.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(1);
const ACCEPT_RETRY_INTERVAL: Duration = Duration::from_millis(10);
const STREAM_ID_LETTERS: usize = 32;

struct Expected {
    passphrase: Option<String>,
    socket: oneshot::Sender<Socket>,
}

static EXPECTED: Mutex<BTreeMap<String, Expected>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
pub(super) struct Loopback {
    /// Each listener has one thread that receives and one that sends.
    addresses: Vec<SocketAddr>,
    next: AtomicUsize,
}

impl Loopback {
    /// Starts `count` listeners on the first call.
    pub(super) fn get(count: usize) -> Result<&'static Self, Error> {
        static LOOPBACK: OnceLock<Result<Loopback, Error>> = OnceLock::new();
        let start =
            || Ok(Self { addresses: (0..count.max(1)).map(|_| listen()).collect::<Result<_, _>>()?, next: 0.into() });
        LOOPBACK.get_or_init(start).as_ref().map_err(Error::clone)
    }

    pub(super) fn invite(&self, passphrase: Option<String>) -> Invitation {
        let (stream_id, (sender, socket)) = (kit::random::letters(STREAM_ID_LETTERS), oneshot::channel());
        EXPECTED.lock().insert(stream_id.clone(), Expected { passphrase, socket: sender });
        let address = self.addresses[self.next.fetch_add(1, Ordering::Relaxed) % self.addresses.len()];
        Invitation { address, stream_id, socket }
    }
}

fn listen() -> Result<SocketAddr, Error> {
    let admit = |id: &str| EXPECTED.lock().get(id).map(|expected| expected.passphrase.clone());
    let (listener, address) = Socket::listen(admit, IDLE_TIMEOUT)?;
    let accept = move || {
        loop {
            match listener.accept().and_then(|socket| Ok((socket.stream_id()?, socket))) {
                Ok((id, socket)) => {
                    // Closing a socket takes libsrt's locks, whose holder may be waiting for this one.
                    let expected = EXPECTED.lock().remove(&id);
                    drop(expected.map(|expected| expected.socket.send(socket)));
                }
                Err(error) => {
                    tracing::debug!(%error, "an SRT caller was gone before it was accepted");
                    std::thread::sleep(ACCEPT_RETRY_INTERVAL);
                }
            }
        }
    };
    std::thread::Builder::new()
        .name("srt-accept".to_owned())
        .spawn(accept)
        .map_err(|error| Error::Call(error.to_string()))?;
    Ok(address)
}

/// Lets one caller connect to `address` with `stream_id`, until it is dropped.
pub(super) struct Invitation {
    pub(super) address: SocketAddr,
    pub(super) stream_id: String,
    socket: oneshot::Receiver<Socket>,
}

impl Invitation {
    /// Call it once the listener has responded to the handshake.
    pub(super) async fn accepted(&mut self) -> Option<Socket> {
        timeout(ACCEPT_TIMEOUT, &mut self.socket).await.ok()?.ok()
    }
}

impl Drop for Invitation {
    fn drop(&mut self) {
        EXPECTED.lock().remove(&self.stream_id);
    }
}
