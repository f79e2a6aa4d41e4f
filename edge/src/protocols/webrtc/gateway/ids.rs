//! Identifiers that include the owning data thread.

/// A stream, and the thread that reads its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct FeedId {
    pub(super) thread: usize,
    pub(super) number: u64,
}

/// A connection, and the thread that owns it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Owner {
    pub(super) thread: usize,
    pub(super) number: u64,
}
