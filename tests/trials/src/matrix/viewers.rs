//! One viewer for each output. Chromium is observed while it plays; the others capture first and decode afterwards.

use super::{
    browser::{Player, Tab},
    case::{Check, INTERRUPTION, Output, PageMode, Publisher, STILL},
    compare::compare,
    dropout::FAILURE,
    ffmpeg::{self, RAW_INPUT, RAW_OUTPUT, TRACKS},
    flv,
    judge::{self, Expected, FREEZE_MAX_MS, Fault, Playback, Verdict},
    lab::{Stream, poll},
    low_latency::Sections,
    publish::HESITATION,
    signal::{self, Layout},
};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use std::{io, net::SocketAddr, process::Stdio, time::Duration};
use tokio::{
    io::AsyncReadExt as _,
    process::ChildStdout,
    time::{Instant, sleep, sleep_until, timeout_at},
};

/// Viewers join a running stream, between two keyframes.
const JOIN_DELAY: Duration = Duration::from_millis(1_500);
/// How long after the encoder has read a frame it must have reached a viewer. This includes x264's lookahead.
const LATENCY_MAX: Duration = Duration::from_secs(3);
const HLS_LATENCY_MAX: Duration = Duration::from_secs(18);
/// HLS players join this long before an encoder fails, and the other viewers are playing by then.
const FAILURE_LEAD: Duration = Duration::from_secs(2);
const RECORDING_TIMEOUT: Duration = Duration::from_secs(30);
const TAKE_INTERVAL: Duration = Duration::from_secs(1);
const READ_BYTES: usize = 64 * 1_024;

/// When viewers join, and when the judged window is published.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Schedule {
    pub(crate) join: Instant,
    /// Shortly before the encoder fails or its video pauses, if it does; otherwise the same as `start`.
    pub(crate) lead_in: Instant,
    pub(crate) start: Instant,
    pub(crate) end: Instant,
}

impl Schedule {
    /// For a stream that has just gone live.
    pub(crate) fn from_now(stream: &Stream<'_>) -> Self {
        let now = Instant::now();
        let case = stream.case;
        let (join, delay) = if case.publisher == Publisher::Hesitant {
            (now, HESITATION)
        } else if matches!(case.publisher, Publisher::Reconnecting { .. }) {
            (now + JOIN_DELAY, INTERRUPTION)
        } else {
            (now + JOIN_DELAY, Duration::ZERO)
        };
        let at = |second: u32| now + delay + Duration::from_secs(second.into());
        let usual = at(if case.checks(Check::Still) { STILL.start - 1 } else { case.window.start });
        let lead_in = case.dropout().map_or(usual, |_| now + FAILURE - FAILURE_LEAD);
        Self { join, lead_in, start: at(case.window.start), end: at(case.window.end) }
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.end + LATENCY_MAX
    }
}

/// What a viewer has when the broadcast ends.
pub(crate) enum Capture {
    Played(Playback, Player),
    /// [`capture_file`] holds the bytes. These are the longest waits for them in the lead-in and in the window.
    Saved([Duration; 2]),
    Parts(Sections),
    Failed(Fault),
    /// The output exists only afterwards.
    Later,
}

pub(crate) fn capture_file(output: Output) -> String {
    format!("{}.capture", output.title())
}

/// Adds a restream to a free local port, on which [`watch`] will listen.
async fn add_restream(stream: &Stream<'_>) -> anyhow::Result<SocketAddr> {
    let address = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let body = json!({ "name": "Matrix", "url": format!("rtmp://{address}/live"), "stream_key": "copy" });
    stream.post("/outputs", Some(&body)).await?;
    Ok(address)
}

pub(crate) async fn watch(stream: &Stream<'_>, output: Output, schedule: Schedule) -> anyhow::Result<Capture> {
    let Stream { lab, id, .. } = stream;
    let edge = &lab.egress;
    if output != Output::Restream {
        sleep_until(schedule.join).await;
    }
    let raw = async |options: &str, url: String| {
        save(stream, output, &format!("{options} {RAW_INPUT} {url}"), schedule).await
    };
    match output {
        Output::Page => {
            let fragment = if stream.case.page == PageMode::WithoutWebrtc { "#without-webrtc" } else { "" };
            let request = json!({ "role": "page", "url": format!("{}/watch/{id}{fragment}", lab.origin) });
            in_browser(stream, output, &request, schedule).await
        }
        Output::Whep => {
            in_browser(stream, output, &json!({ "role": "whep", "url": stream.whep_url() }), schedule).await
        }
        Output::LlHls => Ok(match Sections::capture(stream, schedule.deadline()).await {
            Ok(sections) => Capture::Parts(sections),
            Err(error) => Capture::Failed(Fault::from(error)),
        }),
        Output::Hls => hls(stream, schedule).await,
        Output::Flv => raw("", format!("{}/live/{id}.flv", edge.http)).await,
        Output::Rtmp => raw("", format!("rtmp://{}/live/{id}", edge.rtmp)).await,
        Output::Srt => raw("", format!("{}&streamid=%23!::r=live/{id},m=request", stream.srt_url(edge))).await,
        Output::Restream => raw("-listen 1", format!("rtmp://{}/live/copy", add_restream(stream).await?)).await,
        Output::Recording | Output::Mp4 => Ok(Capture::Later),
    }
}

