//! Resolves and validates the addresses and figures in a node's heartbeat.

use super::enrolment::Enrolment;
use proto::{
    fleet::NodeInfo,
    node::{ENDPOINT_LEN_MAX, NodeAddresses, parse_endpoint},
    srs::heartbeat::Heartbeat,
};
use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

/// Maximum endpoints of one kind in a heartbeat.
const ENDPOINTS_MAX: usize = 16;
const VERSION_BYTES_MAX: usize = 32;
/// More CPUs than one process can use: SRS reports 1 for each that is busy.
const CPU_MAX: f64 = 1_024.0;
/// More memory than a machine has: 1 PiB in KiB.
const MEMORY_KIB_MAX: u64 = 1 << 40;
const UPTIME_SECONDS_MAX: u64 = 100 * 366 * 86_400;
/// More connections than one process can have.
const CLIENTS_MAX: u64 = 10_000_000;

proto::labels! {
    /// The outcome of a heartbeat, used as a metric label.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Verdict {
        Accepted = "accepted",
        /// The body cannot be parsed.
        Malformed = "malformed",
        /// The body has another node's id.
        Name = "name",
        /// A number out of its range.
        Numbers = "numbers",
        /// An address that is not the node's.
        Address = "address",
        /// The heartbeat has no instance id, and the node's API did not supply one.
        Instance = "instance",
        /// The node exceeded its rate limit.
        TooMany = "too_many",
        /// The body is too large, or arrived too slowly.
        Body = "body",
    }
}

/// Why a heartbeat was rejected, for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidHeartbeat {
    pub verdict: Verdict,
    /// What is wrong and what to do.
    pub why: String,
}

fn unfit<T>(verdict: Verdict, why: impl Into<String>) -> Result<T, InvalidHeartbeat> {
    Err(InvalidHeartbeat { verdict, why: why.into() })
}

/// Reads SRS's forms of an endpoint: `1935`, `ip:1935`, `[v6]:1935`, `udp://ip:port`, `tcp://ip:port`. No address: it is bound to all of them.
fn endpoint(text: &str) -> Option<(Option<IpAddr>, u16)> {
    if text.len() > ENDPOINT_LEN_MAX {
        return None;
    }
    let bare = text.strip_prefix("udp://").or_else(|| text.strip_prefix("tcp://")).unwrap_or(text);
    let (bound, port) = match bare.parse::<u16>() {
        Ok(port) => (None, port),
        Err(_) => {
            let bound: SocketAddr = bare.parse().ok()?;
            (Some(bound.ip()).filter(|ip| !ip.is_unspecified()), bound.port())
        }
    };
    (port != 0).then_some((bound, port))
}

/// Derives a node's addresses from its heartbeat; `None` without a reachable API address.
///
/// SRS reports what each port is bound to. A port bound to all addresses is reached where the API is bound; if that is bound to all as well, at
/// the address the node reports for itself.
pub fn addresses(info: &NodeInfo) -> Option<NodeAddresses> {
    resolve(&info.ip, &info.endpoints)
}

/// [`addresses`] of a heartbeat that is not accepted yet.
pub fn reported_addresses(beat: &Heartbeat) -> Option<NodeAddresses> {
    resolve(&beat.ip, &beat.endpoints())
}

fn resolve(ip: &str, endpoints: &BTreeMap<String, Vec<String>>) -> Option<NodeAddresses> {
    let first = |kind: &str| {
        let list = endpoints.get(kind)?;
        // SRT and WebRTC use UDP. WebRTC over TCP gets no separate address.
        endpoint(list.iter().find(|text| !text.starts_with("tcp://"))?)
    };
    let api = first("api")?;
    let host = api.0.or_else(|| ip.parse().ok())?;
    let at = |(bound, port): (Option<IpAddr>, u16)| SocketAddr::new(bound.unwrap_or(host), port).to_string();
    let of = |kind| first(kind).map(at);
    Some(NodeAddresses { api: at(api), http: of("http"), rtmp: of("rtmp"), srt: of("srt"), rtc: of("rtc") })
}

