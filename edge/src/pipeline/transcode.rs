//! Conversion and renditions by ffmpeg (docs/transcoding.md).
//!
//! | Module | Job |
//! |---|---|
//! | [`transcoder`], [`process`], [`remote`] | run a job within the budget of this edge or another |
//! | [`ledger`] | this edge's budget |
//! | [`policy`] | each stream's ladder, owner and quota, from control-api |
//! | [`converter`] | converts a track at ingest, or the audio for WHEP viewers |

mod converter;
mod ledger;
mod policy;
mod process;
mod remote;
mod transcoder;

pub(crate) use converter::Converter;
pub(crate) use policy::Policy;
pub(crate) use remote::JOB_PATH;
pub(crate) use transcoder::Transcoder;

use proto::api::TranscodingProblem;
use std::time::{Duration, Instant};

const RETRY_INTERVAL_MIN: Duration = Duration::from_secs(1);
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// Spaces out attempts after failures. It starts over when a job has run for longer than the longest wait.
#[derive(Debug, Default)]
pub(crate) struct Backoff {
    last: Option<Failure>,
}

#[derive(Debug, Clone, Copy)]
struct Failure {
    problem: TranscodingProblem,
    at: Instant,
    wait: Duration,
}

impl Backoff {
    pub(crate) fn failed(&mut self, problem: TranscodingProblem) {
        let wait = match self.last {
            Some(last) if last.at.elapsed() < last.wait + RETRY_INTERVAL_MAX => (2 * last.wait).min(RETRY_INTERVAL_MAX),
            Some(_) | None => RETRY_INTERVAL_MIN,
        };
        self.last = Some(Failure { problem, at: Instant::now(), wait });
    }

    /// The last problem, until the next attempt is due.
    pub(crate) fn check(&self) -> Result<(), TranscodingProblem> {
        match self.last {
            Some(last) if last.at.elapsed() < last.wait => Err(last.problem),
            Some(_) | None => Ok(()),
        }
    }
}
