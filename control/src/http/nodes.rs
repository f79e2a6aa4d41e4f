//! `/v1/nodes` and `/v1/controls`, for admins.

use super::{
    body::{Json, MaybeJson},
    caller::Admin,
    once::{Idempotency, StoredResponse},
};
use crate::{config::Config, error::ApiError, monitor::drain::Drains, ports::Ports, store::cache::entries};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use cluster::{
    claims::ports::ClaimStore as _,
    nodes::{
        drain as rules,
        heartbeat::{VersionSupport, VersionVerdict, version},
    },
};
use kit::{
    clock,
    kv::{Cmd, Kv},
};
use proto::{
    NodeId,
    api::{DrainNode, EnrolNode, NewNode, Node, NodeCheck, Page, RotateNodeSecret, RotatedNodeSecret, UpdateNode},
    fleet::{ControlInfo, FLEET_ALIVE_MS, NodeInfo},
    keys,
};
use serde::{Deserialize, de::DeserializeOwned};
use std::sync::Arc;

pub fn node_in_path(path: &str) -> Result<NodeId, ApiError> {
    NodeId::parse(path).map_err(|_| ApiError::NodeNotFound)
}

/// List media nodes
#[utoipa::path(get, path = "/v1/nodes", tag = "cluster", security(("bearer" = [])), responses((status = 200, body = Page<Node>)))]
pub async fn list(_: Admin, nodes: Data<NodeList>) -> Result<web::Json<Page<Node>>, ApiError> {
    Ok(web::Json(Page { items: nodes.shown(nodes.ports.nodes.all()).await?, next_cursor: None }))
}

/// Get a node
#[utoipa::path(get, path = "/v1/nodes/{node}", tag = "cluster", security(("bearer" = [])), params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = Node), (status = 404, description = "node-not-found")))]
pub async fn get(_: Admin, path: web::Path<String>, nodes: Data<NodeList>) -> Result<web::Json<Node>, ApiError> {
    nodes.show(&node_in_path(&path)?).await.map(web::Json)
}

#[derive(Debug)]
pub struct NodeList {
    pub(crate) ports: Ports,
    pub(crate) drains: Arc<Drains>,
    pub(crate) allow_unknown_srs: bool,
}

impl NodeList {
    pub async fn show(&self, id: &NodeId) -> Result<Node, ApiError> {
        let shown = self.shown(vec![(id.clone(), self.ports.nodes.info(id))]).await?;
        let mut node = shown.into_iter().next().ok_or(ApiError::NodeNotFound)?;
        node.drain = self.drains.shown(id);
        Ok(node)
    }

    async fn shown(&self, nodes: Vec<(NodeId, Option<NodeInfo>)>) -> Result<Vec<Node>, ApiError> {
        let live = self.ports.pg.live(None).await?;
        let enrolled = self.ports.nodes.enrolments();
        let probers = &self.ports.health.controls;
        let rejections = self.ports.kv.one(Cmd::hgetall(keys::NODE_REJECTIONS)).await.and_then(|reply| reply.map());
        let show = |(id, info): (NodeId, Option<NodeInfo>)| {
            let enrolment = enrolled.get(&id)?;
            let until = enrolment.secrets.previous.as_ref().map(|(_, until)| *until);
            let rejection = match &rejections {
                Ok(shared) => shared.get(id.as_str()).and_then(|entry| recent_rejection(entry, clock::unix_ms())),
                // Without Redis, only this process's own rejections are known.
                Err(_) => self.ports.nodes.rejection_reason(&id),
            };
            let streams: Vec<_> = live.iter().filter(|held| held.from.node == id).map(|held| &held.stream).collect();
            Some(Node {
                state: self.ports.health.state(&id).map_or("joining", |s| s.as_str()).to_owned(),
                streams: streams.len() as u64,
                viewers: self.ports.sessions.viewers(&streams).into_iter().sum(),
                sessions: self.ports.sessions.on_node(&id),
                warnings: info.as_ref().map(|info| self.warnings(info)).unwrap_or_default(),
                at: enrolment.at.clone(),
                public: enrolment.public.clone(),
                weight: enrolment.weight,
                zone: enrolment.zone.clone(),
                region: enrolment.region.clone(),
                limits: enrolment.limits,
                cordoned: enrolment.cordoned_at.is_some(),
                draining: enrolment.drain_deadline.is_some(),
                drain: None,
                checks: self.checks(&id, rejection),
                enrolled_at: Some(enrolment.created_at),
                previous_secret_valid_until: until.filter(|until| *until > crate::clock::now()),
                prober: probers.order(&id, clock::unix_ms()).first().map(|(control, _)| control.to_string()),
                id: id.to_string(),
                info,
            })
        };
        // Skips a node that has just been removed.
        Ok(nodes.into_iter().filter_map(show).collect())
    }

