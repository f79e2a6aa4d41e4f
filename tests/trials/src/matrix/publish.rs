//! The publishers.

use super::{
    EdgeAddress,
    case::{BrowserVideo, Case, Credential, INTERRUPTION, INTERRUPTION_SECOND, Publisher},
    clip::Clip,
    documented,
    dropout::{Dropout, FAILURE, RETURN},
    ffmpeg::{self, RAW_INPUT, RAW_OUTPUT},
    flv::{self, Edit, Tag},
    lab::Stream,
    signal::{HEIGHT, SAMPLE_RATE, WIDTH},
    sources::{self, Server},
    whip,
};
use crate::link::{Conditions, Link, Relay};
use anyhow::{Context as _, bail, ensure};
use data_encoding::BASE64;
use proto::session::Protocol;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, Command},
    time::{Instant, sleep, sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;

/// How long a hesitant publisher is connected without sending.
pub(crate) const HESITATION: Duration = Duration::from_secs(3);
/// A backup connects when the primary is live.
const BACKUP_START: Duration = Duration::from_secs(3);
const EXIT_TIMEOUT: Duration = Duration::from_secs(3);
pub(crate) const CLIP_CACHE: &str = ".keystone/matrix-clips";
const LOG: &str = "publisher.log";

/// The files that a case publishes, encoded now if they are not cached.
pub(crate) async fn clips(case: &Case, root: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let clip = case.clip;
    let container = if case.protocol == Protocol::Srt { "ts" } else { "flv" };
    let wanted = match &case.publisher {
        Publisher::Pulled(Server::GstreamerCamera) => vec![(clip, "mov")],
        Publisher::Edited(_) | Publisher::Pulled(_) => vec![(clip, "flv")],
        Publisher::Ffmpeg(_)
        | Publisher::Lossy
        | Publisher::Unpaced
        | Publisher::Hesitant
        | Publisher::SrtLiveTransmit => {
            vec![(clip, container)]
        }
        Publisher::Reconnecting { first } => vec![(*first, container), (clip, "mp4")],
        Publisher::ChangingAudio { first } => vec![(*first, "flv"), (clip, "flv")],
        Publisher::Failing(_) => vec![(Clip::CLEAN, "flv"), (clip, "flv")],
        Publisher::Chromium(_) | Publisher::File(_) => Vec::new(),
        Publisher::Enhanced(_) | Publisher::Gstreamer | Publisher::Documented(_) | Publisher::Str0m { .. } => {
            vec![(clip, "mp4")]
        }
    };
    let mut files = Vec::new();
    for (clip, extension) in wanted {
        let file = clip.file(&root.join(CLIP_CACHE), extension).await;
        files.push(file.with_context(|| format!("encoding the clip of {}", case.name))?);
    }
    Ok(files)
}

/// Publishes until `stop` is cancelled, then disconnects cleanly. Ending earlier is an error.
pub(crate) async fn publish(stream: &Stream<'_>, stop: &CancellationToken) -> anyhow::Result<()> {
    let files = clips(stream.case, stream.lab.root).await?;

    let spawn = |mut command: Command| ffmpeg::spawn(command.current_dir(&stream.dir), &stream.dir.join(LOG));
    let run = async |command| supervise(stream, spawn(command)?, stop).await;
    match &stream.case.publisher {
        Publisher::Ffmpeg(options) => run(copy(stream, "", &files[0], options)).await,
        Publisher::Enhanced(options) => {
            run(stream.lab.with_recent_ffmpeg(&copy(stream, "", &files[0], options)).await?).await
        }
        Publisher::Edited(edit) => send_tags(stream, &files[0], Some(*edit), Duration::ZERO, stop).await,
        Publisher::Hesitant => send_tags(stream, &files[0], None, HESITATION, stop).await,
        Publisher::ChangingAudio { .. } if stream.case.protocol == Protocol::Srt => {
            run(copy(stream, "", &join_audio(stream, &files).await?, "")).await
        }
        Publisher::ChangingAudio { .. } => {
            let joined = stream.dir.join("joined.flv");
            std::fs::write(&joined, flv::with_first_audio(&std::fs::read(&files[0])?, &std::fs::read(&files[1])?))?;
            send_tags(stream, &joined, None, Duration::ZERO, stop).await
        }
        Publisher::Failing(dropout) => fail_and_continue(stream, &files, *dropout, stop).await,
        Publisher::Reconnecting { .. } => {
            // As if the encoder had been running for a minute, so that its timestamps go far back when it returns.
            let length = format!("-t {INTERRUPTION_SECOND}");
            let mut first = spawn(copy(stream, &length, &files[0], "-output_ts_offset 60"))?;
            ensure!(first.wait().await?.success(), "{}", last_message(stream));
            sleep(INTERRUPTION).await;
            run(copy(stream, &format!("-ss {INTERRUPTION_SECOND}"), &files[1], "")).await
        }
        Publisher::Unpaced => {
            let mut command = ffmpeg::command("-i");
            ffmpeg::run(command.arg(&files[0]).args(["-c", "copy", "-f", "flv", &rtmp_url(stream)])).await.map(drop)
        }
        Publisher::Lossy => {
            let link = Link::new(Conditions { loss_percent: 5, ..Conditions::REMOTE }, 1);
            let relay = Relay::udp(stream.lab.ingest.srt.parse()?, link).await?;
            let mut command = ffmpeg::command("-re -i");
            command.arg(&files[0]).args(["-c", "copy", "-f", "mpegts", "-srt_streamid", &identity(stream)]);
            command.arg(format!("srt://{}", relay.address));
            run(command).await
        }
        Publisher::File(file) if file.pace.is_empty() => {
            run(copy_tracks(stream, "-stream_loop -1", &file.path, &file.tracks)).await
        }
        Publisher::File(file) => {
            let identity = identity(stream) + &file.selection;
            let url = stream.srt_url(&stream.lab.ingest);
            let mut command =
                ffmpeg::command(&format!("{RAW_INPUT} pipe:0 {RAW_OUTPUT} -srt_streamid {identity} {url}"));
            command.stdin(Stdio::piped());
            let mut child = spawn(command)?;
            let send = file.clone().send(child.stdin.take().context("no pipe to FFmpeg")?);
            tokio::spawn(stop.clone().run_until_cancelled_owned(send));
            supervise(stream, child, stop).await
        }
        Publisher::Pulled(server) => sources::serve(stream, *server, &files[0], stop).await,
        Publisher::Gstreamer => run(gstreamer(stream, &files[0])).await,
        Publisher::SrtLiveTransmit => srt_live_transmit(stream, &files[0], stop).await,
        Publisher::Documented(line) => run(documented_command(stream, line, &files[0]).await?).await,
        Publisher::Str0m { lost_hellos } => whip::publish(stream, &files[0], *lost_hellos, stop).await,
        Publisher::Chromium(encoding) => chromium(stream, *encoding, stop).await,
    }
}

async fn chromium(stream: &Stream<'_>, encoding: BrowserVideo, stop: &CancellationToken) -> anyhow::Result<()> {
    let clip = stream.case.clip;
    let (video, audio) = tokio::task::spawn_blocking(move || clip.raw()).await?;
    let signal = json!({
        "video": BASE64.encode(&video), "width": WIDTH, "height": HEIGHT, "frameRate": clip.frame_rate,
        "audio": BASE64.encode(&audio), "sampleRate": SAMPLE_RATE, "channels": clip.layout.channels(),
        "encoding": encoding,
    });
    let request = json!({ "role": "whip", "url": whip_url(stream), "token": stream.key, "signal": signal });
    let tab = stream.lab.browser.open(&request).await?;
    stop.cancelled().await;
    tab.close().await
}

async fn supervise(stream: &Stream<'_>, mut child: Child, stop: &CancellationToken) -> anyhow::Result<()> {
    if stop.run_until_cancelled(child.wait()).await.is_some() {
        bail!("it exited early: {}", last_message(stream));
    }
    signal(&child, Signal::INT)?;
    if timeout(EXIT_TIMEOUT, child.wait()).await.is_err() {
        child.kill().await?;
    }
    Ok(())
}

fn signal(child: &Child, signal: Signal) -> anyhow::Result<()> {
    let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("the publisher has exited")?;
    Ok(kill_process(pid, signal)?)
}

fn last_message(stream: &Stream<'_>) -> String {
    let log = std::fs::read_to_string(stream.dir.join(LOG)).unwrap_or_default();
    ffmpeg::last_message(log.lines().find(|line| line.contains("Server error")).unwrap_or(&log))
}

/// The RTMP stream name or the SRT stream ID.
fn identity(stream: &Stream<'_>) -> String {
    let Stream { id, key, case, .. } = stream;
    let standard = if case.protocol == Protocol::Srt {
        format!("#!::r=live/{id},m=publish,token={key}{}", case.selection.option())
    } else {
        format!("{id}?token={key}")
    };
    let encode = |c: char| if "#!:=/,".contains(c) { format!("%{:02X}", u32::from(c)) } else { c.to_string() };
    match case.credential {
        Credential::Standard | Credential::WithPassphrase => standard,
        Credential::KeyAlone => key.clone(),
        Credential::KeyAsUser => format!("#!::u={key},maker_uuid=1"),
        Credential::TrailingSpace => standard + " ",
        Credential::PercentEncoded => standard.chars().map(encode).collect(),
    }
}

fn rtmp_url(stream: &Stream<'_>) -> String {
    format!("rtmp://{}/live/{}", stream.lab.ingest.rtmp, identity(stream))
}

/// An FFmpeg that publishes the FLV on its standard input. By RTMP, the tags are sent as they are.
fn sender(stream: &Stream<'_>, edge: &EdgeAddress, backup: bool) -> Command {
    let identity = identity(stream);
    ffmpeg::command(&if stream.case.protocol == Protocol::Srt {
        let url = stream.srt_url(edge);
        let role = if backup { ",backup=1" } else { "" };
        format!(
            "-analyzeduration 1 -fpsprobesize 0 -f flv -i pipe:0 -c copy -f mpegts -srt_streamid {identity}{role} {url}"
        )
    } else {
        let role = if backup { "&backup=1" } else { "" };
        format!("{RAW_INPUT} pipe:0 {RAW_OUTPUT} rtmp://{}/live/{identity}{role}", edge.rtmp)
    })
}

pub(super) fn whip_url(stream: &Stream<'_>) -> String {
    format!("{}/rtc/v1/whip/{}", stream.lab.ingest.http, stream.id)
}

fn copy(stream: &Stream<'_>, input_options: &str, file: &Path, output_options: &str) -> Command {
    copy_tracks(stream, input_options, file, &format!("-map 0 {output_options}"))
}

fn copy_tracks(stream: &Stream<'_>, input_options: &str, file: &Path, output_options: &str) -> Command {
    let mut command = ffmpeg::command(&format!("-re {input_options} -i"));
    command.arg(file).args(["-c", "copy"]);
    command.args(output_options.split_whitespace());
    // As an option, the identity is sent byte for byte. In a URL, FFmpeg may trim or decode it.
    if stream.case.protocol == Protocol::Srt {
        command.args(["-f", "mpegts", "-srt_streamid", &identity(stream), &stream.srt_url(&stream.lab.ingest)]);
    } else {
        let server = format!("rtmp://{}/live", stream.lab.ingest.rtmp);
        command.args(["-f", "flv", "-rtmp_app", "live", "-rtmp_playpath", &identity(stream), &server]);
    }
    command
}

async fn send_tags(
    stream: &Stream<'_>,
    file: &Path,
    edit: Option<Edit>,
    delay: Duration,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let edit = move |mut tag: Tag| {
        let due = edit.map_or(tag.timestamp, |edit| edit.due(&tag));
        let is_sent = edit.is_none_or(|edit| !edit.omits(&tag));
        edit.inspect(|edit| edit.apply(&mut tag));
        is_sent.then_some((due, tag))
    };
    let command = sender(stream, &stream.lab.ingest, false);
    supervise(stream, spawn_sender(stream, command, file, Instant::now() + delay, edit, stop)?, stop).await
}

/// Starts a [`sender`]. Until `stop`, each tag of `file` passes `edit`, which also says how many milliseconds after `start` it is sent.
fn spawn_sender(
    stream: &Stream<'_>,
    mut command: Command,
    file: &Path,
    start: Instant,
    edit: impl Fn(Tag) -> Option<(u32, Tag)> + Send + 'static,
    stop: &CancellationToken,
) -> anyhow::Result<Child> {
    let mut child = ffmpeg::spawn(command.stdin(Stdio::piped()), &stream.dir.join(LOG))?;
    let mut pipe = child.stdin.take().context("no pipe to FFmpeg")?;
    let file = std::fs::read(file)?;
    let send = async move {
        pipe.write_all(&file[..flv::HEADER_BYTES]).await?;
        // A delayed tag waits here while later ones of the file pass it.
        let mut waiting = BTreeMap::new();
        for (index, tag) in flv::tags(&file).enumerate() {
            let reached = tag.timestamp;
            waiting.extend(edit(tag).map(|(due, tag)| ((due, index), tag)));
            while let Some(next) = waiting.first_entry().filter(|next| next.key().0 <= reached) {
                let ((due, _), tag) = next.remove_entry();
                sleep_until(start + Duration::from_millis(due.into())).await;
                pipe.write_all(&tag.to_bytes()).await?;
            }
        }
        anyhow::Ok(())
    };
    // In a task of its own, so that other work does not delay the tags. It fails only if FFmpeg exits, which the caller sees.
    tokio::spawn(stop.clone().run_until_cancelled_owned(send));
    Ok(child)
}

/// The second encoder joins the running clip through the other edge, with timestamps from zero.
async fn fail_and_continue(
    stream: &Stream<'_>,
    files: &[PathBuf],
    dropout: Dropout,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let start = Instant::now();
    let unedited = |tag: Tag| Some((tag.timestamp, tag));
    let first = spawn_sender(stream, sender(stream, &stream.lab.ingest, false), &files[0], start, unedited, stop)?;
    let fail = async {
        sleep_until(start + FAILURE).await;
        signal(&first, if dropout.freezes { Signal::STOP } else { Signal::KILL })
    };
    let second = async {
        let joins = if dropout.backup { BACKUP_START } else { RETURN };
        let command = sender(stream, &stream.lab.egress, dropout.backup);
        let skipped_ms = u32::try_from(joins.as_millis())?;
        let rebase = move |mut tag: Tag| {
            let due = tag.timestamp;
            tag.timestamp = if tag.is_header() { 0 } else { due.checked_sub(skipped_ms)? };
            Some((due, tag))
        };
        sleep_until(start + joins).await;
        supervise(stream, spawn_sender(stream, command, &files[1], start, rebase, stop)?, stop).await
    };
    tokio::try_join!(fail, second).map(drop)
}

fn gstreamer(stream: &Stream<'_>, file: &Path) -> Command {
    let sink = if stream.case.protocol == Protocol::Srt {
        format!("mpegtsmux name=mux ! srtsink uri=srt://{} streamid=\"{}\"", stream.lab.ingest.srt, identity(stream))
    } else {
        format!("flvmux name=mux streamable=true ! rtmp2sink location={}", rtmp_url(stream))
    };
    // Parameter sets precede every keyframe, as from a live encoder.
    let tracks = "demux.video_0 ! queue ! h264parse config-interval=-1 ! mux. demux.audio_0 ! queue ! aacparse ! mux.";
    let mut command = ffmpeg::program("gst-launch-1.0", &format!("-q {sink} {tracks} filesrc"));
    command.arg(format!("location={}", file.display())).args(["!", "qtdemux", "name=demux"]);
    command
}

async fn srt_live_transmit(stream: &Stream<'_>, file: &Path, stop: &CancellationToken) -> anyhow::Result<()> {
    let udp = std::net::UdpSocket::bind("127.0.0.1:0")?.local_addr()?;
    let log = stream.dir.join(LOG);
    let url = format!("{}&streamid={}", stream.srt_url(&stream.lab.ingest), identity(stream));
    let mut transmit = ffmpeg::program("srt-live-transmit", &format!("-q -autoreconnect:no udp://{udp} {url}"));
    let transmit = ffmpeg::spawn(&mut transmit, &log)?;
    let mut source = ffmpeg::command("-re -i");
    source.arg(file).args(["-c", "copy", "-f", "mpegts", &format!("udp://{udp}?pkt_size=1316")]);
    let _source = ffmpeg::spawn(&mut source, &log)?;
    supervise(stream, transmit, stop).await
}

async fn documented_command(stream: &Stream<'_>, line: &str, file: &Path) -> anyhow::Result<Command> {
    std::fs::copy(file, stream.dir.join(documented::INPUT))?;
    let mut command = ffmpeg::program("ffmpeg", "-loglevel error");
    command.args(documented::arguments(line, &stream.lab.ingest, &stream.id, &stream.key)?);
    if stream.case.protocol == Protocol::Webrtc { stream.lab.with_recent_ffmpeg(&command).await } else { Ok(command) }
}

/// An MPEG-TS file with the audio of `files[0]` for 10 s, and otherwise the tracks of `files[1]`. From FLV, FFmpeg would keep the first ADTS header.
async fn join_audio(stream: &Stream<'_>, files: &[PathBuf]) -> anyhow::Result<PathBuf> {
    const FIRST_FRAMES: u32 = 10 * 48_000 / 1_024;
    let convert = async |file: &Path, options: &str| {
        ffmpeg::run(ffmpeg::command("-i").arg(file).args(options.split(' ')).current_dir(&stream.dir)).await
    };
    convert(&files[0], &format!("-c copy -frames:a {FIRST_FRAMES} first.aac")).await?;
    convert(&files[1], &format!(r"-c copy -bsf:a noise=amount=0:drop=lt(n\,{FIRST_FRAMES}) rest.aac")).await?;
    convert(&files[1], "-i concat:first.aac|rest.aac -map 0:v -map 1 -c copy -pes_payload_size 0 joined.ts").await?;
    Ok(stream.dir.join("joined.ts"))
}
