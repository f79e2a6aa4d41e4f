//! Behind one UDP address, a client's POST and its packets may reach different edges. The first edge leaves a [`Description`] in Redis, from
//! which the second adopts the session.

use super::Signaling;
use crate::{cluster::replica::Secrets, webrtc::gateway::Description};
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
const CONCURRENT_ADOPTIONS_MAX: usize = 16;
const WRITES_PER_REQUEST: usize = 256;

impl Signaling {
    /// Handles the sessions that the gateway finds `unknown`, or has `connected`.
    pub(crate) async fn run_handover(
        self,
        unknown: mpsc::Receiver<SessionId>,
        connected: mpsc::Receiver<SessionId>,
        stop: CancellationToken,
    ) {
        tokio::select! {
            () = stop.cancelled() => {}
            () = ReceiverStream::new(unknown).for_each_concurrent(CONCURRENT_ADOPTIONS_MAX, |id| self.adopt(id)) => {}
            () = ReceiverStream::new(connected).ready_chunks(WRITES_PER_REQUEST).for_each(|ids| self.withdraw(ids)) => {}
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

    async fn withdraw(&self, ids: Vec<SessionId>) {
        let writes =
            ids.iter().map(|id| Cmd::set(&keys::webrtc_session(id), CONNECTED, Some(DESCRIPTION_TTL))).collect();
        if let Err(error) = self.broker.cluster.kv.run(writes).await {
            tracing::debug!(%error, "cannot mark sessions as connected");
        }
    }

    /// The client's next ICE check finds the session.
    async fn adopt(&self, id: SessionId) {
        let cluster = &self.broker.cluster;
        let reads = [keys::webrtc_session(&id), keys::session_deleted(&id)].map(|key| Cmd::get(&key));
        let replies = cluster.kv.run(reads.into()).await;
        let (Ok([sealed, Reply::Nil]), Ok(secrets)) = (replies.as_deref(), cluster.secrets()) else { return };
        let Some((description, handle)) = sealed.text().and_then(|text| Description::open(text, &secrets.keyring))
        else {
            return;
        };
        if handle.session != id || cluster.replica.closed(&id) {
            return;
        }
        tracing::info!(session.id = %id, stream.id = %handle.stream, "adopting a session that another edge answered");
        if let Err(error) = self.expect(handle, description, true).await {
            tracing::warn!(session.id = %id, %error, "cannot adopt a session");
        }
    }
}
