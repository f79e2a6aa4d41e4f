//! Who may see, play and change what. [`decide`] is the only rule, for control-api and edges; docs/access.md has it as a table.
//!
//! Its callers supply facts, which stores hold: [`Account`] and [`Who`] describe the caller, and [`Periods`] and [`RecordingFacts`] the media.
//! Times are Unix milliseconds.

mod rule;
#[cfg(test)]
mod tests;
mod who;

pub use rule::{Action, Allow, Decision, Deny, Programme, What, decide};
pub use who::{Account, ClipGrant, CredentialKind, Issuer, Relation, Who};

use crate::{api::Trim, fleet::StreamCache, limits::ViewerLimits, stream::Visibility};
use serde::{Deserialize, Serialize};

/// Who may play a stream, and which of its media. This is the whole value at [`crate::keys::stream`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamAccess {
    #[serde(flatten)]
    pub stream: StreamCache,
    /// See [`Periods::private_media_ms`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_media_ms: Option<u64>,
    /// See [`Periods::audience_media_ms`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience_media_ms: Option<u64>,
    /// The origins whose pages may play it, besides the installation's own. `None`: any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed_sites: Option<Vec<String>>,
    #[serde(flatten)]
    pub rehearsal: Rehearsal,
    #[serde(default, skip_serializing_if = "ViewerLimits::is_empty")]
    pub limits: ViewerLimits,
}

impl StreamAccess {
    pub const fn periods(&self) -> Periods {
        Periods {
            visibility: self.stream.visibility,
            private_media_ms: self.private_media_ms,
            audience_media_ms: self.audience_media_ms,
            rehearsal: self.rehearsal,
            // A suspended stream has no value in Redis.
            is_suspended: false,
        }
    }
}

/// For whom a stream's media is received now, and when the earlier periods ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Periods {
    pub visibility: Visibility,
    /// When the stream last had media while it was private. Set once it stops being private.
    pub private_media_ms: Option<u64>,
    /// When the stream last had media before it got its audience.
    pub audience_media_ms: Option<u64>,
    pub rehearsal: Rehearsal,
    /// Its owner's account is disabled.
    pub is_suspended: bool,
}

impl Periods {
    /// A stream that has always had this visibility.
    pub fn always(visibility: Visibility) -> Self {
        Self { visibility, ..Self::default() }
    }

    /// Asks the rule from when on the caller gets the live media.
    pub fn live_from_ms(&self, who: Who, now_ms: u64) -> Result<u64, Deny> {
        decide(who, What::Stream(self), Action::Play, now_ms).map(|allow| allow.interval.from_ms)
    }
}

/// A stream's current or latest rehearsal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rehearsal {
    #[serde(default, rename = "rehearsal", skip_serializing_if = "std::ops::Not::not")]
    pub is_active: bool,
    /// When the stream last had media before it went live.
    #[serde(default, rename = "rehearsal_media_ms", skip_serializing_if = "Option::is_none")]
    pub media_ms: Option<u64>,
}

/// What access to a recording depends on, besides the [`Periods`] of its stream.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecordingFacts {
    /// It was received in private, was made private, or is a replay for the audience.
    pub is_private: bool,
    pub is_draft: bool,
    /// It ended without any media.
    pub has_failed: bool,
    /// Retention has removed it, and it waits to be erased.
    pub has_expired: bool,
    pub trim: Option<Trim>,
    pub started_ms: u64,
    pub stopped_ms: Option<u64>,
    /// It has no media that was received earlier.
    pub not_before_ms: u64,
    /// When its stream's running broadcast began, or the first broadcast of its running event. This and the following matter only for a draft.
    pub broadcast_ms: Option<u64>,
    /// When its stream last had media before review began.
    pub review_media_ms: Option<u64>,
    /// Its stream has a source whose broadcast never ends.
    pub is_always_on: bool,
}

/// A part of a stream's media by clock time, in Unix milliseconds. The default is all of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Interval {
    pub from_ms: u64,
    /// Exclusive. `None`: it has no end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_ms: Option<u64>,
}

impl Interval {
    pub const ALL: Self = Self::since(0);

    pub const fn since(from_ms: u64) -> Self {
        Self { from_ms, to_ms: None }
    }
}
