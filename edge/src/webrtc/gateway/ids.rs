//! Identifiers that name the data thread in charge.

/// A stream, and the thread that reads its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct FeedId {
    pub(super) thread: usize,
    pub(super) number: u64,
}

/// A connection, and the thread that has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Owner {
    pub(super) thread: usize,
    pub(super) number: u64,
}
