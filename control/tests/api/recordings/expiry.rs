//! The grace period of expired recordings, and the pauses of expiry.

use crate::media::Scene;
use control::jobs::recordings::apply_retention;
use proto::RecordingId;
use serde_json::{Value, json};

impl Scene {
    async fn run_retention(&self) {
        apply_retention(&self.control().parts.jobs).await.unwrap();
    }

    async fn fate(&self, id: RecordingId) -> &'static str {
        self.run_retention().await;
        let is = async |condition| {
            self.test.database.count(&format!("recordings WHERE id = '{id}' AND {condition}")).await == 1
        };
        if is("deleted_at IS NOT NULL").await {
            "erased"
        } else if is("expired_at IS NOT NULL").await {
            "expired"
        } else {
            "stored"
        }
    }

    async fn pass_days(&self, days: u32) {
        let earlier = |column| format!("{column} = {column} - interval '{days} days'");
        let columns = ["finished_at", "retained_from", "expired_at"].map(earlier).join(", ");
        self.test.database.run(&format!("UPDATE recordings SET {columns}")).await;
    }

    async fn pause(&self) -> Value {
        self.control().get(&self.path("/retention"), Some(&self.owner)).await.is(200).body["expiry_paused"]["reason"]
            .clone()
    }
}

#[actix_web::test]
async fn a_replay_does_not_age_while_it_is_published() {
    let scene = Scene::start("private").await;
    let older = scene.finished(40).await;
    let newer = scene.finished(39).await;
    scene.publish_replay(older).await;
    for rehearsal in [true, false] {
        scene.configure(json!({ "rehearsal": rehearsal })).await.is(200);
    }
    scene.publish_replay(newer).await;
    scene.retain(json!({ "days": 30 })).await;
    scene.control().delete(&scene.path("/replay"), Some(&scene.owner)).await.is(204);
    scene.pass_days(29).await;
    assert_eq!([scene.fate(older).await, scene.fate(newer).await], ["stored", "stored"]);
    scene.pass_days(2).await;
    assert_eq!([scene.fate(older).await, scene.fate(newer).await], ["stored", "expired"]);
    scene.stop().await;
}

#[actix_web::test]
async fn an_expired_recording_can_be_restored_until_its_grace_period_ends() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let restored = scene.finished(40).await;
    let reprieved = scene.finished(20).await;
    let lost = scene.finished(50).await;
    scene.retain(json!({ "days": 3 })).await;
    assert_eq!(scene.fate(restored).await, "expired");
    assert!(scene.recordings().await.is_empty() && !scene.plays(restored, &Value::Null).await);
    assert_eq!(
        scene.test.database.count("audit_log WHERE action = 'recording.expire' AND detail ->> 'reason' = 'age'").await,
        3
    );
    let expired = scene.path("/recordings?expired=true");
    control.get(&expired, None).await.is_problem(403, "forbidden");
    let listed = control.get(&expired, owner).await.is(200).body["items"][1].clone();
    assert!(listed["id"] == json!(restored) && listed["erase_at"].is_string() && listed["draft"] == false, "{listed}");

    scene.pass_days(2).await;
    let restore = async |id| control.post(&scene.path(&format!("/recordings/{id}:restore")), owner, json!({})).await;
    let back = restore(restored).await.is(200).body;
    assert!(back["keep"] == true && back["trim"].is_null() && back["duration_ms"] == 60_000, "{back}");
    scene.retain(json!({ "days": 30 })).await;
    scene.pass_days(2).await;
    assert_eq!(
        [scene.fate(restored).await, scene.fate(reprieved).await, scene.fate(lost).await],
        ["stored", "stored", "erased"]
    );
    assert!(scene.plays(restored, &Value::Null).await && scene.plays(reprieved, &Value::Null).await);
    restore(lost).await.is_problem(404, "recording-not-found");
    scene.stop().await;
}

#[actix_web::test]
async fn expired_recordings_make_way_when_the_space_is_needed() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let mut ids = Vec::new();
    for days_ago in [12, 11, 10, 0] {
        ids.push(scene.finished(days_ago).await);
    }
    let fates = async || {
        [scene.fate(ids[0]).await, scene.fate(ids[1]).await, scene.fate(ids[2]).await, scene.fate(ids[3]).await]
    };
    scene.retain(json!({ "days": 1 })).await;
    assert_eq!(fates().await, ["expired", "expired", "expired", "stored"]);
    let quota = format!("/v1/users/{}/quota", scene.owner.token.user.id);
    let set =
        control.put(&quota, Some(&control.admin("root").await), json!({ "stored_bytes": 350 })).await.is(200).body;
    assert_eq!(set["usage"]["stored_bytes"], 100);
    assert_eq!(fates().await, ["erased", "expired", "expired", "stored"]);
    // The first one's files are still to be deleted.
    scene.report_status("edge-2", json!({ "store_room_bytes": (1 << 30) - 150 })).await;
    assert_eq!(fates().await, ["erased", "erased", "expired", "stored"]);
    assert_eq!(scene.test.database.count("audit_log WHERE action = 'recording.erase'").await, 2);
    scene.stop().await;
}

