//! Reports the health of publishers to control-api and in metrics (docs/health.md).

use crate::{
    clients::sessions::{Session, Sessions},
    cluster::control::Control,
    metrics::{MediaMetrics, gauge},
};
use media::health::Code;
use proto::{SessionId, api::HealthReport};
use std::{collections::HashMap, time::Duration};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

/// Players choose their protocol by the first report, so changes are sent quickly.
const ASSESS_INTERVAL: Duration = Duration::from_millis(500);
/// How often measurements are sent while the warnings stay the same.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// Reports the health of this edge's publishers until `stop`.
pub(crate) async fn run(sessions: Sessions, control: Control, metrics: MediaMetrics, stop: CancellationToken) {
    let forever = async {
        let mut ticks = interval(ASSESS_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut previous, mut refreshed) = (HashMap::new(), Instant::now());
        loop {
            ticks.tick().await;
            let reports: Vec<_> =
                sessions.filter(Session::is_publisher).iter().filter_map(|session| session.health()).collect();
            update_metrics(&metrics, &previous, &reports);
            let refresh = refreshed.elapsed() >= REFRESH_INTERVAL;
            if refresh {
                refreshed = Instant::now();
            }
            let due = |report: &&HealthReport| refresh || has_changed(previous.get(&report.session), report);
            for batch in reports.iter().filter(due).collect::<Vec<_>>().chunks(HealthReport::BATCH_MAX) {
                if let Err(error) = control.health(batch).await {
                    tracing::debug!(%error, "stream health was not reported; the next refresh repeats it");
                    break;
                }
            }
            previous = reports.into_iter().map(|report| (report.session, report)).collect();
        }
    };
    stop.run_until_cancelled(forever).await;
}

fn codes(report: &HealthReport) -> impl Iterator<Item = &str> {
    report.health.warnings.iter().map(|warning| warning.code.as_str())
}

fn has_changed(previous: Option<&HealthReport>, report: &HealthReport) -> bool {
    previous.is_none_or(|previous| {
        previous.media != report.media
            || previous.health.transcoding != report.health.transcoding
            || codes(previous).ne(codes(report))
    })
}

fn update_metrics(metrics: &MediaMetrics, previous: &HashMap<SessionId, HealthReport>, reports: &[HealthReport]) {
    for code in Code::ALL.map(Code::as_str) {
        let count = reports.iter().flat_map(codes).filter(|found| *found == code).count();
        metrics.warnings.with_label_values(&[code]).set(gauge(count));
    }
    for report in reports {
        let counted = previous.get(&report.session).map_or(0, |previous| previous.health.stalls);
        metrics.stalls.inc_by(report.health.stalls.saturating_sub(counted).into());
    }
}
