//! The access rule.

use super::{ClipGrant, CredentialKind, Interval, Periods, RecordingFacts, Relation, Who};
use crate::{api::Trim, stream::Visibility};

/// Edges date frames when they come back from the media node. This covers the second for which SRT ingest may hold a frame, the round trip,
/// and the difference between the clocks of PostgreSQL and the edges.
const SWITCH_MARGIN_MS: u64 = 2_000;
/// How far the dates of a recording's media can lie outside its start and stop.
const RECORDING_MARGIN_MS: u64 = 60_000;

#[derive(Debug, Clone, Copy)]
pub enum What<'a> {
    /// Its page, its live media or its settings.
    Stream(&'a Periods),
    Recording(&'a Periods, &'a RecordingFacts),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Read its description, and find it in lists.
    See,
    /// Get its media, in any form.
    Play,
    /// Broadcast a recording again.
    Rerun(Programme),
    /// Read and change its settings, credentials and viewers.
    Manage,
    /// Delete or transfer the stream, or choose its managers.
    Own,
}

/// The stream on which a recording is to be played.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Programme {
    pub visibility: Visibility,
    pub has_audience: bool,
    /// The account that chose the recordings still manages this stream.
    pub is_managed_by_issuer: bool,
    pub has_consent: bool,
}

/// The part of the media that is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Allow {
    pub interval: Interval,
    pub trim: Option<Trim>,
    /// When the permission expires, even if none of the facts change. Only clip links have one.
    pub until_ms: Option<u64>,
}

