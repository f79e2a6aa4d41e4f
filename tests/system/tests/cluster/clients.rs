//! Software that is not ours: FFmpeg and aiortc by `tests/clients/run`, and browsers by `tests/browser/run.mjs`.
use crate::support::{Scratch, Up, repository};
use proto::{session::Role, stream::Visibility};
use std::process::Stdio;
use tokio::process::Command;

/// The short form of `make test-web`: register, go live, watch, rotate, kick, history, share links. On real SRS where there is one.
#[tokio::test]
async fn chromium_publishes_and_watches() {
    let name = "chromium_publishes_and_watches";
    let Some(chromium) = chromium(name) else { return };
    let up = Up::start_default(&[]).await;
    let pictures = Scratch::new("screenshots");
    let output = Command::new("node")
        .arg(repository().join("tests/browser/run.mjs"))
        .arg("short")
        .env("KEYSTONE_URL", up.cluster.origin())
        .env("KEYSTONE_SCREENSHOTS", pictures.path())
        .env("CHROMIUM", chromium)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .expect("node is on the PATH: `make setup`");
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
    println!("{}", stdout.trim());
    up.stop().await;
}

#[tokio::test]
async fn chromiums_own_hls_player_joins_a_new_broadcast() {
    let Some(chromium) = chromium("chromiums_own_hls_player_joins_a_new_broadcast") else { return };
    let up = Up::start_default(&[]).await;
    let id = up.stream(Visibility::Public).await.id;
    let target = format!("{}?token={}", up.rtmp(0, &id), up.token(&id, Role::Publish).await.token);
    let inputs = "-v error -nostdin -re -f lavfi -i testsrc=s=64x48:r=30 -f lavfi -i sine";
    let args = format!("{inputs} -pix_fmt yuv420p -c:v libx264 -c:a aac -f flv {target}");
    let encoder = Command::new("ffmpeg").args(args.split(' ')).kill_on_drop(true).spawn().unwrap();
    up.live(&id).await;
    let urls = ["", "?format=ts"].map(|query| format!("{}/live/{id}.m3u8{query}", up.cluster.origin()));
    let mut player = Command::new("node");
    player.arg(repository().join("tests/browser/native-hls.mjs")).args(urls).env("CHROMIUM", chromium);
    let output = player.stdin(Stdio::null()).kill_on_drop(true).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    drop(encoder);
    up.stop().await;
}

/// The browser, with all that a run needs; `None` (and a word about it) where there is none.
pub(crate) fn chromium(test: &str) -> Option<&'static str> {
    let known = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];
    let Some(found) = known.into_iter().find(|path| std::path::Path::new(path).exists()) else {
        kit::testing::skipped(test, "Chromium is not installed: `make setup`");
        return None;
    };
    for (what, there) in [("web/dist/index.html", "make web"), ("web/node_modules/playwright-core", "make setup")] {
        assert!(repository().join(what).exists(), "{what} is missing: `{there}`");
    }
    Some(found)
}

/// Runs the clients that `only` names; each that this machine can run carries video and audio.
pub(crate) async fn third_party(up: &Up, only: &str, test: &str) {
    let output = Command::new("python3")
        .arg(repository().join("tests/clients/run"))
        .args(["--url", &up.cluster.origin(), "--only", only, "--seconds", "5"])
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .expect("python3 is on the PATH: `make setup`");
    let stdout = String::from_utf8_lossy(&output.stdout);
    println!("{}", stdout.trim());
    assert!(output.status.success(), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
    let lines: Vec<serde_json::Value> =
        stdout.lines().map(|line| serde_json::from_str(line).expect("one JSON object a line")).collect();
    assert!(!lines.is_empty(), "no client said anything");
    for line in &lines {
        if let Some(why) = line["skipped"].as_str() {
            kit::testing::skipped(&format!("{test}: {}", line["client"]), why);
        }
    }
}
