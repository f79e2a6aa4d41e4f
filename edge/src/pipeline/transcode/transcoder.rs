//! Starts jobs on this edge if its budget has room, and otherwise on the edge with the most. Jobs are displaced only if no edge has room.

use super::{
    ledger::{Ledger, Shortage},
    policy::Policy,
    process, remote,
};
use crate::{
    cluster::{Cluster, peers::Peer},
    config::{Ffmpeg, TranscodeSettings},
    pipeline::stream::Streams,
};
use bytes::Bytes;
use media::{
    format::flv::Tag,
    transcode::{Job, make_room},
};
use parking_lot::Mutex;
use proto::{
    EdgeId, StreamId,
    api::{EncoderTest, TranscodingCapacity, TranscodingJob, TranscodingProblem as Problem},
};
use std::{cmp::Reverse, sync::Arc, time::Duration};
use tokio::sync::{
    Notify, OwnedSemaphorePermit, Semaphore,
    mpsc::{
        error::TrySendError,
        {self},
    },
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

/// Input that waits for ffmpeg: a long GOP at a high bitrate.
const INPUT_BYTES_MAX: usize = 64 * 1024 * 1024;
const INPUT_FRAMES_MAX: usize = 8_192;
const OUTPUT_TAGS_MAX: usize = 256;
/// How many other edges are tried for one job.
const PEERS_MAX: usize = 3;
/// How many jobs an edge lists in its entry in Redis.
const LISTED_JOBS_MAX: usize = 256;
/// A GPU or its driver may become available after the edge has started.
const ENCODER_RETRY_INTERVAL: Duration = Duration::from_secs(30);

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
        let (input, receiver) = mpsc::channel(INPUT_FRAMES_MAX);
        let (sender, output) = mpsc::channel(OUTPUT_TAGS_MAX);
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
        let Some(input) = &self.input else { return Ok(()) };
        match input.try_send((bytes, permit)) {
            Err(TrySendError::Full(_)) => Err(Problem::TooSlow),
            // A job that has ended says why in its output.
            Ok(()) | Err(TrySendError::Closed(_)) => Ok(()),
        }
    }

    /// Lets ffmpeg write the frames that it holds, and exit.
    pub(crate) fn close_input(&mut self) {
        self.input = None;
    }
}

#[derive(Debug)]
pub(crate) struct Transcoder {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) ffmpeg: Ffmpeg,
    pub(crate) encoder: String,
    pub(super) streams: Arc<Streams>,
    pub(super) policy_due: Notify,
    /// Why this edge runs no jobs at all.
    disabled: Option<Problem>,
    encoder_test: Mutex<Option<EncoderTest>>,
    ledger: Arc<Ledger>,
}

impl Transcoder {
    pub(crate) fn new(
        cluster: Arc<Cluster>,
        streams: Arc<Streams>,
        ffmpeg: Ffmpeg,
        settings: TranscodeSettings,
    ) -> Self {
        let disabled = if ffmpeg == Ffmpeg::Off || settings.budget_millicores == 0 {
            Some(Problem::Off)
        } else if !ffmpeg.is_installed() {
            Some(Problem::FfmpegMissing)
        } else {
            None
        };
        let budget = if disabled.is_some() { 0 } else { settings.budget_millicores };
        let ledger = Arc::new(Ledger::new(budget, cluster.metrics.transcode.clone()));
        Self {
            cluster,
            ffmpeg,
            encoder: settings.encoder,
            streams,
            policy_due: Notify::new(),
            disabled,
            encoder_test: Mutex::default(),
            ledger,
        }
    }

