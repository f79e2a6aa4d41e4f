//! The system's libsrt 1.5, loaded at run time.
//!
//! libsrt's sockets are integer handles, and all its functions are thread-safe. A handle that has been closed gives an error, not undefined behaviour.
#![expect(unsafe_code, reason = "calls a C library")]

mod receiver;
mod stats;

pub(crate) use receiver::Receiver;

use crate::net::socket::buffers;
use libloading::Library;
use socket2::SockAddr;
use stats::RawStats;
use std::{
    ffi::{CStr, c_char, c_int, c_void},
    net::{Ipv4Addr, SocketAddr},
    ptr,
    sync::OnceLock,
    time::Duration,
};

/// Sockets are polled at the interval of libsrt's own acknowledgements, which reads packets in batches.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The default of every sender: seven MPEG-TS packets.
pub(crate) const PAYLOAD_LEN: usize = 1_316;
/// More than any message, which fits one datagram.
const MESSAGE_LEN_MAX: usize = 1_500;
/// Upstream's name, and that of Debian's `gnutls` build.
const NAMES: [&str; 2] = ["libsrt.so.1.5", "libsrt-gnutls.so.1.5"];
const STREAM_ID_LEN_MAX: usize = 512;
const BACKLOG: c_int = 1_024;
/// libsrt's default. Its UDP send buffer does not matter, because its sending thread blocks while that is full.
const UDP_RECEIVE_BYTES: usize = 8_192 * 1_500;
/// libsrt writes to stderr, and reports every wrong passphrase as an error.
const LOG_CRITICAL: c_int = 2;
/// `SRT_EASYNCSND` and `SRT_EASYNCRCV`.
const WOULD_BLOCK: [c_int; 2] = [6_001, 6_002];
/// `SRT_EPOLL_IN` and `SRT_EPOLL_ERR`.
const READABLE: u32 = 0x1 | 0x8;
const STATE_CONNECTING: c_int = 4;
const STATE_CONNECTED: c_int = 5;

/// `SRT_SOCKOPT`.
#[derive(Debug, Clone, Copy)]
enum Flag {
    SendBlocks = 1,
    ReceiveBlocks = 2,
    UdpReceiveBuffer = 9,
    BytesPerSecondMax = 16,
    Events = 18,
    UnacknowledgedPackets = 19,
    DeliversOnTime = 22,
    Passphrase = 26,
    DropsLatePackets = 31,
    ReceiveLatency = 43,
    PeerLatency = 44,
    StreamId = 46,
    Ipv6Only = 54,
    PeerIdleTimeout = 55,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("libsrt 1.5 is not installed (Debian and Ubuntu: apt install libsrt1.5-gnutls)")]
    NotInstalled,
    #[error("libsrt: {0}")]
    Call(String),
}

type Callback = unsafe extern "C" fn(*mut c_void, c_int, c_int, *const c_void, *const c_char) -> c_int;

macro_rules! api {
    ($($name:ident($($argument:ty),*) -> $result:ty;)+) => {
        struct Api {
            $($name: unsafe extern "C" fn($($argument),*) -> $result,)+
            _library: Library,
        }

        impl Api {
            fn load(name: &str) -> Result<Self, libloading::Error> {
                // SAFETY: libsrt's initializers have no preconditions, the signatures are those of srt.h, and the pointers live as long as `_library`.
                unsafe {
                    let library = Library::new(name)?;
                    Ok(Self { $($name: *library.get(stringify!($name))?,)+ _library: library })
                }
            }
        }
    };
}

