//! Media keeps the audience that it was received for.

use super::access::access;
use crate::{helpers::Session, media::Scene};
use proto::RecordingId;
use serde_json::{Value, json};

impl Scene {
    /// A ready recording of a minute that ended so many days ago. Triggers label it as they would have then.
    pub(crate) async fn finished(&self, days_ago: u32) -> RecordingId {
        let id = RecordingId::from_bytes(kit::random::bytes());
        let sql = format!(
            "INSERT INTO recordings (id, stream_id, title, started_at, stopped_at, finished_at, duration_ms, bytes)
             SELECT '{id}', '{}', 'Talk', ended - interval '1 minute', ended, ended, 60000, 100
             FROM coalesce(now() - interval '{days_ago} days 5 minutes') ended",
            self.stream
        );
        self.test.database.run(&sql).await;
        id
    }

    pub(crate) async fn publish_replay(&self, id: RecordingId) {
        let replay = json!({ "recording": id, "from_ms": 10_000 });
        self.control().put(&self.path("/replay"), Some(&self.owner), replay).await.is(200);
    }

    /// Whether edges serve the recording to the holder of this token, or of none.
    pub(crate) async fn plays(&self, id: RecordingId, token: &Value) -> bool {
        let access = access(self, self.stream.as_str(), id, &token["id"]).await;
        access.exists && !access.private && !access.token_revoked
    }

    async fn listed(&self, who: Option<&Session>, token: &Value) -> usize {
        let path = self.path(&format!("/recordings?token={}", token["token"].as_str().unwrap_or_default()));
        self.control().get(&path, who).await.is(200).body["items"].as_array().unwrap().len()
    }
}

#[actix_web::test]
async fn a_token_that_a_stranger_takes_gives_no_more_than_none() {
    let scene = Scene::start("private").await;
    let private = scene.finished(1).await;
    scene.configure(json!({ "visibility": "unlisted" })).await.is(200);
    let public = scene.finished(0).await;
    let eve = scene.control().user("eve").await;
    let token = scene.join(&eve).await.is(200).body;
    assert!(!scene.plays(private, &token).await && scene.plays(public, &token).await);
    assert_eq!(scene.listed(Some(&eve), &token).await, 1);

    scene.configure(json!({ "audience": { "users": [eve.email] }, "review_recordings": false })).await.is(200);
    let member = scene.join(&eve).await.is(200).body;
    assert!(scene.plays(private, &member).await && !scene.plays(private, &token).await);
    scene.configure(json!({ "audience": null })).await.is(200);
    assert!(!scene.accepts(&member).await && scene.accepts(&token).await, "edges cannot tell a former member's token");
    scene.stop().await;
}

#[actix_web::test]
async fn a_replay_for_the_audience_does_not_become_public_with_its_stream() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let ann = control.user("ann").await;
    let id = scene.finished(1).await;
    scene.publish_replay(id).await;
    // This also begins review, which turns other private recordings into drafts.
    scene.configure(json!({ "audience": { "users": [ann.email] } })).await.is(200);
    scene.configure(json!({ "visibility": "public" })).await.is(200);
    let member = scene.join(&ann).await.is(200).body;
    let offered = async |who| control.get(&scene.path(""), who).await.is(200).body["replay"].clone();
    assert!(scene.plays(id, &member).await && !scene.plays(id, &Value::Null).await);
    assert_eq!((offered(Some(&ann)).await, offered(None).await), (json!(id), Value::Null));
    assert_eq!((scene.listed(Some(&ann), &Value::Null).await, scene.listed(None, &Value::Null).await), (1, 0));

    let path = scene.path(&format!("/recordings/{id}"));
    let opened = control.patch(&path, Some(&scene.owner), json!({ "private": false })).await.is(200).body;
    assert_eq!(opened["published_for"], "everyone");
    assert!(scene.plays(id, &Value::Null).await);
    let for_audience = json!({ "recording": id, "published_for": "audience" });
    control.put(&scene.path("/replay"), Some(&scene.owner), for_audience).await.is(200);
    assert!(scene.plays(id, &member).await && !scene.plays(id, &Value::Null).await);
    control.patch(&path, Some(&scene.owner), json!({ "private": true })).await.is(200);
    assert!(!scene.plays(id, &member).await);
    scene.stop().await;
}

#[actix_web::test]
async fn a_new_audience_gets_only_what_comes_next() {
    let (scene, running) = Scene::recorded("private").await;
    let control = scene.control();
    let database = &scene.test.database;
    let ann = control.user("ann").await;
    database.run("UPDATE broadcasts SET started_at = now() - interval '9 days'").await;
    let earlier = scene.finished(1).await;
    let added_ms = kit::clock::unix_ms();
    scene.configure(json!({ "audience": { "users": [ann.email] } })).await.is(200);
    let member = scene.join(&ann).await.is(200).body;
    let token = control.post(&scene.path("/tokens"), Some(&scene.owner), json!({ "action": "play" })).await.body;
    assert!(!scene.plays(earlier, &member).await && scene.plays(earlier, &token).await);
    assert_eq!(scene.listed(None, &member).await, 1);
    assert!(access(&scene, scene.stream.as_str(), running, &member["id"]).await.interval.unwrap().from_ms > added_ms);

    let camera = json!({ "url": "rtsp://camera.example.com/live" });
    control.put(&scene.path("/source"), Some(&control.admin("root").await), camera).await.is(200);
    assert!(!scene.plays(running, &member).await);
    scene.configure(json!({ "review_recordings": false })).await.is(200);
    assert!(scene.plays(earlier, &member).await && scene.plays(running, &member).await);
    scene.stop().await;
}

#[actix_web::test]
async fn ending_review_opens_neither_a_withdrawn_replay_nor_the_start_of_a_rehearsal() {
    let (scene, interrupted) = Scene::recorded("public").await;
    scene.configure(json!({ "review_recordings": true })).await.is(200);
    let withdrawn = scene.finished(3).await;
    let draft = scene.finished(2).await;
    scene.publish_replay(withdrawn).await;
    scene.control().delete(&scene.path("/replay"), Some(&scene.owner)).await.is(204);
    scene.configure(json!({ "rehearsal": true })).await.is(200);
    scene.configure(json!({ "review_recordings": false })).await.is(200);
    let token =
        scene.control().post(&scene.path("/tokens"), Some(&scene.owner), json!({ "action": "play" })).await.body;
    assert!(scene.plays(draft, &Value::Null).await);
    assert!(!scene.plays(withdrawn, &token).await && !scene.plays(interrupted, &token).await);
    scene.stop().await;
}
