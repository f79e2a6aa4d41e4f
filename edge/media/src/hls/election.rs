//! Decides which edge packages a stream. There is no lease: edges ask each other, and the claim's epoch settles conflicts.

use proto::EdgeId;
use proto::StreamId;
use proto::fleet::Placement;
use proto::secret::sha256;
use serde::Deserialize;
use serde::Serialize;
use std::time::Duration;

/// The publisher's edge may hear of the placement after other edges.
const ASSIGN_DELAY: Duration = Duration::from_millis(300);
/// An edge that did not respond may be the packager, and only busy.
const UNRESPONSIVE_DELAY: Duration = Duration::from_secs(3);
/// After this long without a packager, an edge packages for its own viewers.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(10);

/// A packager's right to a stream. The greater one wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Term {
    pub epoch: u64,
    /// The publisher is connected to the packager.
    pub at_ingest: bool,
}

/// What an edge tells its peers about one stream.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Status {
    /// Set while it packages.
    pub term: Option<Term>,
    /// It has the publisher, so it packages or is about to.
    pub has_publisher: bool,
    /// The next media sequence number and part of its window.
    pub position: Option<(u64, u32)>,
    /// The last placement that it knows.
    pub placement: Option<Placement>,
}

/// The responses of the other edges.
#[derive(Debug, Default)]
pub struct Survey {
    pub responses: Vec<(EdgeId, Status)>,
    pub timed_out: bool,
}

