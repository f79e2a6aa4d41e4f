//! What players ask of a packager: parts without delay, or the H.264 copy. Their requests for playlists renew it.

use std::time::Duration;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};

/// How long the copy runs after a request, at least.
pub(super) const COPY_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a stream keeps its pace after a request.
pub(super) const VIEWER_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a follower renews its demand at the packager, and how long that lasts.
pub(super) const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
pub(super) const RENEWAL_TIMEOUT: Duration = Duration::from_secs(4);

/// A demand that lapses unless it is renewed. It holds the expiry time, and wakes watchers only when the demand begins.
#[derive(Debug, Default)]
pub(super) struct PlayerDemand(watch::Sender<Option<Instant>>);

impl PlayerDemand {
    pub(super) fn renew(&self, duration: Duration) {
        let now = Instant::now();
        self.0.send_if_modified(|until| std::mem::replace(until, (*until).max(Some(now + duration))) <= Some(now));
    }

    /// Whether it is wanted, or expired less than `duration` ago.
    pub(super) fn was_wanted_within(&self, duration: Duration) -> bool {
        self.0.borrow().is_some_and(|until| until.elapsed() < duration)
    }

    /// Returns when it is `wanted`, or no longer so. Cancel safe.
    pub(super) async fn becomes(&self, wanted: bool) {
        let mut changes = self.0.subscribe();
        loop {
            let until = changes.borrow_and_update().filter(|until| *until > Instant::now());
            match until {
                _ if until.is_some() == wanted => return,
                Some(until) => sleep_until(until).await,
                None => drop(changes.changed().await),
            }
        }
    }
}
