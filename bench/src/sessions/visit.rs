//! The requests of a simulated WHEP viewer: everything that reaches a store, without SDP, ICE or DTLS.

use anyhow::Context as _;
use edge::clients::{
    admit::{Ask, Lookup},
    broker::Broker,
};
use kit::kv::Cmd;
use proto::{handle::Handle, internal::EdgeSession, keys, session::Role};
use reqwest::{Client, Method};
use std::{net::SocketAddr, sync::Arc, time::Duration};

/// About the size of a sealed session description, with its certificate.
const DESCRIPTION_LEN: usize = 2_000;

#[derive(Clone)]
pub(crate) struct Edge {
    pub(super) broker: Arc<Broker>,
    pub(super) address: SocketAddr,
    pub(super) http: Client,
}

impl Edge {
    /// Runs the edge's admission, and imitates its two writes that let another edge adopt the session.
    pub(super) async fn admit(&self, viewer: &EdgeSession) -> anyhow::Result<()> {
        let request = Ask { stream: &viewer.stream, credential: None, client: viewer.client, session: viewer.id };
        self.broker.admission.play(request, Lookup::Rights).await?;
        let key = keys::webrtc_session(&viewer.id);
        let ttl = Duration::from_secs(keys::DESCRIPTION_TTL_SECONDS);
        for value in ["x".repeat(DESCRIPTION_LEN), "connected".to_owned()] {
            self.broker.cluster.kv.one(Cmd::set(&key, value, Some(ttl))).await?;
        }
        Ok(())
    }

    /// Sends a request to the viewer's session URL at this edge.
    pub(super) async fn request(&self, method: Method, viewer: &EdgeSession, query: &str) -> anyhow::Result<()> {
        let EdgeSession { id: session, stream, node, service, epoch, client, .. } = viewer.clone();
        let role = Role::Play;
        let handle = Handle {
            session,
            role,
            stream,
            node,
            service,
            epoch,
            client_ufrag_hash: Default::default(),
            srs_session: Default::default(),
            srs_token: Default::default(),
        };
        let secrets = self.broker.cluster.replica.secrets().context("an edge lacks the cluster secret")?;
        let sealed = handle.seal(&secrets.keyring.current, kit::random::bytes())?;
        let request = self.http.request(method, format!("http://{}/rtc/v1/sessions/{sealed}{query}", self.address));
        request.header("x-forwarded-for", client.to_string()).send().await?.error_for_status()?;
        Ok(())
    }
}