    /// The dial-back results, and the reason if its heartbeats are rejected.
    fn checks(&self, id: &NodeId, rejection: Option<String>) -> Vec<NodeCheck> {
        let mut checks = self.ports.nodes.checks(id).map(|checked| checked.checks).unwrap_or_default();
        let refused = |why| NodeCheck { check: "heartbeat".to_owned(), ok: false, why };
        checks.extend(rejection.map(refused));
        checks
    }

    fn warnings(&self, info: &NodeInfo) -> Vec<String> {
        let VersionSupport { verdict, lines } = version(&info.version, self.allow_unknown_srs);
        match verdict {
            VersionVerdict::Fine | VersionVerdict::Warn => lines,
            VersionVerdict::Refuse => lines.into_iter().map(|line| format!("not supported: {line}")).collect(),
        }
    }
}

/// The reason in an entry of [`keys::NODE_REJECTIONS`], unless the node has stopped sending heartbeats since.
fn recent_rejection(entry: &[u8], now_ms: u64) -> Option<String> {
    const REJECTION_TTL_MS: u64 = 60_000;
    let (at_ms, why) = std::str::from_utf8(entry).ok()?.split_once(' ')?;
    (now_ms.saturating_sub(at_ms.parse().ok()?) < REJECTION_TTL_MS).then(|| why.to_owned())
}

/// The recently active processes in a Redis hash, ordered by id.
pub(super) async fn alive<T: DeserializeOwned>(
    kv: &Kv,
    hash: &str,
    seen_at_ms: impl Fn(&T) -> u64,
) -> Result<Vec<T>, ApiError> {
    let mut all = entries(kv, hash).await?;
    let now_ms = clock::unix_ms();
    all.retain(|entry| now_ms.saturating_sub(seen_at_ms(entry)) < FLEET_ALIVE_MS);
    Ok(all)
}

/// List running control-apis
#[utoipa::path(get, path = "/v1/controls", tag = "cluster", security(("bearer" = [])), responses((status = 200, body = Page<ControlInfo>)))]
pub async fn controls(_: Admin, kv: Data<Kv>) -> Result<web::Json<Page<ControlInfo>>, ApiError> {
    let items = alive(&kv, keys::CONTROLS, |control: &ControlInfo| control.seen_at_ms).await?;
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// Add a media node
///
/// Its secret is returned only once.
#[utoipa::path(post, path = "/v1/nodes", tag = "cluster", request_body = EnrolNode, security(("bearer" = [])),
    params(("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 201, body = NewNode), (status = 409, description = "node-exists, too-many-nodes"), (status = 422, description = "invalid-value")))]
pub async fn create(
    admin: Admin,
    req: HttpRequest,
    body: Json<EnrolNode>,
    config: Data<Config>,
    idempotency: Data<Idempotency>,
    nodes: Data<NodeList>,
) -> Result<HttpResponse, ApiError> {
    let work = async {
        let (secret, srs_conf) = nodes.drains.enrolments.create(&body.value, &admin.by).await?;
        let node = nodes.show(&body.value.id).await?;
        let location = format!("{}/v1/nodes/{}", config.public_path, node.id);
        StoredResponse::created(&NewNode { node, secret, srs_conf }, Some(location))
    };
    idempotency.once(&req, admin.by.user, &body.hash, work).await
}

/// Update a node
///
/// Changes its addresses, weight, zone, region or limits. Omitted fields are unchanged.
#[utoipa::path(patch, path = "/v1/nodes/{node}", tag = "cluster", request_body = UpdateNode, security(("bearer" = [])),
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = Node), (status = 404, description = "node-not-found"), (status = 422, description = "invalid-value")))]
pub async fn update(
    admin: Admin,
    path: web::Path<String>,
    body: Json<UpdateNode>,
    nodes: Data<NodeList>,
) -> Result<web::Json<Node>, ApiError> {
    let id = node_in_path(&path)?;
    nodes.drains.enrolments.update(&id, &body.value, &admin.by).await?;
    nodes.show(&id).await.map(web::Json)
}

