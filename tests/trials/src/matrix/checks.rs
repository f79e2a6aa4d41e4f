//! What is verified besides the playback of the outputs.

use super::{
    browser::{Player, Samples},
    case::{Check, Output, STILL},
    clip::Clip,
    ffmpeg, flv,
    judge::{self, Expected, Fault, Playback, Verdict},
    lab::{Stream, poll},
    low_latency, nodes,
    viewers::{Capture, Schedule, capture_file, finish_recording, in_browser, trace},
};
use crate::media::{self, PlayOptions};
use anyhow::{Context as _, ensure};
use proto::session::{Protocol, Role};
use reqwest::Method;
use serde_json::{Value, json};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

const HEALTH_TIMEOUT: Duration = Duration::from_secs(8);
const SESSIONS_TIMEOUT: Duration = Duration::from_secs(4);
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(15);
/// The first viewer joins this long after a keyframe, so that waiting for the next one would fail.
const STARTUP_PHASE: Duration = Duration::from_millis(300);
/// Edges report a session's rendition every 5 s.
const RENDITION_TIMEOUT: Duration = Duration::from_secs(6);
const STILL_START_TIMEOUT: Duration = Duration::from_secs(1);
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);
/// SRS sends a NAL unit of this size as one FU-A fragment with both the start and the end bit.
const SINGLE_FRAGMENT_NAL_BYTES: usize = 1_201;
const HIGH_BITRATE_MIN: u64 = 48_000_000;
const OPUS_PACKETS_PER_SECOND: u32 = 50;

/// Runs a check that needs the stream to be live, or returns `None`.
pub(crate) async fn while_live(
    stream: &Stream<'_>,
    check: Check,
    schedule: Schedule,
) -> Option<anyhow::Result<Verdict>> {
    let result = match check {
        Check::Aiortc => return Some(aiortc(stream, schedule).await),
        Check::Str0m => return Some(str0m(stream, schedule).await),
        Check::HlsJs => return Some(hls_js(stream, schedule).await),
        Check::Startup => return Some(startup(stream, schedule).await),
        Check::Tracks(check) => return check.while_live(stream, schedule).await,
        Check::Still => still_viewer(stream, schedule).await,
        Check::Delivery => delivery(stream, schedule).await,
        Check::Continuity => continuity(stream, schedule).await,
        Check::FrozenNode => nodes::freeze(stream, schedule).await,
        Check::Overload => nodes::overload(stream, schedule).await,
        Check::Health => {
            let health = async || compare_warnings(&stream.get("/health").await?, stream.case.warnings);
            eventually(schedule.end, HEALTH_TIMEOUT, health).await
        }
        Check::Sessions => {
            eventually(schedule.end - SESSIONS_TIMEOUT, SESSIONS_TIMEOUT, async || sessions(stream).await).await
        }
        Check::Segments => {
            tokio::try_join!(segments(stream, "fmp4", schedule), segments(stream, "ts", schedule)).map(drop)
        }
        Check::Rendition => {
            eventually(schedule.end - SESSIONS_TIMEOUT, RENDITION_TIMEOUT, async || rendition(stream).await).await
        }
        Check::Cleanup
        | Check::Thumbnails
        | Check::Captions
        | Check::CaptionsButton
        | Check::NalSize
        | Check::Shape
        | Check::Bitrate => return None,
    };
    Some(result.map(|()| Verdict::default()))
}

