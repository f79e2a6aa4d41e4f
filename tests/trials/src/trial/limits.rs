//! The limits of an ordinary server, under which every scenario runs.

use supervisor::users;

/// `net.core.wmem_max` and `rmem_max` of Debian 12 and Ubuntu 24.04. A namespace cannot have its own.
pub(crate) const SOCKET_BUFFER_BYTES: u32 = 212_992;
const FILES_SOFT_LIMIT: u32 = 1_024;
pub(crate) const NOBODY: u32 = 65_534;

/// The start of a command line that runs as an ordinary user, without capabilities and with the usual limit on files.
pub(crate) fn unprivileged() -> String {
    let user = match users::our_uid() {
        0 => format!("--reuid {NOBODY} --regid {NOBODY} --clear-groups"),
        _ => String::new(),
    };
    format!(
        "prlimit --nofile={FILES_SOFT_LIMIT}: setpriv {user} --no-new-privs --inh-caps -all --ambient-caps -all --bounding-set -all"
    )
}

/// The arguments of `tc` that limit a device's rate.
pub(crate) fn shaping(device: &str, mbit: u32) -> String {
    format!("qdisc replace dev {device} root tbf rate {mbit}mbit burst 128k limit 30m")
}
