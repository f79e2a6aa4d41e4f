//! Every edge has HLS viewers of every stream. The real [`Survey`] elects the packager.

use crate::{
    exec::Sim,
    net::{Fail, Proc},
    world::World,
};
use media::hls::election::{Candidate, Decision, Status, Survey, Term};
use proto::{SessionId, StreamId};
use std::time::Duration;

const STEP_INTERVAL_MS: u64 = 1_000;
const STATUS_TIMEOUT_MS: u64 = 1_000;
const CONFLICT_CHECK_INTERVAL_MS: u64 = 3_000;

/// The publisher of a live stream, and the term that this edge would package it under.
fn claim(w: &World, e: usize, stream: &StreamId) -> Option<(SessionId, Term)> {
    let at = w.edges[e].placements.get(stream)?;
    Some((at.session, Term { epoch: at.epoch, at_ingest: w.edges[e].ingests.contains_key(&at.session) }))
}

fn status(w: &mut World, e: usize, stream: &StreamId, takeover: Option<Term>) -> Status {
    if w.edges[e].packaged.get(stream).is_some_and(|term| Some(*term) < takeover) {
        w.edges[e].packaged.remove(stream);
        w.seen("packager superseded");
    }
    Status {
        term: w.edges[e].packaged.get(stream).copied(),
        has_publisher: claim(w, e, stream).is_some_and(|(_, term)| term.at_ingest),
        position: None,
        placement: w.edges[e].placements.get(stream).cloned(),
    }
}

async fn survey(sim: &Sim, e: usize, stream: &StreamId, takeover: Option<Term>) -> Survey {
    let edges = sim.w().edges.len();
    let mut survey = Survey::default();
    for other in (0..edges).filter(|other| *other != e) {
        let task = sim.clone();
        let stream = stream.clone();
        let respond = async move { status(&mut task.w(), other, &stream, takeover) };
        match sim.call(Proc::E(e), Proc::E(other), STATUS_TIMEOUT_MS, respond).await {
            Ok(status) => survey.responses.push((super::id(other), status)),
            Err(failure) => survey.timed_out |= failure == Fail::Silent,
        }
    }
    survey
}

/// The streams do not exist yet when the first edges start.
pub(super) async fn start(sim: Sim, e: usize) {
    sim.timer(Proc::E(e), STEP_INTERVAL_MS).await;
    let streams = sim.w().streams.clone();
    streams.into_iter().for_each(|stream| sim.spawn(Proc::E(e), run(sim.clone(), e, stream)));
}

async fn run(sim: Sim, e: usize, stream: StreamId) {
    let mut orphaned_since = None;
    loop {
        sim.timer(Proc::E(e), STEP_INTERVAL_MS).await;
        let Some((publisher, term)) = claim(&sim.w(), e, &stream) else {
            orphaned_since = None;
            continue;
        };
        let survey = survey(&sim, e, &stream, term.at_ingest.then_some(term)).await;
        let decision = survey.decide(Candidate {
            edge: &super::id(e),
            stream: &stream,
            term: Some(term),
            has_publisher: term.at_ingest,
            orphaned_for: Duration::from_millis(sim.now() - *orphaned_since.get_or_insert(sim.now())),
            ingest_lost: false,
        });
        match decision {
            Decision::Package(term) => package(&sim, e, &stream, (publisher, term)).await,
            Decision::Follow(edge, term) => {
                let other = (0..sim.w().edges.len()).find(|other| super::id(*other) == *edge);
                while other.is_some_and(|other| follows(&sim.w(), (e, other), &stream, term)) {
                    sim.timer(Proc::E(e), STEP_INTERVAL_MS).await;
                }
            }
            // Every edge runs the election, so an assignment needs no request.
            Decision::Assign(_) | Decision::Wait => continue,
        }
        orphaned_since = None;
    }
}

fn follows(w: &World, (e, other): (usize, usize), stream: &StreamId, term: Term) -> bool {
    w.life(Proc::E(other)).is_some()
        && w.linked(Proc::E(e), Proc::E(other))
        && w.edges[other].packaged.contains_key(stream)
        && !claim(w, e, stream).is_some_and(|(_, own)| own.at_ingest && own > term)
}

/// Returns when the stream has another publisher or packager.
async fn package(sim: &Sim, e: usize, stream: &StreamId, (mut publisher, term): (SessionId, Term)) {
    sim.w().edges[e].packaged.insert(stream.clone(), term);
    sim.w().seen(if term.at_ingest { "packager at ingest" } else { "packager assigned" });
    loop {
        sim.timer(Proc::E(e), CONFLICT_CHECK_INTERVAL_MS).await;
        let (claim, is_superseded) = {
            let w = sim.w();
            (claim(&w, e, stream), !w.edges[e].packaged.contains_key(stream))
        };
        let Some((session, term)) = claim.filter(|(id, term)| !is_superseded && (*id == publisher || term.at_ingest))
        else {
            break;
        };
        publisher = session;
        sim.w().edges[e].packaged.insert(stream.clone(), term);
        if !term.at_ingest && survey(sim, e, stream, None).await.outranks(&super::id(e), stream, term) {
            break;
        }
    }
    sim.w().edges[e].packaged.remove(stream);
}
