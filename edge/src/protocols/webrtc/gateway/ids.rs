//! These identifiers include the data thread that owns a stream or connection, so that a command can be sent there.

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
