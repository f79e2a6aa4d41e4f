//! Running FFmpeg and other client programs, and decoding what they captured.

use super::{
    judge::{Frame, Playback},
    signal::{self, Chunk, HEIGHT, SAMPLE_RATE, WIDTH},
};
use anyhow::{Context as _, ensure};
use std::{
    ffi::OsStr,
    fs::File,
    path::Path,
    process::{ExitStatus, Stdio},
    time::Duration,
};
use tokio::process::{Child, Command};

/// Enough to encode the longest clip.
const BATCH_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const MESSAGE_CHARS_MAX: usize = 160;
pub(crate) const QUIET: &str = "-hide_banner -loglevel error -nostdin -y";
/// The tracks that a player picks. Like `ffplay`, this skips an empty track.
pub(crate) const TRACKS: &str = "-map 0:v:u? -map 0:a:u? -map -0:a:1?";
/// With these options FFmpeg speaks the protocol but leaves the bytes alone, so it cannot repair timestamps or headers.
pub(crate) const RAW_INPUT: &str = "-nofind_stream_info -f data -raw_packet_size 65536 -i";
pub(crate) const RAW_OUTPUT: &str = "-map 0 -c copy -flush_packets 1 -f data";

/// A command whose process is killed when it is dropped. `args` are split at white space.
pub(crate) fn program(name: impl AsRef<OsStr>, args: &str) -> Command {
    let mut command = Command::new(name);
    command.args(args.split_whitespace()).stdin(Stdio::null()).stdout(Stdio::null()).kill_on_drop(true);
    command
}

pub(crate) fn command(args: &str) -> Command {
    program("ffmpeg", &format!("{QUIET} {args}"))
}

/// Starts a command whose standard error is appended to `log`.
pub(crate) fn spawn(command: &mut Command, log: &Path) -> anyhow::Result<Child> {
    let child = command.stderr(File::options().create(true).append(true).open(log)?).spawn();
    child.with_context(|| format!("starting {}", command.as_std().get_program().display()))
}

/// Runs a command to its end, and returns its standard output.
pub(crate) async fn run(command: &mut Command) -> anyhow::Result<Vec<u8>> {
    let output = tokio::time::timeout(BATCH_TIMEOUT, command.output()).await??;
    ensure_success(output.status, &output.stderr)?;
    Ok(output.stdout)
}

/// Fails with the last message of `log` unless the program succeeded.
pub(super) fn ensure_success(status: ExitStatus, log: &[u8]) -> anyhow::Result<()> {
    ensure!(status.success(), "{}", last_message(&String::from_utf8_lossy(log)));
    Ok(())
}

/// The last line of a log, without URLs, which may contain a stream key.
pub(crate) fn last_message(log: &str) -> String {
    let line = log.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no message");
    let line = line.split_once("] ").map_or(line, |(_, rest)| rest);
    let parts: Vec<_> = line.split_whitespace().map(|part| if part.contains("://") { "URL" } else { part }).collect();
    parts.join(" ").chars().take(MESSAGE_CHARS_MAX).collect()
}

/// Decodes the first video and audio track of `input`, a URL or a file in `dir`. Intermediate files start with `name`.
pub(crate) async fn decode(input: &str, dir: &Path, name: &str) -> anyhow::Result<Playback> {
    decode_tracks(input, TRACKS, dir, name).await
}

/// The same for the tracks that these `-map` options select.
pub(super) async fn decode_tracks(input: &str, tracks: &str, dir: &Path, name: &str) -> anyhow::Result<Playback> {
    // Neither FLV nor MPEG-TS carries the rotation of an MP4 file.
    let mut command = command(&format!(
        "-threads 1 -noautorotate -i {input} -max_error_rate 1 {tracks} -filter_threads 1 -threads 1 \
         -vf scale={WIDTH}:{HEIGHT}:flags=area,format=gray -fps_mode passthrough -enc_time_base:v 1:1000 -c:v rawvideo \
         -c:a pcm_s16le -ar {SAMPLE_RATE} -ac 2 -f tee \
         [f=framecrc]{name}.index|[select=v:f=rawvideo:onfail=ignore]{name}.gray|[select=a:f=s16le:onfail=ignore]{name}.pcm"
    ));
    run(command.current_dir(dir)).await?;
    let path = dir.join(name);
    let read = move |extension: &str| std::fs::read(path.with_extension(extension));
    tokio::task::spawn_blocking(move || {
        parse(&String::from_utf8(read("index")?)?, &read("gray")?, &read("pcm")?).context("unexpected framecrc output")
    })
    .await?
}

/// Cuts raw video and audio into the packets that a `framecrc` index lists as `stream, dts, pts, duration, size, …`.
fn parse(index: &str, mut video: &[u8], mut audio: &[u8]) -> Option<Playback> {
    let has_video = index.contains("#media_type 0: video");
    let mut playback = Playback::default();
    for line in index.lines().filter(|line| !line.starts_with('#')) {
        let fields: Vec<&str> = line.split(',').map(str::trim).collect();
        let pts: f64 = fields.get(2)?.parse().ok()?;
        let size: usize = fields.get(4)?.parse().ok()?;
        if has_video && fields[0] == "0" {
            let image = video.split_off(..size)?;
            playback.frames.push(Frame { at_ms: pts, number: signal::frame_number(image), uninspected: 0 });
            playback.images.push(image.to_vec());
        } else {
            playback.audio.push(Chunk::from_s16le(pts * 1_000.0 / f64::from(SAMPLE_RATE), audio.split_off(..size)?));
        }
    }
    Some(playback)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_index_gives_each_packet_its_time() {
        let index = "#media_type 0: video\n0, 33, 33, 33, 576, 0x0\n1, 800, 800, 1, 4, 0x0\n";
        let playback = parse(index, &signal::draw(7), &[1, 0, 255, 255]).unwrap();
        assert_eq!((playback.frames[0].at_ms, playback.frames[0].number), (33.0, Some(7)));
        assert_eq!((playback.audio[0].at_ms, &playback.audio[0].samples[..]), (100.0, &[[1, -1]][..]));
        assert!(parse(index, &[], &[]).is_none());
    }

    #[test]
    fn messages_contain_no_url() {
        let log = "first\n[srt @ 0x55d0] Connection to srt://h:3?streamid=token=secret failed\n\n";
        assert_eq!(last_message(log), "Connection to URL failed");
    }
}
