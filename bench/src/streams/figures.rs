//! A server's CPU and memory by program and thread, and their medians over runs.

use crate::{
    process::thread_times,
    report::{Report, median},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::{Duration, Instant},
};
use trials::scenarios::Usage;

const CPU_UNIT: &str = "% of a core";

type Shares = BTreeMap<String, f64>;

#[derive(Debug, Clone, Copy)]
pub(super) struct Processes {
    /// It counts with all its descendants.
    pub(super) root: u32,
    pub(super) edge: Option<u32>,
}

impl fmt::Display for Processes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.edge {
            Some(edge) => write!(f, "keystone pid {}, edge pid {edge}", self.root),
            None => write!(f, "peer pid {}", self.root),
        }
    }
}

/// CPU is in percent of a core, and memory in MiB of PSS.
#[derive(Debug, Default)]
pub(super) struct Sample {
    cpu: Shares,
    memory: Shares,
    edge_threads: Shares,
}

impl Sample {
    /// The mean CPU use during `window`, and the memory at its end.
    pub(super) async fn measure(processes: Processes, window: Duration) -> anyhow::Result<Self> {
        let threads = || processes.edge.map(thread_times).transpose();
        let usage_before = Usage::of(processes.root)?;
        let threads_before = threads()?;
        let started = Instant::now();
        tokio::time::sleep(window).await;
        let mut sample = Self::default();
        if let Some((after, before)) = threads()?.zip(threads_before) {
            let elapsed = started.elapsed();
            for (name, time) in after.by_name_since(&before) {
                sample.edge_threads.insert(name, 100.0 * time.div_duration_f64(elapsed));
            }
        }
        for (name, cost) in Usage::of(processes.root)?.since(&usage_before).by_program() {
            sample.cpu.insert(name.clone(), 100.0 * cost.cores());
            sample.memory.insert(name, cost.mib());
        }
        Ok(sample)
    }

    pub(super) fn above(mut self, idle: &Self) -> Self {
        let subtract = |shares: &mut Shares, idle: &Shares| {
            for (name, value) in idle {
                *shares.entry(name.clone()).or_default() -= value;
            }
        };
        subtract(&mut self.cpu, &idle.cpu);
        subtract(&mut self.memory, &idle.memory);
        subtract(&mut self.edge_threads, &idle.edge_threads);
        self
    }

    pub(super) fn includes_edge(&self) -> bool {
        self.cpu.keys().any(|program| program.contains("edge"))
    }

    pub(super) fn cpu(&self) -> f64 {
        self.cpu.values().sum()
    }

    pub(super) fn mib(&self) -> f64 {
        self.memory.values().sum()
    }
}

impl fmt::Display for Sample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1}{CPU_UNIT} and {:.0} MiB; CPU by program: {:.1?}", self.cpu(), self.mib(), self.cpu)
    }
}

/// One server's samples. Without any, it adds nothing to a report.
pub(super) struct Runs {
    server: &'static str,
    samples: Vec<Sample>,
}

impl Runs {
    pub(super) const fn new(server: &'static str) -> Self {
        Self { server, samples: Vec::new() }
    }

    pub(super) fn add(&mut self, sample: Sample) {
        supervisor::say::note(&format!("{}, run {}: {sample}", self.server, self.samples.len() + 1));
        self.samples.push(sample);
    }

    pub(super) fn median(&self, figure: impl Fn(&Sample) -> f64) -> f64 {
        median(&self.samples.iter().map(figure).collect::<Vec<_>>())
    }

    pub(super) fn report(&self, report: &mut Report) {
        self.report_shares("CPU", |sample| &sample.cpu, CPU_UNIT, report);
        self.report_shares("CPU of the edge's threads", |sample| &sample.edge_threads, CPU_UNIT, report);
        self.report_shares("memory", |sample| &sample.memory, "MiB", report);
    }

    fn report_shares(&self, what: &str, shares: fn(&Sample) -> &Shares, unit: &'static str, report: &mut Report) {
        let names: BTreeSet<_> = self.samples.iter().flat_map(|sample| shares(sample).keys()).collect();
        if !names.is_empty() {
            report.add(format!("{}: {what}", self.server), self.median(|sample| shares(sample).values().sum()), unit);
        }
        if names.len() > 1 {
            for name in names {
                let value = self.median(|sample| shares(sample).get(name).copied().unwrap_or_default());
                report.add(format!("{}: {what}, {name}", self.server), value, unit);
            }
        }
    }

    /// Reports the median of the ratios within each run.
    pub(super) fn compare(
        &self,
        other: &Self,
        what: &str,
        ratio: impl Fn(&Sample, &Sample) -> f64,
        most: Option<f64>,
        report: &mut Report,
    ) {
        let ratios: Vec<_> =
            self.samples.iter().zip(&other.samples).map(|(ours, theirs)| ratio(ours, theirs)).collect();
        let label = format!("{what}, {} / {}", self.server, other.server);
        match most {
            _ if ratios.is_empty() => {}
            Some(most) => report.add_wanted(label, median(&ratios), "×", most),
            None => report.add(label, median(&ratios), "×"),
        }
    }
}