api! {
    srt_startup() -> c_int;
    srt_setloglevel(c_int) -> ();
    srt_getlasterror(*mut c_int) -> c_int;
    srt_getlasterror_str() -> *const c_char;
    srt_create_socket() -> c_int;
    srt_close(c_int) -> c_int;
    srt_setsockflag(c_int, c_int, *const c_void, c_int) -> c_int;
    srt_getsockflag(c_int, c_int, *mut c_void, *mut c_int) -> c_int;
    srt_getsockstate(c_int) -> c_int;
    srt_getsockname(c_int, *mut c_void, *mut c_int) -> c_int;
    srt_bind(c_int, *const c_void, c_int) -> c_int;
    srt_listen(c_int, c_int) -> c_int;
    srt_listen_callback(c_int, Callback, *mut c_void) -> c_int;
    srt_accept(c_int, *mut c_void, *mut c_int) -> c_int;
    srt_connect(c_int, *const c_void, c_int) -> c_int;
    srt_sendmsg(c_int, *const u8, c_int, c_int, c_int) -> c_int;
    srt_recvmsg(c_int, *mut u8, c_int) -> c_int;
    srt_bstats(c_int, *mut RawStats, c_int) -> c_int;
}

fn library() -> Result<&'static Api, Error> {
    static API: OnceLock<Option<Api>> = OnceLock::new();
    API.get_or_init(|| NAMES.into_iter().find_map(|name| Api::load(name).ok())).as_ref().ok_or(Error::NotInstalled)
}

/// Loads the library without starting its threads.
pub(crate) fn check_installed() -> Result<(), Error> {
    library().map(drop)
}

fn api() -> Result<&'static Api, Error> {
    static STARTED: OnceLock<Result<c_int, Error>> = OnceLock::new();
    let api = library()?;
    let start = || {
        // SAFETY: neither takes a pointer.
        api.check(unsafe {
            (api.srt_setloglevel)(LOG_CRITICAL);
            (api.srt_startup)()
        })
    };
    STARTED.get_or_init(start).clone().map(|_| api)
}

impl Api {
    fn check(&self, result: c_int) -> Result<c_int, Error> {
        if result >= 0 {
            return Ok(result);
        }
        // SAFETY: the text is NUL-terminated, and valid until this thread calls libsrt again.
        Err(Error::Call(unsafe { CStr::from_ptr((self.srt_getlasterror_str)()) }.to_string_lossy().into_owned()))
    }

    /// `None` if the call would have blocked.
    fn check_transfer(&self, result: c_int) -> Result<Option<usize>, Error> {
        // SAFETY: the pointer is optional.
        if result < 0 && WOULD_BLOCK.contains(&unsafe { (self.srt_getlasterror)(ptr::null_mut()) }) {
            return Ok(None);
        }
        self.check(result).map(|len| usize::try_from(len).ok())
    }

    fn set(&self, socket: c_int, flag: Flag, value: &[u8]) -> Result<(), Error> {
        // SAFETY: libsrt copies `value` and checks its length.
        self.check(unsafe { (self.srt_setsockflag)(socket, flag as c_int, value.as_ptr().cast(), len(value)) })
            .map(drop)
    }
}

fn len(bytes: &[u8]) -> c_int {
    bytes.len().try_into().unwrap_or(c_int::MAX)
}

/// What a caller is accepted with.
#[derive(Clone)]
pub(crate) struct Terms {
    pub(crate) passphrase: Option<String>,
    /// The least latency of what it sends. The caller may ask for more.
    pub(crate) latency: Duration,
}

/// Decides on a caller by its stream id, on one of libsrt's threads. `Some` accepts it.
pub(crate) type Admit = fn(&str) -> Option<Terms>;

fn millis(time: Duration) -> [u8; size_of::<c_int>()] {
    c_int::try_from(time.as_millis()).unwrap_or(c_int::MAX).to_ne_bytes()
}

unsafe extern "C" fn on_caller(
    admit: *mut c_void,
    socket: c_int,
    _: c_int,
    _: *const c_void,
    id: *const c_char,
) -> c_int {
    if id.is_null() {
        return -1;
    }
    // SAFETY: `admit` is the function that `listen` registered, and libsrt passes a NUL-terminated stream id.
    let (admit, id) = unsafe { (std::mem::transmute::<*mut c_void, Admit>(admit), CStr::from_ptr(id)) };
    let accepted =
        id.to_str().ok().and_then(admit).zip(api().ok()).is_some_and(|(Terms { passphrase, latency }, api)| {
            api.set(socket, Flag::ReceiveLatency, &millis(latency)).is_ok()
                && passphrase.is_none_or(|text| api.set(socket, Flag::Passphrase, text.as_bytes()).is_ok())
        });
    if accepted { 0 } else { -1 }
}

