//! Which recordings a programme (a source that plays recordings as a live stream) may play, and which part of each.

use crate::{
    error::ApiError,
    store::pg::{
        Db, StoreResult, access,
        sources::{self as store, Candidate, Settings},
    },
};
use cluster::Invalid;
use proto::{
    RecordingId, StreamId, UserId,
    access::{Action, CredentialKind, Decision, Deny, Programme, Relation, Who},
    internal::Schedule,
    stream::Visibility,
};

const RECORDINGS_MAX: usize = 100;
const ALL_GONE: &str = "All of its recordings have been deleted or made private.";
const OTHER_OWNER: &str = "Since a transfer, its recordings belong to another account. Give their streams the same owner, or choose other recordings.";

impl Candidate {
    fn rerun(&self, programme: Programme) -> Decision {
        let who = Who { credential: CredentialKind::Programme, issuer: self.issuer.issuer() };
        self.subject.decide(who, Action::Rerun(programme))
    }

    /// Whether playing it on a public stream needs consent. Consent is stored for all such recordings, so that the
    /// programme's stream may change its visibility later.
    fn takes_consent(&self) -> bool {
        self.rerun(Programme { visibility: Visibility::Public, ..self.programme }) == Err(Deny::NeedsConsent)
    }
}

/// Checks the recordings that an account chooses, and returns those that have its consent.
pub(super) async fn check(
    db: &impl Db,
    stream: &StreamId,
    ids: &[RecordingId],
    by: UserId,
    allow_private: bool,
) -> Result<Vec<RecordingId>, ApiError> {
    if !(1..=RECORDINGS_MAX).contains(&ids.len()) {
        return Err(Invalid { field: "recordings", rule: "must list 1 to 100 recordings" }.into());
    }
    let found = store::candidates(db, stream, ids, Some(by)).await?;
    let is_usable = |candidate: &Candidate| candidate.has_same_owner && !candidate.subject.facts.has_expired;
    if !ids.iter().all(|id| found.get(id).is_some_and(is_usable)) {
        return Err(Invalid { field: "recordings", rule: "must be finished recordings of the stream's owner" }.into());
    }
    for candidate in found.values() {
        candidate.subject.decide(Who::signed_in(&candidate.issuer), Action::Manage).map_err(|_| ApiError::Forbidden)?;
    }
    if found.values().any(|it| it.rerun(Programme { has_consent: allow_private, ..it.programme }).is_err()) {
        let rule =
            "must be set to play private recordings on a stream that is not private, or drafts on one with an audience";
        return Err(Invalid { field: "allow_private", rule }.into());
    }
    Ok(found.iter().filter(|(_, candidate)| allow_private && candidate.takes_consent()).map(|(id, _)| *id).collect())
}

/// What a programme plays now.
#[derive(Debug)]
pub(super) struct Review {
    /// The error is for the stream's managers.
    pub(super) schedule: Result<Schedule, &'static str>,
    /// The recordings that it plays by consent, or could.
    pub(super) private_recordings: Vec<RecordingId>,
}

/// Checks each recording against the access rules, and permanently removes the denied ones from the programme.
pub(super) async fn review(db: &impl Db, stream: &StreamId, settings: &Settings) -> StoreResult<Review> {
    let mut found = store::candidates(db, stream, &settings.recordings, settings.made_by).await?;
    let manages = |account| Who::signed_in(account).relation() >= Some(Relation::Manager);
    let is_managed_by_issuer = match settings.made_by {
        Some(user) if !found.values().all(|candidate| manages(&candidate.issuer)) => {
            Who::signed_in(&access::account_of(db, stream, user).await?).relation() >= Some(Relation::Manager)
        }
        Some(_) => true,
        // The owner manages all of its recordings, unless the account is disabled.
        None => false,
    };
    let has_other_owner = found.values().any(|candidate| !candidate.has_same_owner);
    let start_ms = start_ms_of(settings);
    let mut schedule = Schedule { recordings: Vec::new(), trims: Vec::new(), start_ms, repeats: settings.repeats };
    for id in &settings.recordings {
        let Some(candidate) = found.get(id).filter(|candidate| candidate.has_same_owner) else { continue };
        let has_consent = settings.consented.contains(id);
        if let Ok(allow) = candidate.rerun(Programme { has_consent, is_managed_by_issuer, ..candidate.programme }) {
            schedule.recordings.push((candidate.stream.clone(), *id));
            schedule.trims.extend(allow.trim.map(|trim| (*id, trim)));
        } else {
            store::withdraw(db, settings.id, *id).await?;
            found.remove(id);
        }
    }
    // A withdrawal since `settings` were read has moved the start. An edge restarts the programme unless it learns of both changes together.
    if schedule.recordings.len() < settings.recordings.len()
        && let Some(current) = store::get_settings(db, stream).await?
    {
        schedule.start_ms = start_ms_of(&current);
    }
    let has_consent = |id: &RecordingId| found.get(id).is_some_and(Candidate::takes_consent);
    let private_recordings = settings.consented.iter().copied().filter(has_consent).collect();
    let schedule = match (schedule.recordings.is_empty(), has_other_owner) {
        (false, _) => Ok(schedule),
        (true, true) => Err(OTHER_OWNER),
        (true, false) => Err(ALL_GONE),
    };
    Ok(Review { schedule, private_recordings })
}

fn start_ms_of(settings: &Settings) -> u64 {
    settings.start_at.and_then(|at| (at.unix_timestamp_nanos() / 1_000_000).try_into().ok()).unwrap_or(0)
}
