//! Decodes media with FFmpeg, so that tests can compare every frame with its source.

use super::Folder;
use media::format::flv::Tag;
use std::{fs, process::Command};

#[derive(Debug)]
struct Frame {
    is_video: bool,
    /// In seconds.
    pts: f64,
    checksum: String,
}

#[derive(Debug)]
pub(super) struct Decoded(Vec<Frame>);

impl Decoded {
    /// FFmpeg must report no error. `input` ends with `-i` and a file or URL.
    pub(super) fn from_input(input: &[&str]) -> Self {
        let arguments = "-autoscale 0 -fps_mode passthrough -enc_time_base:v 1/1000 -f framecrc -";
        let output =
            Command::new("ffmpeg").args(["-v", "error"]).args(input).args(arguments.split(' ')).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
        let text = String::from_utf8(output.stdout).unwrap();
        let header = |prefix: String| text.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap();
        let frame = |line: &str| {
            let fields: Vec<_> = line.split(',').map(str::trim).collect();
            let [pts, timescale] =
                [fields[2], header(format!("#tb {}: 1/", fields[0]))].map(|text| text.parse::<f64>().unwrap());
            let is_video = header(format!("#media_type {}: ", fields[0])) == "video";
            Frame { is_video, pts: pts / timescale, checksum: fields[5].to_owned() }
        };
        Self(text.lines().filter(|line| !line.starts_with('#')).map(frame).collect())
    }

    /// Does not block the test's edge, which runs on the same thread.
    pub(super) async fn from_url(url: String, options: &'static [&str]) -> Self {
        tokio::task::spawn_blocking(move || Self::from_input(&[options, &["-i", &url]].concat())).await.unwrap()
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Self {
        let folder = Folder::new();
        fs::create_dir_all(&folder.0).unwrap();
        fs::write(folder.0.join("media"), bytes).unwrap();
        Self::from_input(&["-i", folder.0.join("media").to_str().unwrap()])
    }

    pub(super) fn from_tags(tags: &[Tag]) -> Self {
        let mut flv = b"FLV\x01\0\0\0\0\x09\0\0\0\0".to_vec();
        for tag in tags {
            let len = u32::try_from(tag.body.len()).unwrap();
            flv.extend(((u32::from(tag.tag_type) << 24) | len).to_be_bytes());
            flv.extend(
                [&tag.timestamp.rotate_left(8).to_be_bytes()[..], &[0; 3], &tag.body, &(len + 11).to_be_bytes()]
                    .concat(),
            );
        }
        Self::from_bytes(&flv)
    }

    fn track(&self, is_video: bool) -> impl Iterator<Item = &Frame> {
        self.0.iter().filter(move |frame| frame.is_video == is_video)
    }

    /// The checksums of the decoded frames.
    pub(super) fn video(&self) -> Vec<String> {
        self.track(true).map(|frame| frame.checksum.clone()).collect()
    }

    pub(super) fn audio(&self) -> Vec<String> {
        self.track(false).map(|frame| frame.checksum.clone()).collect()
    }

    /// Seconds from the last video frame to the last audio frame.
    pub(super) fn skew(&self) -> f64 {
        self.track(false).last().unwrap().pts - self.track(true).last().unwrap().pts
    }

    pub(super) fn assert_in_sync_with(&self, source: &Self) {
        assert!((self.skew() - source.skew()).abs() < 0.05, "{} s instead of {} s", self.skew(), source.skew());
    }
}
