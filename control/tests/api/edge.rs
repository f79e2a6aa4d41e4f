//! A fake edge for the internal API. It admits clients, reserves streams and issues tickets.

use super::{
    helpers::{Control, TestResponse, send},
    media::Node,
};
use control::secrets::Secrets;
use proto::{
    EdgeId, SessionId, StreamId,
    api::NewStream,
    internal::{Credential, Reservation, bearer},
    session::{Protocol, Role},
    ticket::{Scope, Ticket, ufrag_hash},
};
use reqwest::Method;
use serde_json::{Value, json};

/// A client's admission.
pub(crate) struct Admitted {
    pub(crate) stream: StreamId,
    pub(crate) session: SessionId,
    pub(crate) epoch: u64,
    pub(crate) ticket: String,
    pub(crate) ufrag: String,
}

impl Admitted {
    /// The query the edge gives to SRS.
    pub(crate) fn param(&self) -> String {
        let Self { stream, ticket, ufrag, .. } = self;
        format!("app=live&stream={stream}&kst={ticket}&ice-ufrag={ufrag}&ice-pwd=0123456789abcdef0123456789abcdef")
    }
}

/// A fake edge.
pub(crate) struct Edge {
    id: EdgeId,
}

impl Edge {
    pub(crate) fn new() -> Self {
        Self::named("edge-1")
    }

    pub(crate) fn named(id: &str) -> Self {
        Self { id: EdgeId::parse(id).unwrap() }
    }

    pub(crate) const fn id(&self) -> &EdgeId {
        &self.id
    }

    pub(crate) fn bearer(&self, secrets: &Secrets) -> String {
        bearer(&secrets.keyring.current, &self.id, kit::clock::unix())
    }

    pub(crate) async fn post(&self, control: &Control, path: &str, body: &Value) -> TestResponse {
        let token = self.bearer(&control.parts.ports.secrets.get().unwrap());
        send(control.request(Method::POST, path).bearer_auth(token).json(body)).await
    }

    /// Sends one part of `/internal/v1/work`. The body of a successful response is that part.
    pub(crate) async fn work(&self, control: &Control, part: &str, request: &Value) -> TestResponse {
        let mut response = self.post(control, "/internal/v1/work", &json!({ part: request })).await;
        if response.status.is_success() {
            response.body = response.body[part].take();
        }
        response
    }

    pub(crate) async fn get(&self, control: &Control, path: &str) -> TestResponse {
        let token = self.bearer(&control.parts.ports.secrets.get().unwrap());
        send(control.request(Method::GET, path).bearer_auth(token)).await
    }

    pub(crate) fn reservation(
        &self,
        stream: &StreamId,
        session: SessionId,
        node: &Node,
        credential: &Credential,
        takeover: bool,
    ) -> Value {
        json!({ "stream": stream, "session": session, "edge": self.id, "nodes": [{ "node": node.name, "service": node.service() }],
            "protocol": "webrtc", "credential": credential, "client": "198.51.100.4", "takeover": takeover })
    }

    pub(crate) async fn reserve(
        &self,
        control: &Control,
        stream: &StreamId,
        node: &Node,
        credential: &Credential,
    ) -> TestResponse {
        let body = self.reservation(stream, new_session(), node, credential, false);
        self.post(control, "/internal/v1/claims", &body).await
    }

    /// Reserves the stream and issues the ticket.
    pub(crate) async fn admit(
        &self,
        control: &Control,
        stream: &StreamId,
        node: &Node,
        credential: &Credential,
    ) -> Admitted {
        self.admit_with(control, stream, node, credential, false).await
    }

    pub(crate) async fn admit_with(
        &self,
        control: &Control,
        stream: &StreamId,
        node: &Node,
        credential: &Credential,
        takeover: bool,
    ) -> Admitted {
        let session = new_session();
        let body = self.reservation(stream, session, node, credential, takeover);
        let got: Reservation = self.post(control, "/internal/v1/claims", &body).await.is(200).read();
        assert_eq!(got.node, node.id());
        self.ticket(control, stream, session, node, got.epoch, Role::Publish)
    }

    /// Issues a ticket without a reservation.
    pub(crate) fn ticket(
        &self,
        control: &Control,
        stream: &StreamId,
        session: SessionId,
        node: &Node,
        epoch: u64,
        role: Role,
    ) -> Admitted {
        self.ticket_until(control, stream, session, node, (epoch, role), kit::clock::unix() + 30)
    }

    pub(crate) fn ticket_until(
        &self,
        control: &Control,
        stream: &StreamId,
        session: SessionId,
        node: &Node,
        (epoch, role): (u64, Role),
        expires_at: u64,
    ) -> Admitted {
        self.ticket_by(control, stream, session, node, (epoch, role, expires_at), None)
    }

    /// Issues a ticket that includes the client's credential.
    pub(crate) fn ticket_by(
        &self,
        control: &Control,
        stream: &StreamId,
        session: SessionId,
        node: &Node,
        (epoch, role, expires_at): (u64, Role, u64),
        credential: Option<Credential>,
    ) -> Admitted {
        let ufrag = "abcdef0123456789".to_owned();
        let ticket = Ticket {
            session,
            pull: false,
            role,
            // Only SRT viewers are clients of a node.
            protocol: if role == Role::Play { Protocol::Srt } else { Protocol::Webrtc },
            expires_at,
            epoch,
            client: "198.51.100.4".parse().ok(),
            ufrag_hash: ufrag_hash(&ufrag),
            edge: self.id.clone(),
            credential,
        };
        let service = node.service();
        let node = node.id();
        let secrets = control.parts.ports.secrets.get().unwrap();
        let ticket = ticket.seal(&secrets.keyring.current, Scope { node: &node, service: &service, stream });
        Admitted { stream: stream.clone(), session, epoch, ticket, ufrag }
    }
}

pub(crate) fn new_session() -> SessionId {
    SessionId::from_uuid(uuid::Uuid::now_v7())
}

/// The credential of a stream's key.
pub(crate) fn key_of(made: &NewStream) -> Credential {
    Credential::StreamKey { hash: proto::secret::sha256_hex(made.stream_key.as_bytes()) }
}