/// Checks a heartbeat against what is enrolled. A node without enrolled addresses must be within `allowed`.
pub fn fits(node: &Enrolment, beat: &Heartbeat, allowed: impl Fn(IpAddr) -> bool) -> Result<(), InvalidHeartbeat> {
    numbers(beat)?;
    let endpoints = beat.endpoints();
    for (kind, list) in &endpoints {
        if list.len() > ENDPOINTS_MAX || list.iter().any(|text| endpoint(text).is_none()) {
            return unfit(Verdict::Numbers, format!("`{kind}` must be at most 16 of `port` or `ip:port`"));
        }
    }
    let Some(at) = &node.at else { return within(beat, allowed) };
    let enrolled = [
        ("api", Some(&at.api)),
        ("http", at.http.as_ref()),
        ("rtmp", at.rtmp.as_ref()),
        ("srt", at.srt.as_ref()),
        ("rtc", at.rtc.as_ref()),
    ];
    for (kind, enrolled) in enrolled {
        let Some(enrolled) = enrolled else { continue };
        let Some(named) = endpoints.get(kind) else { continue };
        if !named.iter().filter_map(|text| endpoint(text)).any(|named| may_be(named, enrolled)) {
            let why = format!(
                "`{kind}` is enrolled at {enrolled}, and the node says another; change it with PATCH /v1/nodes"
            );
            return unfit(Verdict::Address, why);
        }
    }
    Ok(())
}

/// Whether a reported endpoint can be the `enrolled` one. A port bound to all addresses may be mapped to any other, and
/// an enrolled host name cannot be compared with a bound address, so both pass.
fn may_be((bound, port): (Option<IpAddr>, u16), enrolled: &str) -> bool {
    let Some((host, enrolled_port)) = parse_endpoint(enrolled) else { return false };
    match (bound, host.parse::<IpAddr>()) {
        (None, _) | (_, Err(_)) => true,
        (Some(bound), Ok(host)) => bound.to_canonical() == host.to_canonical() && port == enrolled_port,
    }
}

fn within(beat: &Heartbeat, allowed: impl Fn(IpAddr) -> bool) -> Result<(), InvalidHeartbeat> {
    let Some(at) = reported_addresses(beat) else { return Ok(()) };
    let all = [Some(&at.api), at.http.as_ref(), at.rtmp.as_ref(), at.srt.as_ref(), at.rtc.as_ref()];
    for text in all.into_iter().flatten() {
        if !text.parse::<SocketAddr>().is_ok_and(|at| allowed(at.ip())) {
            let why = format!(
                "{text} is not within NODES_CIDR; set its `device_id` to NAME@IP, enrol its addresses, or widen NODES_CIDR"
            );
            return unfit(Verdict::Address, why);
        }
    }
    Ok(())
}