/// Runs one of the other checks.
pub(crate) async fn afterwards(stream: &Stream<'_>, check: Check, player: &Player) -> anyhow::Result<Verdict> {
    let flv = stream.dir.join(capture_file(Output::Flv));
    match check {
        Check::Tracks(check) => check.afterwards(stream).await?,
        Check::CaptionsButton => ensure!(player.captions_button, "the player has no captions button"),
        Check::Captions => {
            for output in [Output::Flv, Output::LlHls, Output::Hls, Output::Restream, Output::Mp4] {
                let bytes = std::fs::read(stream.dir.join(capture_file(output)))?;
                ensure!(bytes.windows(4).any(|bytes| bytes == flv::CAPTIONS_IDENTIFIER), "none in {}", output.title());
            }
        }
        Check::Cleanup => {
            let closed = async || {
                let open = stream.open_sessions().await?;
                let is_flv = |session: &Value| session["protocol"] == Protocol::HttpFlv.as_str();
                ensure!(!open.iter().any(is_flv), "the session of an FLV viewer that has left is still open");
                Ok(())
            };
            eventually(Instant::now(), CLEANUP_TIMEOUT, closed).await?;
        }
        Check::Thumbnails => {
            let recording = finish_recording(stream).await?;
            let url = recording["picture"].as_str().context("no thumbnail URL")?;
            for second in (1..stream.case.window.end).step_by(4) {
                let status = stream.lab.http.get(url).query(&[("at", second)]).send().await?.status();
                ensure!(status.is_success(), "{status} for second {second}");
            }
        }
        Check::NalSize => {
            let options = "-ss 6 -t 4 -c copy -f h264 pipe:1".split(' ');
            let video = ffmpeg::run(ffmpeg::command("-i").arg(flv).args(options)).await?;
            let found = media::nal_units(&video).any(|unit| unit.len() == SINGLE_FRAGMENT_NAL_BYTES);
            ensure!(found, "the window has no NAL unit of {SINGLE_FRAGMENT_NAL_BYTES} bytes");
        }
        Check::Shape => {
            for output in [Output::Flv, Output::Hls, Output::Mp4] {
                let mut probe =
                    ffmpeg::program("ffprobe", "-v error -select_streams v -show_entries stream=display_aspect_ratio");
                let shape = String::from_utf8(ffmpeg::run(probe.arg(stream.dir.join(capture_file(output)))).await?)?;
                ensure!(shape.contains("=16:9"), "{} is not 16:9", output.title());
            }
            ensure!(
                (player.aspect - 16.0 / 9.0).abs() < 0.02,
                "the page shows an aspect ratio of {:.2}",
                player.aspect
            );
        }
        Check::Bitrate => {
            let bitrate = flv.metadata()?.len() * 8 / u64::from(stream.case.window.end);
            ensure!(bitrate >= HIGH_BITRATE_MIN, "the FLV viewer received {bitrate} bit/s");
        }
        Check::Health
        | Check::Sessions
        | Check::Aiortc
        | Check::Str0m
        | Check::HlsJs
        | Check::Startup
        | Check::Continuity
        | Check::Rendition
        | Check::Still
        | Check::Delivery
        | Check::FrozenNode
        | Check::Overload
        | Check::Segments => {
            anyhow::bail!("this check needs a live stream")
        }
    }
    Ok(Verdict::default())
}

/// Saves the stream's health with the captures, because it explains most failures of a file.
async fn delivery(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    sleep_until(schedule.end).await;
    let health = stream.get("/health").await?;
    std::fs::write(stream.dir.join("health.json"), format!("{health:#}"))?;
    let mut warnings = health["warnings"].as_array().context("health has no warnings")?.iter();
    warnings
        .find(|warning| warning["code"] == "no_output")
        .map_or(Ok(()), |warning| anyhow::bail!("{}", warning["message"]))
}

async fn rendition(stream: &Stream<'_>) -> anyhow::Result<()> {
    let name = stream.case.rendition().context("the case has no rendition")?.as_str();
    let has_it = |session: &Value| session["protocol"] == Protocol::Webrtc.as_str() && session["rendition"] == name;
    ensure!(stream.open_sessions().await?.iter().any(has_it), "no WebRTC viewer gets {name}");
    Ok(())
}

/// Repeats a check from `start` on until it holds, and otherwise returns its last error.
async fn eventually(
    start: Instant,
    timeout: Duration,
    check: impl AsyncFn() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    sleep_until(start).await;
    match poll(timeout, async || check().await.ok()).await {
        Some(()) => Ok(()),
        None => check().await,
    }
}

/// Health must report each expected code, and no false alarm. Stalls depend on the machine, and are ignored.
fn compare_warnings(health: &Value, expected: &[&str]) -> anyhow::Result<()> {
    let status = health["status"].as_str().unwrap_or_default();
    ensure!(["good", "warning", "error"].contains(&status), "the status is {status:?}");
    let warnings = health["warnings"].as_array().into_iter().flatten();
    let codes: Vec<_> =
        warnings.filter_map(|warning| warning["code"].as_str()).filter(|code| *code != "stalls").collect();
    let complete = expected.iter().all(|wanted| codes.contains(wanted));
    let exact = codes.iter().all(|code| expected.contains(code));
    ensure!(complete && exact, "reports {codes:?} instead of {expected:?}");
    Ok(())
}

