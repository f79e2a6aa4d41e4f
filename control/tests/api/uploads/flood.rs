//! The real program, with the memory that the chart allows it, under 300 costly uploads at once.

use super::{
    FILE, MIB, captions_path,
    raw::{Answer, begin},
};
use crate::{
    helpers::{JWT_SECRET, Session, client, until},
    media::Scene,
};
use control::limits::WRITE;
use futures_util::future::join_all;
use proto::internal::CaptionUploads;
use serde_json::json;
use tokio::process::{Child, Command};

const REQUESTS: usize = 300;
const ACCOUNTS: usize = 10;
const MEMORY_KIB: usize = 512 * 1024;
const STORED_CAPTIONS: usize = 105_000;

async fn start_capped(scene: &Scene) -> (Child, String) {
    let listen = format!("127.0.0.1:{}", kit::testing::free_port());
    let service = Command::new("/bin/sh")
        .args(["-c", &format!("ulimit -d {MEMORY_KIB} && exec \"$0\""), env!("CARGO_BIN_EXE_control-api")])
        .env_clear()
        .envs([("DATABASE_URL", &*scene.test.database.url), ("REDIS_URL", &scene.test.redis.url())])
        .envs([("JWT_SECRET", JWT_SECRET), ("CONTROL_LISTEN", &listen), ("CONTROL_WORKERS", "2")])
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let url = format!("http://{listen}");
    let http = client().build().unwrap();
    let ready = async || http.get(format!("{url}/readyz")).send().await.ok()?.error_for_status().ok();
    until("it is ready", ready).await;
    (service, url)
}

/// Repeats `unit` after `start`, up to `size` bytes.
fn fill(start: &str, unit: &str, size: usize) -> String {
    format!("{start}{}", unit.repeat((size - start.len()) / unit.len()))
}

/// Every request gets `status`, or may be sent again. The connections stay open until all have their answer.
async fn flood(url: &str, route: &str, bearers: &[&str], body: &str, length: Option<usize>, status: u16) {
    // One after the other, because the listener's backlog is shorter than the flood.
    let mut requests = Vec::new();
    for bearer in bearers.iter().cycle().take(REQUESTS) {
        requests.push(begin(url, route, bearer, length).await);
    }
    let answers = join_all(requests.iter_mut().map(|request| request.finish(body.as_bytes()))).await;
    for answer in &answers {
        // On a machine that is short of CPU, the server's timer for a request's head can fire before it reads the head.
        let is_late = answer.status == 408;
        let is_expected = answer.status == status || is_late || answer.has_retry_after && answer.code != "rate-limited";
        assert!(is_expected, "{route} {:?}: {answer:?}", &body[..30]);
    }
    let was_handled = |answer: &Answer| answer.status == status || answer.code == "timed-out";
    assert!(answers.iter().any(was_handled), "{route} {:?}: all were refused", &body[..30]);
}

/// Each costly body, with whether it announces its length, and the status that it gets.
fn shapes<'a>(captions: &'a str, import: &'a str) -> [(&'a str, String, bool, u16); 6] {
    let wide = format!("name{},url{},x\n", ".".repeat(MIB / 4), ",".repeat(MIB / 2));
    let oversized = fill(FILE, "\n", 20 * MIB);
    [
        (captions, format!("{:x}\r\n{oversized}\r\n0\r\n\r\n", oversized.len()), false, 413),
        (captions, oversized, true, 413),
        (import, fill(&wide, "a\n", MIB), true, 400),
        (captions, fill(FILE, "\n", 2 * MIB), true, 200),
        (captions, fill(FILE, "a\n", 2 * MIB), true, 400),
        (captions, fill("", "00:00.0-->00:01.0\na\n\n", 2 * MIB), true, 200),
    ]
}

#[actix_web::test]
async fn the_service_outlives_floods_of_uploads_within_its_memory() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let mut accounts = Vec::<Session>::new();
    for number in 0..ACCOUNTS {
        accounts.push(control.admin(&format!("root{number}")).await);
    }
    let bearers: Vec<_> = accounts.iter().map(|account| &*account.token.access_token).collect();
    let caption = json!({ "start_ms": 0, "end_ms": 1, "text": "a" });
    let sql = format!(
        "INSERT INTO recording_captions SELECT '{id}', 'de', jsonb_agg('{caption}'::jsonb) FROM generate_series(1, {STORED_CAPTIONS})"
    );
    scene.test.database.run(&sql).await;
    let (mut service, url) = start_capped(&scene).await;
    let http = client().build().unwrap();
    let path = captions_path(&scene, id, "en");
    let upload = async |bearer| {
        let response = http.put(format!("{url}{path}")).bearer_auth(bearer).body(FILE).send().await.unwrap();
        response.error_for_status().ok()
    };

    for (route, body, is_announced, status) in shapes(&format!("PUT {path}"), "POST /v1/sources:import") {
        for account in &accounts {
            control.parts.limits.reset_counter(WRITE, &account.token.user.id.to_string()).await;
        }
        flood(&url, route, &bearers, &body, is_announced.then_some(body.len()), status).await;
        until("it takes uploads again", async || upload(&scene.owner.token.access_token).await).await;
    }
    let edge = scene.edge.bearer(&control.parts.ports.secrets.get().unwrap());
    let request = json!({ "recording": id, "language": "de" });
    let body = request.to_string();
    flood(&url, "POST /internal/v1/recordings:captions", &[&edge], &body, Some(body.len()), 200).await;

    let read = async || {
        let request = http.post(format!("{url}/internal/v1/recordings:captions")).bearer_auth(&edge).json(&request);
        request.send().await.unwrap().error_for_status().ok()
    };
    let stored = until("edges can read again", read).await.bytes().await.unwrap();
    assert!(stored.len() <= 4 * MIB, "edges read no more");
    assert_eq!(serde_json::from_slice::<CaptionUploads>(&stored).unwrap().captions.len(), STORED_CAPTIONS);
    assert!(service.try_wait().unwrap().is_none());
    service.kill().await.unwrap();
    scene.stop().await;
}
