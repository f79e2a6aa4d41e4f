//! Closed-loop HTTP load: each connection sends its next request when the last was answered.

use crate::wire::Conn;
use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::task::JoinSet;

/// An answer later than this counts as none.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Makes the n-th request.
pub(crate) type Source = Arc<dyn Fn(u64) -> Vec<u8> + Send + Sync>;
/// Whether an answer's status and body are what was wanted.
pub(crate) type Wanted = fn(u16, &[u8]) -> bool;

/// What came of a run.
#[derive(Debug, Default)]
pub(crate) struct Run {
    pub(crate) done: u64,
    pub(crate) failed: u64,
    /// What the first of them said.
    pub(crate) failure: Option<String>,
}

impl Run {
    /// Wants that nothing failed.
    pub(crate) fn all_good(&self, who: &str) -> anyhow::Result<()> {
        let reason = self.failure.as_deref().unwrap_or("nothing");
        let asked = self.done + self.failed;
        anyhow::ensure!(
            self.failed == 0,
            "{who}: {} of {asked} requests failed, the first with: {reason}",
            self.failed
        );
        Ok(())
    }
}

/// Until when a closed run goes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Until {
    Time(Duration),
    Count(u64),
}

/// Where to, over how many connections, and what counts as an answer.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) to: SocketAddr,
    pub(crate) tls: Option<&'a tokio_rustls::TlsConnector>,
    pub(crate) connections: usize,
    pub(crate) wanted: Wanted,
}

/// Sends the next request on each connection as soon as the last was answered. Requests are numbered from `first`.
pub(crate) async fn closed(target: Target<'_>, until: Until, first: u64, source: &Source) -> Run {
    let next = Arc::new(AtomicU64::new(first));
    let began = Instant::now();
    let mut workers = JoinSet::new();
    for _ in 0..target.connections {
        let next = Arc::clone(&next);
        let source = Arc::clone(source);
        let mut conn = Conn::with_tls(target.to, target.tls.cloned());
        let wanted = target.wanted;
        workers.spawn(async move {
            let mut run = Run::default();
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                let over = match until {
                    Until::Time(time) => began.elapsed() >= time,
                    Until::Count(count) => number >= first + count,
                };
                if over {
                    return run;
                }
                let request = source(number);
                one(&mut conn, &request, wanted, &mut run).await;
            }
        });
    }
    gather(workers).await
}

async fn one(conn: &mut Conn, request: &[u8], wanted: Wanted, run: &mut Run) {
    let failure = match tokio::time::timeout(REQUEST_TIMEOUT, conn.request(request)).await {
        Ok(Ok(answer)) if wanted(answer.status, answer.body) => {
            run.done += 1;
            return;
        }
        Ok(Ok(answer)) => format!("{} {}", answer.status, String::from_utf8_lossy(answer.body)),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "no answer in time".to_owned(),
    };
    run.failed += 1;
    run.failure.get_or_insert(failure);
}

async fn gather(mut workers: JoinSet<Run>) -> Run {
    let mut all = Run::default();
    while let Some(part) = workers.join_next().await {
        let Ok(part) = part else { continue };
        all.done += part.done;
        all.failed += part.failed;
        all.failure = all.failure.or(part.failure);
    }
    all
}
