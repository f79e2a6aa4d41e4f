//! A request that another edge does not answer is repeated through control-api, which reaches every edge.
//!
//! Two edges that cannot reach each other thus keep one HLS packager, and still share derived tracks.

use super::{Peer, Peers, is_from};
use proto::{EdgeId, internal::ForwardRequest};
use reqwest::Response;
use serde::Serialize;
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

/// The direct request's head start, and the same for a peer that has just failed to respond.
const HEDGE_DELAY: Duration = Duration::from_millis(500);
const SUSPECT_HEDGE_DELAY: Duration = Duration::from_millis(50);
/// How long the detour may still take once the direct request has failed.
const FALLBACK_TIMEOUT: Duration = Duration::from_millis(250);
/// How often a subscription may leave its detour. On a lossy link, each attempt can stall it.
const RETURN_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Route {
    Direct,
    Detour,
}

impl Peers {
    /// Sends a GET request with a ticket, by whichever route responds. The caller sets the timeout.
    pub(crate) async fn send(
        &self,
        peer: &Peer,
        path: &str,
        query: impl Serialize,
    ) -> reqwest::Result<(Response, Route)> {
        let request = self.get(peer, path).query(&query).build()?;
        let query = request.url().query().map(str::to_owned);
        let detour = || Box::pin(self.detour(peer, path, query.clone()));
        // A lossy link often wins the race, and then stalls.
        if self.is_lossy(peer)
            && let Ok(Some(response)) = timeout(HEDGE_DELAY, detour()).await
        {
            return Ok((response, Route::Detour));
        }
        let delay = if peer.failed_probes > 0 { SUSPECT_HEDGE_DELAY } else { HEDGE_DELAY };
        race(self.http.execute(request), delay, detour()).await
    }

    /// Sends a POST request that must not arrive twice, so a harmless request finds the route first. The caller sets the timeout.
    pub(crate) async fn post_once(&self, peer: &Peer, path: &str, body: Vec<u8>) -> anyhow::Result<Response> {
        if !self.is_far(peer)
            && let (_, Route::Detour) = self.send(peer, "/healthz", ()).await?
            && let Some(ticket) = self.ticket(path)
        {
            let forward = ForwardRequest {
                edge: peer.id.clone(),
                path: path.to_owned(),
                query: None,
                ticket,
                body: Some(body.clone()),
            };
            for request in self.control.forwards(&forward) {
                match request.send().await {
                    Ok(response) if is_from(&response, peer) => return Ok(response),
                    Ok(response) => anyhow::bail!("control-api responded with {}", response.status()),
                    Err(error) if error.is_connect() => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(self.post(peer, path).body(body).send().await?)
    }

    /// Sends a GET request through control-api. `None` unless the peer itself responds, and always for a peer in
    /// another region, which has its own [`crate::pipeline::subscription::link`].
    pub(super) async fn detour(&self, peer: &Peer, path: &str, query: Option<String>) -> Option<Response> {
        if self.is_far(peer) {
            return None;
        }
        let ticket = self.ticket(path)?;
        let forward = ForwardRequest { edge: peer.id.clone(), path: path.to_owned(), query, ticket, body: None };
        for request in self.control.forwards(&forward) {
            if let Some(response) = request.send().await.ok().filter(|response| is_from(response, peer)) {
                return Some(response);
            }
        }
        None
    }

    pub(crate) fn is_lossy(&self, peer: &Peer) -> bool {
        self.lossy.contains(&peer.link_name())
    }

    /// Returns when a subscription should change to the detour. TCP would keep it open, but fall behind.
    pub(crate) async fn until_lossy(self: Arc<Self>, peer: Peer) {
        self.lossy.wait_for(&peer.link_name()).await;
    }

    /// Returns when a subscription should leave its detour.
    pub(crate) async fn until_direct(self: Arc<Self>, edge: EdgeId) {
        loop {
            sleep(RETURN_INTERVAL).await;
            if self.by_id(&edge).is_none_or(|peer| peer.failed_probes == 0 && !self.is_lossy(&peer)) {
                return;
            }
        }
    }
}

/// Starts `detour` after `delay`, or when `direct` fails. The error is that of `direct`.
async fn race<T, E>(
    direct: impl Future<Output = Result<T, E>>,
    delay: Duration,
    detour: impl Future<Output = Option<T>>,
) -> Result<(T, Route), E> {
    let mut direct = pin!(direct);
    let mut detour = pin!(detour);
    let hedge = async {
        sleep(delay).await;
        detour.as_mut().await
    };
    tokio::select! {
        biased;
        result = &mut direct => match result {
            Ok(response) => Ok((response, Route::Direct)),
            Err(error) => match timeout(FALLBACK_TIMEOUT, detour).await {
                Ok(Some(response)) => Ok((response, Route::Detour)),
                Ok(None) | Err(_) => Err(error),
            },
        },
        response = hedge => match response {
            Some(response) => Ok((response, Route::Detour)),
            None => Ok((direct.await?, Route::Direct)),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn after<T>(ms: u64, value: T) -> T {
        sleep(Duration::from_millis(ms)).await;
        value
    }

    #[tokio::test(start_paused = true)]
    async fn the_detour_is_used_only_if_the_direct_request_is_late_or_fails() {
        for (direct, detour, expected) in [
            (after(400, Ok(())), after(1, Some(())), (Ok(Route::Direct), 400)),
            (after(900, Ok(())), after(1, None), (Ok(Route::Direct), 900)),
            (after(900, Err(())), after(1, Some(())), (Ok(Route::Detour), 501)),
            (after(1, Err(())), after(1, Some(())), (Ok(Route::Detour), 2)),
            (after(1, Err(())), after(900, Some(())), (Err(()), 251)),
        ] {
            let started = tokio::time::Instant::now();
            let route = race(direct, HEDGE_DELAY, detour).await.map(|((), route)| route);
            assert_eq!((route, started.elapsed().as_millis()), expected);
        }
    }
}
