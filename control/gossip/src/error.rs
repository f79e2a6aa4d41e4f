//! Why a message is refused. A refused message applies none of its changes.

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// It exceeds the maximum message size.
    #[error("the message has {got} bytes, at most {limit} are read")]
    TooLong { got: usize, limit: usize },
    /// It is truncated or inconsistent.
    #[error("the message is damaged")]
    Damaged,
    /// Its MAC does not match the cluster secret. Check that all control nodes use the same PostgreSQL, or the same `EDGE_SECRET`.
    #[error("the message was not sealed by this cluster")]
    Stranger,
    /// Its format is too old. Upgrade the sender.
    #[error("message format {got} is too old")]
    TooOld { got: u8 },
    /// It requires a newer reader. Upgrade this node.
    #[error("the message needs a reader of format {needs}")]
    TooNew { needs: u8 },
    #[error("unknown message kind {kind}")]
    UnknownKind { kind: u8 },
    /// It is stale, or the sender's clock is wrong. Check the clocks.
    #[error("the message is {off_ms} ms off our clock")]
    Clock { off_ms: u64 },
    /// It refers to sequence numbers that cannot have been issued yet.
    #[error("the message refers to changes that do not exist yet")]
    Future,
    /// It claims another node's changes, or names more processes than a cluster can have.
    #[error("the message names invalid or too many origins")]
    NotTheirs,
    #[error("the message is for another node")]
    NotForUs,
    /// Its sender exceeds the rate limit for repair requests.
    #[error("the sender makes too many repair requests")]
    TooOften,
}

impl Error {
    /// The metric labels of all variants.
    pub const LABELS: [&'static str; 11] = [
        "too_long",
        "damaged",
        "stranger",
        "too_old",
        "too_new",
        "unknown_kind",
        "clock",
        "future",
        "not_theirs",
        "not_for_us",
        "too_often",
    ];

    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::TooLong { .. } => "too_long",
            Self::Damaged => "damaged",
            Self::Stranger => "stranger",
            Self::TooOld { .. } => "too_old",
            Self::TooNew { .. } => "too_new",
            Self::UnknownKind { .. } => "unknown_kind",
            Self::Clock { .. } => "clock",
            Self::Future => "future",
            Self::NotTheirs => "not_theirs",
            Self::NotForUs => "not_for_us",
            Self::TooOften => "too_often",
        }
    }
}
