//! Recordings: edge leases and owner operations.

mod access;
mod audiences;
mod captions;
mod checks;
mod clips;
mod events;
mod expiry;
mod leases;
mod migration;
mod outages;
mod retention;
mod series;
mod timeline;
mod upgrade;

use super::{
    edge::Edge,
    helpers::{Control, until},
    media::Scene,
};
use proto::{
    RecordingId,
    api::{Page, Recording, RecordingState},
    internal::{RecorderStatus, RecordingTask, RecordingWork, RecordingsResponse},
};
use serde_json::{Value, json};

impl Scene {
    /// A stream that is live and being recorded.
    pub(crate) async fn recorded(visibility: &str) -> (Self, RecordingId) {
        let scene = Self::start(visibility).await;
        scene.test.database.run("UPDATE streams SET record = true").await;
        scene.live("pub").await;
        let id = scene.own_recording().await.id;
        (scene, id)
    }

    async fn own_recording(&self) -> Recording {
        self.control()
            .get(&self.path("/recordings"), Some(&self.owner))
            .await
            .is(200)
            .read::<Page<Recording>>()
            .items
            .remove(0)
    }

    async fn recordings(&self) -> Vec<Recording> {
        self.control().get(&self.path("/recordings"), None).await.is(200).read::<Page<Recording>>().items
    }

    /// Polls as an edge until it is assigned this task for the stream's recording.
    async fn given(&self, edge: &Edge, task: RecordingTask) -> RecordingWork {
        until("the edge has it", async || {
            work(self.control(), edge, json!({})).await.into_iter().find(|work| work.task == task)
        })
        .await
    }

    async fn ends(&self, client: &str) {
        self.node.hook(self.control(), &self.node.unpublish(&self.stream, client)).await;
        self.expire_window().await;
        self.test.database.run("UPDATE recordings SET started_at = started_at - interval '2 minutes'").await;
    }
}

async fn work(control: &Control, edge: &Edge, more: Value) -> Vec<RecordingWork> {
    let status = RecorderStatus { capacity: 4, delete_room: 4, ..RecorderStatus::default() };
    let mut body = json!({ "edge": edge.id(), "room": 4, "status": status });
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    edge.work(control, "recordings", &body).await.is(200).read::<RecordingsResponse>().work
}

#[actix_web::test]
async fn a_broadcast_is_recorded_by_one_edge_until_another_takes_it() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let other = Edge::named("edge-2");
    let recording = scene.test.another(&[("RECORDINGS_URL", "file:///recordings")]).await;
    recording.patch(&scene.path(""), owner, json!({ "record": true })).await.is(200);
    recording.stop().await;
    scene.live("pub1").await;
    let taken = scene.given(&other, RecordingTask::Record).await;
    assert_eq!((&taken.stream, taken.turn), (&scene.stream, 1));
    assert_eq!(work(control, &scene.edge, json!({})).await, [], "it is another edge's");
    assert_eq!(scene.recordings().await[0].state, RecordingState::Recording);

    // The encoder reconnects, and the recording continues.
    scene.node.hook(control, &scene.node.unpublish(&scene.stream, "pub1")).await;
    scene.live("pub2").await;
    assert_eq!(scene.recordings().await.len(), 1);

    scene.test.database.run("UPDATE recordings SET lease_until = now() - interval '1 minute'").await;
    let taken = scene.given(&scene.edge, RecordingTask::Record).await;
    assert_eq!((taken.turn, work(control, &other, json!({})).await), (2, vec![]));

    scene.ends("pub2").await;
    let id = scene.given(&scene.edge, RecordingTask::Finish).await.id;
    let finished = json!({ "finished": [{ "id": id, "duration_ms": 61_000, "bytes": 7, "gaps": 1 }] });
    assert_eq!(work(control, &other, finished.clone()).await, [], "a report from an edge without the lease is ignored");
    assert_eq!(scene.recordings().await[0].state, RecordingState::Saving);
    assert_eq!(work(control, &scene.edge, finished).await, []);
    let ready = scene.recordings().await.remove(0);
    assert_eq!((ready.state, ready.duration_ms, ready.bytes, ready.gaps), (RecordingState::Ready, 61_000, 7, 1));
    assert!(ready.hls.ends_with(&format!("/live/{}/{id}.m3u8", scene.stream)), "{}", ready.hls);
    let event = "DO $$ BEGIN ASSERT (SELECT data ->> 'duration_ms' = '61000' FROM events WHERE type = 'recording.ready'); END $$";
    scene.test.database.run(event).await;
    scene.stop().await;
}

#[actix_web::test]
async fn owners_start_stop_rename_and_delete_recordings() {
    let scene = Scene::start("private").await;
    let recording = scene.test.another(&[("RECORDINGS_URL", "file:///recordings")]).await;
    let owner = Some(&scene.owner);
    let control = &recording;
    let all = scene.path("/recordings");
    scene.control().post(&all, owner, json!({})).await.is_problem(409, "recordings-off");
    scene.control().patch(&scene.path(""), owner, json!({ "record": true })).await.is_problem(409, "recordings-off");
    control.post(&all, owner, json!({})).await.is_problem(409, "stream-not-live");
    scene.live("pub").await;
    let id = control.post(&all, owner, json!({})).await.is(200).read::<Recording>().id;
    assert_eq!(control.post(&all, owner, json!({})).await.is(200).read::<Recording>().id, id, "it runs already");
    let one = scene.path(&format!("/recordings/{id}"));
    control.get(&all, None).await.is_problem(404, "stream-not-found");
    control.get(&one, None).await.is_problem(404, "stream-not-found");
    control.patch(&one, owner, json!({ "title": " " })).await.is_problem(422, "invalid-value");
    let renamed: Recording = control.patch(&one, owner, json!({ "title": "First night" })).await.is(200).read();
    assert_eq!(renamed.title, "First night");
    let stopped: Recording = control.post(&format!("{one}:stop"), owner, json!({})).await.is(200).read();
    assert_eq!(stopped.state, RecordingState::Saving);

    // Nothing was recorded, so it has failed.
    let other = Edge::named("edge-2");
    assert_eq!(scene.given(&other, RecordingTask::Finish).await.id, id);
    let empty = json!({ "finished": [{ "id": id, "duration_ms": 0, "bytes": 0, "gaps": 0 }] });
    assert_eq!(work(control, &other, empty).await, []);
    let failed = control.get(&one, owner).await.is(200).body;
    assert_eq!((&failed["state"], &failed["problem"]), (&json!("failed"), &json!("no_media")));

    let id = control.post(&all, owner, json!({})).await.is(200).read::<Recording>().id;
    let one = scene.path(&format!("/recordings/{id}"));
    control.delete(&one, owner).await.is(204);
    control.delete(&one, owner).await.is_problem(404, "recording-not-found");
    assert_eq!(scene.given(&other, RecordingTask::Delete).await.id, id);
    assert_eq!(work(control, &other, json!({ "deleted": [RecordingId::from_bytes([1; 16])] })).await.len(), 1);
    assert_eq!(work(control, &other, json!({ "deleted": [id] })).await, []);
    scene
        .test
        .database
        .run("DO $$ BEGIN ASSERT NOT EXISTS (SELECT 1 FROM recordings WHERE deleted_at IS NOT NULL); END $$")
        .await;

    recording.stop().await;
    scene.stop().await;
}
