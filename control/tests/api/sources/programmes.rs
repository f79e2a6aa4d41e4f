//! Sources that play recordings: consent to private ones, their copies, and the timetable.

use crate::{
    helpers::{Session, TestResponse, until},
    media::Scene,
};
use proto::{
    RecordingId, StreamId,
    api::{PutSource, SkipReason, Source, SourceState},
    internal::{Schedule, SourceInput, SourceWork, SourcesRequest},
};
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};

/// A stream, and a public one of the same owner with recordings.
struct Channel {
    scene: Scene,
    admin: Session,
    library: StreamId,
}

impl Channel {
    async fn start(visibility: &str) -> Self {
        let scene = Scene::start(visibility).await;
        let admin = scene.control().admin("root").await;
        let library = scene.control().stream(&scene.owner, "public").await.stream.id;
        Self { scene, admin, library }
    }

    /// Finished recordings of 10 minutes each.
    async fn recordings<const N: usize>(&self) -> [RecordingId; N] {
        let ids = [(); N].map(|()| RecordingId::from_bytes(kit::random::bytes()));
        let rows = ids.map(|id| format!("('{id}', '{}', 'Show', now(), now(), 600000)", self.library)).join(",");
        let columns = "id, stream_id, title, stopped_at, finished_at, duration_ms";
        self.scene.test.database.run(&format!("INSERT INTO recordings ({columns}) VALUES {rows}")).await;
        ids
    }

    async fn put(&self, body: Value) -> TestResponse {
        self.scene.control().put(&self.scene.path("/source"), Some(&self.admin), body).await
    }

    async fn source(&self) -> Source {
        self.scene.control().get(&self.scene.path("/source"), Some(&self.admin)).await.is(200).read()
    }

    async fn set_private(&self, id: RecordingId, private: bool) {
        let path = format!("/v1/streams/{}/recordings/{id}", self.library);
        self.scene.control().patch(&path, Some(&self.admin), json!({ "private": private })).await.is(200);
    }

    async fn set_visibility(&self, stream: &StreamId, visibility: &str) {
        let body = json!({ "visibility": visibility });
        self.scene.control().patch(&format!("/v1/streams/{stream}"), Some(&self.admin), body).await.is(200);
    }

    /// What is assigned to its edge.
    async fn on_air(&self) -> Vec<RecordingId> {
        self.schedule().await.recordings.into_iter().map(|(_, id)| id).collect()
    }

    async fn schedule(&self) -> Schedule {
        let scene = &self.scene;
        let request = json!(SourcesRequest::default());
        let work = async || scene.edge.work(scene.control(), "sources", &request).await.read::<Vec<SourceWork>>().pop();
        let SourceInput::Recordings(schedule) = until("an edge has it", work).await.input else { panic!("an address") };
        schedule
    }
}

#[actix_web::test]
async fn consent_covers_only_the_recordings_that_were_private_when_it_was_given() {
    let channel = Channel::start("unlisted").await;
    let [a, b, c] = channel.recordings().await;
    channel.set_private(a, true).await;
    channel.put(json!({ "recordings": [a, b, c] })).await.is_problem(422, "invalid-value");
    channel.put(json!({ "recordings": [a, b, c], "allow_private": true })).await.is(200);
    channel.set_private(b, true).await;
    let source: Source = channel.put(json!({ "role": "backup" })).await.is(200).read();
    assert_eq!(json!(source.skipped), json!([{ "recording": b, "title": "Show", "reason": "private" }]));
    assert_eq!((source.private_recordings, channel.on_air().await), (vec![a], vec![a, c]));

    // Version 0.3 sets a source without asking for consent.
    channel.scene.test.database.run(&format!("UPDATE sources SET recordings = '{{{a},{b},{c}}}'")).await;
    assert_eq!(channel.on_air().await, [a, c]);
    channel.set_private(a, false).await;
    channel.set_private(a, true).await;
    assert_eq!(channel.source().await.recordings, [c]);
    channel.set_visibility(&channel.library, "private").await;
    assert_eq!(channel.source().await.recordings, []);
    channel.put(json!({ "recordings": [c] })).await.is_problem(422, "invalid-value");
    channel.scene.stop().await;
}

