//! Protects a service's secrets from other processes of the same user, such as ffmpeg.

use rustix::process::{DumpableBehavior, set_dumpable_behavior};

/// Makes `environ`, `mem` and `fd` in `/proc/PID` accessible to root only, and turns off core dumps.
pub fn make_private() -> std::io::Result<()> {
    Ok(set_dumpable_behavior(DumpableBehavior::NotDumpable)?)
}
