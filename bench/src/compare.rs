//! CPU per WebRTC packet of this edge-gateway and of another build, which take turns serving the same stream from one SRS.

use crate::{
    process::{Scratch, beside},
    report::{Report, median},
    srs::Srs,
    webrtc::{PATIENCE, Sample, crowd, leave},
    world::World,
};
use anyhow::ensure;
use std::{path::Path, time::Duration};
use trials::media::{self, PublishOptions, Source, TestPicture};

const VIEWERS: usize = 60;
const PAIRS: usize = 6;
/// A whole number of GOPs.
const SAMPLE_DURATION: Duration = Duration::from_secs(3);
/// A viewer with this many packets has caught up with the cached GOP.
const WARM_UP_PACKETS: u64 = 400;

pub async fn run(baseline: &Path) -> anyhow::Result<Report> {
    ensure!(baseline.is_file(), "--baseline {}: no such file", baseline.display());
    let dir = Scratch::new("compare")?;
    let srs = Srs::start(dir.path()).await?;
    let (current, stream) = World::with_program(&beside("edge-gateway")?, &srs.upstream, &srs.service, &[]).await?;
    let (baseline, _) = World::with_program(&baseline.canonicalize()?, &srs.upstream, &srs.service, &[]).await?;
    let source = Source::TestPicture(TestPicture { video_kbps: 2_000, ..TestPicture::default() });
    let publisher =
        media::publish(PublishOptions { url: srs.url("whip", &stream), source, ..PublishOptions::default() }).await?;
    publisher.until(PATIENCE, |stats| stats.frames_video > 1).await?;

    let (edges, mut costs, mut lost) = ([current, baseline], [Vec::new(), Vec::new()], [0; 2]);
    // The order is AB, BA, AB and so on, which cancels a drift in the machine's speed.
    for index in (0..PAIRS).flat_map(|pair| [pair % 2, 1 - pair % 2]) {
        let (microseconds, missing) = sample(&edges[index], &stream).await?;
        costs[index].push(microseconds);
        lost[index] += missing;
    }
    publisher.stop().await?;

    let mut report = Report::new("CPU per WebRTC packet, this edge and a baseline");
    for ((name, costs), lost) in ["this edge", "baseline"].into_iter().zip(&costs).zip(lost) {
        report.add(format!("{name}, median"), median(costs), "µs");
        add_range(&mut report, name, costs, "µs");
        report.add(format!("{name}, packets lost"), lost as f64, "");
    }
    let ratios: Vec<f64> = costs[0].iter().zip(&costs[1]).map(|(current, baseline)| current / baseline).collect();
    report.add_wanted("ratio within a pair, median", median(&ratios), "×", 1.0);
    add_range(&mut report, "ratio within a pair", &ratios, "×");
    Ok(report)
}

fn add_range(report: &mut Report, name: &str, values: &[f64], unit: &'static str) {
    report.add(format!("{name}, min"), values.iter().copied().fold(f64::INFINITY, f64::min), unit);
    report.add(format!("{name}, max"), values.iter().copied().fold(0.0, f64::max), unit);
}

/// Microseconds of CPU per delivered packet, and the packets lost.
async fn sample(edge: &World, stream: &str) -> anyhow::Result<(f64, u64)> {
    let viewers = crowd(&[edge.whep(stream)], VIEWERS).await?;
    for viewer in &viewers {
        viewer.until(PATIENCE, |stats| stats.datagrams > WARM_UP_PACKETS).await?;
    }
    let sample = Sample::measure(&edge.process, &viewers, SAMPLE_DURATION).await?;
    leave(viewers).await?;
    Ok((sample.cores * 1e6 / sample.packets_per_second, sample.lost))
}
