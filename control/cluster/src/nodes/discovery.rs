//! Completes heartbeats that lack endpoints or an instance id.
//!
//! SRS before 5.0.215 and 6.0.156 sends only `device_id`, the address of one interface, and load figures. It ignores `SRS_DEVICE_IP`, and its
//! API does not list its ports. `device_id` is the only free text, so it carries whatever differs from SRS's defaults:
//! `NAME[@IP][,KIND=PORT|off]...`, for example `srs-0@10.0.0.5,rtmp=11935,srt=off`.

use super::heartbeat_validation::{InvalidHeartbeat, Verdict};
use proto::{fleet::NodeInfo, srs::heartbeat::Heartbeat};
use std::{net::IpAddr, num::NonZeroU16};

/// SRS's default ports.
const DEFAULT_PORTS: [(&str, u16); 5] = [("api", 1985), ("http", 8080), ("rtmp", 1935), ("srt", 10080), ("rtc", 8000)];
/// How far two estimates of one process's start time may differ. SRS reports uptime in whole seconds.
const START_TOLERANCE_MS: u64 = 2_000;
/// Below this uptime, the start time of a successor could fall within the tolerance.
const UPTIME_MIN_SECONDS: u64 = 10;

/// Fills in the address and endpoints from `device_id` and the default ports, unless the heartbeat reports its own.
pub fn fill_endpoints(beat: &mut Heartbeat) -> Result<(), InvalidHeartbeat> {
    if !beat.endpoints().is_empty() {
        return Ok(());
    }
    let (ip, ports) =
        parse_device_id(beat.device_id.as_deref().unwrap_or_default()).ok_or_else(|| InvalidHeartbeat {
            verdict: Verdict::Address,
            why: "`device_id` must be NAME[@IP][,KIND=PORT|off] with KIND one of api, http, rtmp, srt and rtc, \
              for example srs-0@10.0.0.5,rtmp=11935"
                .to_owned(),
        })?;
    if let Some(ip) = ip {
        beat.ip = ip.to_string();
    }
    [beat.api, beat.http, beat.rtmp, beat.srt, beat.rtc] = ports.map(|port| port.iter().map(u16::to_string).collect());
    Ok(())
}

/// Returns the address and the ports, in the order of [`DEFAULT_PORTS`].
fn parse_device_id(text: &str) -> Option<(Option<IpAddr>, [Option<u16>; 5])> {
    let mut fields = text.split(',').map(str::trim);
    let host = fields.next()?.split_once('@').map(|(_, host)| host.trim_matches(['[', ']']));
    let ip = host.map(str::parse).transpose().ok()?;
    let mut ports = DEFAULT_PORTS.map(|(_, port)| Some(port));
    for field in fields {
        let (kind, value) = field.split_once('=')?;
        let index = DEFAULT_PORTS.iter().position(|(name, _)| *name == kind)?;
        let disabled = value == "off" && kind != "api";
        *ports.get_mut(index)? = if disabled { None } else { Some(value.parse::<NonZeroU16>().ok()?.get()) };
    }
    Some((ip, ports))
}

/// Whether the uptime proves that `beat` comes from the same process as `known`. The process id cannot: in a container it is always 1.
///
/// This keeps heartbeats valid as a sign of life while one control-api cannot reach the node's API.
pub fn is_same_instance(known: &NodeInfo, beat: &Heartbeat, now_ms: u64) -> bool {
    let uptime_s = beat.summaries.as_ref().map_or(0, |summaries| summaries.data.process.srs_uptime);
    let start_ms = |seen_at_ms: u64, uptime_s: u64| seen_at_ms.saturating_sub(uptime_s.saturating_mul(1_000));
    known.uptime_s >= UPTIME_MIN_SECONDS
        && uptime_s >= known.uptime_s
        && beat.ip == known.ip
        && start_ms(now_ms, uptime_s).abs_diff(start_ms(known.seen_at_ms, known.uptime_s)) <= START_TOLERANCE_MS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nodes::heartbeat_validation::reported_addresses;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    fn beat(device_id: &str, uptime_s: u64) -> Heartbeat {
        let summaries = json!({ "data": { "self": { "srs_uptime": uptime_s } } });
        serde_json::from_value(json!({ "device_id": device_id, "ip": "192.0.2.2", "summaries": summaries })).unwrap()
    }

    fn addresses(mut beat: Heartbeat) -> Value {
        fill_endpoints(&mut beat).unwrap();
        json!(reported_addresses(&beat))
    }

    #[test]
    fn plain_name_uses_default_ports() {
        let expected = json!({ "api": "192.0.2.2:1985", "http": "192.0.2.2:8080", "rtmp": "192.0.2.2:1935",
            "srt": "192.0.2.2:10080", "rtc": "192.0.2.2:8000" });
        assert_eq!(addresses(beat("srs-0", 0)), expected);
        assert_eq!(addresses(beat("", 0)), expected);
    }

    #[test]
    fn device_id_overrides_address_and_ports() {
        let expected = json!({ "api": "192.0.2.5:1985", "http": "192.0.2.5:8080", "rtmp": "192.0.2.5:11935", "rtc": "192.0.2.5:1" });
        assert_eq!(addresses(beat("srs-0@192.0.2.5,rtmp=11935,srt=off, rtc=1", 0)), expected);
        for id in ["n@2001:db8::1", "n@[2001:db8::1]"] {
            assert_eq!(addresses(beat(id, 0))["api"], "[2001:db8::1]:1985");
        }
    }

    #[test]
    fn reported_endpoints_take_precedence() {
        let beat = Heartbeat { api: vec!["2985".to_owned()], ..beat("any@text, at all", 0) };
        assert_eq!(addresses(beat), json!({ "api": "192.0.2.2:2985" }));
    }

    #[test]
    fn invalid_device_id_is_rejected() {
        for id in ["n@", "n@srs.example", "n@192.0.2.5:1985", "n,api=0", "n,api=off", "n,rtc=70000", "n,hls=1", "n,"] {
            assert_eq!(fill_endpoints(&mut beat(id, 0)).unwrap_err().verdict, Verdict::Address, "{id}");
        }
    }

    #[test]
    fn only_continuous_uptime_proves_the_instance() {
        let same = |known_uptime_s: u64, uptime_s, elapsed_ms: u64| {
            let known = json!({ "id": "n", "service": "s", "ip": "192.0.2.2", "uptime_s": known_uptime_s, "seen_at_ms": 900_000 });
            is_same_instance(&serde_json::from_value(known).unwrap(), &beat("n", uptime_s), 900_000 + elapsed_ms)
        };
        assert!(same(60, 62, 2_900) && same(60, 660, 600_000));
        assert!(!same(60, 2, 3_000), "restart");
        assert!(!same(60, 500, 600_000), "restart while heartbeats were lost");
        assert!(!same(1, 2, 2_100), "crash loop");
        assert!(!same(0, 0, 1_000), "summaries off");
    }

    proptest! {
        #[test]
        fn accepted_device_id_yields_an_api_address(id in "\\PC?(@[0-9:.]{0,9})?(,(api|srt|\\PC)=(off|[0-9]{0,6})){0,3}") {
            let mut beat = beat(&id, 0);
            prop_assert_eq!(fill_endpoints(&mut beat).is_ok(), reported_addresses(&beat).is_some());
        }
    }
}
