//! The kernel buffers of the UDP media sockets.

use rustix::net::sockopt::set_socket_recv_buffer_size_force;
use socket2::{Domain, SockRef, Socket, Type};
use std::{
    io,
    os::fd::AsFd,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

/// 100 ms at 300 Mbit/s.
pub(crate) const RECEIVE_BYTES: usize = 4 * 1024 * 1024;
/// Deliberately small: packets should wait in the edge, which prioritizes audio, and not overflow the interface's queue unnoticed.
const SEND_BYTES: usize = 512 * 1024;

/// `EDGE_SOCKET_BUFFER`. Like the kernel's own limits, it applies to the whole process, including libsrt.
static LIMIT: AtomicUsize = AtomicUsize::new(usize::MAX);

/// Limits the buffers of all sockets that are opened from now on. Returns the receive buffer size that the public ones get.
pub(crate) fn configure(limit: Option<usize>) -> io::Result<usize> {
    LIMIT.store(limit.unwrap_or(usize::MAX), Relaxed);
    let probe = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    resize(&probe, RECEIVE_BYTES)?;
    // Linux reports twice the size, to account for its overhead (socket(7)).
    let bytes = probe.recv_buffer_size()? / 2;
    if bytes < limited(RECEIVE_BYTES) {
        tracing::warn!(
            bytes,
            "UDP receive buffers are small, so bursts from publishers may need retransmission: set net.core.rmem_max={RECEIVE_BYTES}"
        );
    }
    Ok(bytes)
}

pub(crate) fn limited(bytes: usize) -> usize {
    bytes.min(LIMIT.load(Relaxed))
}

/// Requests both buffers. The kernel caps them at `net.core.wmem_max` and, without `CAP_NET_ADMIN`, at `net.core.rmem_max`.
pub(crate) fn resize(socket: &impl AsFd, receive_bytes: usize) -> io::Result<()> {
    let options = SockRef::from(socket);
    if set_socket_recv_buffer_size_force(socket, limited(receive_bytes)).is_err() {
        options.set_recv_buffer_size(limited(receive_bytes))?;
    }
    options.set_send_buffer_size(limited(SEND_BYTES))
}