    /// Tests the encoder, and keeps the policies current.
    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let both = async { tokio::join!(self.test_encoder(), self.refresh_policies()) };
        stop.run_until_cancelled(both).await;
    }

    /// Returns once the encoder works.
    async fn test_encoder(&self) {
        while self.disabled.is_none() {
            let error = process::test_encoder(self).await.err();
            *self.encoder_test.lock() = Some(EncoderTest { encoder: self.encoder.clone(), error: error.clone() });
            let Some(error) = error else { return };
            tracing::error!(
                encoder = self.encoder,
                ?error,
                "the video encoder fails, so this edge transcodes no video"
            );
            tokio::time::sleep(ENCODER_RETRY_INTERVAL).await;
        }
    }

    pub(crate) fn encoder_test(&self) -> Option<EncoderTest> {
        self.encoder_test.lock().clone()
    }

    /// Why this edge cannot encode video, however idle it is.
    fn video_obstacle(&self) -> Option<Problem> {
        let is_broken = self.encoder_test.lock().as_ref().is_some_and(|test| test.error.is_some());
        match self.disabled {
            None if is_broken => Some(Problem::Failed),
            disabled => disabled,
        }
    }

    /// Why this edge cannot run a job, however idle it is.
    fn obstacle(&self, job: &Job) -> Option<Problem> {
        if job.encodes_video() { self.video_obstacle() } else { self.disabled }
    }

    /// What this edge offers to the others.
    pub(crate) fn capacity(&self) -> Option<TranscodingCapacity> {
        if self.video_obstacle().is_some() {
            return None;
        }
        Some(self.ledger.capacity())
    }

    pub(crate) fn jobs(&self) -> Vec<TranscodingJob> {
        self.ledger.jobs().into_iter().take(LISTED_JOBS_MAX).collect()
    }

    /// Whether this edge, or a ready one that is not in another region, transcodes video.
    pub(crate) fn is_available(&self) -> bool {
        self.capacity().is_some() || !self.peers_with_room(0).is_empty()
    }

    /// Like [`Self::is_available`], but also true if this edge is meant to transcode video and its encoder fails now.
    pub(crate) fn is_configured(&self) -> bool {
        self.disabled.is_none() || self.is_available()
    }

    /// Whether some edge would take a job, as far as is known here. `expected` is its cost, if an earlier run has shown that.
    pub(crate) fn check(&self, policy: &Policy, job: &Job, expected: u32) -> Result<(), Problem> {
        let claim = claim(policy, job, expected);
        let obstacle = self.obstacle(job);
        let runs_here = obstacle.is_none() && self.fits_here(&claim);
        if runs_here || !self.candidates(&claim).is_empty() {
            return Ok(());
        }
        match obstacle {
            Some(problem) if self.peers_with_room(0).is_empty() => Err(problem),
            _ => Err(Problem::NoCapacity),
        }
    }

    /// Whether this edge's budget has room for a job, or would have after displacing others.
    fn fits_here(&self, claim: &TranscodingJob) -> bool {
        let capacity = self.ledger.capacity();
        if free(capacity) >= claim.millicores {
            return true;
        }
        let running = self.ledger.jobs();
        let elsewhere = self.jobs_of_peers(None);
        make_room(capacity.budget_millicores, &running, &elsewhere, claim).is_some()
    }

    /// The edges that are not in another region and have room for this cost, those with the most first.
    fn peers_with_room(&self, cost: u32) -> Vec<Peer> {
        let mut peers = self.cluster.peers.filter(|peer| room(peer) >= Some(cost) && !self.cluster.peers.is_far(peer));
        peers.sort_by_key(|peer| Reverse(room(peer)));
        peers
    }

    /// The other edges with room, or else those that would make room.
    fn candidates(&self, claim: &TranscodingJob) -> Vec<Peer> {
        let with_room = self.peers_with_room(claim.millicores);
        if !with_room.is_empty() {
            return with_room;
        }
        let near = self.cluster.peers.filter(|peer| peer.is_ready() && !self.cluster.peers.is_far(peer));
        near.into_iter().filter(|peer| self.would_make_room(peer, claim)).collect()
    }

    /// Whether another edge would displace some of its jobs for this one.
    fn would_make_room(&self, peer: &Peer, claim: &TranscodingJob) -> bool {
        let Some(capacity) = peer.transcoding else { return false };
        // Jobs that a peer does not list cannot be displaced.
        let listed = peer.transcoding_jobs.iter().fold(0, |sum: u32, job| sum.saturating_add(job.millicores));
        let unlisted = capacity.used_millicores.saturating_sub(listed);
        let budget = capacity.budget_millicores.saturating_sub(unlisted);
        let elsewhere = [self.ledger.jobs(), self.jobs_of_peers(Some(&peer.id))].concat();
        make_room(budget, &peer.transcoding_jobs, &elsewhere, claim).is_some()
    }

    pub(super) fn jobs_of_peers(&self, except: Option<&EdgeId>) -> Vec<TranscodingJob> {
        let peers = self.cluster.peers.filter(|peer| Some(&peer.id) != except && !self.cluster.peers.is_far(peer));
        peers.iter().flat_map(|peer| peer.transcoding_jobs.iter().cloned()).collect()
    }

    /// A job that has no room here displaces others only if it has none elsewhere either.
    pub(super) fn shortage(&self, cost: u32) -> Shortage {
        if self.peers_with_room(cost).is_empty() {
            Shortage::Displace(self.jobs_of_peers(None))
        } else {
            Shortage::Refuse
        }
    }

    pub(crate) fn start(self: &Arc<Self>, policy: &Policy, job: Job, expected: u32) -> Run {
        let claim = claim(policy, &job, expected);
        if let Ok(run) = self.start_here(job.clone(), claim.clone(), Some(policy.clone())) {
            return run;
        }
        let peers = self.cluster.peers.clone();
        let mut candidates = self.candidates(&claim);
        candidates.truncate(PEERS_MAX);
        Run::spawn(|input, output| remote::run(peers, candidates, job, claim, input, output))
    }

    pub(super) fn start_here(
        self: &Arc<Self>,
        job: Job,
        claim: TranscodingJob,
        policy: Option<Policy>,
    ) -> Result<Run, Problem> {
        if let Some(problem) = self.obstacle(&job) {
            return Err(problem);
        }
        let shortage = self.shortage(claim.millicores);
        let reservation = self.ledger.reserve(claim, policy, shortage)?;
        Ok(Run::spawn(|input, output| process::run(self.clone(), job, reservation, input, output)))
    }

    pub(crate) fn count_failure(&self, stream: &StreamId, problem: Problem) {
        tracing::warn!(stream.id = %stream, reason = problem.as_str(), "transcoding has stopped");
        self.cluster.metrics.transcode.failures.with_label_values(&[problem.as_str()]).inc();
    }
}

/// What a job of the policy's stream asks of a budget.
fn claim(policy: &Policy, job: &Job, expected: u32) -> TranscodingJob {
    let policy = policy.borrow();
    let millicores = job.cost().max(expected);
    TranscodingJob {
        stream: Some(policy.stream.clone()),
        owner: policy.owner,
        required: job.is_required(),
        millicores,
        started_ms: kit::clock::unix_ms(),
    }
}

/// The free millicores of another edge. `None` if it takes no jobs.
fn room(peer: &Peer) -> Option<u32> {
    if !peer.is_ready() {
        return None;
    }
    peer.transcoding.map(free)
}

const fn free(capacity: TranscodingCapacity) -> u32 {
    capacity.budget_millicores.saturating_sub(capacity.used_millicores)
}
