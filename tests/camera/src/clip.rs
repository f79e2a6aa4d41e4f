//! A few seconds of media, as FFmpeg describes and packetizes them.

use crate::server::{self, Input};
use anyhow::{Context as _, ensure};
use std::{path::Path, process::Stdio, sync::Arc, time::Duration};
use tokio::{io::AsyncWriteExt as _, net::TcpListener, process::Command};

/// FFmpeg's output options.
pub const H264: &str = "-c:v libx264 -preset ultrafast -g 10";
pub const HEVC: &str = "-c:v libx265 -preset ultrafast -tune zerolatency -g 10 -x265-params log-level=error";
pub const AAC: &str = "-c:a aac";
const SECONDS: u32 = 4;
const VIDEO_RATE: u32 = 90_000;

/// The payloads of one timestamp.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) timestamp: u32,
    pub(crate) payloads: Vec<Vec<u8>>,
}

#[derive(Debug)]
pub(crate) struct ClipTrack {
    /// Its section of the SDP, without `a=control`.
    pub(crate) description: String,
    pub(crate) payload_type: u8,
    pub(crate) rate: u32,
    /// The ticks after which it repeats.
    pub(crate) period: u32,
    pub(crate) frames: Vec<Frame>,
}

impl ClipTrack {
    /// When a frame is sent, counting on through the repeats.
    pub(crate) fn due(&self, number: usize) -> Duration {
        Duration::from_secs_f64(f64::from(self.period) * number as f64 / self.frames.len() as f64) / self.rate
    }
}

/// Video of 160 × 96 at 10 fps, and a tone of 440 Hz in mono at 16 kHz, unless the options change that.
#[derive(Debug)]
pub struct Clip {
    pub(crate) tracks: Vec<ClipTrack>,
}

pub(crate) fn inputs(seconds: u32) -> String {
    format!("-f lavfi -i testsrc2=s=160x96:r=10:d={seconds} -f lavfi -i sine=440:r=16000:d={seconds}")
}

pub(crate) async fn ffmpeg(dir: &Path, args: &str) -> anyhow::Result<Vec<u8>> {
    let mut command = Command::new("ffmpeg");
    command.args(["-v", "error"]).args(args.split_whitespace()).current_dir(dir).stdin(Stdio::null());
    let output = command.kill_on_drop(true).output().await.context("cannot start ffmpeg")?;
    ensure!(output.status.success(), "ffmpeg {args}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(output.stdout)
}

impl Clip {
    /// The arguments are FFmpeg's output options.
    pub async fn encode(video: &str, audio: Option<&str>) -> anyhow::Result<Arc<Self>> {
        Self::encode_for(SECONDS, video, audio).await
    }

    pub async fn encode_for(seconds: u32, video: &str, audio: Option<&str>) -> anyhow::Result<Arc<Self>> {
        let args = format!("{} -muxdelay 0 {video} {}", inputs(seconds), audio.unwrap_or("-an"));
        Self::packetize(Path::new("."), &args, seconds).await
    }

    /// The tracks of a file that lasts `seconds`, as they are.
    pub async fn of_file(file: &Path, seconds: u32) -> anyhow::Result<Arc<Self>> {
        let dir = file.parent().context("the file is in no folder")?;
        let name = file.file_name().context("the file has no name")?;
        Self::packetize(dir, &format!("-i {} -muxdelay 0 -c copy", name.display()), seconds).await
    }

    async fn packetize(dir: &Path, args: &str, seconds: u32) -> anyhow::Result<Arc<Self>> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let args = format!("{args} -f rtsp -rtsp_transport tcp rtsp://{}/clip", listener.local_addr()?);
        let (_, mut tracks) = tokio::try_join!(ffmpeg(dir, &args), record(listener))?;
        for (index, track) in tracks.iter_mut().enumerate() {
            let first = track.frames.first().context("a track is empty")?.timestamp;
            track.frames.iter_mut().for_each(|frame| frame.timestamp = frame.timestamp.wrapping_sub(first));
            let last = if index == 0 { None } else { track.frames.pop() };
            track.period = last.map_or(seconds * VIDEO_RATE, |last| last.timestamp);
        }
        Ok(Arc::new(Self { tracks }))
    }

    /// H.264 and AAC in MPEG-TS, as one track.
    pub async fn transport_stream(seconds: u32) -> anyhow::Result<Arc<Self>> {
        let data = ffmpeg(Path::new("."), &format!("{} {H264} {AAC} -f mpegts -", inputs(seconds))).await?;
        let chunks = data.chunks(7 * 188);
        let period = seconds * VIDEO_RATE;
        let timestamps = (0..).step_by(period as usize / chunks.len());
        let frames = chunks
            .zip(timestamps)
            .map(|(chunk, timestamp)| Frame { timestamp, payloads: vec![chunk.to_vec()] })
            .collect();
        let description = "m=video 0 RTP/AVP 33\r\n".to_owned();
        Ok(Arc::new(Self {
            tracks: vec![ClipTrack { description, payload_type: 33, rate: VIDEO_RATE, period, frames }],
        }))
    }
}

/// Receives what FFmpeg publishes.
async fn record(listener: TcpListener) -> anyhow::Result<Vec<ClipTrack>> {
    let mut socket = listener.accept().await?.0;
    let mut buffer = Vec::new();
    let mut tracks = Vec::new();
    loop {
        match server::read(&mut socket, &mut buffer).await? {
            Input::Request(request) if request.method == "TEARDOWN" => return Ok(tracks),
            Input::Request(request) => {
                tracks.extend(request.body.split("\nm=").skip(1).map(track));
                let number = request.header("CSeq");
                let transport = request.header("Transport");
                let response =
                    format!("RTSP/1.0 200 OK\r\nCSeq: {number}\r\nSession: 1\r\nTransport: {transport}\r\n\r\n");
                socket.write_all(response.as_bytes()).await?;
            }
            Input::Packet(channel, packet) if channel % 2 == 0 => {
                let track = &mut tracks[usize::from(channel / 2)];
                let timestamp = u32::from_be_bytes(packet[4..8].try_into()?);
                track.payload_type = packet[1] & 0x7F;
                match track.frames.last_mut().filter(|frame| frame.timestamp == timestamp) {
                    Some(frame) => frame.payloads.push(packet[12..].to_vec()),
                    None => track.frames.push(Frame { timestamp, payloads: vec![packet[12..].to_vec()] }),
                }
            }
            Input::Packet(..) => {}
        }
    }
}

fn track(section: &str) -> ClipTrack {
    let lines: Vec<_> = section.lines().filter(|line| !line.starts_with("a=control")).map(str::trim).collect();
    let mapped = lines.iter().find_map(|line| line.strip_prefix("a=rtpmap")?.split('/').nth(1)?.parse().ok());
    let is_telephone = section.starts_with("audio") && !section.contains("AVP 14");
    let rate = mapped.unwrap_or(if is_telephone { 8_000 } else { VIDEO_RATE });
    ClipTrack {
        description: format!("m={}\r\n", lines.join("\r\n")),
        payload_type: 0,
        rate,
        period: 0,
        frames: Vec::new(),
    }
}
