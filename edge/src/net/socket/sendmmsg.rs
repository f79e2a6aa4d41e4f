//! `sendmmsg` with a segment length and a source address for each message, which no safe wrapper offers.
#![expect(unsafe_code, reason = "makes a system call")]

use socket2::SockAddr;
use std::{
    io,
    mem::zeroed,
    net::{IpAddr, SocketAddr},
    ops::Range,
    os::fd::{AsRawFd as _, BorrowedFd},
};

/// The limit on messages per call.
pub(crate) const MESSAGES_MAX: usize = 32;

/// Datagrams for one address.
#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) to: SocketAddr,
    pub(crate) from: Option<IpAddr>,
    /// Where they are in the buffer.
    pub(crate) range: Range<usize>,
    /// The length of each but the last.
    pub(crate) segment_len: usize,
}

impl Message {
    pub(crate) fn packets(&self) -> usize {
        self.range.len().div_ceil(self.segment_len.max(1))
    }
}

/// A control message. The header's alignment pads it as `CMSG_SPACE` does.
#[repr(C)]
struct Control<const LEN: usize> {
    header: libc::cmsghdr,
    data: [u8; LEN],
}

impl<const LEN: usize> Control<LEN> {
    fn new(level: libc::c_int, kind: libc::c_int, value: impl IntoIterator<Item = u8>) -> Self {
        // SAFETY: all fields are integers.
        let mut control: Self = unsafe { zeroed() };
        let len = control.data.iter_mut().zip(value).map(|(to, byte)| *to = byte).count();
        control.header.cmsg_level = level;
        control.header.cmsg_type = kind;
        control.header.cmsg_len = size_of::<libc::cmsghdr>() + len;
        control
    }
}

#[repr(C)]
struct Controls {
    segment_len: Control<{ size_of::<u16>() }>,
    source: Control<{ size_of::<libc::in6_pktinfo>() }>,
}

impl Controls {
    fn new(Message { to, from, range, segment_len }: &Message) -> Self {
        // Zero turns GSO off.
        let segment_len = u16::try_from(*segment_len).ok().filter(|len| range.len() > usize::from(*len)).unwrap_or(0);
        // The interface index is zero. So is the address if the kernel is to choose it.
        let source = match (from, to) {
            (Some(IpAddr::V4(ip)), _) => {
                Control::new(libc::IPPROTO_IP, libc::IP_PKTINFO, [[0; 4], ip.octets(), [0; 4]].into_iter().flatten())
            }
            (Some(IpAddr::V6(ip)), _) => {
                Control::new(libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, ip.octets().into_iter().chain([0; 4]))
            }
            (None, SocketAddr::V4(_)) => Control::new(libc::IPPROTO_IP, libc::IP_PKTINFO, [0; 12]),
            (None, SocketAddr::V6(_)) => Control::new(libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, [0; 20]),
        };
        Self { segment_len: Control::new(libc::SOL_UDP, libc::UDP_SEGMENT, segment_len.to_ne_bytes()), source }
    }
}

/// Sends the leading messages until one fails or the limit is reached. Returns how many the kernel has taken, or the error of the first.
pub(super) fn send_messages(socket: BorrowedFd<'_>, buffer: &[u8], messages: &[Message]) -> io::Result<usize> {
    let mut parts: [_; MESSAGES_MAX] = std::array::from_fn(|index| {
        let message = messages.get(index)?;
        let bytes = buffer.get(message.range.clone())?;
        let vector = libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
        Some((SockAddr::from(message.to), vector, Controls::new(message)))
    });
    // SAFETY: all fields are integers or pointers, which may be null.
    let mut headers: [libc::mmsghdr; MESSAGES_MAX] = unsafe { zeroed() };
    let mut count = 0;
    for (header, (to, vector, controls)) in headers.iter_mut().zip(parts.iter_mut().map_while(Option::as_mut)) {
        let header = &mut header.msg_hdr;
        header.msg_name = to.as_ptr().cast_mut().cast();
        header.msg_namelen = to.len();
        header.msg_iov = vector;
        header.msg_iovlen = 1;
        header.msg_control = std::ptr::from_mut(controls).cast();
        header.msg_controllen = size_of::<Controls>();
        count += 1;
    }
    // SAFETY: the first `count` headers point into `parts` and `buffer`, which outlive the call and which the kernel only reads.
    let result = unsafe { libc::sendmmsg(socket.as_raw_fd(), headers.as_mut_ptr(), count, 0) };
    match usize::try_from(result) {
        Ok(0) => Err(io::ErrorKind::InvalidInput.into()),
        Ok(count) => Ok(count),
        Err(_) => Err(io::Error::last_os_error()),
    }
}
