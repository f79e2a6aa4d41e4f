//! Where the edge finds ffmpeg.

use kit::env::Env;
use std::{io, path::Path, process::Stdio};
use tokio::process::Command;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ffmpeg {
    Off,
    Program {
        name: String,
        /// `PATH`: all of the edge's environment that it gets.
        path: Option<String>,
    },
}

impl Ffmpeg {
    pub(super) fn read(env: &mut Env) -> Self {
        match env.text("EDGE_FFMPEG").as_deref() {
            Some("off") => Self::Off,
            name => Self::Program { name: name.unwrap_or("ffmpeg").to_owned(), path: env.text("PATH") },
        }
    }

    pub(crate) fn is_installed(&self) -> bool {
        let Self::Program { name, path } = self else { return false };
        if name.contains('/') {
            return Path::new(name).is_file();
        }
        // Without a `PATH`, `execvp` searches these.
        std::env::split_paths(path.as_deref().unwrap_or("/bin:/usr/bin")).any(|dir| dir.join(name).is_file())
    }

    /// One that reads `format` from a pipe and nothing else, and is killed when it is dropped. What it makes is for the caller to add.
    pub(crate) fn command(&self, format: &str) -> io::Result<Command> {
        self.command_with(format, &[])
    }

    /// The same with more options for the input.
    pub(crate) fn command_with(&self, format: &str, input_options: &[&str]) -> io::Result<Command> {
        let Self::Program { name, path } = self else { return Err(io::ErrorKind::NotFound.into()) };
        let mut command = Command::new(name);
        command.args(["-hide_banner", "-nostdin", "-loglevel", "quiet", "-max_alloc", "134217728", "-threads", "1"]);
        command.args(input_options).args(["-protocol_whitelist", "pipe", "-f", format, "-i", "pipe:0"]);
        command.env_clear().envs(path.iter().map(|path| ("PATH", path)));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
        Ok(command)
    }
}
