//! Converts Opus to AAC in an ffmpeg child process. Input and output are pipes, and the caller never waits.

use std::{io, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader},
    process::Command,
    sync::mpsc,
};
use tokio_util::task::AbortOnDropHandle;

/// Packets queued in each direction: about 5 s.
const QUEUE_PACKETS_MAX: usize = 256;
/// ffmpeg fills shorter input gaps with silence. A larger timestamp jump restarts it.
const GAP_MS_MAX: u64 = 2_000;
/// Least time between two starts of ffmpeg.
const RESTART_INTERVAL: Duration = Duration::from_secs(2);
/// Output is always 48 kHz stereo.
const SAMPLES_PER_MS: u64 = 48;
const SAMPLES_PER_PACKET: u64 = 1_024;
/// ISO/IEC 14496-3 1.A.2.2, without CRC.
const ADTS_HEADER_BYTES: usize = 7;

const ARGUMENTS: &str = "-v error -nostdin -probesize 32 -analyzeduration 1 -f mp4 -i pipe:0 -map 0:a \
    -af aresample=48000:async=1 -ac 2 -c:a aac -aac_coder fast -b:a 128k -f adts -flush_packets 1 pipe:1";

async fn read_packet(output: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut header = [0; ADTS_HEADER_BYTES];
    output.read_exact(&mut header).await?;
    let [_, _, _, high, middle, low, _] = header.map(usize::from);
    let mut packet = vec![0; ((high & 3) << 11 | middle << 3 | low >> 5).saturating_sub(ADTS_HEADER_BYTES)];
    output.read_exact(&mut packet).await?;
    Ok(packet)
}

/// An encoded packet on the input's timeline.
#[derive(Debug)]
pub(crate) struct Packet {
    /// In samples.
    pub(crate) timestamp: u64,
    pub(crate) data: Vec<u8>,
}

/// Starts ffmpeg with the first input, and restarts it after a failure or a timestamp jump.
#[derive(Debug)]
pub(crate) struct Transcoder {
    /// The container header that each process reads first.
    header: Vec<u8>,
    process: Option<Process>,
    earliest_start: Duration,
}

#[derive(Debug)]
struct Process {
    input: mpsc::Sender<Vec<u8>>,
    output: mpsc::Receiver<Vec<u8>>,
    last_input_ms: u64,
    next_timestamp: u64,
    _task: AbortOnDropHandle<()>,
}

impl Transcoder {
    pub(crate) fn new(header: Vec<u8>) -> Self {
        Self { header, process: None, earliest_start: Duration::ZERO }
    }

    /// Queues one packet in its container framing, and returns the output that is ready.
    pub(crate) fn push(&mut self, timestamp_ms: u64, input: Vec<u8>, now: Duration) -> Vec<Packet> {
        self.process.take_if(|process| process.last_input_ms.abs_diff(timestamp_ms) > GAP_MS_MAX);
        if self.process.is_none() && now >= self.earliest_start {
            self.process = Some(self.start(timestamp_ms));
            self.earliest_start = now + RESTART_INTERVAL;
        }
        let Some(process) = &mut self.process else { return Vec::new() };
        process.last_input_ms = timestamp_ms;
        let mut packets = Vec::new();
        while let Ok(data) = process.output.try_recv() {
            packets.push(Packet { timestamp: process.next_timestamp, data });
            process.next_timestamp += SAMPLES_PER_PACKET;
        }
        if process.input.try_send(input).is_err() {
            tracing::warn!("ffmpeg exited or is too slow; restarting audio conversion");
            self.process = None;
        }
        packets
    }

    fn start(&self, timestamp_ms: u64) -> Process {
        let (input, from_caller) = mpsc::channel(QUEUE_PACKETS_MAX);
        let (to_caller, output) = mpsc::channel(QUEUE_PACKETS_MAX);
        let ffmpeg = run(self.header.clone(), from_caller, to_caller);
        let task = tokio::spawn(async move {
            if let Err(error) = ffmpeg.await {
                tracing::warn!(%error, "audio conversion by ffmpeg failed");
            }
        });
        let next_timestamp = timestamp_ms * SAMPLES_PER_MS;
        Process { input, output, last_input_ms: timestamp_ms, next_timestamp, _task: AbortOnDropHandle::new(task) }
    }
}

async fn run(header: Vec<u8>, mut input: mpsc::Receiver<Vec<u8>>, output: mpsc::Sender<Vec<u8>>) -> io::Result<()> {
    let mut child = Command::new("ffmpeg")
        .args(ARGUMENTS.split(' '))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let (stdin, stdout) = child.stdin.as_mut().zip(child.stdout.as_mut()).ok_or(io::ErrorKind::BrokenPipe)?;
    let write = async {
        stdin.write_all(&header).await?;
        while let Some(bytes) = input.recv().await {
            stdin.write_all(&bytes).await?;
        }
        Ok(())
    };
    let read = async {
        let mut stdout = BufReader::new(stdout);
        while output.send(read_packet(&mut stdout).await?).await.is_ok() {}
        Ok(())
    };
    tokio::select! {
        result = write => result,
        result = read => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing is awaited, so the task that would start ffmpeg never runs.
    #[tokio::test]
    async fn timestamp_jump_restarts_at_a_limited_rate() {
        let mut transcoder = Transcoder::new(Vec::new());
        let mut origin_ms = |timestamp_ms, now| {
            transcoder.push(timestamp_ms, Vec::new(), now);
            transcoder.process.as_ref().map(|process| process.next_timestamp / SAMPLES_PER_MS)
        };
        assert_eq!(origin_ms(100, Duration::ZERO), Some(100));
        assert_eq!(origin_ms(500, Duration::ZERO), Some(100));
        assert_eq!(origin_ms(60_000, Duration::ZERO), None);
        assert_eq!(origin_ms(62_000, RESTART_INTERVAL), Some(62_000));
    }
}
