//! Builds the filter that denies ffmpeg the system calls that reach the network or another process.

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
/// `F_SETOWN` and `F_SETOWN_EX` of `fcntl`, and `FIOSETOWN` and `SIOCSPGRP` of `ioctl`. They direct `SIGIO` at any process.
const SET_OWNER_COMMANDS: [(i64, [u64; 2]); 2] = [(libc::SYS_fcntl, [8, 15]), (libc::SYS_ioctl, [0x8901, 0x8902])];

pub(super) fn filter(allows_unix_sockets: bool) -> Result<BpfProgram, BackendError> {
    // A call without rules is always denied.
    let mut rules: BTreeMap<_, _> = DENIED.into_iter().map(|call| (call, Vec::new())).collect();
    let other_families = argument(0, SeccompCmpOp::Ne, libc::AF_UNIX.cast_unsigned().into())?;
    rules.insert(libc::SYS_socket, if allows_unix_sockets { vec![other_families] } else { Vec::new() });
    // Process 0 is the caller.
    rules.insert(libc::SYS_prlimit64, vec![argument(0, SeccompCmpOp::Ne, 0)?]);
    for (call, commands) in SET_OWNER_COMMANDS {
        let denied = commands.into_iter().map(|command| argument(1, SeccompCmpOp::Eq, command));
        rules.insert(call, denied.collect::<Result<_, _>>()?);
    }
    let denial = SeccompAction::Errno(libc::EPERM.cast_unsigned());
    SeccompFilter::new(rules, SeccompAction::Allow, denial, std::env::consts::ARCH.try_into()?)?.try_into()
}

fn argument(index: u8, comparison: SeccompCmpOp, value: u64) -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![SeccompCondition::new(index, SeccompCmpArgLen::Dword, comparison, value)?])
}
