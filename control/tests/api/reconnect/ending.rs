//! SRS crashes when two parties end one WebRTC session at once, so exactly one may.

use super::{Scene, new_session, other_credential, until};
use futures_util::{future::join_all, join};
use serde_json::json;

impl Scene {
    /// Grants an edge its DELETE, with a timeout that cannot expire during the test.
    async fn begin_delete(&self, session: proto::SessionId) {
        self.ending(session, "client_left").await.is(204);
        self.test.database.run("UPDATE owed_kicks SET next_at = now() + interval '1 hour' WHERE next_at > now()").await;
    }
}

#[actix_web::test]
async fn one_of_many_deletes_is_granted_and_a_failed_one_is_retried() {
    let scene = Scene::start("public").await;
    let other = scene.test.another(&[]).await;
    let body = json!({ "id": scene.live("c1").await.session, "reason": "client_left" });
    let controls = [scene.control(), &other];
    let answers =
        join_all((0..6).map(|n| scene.edge.post(controls[n % 2], "/internal/v1/sessions:ending", &body))).await;
    let refused = answers.iter().filter(|answer| answer.body["code"] == "session-ending").count();
    assert_eq!((answers.iter().filter(|answer| answer.status == 204).count(), refused), (1, 5));
    scene.test.database.run("UPDATE owed_kicks SET next_at = now()").await;
    scene.node.has_kicked("c1").await;
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn nothing_kicks_a_session_that_an_edge_is_deleting() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let node = &scene.node;
    for rival in ["closed", "kick", "end", "revoke", "node"] {
        let session = scene.live(rival).await.session;
        scene.begin_delete(session).await;
        let closed = json!({ "edge": scene.edge.id(), "closed": [{ "id": session, "reason": "client_left" }] });
        match rival {
            "closed" => drop(scene.edge.post(control, "/internal/v1/sessions", &closed).await.is(200)),
            "kick" => drop(control.delete(&format!("/v1/sessions/{session}"), owner).await.is(204)),
            "end" => scene.end_broadcast().await,
            "revoke" => drop(control.post(&scene.path(":rotate-key"), owner, json!({})).await.is(200)),
            _ => control.parts.jobs.claims.end_instance(&node.id(), &node.service()).await.unwrap(),
        }
        assert!(scene.route().await.is_null(), "{rival}");
        control.parts.jobs.claims.kicks.run_once(true).await.1.unwrap();
        node.disconnect(rival);
    }
    assert_eq!(scene.test.database.count("owed_kicks WHERE tries = 0").await, 5);
    assert_eq!(node.kicked(), [""; 0]);
    scene.stop().await;
}

#[actix_web::test]
async fn a_publisher_that_follows_a_delete_is_admitted_without_a_kick() {
    let scene = Scene::start("public").await;
    let mut session = scene.live("c0").await.session;
    for n in 0..3 {
        scene.begin_delete(session).await;
        let fields =
            [json!({ "credential": other_credential() }), json!({ "takeover": true }), json!({ "replaces": session })];
        let delete = async {
            let reserved =
                async || (scene.test.database.count(&format!("claims WHERE epoch = {n} + 2")).await == 1).then_some(());
            until("the next publisher has the claim", reserved).await;
            scene.unpublish(&format!("c{n}")).await;
        };
        let client = format!("c{}", n + 1);
        session = join!(scene.live_with(&client, new_session(), fields[n].clone()), delete).0.session;
    }
    assert_eq!(scene.node.kicked(), [""; 0]);
    assert_eq!(scene.webhook_events().await[1..], ["ended client_left", "live"].repeat(3));
    scene.stop().await;
}

#[actix_web::test]
async fn a_delete_is_refused_after_a_kick_or_takeover() {
    let scene = Scene::start("public").await;
    let first = scene.live("c1").await.session;
    let second = scene.live_with("c2", new_session(), json!({ "takeover": true })).await.session;
    scene.ending(first, "client_left").await.is_problem(409, "session-ending");
    scene.end_broadcast().await;
    scene.ending(second, "client_left").await.is_problem(409, "session-ending");
    // A control-api whose session table lags must refuse too.
    scene.ending(new_session(), "client_left").await.is_problem(409, "session-ending");
    scene.node.has_kicked("c2").await;
    assert_eq!(scene.node.kicked(), ["c1", "c2"]);
    assert_eq!(scene.webhook_events().await, ["live", "ended taken_over", "live", "ended kicked"]);
    scene.stop().await;
}

#[actix_web::test]
async fn a_delete_that_races_a_kick_has_one_winner() {
    let scene = Scene::start("public").await;
    let session = scene.live("c1").await.session;
    let database = &scene.test.database;
    scene.node.keep_kicked(true);
    let mut client = database.client().await;
    let lock = client.transaction().await.unwrap();
    lock.query_typed("SELECT 1 FROM claims FOR UPDATE", &[]).await.unwrap();
    let delete = async {
        database.lock_waits(1).await;
        scene.ending(session, "client_left").await
    };
    let release = async {
        database.lock_waits(2).await;
        lock.commit().await.unwrap();
    };
    join!(scene.end_broadcast(), delete, release).1.is_problem(409, "session-ending");
    scene.node.has_kicked("c1").await;
    scene.node.keep_kicked(false);
    scene.stop().await;
}
