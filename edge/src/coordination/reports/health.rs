//! Reports the health of publishers to control-api and in metrics (docs/encoders.md).
//!
//! Publishers are assessed every second. A report is sent at once if its media, transcoding or warnings have changed,
//! and otherwise with the next refresh.

use crate::{
    clients::sessions::{Session, Sessions},
    cluster::control::Control,
    metrics::{MediaMetrics, gauge},
    pipeline::pace::next_tick,
};
use media::health::Code;
use proto::{SessionId, api::HealthReport};
use std::{collections::HashMap, time::Duration};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

const ASSESS_INTERVAL: Duration = Duration::from_secs(1);
/// Players choose their protocol by the first report, so there are more assessments while a publisher is new.
const NEW_ASSESS_INTERVAL: Duration = Duration::from_millis(500);
const NEW_AGE: Duration = Duration::from_secs(10);
/// How often measurements are sent while the warnings stay the same.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// Reports the health of this edge's publishers until `stop`.
pub(crate) async fn run(sessions: Sessions, control: Control, metrics: MediaMetrics, stop: CancellationToken) {
    let forever = async {
        let mut previous = HashMap::new();
        let mut refresh_at = next_tick(REFRESH_INTERVAL);
        loop {
            let publishers = sessions.filter(Session::is_publisher);
            let youngest = publishers.iter().map(|session| session.age()).min();
            let reports: Vec<_> = publishers.into_iter().filter_map(|session| session.health()).collect();
            update_metrics(&metrics, &previous, &reports);
            let refresh = Instant::now() >= refresh_at;
            if refresh {
                refresh_at = next_tick(REFRESH_INTERVAL);
            }
            let due = |report: &&HealthReport| refresh || has_changed(previous.get(&report.session), report);
            for batch in reports.iter().filter(due).collect::<Vec<_>>().chunks(HealthReport::BATCH_MAX) {
                if let Err(error) = control.health(batch).await {
                    tracing::debug!(%error, "stream health was not reported; the next refresh repeats it");
                    break;
                }
            }
            previous = reports.into_iter().map(|report| (report.session, report)).collect();
            next_assessment(&sessions, youngest).await;
        }
    };
    stop.run_until_cancelled(forever).await;
}

/// `youngest` is the age of the newest publisher. Without one, no timer runs.
async fn next_assessment(sessions: &Sessions, youngest: Option<Duration>) {
    if youngest.is_none_or(|age| age >= NEW_AGE) {
        tokio::select! {
            () = sleep_until(next_tick(ASSESS_INTERVAL)), if youngest.is_some() => return,
            () = sessions.publisher_added() => {}
        }
    }
    sleep_until(next_tick(NEW_ASSESS_INTERVAL)).await;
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
