//! Keeps one job running while it is wanted, at a size that fits the budget.

use super::encoding::{Context, Continuity, Encoding};
use crate::pipeline::transcode::Backoff;
use futures_util::FutureExt as _;
use media::{
    Conversion, MediaTime,
    transcode::{Job, Output, VideoProfile},
};
use proto::api::TranscodingProblem as Problem;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;
use tokio_util::task::AbortOnDropHandle;

/// After this long, a new job may again be as large as one that could not keep up.
const TOO_SLOW_TIMEOUT: Duration = Duration::from_secs(600);

/// What the readers of a job need.
#[derive(Debug, Clone, Copy)]
pub(super) struct Need {
    /// See [`Encoding::lookback`].
    pub(super) lookback: MediaTime,
    /// A job that replaces another continues where that stopped, instead of at the live position.
    pub(super) every_frame: bool,
}

#[derive(Debug)]
struct Task {
    source: VideoProfile,
    outputs: Vec<Output>,
    handle: AbortOnDropHandle<Problem>,
}

impl Task {
    fn suits(&self, source: &VideoProfile, outputs: &[Output]) -> bool {
        let shape = |output: &Output| (output.info, output.preset);
        self.source.is_like(source) && self.outputs.iter().map(shape).eq(outputs.iter().map(shape))
    }
}

/// The place of one job.
#[derive(Debug, Default)]
pub(super) struct Slot {
    /// What the job makes, or would make for a reader.
    pub(super) outputs: Vec<Output>,
    task: Option<Task>,
    /// That of the running job, or of one that is being replaced.
    continuity: Option<Arc<Mutex<Continuity>>>,
    backoff: Backoff,
    /// The last job that could not keep up. The next one is cheaper, if there is a choice.
    too_slow: Option<SlowJob>,
}

#[derive(Debug, Clone, Copy)]
struct SlowJob {
    cost: u32,
    at: Instant,
}

fn job(source: VideoProfile, outputs: &[Output]) -> Job {
    Job::Renditions { source, outputs: outputs.to_vec(), start_ms: 0 }
}

impl Slot {
    pub(super) const fn is_running(&self) -> bool {
        self.task.is_some()
    }

    fn choose(&self, context: &Context, source: VideoProfile, choices: &[Vec<Output>]) -> Result<Vec<Output>, Problem> {
        let check = |outputs: &Vec<Output>| {
            context.transcoder.check(&context.policy, &job(source, outputs), 0).map(|()| outputs.clone())
        };
        let (cheapest, better) = choices.split_last().ok_or(Problem::Failed)?;
        let keeps_up = |outputs: &&Vec<Output>| {
            self.too_slow.is_none_or(|SlowJob { cost, at }| {
                job(source, outputs).cost() < cost || at.elapsed() > TOO_SLOW_TIMEOUT
            })
        };
        better.iter().filter(keeps_up).find_map(|outputs| check(outputs).ok()).map_or_else(|| check(cheapest), Ok)
    }

    /// Removes a job that has failed. Returns true if a cheaper one can take its place, which needs no backoff.
    fn remove_failed(&mut self, source: VideoProfile, choices: &[Vec<Output>]) -> bool {
        let Some(task) = self.task.take_if(|task| task.handle.is_finished()) else { return false };
        let problem = task.handle.now_or_never().and_then(Result::ok).unwrap_or(Problem::Failed);
        if problem == Problem::TooSlow {
            let cost = job(source, &task.outputs).cost();
            self.too_slow = Some(SlowJob { cost, at: Instant::now() });
            if choices.iter().any(|outputs| job(source, outputs).cost() < cost) {
                return true;
            }
        }
        self.backoff.failed(problem);
        false
    }

    /// While it is `wanted`, runs a job with the first of `choices` that fits the budget.
    pub(super) fn update(
        &mut self,
        context: &Context,
        source: VideoProfile,
        choices: &[Vec<Output>],
        wanted: Option<Need>,
    ) -> Conversion {
        let steps_down = self.remove_failed(source, choices);
        let allowed = context.policy.borrow().allowed;
        let may_run = wanted.is_some() && allowed;
        let stopped = self
            .task
            .take_if(|task| !(may_run && choices.iter().any(|outputs| task.suits(&source, outputs))))
            .is_some();
        // The replacement starts at the next update, when the old job has returned its part of the budget.
        let is_replaced = (stopped || steps_down) && may_run && !choices.is_empty();
        if self.task.is_some() || is_replaced {
            return Conversion::Running;
        }
        self.outputs.clear();
        let previous = self.continuity.take();
        if choices.is_empty() {
            return Conversion::Unneeded;
        }
        let permitted = if allowed { self.backoff.check() } else { Err(Problem::Quota) };
        match permitted.and_then(|()| self.choose(context, source, choices)) {
            Err(problem) => Conversion::Impossible(problem),
            Ok(outputs) => {
                self.outputs.clone_from(&outputs);
                let Some(Need { lookback, every_frame }) = wanted else { return Conversion::Available };
                let continuity = match previous {
                    Some(previous) if every_frame => previous,
                    Some(_) | None => Arc::new(Mutex::new(Continuity::new(context, outputs.len()))),
                };
                self.continuity = Some(continuity.clone());
                let encoding =
                    Encoding { context: context.clone(), source, outputs: outputs.clone(), lookback, continuity };
                self.task =
                    Some(Task { source, outputs, handle: AbortOnDropHandle::new(tokio::spawn(encoding.run())) });
                Conversion::Running
            }
        }
    }
}
