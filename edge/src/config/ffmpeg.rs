//! Where the edge finds ffmpeg.

use kit::env::Env;
use std::{collections::BTreeMap, path::PathBuf};

/// All that ffmpeg gets of the edge's environment: where its libraries are, and which GPU it uses.
const INHERITED: [&str; 4] = ["PATH", "LD_LIBRARY_PATH", "CUDA_VISIBLE_DEVICES", "LIBVA_DRIVER_NAME"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ffmpeg {
    Off,
    Program {
        name: String,
        environment: BTreeMap<&'static str, String>,
        /// `EDGE_FFMPEG_PATHS`: further files and folders that it may use.
        paths: Vec<PathBuf>,
    },
}

impl Ffmpeg {
    pub(super) fn read(env: &mut Env) -> Self {
        let paths: Vec<PathBuf> = env.list("EDGE_FFMPEG_PATHS");
        if !paths.iter().all(|path| path.is_absolute()) {
            env.mistake("EDGE_FFMPEG_PATHS", "must be absolute paths, separated by commas");
        }
        match env.text("EDGE_FFMPEG").as_deref() {
            Some("off") => Self::Off,
            name => Self::Program {
                name: name.unwrap_or("ffmpeg").to_owned(),
                environment: INHERITED.into_iter().filter_map(|name| Some((name, env.text(name)?))).collect(),
                paths,
            },
        }
    }

    pub(crate) fn is_installed(&self) -> bool {
        self.locate().is_some()
    }

    /// The program's file, if it exists.
    pub(crate) fn locate(&self) -> Option<PathBuf> {
        let Self::Program { name, environment, .. } = self else { return None };
        if name.contains('/') {
            return Some(PathBuf::from(name)).filter(|file| file.is_file());
        }
        // Without a `PATH`, `execvp` searches these.
        let path = environment.get("PATH").map_or("/bin:/usr/bin", String::as_str);
        std::env::split_paths(path).map(|dir| dir.join(name)).find(|file| file.is_file())
    }
}
