//! Recreates sessions for a node's viewers that no control-api knows, because those that knew them died before sharing
//! them, or all control-apis died.
//!
//! They get new ids, because those from their tickets are lost. They can then be counted and disconnected again.

use super::{Instance, ReconcilePorts, Reconciler};
use crate::{
    claims::{
        ports::{ClaimStore as _, StoreResult},
        records::LiveClaim,
    },
    sessions::{session_id, viewer},
};
use gossip::OnNode;
use proto::{
    ClientId, StreamId, UserId,
    session::{EndReason, Known, Protocol, Session},
    srs::api::Client,
};
use std::collections::{HashMap, HashSet};

/// A newer client may still be waiting for its hook, which opens its session.
const SETTLED_SECONDS: f64 = 10.0;

/// What a viewer watches.
struct Watched {
    stream: StreamId,
    owner: Option<UserId>,
    /// 0 if the stream has no publisher.
    epoch: u64,
}

impl<P: ReconcilePorts> Reconciler<P> {
    /// Opens the missing sessions of viewers, both of `live` streams and of those that await their next publisher.
    pub(super) async fn adopt_viewers(
        &self,
        instance: Instance<'_>,
        live: &[LiveClaim],
        sessions: &[OnNode],
        clients: &[Client],
    ) -> StoreResult<()> {
        let known: HashSet<&str> = sessions.iter().map(|entry| entry.client.as_str()).collect();
        let here = live.iter().filter(|held| held.from.service == *instance.service);
        let streams: HashMap<&str, &LiveClaim> = here.map(|held| (held.stream.as_str(), held)).collect();
        let mut adopted = 0_usize;
        let settled = |client: &&Client| !client.publish && client.alive >= SETTLED_SECONDS;
        for client in clients.iter().filter(settled).filter(|client| !known.contains(client.id.as_str())) {
            let Some(name) = client.url.strip_prefix("/live/") else { continue };
            let watched = match streams.get(name) {
                Some(held) => Some(Watched { stream: held.stream.clone(), owner: held.owner, epoch: held.epoch }),
                None => self.watched_or_kick(instance, name, client).await?,
            };
            if let Some(known) = watched.and_then(|watched| self.session(instance, watched, client)) {
                self.ports.open_session(known).await;
                adopted = adopted.saturating_add(1);
            }
        }
        if adopted > 0 {
            self.ports.count_claims("viewers_adopted", adopted);
            tracing::info!(node = %instance.node, adopted, "recreated the sessions of unknown viewers");
        }
        Ok(())
    }

    /// Returns the viewer's stream if it exists and has no publisher. If it is live on another node, the viewer would
    /// wait here forever, and is kicked instead.
    async fn watched_or_kick(
        &self,
        instance: Instance<'_>,
        name: &str,
        client: &Client,
    ) -> StoreResult<Option<Watched>> {
        let Ok(stream) = StreamId::parse(name) else { return Ok(None) };
        let Ok(id) = ClientId::parse(&client.id) else { return Ok(None) };
        let Some(present) = self.ports.store().of_stream(&stream).await? else { return Ok(None) };
        let Some(held) = present.live else {
            return Ok(Some(Watched { stream, owner: Some(present.owner), epoch: 0 }));
        };
        if held.from.node != *instance.node {
            self.claims.kicks.enqueue(&[instance.client(id)], EndReason::StreamMoved.as_str()).await?;
        }
        Ok(None)
    }

    fn session(&self, instance: Instance<'_>, watched: Watched, client: &Client) -> Option<Known> {
        let now_ms = self.ports.unix_ms();
        let id = session_id(now_ms, self.ports.random());
        let from = instance.client(ClientId::parse(&client.id).ok()?);
        let session = viewer(id, from, watched.stream, protocol(&client.kind)?, watched.epoch, now_ms);
        let session = Session { ip: client.ip.parse().ok(), ..session };
        Some(Known { session, owner: watched.owner, credential: None })
    }
}

fn protocol(kind: &str) -> Option<Protocol> {
    Some(match kind {
        "rtc-play" => Protocol::Webrtc,
        "rtmp-play" => Protocol::Rtmp,
        "srt-play" => Protocol::Srt,
        "hls-play" => Protocol::Hls,
        "flv-play" => Protocol::HttpFlv,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_player_that_was_captured_has_a_protocol() {
        for kind in ["rtc-play", "rtmp-play", "srt-play", "hls-play", "flv-play"] {
            assert!(protocol(kind).is_some());
        }
        assert_eq!(protocol("fmle-publish"), None);
    }
}
