//! Publisher claims: the pure rules for which publisher holds a stream. The SQL is in `store::pg::claims`.
//!
//! Two invariants hold for any order of calls: the epoch of a stream never decreases, and at most one session owns it.
//! `store::pg::claims` applies the same rules inside one statement each, so that two control-apis cannot both grant a
//! claim; a test runs both side by side.

use crate::connection::ConnectionId;
use proto::{
    NodeId, ServiceId, SessionId,
    internal::{Credential, UNKNOWN_EPOCH},
};

/// The `Retry-After` value while another publisher is live.
pub const RETRY_AFTER_SECONDS: u64 = 2;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClaimState {
    /// Unclaimed. The last publisher is remembered, because RTMP can republish on the same connection after unpublish.
    Free {
        /// The last holder's session and connection, if it ended normally.
        last: Option<(SessionId, ConnectionId)>,
    },
    /// Reserved for a session that an edge admitted and that no hook has confirmed yet.
    Reserved {
        session: SessionId,
        node: NodeId,
        service: ServiceId,
        /// When the reservation expires, in Unix milliseconds.
        until_ms: u64,
    },
    Live {
        session: SessionId,
        owner: ConnectionId,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// Increases with every accepted publisher, and is kept while the stream is free.
    pub epoch: u64,
    pub state: ClaimState,
    /// The credential of the current or last publisher.
    pub credential: Credential,
}

/// What is known of the connection that holds a claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    Unseen,
    /// Its byte count is increasing, or has not been observed for long enough.
    Active,
    /// It is connected and sends nothing.
    Silent,
    /// Its node does not know it, or the node's process is gone.
    Gone,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimAttempt {
    pub session: SessionId,
    /// Its credential, which the caller has verified.
    pub credential: Credential,
    /// It asks to replace the current publisher.
    pub takeover: bool,
    /// Its previous session. Knowing a session's URL is enough to end it, so no further permission is needed.
    pub replaces: Option<SessionId>,
}

impl ClaimAttempt {
    /// Whether `session` is the publisher's own previous one.
    pub fn replaces(&self, session: &SessionId) -> bool {
        self.replaces.as_ref() == Some(session)
    }
}

/// The decision on a [`ClaimAttempt`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The claim is granted under this epoch.
    Granted {
        /// The claim's epoch from now on.
        epoch: u64,
    },
    /// Granted if the same statement evicts the holder of this epoch.
    TakeOver {
        /// The epoch to replace. If it has changed by then, retry.
        from: u64,
    },
    /// The holder's connection must be probed first.
    Look,
    Busy {
        /// Seconds to wait before retrying.
        retry_after: u64,
    },
}

/// Decides a request to reserve a stream or, for a client connected directly to SRS, to go live at once.
pub fn ask(present: Option<&Claim>, now_ms: u64, ask: &ClaimAttempt, holder: Holder) -> Verdict {
    let Some(claim) = present else { return Verdict::Granted { epoch: 1 } };
    let next = Verdict::Granted { epoch: claim.epoch.saturating_add(1) };
    let on_request = ask.takeover && ask.credential != Credential::Open;
    match &claim.state {
        ClaimState::Free { .. } => next,
        ClaimState::Reserved { session, .. } if *session == ask.session => Verdict::Granted { epoch: claim.epoch },
        ClaimState::Reserved { until_ms, .. } if *until_ms <= now_ms => next,
        ClaimState::Reserved { session, .. } if on_request || ask.replaces(session) => {
            Verdict::TakeOver { from: claim.epoch }
        }
        ClaimState::Reserved { until_ms, .. } => {
            Verdict::Busy { retry_after: until_ms.saturating_sub(now_ms).div_ceil(1000).max(1) }
        }
        ClaimState::Live { session, .. } if *session == ask.session => Verdict::Granted { epoch: claim.epoch },
        ClaimState::Live { session, .. } if on_request || ask.replaces(session) || holder == Holder::Gone => {
            Verdict::TakeOver { from: claim.epoch }
        }
        ClaimState::Live { .. } if claim.credential != ask.credential => busy(),
        ClaimState::Live { .. } => match holder {
            Holder::Unseen => Verdict::Look,
            Holder::Silent | Holder::Gone => Verdict::TakeOver { from: claim.epoch },
            Holder::Active => busy(),
        },
    }
}

const fn busy() -> Verdict {
    Verdict::Busy { retry_after: RETRY_AFTER_SECONDS }
}

