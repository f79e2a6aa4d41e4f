//! One case from start to end: publish, watch on every output at once, stop, and judge.

use super::{
    browser::Player,
    case::{Case, Check, Output, Subject},
    cell::Row,
    checks,
    judge::{Fault, Verdict},
    lab::{Lab, Stream, poll},
    publish::publish,
    tracks,
    viewers::{self, Capture, Schedule},
};
use anyhow::Context as _;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::sync::SemaphorePermit;
use tokio_util::sync::CancellationToken;

const LIVE_TIMEOUT: Duration = Duration::from_secs(20);
const OFFLINE_TIMEOUT: Duration = Duration::from_secs(15);

/// What is known about a cell when the broadcast ends.
enum Observation {
    Captured(Output, Capture),
    Checked(anyhow::Result<Verdict>),
    Deferred(Check),
}

/// Plays a case. `slot` is released when the broadcast is over, so that the next case plays while this one is decoded.
pub(crate) async fn play(lab: &Lab<'_>, case: &Case, slot: SemaphorePermit<'_>) -> Row {
    let stream = match Stream::create(lab, case).await {
        Ok(stream) => stream,
        Err(error) => return Row::aborted(case, &Fault::Untested(format!("{error:#}"))),
    };
    let observations = match Box::pin(broadcast(&stream)).await {
        Ok(observations) => observations,
        Err(error) => return Row::aborted(case, &Fault::from(error)),
    };
    drop(slot);
    let mut player = Player::default();
    let mut verdicts = Vec::new();
    for (subject, observation) in case.subjects.iter().zip(observations) {
        if let Observation::Captured(Output::Page, Capture::Played(_, state)) = &observation {
            player = state.clone();
        }
        let verdict = match observation {
            Observation::Captured(output, capture) => viewers::evaluate(&stream, output, capture).await,
            Observation::Checked(verdict) => verdict,
            Observation::Deferred(check) => checks::afterwards(&stream, check, &player).await,
        };
        verdicts.push((*subject, verdict.unwrap_or_else(|error| Fault::from(error).into())));
    }
    Row { page_used_hls: player.hls, ..Row::new(case, verdicts) }
}

async fn broadcast(stream: &Stream<'_>) -> anyhow::Result<Vec<Observation>> {
    if stream.case.checks(Check::Tracks(tracks::Check::NoTranscoder)) {
        tracks::until_no_jobs(stream.lab).await?;
    }
    let stop = CancellationToken::new();
    let offline = CancellationToken::new();
    let publisher = async {
        let _offline = offline.drop_guard_ref();
        publish(stream, &stop).await.context("the publisher failed")?;
        let ended = poll(OFFLINE_TIMEOUT, async || stream.is_live().await.filter(|live| !live)).await;
        ended.context("the stream stays live without its publisher")
    };
    let audience = async {
        let stop = stop.drop_guard_ref();
        let live = poll(LIVE_TIMEOUT, async || stream.is_live().await.filter(|live| *live));
        offline.run_until_cancelled(live).await.flatten().context("the stream does not go live")?;
        let schedule = Schedule::from_now(stream);
        let observations = async {
            let _stop = stop;
            join_all(stream.case.subjects.iter().map(|subject| observe(stream, *subject, schedule))).await
        };
        if !stream.case.checks(Check::Cleanup) {
            return Ok(observations.await);
        }
        let (observations, lingered) = tokio::join!(observations, checks::linger(stream, &offline));
        lingered.map(|()| observations)
    };
    // Viewers run to their end even if the publisher fails, so that they close their tabs.
    let (published, observations) = tokio::join!(publisher, audience);
    published.and(observations)
}

async fn observe(stream: &Stream<'_>, subject: Subject, schedule: Schedule) -> Observation {
    match subject {
        Subject::Output(output) => {
            let capture = viewers::watch(stream, output, schedule).await;
            Observation::Captured(
                output,
                capture.unwrap_or_else(|error| Capture::Failed(Fault::Untested(format!("{error:#}")))),
            )
        }
        Subject::Check(check) => {
            checks::while_live(stream, check, schedule).await.map_or(Observation::Deferred(check), Observation::Checked)
        }
    }
}