#[actix_web::test]
async fn a_private_stream_plays_private_recordings_until_it_becomes_public() {
    let channel = Channel::start("private").await;
    let [a, b, c] = channel.recordings().await;
    channel.set_private(a, true).await;
    channel.put(json!({ "recordings": [a, b, c] })).await.is(200);
    channel.set_private(b, true).await;
    // Late segments reopen a recording.
    channel.scene.test.database.run(&format!("UPDATE recordings SET finished_at = NULL WHERE id = '{c}'")).await;
    assert_eq!(channel.on_air().await, [a, b, c]);
    channel.set_visibility(&channel.scene.stream, "public").await;
    assert_eq!(channel.source().await.recordings, [c]);
    channel.scene.stop().await;
}

#[actix_web::test]
async fn a_recording_of_a_private_programme_is_private_but_not_one_of_an_encoder() {
    let channel = Channel::start("public").await;
    let scene = &channel.scene;
    let [id] = channel.recordings().await;
    channel.set_private(id, true).await;
    channel.put(json!({ "recordings": [id], "role": "backup", "allow_private": true })).await.is(200);
    scene.test.database.run("UPDATE streams SET record = true").await;
    scene.live("encoder").await;
    let is_private = async || {
        scene.control().get(&scene.path("/recordings"), Some(&scene.owner)).await.body["items"][0]["private"].clone()
    };
    assert_eq!(is_private().await, false);
    scene
        .test
        .database
        .run("UPDATE claims SET credential_kind = 'stream_key', credential = (SELECT credential FROM sources)")
        .await;
    assert_eq!(is_private().await, true);
    channel.scene.stop().await;
}

#[actix_web::test]
async fn deleting_recordings_keeps_the_position_of_the_programme() {
    let channel = Channel::start("public").await;
    // The programme is A B A C. Times are minutes since its start.
    for (repeats, elapsed, deleted, expected) in [
        (false, -5, &[0][..], -5),
        (false, 15, &[0], 5),
        (false, 15, &[1], 10),
        (false, 15, &[2], 15),
        (false, 35, &[0, 1], 5),
        (true, 43_215, &[2], 15),
        (true, 43_235, &[0, 1], 5),
    ] {
        let ids @ [a, b, c] = channel.recordings().await;
        let start_at = Some(OffsetDateTime::now_utc() - Duration::minutes(elapsed));
        channel
            .put(json!(PutSource { recordings: Some(vec![a, b, a, c]), start_at, repeats, ..PutSource::default() }))
            .await
            .is(200);
        for index in deleted {
            let expire =
                format!("UPDATE recordings SET finished_at = now() - interval '2 days' WHERE id = '{}'", ids[*index]);
            channel.scene.test.database.run(&expire).await;
        }
        control::store::pg::recordings::expiry::expire(
            &channel.scene.control().parts.ports.pg,
            std::num::NonZeroU32::new(1),
            OffsetDateTime::now_utc(),
        )
        .await
        .unwrap();
        let source = channel.source().await;
        let position = (OffsetDateTime::now_utc() - source.start_at.unwrap()).whole_seconds().div_euclid(60);
        assert_eq!((position, source.state == SourceState::Idle), (expected, expected < 0), "{elapsed} {deleted:?}");
        assert_eq!(source.skipped.iter().filter(|it| it.reason == SkipReason::Deleted).count(), deleted.len());
    }
    channel.scene.stop().await;
}

