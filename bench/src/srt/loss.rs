//! Packets that the edge and `srt-live-transmit` fail to recover from the same sender over the same kind of link.
//!
//! Each SRT packet carries a numbered marker, and markers are counted behind both receivers, so neither one's statistics are trusted.

use super::edge;
use crate::{
    cluster::{public_stream, until_live},
    ffmpeg::Clip,
    process::free_udp_address,
    report::{Report, median},
};
use anyhow::{Context as _, ensure};
use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, SocketAddr},
    ops::Range,
    process::Stdio,
    time::Duration,
};
use supervisor::{api::Api, cluster::Cluster};
use tokio::{
    net::UdpSocket,
    process::{Child, Command},
    time::{Instant, sleep_until, timeout_at},
};
use trials::link::{Conditions, Link, Relay};

const TS_PACKET_BYTES: usize = 188;
/// With the marker, this fills SRT's usual payload of 1,316 bytes.
const MEDIA_BYTES: usize = 6 * TS_PACKET_BYTES;
/// A transport packet on a PID that no program lists.
const MARKER_HEADER: [u8; 4] = [0x47, 0x1f, 0xf0, 0x10];
const PACKETS_PER_SECOND: u32 = 400;
/// The rate of the transport stream without markers, in bit/s.
const MUX_RATE: usize = MEDIA_BYTES * 8 * PACKETS_PER_SECOND as usize;
/// The packets that are counted. Those before them settle the round-trip estimate, and those after them reveal the last losses.
const MEASURED: Range<u32> = 2 * PACKETS_PER_SECOND..9 * PACKETS_PER_SECOND;
const PACKETS: u32 = MEASURED.end + PACKETS_PER_SECOND;
const LOSSY: Conditions = Conditions { loss_percent: 10, ..Conditions::REMOTE };
/// The default of libsrt.
const LATENCY_MS: u32 = 120;
const DATAGRAM_BYTES_MAX: usize = 2_048;

pub(super) async fn run(cluster: &Cluster, api: &Api, clip: &Clip, runs: u16) -> anyhow::Result<Report> {
    let media = clip.transport_stream(MUX_RATE).await?;
    ensure!(media.len() >= PACKETS as usize * MEDIA_BYTES, "the clip is too short");
    let mut samples = Vec::new();
    for seed in 0..runs {
        samples.push(Box::pin(missed(edge(cluster), api, &media, seed)).await.with_context(|| format!("run {seed}"))?);
    }
    let [edge, peer] = [0, 1].map(|index| samples.iter().map(|sample| f64::from(sample[index])).collect::<Vec<_>>());
    let worst = |missed: &[f64]| missed.iter().copied().fold(0.0, f64::max);
    let mut report = Report::new("SRT packets missed at 10% loss, 40 ms round trip and 120 ms latency");
    report.add("runs", runs.into(), "");
    report.add("sent in each run", MEASURED.len() as f64, "packets");
    for (name, missed, bound) in [("srt-live-transmit", &peer, None), ("edge", &edge, Some(worst(&peer)))] {
        report.add(format!("{name}, best run"), missed.iter().copied().fold(f64::INFINITY, f64::min), "packets");
        match bound {
            Some(most) => report.add_wanted(format!("{name}, median"), median(missed), "packets", most),
            None => report.add(format!("{name}, median"), median(missed), "packets"),
        }
        report.add(format!("{name}, worst run"), worst(missed), "packets");
    }
    Ok(report)
}

/// One run with both receivers at once. Returns what the edge and `srt-live-transmit` missed.
async fn missed(edge: SocketAddr, api: &Api, media: &[u8], seed: u16) -> anyhow::Result<[u32; 2]> {
    let created = public_stream(api).await?;
    let peer = free_udp_address()?;
    let inputs = [free_udp_address()?, free_udp_address()?];
    let sinks = [UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?, UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?];
    let [edge_sink, peer_sink] = [sinks[0].local_addr()?, sinks[1].local_addr()?].map(|sink| format!("udp://{sink}"));
    let links = [(); 2].map(|()| Link::new(Conditions::REMOTE, seed));
    let relays = [Relay::udp(edge, links[0].clone()).await?, Relay::udp(peer, links[1].clone()).await?];

    let _receiver = transmit(&format!("srt://{peer}?mode=listener&latency={LATENCY_MS}"), &peer_sink)?;
    let send = |index: usize| {
        let url = format!("srt://{}?latency={LATENCY_MS}&streamid={}", relays[index].address, created.stream_key);
        transmit(&format!("udp://{}", inputs[index]), &url)
    };
    let _senders = [send(0)?, send(1)?];
    let start = Instant::now();
    let due = |packet: u32| start + Duration::from_secs(packet.into()) / PACKETS_PER_SECOND;
    let source = async {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        for (number, media) in (0..PACKETS).zip(media.chunks(MEDIA_BYTES)) {
            sleep_until(due(number)).await;
            if number == MEASURED.start {
                links.iter().for_each(|link| link.set(LOSSY));
            }
            for input in inputs {
                socket.send_to(&[media, &marker(number)].concat(), input).await?;
            }
        }
        anyhow::Ok(())
    };
    // An SRT viewer on a lossless path receives the transport stream as the edge did.
    let viewer = async {
        until_live(api, &created.stream.id).await?;
        transmit(&format!("srt://{edge}?streamid=#!::r=live/{},m=request", created.stream.id), &edge_sink)
    };
    let by_edge = async { count_missing(&sinks[0], due(PACKETS)).await.context("behind the edge") };
    let by_peer = async { count_missing(&sinks[1], due(PACKETS)).await.context("behind srt-live-transmit") };
    let ((), _viewer, by_edge, by_peer) = tokio::try_join!(source, viewer, by_edge, by_peer)?;
    Ok([by_edge, by_peer])
}

fn transmit(from: &str, to: &str) -> anyhow::Result<Child> {
    let mut command = Command::new("setpriv");
    command.args("--pdeathsig KILL -- srt-live-transmit -q -loglevel:fatal".split(' ')).args([from, to]);
    Ok(command.stdin(Stdio::null()).stdout(Stdio::null()).kill_on_drop(true).spawn()?)
}

fn marker(number: u32) -> Vec<u8> {
    let mut packet = [MARKER_HEADER, number.to_be_bytes()].concat();
    packet.resize(TS_PACKET_BYTES, 0xff);
    packet
}

fn markers(datagram: &[u8]) -> impl Iterator<Item = u32> {
    let number = |packet: &[u8]| Some(u32::from_be_bytes(*packet.strip_prefix(&MARKER_HEADER)?.first_chunk()?));
    datagram.chunks(TS_PACKET_BYTES).filter_map(number)
}

async fn count_missing(sink: &UdpSocket, end: Instant) -> anyhow::Result<u32> {
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let mut seen = BTreeSet::new();
    while let Ok(length) = timeout_at(end, sink.recv(&mut buffer)).await {
        seen.extend(markers(&buffer[..length?]));
    }
    let (first, last) = seen.first().zip(seen.last()).context("nothing arrived")?;
    ensure!(*first < MEASURED.start && *last >= MEASURED.end, "only packets {first} to {last} arrived, of {PACKETS}");
    Ok(MEASURED.filter(|number| !seen.contains(number)).count().try_into()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_are_found_among_other_packets() {
        let datagram = [marker(7), vec![0x47; TS_PACKET_BYTES], marker(70_000)].concat();
        assert_eq!(markers(&datagram).collect::<Vec<_>>(), [7, 70_000]);
    }
}
