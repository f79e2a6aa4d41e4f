//! Runs a job on another edge. The body of `POST` [`JOB_PATH`] is ffmpeg's input, and the response streams its output at the same time.
//!
//! Output is framed as FLV tags. The upper bits of a tag's type are the index of its output.

use super::transcoder::{InputReceiver, Item, Run, Transcoder};
use crate::{
    cluster::peers::{Peer, Peers},
    error::ApiError,
};
use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt as _, stream};
use media::{format::flv::Tag, transcode::Job};
use proto::api::{TranscodingJob, TranscodingProblem as Problem};
use serde::{Deserialize, Serialize};
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

pub(crate) const JOB_PATH: &str = "/internal/v1/transcode";
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Frees the budget of a job whose edge has vanished without closing the connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const INDEX_SHIFT: u8 = 5;
/// The type of a last tag that names a problem.
const PROBLEM: u8 = 0;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct JobQuery {
    /// A [`Job`] as JSON.
    job: String,
    /// A [`TranscodingJob`] as JSON.
    claim: String,
}

pub(super) async fn run(
    peers: Arc<Peers>,
    candidates: Vec<Peer>,
    job: Job,
    claim: TranscodingJob,
    input: InputReceiver,
    output: mpsc::Sender<Item>,
) -> Result<(), Problem> {
    let job = serde_json::to_string(&job).map_err(|_| Problem::Failed)?;
    let query = JobQuery { job, claim: serde_json::to_string(&claim).map_err(|_| Problem::Failed)? };
    for peer in candidates {
        // The body starts only when the job has been accepted, so a refusal loses no input.
        let (start, started) = oneshot::channel::<InputReceiver>();
        let chunks = |input| {
            stream::unfold(input, async |mut input: InputReceiver| {
                Some((Ok::<_, Infallible>(input.recv().await?.0), input))
            })
        };
        let body = stream::once(started).filter_map(async |input| input.ok()).flat_map(chunks);
        let request = peers.post(&peer, JOB_PATH).query(&query).body(reqwest::Body::wrap_stream(body));
        match timeout(RESPONSE_TIMEOUT, request.send()).await {
            Ok(Ok(response)) if response.status().is_success() => {
                start.send(input).map_err(|_| Problem::Failed)?;
                return receive(response, &output).await;
            }
            _ => tracing::debug!(peer = %peer.id, "another edge did not accept a transcoding job"),
        }
    }
    Err(Problem::NoCapacity)
}

async fn receive(mut response: reqwest::Response, output: &mpsc::Sender<Item>) -> Result<(), Problem> {
    let mut input = BytesMut::new();
    while let Some(chunk) = response.chunk().await.map_err(|_| Problem::Failed)? {
        input.extend_from_slice(&chunk);
        while let Some(tag) = Tag::split_from(&mut input) {
            if tag.tag_type == PROBLEM {
                return Err(Problem::ALL
                    .into_iter()
                    .find(|problem| problem.as_str() == tag.body)
                    .unwrap_or(Problem::Failed));
            }
            let index = tag.tag_type >> INDEX_SHIFT;
            let tag_type = tag.tag_type % (1 << INDEX_SHIFT);
            output.send(Ok((index, Tag { tag_type, ..tag }))).await.map_err(|_| Problem::Failed)?;
        }
    }
    Ok(())
}

impl Transcoder {
    /// Runs another edge's job, and returns the response body.
    pub(crate) fn serve<S>(
        self: &Arc<Self>,
        query: &JobQuery,
        input: S,
    ) -> Result<impl Stream<Item = Bytes> + use<S>, ApiError>
    where
        S: Stream<Item = Bytes> + Unpin,
    {
        let job =
            serde_json::from_str(&query.job).ok().filter(|job: &Job| (1..=Job::OUTPUTS_MAX).contains(&job.outputs()));
        let job = job.ok_or_else(|| ApiError::BadRequest("unknown transcoding job".into()))?;
        if self.cluster.drain.started.is_cancelled() {
            return Err(ApiError::Leaving);
        }
        let claim: TranscodingJob =
            serde_json::from_str(&query.claim).map_err(|error| ApiError::BadRequest(error.to_string()))?;
        let stream = claim.stream.as_ref().filter(|_| claim.owner.is_none()).map(|id| self.streams.get(id));
        let policy = stream.transpose()?.map(|stream| self.policy(&stream));
        let run = self.start_here(job, claim, policy).map_err(|_| ApiError::EdgeFull)?;
        Ok(stream::unfold(Some((run, input.fuse())), async |state| {
            let (mut run, mut input) = state?;
            let item = next_item(&mut run, &mut input).await?;
            let mut bytes = Vec::new();
            match &item {
                Ok((index, tag)) => {
                    Tag { tag_type: index << INDEX_SHIFT | tag.tag_type, ..tag.clone() }.write(&mut bytes)
                }
                Err(problem) => Tag::new(PROBLEM, 0, problem.as_str()).write(&mut bytes),
            }
            Some((bytes.into(), item.is_ok().then_some((run, input))))
        }))
    }
}

/// Feeds the job until it has output.
async fn next_item(run: &mut Run, input: &mut stream::Fuse<impl Stream<Item = Bytes> + Unpin>) -> Option<Item> {
    loop {
        tokio::select! {
            item = run.output.recv() => return item,
            chunk = input.next(), if !input.is_done() => match chunk.map(|chunk| run.write(chunk)) {
                Some(Ok(())) => {}
                Some(Err(problem)) => return Some(Err(problem)),
                None => run.close_input(),
            },
            () = tokio::time::sleep(IDLE_TIMEOUT) => return Some(Err(Problem::Failed)),
        }
    }
}