pub(crate) async fn in_browser(
    stream: &Stream<'_>,
    output: Output,
    request: &Value,
    schedule: Schedule,
) -> anyhow::Result<Capture> {
    let tab = stream.lab.browser.open(request).await?;
    let capture = observe(&tab, &stream.case.expected(output), schedule).await;
    tab.close().await?;
    capture
}

async fn observe(tab: &Tab<'_>, expected: &Expected, schedule: Schedule) -> anyhow::Result<Capture> {
    let mut playback = Playback::default();
    let last_frame = expected.frame_rate.map_or(u32::MAX, |rate| expected.window.end * rate + rate / 4);
    sleep_until(schedule.end).await;
    loop {
        sleep(TAKE_INTERVAL).await;
        let samples = tab.take().await?;
        let player = samples.player.clone();
        playback = tokio::task::spawn_blocking(move || samples.append_to(&mut playback).map(|()| playback)).await??;
        let deadline = schedule.end + if player.hls { HLS_LATENCY_MAX } else { LATENCY_MAX };
        if Instant::now() >= deadline || playback.frames.iter().any(|frame| frame.number >= Some(last_frame)) {
            return Ok(Capture::Played(playback, player));
        }
    }
}

/// Saves the bytes of a continuous stream, and times their arrival.
async fn save(stream: &Stream<'_>, output: Output, input: &str, schedule: Schedule) -> anyhow::Result<Capture> {
    let path = stream.dir.join(capture_file(output));
    let mut command = ffmpeg::command(&format!("{input} {RAW_OUTPUT} pipe:1"));
    let mut child = ffmpeg::spawn(command.stdout(Stdio::piped()), &path.with_extension("log"))?;
    let pipe = child.stdout.take().context("no pipe from FFmpeg")?;
    // In a task of its own, so that the work of other viewers and cases is not mistaken for a stall.
    let (chunks, longest_waits) = tokio::spawn(receive(pipe, schedule)).await??;
    tokio::task::spawn_blocking(move || std::fs::write(path, chunks.concat())).await??;
    Ok(Capture::Saved(longest_waits))
}

async fn receive(mut pipe: ChildStdout, schedule: Schedule) -> io::Result<(Vec<Vec<u8>>, [Duration; 2])> {
    let mut chunks = Vec::new();
    let mut buffer = vec![0; READ_BYTES];
    let mut previous = schedule.lead_in;
    let mut longest_waits = [Duration::ZERO; 2];
    let periods = [(schedule.lead_in, schedule.start), (schedule.start, schedule.end)];
    loop {
        let length = timeout_at(schedule.deadline(), pipe.read(&mut buffer)).await.unwrap_or(Ok(0))?;
        let now = if length == 0 { schedule.end } else { Instant::now() };
        for (longest, (from, to)) in longest_waits.iter_mut().zip(periods) {
            *longest = (now.clamp(from, to) - previous.clamp(from, to)).max(*longest);
        }
        previous = now;
        chunks.push(buffer[..length].to_vec());
        if length == 0 || Instant::now() >= schedule.deadline() {
            return Ok((chunks, longest_waits));
        }
    }
}

