//! Whether a viewer or a stream costs an edge more when there are ten times as many.

use super::{clip_720p, sample};
use crate::{
    lone_edge::LoneEdge,
    report::Report,
    srs::Srs,
    viewers::{MEDIA_TIMEOUT, crowd, leave},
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
    let streams = LoneEdge::with_streams(STREAMS[1], &srs).await?.1;

    let encoder = clip_720p(&dir).await?.publish(&srs.rtmp_url(&streams[0]))?;
    let few = cost(&srs, 1, VIEWERS[0]).await?;
    let many = cost(&srs, 1, VIEWERS[1]).await?;
    add(&mut report, "viewer", &few, &many);
    drop(encoder);

    // The first SRS may not have noticed yet that its publisher has left.
    let second = Scratch::new("scale");
    let srs = Srs::start(second.path()).await?;
    let clip = Clip::moving(20).await?;
    let publishers = try_join_all(streams.iter().map(async |stream| {
        let url = srs.url("whip", stream);
        let source = Source::Clip(clip.clone());
        let publisher = media::publish(PublishOptions { url, source, ..PublishOptions::default() }).await?;
        publisher.until(MEDIA_TIMEOUT, |stats| stats.frames_video > 1).await?;
        anyhow::Ok(publisher)
    }))
    .await?;
    let few = cost(&srs, STREAMS[0], STREAMS[0]).await?;
    let many = cost(&srs, STREAMS[1], STREAMS[1]).await?;
    add(&mut report, "stream", &few, &many);
    leave(publishers).await?;
    Ok(report)
}

/// What each viewer costs a new edge.
struct Cost {
    viewers: usize,
    millicores: f64,
    /// Above the memory of the idle edge.
    kib: f64,
    /// The total of all viewers.
    packets_lost: u64,
}

async fn cost(srs: &Srs, streams: usize, viewers: usize) -> anyhow::Result<Cost> {
    let (edge, streams) = LoneEdge::with_streams(streams, srs).await?;
    let urls: Vec<_> = streams.iter().map(|stream| edge.whep(stream)).collect();
    let idle = edge.process.resident()?;
    let all = crowd(&urls, viewers).await?;
    let sample = sample(&edge.process, &all).await?;
    let kib = edge.process.resident()?.saturating_sub(idle) as f64 / 1_024.0;
    leave(all).await?;
    let count = viewers as f64;
    Ok(Cost { viewers, millicores: sample.cores * 1_000.0 / count, kib: kib / count, packets_lost: sample.lost })
}

fn add(report: &mut Report, item: &str, few: &Cost, many: &Cost) {
    let mut compare = |name: &str, unit, figure: fn(&Cost) -> f64| {
        report.add(format!("{name} per {item} of {}", few.viewers), figure(few), unit);
        report.add(format!("{name} per {item} of {}", many.viewers), figure(many), unit);
        report.add_wanted(format!("{name} per {item}, ratio"), figure(many) / figure(few), "×", GROWTH_MAX);
    };
    compare("CPU", "‰ of a core", |cost| cost.millicores);
    compare("memory", "KiB", |cost| cost.kib);
    report.add_wanted(format!("packets lost with {} {item}s", many.viewers), many.packets_lost as f64, "", 0.0);
}