/// An edge restarts a programme whose start moves on its own.
#[actix_web::test]
async fn an_edge_learns_of_a_withdrawal_and_the_new_start_together() {
    let channel = Channel::start("public").await;
    let [played, current] = channel.recordings().await;
    channel.set_private(played, true).await;
    let ada = channel.scene.control().admin("ada").await;
    let start_at = Some(OffsetDateTime::now_utc() - Duration::minutes(15));
    let recordings = Some(vec![played, current]);
    let programme = json!(PutSource { recordings, start_at, allow_private: true, ..PutSource::default() });
    channel.scene.control().put(&channel.scene.path("/source"), Some(&ada), programme).await.is(200);
    let before = channel.schedule().await;

    let account = format!("/v1/users/{}", ada.token.user.id);
    channel.scene.control().patch(&account, Some(&channel.admin), json!({ "disabled": true })).await.is(200);
    let after = channel.schedule().await;
    assert_eq!(after.recordings, before.recordings[1..]);
    assert_eq!(after.start_ms, before.start_ms + 600_000);
    assert_eq!(channel.schedule().await, after);
    channel.scene.stop().await;
}

#[actix_web::test]
async fn an_audience_gets_a_replay_within_its_trim_and_no_draft_without_consent() {
    let channel = Channel::start("private").await;
    let control = channel.scene.control();
    let admin = Some(&channel.admin);
    channel.scene.configure(json!({ "audience": { "groups": ["staff"] } })).await.is(200);
    channel.set_visibility(&channel.library, "private").await;
    let [replay, other] = channel.recordings().await;
    let path = format!("/v1/streams/{}/replay", channel.library);
    for allow_private in [false, true] {
        control.put(&path, admin, json!({ "recording": replay, "from_ms": 5_000 })).await.is(200);
        channel.put(json!({ "recordings": [replay, other], "allow_private": allow_private })).await.is(200);
        assert_eq!(json!(channel.schedule().await.trims), json!([[replay, { "from_ms": 5_000 }]]));
        control.delete(&path, admin).await.is(204);
        assert_eq!(channel.on_air().await, [other]);
    }
    channel.put(json!({ "recordings": [replay] })).await.is_problem(422, "invalid-value");
    channel.put(json!({ "recordings": [replay], "allow_private": true })).await.is(200);
    assert_eq!(channel.on_air().await, [replay]);
    channel.scene.stop().await;
}

#[actix_web::test]
async fn consent_ends_with_the_right_of_the_account_that_gave_it() {
    let channel = Channel::start("public").await;
    let control = channel.scene.control();
    let [private, public] = channel.recordings().await;
    channel.set_private(private, true).await;
    let ada = control.admin("ada").await;
    let programme = json!({ "recordings": [private, public], "allow_private": true });
    control.put(&channel.scene.path("/source"), Some(&ada), programme).await.is(200);
    assert_eq!(channel.on_air().await, [private, public]);
    let account = format!("/v1/users/{}", ada.token.user.id);
    control.patch(&account, Some(&channel.admin), json!({ "disabled": true })).await.is(200);
    assert_eq!(channel.on_air().await, [public]);
    channel.scene.stop().await;
}

#[actix_web::test]
async fn a_programme_that_a_transfer_takes_off_the_air_says_so() {
    let channel = Channel::start("public").await;
    let scene = &channel.scene;
    let [id] = channel.recordings().await;
    channel.put(json!({ "recordings": [id], "loop": true })).await.is(200);
    assert_eq!(channel.on_air().await, [id]);
    let transfer = async |to: &Session| {
        scene.control().post(&scene.path(":transfer"), Some(&channel.admin), json!({ "email": to.email })).await.is(200)
    };
    transfer(&scene.control().user("bob").await).await;
    scene.edge.work(scene.control(), "sources", &json!(SourcesRequest::default())).await.is(200);
    let source = channel.source().await;
    assert_eq!(source.skipped[0].reason, SkipReason::OtherOwner);
    assert!(source.error.unwrap().contains("transfer"));
    transfer(&scene.owner).await;
    assert_eq!(channel.on_air().await, [id]);
    channel.scene.stop().await;
}