/// What this edge knows itself.
#[derive(Debug, Clone, Copy)]
pub struct Candidate<'a> {
    pub edge: &'a EdgeId,
    pub stream: &'a StreamId,
    /// The term that it would have; `None` unless the stream is live.
    pub term: Option<Term>,
    /// It has admitted the publisher, who may still be connecting.
    pub has_publisher: bool,
    /// How long the stream has been live without a known packager.
    pub orphaned_for: Duration,
    /// The publisher's edge has disappeared, so the placement is probably stale and the node has only media that was packaged already.
    pub ingest_lost: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision<'a> {
    Package(Term),
    Follow(&'a EdgeId, Term),
    /// Ask this edge to package.
    Assign(&'a EdgeId),
    Wait,
}

/// Rendezvous hashing: all edges prefer the same one, and streams are spread evenly.
fn rank(edge: &EdgeId, stream: &StreamId) -> [u8; 32] {
    sha256(format!("{edge}/{stream}").as_bytes())
}

impl Survey {
    pub fn packager(&self, stream: &StreamId) -> Option<(&EdgeId, Term)> {
        let packagers = self.responses.iter().filter_map(|(edge, status)| Some((edge, status.term?)));
        packagers.max_by_key(|(edge, term)| (*term, rank(edge, stream)))
    }

    /// Whether another packager has the better right.
    pub fn outranks(&self, edge: &EdgeId, stream: &StreamId, term: Term) -> bool {
        self.packager(stream).is_some_and(|(other, its)| (its, rank(other, stream)) > (term, rank(edge, stream)))
    }

    /// The edge with the most advanced window, if that is beyond `position`.
    pub fn ahead_of(&self, position: Option<(u64, u32)>) -> Option<&EdgeId> {
        let (edge, status) = self.responses.iter().max_by_key(|(_, status)| status.position)?;
        (status.position > position).then_some(edge)
    }

    pub fn placement(&self) -> Option<&Placement> {
        self.responses.iter().filter_map(|(_, status)| status.placement.as_ref()).max_by_key(|at| at.epoch)
    }

    pub fn decide(&self, own: Candidate<'_>) -> Decision<'_> {
        let is_stale = |term: &Term| self.placement().is_some_and(|at| at.epoch > term.epoch);
        let overdue = own.orphaned_for >= ORPHAN_TIMEOUT;
        let term = match (own.term.filter(|term| overdue || !is_stale(term)), self.packager(own.stream)) {
            (Some(term), _) if term.at_ingest => return Decision::Package(term),
            (_, Some((edge, term))) => return Decision::Follow(edge, term),
            (None, None) => return Decision::Wait,
            (Some(term), None) => term,
        };
        if overdue {
            return Decision::Package(term);
        }
        let delay = if self.timed_out { UNRESPONSIVE_DELAY } else { ASSIGN_DELAY };
        if own.has_publisher
            || own.ingest_lost
            || own.orphaned_for < delay
            || self.responses.iter().any(|(_, status)| status.has_publisher)
        {
            return Decision::Wait;
        }
        let best = self.responses.iter().map(|(edge, _)| edge).max_by_key(|edge| rank(edge, own.stream));
        best.filter(|edge| rank(edge, own.stream) > rank(own.edge, own.stream))
            .map_or(Decision::Package(term), Decision::Assign)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::NodeId;
    use proto::ServiceId;
    use proto::SessionId;
    use proto::session::Protocol;
    use std::sync::LazyLock;

    static EDGES: LazyLock<[EdgeId; 3]> = LazyLock::new(|| ["a", "b", "c"].map(|id| EdgeId::parse(id).unwrap()));
    static CAM: LazyLock<StreamId> = LazyLock::new(|| StreamId::parse("cam").unwrap());
    const ASSIGNED: Term = Term { epoch: 2, at_ingest: false };
    const AT_INGEST: Term = Term { epoch: 2, at_ingest: true };

    fn candidate(edge: &EdgeId, term: Term) -> Candidate<'_> {
        Candidate {
            edge,
            stream: &CAM,
            term: Some(term),
            has_publisher: false,
            orphaned_for: ASSIGN_DELAY,
            ingest_lost: false,
        }
    }

    fn survey_by(edge: &EdgeId, status: &Status) -> Survey {
        let others = EDGES.iter().filter(|other| *other != edge);
        Survey { responses: others.map(|other| (other.clone(), status.clone())).collect(), timed_out: false }
    }

    #[test]
    fn all_edges_assign_the_same_packager() {
        let chosen =
            EDGES.each_ref().map(|edge| match survey_by(edge, &Status::default()).decide(candidate(edge, ASSIGNED)) {
                Decision::Package(_) => edge.clone(),
                Decision::Assign(other) => other.clone(),
                other @ (Decision::Follow(..) | Decision::Wait) => panic!("{other:?}"),
            });
        assert!(chosen.iter().all(|edge| *edge == chosen[0]), "{chosen:?}");
    }

    #[test]
    fn one_packager_remains_after_a_partition() {
        let status = Status { term: Some(ASSIGNED), ..Status::default() };
        assert_eq!(EDGES.iter().filter(|edge| !survey_by(edge, &status).outranks(edge, &CAM, ASSIGNED)).count(), 1);
    }

    #[test]
    fn publishers_edge_takes_over_unless_its_epoch_is_stale() {
        let own = candidate(&EDGES[0], AT_INGEST);
        let assigned = Status { term: Some(ASSIGNED), ..Status::default() };
        assert_eq!(survey_by(own.edge, &assigned).decide(own), Decision::Package(AT_INGEST));
        let placement = Some(Placement {
            stream: CAM.clone(),
            node: NodeId::parse("n").unwrap(),
            service: ServiceId::parse("s").unwrap(),
            epoch: 3,
            session: SessionId::from_bytes([0; 16]),
            protocol: Protocol::Rtmp,
            since_ms: 0,
            edge: None,
        });
        assert_eq!(survey_by(own.edge, &Status { placement, ..Status::default() }).decide(own), Decision::Wait);
    }

    #[test]
    fn waiting_for_the_publishers_edge_is_bounded() {
        let own = candidate(&EDGES[0], ASSIGNED);
        for (survey, own) in [
            (survey_by(own.edge, &Status { has_publisher: true, ..Status::default() }), own),
            (Survey { timed_out: true, ..Survey::default() }, own),
            (Survey::default(), Candidate { has_publisher: true, ..own }),
            (Survey::default(), Candidate { ingest_lost: true, ..own }),
        ] {
            assert_eq!(survey.decide(own), Decision::Wait);
            assert_eq!(survey.decide(Candidate { orphaned_for: ORPHAN_TIMEOUT, ..own }), Decision::Package(ASSIGNED));
        }
    }
}
