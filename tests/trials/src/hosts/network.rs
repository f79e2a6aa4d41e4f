//! The hosts, and the faults between them.
//!
//! Each host is a network namespace with one link to a core router, which is the namespace of this process. Faults apply to what the core
//! forwards, so clients in this process have a perfect path to every host that is not isolated.

use super::wan::{self, Wan};
use crate::{
    link::{Conditions, Link},
    matrix::ffmpeg,
    trial::namespaces,
};
use anyhow::{Context as _, ensure};
use std::{
    collections::BTreeMap,
    ffi::OsStr,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};
use tokio::process::Command;

/// The network of the shipped settings.
const PRIVATE_NETWORK: &str = "10.0.0.0/24";
const CORE_PRIVATE: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
pub(super) const CORE_PUBLIC: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 1);
const HOME_PUBLIC: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 2);
const FORWARD: &str = "cd /proc/sys/net
    echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding
    echo 0 | tee ipv4/conf/all/rp_filter ipv4/conf/default/rp_filter";
/// The routing table that leads into the link emulator.
const WAN_TABLE: u8 = 100;

/// The number is the last part of a server's addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Host {
    /// The client's NAT router.
    Router = 2,
    /// PostgreSQL and Redis.
    Stores = 3,
    Control = 4,
    EdgeA = 5,
    EdgeB = 6,
    NodeA = 7,
    NodeB = 8,
    /// Caddy and `HAProxy`.
    Balancer = 9,
    Turn = 10,
    Client = 11,
    /// These two exist only once they are added.
    EdgeC = 12,
    EdgeD = 13,
}

impl Host {
    pub(super) const EDGES: [Self; 2] = [Self::EdgeA, Self::EdgeB];
    pub(super) const NODES: [Self; 2] = [Self::NodeA, Self::NodeB];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Router => "router",
            Self::Client => "client",
            Self::Stores => "stores",
            Self::Control => "control",
            Self::EdgeA => "edge-a",
            Self::EdgeB => "edge-b",
            Self::EdgeC => "edge-c",
            Self::EdgeD => "edge-d",
            Self::NodeA => "srs-a",
            Self::NodeB => "srs-b",
            Self::Balancer => "balancer",
            Self::Turn => "turn",
        }
    }

    pub(super) const fn private(self) -> Ipv4Addr {
        Ipv4Addr::new(10, 0, 0, self as u8)
    }

    /// Only the edges, the balancer and the TURN server have this and [`Self::ipv6`].
    pub(super) const fn public(self) -> Ipv4Addr {
        Ipv4Addr::new(203, 0, 113, self as u8)
    }

    pub(super) const fn ipv6(self) -> Ipv6Addr {
        Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, self as u16)
    }

    /// The addresses by which the core knows it.
    fn addresses(self) -> Vec<IpAddr> {
        match self {
            Self::Router | Self::Client => vec![HOME_PUBLIC.into(), Self::Client.ipv6().into()],
            Self::Stores | Self::Control | Self::NodeA | Self::NodeB => vec![self.private().into()],
            Self::EdgeA | Self::EdgeB | Self::EdgeC | Self::EdgeD | Self::Balancer | Self::Turn => {
                vec![self.private().into(), self.public().into(), self.ipv6().into()]
            }
        }
    }

    /// The core's interface towards it.
    fn port(self) -> &'static str {
        if self == Self::Client { Self::Router.name() } else { self.name() }
    }

    /// The option of `nsenter` that enters it.
    pub(super) fn namespace(self) -> String {
        format!("--net=/run/netns/{}", self.name())
    }

    /// Like [`ffmpeg::program`], on this host.
    pub(super) fn command(self, program: impl AsRef<OsStr>, args: &str) -> Command {
        let mut command = ffmpeg::program("nsenter", &self.namespace());
        command.arg(program).args(args.split_whitespace());
        command
    }
}

pub(super) struct Network {
    wan: Wan,
    links: BTreeMap<(Host, Host), Link>,
}

