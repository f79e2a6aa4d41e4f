//! Chooses the host candidates in answers, which are the addresses at which clients reach this edge.

use crate::config::{MediaSettings, PublicAddr};
use proto::wire::sdp::{Host, Over};
use std::net::SocketAddr;

/// `udp` is the bound address, and `tcp` that of ICE-TCP if it has its own.
pub(super) fn hosts(settings: &MediaSettings, udp: SocketAddr, tcp: Option<SocketAddr>) -> Vec<Host> {
    let udp_hosts = advertised(&settings.webrtc_public, udp);
    let tcp_hosts = match tcp {
        _ if !settings.webrtc_tcp => Vec::new(),
        _ if !settings.webrtc_tcp_public.is_empty() => advertised(&settings.webrtc_tcp_public, tcp.unwrap_or(udp)),
        Some(tcp) if tcp.ip().is_unspecified() => {
            udp_hosts.iter().map(|at| SocketAddr::new(at.ip(), tcp.port())).collect()
        }
        Some(tcp) => vec![tcp],
        None => udp_hosts.clone(),
    };
    let hosts = |all: Vec<SocketAddr>, over| all.into_iter().map(move |at| Host { at, over });
    hosts(udp_hosts, Over::Udp).chain(hosts(tcp_hosts, Over::Tcp)).collect()
}

/// The configured addresses, or else the bound one. A wildcard is replaced with this machine's address.
fn advertised(configured: &[PublicAddr], bound: SocketAddr) -> Vec<SocketAddr> {
    if configured.is_empty() {
        let ip = if bound.ip().is_unspecified() { kit::net::own_address() } else { bound.ip() };
        return vec![SocketAddr::new(ip, bound.port())];
    }
    configured.iter().map(|public| SocketAddr::new(public.ip, public.port.unwrap_or(bound.port()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use kit::env::Env;

    fn hosts_of(settings: &str) -> String {
        let variables = settings.split(' ').chain(["REDIS_ADDR=127.0.0.1:6379"]).filter_map(|it| it.split_once('='));
        let media = Config::read(Env::new(variables.map(|(name, value)| (name.into(), value.into())))).unwrap().media;
        let hosts = hosts(&media, media.webrtc, media.webrtc_tcp_listen);
        hosts.iter().map(|host| format!("{:?} {}", host.over, host.at)).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn answers_carry_what_is_configured_else_what_is_bound() {
        assert_eq!(hosts_of("EDGE_RTC_LISTEN=127.0.0.1:8000"), "Udp 127.0.0.1:8000, Tcp 127.0.0.1:8000");
        assert_eq!(
            hosts_of("WEBRTC_PUBLIC_ADDR=203.0.113.7,[2001:db8::1]:9000 WEBRTC_TCP=off"),
            "Udp 203.0.113.7:8000, Udp [2001:db8::1]:9000"
        );
        assert!(!hosts_of("").contains("0.0.0.0"));
    }

    #[test]
    fn tcp_can_have_an_address_of_its_own() {
        for (settings, expected) in [
            ("WEBRTC_TCP_LISTEN=:443", "203.0.113.7:443"),
            ("WEBRTC_TCP_LISTEN=203.0.113.8:443", "203.0.113.8:443"),
            ("WEBRTC_TCP_LISTEN=10.0.0.8:443 WEBRTC_TCP_PUBLIC_ADDR=203.0.113.8", "203.0.113.8:443"),
            ("WEBRTC_TCP_PUBLIC_ADDR=203.0.113.8:443", "203.0.113.8:443"),
        ] {
            let hosts = hosts_of(&format!("WEBRTC_PUBLIC_ADDR=203.0.113.7 {settings}"));
            assert_eq!(hosts, format!("Udp 203.0.113.7:8000, Tcp {expected}"), "{settings}");
        }
    }
}