/// A non-blocking socket in live mode. Dropping it closes it.
pub(crate) struct Socket {
    api: &'static Api,
    id: c_int,
}

proto::debug_fields!(Socket { id });

impl Socket {
    fn new() -> Result<Self, Error> {
        let api = api()?;
        // SAFETY: it takes no arguments.
        let socket = Self { api, id: api.check(unsafe { (api.srt_create_socket)() })? };
        let bytes = c_int::try_from(buffers::limited(UDP_RECEIVE_BYTES)).unwrap_or(c_int::MAX);
        api.set(socket.id, Flag::UdpReceiveBuffer, &bytes.to_ne_bytes()).map(|()| socket)
    }

    /// Listens on a free loopback port.
    pub(crate) fn listen(admit: Admit, idle_timeout: Duration) -> Result<(Self, SocketAddr), Error> {
        let socket = Self::new()?.non_blocking()?;
        let api = socket.api;
        let id = socket.id;
        api.set(id, Flag::PeerIdleTimeout, &millis(idle_timeout))?;
        let bound = socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        // SAFETY: `on_caller` converts its first argument back.
        api.check(unsafe { (api.srt_listen_callback)(id, on_caller, admit as *mut c_void) })?;
        Ok((socket.start_listening()?, bound))
    }

    /// A socket that delivers every message, in order and as soon as it can. All that are bound to one address share its port and threads.
    pub(crate) fn reliable(at: SocketAddr, bytes_per_second: i64) -> Result<(Self, SocketAddr), Error> {
        let socket = Self::new()?.non_blocking()?;
        let api = socket.api;
        let id = socket.id;
        [Flag::DeliversOnTime, Flag::DropsLatePackets].into_iter().try_for_each(|flag| api.set(id, flag, &[0]))?;
        api.set(id, Flag::BytesPerSecondMax, &bytes_per_second.to_ne_bytes())?;
        at.is_ipv6().then(|| api.set(id, Flag::Ipv6Only, &1_i32.to_ne_bytes())).transpose()?;
        socket.bind(at).map(|bound| (socket, bound))
    }

    fn bind(&self, at: SocketAddr) -> Result<SocketAddr, Error> {
        // A `sockaddr_in` or `sockaddr_in6`, whose second field is the port.
        let address = SockAddr::from(at);
        let mut bound = [0_u16; 14];
        let mut bound_len = 28;
        // SAFETY: both addresses are valid for the lengths given.
        unsafe {
            self.api.check((self.api.srt_bind)(self.id, address.as_ptr().cast(), address.len().cast_signed()))?;
            self.api.check((self.api.srt_getsockname)(self.id, bound.as_mut_ptr().cast(), &raw mut bound_len))?;
        }
        Ok(SocketAddr::new(at.ip(), u16::from_be(bound[1])))
    }

    pub(crate) fn start_listening(self) -> Result<Self, Error> {
        // SAFETY: it takes no pointer.
        self.api.check(unsafe { (self.api.srt_listen)(self.id, BACKLOG) }).map(|_| self)
    }

    /// Fails if no caller is queued.
    pub(crate) fn accept(&self) -> Result<Self, Error> {
        // SAFETY: the address is optional.
        let id = self.api.check(unsafe { (self.api.srt_accept)(self.id, ptr::null_mut(), ptr::null_mut()) })?;
        Self { api: self.api, id }.non_blocking()
    }

    /// Starts to connect, without blocking. [`Self::is_connected`] tells the outcome.
    pub(crate) fn connect(
        to: SocketAddr,
        stream_id: &str,
        passphrase: Option<&str>,
        latency: Option<Duration>,
    ) -> Result<Self, Error> {
        let socket = Self::new()?.non_blocking()?;
        let api = socket.api;
        let id = socket.id;
        api.set(id, Flag::Passphrase, passphrase.unwrap_or_default().as_bytes())?;
        for flag in [Flag::PeerLatency, Flag::ReceiveLatency] {
            latency.map(|latency| api.set(id, flag, &millis(latency))).transpose()?;
        }
        socket.call(to, stream_id)
    }