impl Network {
    /// Refuses to change a network that is in use.
    pub(super) async fn build() -> anyhow::Result<Self> {
        namespaces::ensure_inside().await?;
        let device = wan::DEVICE;
        shell(
            None,
            &format!(
                "{FORWARD}
             ip link set lo up; ip address add {CORE_PRIVATE} dev lo; ip address add {CORE_PUBLIC} dev lo
             ip tuntap add {device} mode tun; ip link set {device} txqueuelen 4096 up
             ip route add default dev {device} table {WAN_TABLE}; ip -6 route add default dev {device} table {WAN_TABLE}
             ip rule add priority 1 iif router to {PRIVATE_NETWORK} blackhole"
            ),
        )
        .await?;
        for host in
            [Host::Stores, Host::Control, Host::Balancer, Host::Turn].into_iter().chain(Host::EDGES).chain(Host::NODES)
        {
            shell(None, &server(host)).await?;
        }
        shell(None, &home()).await?;
        let nat = "add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }; \
                   add rule ip nat out oifname eth0 masquerade";
        shell(Some(Host::Router), &format!("{FORWARD}; nft '{nat}'")).await?;
        Ok(Self { wan: Wan::start()?, links: BTreeMap::new() })
    }

    pub(super) async fn add(&self, host: Host) -> anyhow::Result<()> {
        shell(None, &server(host)).await
    }

    /// Sets the conditions between two hosts. The link's `Up` direction is from `a` to `b`.
    pub(super) async fn set(&mut self, a: Host, b: Host, conditions: Conditions) -> anyhow::Result<Link> {
        ensure!(!self.links.contains_key(&(b, a)), "the link between {b:?} and {a:?} was named the other way round");
        if let Some(link) = self.links.get(&(a, b)) {
            link.set(conditions);
            return Ok(link.clone());
        }
        let link = Link::new(conditions, 0);
        self.wan.add(a.addresses(), b.addresses(), link.clone());
        let divert = |from: Host, to: IpAddr| {
            let family = if to.is_ipv4() { 4 } else { 6 };
            format!("ip -{family} rule add priority 2 iif {} to {to} table {WAN_TABLE}\n", from.port())
        };
        let rules = [(a, b), (b, a)]
            .map(|(from, to)| to.addresses().into_iter().map(|to| divert(from, to)).collect::<String>());
        shell(None, &rules.concat()).await?;
        self.links.insert((a, b), link.clone());
        Ok(link)
    }

    /// Sets the conditions between the client and every public host, each of which has a link of its own.
    pub(super) async fn set_access(&mut self, conditions: Conditions) -> anyhow::Result<Vec<Link>> {
        let mut links = Vec::new();
        for host in [Host::EdgeA, Host::EdgeB, Host::Balancer] {
            links.push(self.set(Host::Client, host, conditions).await?);
        }
        Ok(links)
    }

    /// Sends the client's WebRTC to one edge by UDP and to another by TCP, whichever edge it addresses.
    pub(super) async fn split_webrtc(&self, udp: Host, tcp: Host) -> anyhow::Result<()> {
        let udp = udp.public();
        let tcp = tcp.public();
        let rules = format!(
            "add chain ip nat split {{ type nat hook prerouting priority -100; }}
             add rule ip nat split udp dport 8000 dnat to {udp}; add rule ip nat split tcp dport 8000 dnat to {tcp}"
        );
        shell(Some(Host::Router), &format!("nft '{rules}'")).await
    }

    /// Drops all packets to and from the host, which keeps running.
    pub(super) async fn isolate(&self, host: Host) -> anyhow::Result<()> {
        let table = format!("inet {}", host.name());
        let port = host.port();
        shell(None, &format!(
            "nft 'add table {table}
             add chain {table} from {{ type filter hook prerouting priority 0; }}; add rule {table} from iifname {port} drop
             add chain {table} into {{ type filter hook postrouting priority 0; }}; add rule {table} into oifname {port} drop'"
        ))
        .await
    }

    /// Drops the packets from `from` to `to`, and not those of the other direction.
    pub(super) async fn cut_one_way(&self, from: Host, to: Host) -> anyhow::Result<()> {
        let from = from.port();
        let to = to.port();
        shell(
            None,
            &format!(
                "nft 'add table inet cuts; add chain inet cuts pass {{ type filter hook forward priority 0; }}
             add rule inet cuts pass iifname {from} oifname {to} drop'"
            ),
        )
        .await
    }

