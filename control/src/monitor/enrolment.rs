//! Enrolment of media nodes. A change is stored in PostgreSQL with its audit entry, then loaded here and announced to other control-apis.

use crate::{
    config::Config,
    error::ApiError,
    ports::Ports,
    store::pg::{
        StoreResult,
        audit::{self, Actor},
        nodes as store,
    },
};
use cluster::{
    claims::{Claims, ports::ClaimStore as _, records::Which},
    nodes::enrolment::{Enrolment, NODES_MAX, SECRET_LEN, SECRET_OVERLAP, hooks_base, overlap, srs_conf},
};
use kit::kv::Cmd;
use proto::{
    NodeId,
    api::{EnrolNode, RotateNodeSecret, RotatedNodeSecret, UpdateNode},
    keys,
    secret::sha256_hex,
    session::EndReason,
};
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::{Value, json};
use std::sync::Arc;

/// The nodes in `NODES_BOOTSTRAP`, which apply until PostgreSQL has been read.
pub fn bootstrap(config: &Config) -> Vec<Enrolment> {
    let now = crate::clock::now();
    let enrolment = |(id, secret): (&NodeId, &SecretString)| Enrolment::bare(id.clone(), secret.expose_secret(), now);
    config.nodes.iter().map(enrolment).collect()
}

#[derive(Debug)]
pub struct Enrolments {
    pub(crate) ports: Ports,
    pub(crate) claims: Arc<Claims<Ports>>,
    pub(crate) config: Arc<Config>,
    /// Where nodes send their hooks unless they are enrolled with another address.
    pub(crate) url: String,
}

impl Enrolments {
    /// Loads the enrolments, first enrolling `NODES_BOOTSTRAP` if this process has not yet done so. On failure, the previous enrolments
    /// stay in effect.
    pub async fn load(&self) -> StoreResult<()> {
        let mut bootstrapped = self.ports.nodes.reading().await;
        if !*bootstrapped {
            if self.enrol_bootstrap().await? {
                self.notify_peers().await;
            }
            *bootstrapped = true;
        }
        self.ports.nodes.enrol(store::all(&self.ports.pg).await?);
        Ok(())
    }

    /// Enrols missing nodes and updates changed secrets, leaving other columns as they are. Returns whether anything changed.
    async fn enrol_bootstrap(&self) -> StoreResult<bool> {
        let mut changed = false;
        if self.config.nodes.is_empty() {
            return Ok(changed);
        }
        let transaction = self.ports.pg.begin().await?;
        for (id, secret) in &self.config.nodes {
            let hash = sha256_hex(secret.expose_secret().as_bytes());
            let action = match store::bootstrap(&transaction, id, &hash, SECRET_OVERLAP).await? {
                None => continue,
                Some(true) => "node.enrol",
                Some(false) => "node.rotate_secret",
            };
            audit::log(&transaction, None, action, ("node", id), json!({ "by": "NODES_BOOTSTRAP" })).await?;
            changed = true;
        }
        transaction.commit().await?;
        Ok(changed)
    }

    /// Notifies the other control-apis of a change. One that misses this reloads within 5 s.
    pub async fn notify_peers(&self) {
        self.ports.cache.write("enrolments", vec![Cmd::on("PUBLISH", keys::ENROLMENTS).arg("")]).await;
    }

    /// Reloads the enrolments, and notifies the other control-apis.
    pub(crate) async fn changed(&self) -> Result<(), ApiError> {
        self.load().await?;
        self.notify_peers().await;
        Ok(())
    }

    /// Enrols a node. Returns its secret and the lines for its `srs.conf`.
    pub async fn create(&self, asked: &EnrolNode, by: &Actor) -> Result<(String, String), ApiError> {
        let base = hooks_base(asked.hooks_to.as_deref(), &self.url)?;
        let secret = kit::random::letters(SECRET_LEN);
        let node = Enrolment::asked(asked, &secret, crate::clock::now())?;
        let transaction = self.ports.pg.begin().await?;
        if store::count(&transaction).await? >= NODES_MAX {
            return Err(ApiError::TooManyNodes { limit: NODES_MAX });
        }
        if !store::insert(&transaction, &node).await? {
            return Err(ApiError::NodeExists);
        }
        audit::commit(transaction, by, "node.enrol", ("node", &node.id), described(&node)).await?;
        self.changed().await?;
        let conf = srs_conf(&node.id, &secret, &base);
        Ok((secret, conf))
    }

    pub async fn update(&self, id: &NodeId, asked: &UpdateNode, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.ports.pg.begin().await?;
        let was = store::lock(&transaction, id).await?.ok_or(ApiError::NodeNotFound)?;
        let node = was.changed(asked)?;
        store::update(&transaction, &node).await?;
        audit::commit(transaction, by, "node.update", ("node", id), described(&node)).await?;
        self.changed().await
    }

    pub async fn rotate(
        &self,
        id: &NodeId,
        asked: &RotateNodeSecret,
        by: &Actor,
    ) -> Result<RotatedNodeSecret, ApiError> {
        let overlap = overlap(asked.overlap_seconds)?;
        let base = hooks_base(asked.hooks_to.as_deref(), &self.url)?;
        let secret = kit::random::letters(SECRET_LEN);
        let transaction = self.ports.pg.begin().await?;
        let until = store::rotate(&transaction, id, &sha256_hex(secret.as_bytes()), overlap).await?;
        let previous_valid_until = until.ok_or(ApiError::NodeNotFound)?;
        let detail = json!({ "overlap_seconds": overlap.whole_seconds() });
        audit::commit(transaction, by, "node.rotate_secret", ("node", id), detail).await?;
        self.changed().await?;
        Ok(RotatedNodeSecret { srs_conf: srs_conf(id, &secret, &base), secret, previous_valid_until })
    }

    /// Removes a node. Fails if it has streams or sessions, unless `force` ends them.
    pub async fn delete(&self, id: &NodeId, force: bool, by: &Actor) -> Result<(), ApiError> {
        self.ports.nodes.enrolment(id).ok_or(ApiError::NodeNotFound)?;
        let streams = self.ports.pg.live(Some(id)).await?.len();
        let sessions = self.ports.sessions.on_node(id);
        if !force && (streams > 0 || sessions > 0) {
            return Err(ApiError::NodeBusy { streams, sessions });
        }
        let transaction = self.ports.pg.begin().await?;
        if !store::delete(&transaction, id).await? {
            return Err(ApiError::NodeNotFound);
        }
        let detail = json!({ "force": force, "streams": streams, "sessions": sessions });
        audit::commit(transaction, by, "node.remove", ("node", id), detail).await?;
        self.changed().await?;
        self.claims.end_all(Which::Node(id, None), EndReason::NodeLost).await?;
        self.ports.sessions.close_node(id, None);
        let forget = vec![Cmd::on("HDEL", keys::NODES).arg(id.as_str()), Cmd::hdel(keys::NODE_REJECTIONS, id.as_str())];
        self.ports.cache.write("node", forget).await;
        Ok(())
    }
}

fn described(node: &Enrolment) -> Value {
    json!({ "at": node.at, "public": node.public, "weight": node.weight, "zone": node.zone, "region": node.region, "limits": node.limits })
}
