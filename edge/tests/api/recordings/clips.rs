//! Small MPEG-TS clips in the shapes that SRS writes, and what ffprobe finds in a file.

use super::Folder;
use crate::helpers::World;
use proto::{RecordingId, internal::RecordingAccess};
use serde_json::Value;
use std::{fs, process::Command};

pub(super) const VIDEO_PID: u16 = 0x100;
pub(super) const AUDIO_PID: u16 = 0x101;

/// Two-second segments of H.264 with B-frames at 10 fps, and of AAC at 48 kHz unless `options` say otherwise.
pub(super) fn encode(segments: usize, options: &str) -> Vec<Vec<u8>> {
    let folder = Folder::new();
    fs::create_dir_all(&folder.0).unwrap();
    let arguments = format!(
        "-v error -f lavfi -i testsrc2=s=64x64:r=10 -f lavfi -i sine=r=48000 -t {} -c:v libx264 -g 20 -sc_threshold 0 -c:a aac {options}
         -muxdelay 0 -f hls -hls_time 2 -hls_flags split_by_time -hls_segment_filename %d.ts index.m3u8",
        segments * 2
    );
    assert!(
        Command::new("ffmpeg").args(arguments.split_whitespace()).current_dir(&folder.0).status().unwrap().success()
    );
    (0..segments).map(|number| fs::read(folder.0.join(format!("{number}.ts"))).unwrap()).collect()
}

/// Removes a track's frames. The program table still announces it.
pub(super) fn without(pid: u16, segments: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let other = |packet: &&[u8]| u16::from_be_bytes([packet[1] & 0x1f, packet[2]]) != pid;
    segments.iter().map(|segment| segment.chunks(188).filter(other).flatten().copied().collect()).collect()
}

#[derive(Debug)]
pub(super) struct DecodedTrack {
    pub(super) codec: String,
    /// Decoded frames.
    pub(super) frames: usize,
    /// When its last frame plays, in seconds after the file's first.
    pub(super) last: f64,
    /// How long its audio samples play.
    pub(super) sample_seconds: f64,
}

impl Folder {
    /// Decodes a file, which must not be damaged.
    pub(super) fn probe(&self, bytes: &[u8]) -> Vec<DecodedTrack> {
        let file = self.0.join("probed");
        fs::write(&file, bytes).unwrap();
        let arguments = "-v error -of json -show_entries stream=index,codec_name,sample_rate:frame=stream_index,pts_time,nb_samples";
        let output = Command::new("ffprobe").args(arguments.split(' ')).arg(file).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
        let found: Value = serde_json::from_slice(&output.stdout).unwrap();
        let number = |value: &Value| value.as_str().map_or(f64::NAN, |text| text.parse().unwrap());
        let all = found["frames"].as_array().unwrap();
        let start = all.iter().map(|frame| number(&frame["pts_time"])).fold(f64::MAX, f64::min);
        let track = |stream: &Value| {
            let frames: Vec<_> = all.iter().filter(|frame| frame["stream_index"] == stream["index"]).collect();
            let samples: f64 = frames.iter().filter_map(|frame| frame["nb_samples"].as_f64()).sum();
            DecodedTrack {
                codec: stream["codec_name"].as_str().unwrap().to_owned(),
                frames: frames.len(),
                last: number(&frames.last().unwrap()["pts_time"]) - start,
                sample_seconds: samples / number(&stream["sample_rate"]),
            }
        };
        found["streams"].as_array().unwrap().iter().map(track).collect()
    }

    /// Stores a complete recording of `cam` with the segments of one or more publishes.
    pub(super) fn store(&self, world: &World, publishes: &[Vec<Vec<u8>>]) -> RecordingId {
        let id = RecordingId::from_bytes(kit::random::bytes());
        let path = self.0.join(format!("cam/{id}"));
        let mut index = "#EXTM3U\n".to_owned();
        fs::create_dir_all(&path).unwrap();
        for (epoch, segments) in publishes.iter().enumerate() {
            for (number, segment) in segments.iter().enumerate() {
                let name = format!("{:016}.ts", (epoch << 26) + number);
                fs::write(path.join(&name), segment).unwrap();
                index += &format!("#EXTINF:2.000,\n{name}\n");
            }
        }
        fs::write(path.join("index.m3u8"), index).unwrap();
        let access = RecordingAccess { exists: true, duration_seconds: Some(60), ..RecordingAccess::default() };
        world.truth.recordings(|all| all.rows.insert(id, access));
        id
    }
}
