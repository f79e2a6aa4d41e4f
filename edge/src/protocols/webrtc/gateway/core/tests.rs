//! Tests of datagrams, addresses and paths. [`media`] tests pacing, NACKs and layers, and [`quality`] the measurements.

mod media;
mod quality;

use super::{
    gate::{Checked, PER_SOURCE, SILENT},
    *,
};
use proptest::prelude::*;
use proto::{
    SessionId, ice,
    wire::stun::{Class, IntegrityKey, Writer, kind},
};
use std::net::SocketAddr;

fn at(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

fn udp(text: &str) -> Path {
    Path { peer: Peer::Udp(at(text)), local: None }
}

fn s(seconds: u64) -> Mono {
    Mono::from_secs(seconds)
}

fn session() -> SessionId {
    SessionId::from_bytes([7; 16])
}

fn check(username: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let writer = Writer::binding(Class::Request, &[1; 12], &mut bytes).attribute(kind::USERNAME, username.as_bytes());
    writer.integrity(&IntegrityKey::new("0123456789012345678901")).fingerprint();
    bytes
}

fn username() -> String {
    format!("{}:peer", ice::ufrag(&session()))
}

fn refused(datagram: &[u8]) -> Option<Drop> {
    read(datagram).err()
}

#[test]
fn a_check_names_a_session_by_a_ufrag_that_edges_make() {
    let bytes = check(&username());
    let Ok(Datagram::Check(found)) = read(&bytes) else { panic!("a check") };
    assert_eq!(found.session, session());
    assert_eq!(Some((found.ufrag, "peer")), username().split_once(':'));
    assert_eq!(refused(&check("evtj:h6vY")), Some(Drop::Ufrag));
    assert_eq!(refused(&check("no colon")), Some(Drop::Ufrag));
    assert_eq!(refused(&bytes[..40]), Some(Drop::Malformed));
    let mut answer = Vec::new();
    proto::wire::stun::binding_success(&[1; 12], at("192.0.2.1:1"), &IntegrityKey::new("x"), &mut answer);
    assert_eq!(refused(&answer), Some(Drop::Protocol), "edges ask nothing");
}

#[test]
fn datagrams_are_classified_by_their_first_byte_and_have_a_length_that_fits() {
    assert_eq!(refused(&[]), Some(Drop::Protocol));
    assert_eq!(refused(b"Healthcheck udp check"), Some(Drop::Protocol));
    for first in 0..=u8::MAX {
        let taken = match read(&[first; 40]) {
            Ok(Datagram::Dtls) => (20..=63).contains(&first),
            Ok(Datagram::Rtp) => (128..=191).contains(&first),
            Err(Drop::Protocol) => !matches!(first, 20..=63 | 128..=191),
            _ => false,
        };
        assert!(taken, "{first}");
    }
    assert!(matches!(read(&[[0x80, 200].as_slice(), &[0; 26]].concat()), Ok(Datagram::Rtcp)));
    // Record header, RTP header, an Ethernet packet.
    for (first, shortest, longest) in [(22, 13, 4_000), (0x80, 12, 1_472)] {
        assert_eq!(refused(&vec![first; shortest - 1]), Some(Drop::Protocol), "{first}");
        assert_eq!(refused(&vec![first; shortest]), None, "{first}");
        assert_eq!(refused(&vec![first; longest]), None, "{first}");
    }
    assert_eq!(refused(&[0x80; 1_473]), Some(Drop::Protocol));
    let mut bytes = Vec::new();
    Writer::binding(Class::Indication, &[1; 12], &mut bytes).fingerprint();
    assert!(matches!(read(&bytes), Ok(Datagram::Keepalive)));
    bytes.pop();
    assert_eq!(refused(&bytes), Some(Drop::Malformed), "cut short");
}

#[test]
fn a_source_that_floods_is_dropped_unread_and_the_known_are_not() {
    let mut gate = Gate::new();
    assert!(gate.learn(at("192.0.2.1:1"), 9));
    for _ in 0..PER_SOURCE {
        assert_eq!(gate.admit(s(1), at("192.0.2.1:2")), Ok(None));
    }
    assert_eq!(gate.admit(s(1), at("192.0.2.1:3")), Err(Drop::Budget), "ports share a budget");
    assert_eq!(gate.admit(s(1), at("192.0.2.1:1")), Ok(Some(9)));
    assert_eq!(gate.admit(s(1), at("192.0.2.2:1")), Ok(None), "another source");
    assert_eq!(gate.admit(s(2), at("192.0.2.1:3")), Ok(None), "the next second");
    gate.forget(at("192.0.2.1:1"));
    assert_eq!(gate.admit(s(2), at("192.0.2.1:1")), Ok(None));
}

#[test]
fn media_goes_to_the_first_path_until_another_is_nominated() {
    let mut paths = Paths::new(s(0));
    assert_eq!(paths.chosen, None);
    let wifi = udp("192.0.2.1:1");
    let cable = udp("192.0.2.2:2");
    assert_eq!(paths.check(s(1), wifi, false), Checked { evicted: None, moved: false });
    assert_eq!(paths.check(s(1), cable, false), Checked { evicted: None, moved: false });
    assert_eq!(paths.chosen, Some(wifi), "checking a second path moves nothing");
    assert_eq!(paths.check(s(1), cable, true), Checked { evicted: None, moved: true });
    assert_eq!(paths.chosen, Some(cable));
    // A browser keeps sending checks on the path that it does not use.
    assert!(!paths.check(s(2), wifi, false).moved);
    assert_eq!(paths.chosen, Some(cable));
}

#[test]
fn a_client_that_roams_without_nominating_is_followed_once_the_old_path_is_silent() {
    let mut paths = Paths::new(s(0));
    let wifi = udp("192.0.2.1:1");
    let mobile = udp("198.51.100.7:7");
    paths.check(s(1), wifi, true);
    paths.received(s(5), wifi.peer);
    assert!(!paths.check(s(5) + SILENT / 2, mobile, false).moved);
    assert!(paths.check(s(5) + SILENT, mobile, false).moved);
    assert_eq!(paths.chosen, Some(mobile));
}

#[test]
fn a_seventh_path_takes_the_place_of_the_longest_silent_one_and_never_of_the_chosen() {
    let mut paths = Paths::new(s(0));
    let chosen = udp("192.0.2.1:1");
    paths.check(s(0), chosen, true);
    for port in 2..=6 {
        let checked = paths.check(s(1), udp(&format!("192.0.2.1:{port}")), false);
        assert_eq!(checked.evicted, None);
        paths.received(s(1), chosen.peer);
    }
    paths.received(s(2), udp("192.0.2.1:2").peer);
    let checked = paths.check(s(2), udp("192.0.2.1:7"), false);
    assert_eq!(checked.evicted, Some(udp("192.0.2.1:3")));
    assert_eq!(paths.chosen, Some(chosen));
}

#[test]
fn a_closed_connection_gives_media_to_another_path() {
    let mut paths = Paths::new(s(0));
    let tcp = Path { peer: Peer::Tcp(5, at("192.0.2.1:9")), local: None };
    paths.check(s(1), udp("192.0.2.1:1"), false);
    paths.check(s(1), tcp, true);
    assert_eq!(paths.chosen, Some(tcp));
    paths.lost(tcp.peer);
    assert_eq!(paths.chosen, Some(udp("192.0.2.1:1")));
    paths.lost(udp("192.0.2.1:1").peer);
    assert_eq!(paths.chosen, None);
}

#[test]
fn silence_is_counted_from_the_last_that_was_authentic() {
    let mut paths = Paths::new(s(10));
    assert_eq!(paths.silent_for(s(39)), s(29), "one that never came, too");
    paths.received(s(20), udp("192.0.2.1:1").peer);
    assert_eq!(paths.silent_for(s(49)), s(29));
}

proptest! {
    /// Whatever a client does, media goes only to a path with a verified check.
    #[test]
    fn media_goes_only_to_paths_that_proved_themselves(
        steps in proptest::collection::vec((0_u8..4, 1_u16..12, any::<bool>()), 1..60),
    ) {
        let mut paths = Paths::new(s(0));
        let mut proved = Vec::new();
        for (second, (what, port, nominates)) in (1..).zip(steps) {
            let path = udp(&format!("192.0.2.1:{port}"));
            match what {
                0 => paths.received(s(second), path.peer),
                1 => {
                    paths.lost(path.peer);
                    proved.retain(|one| *one != path);
                }
                _ => {
                    paths.check(s(second), path, nominates);
                    proved.push(path);
                    if nominates {
                        prop_assert_eq!(paths.chosen, Some(path));
                    }
                }
            }
            prop_assert!(paths.chosen.is_none_or(|chosen| proved.contains(&chosen)));
        }
    }
}
