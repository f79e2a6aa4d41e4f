//! The limit on requests that wait for a future part or playlist.
//!
//! A CDN or a company's network has many viewers behind one address, so an address has no fixed limit. Instead, part of the total is reserved for
//! addresses with few requests. An IPv6 subnet is one address.

use parking_lot::Mutex;
use std::{collections::HashMap, net::IpAddr};

/// One in so many places is reserved.
const RESERVED_DIVISOR: usize = 4;
/// An address with this many requests gets no reserved place. A player has up to two.
const ADDRESS_SHARE: usize = 16;

#[derive(Debug, Default)]
struct Counts {
    total: usize,
    by_address: HashMap<IpAddr, usize>,
}

#[derive(Debug)]
pub(super) struct Blocked {
    limit: usize,
    counts: Mutex<Counts>,
}

/// Frees its place when it is dropped.
pub(super) struct Place<'a> {
    blocked: &'a Blocked,
    address: IpAddr,
}

impl Blocked {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit, counts: Mutex::default() }
    }

    /// `None` if there is no place for this client.
    pub(super) fn enter(&self, client: IpAddr) -> Option<Place<'_>> {
        let address = kit::net::subnet(client);
        let mut counts = self.counts.lock();
        let held = counts.by_address.get(&address).copied().unwrap_or(0);
        let reserved = if held < ADDRESS_SHARE { 0 } else { self.limit / RESERVED_DIVISOR };
        if counts.total + reserved >= self.limit {
            return None;
        }
        counts.total += 1;
        counts.by_address.insert(address, held + 1);
        Some(Place { blocked: self, address })
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut counts = self.blocked.counts.lock();
        counts.total -= 1;
        if let Some(held @ 2..) = counts.by_address.remove(&self.address) {
            counts.by_address.insert(self.address, held - 1);
        }
    }
}
