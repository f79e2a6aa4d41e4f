//! Runs this program again as the first process of new network, mount, IPC and PID namespaces.
//!
//! No interface leads out of them, and the kernel removes them with all their processes when the first one ends.

use anyhow::ensure;
use std::{net::Ipv4Addr, process::Stdio};
use supervisor::users;
use tokio::process::Command;

const NAMESPACES: &str = "--net --mount --ipc --pid --fork --kill-child --mount-proc";
/// PostgreSQL refuses to run as root, so the user stays the same and only gets capabilities.
const USER_NAMESPACE: &str = "--user --map-current-user --keep-caps";

/// The command, without arguments. Inside, `/run` is empty, `site` resolves to `address`, and only the file `certificate` is trusted.
pub(crate) fn command(site: &str, address: Ipv4Addr, certificate: &str) -> std::io::Result<Command> {
    let prepare = format!(
        "mount -t tmpfs trial /run; mount -t tmpfs trial /dev/shm; mkdir /run/tmp
         printf '127.0.0.1 localhost\\n{address} {site}\\n' >/run/hosts; mount --bind /run/hosts /etc/hosts
         PATH=$PATH:/usr/sbin:/sbin; exec \"$@\""
    );
    let user = if users::our_uid() == 0 { "" } else { USER_NAMESPACE };
    let mut command = Command::new("setpriv");
    command.args(format!("--pdeathsig KILL unshare {user} {NAMESPACES} sh -ec").split_whitespace());
    command.args([&prepare, "sh"]).arg(std::env::current_exe()?).env_remove("SSL_CERT_DIR");
    command.envs([("HOME", "/run/tmp"), ("TMPDIR", "/run/tmp"), ("SSL_CERT_FILE", certificate), ("no_proxy", "*")]);
    // In a process group of its own, so that Ctrl-C reaches only this process.
    command.process_group(0).stdin(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

/// Fails unless [`command`] started this process, so that no network in use is changed.
pub(crate) async fn ensure_inside() -> anyhow::Result<()> {
    let addresses = Command::new("ip").args(["-oneline", "address"]).output().await?;
    let is_empty = addresses.status.success() && addresses.stdout.is_empty();
    ensure!(std::process::id() == 1 && is_empty, "--inside needs namespaces of its own");
    Ok(())
}
