//! Limits on open and pending connections, in total and per client.

use crate::net::subnet;
use parking_lot::Mutex;
use std::{collections::HashMap, net::IpAddr, sync::Arc};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectionLimits {
    pub open: usize,
    /// Connections that have not sent a request yet.
    pub pending: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Full {
    All,
    Client,
}

#[derive(Debug, Default, Clone, Copy)]
struct Count {
    open: usize,
    pending: usize,
}

impl Count {
    const fn is_below(self, limits: ConnectionLimits) -> bool {
        self.open < limits.open && self.pending < limits.pending
    }
}

#[derive(Debug, Default)]
struct PermitCounts {
    all: Count,
    clients: HashMap<IpAddr, Count>,
}

/// The permits for one kind of connection. Clones share them. An IPv6 subnet counts as one client.
#[derive(Debug, Clone)]
pub struct Permits {
    all: ConnectionLimits,
    client: ConnectionLimits,
    state: Arc<Mutex<PermitCounts>>,
}

/// One connection's permit, released on drop.
#[must_use = "dropped, it is over"]
#[derive(Debug)]
pub struct Permit {
    permits: Permits,
    /// `None` for a proxied connection whose client is not known yet.
    client: Option<IpAddr>,
    pending: bool,
}

impl Permits {
    pub fn new(all: ConnectionLimits, client: ConnectionLimits) -> Self {
        Self { all, client, state: Arc::default() }
    }

    /// Acquires a permit for a pending connection. `client` is `None` if a proxy will report the address later.
    pub fn acquire(&self, client: Option<IpAddr>) -> Result<Permit, Full> {
        let client = client.map(subnet);
        let mut state = self.state.lock();
        if !state.all.is_below(self.all) {
            return Err(Full::All);
        }
        if let Some(client) = client {
            let count = state.clients.get(&client).copied().unwrap_or_default();
            if !count.is_below(self.client) {
                return Err(Full::Client);
            }
        }
        state.change(client, |count| {
            count.open = count.open.saturating_add(1);
            count.pending = count.pending.saturating_add(1);
        });
        Ok(Permit { permits: self.clone(), client, pending: true })
    }
}

impl PermitCounts {
    fn change(&mut self, client: Option<IpAddr>, change: impl Fn(&mut Count)) {
        change(&mut self.all);
        if let Some(client) = client {
            let count = self.clients.entry(client).or_default();
            change(count);
            if count.open == 0 {
                self.clients.remove(&client);
            }
        }
    }
}

impl Permit {
    /// Exchanges this permit for one of the client that the proxy has reported.
    pub fn of_client(self, client: IpAddr) -> Result<Self, Full> {
        let permits = self.permits.clone();
        drop(self);
        permits.acquire(Some(client))
    }

    /// Marks the connection as no longer pending.
    pub fn request_received(&mut self) {
        if std::mem::take(&mut self.pending) {
            let mut state = self.permits.state.lock();
            state.change(self.client, |count| count.pending = count.pending.saturating_sub(1));
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.request_received();
        let mut state = self.permits.state.lock();
        state.change(self.client, |count| count.open = count.open.saturating_sub(1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> Option<IpAddr> {
        text.parse().ok()
    }

    fn permits() -> Permits {
        Permits::new(ConnectionLimits { open: 100, pending: 40 }, ConnectionLimits { open: 20, pending: 5 })
    }

    fn counts(permits: &Permits) -> (usize, usize, usize) {
        let state = permits.state.lock();
        (state.all.open, state.all.pending, state.clients.len())
    }

    #[test]
    fn permits_are_limited_per_client_and_released_on_drop() {
        let permits = permits();
        let mut held: Vec<_> = (0..5).map(|_| permits.acquire(ip("192.0.2.1")).unwrap()).collect();
        assert_eq!(permits.acquire(ip("::ffff:192.0.2.1")).unwrap_err(), Full::Client);
        assert!(permits.acquire(ip("192.0.2.2")).is_ok());
        held.iter_mut().for_each(Permit::request_received);
        held.iter_mut().for_each(Permit::request_received);
        assert_eq!(counts(&permits), (5, 0, 1));
        let more = permits.acquire(None).unwrap().of_client(ip("203.0.113.9").unwrap()).unwrap();
        assert_eq!(counts(&permits), (6, 1, 2));
        drop((held, more));
        assert_eq!(counts(&permits), (0, 0, 0));
    }

    #[test]
    fn an_ipv6_subnet_is_one_client() {
        let permits = permits();
        let held: Vec<_> = (0..5).map(|at| permits.acquire(ip(&format!("2001:db8::{at:x}"))).unwrap()).collect();
        assert_eq!(permits.acquire(ip("2001:db8::ffff")).unwrap_err(), Full::Client);
        assert!(permits.acquire(ip("2001:db8:0:1::1")).is_ok());
        drop(held);
    }

    #[test]
    fn the_total_is_limited() {
        let permits = permits();
        let client = |at: u8| Some(IpAddr::from([192, 0, 2, at / 4]));
        let mut held: Vec<_> = (0..40).map(|at| permits.acquire(client(at)).unwrap()).collect();
        assert_eq!(permits.acquire(ip("203.0.113.1")).unwrap_err(), Full::All, "too many that say nothing");
        held.iter_mut().for_each(Permit::request_received);
        assert!(permits.acquire(ip("203.0.113.1")).is_ok());
    }
}
