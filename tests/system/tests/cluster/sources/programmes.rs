//! What viewers see when a programme's recordings are deleted, lose their files or become private.
use crate::{
    reconnect::{encoder, expect_frames, player},
    support::{Up, eventually},
};
use proto::api::{Recording, SkipReason};
use reqwest::Method;
use serde_json::json;
use std::path::PathBuf;

const FIRST: u8 = 60;
const SECOND: u8 = 200;

impl Up {
    /// At least 3 s long. No edge has cached its playlist.
    async fn recording_of(&self, level: u8) -> Recording {
        let (stream, ingest) = self.recorded_stream().await;
        let _encoder = encoder(&ingest, level);
        self.live(&stream.id).await;
        let mut players = [player(&self.rtmp(0, &stream.id))];
        for _ in 0..3 {
            expect_frames(&mut players, level).await;
        }
        self.complete(&stream).await
    }

    fn folder(&self, Recording { stream, id, .. }: &Recording) -> PathBuf {
        self.cluster.plan().data.join(&format!("recordings/{stream}/{id}"))
    }
}

fn path(Recording { stream, id, .. }: &Recording) -> String {
    format!("/v1/streams/{stream}/recordings/{id}")
}

#[tokio::test]
async fn deleting_a_played_recording_does_not_interrupt_the_programme() {
    let up = Up::start_default(&[]).await;
    let (first, second) = tokio::join!(up.recording_of(FIRST), up.recording_of(SECOND));
    let start_at = time::OffsetDateTime::now_utc() - std::time::Duration::from_millis(first.duration_ms * 50);
    let start_at = start_at.format(&time::format_description::well_known::Rfc3339).unwrap();
    let recordings = [vec![first.id; 50], vec![second.id; 15]].concat();
    let id = up.sourced(json!({ "recordings": recordings, "start_at": start_at })).await;
    let epoch = up.live(&id).await.epoch;
    let mut players = [player(&up.rtmp(1, &id))];
    expect_frames(&mut players, SECOND).await;

    up.user.value(Method::DELETE, &path(&first), None).await.unwrap();
    for _ in 0..6 {
        expect_frames(&mut players, SECOND).await;
    }
    assert_eq!(up.live(&id).await.epoch, epoch, "the source has reconnected");
    assert_eq!(up.source(&id).await.skipped[0].reason, SkipReason::Deleted);
    drop(players);
    up.stop().await;
}

#[tokio::test]
async fn a_loop_skips_and_names_recordings_without_files_until_they_return() {
    let up = Up::start_default(&[]).await;
    let (lost, hollow, whole) = tokio::join!(up.recording_of(FIRST), up.recording_of(FIRST), up.recording_of(SECOND));
    let hidden = up.cluster.plan().data.join("hidden");
    std::fs::rename(up.folder(&lost), &hidden).unwrap();
    let files = std::fs::read_dir(up.folder(&hollow)).unwrap().map(|entry| entry.unwrap().path());
    files
        .filter(|file| file.extension().is_some_and(|it| it == "m4s"))
        .for_each(|file| std::fs::remove_file(file).unwrap());
    let id = up.sourced(json!({ "recordings": [lost.id, hollow.id, whole.id], "loop": true })).await;
    up.live(&id).await;
    let mut players = [player(&up.rtmp(1, &id))];
    expect_frames(&mut players, SECOND).await;
    let skipped = async |count| Some(up.source(&id).await.skipped).filter(|skipped| skipped.len() == count);
    let named = eventually("both are named", async || skipped(2).await).await;
    assert!(named.iter().all(|it| it.reason == SkipReason::Unreadable && it.recording != whole.id), "{named:?}");

    std::fs::rename(hidden, up.folder(&lost)).unwrap();
    expect_frames(&mut players, FIRST).await;
    assert_eq!(eventually("one is left", async || skipped(1).await).await[0].recording, hollow.id);
    drop(players);
    up.stop().await;
}

#[tokio::test]
async fn making_a_recording_private_takes_it_off_the_air_and_hides_its_copy() {
    let up = Up::start_default(&[]).await;
    let (first, second) = tokio::join!(up.recording_of(FIRST), up.recording_of(SECOND));
    let (channel, _) = up.recorded_stream().await;
    let id = &channel.id;
    let recordings = [vec![first.id; 50], vec![second.id]].concat();
    let source = json!({ "recordings": recordings, "loop": true });
    up.admin.value(Method::PUT, &format!("/v1/streams/{id}/source"), Some(&source)).await.unwrap();
    up.live(id).await;
    let mut players = [player(&up.rtmp(1, id))];
    expect_frames(&mut players, FIRST).await;
    let copy = up.recording(&channel).await.unwrap();
    up.grows(&copy, 1).await;

    up.user.value(Method::PATCH, &path(&first), Some(&json!({ "private": true }))).await.unwrap();
    expect_frames(&mut players, SECOND).await;
    eventually("the copy needs a token", async || (reqwest::get(&copy.hls).await.ok()?.status() == 401).then_some(()))
        .await;
    let private = json!({ "visibility": "private" });
    up.user.value(Method::PATCH, &format!("/v1/streams/{}", second.stream), Some(&private)).await.unwrap();
    eventually("the broadcast ends", async || up.user.stream(id).await.ok()?.live.is_none().then_some(())).await;
    drop(players);
    up.stop().await;
}
