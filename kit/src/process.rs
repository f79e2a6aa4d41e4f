//! A service's own process: its privacy from other processes of the same user, such as ffmpeg, and its limits.

use rustix::process::{DumpableBehavior, Resource, Rlimit, getrlimit, set_dumpable_behavior, setrlimit};

/// Linux's default for `fs.nr_open`.
const FILES_MAX: u64 = 1_048_576;

/// Raises the soft limit on open files to the hard one, up to `FILES_MAX`.
///
/// Docker and systemd start with 1,024, and every connection takes one.
pub fn raise_file_limit() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = Some(maximum.unwrap_or(FILES_MAX).min(FILES_MAX));
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current, maximum }) {
        tracing::warn!(%error, "cannot raise the limit on open files");
    }
}

/// Makes `environ`, `mem` and `fd` in `/proc/PID` accessible to root only, and turns off core dumps.
pub fn make_private() -> std::io::Result<()> {
    Ok(set_dumpable_behavior(DumpableBehavior::NotDumpable)?)
}
