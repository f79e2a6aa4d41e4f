//! `EDGE_REGION` and `EDGE_REGION_LISTEN`.

use kit::env::Env;
use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

const PORT: u16 = 10081;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Region {
    pub name: String,
    /// The UDP address for media from and to other regions.
    pub listen: SocketAddr,
}

impl Region {
    /// Added to the timeouts for Redis and control-api, which may be far away: one retransmission by TCP on top of a long round trip.
    pub const TIMEOUT_MARGIN: Duration = Duration::from_secs(1);

    pub(super) fn read(env: &mut Env) -> Option<Self> {
        let name = env.text("EDGE_REGION");
        let listen = env.read("EDGE_REGION_LISTEN", |text| super::address(text, PORT));
        if name.is_none() && listen.is_some() {
            env.mistake("EDGE_REGION_LISTEN", "is set without EDGE_REGION");
        }
        Some(Self { name: name?, listen: listen.unwrap_or_else(|| (Ipv4Addr::UNSPECIFIED, PORT).into()) })
    }
}
