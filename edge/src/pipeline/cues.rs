//! Accepts posted cues, and decides which cues keyframes may repeat (docs/captions.md).

use crate::{
    clients::sessions::{
        Session,
        cues::{Inbox, POSTS_PER_SECOND},
    },
    cluster::Cluster,
    error::ApiError,
};
use kit::shutdown::needs_restart;
use media::cue::Cue;
use proto::StreamId;
use proto::access::{Deny, Periods, Relation, Who};
use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    runtime::Handle,
    time::{sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

/// How long a posted cue waits for a video frame.
pub(crate) const FRAME_TIMEOUT: Duration = Duration::from_secs(3);
/// Older cues are of an earlier broadcast, whose timestamps the next one continues.
const REPEAT_AGE_MAX_MS: u64 = 30_000;
/// Those who may not see all of a stream.
const VIEWERS: [Relation; 2] = [Relation::Public, Relation::Audience];
const LOOKUP_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the cue's ID once it is in the stream. After an error, it never will be.
pub(crate) async fn submit(cluster: &Arc<Cluster>, publisher: &Session, cue: Cue) -> Result<u64, ApiError> {
    let horizon = Horizon::new(cluster, &publisher.record.stream);
    let inbox = publisher.cues.get_or_init(|| Inbox::new(move || horizon.not_before_ms()));
    let mut response = inbox.push(cue).ok_or(ApiError::CueRateLimited { limit: POSTS_PER_SECOND })?;
    if let Ok(Some(Ok(id))) = timeout(FRAME_TIMEOUT, publisher.ended.run_until_cancelled(&mut response)).await {
        return Ok(id);
    }
    response.close();
    response.try_recv().map_err(|_| match publisher.health() {
        _ if publisher.ended.is_cancelled() => ApiError::StreamNotLive,
        Some(report) if report.media.audio && !report.media.video => {
            ApiError::CuesUnsupported { reason: "it has no video" }
        }
        _ => ApiError::CueTimeout,
    })
}

/// Keeps the cues and frames of a rehearsal, or of a time when the stream was private, from being repeated to viewers who join after it.
pub(crate) struct Horizon {
    cluster: Arc<Cluster>,
    stream: StreamId,
    /// Data threads have none.
    runtime: Handle,
    /// The task that keeps the stream's rights cached. It starts at the first use.
    refresh: OnceLock<AbortOnDropHandle<()>>,
}

impl Horizon {
    pub(crate) fn new(cluster: &Arc<Cluster>, stream: &StreamId) -> Self {
        Self { cluster: cluster.clone(), stream: stream.clone(), runtime: Handle::current(), refresh: OnceLock::new() }
    }

    /// For [`media::cue::Embedder::unit`]. Nothing is repeated while the stream's rights are being looked up.
    pub(crate) fn not_before_ms(&self) -> u64 {
        let Some(periods) = self.periods() else { return u64::MAX };
        // Every viewer gets the same frames, so the one who may see the least decides.
        let now_ms = kit::clock::unix_ms();
        let mut not_before_ms = now_ms.saturating_sub(REPEAT_AGE_MAX_MS);
        for relation in VIEWERS {
            match periods.live_from_ms(Who::with(relation), now_ms) {
                Ok(from_ms) => not_before_ms = not_before_ms.max(from_ms),
                Err(Deny::Private) => {}
                Err(_) => return u64::MAX,
            }
        }
        not_before_ms
    }

    /// The Unix time from which everybody who can watch now may see the media. `None` while the stream's rights are being looked up.
    pub(crate) fn opened_ms(&self) -> Option<u64> {
        let periods = self.periods()?;
        let from_ms = |relation| periods.live_from_ms(Who::with(relation), kit::clock::unix_ms()).unwrap_or(0);
        VIEWERS.into_iter().map(from_ms).max()
    }

    fn periods(&self) -> Option<Periods> {
        self.refresh.get_or_init(|| {
            let cluster = self.cluster.clone();
            let stream = self.stream.clone();
            let task = async move { while needs_restart("rights of cues", refresh(&cluster, &stream)).await {} };
            AbortOnDropHandle::new(self.runtime.spawn(task))
        });
        self.cluster.replica.visibility(&self.stream).map(|access| access.periods())
    }
}

/// Looks the stream's rights up whenever a change has removed them from the cache. Never returns.
async fn refresh(cluster: &Cluster, stream: &StreamId) {
    let replica = &cluster.replica;
    let mut events = cluster.replica.stream_events.subscribe();
    loop {
        let asked_at = replica.changes(stream);
        if replica.visibility(stream).is_none() {
            match cluster.control.stream(stream).await {
                Ok(Some(access)) => replica.learn_visibility(stream, &access, asked_at),
                result => {
                    tracing::debug!(stream.id = %stream, ?result, "keyframes do not repeat cues");
                    sleep(LOOKUP_INTERVAL).await;
                }
            }
        }
        timeout(LOOKUP_INTERVAL, events.changed()).await.ok();
    }
}
