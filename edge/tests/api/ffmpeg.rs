//! How the edge starts ffmpeg, and the test of its encoder.

use super::helpers::{World, script::FfmpegScript, until};
use proto::fleet::EdgeInfo;
use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    process::{Command, Stdio},
};

async fn tested(world: &World) -> EdgeInfo {
    let edge = || world.truth.edges().into_iter().find(|edge| edge.encoder_test.is_some());
    until("the edge reports its encoder", || async { edge().is_some() }).await;
    edge().unwrap()
}

#[actix_web::test]
async fn edge_offers_its_budget_only_if_the_encoder_works() {
    let good = World::start().await;
    let bad = World::with(1, &[("EDGE_TRANSCODE_ENCODER", "h264_absent")]).await;
    let good = tested(&good).await;
    let bad = tested(&bad).await;
    assert!(good.transcoding.is_some() && bad.transcoding.is_none());
    let good = good.encoder_test.unwrap();
    let bad = bad.encoder_test.unwrap();
    assert_eq!((good.encoder.as_str(), good.error), ("libx264", None));
    assert!(bad.error.as_ref().unwrap().contains("Unknown encoder 'h264_absent'"), "{bad:?}");
}

#[actix_web::test]
async fn thumbnail_has_the_limits_of_a_transcoding_job() {
    // The limits are set before the first input.
    let script =
        FfmpegScript::new(r#"ffmpeg "$@" && { echo "$@"; env; cat /proc/$$/status /proc/$$/limits; } >report"#);
    let (name, folder) = script.paths();
    let paths = format!("{folder},/proc");
    let settings =
        [script.setting(), (name, paths.as_str()), ("EDGE_TRANSCODE_CORES", "off"), ("CUDA_VISIBLE_DEVICES", "1")];
    let world = World::with_segments(1, &settings).await;
    until("there is a thumbnail", || async { world.get(0, "/live/cam.jpg").await.status() == 200 }).await;
    let report = script.read("report").split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in ["-max_pixels", "Seccomp: 2", "Max data size 2147483648 2147483648", "CUDA_VISIBLE_DEVICES=1"] {
        assert!(report.contains(expected), "{expected} is not in {report}");
    }
    assert!(!report.contains("REDIS"), "{report}");
}

#[actix_web::test]
async fn processes_of_the_same_user_cannot_read_the_environment_of_the_edge() {
    const NOBODY: u32 = 65_534;
    let world = World::of_members(1, &[]).await;
    // Root may read every process, so the edge runs as another user, from a file that it need not be able to find.
    let program = fs::File::open(env!("CARGO_BIN_EXE_edge-gateway")).unwrap();
    let mut command = Command::new("setpriv");
    if rustix::process::geteuid().is_root() {
        command.args([format!("--reuid={NOBODY}"), format!("--regid={NOBODY}"), "--clear-groups".into()]);
    }
    command.args(["--pdeathsig", "KILL", "/proc/self/fd/0"]).stdin(program).stdout(Stdio::null());
    let mut edge = command.env_clear().envs(world.settings().iter().cloned()).spawn().unwrap();
    until("both edges are registered", || async { world.truth.edges().len() == 2 }).await;
    let owner = |name| fs::metadata(format!("/proc/{}/{name}", edge.id())).unwrap().uid();
    let owners = (owner("."), owner("environ"));
    edge.kill().unwrap();
    edge.wait().unwrap();
    assert!(owners.0 != 0 && owners.1 == 0, "the process and its environment belong to {owners:?}");
}
