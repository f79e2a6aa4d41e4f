//! Real H.264 and AAC through a fake node, for HLS and recordings.

use super::{
    World,
    rtmp::{Caller, FakeRtmp, Manner},
};
use media::format::flv::Tag;
use std::{
    fs,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io::Write as _,
    path::Path,
    process::{Command, Stdio},
};

/// A clip as FLV tags: H.264 with B-frames at 10 fps and a keyframe every 2 s, and AAC at 48 kHz, unless `options` say otherwise.
pub(crate) fn clip(seconds: u32, options: &str) -> Vec<Tag> {
    let arguments = format!(
        "-v error -f lavfi -i testsrc2=s=64x64:r=10 -f lavfi -i sine=r=48000 -t {seconds} -c:v libx264 -g 20 -sc_threshold 0
         -c:a aac -aac_coder fast {options} -f flv -flvflags no_duration_filesize -"
    );
    let file = encoded(&arguments);
    let mut rest = &file[13..];
    let tags =
        std::iter::from_fn(|| Tag::take(&mut rest)).map(|tag| Tag::new(tag.tag_type, tag.timestamp, tag.body.to_vec()));
    tags.filter(|tag| tag.track().is_some()).collect()
}

/// FFmpeg's output for these arguments. Each test is a process, so it is cached in a file, until FFmpeg is replaced.
pub(crate) fn encoded(arguments: &str) -> Vec<u8> {
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let ffmpeg = std::env::split_paths(&paths).find_map(|dir| dir.join("ffmpeg").metadata().ok());
    let ffmpeg = ffmpeg.expect("ffmpeg is installed: `make setup`");
    let mut hasher = DefaultHasher::new();
    (arguments, ffmpeg.len(), ffmpeg.modified().unwrap()).hash(&mut hasher);
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("clips");
    let file = cache.join(format!("{:016x}.flv", hasher.finish()));
    fs::read(&file).unwrap_or_else(|_| {
        let output = Command::new("ffmpeg").args(arguments.split_whitespace()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        // Other tests must never read half a file.
        let partial = file.with_extension(kit::random::letters(8));
        fs::create_dir_all(&cache).unwrap();
        fs::write(&partial, &output.stdout).unwrap();
        fs::rename(partial, &file).unwrap();
        output.stdout
    })
}

/// The tags before and from a timestamp.
pub(crate) fn split(tags: &[Tag], millis: u32) -> (&[Tag], &[Tag]) {
    tags.split_at(tags.iter().position(|tag| tag.timestamp >= millis).unwrap_or(tags.len()))
}

/// The numbers of video and audio frames that ffprobe decodes. It must report no error.
pub(crate) fn decode(file: Vec<u8>) -> (usize, usize) {
    let mut child = Command::new("ffprobe")
        .args("-v error -show_entries frame=media_type -of csv -".split(' '))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let writer = std::thread::spawn(move || stdin.write_all(&file));
    let output = child.wait_with_output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    writer.join().unwrap().unwrap();
    let frames = String::from_utf8(output.stdout).unwrap();
    (frames.matches("frame,video").count(), frames.matches("frame,audio").count())
}

impl Caller {
    pub(crate) async fn send_tags(&mut self, tags: &[Tag]) {
        for tag in tags {
            self.send(tag.tag_type.into(), tag.timestamp, tag.tag_type, &tag.body).await.unwrap();
        }
    }
}

impl World {
    /// Nodes that pass on what is published to them or given to [`FakeRtmp::feed`].
    pub(crate) async fn with_media(nodes: usize, settings: &[(&str, &str)]) -> (Self, Vec<FakeRtmp>) {
        let (world, nodes) = Self::with_rtmp(nodes, settings).await;
        nodes.iter().for_each(|node| node.manner(Manner::Live));
        (world, nodes)
    }

    /// `cam` is live with eight seconds of media. Its publisher is at no edge, so a packager is assigned on demand.
    pub(crate) async fn with_segments(nodes: usize, settings: &[(&str, &str)]) -> Self {
        let (world, nodes) = Self::with_media(nodes, settings).await;
        nodes[0].feed(&clip(8, ""));
        world.truth.live_on(world.node(), "cam", 1);
        world
    }
}
