//! Puts the link emulator between the clients and some of the server's TCP ports. Other traffic, such as the encoder's, keeps its direct path.

use super::installation::{CLIENTS, SERVER, on_server, shell};
use crate::{
    hosts::wan::{DEVICE, Wan},
    link::{Conditions, Link},
};

const ROUTING_TABLE: u32 = 7;

/// The ports become unreachable when this is dropped.
pub struct Distance {
    _wan: Wan,
}

proto::debug_fields!(Distance {});

impl Distance {
    pub async fn to_ports(ports: &[u16], conditions: Conditions) -> anyhow::Result<Self> {
        for (ip, own, port_field) in [("ip", CLIENTS, "dport"), ("ip -n server", SERVER, "sport")] {
            // Without an address, the device would fail a reverse path filter.
            let mut script = format!(
                "{ip} tuntap add {DEVICE} mode tun; {ip} address add {own} dev {DEVICE}
                 {ip} link set {DEVICE} txqueuelen 4096 up
                 {ip} route add default dev {DEVICE} table {ROUTING_TABLE} congctl cubic"
            );
            for port in ports {
                script += &format!("; {ip} rule add ipproto tcp {port_field} {port} table {ROUTING_TABLE}");
            }
            shell(&script, &[]).await?;
        }
        let wan = Wan::to_namespace(on_server("socat"))?;
        wan.add(vec![CLIENTS.into()], vec![SERVER.into()], Link::new(conditions, 0));
        Ok(Self { _wan: wan })
    }
}