/// Rotate a node's secret
///
/// The old secret stays valid for the overlap, a day by default.
#[utoipa::path(post, path = "/v1/nodes/{node}:rotate-secret", tag = "cluster", request_body = Option<RotateNodeSecret>, security(("bearer" = [])),
    params(("node" = String, Path, description = "Node id"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 200, body = RotatedNodeSecret), (status = 404, description = "node-not-found"), (status = 422, description = "invalid-value")))]
pub async fn rotate_secret(
    admin: Admin,
    req: HttpRequest,
    path: web::Path<String>,
    body: MaybeJson<RotateNodeSecret>,
    nodes: Data<NodeList>,
    idempotency: Data<Idempotency>,
) -> Result<HttpResponse, ApiError> {
    let id = node_in_path(&path)?;
    let asked = body.value.unwrap_or_default();
    let work = async { StoredResponse::ok(&nodes.drains.enrolments.rotate(&id, &asked, &admin.by).await?) };
    idempotency.once(&req, admin.by.user, &body.hash, work).await
}

/// `?force=1`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Force {
    /// `1` skips the safety check. Removing a node then ends its sessions. Default: 0.
    #[serde(default)]
    #[param(maximum = 1)]
    force: u8,
}

/// Remove a node
///
/// Its secret becomes invalid at once.
#[utoipa::path(delete, path = "/v1/nodes/{node}", tag = "cluster", security(("bearer" = [])),
    params(Force, ("node" = String, Path, description = "Node id")),
    responses((status = 204), (status = 404, description = "node-not-found"), (status = 409, description = "node-busy")))]
pub async fn delete(
    admin: Admin,
    path: web::Path<String>,
    query: web::Query<Force>,
    nodes: Data<NodeList>,
) -> Result<HttpResponse, ApiError> {
    let id = node_in_path(&path)?;
    nodes.drains.enrolments.delete(&id, query.force == 1, &admin.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Cordon a node
///
/// It gets no new streams. Its current streams stay.
#[utoipa::path(post, path = "/v1/nodes/{node}:cordon", tag = "cluster", operation_id = "cordon_node", security(("bearer" = [])),
    params(Force, ("node" = String, Path, description = "Node id")),
    responses((status = 200, body = Node), (status = 404, description = "node-not-found"), (status = 409, description = "last-node")))]
pub async fn cordon(
    admin: Admin,
    path: web::Path<String>,
    query: web::Query<Force>,
    nodes: Data<NodeList>,
) -> Result<web::Json<Node>, ApiError> {
    let id = node_in_path(&path)?;
    nodes.drains.cordon(&id, None, query.force == 1, &admin.by).await?;
    nodes.show(&id).await.map(web::Json)
}

/// Drain a node
///
/// It gets no new streams. At the deadline, at most 7 days away, its remaining streams are ended, newest first. Repeat the request to change
/// the deadline.
#[utoipa::path(post, path = "/v1/nodes/{node}:drain", tag = "cluster", operation_id = "drain_node", request_body = Option<DrainNode>, security(("bearer" = [])),
    params(Force, ("node" = String, Path, description = "Node id")),
    responses((status = 200, body = Node), (status = 404, description = "node-not-found"), (status = 409, description = "last-node"), (status = 422, description = "invalid-value")))]
pub async fn drain(
    admin: Admin,
    path: web::Path<String>,
    query: web::Query<Force>,
    body: MaybeJson<DrainNode>,
    nodes: Data<NodeList>,
) -> Result<web::Json<Node>, ApiError> {
    let id = node_in_path(&path)?;
    let asked = body.value.unwrap_or_default();
    let deadline = rules::deadline(asked.deadline_seconds, crate::clock::now())?;
    nodes.drains.cordon(&id, Some(deadline), query.force == 1, &admin.by).await?;
    nodes.show(&id).await.map(web::Json)
}

/// Undrain a node
///
/// Cancels a cordon or drain at once. Ended sessions are not restored.
#[utoipa::path(post, path = "/v1/nodes/{node}:undrain", tag = "cluster", operation_id = "undrain_node", security(("bearer" = [])),
    params(("node" = String, Path, description = "Node id")),
    responses((status = 200, body = Node), (status = 404, description = "node-not-found")))]
pub async fn undrain(
    admin: Admin,
    path: web::Path<String>,
    nodes: Data<NodeList>,
) -> Result<web::Json<Node>, ApiError> {
    let id = node_in_path(&path)?;
    nodes.drains.undrain(&id, &admin.by).await?;
    nodes.show(&id).await.map(web::Json)
}