    pub(crate) fn call(self, to: SocketAddr, stream_id: &str) -> Result<Self, Error> {
        let to = SockAddr::from(to);
        self.api.set(self.id, Flag::StreamId, stream_id.as_bytes())?;
        // SAFETY: the address is valid for its length.
        self.api.check(unsafe { (self.api.srt_connect)(self.id, to.as_ptr().cast(), to.len().cast_signed()) })?;
        Ok(self)
    }

    /// Waits for the outcome of a call, which libsrt gives up after 3 s.
    pub(crate) async fn connected(&self) -> bool {
        while self.is_connected().is_none() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.is_connected() == Some(true)
    }

    fn non_blocking(self) -> Result<Self, Error> {
        [Flag::SendBlocks, Flag::ReceiveBlocks].into_iter().try_for_each(|flag| self.api.set(self.id, flag, &[0]))?;
        Ok(self)
    }

    /// `None` while it is connecting.
    pub(crate) fn is_connected(&self) -> Option<bool> {
        // SAFETY: it takes no pointer.
        let state = unsafe { (self.api.srt_getsockstate)(self.id) };
        (state != STATE_CONNECTING).then_some(state == STATE_CONNECTED)
    }

    /// Appends the next message that is due. Returns false if there is none.
    pub(crate) fn receive(&self, out: &mut Vec<u8>) -> Result<bool, Error> {
        // libsrt throws a C++ exception internally for a read that would block, which costs far more than asking first.
        if self.number(Flag::Events)? & READABLE == 0 {
            return Ok(false);
        }
        let start = out.len();
        out.resize(start + MESSAGE_LEN_MAX, 0);
        let (_, message) = out.split_at_mut(start);
        let size = len(message);
        // SAFETY: the buffer is valid for its length.
        let result = unsafe { (self.api.srt_recvmsg)(self.id, message.as_mut_ptr(), size) };
        out.truncate(start + usize::try_from(result).unwrap_or(0));
        let received = self.api.check_transfer(result)?.unwrap_or(0);
        Ok(received > 0)
    }

    /// Queues a message of at most [`PAYLOAD_LEN`] bytes. Returns false if the send buffer is full.
    pub(crate) fn send(&self, message: &[u8]) -> Result<bool, Error> {
        // SAFETY: libsrt copies the message, which is valid for its length.
        let result = unsafe { (self.api.srt_sendmsg)(self.id, message.as_ptr(), len(message), -1, 1) };
        Ok(self.api.check_transfer(result)?.is_some())
    }

    fn number(&self, flag: Flag) -> Result<u32, Error> {
        let mut value: c_int = 0;
        let mut size: c_int = 4;
        // SAFETY: callers name flags of four bytes.
        self.api.check(unsafe {
            (self.api.srt_getsockflag)(self.id, flag as c_int, (&raw mut value).cast(), &raw mut size)
        })?;
        Ok(value.try_into().unwrap_or(0))
    }

    pub(crate) fn unacknowledged_packets(&self) -> Result<u32, Error> {
        self.number(Flag::UnacknowledgedPackets)
    }

    /// The negotiated time for which received packets are held.
    pub(crate) fn latency_ms(&self) -> Result<u32, Error> {
        self.number(Flag::ReceiveLatency)
    }

    pub(crate) fn stream_id(&self) -> Result<String, Error> {
        let mut text = [0_u8; STREAM_ID_LEN_MAX + 1];
        let mut size = len(&text);
        // SAFETY: the buffer holds the longest stream id and its NUL.
        let result = unsafe {
            (self.api.srt_getsockflag)(self.id, Flag::StreamId as c_int, text.as_mut_ptr().cast(), &raw mut size)
        };
        self.api.check(result)?;
        Ok(CStr::from_bytes_until_nul(&text).unwrap_or_default().to_string_lossy().into_owned())
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // SAFETY: it takes no pointer. It fails only if libsrt has already removed a broken socket.
        unsafe { (self.api.srt_close)(self.id) };
    }
}
