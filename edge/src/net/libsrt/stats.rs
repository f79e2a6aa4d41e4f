//! A connection's statistics.

use super::{Error, Socket};
use std::ffi::c_int;

/// `SRT_TRACEBSTATS`, to which new versions only append.
#[repr(C)]
pub(super) struct RawStats {
    _totals: [u64; 17],
    _sent: i64,
    received: i64,
    _send_lost: c_int,
    lost: c_int,
    _send_retransmitted: c_int,
    retransmitted: c_int,
    _acknowledgements: [c_int; 4],
    _rates_and_reordering: [u64; 6],
    _send_dropped: c_int,
    dropped: c_int,
    _undecrypted: c_int,
    _bytes_and_send_period: [u64; 8],
    _windows: [c_int; 3],
    rtt_ms: f64,
    _rest: [u64; 128],
}

/// What a receiver has counted since the previous call.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Stats {
    pub(crate) received: u64,
    pub(crate) lost: u64,
    pub(crate) retransmitted: u64,
    pub(crate) dropped: u64,
    pub(crate) rtt_ms: f64,
}

impl Socket {
    pub(crate) fn take_stats(&self) -> Result<Stats, Error> {
        // SAFETY: all fields are numbers, and the structure is larger than libsrt's.
        let raw = unsafe {
            let mut raw: RawStats = std::mem::zeroed();
            self.api.check((self.api.srt_bstats)(self.id, &raw mut raw, 1))?;
            raw
        };
        let [received, lost, retransmitted, dropped] =
            [raw.received, raw.lost.into(), raw.retransmitted.into(), raw.dropped.into()]
                .map(|count| u64::try_from(count).unwrap_or(0));
        Ok(Stats { received, lost, retransmitted, dropped, rtt_ms: raw.rtt_ms })
    }
}
