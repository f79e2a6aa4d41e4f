//! Backup encoders.

use super::{Scene, merged, new_session, other_credential, until};
use proto::{
    SessionId,
    internal::{
        Credential,
        StandbyAnswer::{self, End, TakeOver, Wait},
    },
    secret::sha256_hex,
};
use serde_json::{Value, json};

impl Scene {
    pub(super) async fn standby_with(&self, session: SessionId, fields: Value) -> StandbyAnswer {
        let request = json!({ "stream": self.stream, "session": session, "edge": self.edge.id(), "protocol": "rtmp",
            "credential": self.key, "client": "198.51.100.5", "backup": true, "state": "connecting", "twin": false });
        self.edge
            .post(self.control(), "/internal/v1/publishers:standby", &merged(request, &fields))
            .await
            .is(200)
            .read()
    }

    async fn standby(&self, session: SessionId, state: &str) -> StandbyAnswer {
        self.standby_with(session, json!({ "state": state })).await
    }

    async fn ready_standby(&self, backup: bool) -> SessionId {
        let session = new_session();
        for state in ["connecting", "ready"] {
            assert_eq!(self.standby_with(session, json!({ "state": state, "backup": backup })).await, Wait);
        }
        session
    }
}

#[actix_web::test]
async fn the_backup_takes_over_and_hands_back_within_one_broadcast() {
    let scene = Scene::start("public").await;
    let primary = scene.live("c1").await.session;
    let backup = scene.ready_standby(true).await;
    let health = scene.show("/health").await;
    assert_eq!(
        [&health["active_encoder"], &health["standby"]["encoder"], &health["standby"]["state"]],
        ["primary", "backup", "ready"]
    );

    scene.silence(primary, Some(1_000)).await;
    assert_eq!(scene.standby(backup, "silent").await, Wait);
    assert_eq!(scene.standby(backup, "ready").await, TakeOver { replaces: Some(primary) });
    scene.live_with("c2", backup, json!({ "backup": true, "replaces": primary })).await;
    assert_eq!(scene.standby(backup, "ready").await, Wait, "a late request must not end the new publisher");
    let health = scene.show("/health").await;
    assert_eq!((&health["active_encoder"], health.get("standby")), (&json!("backup"), None));

    let returned = scene.ready_standby(false).await;
    assert_eq!(scene.show("/health").await["standby"]["encoder"], "primary");
    scene.ending(backup, "client_left").await.is(204);
    scene.unpublish("c2").await;
    assert_eq!(scene.standby(returned, "ready").await, TakeOver { replaces: None });
    scene.live_with("c3", returned, json!({})).await;
    let expected = ["live", "encoder_changed backup connection_lost", "encoder_changed primary client_left"];
    assert_eq!(scene.webhook_events().await, expected);
    scene.stop().await;
}

#[actix_web::test]
async fn a_standby_with_its_lease_replaces_only_the_publisher_that_it_has_seen_stall() {
    let scene = Scene::start("public").await;
    let primary = scene.live("c1").await.session;
    let twin = scene.ready_standby(true).await;
    assert_eq!(scene.show("/health").await["standby"].get("twin"), None);
    let report = |stalled| json!({ "state": "ready", "twin": true, "stalled": stalled });
    assert_eq!(scene.standby_with(twin, report(new_session())).await, Wait);
    assert_eq!(scene.show("/health").await["standby"]["twin"], true);
    assert_eq!(scene.standby_with(new_session(), report(primary)).await, End);
    assert_eq!(scene.standby_with(twin, report(primary)).await, TakeOver { replaces: Some(primary) });
    scene.stop().await;
}

#[actix_web::test]
async fn a_stream_has_one_standby() {
    let scene = Scene::start("public").await;
    let database = &scene.test.database;
    scene.live("c1").await;
    assert_eq!(scene.standby_with(new_session(), json!({ "backup": false })).await, End, "a second primary");
    let first = scene.ready_standby(true).await;
    let second = new_session();
    assert_eq!(scene.standby(second, "connecting").await, End);

    database.run("UPDATE standbys SET lease_until = now()").await;
    assert_eq!(scene.show("/health").await.get("standby"), None);
    assert_eq!(scene.standby(first, "ready").await, Wait, "an expired lease can be renewed");

    database.run("UPDATE standbys SET silent_since = now() - interval '2 s'").await;
    let stranger = json!({ "credential": other_credential() });
    assert_eq!(scene.standby_with(new_session(), stranger.clone()).await, End);
    assert_eq!(scene.standby(second, "connecting").await, Wait, "the same credential replaces a silent standby");
    assert_eq!(scene.standby(first, "ready").await, End);

    database.run("UPDATE standbys SET lease_until = now()").await;
    assert_eq!(scene.standby_with(new_session(), stranger).await, Wait);
    scene.stop().await;
}

