//! A client for a media node's HTTP API: lists clients and streams, and kicks clients.

use cluster::claims::ports::NodeError;
use proto::{
    ClientId, NodeId, ServiceId,
    node::ProbeOutcome,
    srs::api::{CODE_CLIENT_NOT_FOUND, Client, Clients, Head, PAGE_COUNT, Streams, Versions},
};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// SRS is single-threaded, and normally responds within milliseconds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
pub const PROBE_MAX: Duration = Duration::from_secs(1);
/// The maximum response size in bytes. A list of 100,000 clients is about 40 MiB.
const BODY_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Uses a new connection for each request, like all calls to SRS (proto/src/srs/README.md).
#[derive(Debug, Clone)]
pub struct Srs(reqwest::Client);

impl Srs {
    pub fn new() -> Result<Self, reqwest::Error> {
        let client = reqwest::Client::builder()
            .timeout(RESPONSE_TIMEOUT)
            .pool_max_idle_per_host(0)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .build()?;
        Ok(Self(client))
    }

    /// The underlying client, for requests to edges and other control-apis. It uses no pooling, proxy or redirects.
    pub const fn http(&self) -> &reqwest::Client {
        &self.0
    }

    /// Returns the node's instance id, with one request and a timeout of 1 s. A response from another node, or from a server that is not
    /// SRS, counts as no response.
    pub async fn probe(&self, api: &str, node: &NodeId) -> Result<ServiceId, ProbeOutcome> {
        let request = self.0.get(format!("{api}/api/v1/versions")).timeout(PROBE_MAX);
        match read::<Head>(request).await {
            Ok(head) if head.code == 0 && head.server == node.as_str() => {
                ServiceId::parse(&head.service).map_err(|_| ProbeOutcome::Silent)
            }
            Ok(_) | Err(NodeError::Unavailable(_) | NodeError::Restarted) => Err(ProbeOutcome::Silent),
            Err(NodeError::Gone) => Err(ProbeOutcome::Refused),
        }
    }

    /// The identity and version of the server at this address.
    pub async fn versions(&self, api: &str) -> Result<Versions, NodeError> {
        read(self.0.get(format!("{api}/api/v1/versions"))).await
    }

    /// The streams that are published or awaited on the instance `service`.
    pub async fn streams(&self, api: &str, service: &ServiceId) -> Result<Streams, NodeError> {
        let url = format!("{api}/api/v1/streams/?count={PAGE_COUNT}");
        let streams: Streams = read(self.0.get(url)).await?;
        check_instance(&streams.head, service)?;
        Ok(streams)
    }

    /// The clients of the instance `service`, except the pulls of edges, which are not sessions.
    pub async fn clients(&self, api: &str, service: &ServiceId) -> Result<Vec<Client>, NodeError> {
        let url = format!("{api}/api/v1/clients/?count={PAGE_COUNT}");
        let clients: Clients = read(self.0.get(url)).await?;
        check_instance(&clients.head, service)?;
        Ok(clients.clients.into_iter().filter(|client| !client.is_pull()).collect())
    }

    /// One client; `None` when SRS does not know it.
    pub async fn client(&self, api: &str, service: &ServiceId, client: &ClientId) -> Result<Option<Client>, NodeError> {
        #[derive(serde::Deserialize)]
        struct ClientResponse {
            #[serde(flatten)]
            head: Head,
            #[serde(default)]
            client: Option<Client>,
        }
        let answer: ClientResponse = read(self.0.get(format!("{api}/api/v1/clients/{client}"))).await?;
        if answer.head.code == CODE_CLIENT_NOT_FOUND {
            return Ok(None);
        }
        check_instance(&answer.head, service)?;
        Ok(answer.client)
    }

    /// Disconnects a client, which may already be gone. Checks the instance first, because a new one could reuse the id by chance.
    pub async fn kick(&self, api: &str, service: &ServiceId, client: &ClientId) -> Result<(), NodeError> {
        let head: Head = read(self.0.get(format!("{api}/api/v1/versions"))).await?;
        check_instance(&head, service)?;
        let answer: Head = read(self.0.delete(format!("{api}/api/v1/clients/{client}"))).await?;
        match answer.code {
            0 | CODE_CLIENT_NOT_FOUND => Ok(()),
            code => Err(NodeError::Unavailable(format!("SRS returned code {code} for a kick").into())),
        }
    }
}

/// An error response has no instance id, so it does not indicate a restart.
fn check_instance(head: &Head, service: &ServiceId) -> Result<(), NodeError> {
    if head.code != 0 {
        return Err(NodeError::Unavailable(format!("SRS returned code {}", head.code).into()));
    }
    if head.service == service.as_str() { Ok(()) } else { Err(NodeError::Restarted) }
}

async fn read<T: DeserializeOwned>(request: reqwest::RequestBuilder) -> Result<T, NodeError> {
    let mut response = request
        .header(reqwest::header::CONNECTION, "close")
        .send()
        .await
        .map_err(|error| if refused(&error) { NodeError::Gone } else { NodeError::Unavailable(error.into()) })?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| NodeError::Unavailable(error.into()))? {
        if body.len().saturating_add(chunk.len()) > BODY_BYTES_MAX {
            return Err(NodeError::Unavailable("the response exceeds the size limit".into()));
        }
        body.extend_from_slice(&chunk);
    }
    serde_json::from_slice(&body).map_err(|error| NodeError::Unavailable(error.into()))
}

/// Whether the error is the operating system's "connection refused".
fn refused(error: &reqwest::Error) -> bool {
    let mut next: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(cause) = next {
        if cause.downcast_ref::<std::io::Error>().is_some_and(|io| io.kind() == std::io::ErrorKind::ConnectionRefused) {
            return true;
        }
        next = cause.source();
    }
    false
}