/// Each client must be one session, on the node that placement names.
async fn sessions(stream: &Stream<'_>) -> anyhow::Result<()> {
    let case = stream.case;
    let route = stream.accounts.admin.value(Method::GET, &format!("/v1/streams/{}/route", stream.id), None).await?;
    let node = route["placement"]["node"].as_str().context("no placement")?;
    let open = stream.open_sessions().await?;
    let mut expected = vec![(Role::Publish, case.protocol, 1)];
    // These cases have ideal input, so every viewer is playing, and the page by WebRTC.
    if case.checks(Check::Aiortc) {
        expected.extend([
            (Role::Play, Protocol::Webrtc, 4),
            (Role::Play, Protocol::Hls, 2),
            (Role::Play, Protocol::HttpFlv, 1 + usize::from(case.checks(Check::Cleanup))),
            (Role::Play, Protocol::Rtmp, 1),
            (Role::Play, Protocol::Srt, 1),
        ]);
    }
    for (role, protocol, count) in expected {
        let role = role.as_str();
        let protocol = protocol.as_str();
        let matching = open.iter().filter(|session| session["role"] == role && session["protocol"] == protocol);
        let nodes: Vec<_> = matching.map(|session| session["node"].as_str().unwrap_or_default()).collect();
        ensure!(nodes == vec![node; count], "expected {count} {protocol} {role} sessions on {node}, found {nodes:?}");
    }
    Ok(())
}

/// An encoder's failure must leave one broadcast, one recording, every viewer's session and a live restream.
async fn continuity(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    sleep_until(schedule.lead_in + Duration::from_secs(1)).await;
    let mut viewers = stream.open_sessions().await?;
    viewers.retain(|session| session["role"] == Role::Play.as_str());
    ensure!(!viewers.is_empty(), "no viewer has a session before the failure");
    sleep_until(schedule.end - Duration::from_secs(1)).await;
    let open = stream.open_sessions().await?;
    for viewer in viewers {
        ensure!(open.iter().any(|session| session["id"] == viewer["id"]), "a {} session has ended", viewer["protocol"]);
    }
    for list in ["broadcasts", "recordings"] {
        let count = stream.get(&format!("/{list}")).await?["items"].as_array().map_or(0, Vec::len);
        ensure!(count == 1, "{count} {list}");
    }
    let outputs = stream.get("/outputs").await?;
    let health = stream.get("/health").await?;
    ensure!(outputs["items"][0]["state"] == "live", "the restream is {}", outputs["items"][0]["state"]);
    let backup = stream.case.dropout().is_some_and(|dropout| dropout.backup);
    ensure!((health["active_encoder"] == "backup") == backup, "the active encoder is {}", health["active_encoder"]);
    Ok(())
}

