//! Starts on-demand sources for viewers who are authorized for a stream that is offline.

use crate::{cluster::control::Control, pipeline::stream::Stream};
use moka::future::Cache;
use parking_lot::Mutex;
use proto::{StreamId, fleet::Placement, internal::SOURCES_MAX};
use std::{sync::Arc, time::Duration};
use tokio::{sync::Notify, time::timeout};

/// How long a viewer waits for the source.
const START_TIMEOUT: Duration = Duration::from_secs(8);
/// All viewers of a stream share one request to control-api in this time.
const REQUEST_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Demands {
    recent: Cache<StreamId, bool>,
    /// The streams that this edge should ask to pull, and the signal to do so at once.
    pub(crate) awaited: Mutex<Vec<StreamId>>,
    pub(crate) changed: Notify,
}

impl Default for Demands {
    fn default() -> Self {
        Self {
            recent: Cache::builder().time_to_live(REQUEST_INTERVAL).build(),
            awaited: Mutex::default(),
            changed: Notify::new(),
        }
    }
}

impl Demands {
    /// Waits until the stream's on-demand source is live. `None` at once if it has none.
    pub(crate) async fn start_source(&self, control: &Control, stream: &Stream) -> Option<Arc<Placement>> {
        let Self { recent, awaited, changed } = self;
        let id = stream.id();
        let request = async {
            let exists = control.demand(id).await.is_ok_and(|exists| exists);
            let mut awaited = awaited.lock();
            if exists && awaited.len() < SOURCES_MAX {
                awaited.push(id.clone());
                changed.notify_one();
            }
            exists
        };
        if !recent.get_with_by_ref(id, Box::pin(request)).await {
            return None;
        }
        let mut state = stream.state();
        timeout(START_TIMEOUT, state.wait_for(|state| state.live().is_some())).await.ok()?.ok()?.live().cloned()
    }
}
