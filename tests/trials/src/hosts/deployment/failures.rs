//! Freezes and kills services with all their processes, such as PostgreSQL's backends and an edge's FFmpeg.

use super::Deployment;
use crate::{hosts::network::Host, trial::usage::Usage};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::hosts) enum Failure {
    Frozen,
    Killed,
}

impl Failure {
    pub(in crate::hosts) const fn name(self) -> &'static str {
        match self {
            Self::Frozen => "frozen",
            Self::Killed => "killed",
        }
    }

    pub(in crate::hosts) fn inflict(self, processes: &[u32]) {
        // None of them must react to the death of another.
        send(processes, Signal::STOP);
        if self == Self::Killed {
            send(processes, Signal::KILL);
        }
    }
}

impl Deployment {
    pub(in crate::hosts) async fn fail(&mut self, service: &str, failure: Failure) -> anyhow::Result<()> {
        let processes = self.processes(service);
        anyhow::ensure!(!processes.is_empty(), "{service} is not running");
        failure.inflict(&processes);
        if failure == Failure::Killed {
            self.supervisor.kill(service).await?;
        }
        Ok(())
    }

    pub(in crate::hosts) async fn recover(&mut self, service: &str, failure: Failure) -> anyhow::Result<()> {
        match failure {
            Failure::Frozen => send(&self.processes(service), Signal::CONT),
            Failure::Killed => self.supervisor.start_again(service).await?,
        }
        Ok(())
    }

    pub(in crate::hosts) async fn stop_and_start(&mut self, service: &str) -> anyhow::Result<()> {
        self.supervisor.stop_one(service).await?;
        Ok(self.supervisor.start_again(service).await?)
    }

    /// Kills the host's services. Unless it is isolated, its kernel then refuses connections.
    pub(in crate::hosts) async fn kill(&mut self, host: Host) -> anyhow::Result<()> {
        for service in self.services_of(host) {
            self.fail(&service, Failure::Killed).await?;
        }
        Ok(())
    }

    /// Sends a signal to the host's services.
    pub(in crate::hosts) fn signal(&self, host: Host, signal: Signal) {
        self.services_of(host).iter().for_each(|service| send(&self.processes(service), signal));
    }

    pub(in crate::hosts) fn usage(&self) -> anyhow::Result<Usage> {
        Usage::of_all(self.supervisor.running().into_iter().map(|(_, pid)| pid))
    }

    fn services_of(&self, host: Host) -> Vec<String> {
        self.services.iter().filter(|(on, _)| *on == host).map(|(_, spec)| spec.name.clone()).collect()
    }

    fn processes(&self, service: &str) -> Vec<u32> {
        self.supervisor
            .running()
            .into_iter()
            .filter(|(name, _)| *name == service)
            .flat_map(|(_, pid)| tree(pid))
            .collect()
    }
}

/// A process and its descendants.
fn tree(pid: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let children: String =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    [pid].into_iter().chain(children.split_whitespace().filter_map(|child| child.parse().ok()).flat_map(tree)).collect()
}

fn send(processes: &[u32], signal: Signal) {
    for pid in processes.iter().filter_map(|pid| Pid::from_raw(pid.cast_signed())) {
        // A child may just have exited.
        kill_process(pid, signal).ok();
    }
}