/// hls.js joins before the encoder fails, and must show the frames of the window. It may pause to refill its buffer.
async fn hls_js(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<Verdict> {
    sleep_until(schedule.lead_in).await;
    let request = json!({ "role": "hls", "url": format!("{}/live/{}.m3u8", stream.lab.origin, stream.id) });
    let Capture::Played(playback, _) = in_browser(stream, Output::Hls, &request, schedule).await? else {
        anyhow::bail!("nothing was played");
    };
    let mut verdict = judge::judge(&playback, &Expected { layout: None, ..stream.case.expected(Output::Hls) });
    verdict.faults.retain(|fault| !matches!(fault, Fault::Freeze(_) | Fault::Speed(_)));
    if stream.case.checks(Check::Still) {
        verdict.faults.extend(judge::still(&playback, &STILL, &Clip { audio: None, ..stream.case.clip }));
    }
    let path = stream.dir.join("hls.js.trace");
    let layout = stream.case.clip.layout;
    tokio::task::spawn_blocking(move || std::fs::write(path, trace(&playback, layout))).await??;
    Ok(verdict)
}

/// An edge's first WHEP viewer must get a keyframe at once, and every frame up to the next.
async fn startup(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<Verdict> {
    sleep_until(schedule.start + STARTUP_PHASE).await;
    let local_ip = Some(stream.lab.ingest_rtc.ip());
    let started = Instant::now();
    let viewer = media::play(PlayOptions { url: stream.whep_url(), local_ip, ..PlayOptions::default() }).await?;
    viewer.until(STARTUP_TIMEOUT, |stats| stats.keyframes > 0).await?;
    let wait_ms = started.elapsed().as_secs_f64() * 1_000.0;
    let stats = viewer.until(STARTUP_TIMEOUT, |stats| stats.keyframes > 1).await?;
    viewer.stop().await?;
    let gop = stream.case.window.len() as u64 * u64::from(stream.case.clip.frame_rate);
    ensure!(stats.frames_video > gop && stats.gaps + stats.frames_bad == 0, "the first GOP is incomplete");
    Ok(if wait_ms > judge::FREEZE_MAX_MS { Fault::Stall(wait_ms).into() } else { Verdict::default() })
}

/// A WHEP viewer who joins in the middle of a pause must get a keyframe.
async fn still_viewer(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    sleep_until(schedule.start - Duration::from_secs(STILL.len() as u64 / 2)).await;
    let local_ip = Some(stream.lab.ingest_rtc.ip());
    let viewer = media::play(PlayOptions { url: stream.whep_url(), local_ip, ..PlayOptions::default() }).await?;
    viewer.until(STILL_START_TIMEOUT, |stats| stats.keyframes > 0).await?;
    Ok(viewer.stop().await.map(drop)?)
}

/// An FLV viewer behind Caddy that leaves only when the stream is `offline`, for [`Check::Cleanup`].
pub(crate) async fn linger(stream: &Stream<'_>, offline: &CancellationToken) -> anyhow::Result<()> {
    let url = format!("{}/live/{}.flv", stream.lab.origin, stream.id);
    let mut response = stream.lab.http.get(url).send().await?.error_for_status()?;
    while let Some(Ok(Some(_))) = offline.run_until_cancelled(response.chunk()).await {}
    Ok(())
}

/// Requests each part, segment and initialization section from both edges as soon as one lists it.
async fn segments(stream: &Stream<'_>, format: &str, schedule: Schedule) -> anyhow::Result<()> {
    let mut follower = low_latency::open(stream, &format!("?format={format}"), schedule.end).await?;
    let mut requested = BTreeSet::new();
    while Instant::now() < schedule.deadline() {
        let parts = follower.reload().await?;
        let listed = parts.iter().chain(follower.playlist().segments());
        for uri in listed.flat_map(|media| media.init.iter().chain([&media.uri])) {
            if requested.insert(uri.clone()) {
                ensure!(follower.is_identical(uri).await?, "the edges serve different bytes for {uri}");
            }
        }
    }
    ensure!(!requested.is_empty(), "no segment was listed");
    Ok(())
}

async fn aiortc(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<Verdict> {
    let file = stream.dir.join("aiortc.json");
    let seconds = (schedule.end - Instant::now()).as_secs() + 2;
    let args = format!(
        "tests/clients/python/aiortc_client.py play {} --seconds {seconds} --wait 2 --samples",
        stream.whep_url()
    );
    ffmpeg::run(ffmpeg::program(stream.lab.python(), &args).arg(&file).current_dir(stream.lab.root)).await?;
    // aiortc starts the timestamps of each track at zero.
    let expected = Expected { synchronized: false, ..stream.case.expected(Output::Whep) };
    tokio::task::spawn_blocking(move || {
        let mut playback = Playback::default();
        serde_json::from_slice::<Samples>(&std::fs::read(file)?)?.append_to(&mut playback)?;
        Ok(judge::judge(&playback, &expected))
    })
    .await?
}

/// This client does not decode, so its frames are only parsed and counted.
async fn str0m(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<Verdict> {
    sleep_until(schedule.join).await;
    let local_ip = Some(stream.lab.ingest_rtc.ip());
    let viewer = media::play(PlayOptions { url: stream.whep_url(), local_ip, ..PlayOptions::default() }).await?;
    sleep_until(schedule.start).await;
    let before = viewer.stats();
    // Frames may arrive in bursts, as long as those are shorter than a freeze.
    sleep_until(schedule.end + Duration::from_secs_f64(judge::FREEZE_MAX_MS / 1_000.0)).await;
    let after = viewer.stop().await?;
    ensure!(after.frames_bad == before.frames_bad, "frames are malformed");
    let seconds = stream.case.window.end - stream.case.window.start;
    let tracks = [
        (after.frames_video - before.frames_video, seconds * stream.case.clip.frame_rate),
        (after.frames_audio - before.frames_audio, seconds * OPUS_PACKETS_PER_SECOND),
    ];
    Ok(match tracks.into_iter().find(|&(shown, expected)| !judge::enough_frames(shown, expected.into())) {
        Some((shown, expected)) => Fault::MissingFrames { shown: shown.try_into()?, expected }.into(),
        None if after.gaps != before.gaps => Fault::Slow("packets are missing".into()).into(),
        None => Verdict::default(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn health_must_report_exactly_the_expected_warnings() {
        let health = json!({ "status": "warning", "warnings": [{ "code": "b_frames" }, { "code": "stalls" }] });
        assert!(compare_warnings(&health, &["b_frames"]).is_ok());
        assert!(compare_warnings(&health, &[]).is_err());
        assert!(compare_warnings(&health, &["b_frames", "no_audio"]).is_err());
        assert!(compare_warnings(&json!({ "status": "pending", "warnings": [] }), &[]).is_err());
    }
}
