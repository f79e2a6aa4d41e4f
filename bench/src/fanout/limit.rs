//! What admitted viewers lose while an edge turns as many away.

use super::{clip_720p, sample};
use crate::{
    lone_edge::LoneEdge,
    process::beside,
    report::Report,
    srs::Srs,
    viewers::{Packets, count_packets, leave},
};
use anyhow::{bail, ensure};
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval};
use trials::{
    media::{self, MediaError, PlayOptions},
    trial::Scratch,
};

const LIMITS: [(&str, &str); 2] = [("EDGE_BANDWIDTH_LIMIT", "600"), ("EDGE_CPU_LIMIT", "10")];
const ARRIVAL_INTERVAL: Duration = Duration::from_millis(20);
/// An edge assumes a high cost for viewers that it has not measured yet, so it reaches its limit only after seconds.
const ARRIVALS_DURATION_MIN: Duration = Duration::from_secs(12);
const VIEWERS_MAX: usize = 2_000;
const LOSS_MAX_PERCENT: f64 = 0.1;

pub(super) async fn run() -> anyhow::Result<Report> {
    let dir = Scratch::new("limit");
    let clip = clip_720p(&dir).await?;
    let srs = Srs::start(dir.path()).await?;
    let mut report = Report::new("twice the viewers that an edge admits");
    let mut encoder = None;
    for (name, value) in LIMITS {
        let (edge, stream) = LoneEdge::with_program(&beside("edge-gateway")?, &srs, &[(name, value)]).await?;
        if encoder.is_none() {
            encoder = Some(clip.publish(&srs.rtmp_url(&stream))?);
        }
        let mut viewers = Vec::new();
        let mut refused = 0;
        let mut arrivals = interval(ARRIVAL_INTERVAL);
        arrivals.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let started = Instant::now();
        while refused < viewers.len() || started.elapsed() < ARRIVALS_DURATION_MIN {
            ensure!(viewers.len() < VIEWERS_MAX, "{name}={value} admits more than {VIEWERS_MAX} viewers");
            arrivals.tick().await;
            match media::play(PlayOptions { url: edge.whep(&stream), light: true, ..PlayOptions::default() }).await {
                Ok(viewer) => viewers.push(viewer),
                Err(MediaError::Refused { status: 503, retry_after: Some(_), .. }) => refused += 1,
                Err(error) => bail!(error),
            }
        }
        let cores = sample(&edge.process, &viewers).await?.cores;
        let Packets { received: packets, lost } = count_packets(&viewers);
        report.add(format!("{name}={value}: viewers admitted"), viewers.len() as f64, "");
        report.add(format!("{name}={value}: refused with 503 and Retry-After"), refused as f64, "");
        report.add(format!("{name}={value}: CPU"), cores * 100.0, "% of a core");
        report.add_wanted(
            format!("{name}={value}: packets lost"),
            100.0 * lost as f64 / packets as f64,
            "%",
            LOSS_MAX_PERCENT,
        );
        leave(viewers).await?;
    }
    Ok(report)
}