#[actix_web::test]
async fn a_size_limit_erases_at_once_unless_a_change_put_the_recording_beyond_it() {
    let scene = Scene::start("public").await;
    let replay = scene.finished(4).await;
    let beyond_new_limit = scene.finished(3).await;
    let displaced = scene.finished(2).await;
    scene.publish_replay(replay).await;
    scene.retain(json!({ "max_bytes": 100 })).await;
    scene.control().delete(&scene.path("/replay"), Some(&scene.owner)).await.is(204);
    scene.finished(1).await;
    let fates = [scene.fate(replay).await, scene.fate(beyond_new_limit).await, scene.fate(displaced).await];
    assert_eq!(fates, ["expired", "expired", "erased"]);
    scene.stop().await;
}

#[actix_web::test]
async fn the_grace_from_a_new_limit_lasts_even_if_the_recording_fits_in_between() {
    let scene = Scene::start("public").await;
    let oldest = scene.finished(3).await;
    let replay = scene.finished(2).await;
    scene.retain(json!({ "max_bytes": 100 })).await;
    assert_eq!(scene.fate(oldest).await, "expired");
    scene.publish_replay(replay).await;
    assert_eq!(scene.fate(oldest).await, "expired");
    scene.finished(1).await;
    assert_eq!(scene.fate(oldest).await, "expired");
    scene.stop().await;
}

#[actix_web::test]
async fn expiry_waits_for_an_administrator_after_a_restore_or_a_jump_in_time() {
    let scene = Scene::start("public").await;
    let root = scene.control().admin("root").await;
    scene.retain(json!({ "days": 1 })).await;
    scene.run_retention().await;
    let restore = "INSERT INTO audit_log (action, target, detail) VALUES ('recordings.restore_backup', 'recordings/expiry', '{}')";
    let jump = "UPDATE recording_expiry SET checked_at = now() - interval '2 days', written_by = pg_current_xact_id()::xid::text";
    let load_dump = "WITH dump AS (DELETE FROM recording_expiry RETURNING *) INSERT INTO recording_expiry TABLE dump";
    for (sql, reason) in [(jump, "time_jump"), (restore, "restored"), (load_dump, "restored")] {
        scene.test.database.run(sql).await;
        let old = scene.finished(9).await;
        assert_eq!([scene.fate(old).await, scene.fate(old).await], ["stored"; 2]);
        assert_eq!(scene.pause().await, reason);
        scene.control().post("/v1/recordings/expiry:resume", Some(&root), json!({})).await.is(204);
        assert_eq!((scene.fate(old).await, scene.pause().await), ("expired", Value::Null));
    }
    scene.stop().await;
}

#[actix_web::test]
async fn nothing_expires_while_the_database_has_a_wrong_clock() {
    let scene = Scene::start("public").await;
    let database = &scene.test.database;
    let today = scene.finished(0).await;
    let in_grace = scene.finished(40).await;
    scene.retain(json!({ "days": 30 })).await;
    assert_eq!(scene.fate(in_grace).await, "expired");
    let now = |ahead| {
        format!(
            "CREATE OR REPLACE FUNCTION public.now() RETURNS timestamptz LANGUAGE sql STABLE AS $$ SELECT pg_catalog.now() + interval '{ahead}' $$"
        )
    };
    database.run(&now("1 year")).await;
    database.run("DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = public, pg_catalog', current_database()); END $$").await;
    // Only new connections have that clock.
    let stepped = scene.test.another(&[]).await;
    apply_retention(&stepped.parts.jobs).await.unwrap();
    let retention = stepped.get(&scene.path("/retention"), Some(&scene.owner)).await.is(200).body;
    assert_eq!(retention["expiry_paused"]["reason"], "clock");
    database.run(&now("0")).await;
    stepped.stop().await;
    assert_eq!([scene.fate(today).await, scene.fate(in_grace).await], ["stored", "expired"]);
    assert_eq!(scene.pause().await, Value::Null);
    scene.stop().await;
}