#[actix_web::test]
async fn a_primary_stands_by_while_the_backup_holds_the_reservation() {
    let scene = Scene::start("public").await;
    scene.reserve_with(new_session(), json!({ "backup": true })).await.is(200);
    let primary = scene.ready_standby(false).await;
    assert_eq!(scene.show("/health").await["standby"]["session"], json!(primary));
    scene.stop().await;
}

#[actix_web::test]
async fn an_ended_standby_does_not_take_over() {
    let mut scene = Scene::start("public").await;
    let stranger = scene.control().user("stranger").await;
    scene.live_with("c1", new_session(), json!({ "credential": other_credential() })).await;
    for action in ["close", "delete", "kick", "revoke", "end"] {
        let control = scene.control();
        let owner = Some(&scene.owner);
        let backup = scene.ready_standby(true).await;
        let path = format!("/v1/sessions/{backup}");
        control.delete(&path, Some(&stranger)).await.is_problem(404, "session-not-found");
        match action {
            "close" => assert_eq!(scene.standby(backup, "closed").await, End),
            "delete" => drop(scene.ending(backup, "client_left").await.is(409)),
            "kick" => drop(control.delete(&path, owner).await.is(204)),
            "revoke" => {
                let rotated = control.post(&scene.path(":rotate-key"), owner, json!({})).await.is(200).body;
                scene.key =
                    Credential::StreamKey { hash: sha256_hex(rotated["stream_key"].as_str().unwrap().as_bytes()) };
            }
            _ => scene.end_broadcast().await,
        }
        assert_eq!(scene.standby(backup, "ready").await, End, "{action}");
        assert_eq!(scene.route().await.is_null(), action == "end", "{action}");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn stopping_both_encoders_ends_the_broadcast_without_a_wait() {
    let scene = Scene::start("public").await;
    let primary = scene.live("c1").await.session;
    let backup = scene.ready_standby(true).await;
    scene.ending(primary, "client_left").await.is(204);
    scene.unpublish("c1").await;
    assert_eq!(scene.webhook_events().await, ["live"]);
    scene.standby(backup, "closed").await;
    until("the broadcast ends", async || (scene.webhook_events().await == ["live", "ended client_left"]).then_some(()))
        .await;
    scene.stop().await;
}

#[actix_web::test]
async fn the_nodes_byte_count_reveals_silence_that_no_edge_reports() {
    let scene = Scene::start("public").await;
    let primary = scene.live("c1").await.session;
    let backup = scene.ready_standby(true).await;
    let unchanged = format!("1 {}", kit::clock::unix_ms() - 7_000);
    let watch = kit::kv::Cmd::hset(&proto::keys::node_watch(&scene.node.id()), "run1/c1", unchanged);
    scene.control().parts.ports.kv.one(watch).await.unwrap();
    let expected = TakeOver { replaces: Some(primary) };
    until("the backup takes over", async || (scene.standby(backup, "ready").await == expected).then_some(())).await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_stalled_byte_count_replaces_no_publisher_whose_edge_is_running() {
    let scene = Scene::start("public").await;
    scene.live_with("c1", new_session(), json!({ "protocol": "rtmp" })).await;
    let backup = scene.ready_standby(true).await;
    for (edge_age_ms, status) in [(0, 409), (7_000, 200)] {
        let id = scene.edge.id();
        let now_ms = kit::clock::unix_ms();
        let edge = json!({ "id": id, "listen": "", "version": "1", "sessions": 1, "seen_at_ms": now_ms - edge_age_ms });
        let writes = vec![
            kit::kv::Cmd::hset(proto::keys::EDGES, id.as_str(), edge.to_string()),
            kit::kv::Cmd::hset(&proto::keys::node_watch(&scene.node.id()), "run1/c1", format!("1 {}", now_ms - 7_000)),
        ];
        scene.control().parts.ports.kv.run(writes).await.unwrap();
        scene.reserve_with(new_session(), json!({})).await.is(status);
        assert_eq!(scene.standby(backup, "ready").await, Wait);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_lost_standby_is_a_problem_until_one_returns() {
    let scene = Scene::start("public").await;
    let root = scene.control().admin("root").await;
    let is_listed = async || {
        scene.control().parts.jobs.report_problems().await.unwrap();
        scene.control().get("/v1/problems", Some(&root)).await.is(200).body.to_string().contains("standby_lost")
    };
    scene.live("c1").await;
    assert!(!is_listed().await, "most broadcasts never have one");
    scene.ready_standby(true).await;
    assert!(!is_listed().await);
    scene.test.database.run("DELETE FROM standbys").await;
    assert!(is_listed().await);
    scene.ready_standby(true).await;
    assert!(!is_listed().await);
    scene.stop().await;
}
