//! Where the edge finds ffmpeg.

use kit::env::Env;
use std::{collections::BTreeMap, path::Path};

/// All that ffmpeg gets of the edge's environment: where its libraries are, and which GPU it uses.
const INHERITED: [&str; 4] = ["PATH", "LD_LIBRARY_PATH", "CUDA_VISIBLE_DEVICES", "LIBVA_DRIVER_NAME"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ffmpeg {
    Off,
    Program { name: String, environment: BTreeMap<&'static str, String> },
}

impl Ffmpeg {
    pub(super) fn read(env: &mut Env) -> Self {
        match env.text("EDGE_FFMPEG").as_deref() {
            Some("off") => Self::Off,
            name => Self::Program {
                name: name.unwrap_or("ffmpeg").to_owned(),
                environment: INHERITED.into_iter().filter_map(|name| Some((name, env.text(name)?))).collect(),
            },
        }
    }

    pub(crate) fn is_installed(&self) -> bool {
        let Self::Program { name, environment } = self else { return false };
        if name.contains('/') {
            return Path::new(name).is_file();
        }
        // Without a `PATH`, `execvp` searches these.
        let path = environment.get("PATH").map_or("/bin:/usr/bin", String::as_str);
        std::env::split_paths(path).any(|dir| dir.join(name).is_file())
    }
}