/// The decision on a publish hook that carries a ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Confirm {
    /// The connection holds the stream under this epoch, through its reservation or because the publisher moved here.
    Live {
        epoch: u64,
    },
    /// It was confirmed before for the same connection.
    Again,
    Refused(Refusal),
}

/// Why a ticket cannot claim its stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The stream is not (or no longer) reserved for this session.
    NotReserved,
    /// The session belongs to another connection already.
    OtherClient,
    /// The reservation is for another node or instance.
    Elsewhere,
}

/// Decides a hook from the connection `from`, whose ticket has `session` and `epoch`.
///
/// An expired reservation is honoured unless another publisher took the stream, because its holder was merely slow.
/// When a node fails, the edge moves its publisher under the next epoch without a reservation, because that session
/// already holds the stream.
pub fn confirm(present: Option<&Claim>, session: SessionId, epoch: u64, from: &ConnectionId) -> Confirm {
    let Some(claim) = present else { return Confirm::Refused(Refusal::NotReserved) };
    match &claim.state {
        ClaimState::Reserved { session: s, node, service, .. } if *s == session && claim.epoch == epoch => {
            if *node == from.node && *service == from.service {
                Confirm::Live { epoch }
            } else {
                Confirm::Refused(Refusal::Elsewhere)
            }
        }
        ClaimState::Live { session: s, owner } if *s == session => {
            if owner == from {
                Confirm::Again
            } else if epoch > claim.epoch {
                Confirm::Live { epoch }
            } else {
                Confirm::Refused(Refusal::OtherClient)
            }
        }
        ClaimState::Free { last: Some((s, owner)) } if *s == session => {
            if owner == from {
                Confirm::Live { epoch: claim.epoch.saturating_add(1) }
            } else {
                Confirm::Refused(Refusal::OtherClient)
            }
        }
        ClaimState::Free { .. } | ClaimState::Reserved { .. } | ClaimState::Live { .. } => {
            Confirm::Refused(Refusal::NotReserved)
        }
    }
}

/// Whether closing the connection `from` frees the stream. Only the holder's does.
pub fn ends(present: &Claim, from: &ConnectionId) -> bool {
    matches!(&present.state, ClaimState::Live { owner, .. } if owner == from)
}

/// Whether an edge's release frees the stream. It must match the reservation's session, and its epoch if the edge knows that.
pub fn gives_up(present: &Claim, session: SessionId, epoch: u64) -> bool {
    [present.epoch, UNKNOWN_EPOCH].contains(&epoch)
        && matches!(&present.state, ClaimState::Reserved { session: s, .. } if *s == session)
}

pub const fn expired(present: &Claim, now_ms: u64) -> bool {
    matches!(&present.state, ClaimState::Reserved { until_ms, .. } if *until_ms <= now_ms)
}

/// Whether a new instance of a node invalidates the claim. No claim outlives its node's process.
pub fn lost(present: &Claim, node: &NodeId, service: &ServiceId) -> bool {
    match &present.state {
        ClaimState::Free { .. } => false,
        ClaimState::Reserved { node: n, service: s, .. } => n == node && s != service,
        ClaimState::Live { owner, .. } => owner.node == *node && owner.service != *service,
    }
}

/// How long a publisher's byte count must stay unchanged before it counts as silent.
///
/// SRS adds a WebRTC client's bytes to what its API shows every 5 s, an RTMP or SRT client's every 3 s; a shorter
/// period would find every healthy publisher silent.
///
/// Source: SRS 5.0.216 `srs_app_rtc_server.cpp` (`on_timer`), `srs_app_server.cpp` and `srs_app_srt_server.cpp`
/// (`resample_kbps`).
pub const SILENT_MS: u64 = 6_000;

/// A sample of a publisher's byte count, kept between probes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watch {
    /// Bytes received from it.
    pub bytes: u64,
    /// When this count was first seen, in Unix milliseconds.
    pub since_ms: u64,
}

/// Classifies a holder by comparing its byte count with the previous sample. Also returns the sample to keep.
pub fn classify_holder(before: Option<Watch>, bytes: u64, now_ms: u64) -> (Holder, Watch) {
    match before {
        Some(watch) if watch.bytes == bytes => {
            let silent = now_ms.saturating_sub(watch.since_ms) >= SILENT_MS;
            (if silent { Holder::Silent } else { Holder::Active }, watch)
        }
        Some(_) | None => (Holder::Active, Watch { bytes, since_ms: now_ms }),
    }
}

#[cfg(test)]
#[path = "rules_tests.rs"]
mod tests;