impl Allow {
    const ALL: Self = Self { interval: Interval::ALL, trim: None, until_ms: None };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deny {
    /// To this caller, it does not exist.
    Hidden,
    /// It is closed to the public.
    Private,
    /// The stream is in rehearsal.
    NotLive,
    /// The caller may see it, but not do this.
    Forbidden,
    /// The credential has expired, or its issuer has lost the right.
    Withdrawn,
    NeedsConsent,
}

pub type Decision = Result<Allow, Deny>;

/// Decides whether `who` may perform `action` on a stream or recording, and which part of its media is allowed.
pub fn decide(who: Who, what: What<'_>, action: Action, now_ms: u64) -> Decision {
    let (What::Stream(periods) | What::Recording(periods, _)) = what;
    let is_administrator = who.relation() == Some(Relation::Administrator);
    if periods.is_suspended && (action == Action::Play || (action == Action::See && !is_administrator)) {
        return Err(Deny::Hidden);
    }
    let relation = who.relation().ok_or(Deny::Withdrawn)?;
    if let CredentialKind::Clip(grant) = who.credential {
        return clip(grant, what, action, now_ms);
    }
    let is_account = who.credential == CredentialKind::SignIn;
    match (what, action) {
        (_, Action::Manage) if is_account && relation >= Relation::Manager => Ok(Allow::ALL),
        (_, Action::Own) if is_account && relation >= Relation::Owner => Ok(Allow::ALL),
        (_, Action::Manage | Action::Own) => page(relation, periods).and(Err(Deny::Forbidden)),
        (What::Stream(_), Action::See) => page(relation, periods),
        (What::Stream(_), Action::Play) => live(relation, periods),
        (What::Stream(_), Action::Rerun(_)) => Err(Deny::Forbidden),
        (What::Recording(_, recording), _) if recording.has_expired => Err(Deny::Hidden),
        (What::Recording(_, recording), Action::See | Action::Play) => recorded(relation, periods, recording),
        (What::Recording(_, recording), Action::Rerun(programme)) => rerun(relation, periods, recording, programme),
    }
}

fn page(relation: Relation, periods: &Periods) -> Decision {
    if relation == Relation::Public && periods.visibility == Visibility::Private {
        return Err(Deny::Private);
    }
    Ok(Allow::ALL)
}

/// The start of the period that follows one whose last media had this time.
fn after(last_media_ms: Option<u64>) -> u64 {
    last_media_ms.map_or(0, |ms| ms.saturating_add(SWITCH_MARGIN_MS))
}

fn live(relation: Relation, periods: &Periods) -> Decision {
    page(relation, periods)?;
    let public_ms = after(periods.private_media_ms);
    let audience_ms = after(periods.audience_media_ms);
    let opened_ms = match relation {
        Relation::Public => public_ms,
        Relation::Audience if periods.visibility == Visibility::Private => audience_ms,
        Relation::Audience => audience_ms.min(public_ms),
        Relation::Token => 0,
        Relation::Manager | Relation::Owner | Relation::Administrator => return Ok(Allow::ALL),
    };
    if periods.rehearsal.is_active {
        return Err(Deny::NotLive);
    }
    let from_ms = opened_ms.max(after(periods.rehearsal.media_ms));
    Ok(Allow { interval: Interval::since(from_ms), ..Allow::ALL })
}

fn is_private(periods: &Periods, recording: &RecordingFacts) -> bool {
    recording.is_private || periods.visibility == Visibility::Private
}

fn recorded(relation: Relation, periods: &Periods, recording: &RecordingFacts) -> Decision {
    if relation >= Relation::Manager {
        return Ok(Allow::ALL);
    }
    if recording.has_failed || (recording.is_draft && !is_in_broadcast(periods, recording)) {
        return Err(Deny::Hidden);
    }
    let interval = match relation {
        Relation::Public if is_private(periods, recording) => return Err(Deny::Private),
        Relation::Audience if is_private(periods, recording) && recording.is_draft => {
            audience_rewind(periods, recording).ok_or(Deny::Hidden)?
        }
        Relation::Public
        | Relation::Audience
        | Relation::Token
        | Relation::Manager
        | Relation::Owner
        | Relation::Administrator => Interval::ALL,
    };
    Ok(Allow { interval, trim: recording.trim, until_ms: None })
}

/// Whether the recording belongs to the running broadcast, and began after "Go live".
fn is_in_broadcast(periods: &Periods, recording: &RecordingFacts) -> bool {
    let is_current = match recording.stopped_ms {
        Some(stopped_ms) => recording.broadcast_ms.is_some_and(|broadcast_ms| broadcast_ms < stopped_ms),
        None => true,
    };
    is_current && !periods.rehearsal.is_active && recording.started_ms >= periods.rehearsal.media_ms.unwrap_or(0)
}

/// The part of a private draft in the running broadcast that was received for the audience.
fn audience_rewind(periods: &Periods, recording: &RecordingFacts) -> Option<Interval> {
    let from_ms = after(periods.audience_media_ms.max(recording.review_media_ms));
    if recording.is_always_on || recording.stopped_ms.is_some_and(|stopped_ms| stopped_ms <= from_ms) {
        return None;
    }
    Some(if from_ms <= earliest_ms(recording) { Interval::ALL } else { Interval::since(from_ms) })
}

fn earliest_ms(recording: &RecordingFacts) -> u64 {
    recording.started_ms.saturating_sub(RECORDING_MARGIN_MS).max(recording.not_before_ms)
}

/// A clip link's own description may be seen, and the recordings that have media in its interval may be played.
fn clip(grant: ClipGrant, what: What<'_>, action: Action, now_ms: u64) -> Decision {
    if now_ms >= grant.expires_ms {
        return Err(Deny::Withdrawn);
    }
    let is_allowed = match what {
        What::Stream(_) => action == Action::See,
        What::Recording(_, recording) => {
            let latest_ms = recording.stopped_ms.unwrap_or(u64::MAX).saturating_add(RECORDING_MARGIN_MS);
            let overlaps =
                grant.interval.from_ms < latest_ms && earliest_ms(recording) < grant.interval.to_ms.unwrap_or(u64::MAX);
            action == Action::Play && overlaps && !recording.has_expired
        }
    };
    if !is_allowed {
        return Err(Deny::Hidden);
    }
    Ok(Allow { interval: grant.interval, trim: None, until_ms: Some(grant.expires_ms) })
}

/// `relation` is that of the programme's issuer to the recording's stream.
fn rerun(relation: Relation, periods: &Periods, recording: &RecordingFacts, programme: Programme) -> Decision {
    let is_public = !is_private(periods, recording) && !recording.is_draft;
    // Otherwise the issuer could watch, through the programme, what they may no longer play.
    if programme.is_managed_by_issuer && relation < Relation::Manager && !is_public {
        return Err(Deny::Withdrawn);
    }
    let needs_consent = match programme.visibility {
        Visibility::Public | Visibility::Unlisted => !is_public,
        Visibility::Private => programme.has_audience && recording.is_draft,
    };
    if needs_consent && !programme.has_consent {
        return Err(Deny::NeedsConsent);
    }
    Ok(Allow { trim: recording.trim, ..Allow::ALL })
}
