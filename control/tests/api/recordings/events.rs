//! An event spans interruptions.

use crate::{helpers::Session, media::Scene};
use proto::{
    RecordingId,
    api::{Page, Recording},
};
use serde_json::json;

impl Scene {
    async fn parts(&self, id: RecordingId, who: &Session) -> Vec<u64> {
        let response = self.control().get(&self.path(&format!("/recordings/{id}/parts")), Some(who)).await;
        response.is(200).read::<Page<Recording>>().items.iter().map(|part| part.duration_ms / 1_000).collect()
    }

    async fn leave(&self, client: &str) {
        self.node.hook(self.control(), &self.node.unpublish(&self.stream, client)).await;
        self.node.disconnect(client);
        self.expire_window().await;
        self.test.database.run("UPDATE recordings SET stopped_at = now() WHERE stopped_at IS NULL").await;
    }
}

#[actix_web::test]
async fn a_replay_spans_recordings_and_is_withdrawn_whole() {
    let scene = Scene::start("private").await;
    scene.configure(json!({ "audience": { "signed_in": true } })).await.is(200);
    let yesterday = scene.finished(1).await;
    let ids = [scene.finished(0).await, scene.finished(0).await, scene.finished(0).await];
    let ann = scene.control().user("ann").await;
    let token = scene.join(&ann).await.body;
    let plays = async || {
        [scene.plays(ids[0], &token).await, scene.plays(ids[1], &token).await, scene.plays(ids[2], &token).await]
    };
    let publish = async |first: usize, last: usize| {
        let body = json!({ "recording": ids[first], "last_recording": ids[last], "from_ms": 20_000, "to_ms": 10_000 });
        scene.control().put(&scene.path("/replay"), Some(&scene.owner), body).await
    };
    assert_eq!(scene.parts(ids[2], &scene.owner).await, [60; 3]);
    scene.control().get(&scene.path(&format!("/recordings/{}/parts", ids[0])), Some(&ann)).await.is(404);
    publish(2, 0).await.is_problem(422, "invalid-value");
    publish(1, 1).await.is_problem(422, "invalid-value");

    publish(0, 2).await.is(200);
    for id in ids {
        assert_eq!(scene.parts(id, &ann).await, [40, 60, 10]);
    }
    assert!(!scene.plays(yesterday, &token).await);
    publish(1, 2).await.is(200);
    assert_eq!(plays().await, [false, true, true]);
    assert_eq!(scene.parts(ids[1], &scene.owner).await, [60; 3]);
    scene.control().delete(&scene.path("/replay"), Some(&scene.owner)).await.is(204);
    assert_eq!(plays().await, [false; 3]);

    publish(0, 2).await.is(200);
    let middle = scene.path(&format!("/recordings/{}", ids[1]));
    scene.control().patch(&middle, Some(&scene.owner), json!({ "private": true })).await.is(200);
    assert_eq!(plays().await, [false; 3]);
    scene.test.database.run(&format!("UPDATE recordings SET ends_in_rehearsal = true WHERE id = '{}'", ids[0])).await;
    publish(0, 2).await.is_problem(422, "invalid-value");
    assert_eq!(scene.parts(ids[2], &scene.owner).await, [60; 2]);
    scene.stop().await;
}

#[actix_web::test]
async fn viewers_rewind_across_a_break_of_a_scheduled_event_only() {
    let scene = Scene::start("private").await;
    let database = &scene.test.database;
    scene.configure(json!({ "audience": { "signed_in": true } })).await.is(200);
    database.run("UPDATE streams SET record = true").await;
    let token = scene.join(&scene.control().user("ann").await).await.body;
    scene.live("first").await;
    let first = scene.own_recording().await.id;
    scene.leave("first").await;
    scene.live("second").await;
    assert!(!scene.plays(first, &token).await);
    for (change, plays) in [
        ("streams SET starts_at = now() + interval '5 minutes'", false),
        ("streams SET starts_at = now() - interval '2 hours'", true),
        ("broadcasts SET reason = 'kicked' WHERE ended_at IS NOT NULL", false),
        ("broadcasts SET reason = 'client_left' WHERE ended_at IS NOT NULL", true),
        ("recordings SET trim_from_ms = 0", false),
        ("recordings SET trim_from_ms = NULL", true),
        ("broadcasts SET ended_at = ended_at - interval '31 minutes' WHERE ended_at IS NOT NULL", false),
    ] {
        database.run(&format!("UPDATE {change}")).await;
        assert_eq!(scene.plays(first, &token).await, plays, "{change}");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn an_event_stays_ended_and_a_rehearsal_is_none() {
    let scene = Scene::start("public").await;
    scene.configure(json!({ "rehearsal": true })).await.is(200);
    scene.live("test").await;
    scene.leave("test").await;
    assert!(scene.configure(json!({ "rehearsal": false })).await.is(200).body["event_ended_at"].is_null());
    scene.configure(json!({ "rehearsal": true })).await.is(200);
    scene.live("show").await;
    scene.configure(json!({ "rehearsal": false })).await.is(200);
    scene.leave("show").await;
    let history = scene.control().get(&scene.path("/broadcasts"), Some(&scene.owner)).await.is(200).body;
    assert!(history["items"][0]["rehearsal"].is_null() && history["items"][1]["rehearsal"] == true, "{history}");
    scene.test.database.run("UPDATE broadcasts SET ended_at = ended_at - interval '1 day'").await;
    scene.test.database.run("UPDATE streams SET rehearsal_media_at = rehearsal_media_at - interval '1 day'").await;
    let later = scene.configure(json!({ "title": "Over" })).await.is(200).body;
    assert!(later["ended"].is_null() && later["event_ended_at"].is_string(), "{later}");
    scene.stop().await;
}
