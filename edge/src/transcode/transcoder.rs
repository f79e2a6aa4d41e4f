//! Starts jobs on this edge if its budget has room, and otherwise on the edge with the most.

use super::{hub::Hubs, policy::Policies, process, remote};
use crate::{
    cluster::Cluster,
    config::{Ffmpeg, TranscodeSettings},
    peers::Peer,
};
use bytes::Bytes;
use media::{format::flv::Tag, transcode::Job};
use parking_lot::Mutex;
use proto::{
    StreamId,
    api::{TranscodingCapacity, TranscodingProblem as Problem},
};
use std::{cmp::Reverse, sync::Arc};
use tokio::sync::{
    OwnedSemaphorePermit, Semaphore,
    mpsc::{self, error::TrySendError},
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

/// Input that waits for ffmpeg: a long GOP at a high bitrate.
const INPUT_BYTES_MAX: usize = 64 * 1024 * 1024;
const INPUT_FRAMES_MAX: usize = 8_192;
const OUTPUT_TAGS_MAX: usize = 256;
/// How many other edges are tried for one job.
const PEERS_MAX: usize = 3;

pub(super) type InputReceiver = mpsc::Receiver<(Bytes, OwnedSemaphorePermit)>;
/// A tag and the index of its output. A problem is the last item.
pub(crate) type Item = Result<(u8, Tag), Problem>;

/// A running job. Dropping it ends the process.
#[derive(Debug)]
pub(crate) struct Run {
    /// `None` once the input is complete.
    input: Option<mpsc::Sender<(Bytes, OwnedSemaphorePermit)>>,
    room: Arc<Semaphore>,
    pub(crate) output: mpsc::Receiver<Item>,
    _task: AbortOnDropHandle<()>,
}

impl Run {
    fn spawn<F>(work: impl FnOnce(InputReceiver, mpsc::Sender<Item>) -> F) -> Self
    where
        F: Future<Output = Result<(), Problem>> + Send + 'static,
    {
        let ((input, receiver), (sender, output)) = (mpsc::channel(INPUT_FRAMES_MAX), mpsc::channel(OUTPUT_TAGS_MAX));
        let work = work(receiver, sender.clone());
        let task = tokio::spawn(async move {
            if let Err(problem) = work.await {
                // Nobody listens if the job was dropped meanwhile.
                sender.send(Err(problem)).await.ok();
            }
        });
        Self {
            input: Some(input),
            room: Arc::new(Semaphore::new(INPUT_BYTES_MAX)),
            output,
            _task: AbortOnDropHandle::new(task),
        }
    }

    pub(crate) fn write(&self, bytes: Bytes) -> Result<(), Problem> {
        let len = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        let permit = self.room.clone().try_acquire_many_owned(len).map_err(|_| Problem::TooSlow)?;
        match self.input.as_ref().map(|input| input.try_send((bytes, permit))) {
            Some(Err(TrySendError::Full(_))) => Err(Problem::TooSlow),
            // A job that has ended says why in its output.
            Some(Ok(()) | Err(TrySendError::Closed(_))) | None => Ok(()),
        }
    }

    /// Lets ffmpeg write the frames that it holds, and exit.
    pub(super) fn close_input(&mut self) {
        self.input = None;
    }
}

/// A job's part of the budget.
#[derive(Debug)]
pub(super) struct Reservation {
    transcoder: Arc<Transcoder>,
    cost: u32,
}

impl Reservation {
    pub(super) fn resize(&mut self, cost: u32) -> Result<(), Problem> {
        let (Transcoder { budget, used, cluster, .. }, previous) = (&*self.transcoder, self.cost);
        let mut used = used.lock();
        *used = (*used - previous).checked_add(cost).filter(|total| total <= budget).ok_or(Problem::NoCapacity)?;
        cluster.metrics.transcode.used.set(f64::from(*used) / 1_000.0);
        self.cost = cost;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        // Shrinking always fits.
        self.resize(0).ok();
        self.transcoder.cluster.metrics.transcode.jobs.dec();
    }
}

#[derive(Debug)]
pub(crate) struct Transcoder {
    pub(crate) cluster: Arc<Cluster>,
    pub(super) ffmpeg: Ffmpeg,
    pub(super) encoder: String,
    pub(crate) policies: Policies,
    pub(crate) hubs: Hubs,
    /// Why this edge runs no jobs at all.
    disabled: Option<Problem>,
    /// In thousandths of a core.
    budget: u32,
    used: Mutex<u32>,
}

impl Transcoder {
    pub(crate) fn new(cluster: Arc<Cluster>, ffmpeg: Ffmpeg, settings: TranscodeSettings) -> Self {
        let disabled = match settings.budget_millicores {
            _ if ffmpeg == Ffmpeg::Off => Some(Problem::Off),
            0 => Some(Problem::Off),
            _ => (!ffmpeg.is_installed()).then_some(Problem::FfmpegMissing),
        };
        let budget = if disabled.is_some() { 0 } else { settings.budget_millicores };
        cluster.metrics.transcode.budget.set(f64::from(budget) / 1_000.0);
        let (policies, hubs, used) = Default::default();
        Self { cluster, ffmpeg, encoder: settings.encoder, policies, hubs, disabled, budget, used }
    }

    pub(crate) async fn refresh_policies(self: Arc<Self>, stop: CancellationToken) {
        stop.run_until_cancelled(self.policies.run(&self.cluster.control)).await;
    }

    pub(crate) fn capacity(&self) -> Option<TranscodingCapacity> {
        (self.budget > 0)
            .then(|| TranscodingCapacity { budget_millicores: self.budget, used_millicores: *self.used.lock() })
    }

    /// Whether some edge has room, as far as is known here.
    pub(crate) fn check(&self, cost: u32) -> Result<(), Problem> {
        if self.capacity().is_some_and(|own| free(own) >= cost) || !self.peers_with_room(cost).is_empty() {
            return Ok(());
        }
        Err(self.disabled.filter(|_| self.peers_with_room(0).is_empty()).unwrap_or(Problem::NoCapacity))
    }

    fn peers_with_room(&self, cost: u32) -> Vec<Peer> {
        let room = |peer: &Peer| peer.transcoding.map(free).filter(|_| peer.is_ready());
        let mut peers = self.cluster.peers.filter(|peer| room(peer) >= Some(cost));
        peers.sort_by_key(|peer| Reverse(room(peer)));
        peers
    }

    /// `expected` is the job's cost if an earlier run has shown it to be more than the estimate.
    pub(crate) fn start(self: &Arc<Self>, job: Job, expected: u32) -> Run {
        let cost = job.cost().max(expected);
        self.start_here(job.clone(), cost).unwrap_or_else(|_| {
            let (peers, mut candidates) = (self.cluster.peers.clone(), self.peers_with_room(cost));
            candidates.truncate(PEERS_MAX);
            Run::spawn(|input, output| remote::run(peers, candidates, job, input, output))
        })
    }

    pub(super) fn start_here(self: &Arc<Self>, job: Job, cost: u32) -> Result<Run, Problem> {
        self.cluster.metrics.transcode.jobs.inc();
        let mut reservation = Reservation { transcoder: self.clone(), cost: 0 };
        reservation.resize(cost)?;
        Ok(Run::spawn(|input, output| process::run(self.clone(), job, reservation, input, output)))
    }

    pub(crate) fn count_failure(&self, stream: &StreamId, problem: Problem) {
        tracing::warn!(stream.id = %stream, reason = problem.as_str(), "transcoding has stopped");
        self.cluster.metrics.transcode.failures.with_label_values(&[problem.as_str()]).inc();
    }
}

const fn free(capacity: TranscodingCapacity) -> u32 {
    capacity.budget_millicores.saturating_sub(capacity.used_millicores)
}
