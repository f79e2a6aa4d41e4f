//! A shell script that an edge runs in place of ffmpeg.

use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

/// It runs in a folder of its own, which is removed when this is dropped.
pub(crate) struct FfmpegScript(PathBuf);

impl FfmpegScript {
    pub(crate) fn new(commands: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("keystone-ffmpeg-{}", kit::random::letters(12)));
        let program = folder.join("script");
        fs::create_dir(&folder).unwrap();
        fs::write(&program, format!("#!/bin/sh\ncd '{}'\n{commands}\n", folder.display())).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
        Self(program)
    }

    pub(crate) fn setting(&self) -> (&'static str, &str) {
        ("EDGE_FFMPEG", self.0.to_str().unwrap())
    }

    /// Lets it use its folder.
    pub(crate) fn paths(&self) -> (&'static str, &str) {
        ("EDGE_FFMPEG_PATHS", self.0.parent().unwrap().to_str().unwrap())
    }

    /// A file in its folder.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.0.with_file_name(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.file(name)).unwrap().trim().to_owned()
    }
}

impl Drop for FfmpegScript {
    fn drop(&mut self) {
        fs::remove_dir_all(self.file("")).ok();
    }
}
