//! Whether a viewer or a stream costs an edge more when there are ten times as many.

use super::{clip_720p, sample};
use crate::{
    report::Report,
    srs::Srs,
    viewers::{PATIENCE, crowd, leave},
    world::World,
};
use futures_util::future::try_join_all;
use trials::{
    media::{self, Clip, PublishOptions, Source},
    trial::Scratch,
};

const VIEWERS: [usize; 2] = [100, 1_000];
const STREAMS: [usize; 2] = [5, 50];
const GROWTH_MAX: f64 = 1.1;

pub(super) async fn run() -> anyhow::Result<Report> {
    let dir = Scratch::new("scale");
    let srs = Srs::start(dir.path()).await?;
    let mut report = Report::new("an edge at ten times the viewers, and at ten times the streams");
    let streams = World::with_streams(STREAMS[1], &srs).await?.1;

    let encoder = clip_720p(&dir).await?.publish(&srs.rtmp_url(&streams[0]))?;
    let costs = [cost(&srs, 1, VIEWERS[0]).await?, cost(&srs, 1, VIEWERS[1]).await?];
    add(&mut report, "viewer", VIEWERS, costs);
    drop(encoder);

    // The first SRS may not have noticed yet that its publisher has left.
    let second = Scratch::new("scale");
    let srs = Srs::start(second.path()).await?;
    let clip = Clip::moving(20).await?;
    let publishers = try_join_all(streams.iter().map(async |one| {
        let url = srs.url("whip", one);
        let source = Source::Clip(clip.clone());
        let publisher = media::publish(PublishOptions { url, source, ..PublishOptions::default() }).await?;
        publisher.until(PATIENCE, |stats| stats.frames_video > 1).await?;
        anyhow::Ok(publisher)
    }))
    .await?;
    let costs = [cost(&srs, STREAMS[0], STREAMS[0]).await?, cost(&srs, STREAMS[1], STREAMS[1]).await?];
    add(&mut report, "stream", STREAMS, costs);
    leave(publishers).await?;
    Ok(report)
}

/// Thousandths of a core and KiB per viewer of a new edge, above its idle memory, and the packets lost.
async fn cost(srs: &Srs, streams: usize, viewers: usize) -> anyhow::Result<([f64; 2], u64)> {
    let (edge, streams) = World::with_streams(streams, srs).await?;
    let urls: Vec<_> = streams.iter().map(|one| edge.whep(one)).collect();
    let idle = edge.process.resident()?;
    let all = crowd(&urls, viewers).await?;
    let sample = sample(&edge.process, &all).await?;
    let kib = edge.process.resident()?.saturating_sub(idle) as f64 / 1_024.0;
    leave(all).await?;
    Ok(([sample.cores * 1_000.0, kib].map(|total| total / viewers as f64), sample.lost))
}

fn add(report: &mut Report, unit: &str, counts: [usize; 2], [(few, _), (many, lost)]: [([f64; 2], u64); 2]) {
    for (index, (figure, measure)) in [("CPU", "‰ of a core"), ("memory", "KiB")].into_iter().enumerate() {
        report.add(format!("{figure} per {unit} of {}", counts[0]), few[index], measure);
        report.add(format!("{figure} per {unit} of {}", counts[1]), many[index], measure);
        report.add_wanted(format!("{figure} per {unit}, ratio"), many[index] / few[index], "×", GROWTH_MAX);
    }
    report.add_wanted(format!("packets lost with {} {unit}s", counts[1]), lost as f64, "", 0.0);
}
