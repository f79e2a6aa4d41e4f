//! Behind one UDP address, a client's POST and its packets may reach different edges. The first edge leaves a [`Description`] in Redis, from
//! which the second adopts the session.
//!
//! A balancer can also send each of the client's candidates to another edge. If several responded, the client could complete DTLS with one and send
//! its media to another. So the first edge that gets an ICE check claims the session, and the others do not respond.

use super::Signaling;
use crate::{
    cluster::replica::Secrets,
    protocols::webrtc::gateway::{AnsweredBy, Description, Milestone},
};
use futures_util::StreamExt as _;
use kit::kv::{Cmd, Reply};
use proto::{SessionId, keys};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

const DESCRIPTION_TTL: Duration = Duration::from_secs(keys::DESCRIPTION_TTL_SECONDS);
/// Replaces the description once DTLS has completed. Only this process has the keys, so no other can adopt the session.
const CONNECTED: &str = "connected";
/// After this time without DTLS, another edge may try: the responses of the first may not reach the client.
const CLAIM_TTL: Duration = Duration::from_secs(3);
/// Returns 0 if another edge has the claim.
const CLAIM: &str = "redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])
return redis.call('GET', KEYS[1]) == ARGV[1] and 1 or 0";
const CONCURRENT_ADOPTIONS_MAX: usize = 16;
const WRITES_PER_REQUEST: usize = 256;

impl Signaling {
    /// Handles the sessions that the gateway finds `unknown`, and the `progress` of the others.
    pub(crate) async fn run_handover(
        self,
        unknown: mpsc::Receiver<SessionId>,
        progress: mpsc::Receiver<(SessionId, Milestone)>,
        stop: CancellationToken,
    ) {
        tokio::select! {
            () = stop.cancelled() => {}
            () = ReceiverStream::new(unknown).for_each_concurrent(CONCURRENT_ADOPTIONS_MAX, |id| self.adopt(id)) => {}
            () = ReceiverStream::new(progress).ready_chunks(WRITES_PER_REQUEST).for_each(|batch| self.record(batch)) => {}
        }
    }

    pub(super) async fn share(&self, id: SessionId, description: &Description, secrets: &Secrets) {
        let Some(sealed) = description.seal(&secrets.keyring) else { return };
        if let Err(error) =
            self.broker.cluster.kv.one(Cmd::set(&keys::webrtc_session(&id), &sealed, Some(DESCRIPTION_TTL))).await
        {
            tracing::debug!(%error, "cannot share a session; its client must connect to this edge");
        }
    }

    fn claim(&self, id: &SessionId) -> Cmd {
        Cmd::eval(CLAIM, &keys::webrtc_edge(id)).arg(self.broker.cluster.edge.as_str()).num(CLAIM_TTL.as_millis())
    }

    /// The edge that answered the offer claims only after its first response, so that its clients never wait for Redis.
    async fn record(&self, batch: Vec<(SessionId, Milestone)>) {
        let cluster = &self.broker.cluster;
        let writes = batch.iter().flat_map(|(id, milestone)| {
            match milestone {
                Milestone::FirstCheck => vec![self.claim(id)],
                Milestone::Connected => vec![
                    Cmd::set(&keys::webrtc_session(id), CONNECTED, Some(DESCRIPTION_TTL)),
                    Cmd::set(&keys::webrtc_edge(id), cluster.edge.as_str(), Some(DESCRIPTION_TTL)),
                ],
            }
            .into_iter()
            .map(|write| (*id, write))
        });
        let (ids, writes): (Vec<_>, Vec<_>) = writes.unzip();
        let replies = match cluster.kv.run(writes).await {
            Ok(replies) => replies,
            Err(error) => return tracing::debug!(%error, "cannot claim WebRTC sessions"),
        };
        let lost = ids.iter().zip(replies).filter(|(_, reply)| reply.int() == Ok(0));
        for session in lost.filter_map(|(id, _)| cluster.replica.sessions.get(id)) {
            tracing::info!(session.id = %session.id(), "leaving a session to the edge that got its first ICE check");
            self.webrtc.gateway.abandon(&session);
        }
    }

    /// The client's next ICE check finds the session.
    async fn adopt(&self, id: SessionId) {
        let cluster = &self.broker.cluster;
        let reads = [keys::webrtc_session(&id), keys::session_deleted(&id)].map(|key| Cmd::get(&key));
        let replies = cluster.kv.run(reads.into()).await;
        let Ok([sealed, Reply::Nil]) = replies.as_deref() else { return };
        let Ok(secrets) = cluster.secrets() else { return };
        let Some((description, handle)) = sealed.text().and_then(|text| Description::open(text, &secrets.keyring))
        else {
            return;
        };
        if handle.session != id || cluster.replica.closed(&id) {
            return;
        }
        if cluster.kv.one(self.claim(&id)).await.and_then(|reply| reply.int()) != Ok(1) {
            return;
        }
        tracing::info!(session.id = %id, stream.id = %handle.stream, "adopting a session that another edge answered");
        if let Err(error) = self.expect(handle, description, AnsweredBy::OtherEdge).await {
            tracing::warn!(session.id = %id, %error, "cannot adopt a session");
        }
    }
}