fn numbers(beat: &Heartbeat) -> Result<(), InvalidHeartbeat> {
    let wrong = |why: &str| unfit(Verdict::Numbers, why);
    if !(beat.ip.is_empty() || beat.ip.parse::<IpAddr>().is_ok()) {
        return wrong("`ip` is not an IP address; check SRS_DEVICE_IP and `stats.network`");
    }
    let Some(summaries) = &beat.summaries else { return Ok(()) };
    let process = &summaries.data.process;
    let system = &summaries.data.system;
    if process.version.len() > VERSION_BYTES_MAX || !process.version.bytes().all(|b| b.is_ascii_graphic()) {
        return wrong("`version` is invalid");
    }
    if !(0.0..=CPU_MAX).contains(&process.cpu_percent) {
        return wrong("`self.cpu_percent` is out of range");
    }
    if process.mem_kbyte > MEMORY_KIB_MAX || process.srs_uptime > UPTIME_SECONDS_MAX || system.conn_srs > CLIENTS_MAX {
        return wrong("`mem_kbyte`, `srs_uptime` or `conn_srs` is out of range");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::{Value, json};
    use time::OffsetDateTime;

    fn beat(more: &Value) -> Heartbeat {
        let mut body = json!({ "server": "n1", "service": "s1", "ip": "192.0.2.2", "api": ["1985"],
            "summaries": { "data": { "self": { "version": "5.0.216", "cpu_percent": 0.5 }, "system": {} } } });
        for (name, value) in more.as_object().unwrap() {
            body[name] = value.clone();
        }
        serde_json::from_value(body).unwrap()
    }

    fn at(more: &Value) -> Option<NodeAddresses> {
        addresses(&beat(more).info(0).unwrap())
    }

    fn verdict(enrolled: Option<&str>, more: &Value) -> Option<Verdict> {
        let mut node = Enrolment::bare(proto::NodeId::parse("n1").unwrap(), "secret", OffsetDateTime::UNIX_EPOCH);
        node.at = enrolled.map(|api| NodeAddresses { api: api.to_owned(), ..NodeAddresses::default() });
        let beat = beat(more);
        let test_net = |ip: IpAddr| ip.to_string().starts_with("192.0.2.") || ip.is_loopback();
        fits(&node, &beat, test_net).err().map(|unfit| unfit.verdict)
    }

    #[test]
    fn a_wildcard_port_resolves_to_the_api_host() {
        let one = at(
            &json!({ "api": ["127.0.0.1:21985"], "rtmp": ["127.0.0.1:1935"], "rtc": ["tcp://0.0.0.0:8001", "udp://0.0.0.0:8000"] }),
        );
        let one = one.unwrap();
        assert_eq!((one.api.as_str(), one.rtmp.as_deref()), ("127.0.0.1:21985", Some("127.0.0.1:1935")));
        assert_eq!((one.rtc.as_deref(), one.srt), (Some("127.0.0.1:8000"), None));
        assert_eq!(at(&json!({})).unwrap().api, "192.0.2.2:1985");
        assert_eq!(at(&json!({ "api": ["[::]:1985"], "ip": "2001:db8::1" })).unwrap().api, "[2001:db8::1]:1985");
        for (api, ip) in [("1985", ""), ("x", "192.0.2.2"), ("0", "192.0.2.2"), ("evil/..:1", "192.0.2.2")] {
            assert_eq!(at(&json!({ "api": [api], "ip": ip })), None, "{api} {ip}");
        }
        assert_eq!(at(&json!({ "api": [] })), None);
    }

    #[test]
    fn a_node_without_enrolled_addresses_stays_within_the_networks() {
        assert_eq!(verdict(None, &json!({})), None);
        assert_eq!(verdict(None, &json!({ "api": [] })), None, "nothing is said, the dial-back says so");
        assert_eq!(verdict(None, &json!({ "ip": "203.0.113.1" })), Some(Verdict::Address));
        assert_eq!(verdict(None, &json!({ "api": ["203.0.113.1:1985"] })), Some(Verdict::Address));
        assert_eq!(verdict(None, &json!({ "rtc": ["udp://203.0.113.1:8000"] })), Some(Verdict::Address));
    }

    #[test]
    fn an_enrolled_address_is_only_confirmed() {
        let enrolled = Some("192.0.2.5:1985");
        assert_eq!(verdict(enrolled, &json!({ "ip": "203.0.113.1" })), None, "a container's own address says nothing");
        assert_eq!(verdict(enrolled, &json!({ "api": ["192.0.2.5:1985"] })), None);
        assert_eq!(verdict(enrolled, &json!({ "api": ["2985"] })), None, "a mapped port: the dial-back decides");
        assert_eq!(verdict(enrolled, &json!({ "api": ["192.0.2.6:1985"] })), Some(Verdict::Address));
        assert_eq!(verdict(enrolled, &json!({ "api": ["192.0.2.5:1986"] })), Some(Verdict::Address));
        assert_eq!(verdict(Some("srs-0.srs:1985"), &json!({ "api": ["192.0.2.6:1985"] })), None);
    }

    #[test]
    fn out_of_range_numbers_are_rejected() {
        let process = |json: Value| json!({ "summaries": { "data": { "self": json } } });
        for bad in [
            json!({ "rtmp": ["70000"] }),
            json!({ "rtmp": ["0"] }),
            json!({ "srt": ["udp://nowhere:1"] }),
            json!({ "http": vec!["1"; 17] }),
            json!({ "ip": "not an address" }),
            process(json!({ "cpu_percent": -0.1 })),
            process(json!({ "cpu_percent": 1e300 })),
            process(json!({ "mem_kbyte": u64::MAX })),
            process(json!({ "srs_uptime": u64::MAX })),
            process(json!({ "version": "5\\n" .repeat(20) })),
            process(json!({ "version": "5.0 evil" })),
            json!({ "summaries": { "data": { "system": { "conn_srs": u64::MAX } } } }),
        ] {
            assert_eq!(verdict(None, &bad), Some(Verdict::Numbers), "{bad}");
        }
        assert_eq!(verdict(None, &process(json!({ "cpu_percent": 31.5, "srs_uptime": 86_400 }))), None);
    }

    proptest! {
        #[test]
        fn no_endpoint_panics(text: String) {
            if let Some((_, port)) = endpoint(&text) {
                prop_assert!(port != 0);
            }
        }
    }
}
