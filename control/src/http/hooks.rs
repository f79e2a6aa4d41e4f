//! Hooks and heartbeats from media nodes.
//!
//! Hooks arrive at `POST /v1/hooks/srs/{node}/{secret}`, and heartbeats at `POST /v1/hooks/heartbeat/{node}/{secret}`. SRS 8 sends
//! heartbeats to `POST /api/v1/srs/register`, with its secret as a bearer token.
//!
//! SRS treats only HTTP 200 with the integer `code` 0 as approval. A caller that is not the node in the path gets a problem document, which
//! SRS treats as a rejection. Heartbeats are rate-limited and validated from memory before any store or node is contacted.

use super::{
    body,
    caller::{Node, NodeBearer},
};
use crate::{error::ApiError, metrics::Metrics, monitor::presence::Heartbeats, ports::Ports};
use actix_web::{
    HttpResponse,
    http::header::ContentType,
    web::{self, Data},
};
use cluster::{
    hooks::{HookOutcome, Hooks, Refusal},
    nodes::heartbeat_validation::{InvalidHeartbeat, Verdict},
};
use kit::clock;
use proto::{
    NodeId,
    srs::{
        heartbeat::Heartbeat,
        hook::{Action, BODY_BYTES_MAX, Hook},
    },
};
use std::time::Instant;

const ACCEPTED: &str = r#"{"code":0}"#;
/// SRS expects a list of forwarding destinations; there are none.
const FORWARD: &str = r#"{"code":0,"data":{"urls":[]}}"#;

fn reply(body: impl Into<String>) -> HttpResponse {
    HttpResponse::Ok().insert_header(ContentType::json()).body(body.into())
}

fn no(refusal: Refusal) -> HttpResponse {
    reply(format!(r#"{{"code":{}}}"#, refusal.code()))
}

pub async fn srs(
    Node { node }: Node,
    payload: web::Payload,
    hooks: Data<Hooks<Ports>>,
    metrics: Data<Metrics>,
) -> Result<HttpResponse, ApiError> {
    let began = Instant::now();
    let bytes = body::read(payload, BODY_BYTES_MAX).await?;
    let Ok(hook) = serde_json::from_slice::<Hook>(&bytes) else {
        metrics.media.hooks.with_label_values(&["unread", Refusal::Malformed.as_str()]).inc();
        tracing::info!(%node, bytes = bytes.len(), "invalid hook body");
        return Ok(no(Refusal::Malformed));
    };
    // A node that uses another node's id counts as unauthenticated.
    if node.as_str() != hook.server_id {
        metrics.media.strangers.with_label_values(&["name"]).inc();
        tracing::warn!(%node, says = %hook.server_id.escape_debug(), "a node's hook names another node");
        return Err(ApiError::NodeUnknown);
    }
    let answered = hooks.handle(&hook).await;
    metrics.media.hook(hook.action, answered, began.elapsed());
    Ok(match answered {
        HookOutcome::Refused(refusal) => no(refusal),
        HookOutcome::Accepted | HookOutcome::Nothing if hook.action == Action::OnForward => reply(FORWARD),
        HookOutcome::Accepted | HookOutcome::Nothing => reply(ACCEPTED),
    })
}

fn limited(ports: &Ports, node: &NodeId) -> Result<(), ApiError> {
    ports.nodes.check_heartbeat_rate(node, clock::unix_ms()).map_err(|wait_ms| {
        count(ports, Verdict::TooMany);
        ApiError::RateLimited { retry_after: wait_ms.div_ceil(1_000) }
    })
}

/// Reads the body. `node` is the authenticated sender, if the path names one.
async fn read(heartbeats: &Heartbeats, node: Option<&NodeId>, payload: web::Payload) -> Result<Heartbeat, ApiError> {
    let (verdict, error) = match body::read(payload, BODY_BYTES_MAX).await.map(|bytes| parse(&bytes)) {
        Ok(Ok(beat)) => return Ok(beat),
        Ok(Err(error)) => (Verdict::Malformed, error),
        Err(error) => (Verdict::Body, error),
    };
    count(&heartbeats.ports, verdict);
    if let Some(node) = node {
        heartbeats.reject(node, &format!("invalid heartbeat body: {error}")).await;
    }
    Err(error)
}

fn parse(bytes: &[u8]) -> Result<Heartbeat, ApiError> {
    let beat: Heartbeat = body::parse(bytes)?;
    if beat.device_id.is_none() && (beat.server.is_empty() || beat.service.is_empty()) {
        return Err(ApiError::bad_request("a heartbeat needs `device_id`, or `server` and `service`"));
    }
    Ok(beat)
}

fn count(ports: &Ports, verdict: Verdict) {
    ports.metrics.media.heartbeats.with_label_values(&[verdict.as_str()]).inc();
}

/// Handles a node's heartbeat.
pub async fn beat(node: Node, payload: web::Payload, heartbeats: Data<Heartbeats>) -> Result<HttpResponse, ApiError> {
    limited(&heartbeats.ports, &node.node)?;
    let beat = read(&heartbeats, Some(&node.node), payload).await?;
    take(&heartbeats, &node.node, beat).await
}

/// Handles a heartbeat from SRS 8, which names the node only in the body.
pub async fn register(
    bearer: NodeBearer,
    payload: web::Payload,
    heartbeats: Data<Heartbeats>,
) -> Result<HttpResponse, ApiError> {
    let ports = &heartbeats.ports;
    let beat = read(&heartbeats, None, payload).await?;
    let enrolment = NodeId::parse(&beat.server).ok().and_then(|id| ports.nodes.enrolment(&id));
    let own = |node: &_| bearer.is_of(node, crate::clock::now());
    let Some(enrolment) = enrolment.filter(|node| own(&node.secrets)) else {
        ports.metrics.media.strangers.with_label_values(&["name"]).inc();
        return Err(ApiError::NodeUnknown);
    };
    limited(ports, &enrolment.id)?;
    take(&heartbeats, &enrolment.id, beat).await
}

async fn take(heartbeats: &Heartbeats, node: &NodeId, beat: Heartbeat) -> Result<HttpResponse, ApiError> {
    match heartbeats.validate(node, beat).await {
        Ok(info) => {
            count(&heartbeats.ports, Verdict::Accepted);
            heartbeats.ports.nodes.set_rejection(node, None);
            heartbeats.accept(info).await;
            Ok(reply(ACCEPTED))
        }
        Err(InvalidHeartbeat { verdict, why }) => {
            count(&heartbeats.ports, verdict);
            heartbeats.reject(node, &why).await;
            if verdict == Verdict::Name {
                heartbeats.ports.metrics.media.strangers.with_label_values(&["name"]).inc();
                return Err(ApiError::NodeUnknown);
            }
            Err(ApiError::HeartbeatRefused { why })
        }
    }
}