async fn hls(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<Capture> {
    // FFmpeg does not wait for a first segment, so it joins when some exist and starts with the oldest.
    sleep_until(schedule.lead_in).await;
    let path = stream.dir.join(capture_file(Output::Hls));
    let mut command = ffmpeg::command(&format!(
        "-live_start_index 0 -i {}/live/{}.m3u8 -t {}.5 {TRACKS} -c copy -copyinkf -flush_packets 1 -f mpegts",
        stream.lab.egress.http, stream.id, stream.case.window.end
    ));
    let mut child = ffmpeg::spawn(command.arg(&path), &path.with_extension("log"))?;
    if timeout_at(schedule.end + HLS_LATENCY_MAX, child.wait()).await.is_err() {
        child.kill().await?;
    }
    Ok(Capture::Saved([Duration::ZERO; 2]))
}

/// Ends the stream's recording, which would otherwise wait for the encoder to return, and returns it when it is ready.
pub(crate) async fn finish_recording(stream: &Stream<'_>) -> anyhow::Result<Value> {
    let newest = async || Some(stream.get("/recordings").await.ok()?["items"].get(0)?.clone());
    let recording = newest().await.context("nothing was recorded")?;
    if recording["state"] != "ready" {
        stream.post(&format!("/recordings/{}:stop", recording["id"].as_str().unwrap_or_default()), None).await?;
    }
    let ready =
        poll(RECORDING_TIMEOUT, async || newest().await.filter(|recording| recording["state"] == "ready")).await;
    ready.with_context(|| format!("the recording is not ready after {RECORDING_TIMEOUT:?}"))
}

/// Judges a capture after the broadcast. An error means that the output was unplayable.
pub(crate) async fn evaluate(stream: &Stream<'_>, output: Output, capture: Capture) -> anyhow::Result<Verdict> {
    let name = capture_file(output);
    let mut faults = Vec::new();
    let path = stream.dir.join(&name);
    let in_browser = matches!(capture, Capture::Played(..));
    let tracks = match stream.case.file().filter(|file| !file.pace.is_empty()) {
        _ if output != Output::Srt => TRACKS,
        Some(file) => &file.tracks,
        None => stream.case.selection.tracks(),
    };
    let decode = async |input: &str| ffmpeg::decode_tracks(input, tracks, &stream.dir, output.title()).await;
    let playback = match capture {
        Capture::Failed(fault) => return Ok(fault.into()),
        Capture::Played(playback, player) if stream.case.page == PageMode::RealTime => {
            ensure!(!player.hls, "it plays by HLS");
            if !playback.frames.iter().filter_map(|frame| frame.number).is_sorted() {
                faults.push(Fault::Other("the video steps back".into()));
            }
            playback
        }
        Capture::Played(playback, _) => playback,
        Capture::Parts(sections) => sections.decode(stream, &name).await?,
        Capture::Saved(longest_waits) => {
            let bytes = tokio::fs::read(&path).await.unwrap_or_default();
            let log = std::fs::read_to_string(path.with_extension("log"))?;
            ensure!(!bytes.is_empty(), "nothing arrived: {}", ffmpeg::last_message(&log));
            let [dropout_ms, wait_ms] = longest_waits.map(|wait| wait.as_secs_f64() * 1_000.0);
            let exceeded = stream.case.dropout().filter(|dropout| dropout_ms > dropout.allowance_ms());
            faults.extend(exceeded.map(|_| Fault::Stall(dropout_ms)));
            faults.extend((wait_ms > FREEZE_MAX_MS).then_some(Fault::Stall(wait_ms)));
            if output == Output::Flv && flv::announced_tracks(&bytes) != Some(flv::present_tracks(&bytes)) {
                faults.push(Fault::Other("the FLV header does not announce the tracks that follow".into()));
            }
            decode(&name).await?
        }
        Capture::Later if output == Output::Mp4 => {
            let recording = finish_recording(stream).await?;
            let response = stream.lab.http.get(recording["mp4"].as_str().context("no MP4 URL")?).send().await?;
            ensure!(response.status().is_success(), "the download answers {}", response.status());
            std::fs::write(&path, response.bytes().await?)?;
            decode(&name).await?
        }
        Capture::Later => decode(finish_recording(stream).await?["hls"].as_str().context("no playlist URL")?).await?,
    };
    if let Publisher::File(file) = stream.case.publisher.clone() {
        let mut verdict = tokio::task::spawn_blocking(move || compare(&playback, &file.reference, in_browser)).await?;
        verdict.faults.extend(faults);
        return Ok(verdict);
    }
    if let Some(dropout) = stream.case.dropout() {
        faults.extend(dropout.judge(&playback.frames, stream.case.clip.frame_rate, &stream.case.window));
    }
    if stream.case.checks(Check::Still) {
        faults.extend(judge::still(&playback, &STILL, &stream.case.clip));
    }
    let expected = stream.case.expected(output);
    let layout = stream.case.clip.layout;
    tokio::task::spawn_blocking(move || {
        let mut verdict = judge::judge(&playback, &expected);
        verdict.faults.extend(faults);
        if !verdict.faults.is_empty() {
            std::fs::write(path.with_extension("trace"), trace(&playback, layout))?;
        }
        Ok(verdict)
    })
    .await?
}

/// The frames and the audio that were presented, in order of time, for whoever investigates a failure.
pub(crate) fn trace(playback: &Playback, layout: Layout) -> String {
    let frames = playback
        .frames
        .iter()
        .map(|frame| (frame.at_ms, format!("frame {:?}, {} uninspected", frame.number, frame.uninspected)));
    let mut blocks = signal::analyse(&playback.audio, layout);
    blocks.dedup_by_key(|block| (block.tones, block.beep));
    let audio = blocks.iter().map(|block| (block.at_ms, format!("audio {:?}, beep {:?}", block.tones, block.beep)));
    let skews = playback.skews.iter().map(|(at_ms, skew)| (*at_ms, format!("receiver skew {skew:.0}")));
    let mut events: Vec<_> = frames.chain(audio).chain(skews).collect();
    events.sort_by(|a, b| a.0.total_cmp(&b.0));
    events.iter().map(|(at_ms, event)| format!("{at_ms:.0} {event}\n")).collect()
}
