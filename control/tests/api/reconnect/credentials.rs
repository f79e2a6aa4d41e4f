//! Active, standby and returning encoders after every change to their credential.

use super::{Scene, new_session};
use control::store::pg::tokens;
use proto::{
    SessionId,
    internal::{Credential, StandbyAnswer},
};
use serde_json::{Value, json};

#[derive(Debug, Clone, Copy)]
enum Change {
    KeyInOverlap,
    KeyExpired,
    KeyRotated,
    KeyRevoked,
    KeyExpiredThenRotated,
    KeyExpiredThenRevoked,
    TokenExpired,
    TokenRevoked,
    TokenExpiredThenRevoked,
    MadePrivate,
    OwnerDisabled,
}

/// Whether the active encoder stays on air, and whether the credential can still go on air: from standby, or by connecting again.
const EXPECTED: [(Change, bool, bool); 11] = [
    (Change::KeyInOverlap, true, true),
    (Change::KeyExpired, true, false),
    (Change::KeyRotated, false, false),
    (Change::KeyRevoked, false, false),
    (Change::KeyExpiredThenRotated, false, false),
    (Change::KeyExpiredThenRevoked, false, false),
    (Change::TokenExpired, true, false),
    (Change::TokenRevoked, false, false),
    (Change::TokenExpiredThenRevoked, false, false),
    (Change::MadePrivate, true, true),
    (Change::OwnerDisabled, false, false),
];

impl Scene {
    /// Moves to a new stream, with the kind of credential that the change affects.
    async fn prepare(&mut self, change: Change) {
        self.made = self.control().stream(&self.owner, "public").await;
        self.stream = self.made.stream.id.clone();
        self.key = crate::edge::key_of(&self.made);
        if matches!(change, Change::TokenExpired | Change::TokenRevoked | Change::TokenExpiredThenRevoked) {
            let body = json!({ "action": "publish" });
            let issued = self.control().post(&self.path("/tokens"), Some(&self.owner), body).await.is(201).body;
            self.key = Credential::Token { jti: serde_json::from_value(issued["id"].clone()).unwrap() };
        }
    }

    async fn apply(&self, change: Change) {
        let control = self.control();
        let owner = Some(&self.owner);
        let database = &self.test.database;
        let rotate = async |seconds: u32| {
            control.post(&self.path(":rotate-key"), owner, json!({ "overlap_seconds": seconds })).await.is(200);
        };
        if matches!(change, Change::KeyExpired | Change::KeyExpiredThenRotated | Change::KeyExpiredThenRevoked) {
            rotate(60).await;
            database.run("UPDATE stream_keys SET expires_at = now() WHERE expires_at > now()").await;
        }
        if matches!(change, Change::TokenExpired | Change::TokenExpiredThenRevoked) {
            database.run("UPDATE tokens SET expires_at = now()").await;
        }
        match change {
            Change::KeyExpired | Change::TokenExpired => {}
            Change::KeyInOverlap => rotate(60).await,
            Change::KeyRotated | Change::KeyExpiredThenRotated => rotate(0).await,
            Change::KeyRevoked | Change::KeyExpiredThenRevoked => {
                let keys = self.show("/keys").await;
                let is_used = |key: &&Value| key["in_use"] == true;
                let key = keys["items"].as_array().unwrap().iter().find(is_used).expect("the key in use is listed");
                control.delete(&self.path(&format!("/keys/{}", key["id"].as_str().unwrap())), owner).await.is(204);
            }
            Change::TokenRevoked | Change::TokenExpiredThenRevoked => {
                control.delete(&self.path(&format!("/tokens/{}", self.key.token().unwrap())), owner).await.is(204);
            }
            Change::MadePrivate => {
                control.patch(&self.path(""), owner, json!({ "visibility": "private" })).await.is(200);
            }
            Change::OwnerDisabled => {
                let root = control.admin("root").await;
                let user = format!("/v1/users/{}", self.owner.token.user.id);
                control.patch(&user, Some(&root), json!({ "disabled": true })).await.is(200);
            }
        }
    }

    async fn renew(&self, standby: SessionId) -> StandbyAnswer {
        self.standby_with(standby, json!({ "state": "ready" })).await
    }

    /// What an edge learns when the encoder connects again.
    async fn may_return(&self) -> bool {
        let pg = &self.control().parts.ports.pg;
        let is_valid = match &self.key {
            Credential::StreamKey { hash } => control::store::pg::stream_keys::find(pg, hash).await.unwrap().is_some(),
            other @ (Credential::Token { .. } | Credential::Open) => {
                tokens::holder(pg, &self.stream, other.token().unwrap()).await.unwrap().is_some()
            }
        };
        is_valid && self.reserve_with(new_session(), json!({ "takeover": true })).await.status == 200
    }
}

#[actix_web::test]
async fn every_encoder_follows_every_change_of_its_credential() {
    let mut scene = Scene::start("public").await;
    let mut wrong = Vec::new();
    for (index, (change, stays, is_valid)) in EXPECTED.into_iter().enumerate() {
        scene.prepare(change).await;
        let active = scene.live(&format!("c{index}")).await.session;
        let standby = new_session();
        assert_eq!(scene.standby_with(standby, json!({})).await, StandbyAnswer::Wait);
        assert_eq!(scene.renew(standby).await, StandbyAnswer::Wait);
        scene.apply(change).await;
        let rows = async |table: &str| {
            scene.test.database.count(&format!("{table} AND stream_id = '{}'", scene.stream)).await == 1
        };
        let on_air = rows("claims WHERE state = 'live'").await;
        scene.silence(active, Some(1_000)).await;
        let takes_over = matches!(scene.renew(standby).await, StandbyAnswer::TakeOver { .. });
        let actual = [on_air, takes_over, rows("standbys WHERE true").await, scene.may_return().await];
        if actual != [stays, is_valid, is_valid, is_valid] {
            wrong.push((change, actual));
        }
    }
    assert!(wrong.is_empty(), "[on air, takes over, has its lease, may return]: {wrong:?}");
    scene.stop().await;
}
