//! Builds the filters that deny ffmpeg the system calls that reach the network or another process, or that get around Landlock.

use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};
use std::collections::BTreeMap;

/// `io_uring` can open sockets too.
const DENIED: [i64; 11] = [
    libc::SYS_io_uring_setup,
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_pidfd_getfd,
    libc::SYS_kill,
    libc::SYS_tkill,
    libc::SYS_tgkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    libc::SYS_pidfd_send_signal,
];
/// They change a file or its permissions without opening it, open one without a path, or read the kernel's store of keys.
const UNCHECKED_BY_LANDLOCK: &[i64] = &[
    #[cfg(target_arch = "x86_64")]
    libc::SYS_chmod,
    libc::SYS_fchmod,
    libc::SYS_fchmodat,
    SYS_FCHMODAT2,
    libc::SYS_setxattr,
    libc::SYS_lsetxattr,
    libc::SYS_fsetxattr,
    SYS_SETXATTRAT,
    libc::SYS_truncate,
    libc::SYS_open_by_handle_at,
    libc::SYS_keyctl,
];
/// They have the same number on every architecture, but `libc` does not name them on all.
const SYS_FCHMODAT2: i64 = 452;
const SYS_SETXATTRAT: i64 = 463;
/// `F_SETOWN` and `F_SETOWN_EX` of `fcntl`, and `FIOSETOWN` and `SIOCSPGRP` of `ioctl`. They direct `SIGIO` at any process.
const SET_OWNER_COMMANDS: [(i64, [u64; 2]); 2] = [(libc::SYS_fcntl, [8, 15]), (libc::SYS_ioctl, [0x8901, 0x8902])];

pub(super) fn filters(allows_unix_sockets: bool) -> Result<[BpfProgram; 2], BackendError> {
    // A call without rules is always denied.
    let mut rules: BTreeMap<_, _> =
        DENIED.iter().chain(UNCHECKED_BY_LANDLOCK).map(|call| (*call, Vec::new())).collect();
    let other_families = argument(0, SeccompCmpOp::Ne, libc::AF_UNIX.cast_unsigned().into())?;
    rules.insert(libc::SYS_socket, if allows_unix_sockets { vec![other_families] } else { Vec::new() });
    // Process 0 is the caller.
    rules.insert(libc::SYS_prlimit64, vec![argument(0, SeccompCmpOp::Ne, 0)?]);
    for (call, commands) in SET_OWNER_COMMANDS {
        let denied = commands.into_iter().map(|command| argument(1, SeccompCmpOp::Eq, command));
        rules.insert(call, denied.collect::<Result<_, _>>()?);
    }
    // The stores listen on Unix sockets too. GPU drivers do without their optional daemons, if those seem to be absent.
    let connections = BTreeMap::from([(libc::SYS_connect, Vec::new())]);
    Ok([deny(rules, libc::EPERM)?, deny(connections, libc::ENOENT)?])
}

pub(super) fn deny(rules: BTreeMap<i64, Vec<SeccompRule>>, error: i32) -> Result<BpfProgram, BackendError> {
    let denial = SeccompAction::Errno(error.cast_unsigned());
    SeccompFilter::new(rules, SeccompAction::Allow, denial, std::env::consts::ARCH.try_into()?)?.try_into()
}

fn argument(index: u8, comparison: SeccompCmpOp, value: u64) -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![SeccompCondition::new(index, SeccompCmpArgLen::Dword, comparison, value)?])
}