    pub(super) async fn cut(&self, a: Host, b: Host) -> anyhow::Result<()> {
        self.cut_one_way(a, b).await?;
        self.cut_one_way(b, a).await
    }

    pub(super) async fn remove_cuts(&self) -> anyhow::Result<()> {
        shell(None, "nft delete table inet cuts").await
    }

    /// Makes the client's router drop everything but TCP port 443.
    pub(super) async fn allow_only_https(&self) -> anyhow::Result<()> {
        let rules = "add table inet wall; add chain inet wall pass { type filter hook forward priority 0; policy drop; }; \
                     add rule inet wall pass tcp dport 443 accept; add rule inet wall pass tcp sport 443 accept";
        shell(Some(Host::Router), &format!("nft '{rules}'")).await
    }

    /// The MTU of the link to the client's router. Both of its ends report larger packets by ICMP.
    pub(super) async fn set_client_mtu(&self, mtu: u16) -> anyhow::Result<()> {
        shell(None, &format!("ip link set router mtu {mtu}; ip -n router link set eth0 mtu {mtu}")).await
    }
}

/// The commands that create a host and its link to the core.
fn attach(host: Host) -> String {
    let name = host.name();
    format!(
        "ip netns add {name}; ip link add {name} type veth peer name eth0 netns {name}
         ip link set {name} up; ip address add fe80::1/64 dev {name} nodad
         ip -n {name} link set lo up; ip -n {name} link set eth0 up
         ip -n {name} -6 route add default via fe80::1 dev eth0\n"
    )
}

/// Routes name Linux's default congestion control, so that results do not depend on this machine's.
fn server(host: Host) -> String {
    let name = host.name();
    let address = |address: IpAddr| {
        let route = |network: &str, core: Ipv4Addr| {
            format!(
                "ip -n {name} address add {address} dev eth0; ip route add {address} dev {name} src {core} congctl cubic
                 ip -n {name} route add {network} via {CORE_PRIVATE} dev eth0 onlink src {address} congctl cubic\n"
            )
        };
        match address {
            IpAddr::V4(private) if private.is_private() => route(PRIVATE_NETWORK, CORE_PRIVATE),
            IpAddr::V4(_) => route("default", CORE_PUBLIC),
            IpAddr::V6(_) => {
                format!("ip -n {name} address add {address} dev eth0 nodad; ip route add {address} dev {name}\n")
            }
        }
    };
    attach(host) + &host.addresses().into_iter().map(address).collect::<String>()
}

/// The client and its router, which translates IPv4 and routes IPv6.
fn home() -> String {
    let ipv6 = Host::Client.ipv6();
    attach(Host::Router)
        + &format!(
            "ip -n router address add {HOME_PUBLIC} dev eth0; ip -n router address add fe80::2/64 dev eth0 nodad
         ip -n router route add default via {CORE_PRIVATE} dev eth0 onlink
         ip route add {HOME_PUBLIC} dev router; ip route add {ipv6} via fe80::2 dev router
         ip netns add client; ip -n router link add lan type veth peer name eth0 netns client
         ip -n router link set lan up; ip -n client link set lo up; ip -n client link set eth0 up
         ip -n router address add 192.168.1.1/24 dev lan; ip -n router address add fe80::1/64 dev lan nodad
         ip -n router route add {ipv6} dev lan
         ip -n client address add 192.168.1.2/24 dev eth0; ip -n client address add {ipv6} dev eth0 nodad
         ip -n client route add default via 192.168.1.1; ip -n client -6 route add default via fe80::1 dev eth0"
        )
}

/// Runs a script on a host, or on the core.
pub(super) async fn shell(host: Option<Host>, script: &str) -> anyhow::Result<()> {
    let mut command = host.map_or_else(|| ffmpeg::program("sh", "-ec"), |host| host.command("sh", "-ec"));
    ffmpeg::run(command.arg(script)).await.map(drop).with_context(|| format!("running `{}`", script.trim()))
}
