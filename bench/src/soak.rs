//! A long run with mixed protocols, reconnecting encoders and viewer churn. Afterwards the services must be back at idle, with flat memory.

mod encoders;
mod resources;
mod viewers;

use crate::{
    cluster::{pid, with_cluster},
    process::resident,
    report::{Report, median},
};
use anyhow::ensure;
use encoders::{Encoder, Ingest};
use futures_util::future::{join_all, try_join_all};
use resources::Resources;
use std::time::Duration;
use supervisor::{api::Api, cluster::Cluster, ports::Shape, say};
use tokio::time::{Instant, sleep};
use viewers::{Output, Visits};

const SHAPE: Shape = Shape { controls: 1, edges: 2, nodes: 2 };
const SERVICES: [&str; 3] = ["edge-0", "edge-1", "control-0"];
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// Longer than the reconnect window, the timeouts of abandoned sessions and those of pooled connections.
const IDLE_TIMEOUT: Duration = Duration::from_secs(180);
const MEMORY_GROWTH_MAX: f64 = 1.05;
const MIB: f64 = 1_024.0 * 1_024.0;

pub async fn run(minutes: u32) -> anyhow::Result<Report> {
    with_cluster(SHAPE, async |cluster, api| measure(cluster, api, Duration::from_secs(60) * minutes).await).await
}

async fn measure(cluster: &mut Cluster, api: &Api, duration: Duration) -> anyhow::Result<Report> {
    let pids = SERVICES.iter().map(|name| pid(cluster, name)).collect::<anyhow::Result<Vec<_>>>()?;
    let cluster = &*cluster;
    let edges = &pids[..SHAPE.edges.into()];
    let encoders = try_join_all(Ingest::ALL.map(|ingest| Encoder::new(api, ingest))).await?;
    let idle = Resources::read(cluster, api, edges).await?;

    let visits = Output::ALL.map(|_| Visits::default());
    let mut memory = vec![Vec::new(); SERVICES.len()];
    let publish = join_all(encoders.iter().map(|encoder| encoder.run(cluster)));
    let watch =
        join_all(Output::ALL.iter().zip(&visits).map(|(output, visits)| output.churn(cluster, &encoders, visits)));
    let sample = async {
        loop {
            sleep(SAMPLE_INTERVAL).await;
            for (pid, samples) in pids.iter().zip(&mut memory) {
                samples.push(resident(*pid)? as f64 / MIB);
            }
        }
    };
    tokio::select! {
        _ = publish => {}
        _ = watch => {}
        failed = sample => return failed,
        () = sleep(duration) => {}
    }

    let stopped = Instant::now();
    let mut left = Resources::read(cluster, api, edges).await?;
    while !left.is_within(&idle) && stopped.elapsed() < IDLE_TIMEOUT {
        sleep(SAMPLE_INTERVAL).await;
        left = Resources::read(cluster, api, edges).await?;
    }

    let mut report = Report::new("soak");
    report.add("duration", duration.as_secs_f64() / 60.0, "min");
    report.add("encoder connections", encoders.iter().map(|encoder| f64::from(encoder.connections.get())).sum(), "");
    report.add_wanted(
        "… refused or cut",
        encoders.iter().map(|encoder| f64::from(encoder.failures.get())).sum(),
        "",
        0.0,
    );
    for (output, visits) in Output::ALL.iter().zip(&visits) {
        ensure!(visits.played.get() > 0, "no {output:?} viewer had video");
        report.add(format!("{output:?}: visits with video"), visits.played.get().into(), "");
        report.add_wanted(format!("{output:?}: visits that failed"), visits.failed.get().into(), "", 0.0);
    }
    report.add("time until idle", stopped.elapsed().as_secs_f64(), "s");
    left.report(&idle, &mut report)?;
    for (name, samples) in SERVICES.iter().zip(&memory) {
        let quarters: Vec<_> = samples.chunks(samples.len().div_ceil(4)).map(median).collect();
        say::note(&format!("{name}: median memory in each quarter: {quarters:.1?} MiB"));
        if let [.., third, last] = quarters[..] {
            report.add_wanted(format!("{name}: memory, last quarter to third"), last / third, "×", MEMORY_GROWTH_MAX);
        }
    }
    Ok(report)
}
