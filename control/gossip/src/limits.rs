//! The gossip protocol's limits and intervals, and how they were chosen.

/// The maximum message size in bytes, including the seal.
pub const MESSAGE_BYTES_MAX: usize = 64 * 1024;
/// The maximum encoded size of an entry: 650 bytes for ten names, and about 200 for numbers and flags.
pub const ENTRY_BYTES_MAX: usize = 1024;
/// The maximum number of known origins, which include every control-api of the last 20 min. No real cluster has more.
pub const ORIGINS_MAX: usize = 4_096;
/// Version vector entries per message: 38 bytes each, so that 1,024 are well under [`MESSAGE_BYTES_MAX`].
pub const VECTOR_LINES_MAX: usize = 1_024;
pub const WANTS_MAX: usize = 512;
/// Messages per repair response, about 700 entries each. The requester then asks for the rest.
pub const RESPONSE_MESSAGES_MAX: usize = 8;
/// Repair requests per peer and second. A peer has only one in flight, so only a faulty one exceeds this.
pub const WANTS_PER_SECOND_MAX: u32 = 1_000;
/// The highest sequence number: enough for 10,000 changes a second for 28,000 years.
pub const SEQ_MAX: u64 = 1 << 53;
/// Received ranges beyond a gap that are tracked per origin. Further ones are requested again.
pub const RANGES_MAX: usize = 64;
/// Enough for 5,000 closes a second for 400 s. Beyond this, the oldest tombstones are dropped.
pub const TOMBSTONES_MAX: usize = 2_000_000;
/// The maximum length of a session list, whatever limit the caller requests.
pub const LIST_MAX: usize = 100_000;

/// How long changes are batched before they are sent.
pub const FLUSH_MS: u64 = 5;
/// A batch of this size is sent immediately.
pub const FLUSH_ENTRIES: u64 = 400;
/// The interval between a node's beacons.
pub const BEACON_MS: u64 = 2_000;
/// The minimum interval between requested beacons.
pub const BEACON_ASKED_MS: u64 = 100;
/// How long to wait for a late message before requesting the missing range.
pub const GAP_WAIT_MS: u64 = 50;
/// The timeout for a repair response, after which another peer is asked.
pub const RESPONSE_TIMEOUT_MS: u64 = 1_000;
/// How long a peer is not asked for repairs after it failed to respond, or responded with nothing new.
pub const AVOID_MS: u64 = 3_000;
/// A peer is dead after this much silence: seven beacons.
pub const DEAD_MS: u64 = 15_000;
/// Our subscription is dead after this much silence, because the channel also echoes our own beacons.
pub const SILENT_MS: u64 = 5_000;
pub const ADOPT_BATCH: usize = 500;
/// How long tombstones are kept.
pub const TOMBSTONE_MS: u64 = 600_000;
/// A node drops its replica after this much silence. It is a minute less than the tombstone lifetime, which leaves time for repair.
pub const CUT_OFF_MS: u64 = 540_000;
/// An origin without entries is removed after this much silence: twice the tombstone lifetime.
pub const FORGET_MS: u64 = 1_200_000;
/// How long an origin is kept after a peer last mentioned it: fifteen beacons.
pub const MENTION_MS: u64 = 30_000;
/// Messages with a larger clock offset are rejected. Older ones could be replays, and newer ones come from a wrong clock.
pub const CLOCK_SKEW_MAX_MS: u64 = 300_000;
/// A node assumes that it is alone if no peer responds within this time.
pub const ALONE_MS: u64 = 1_500;
/// A new node becomes ready after this time, even if changes are still missing.
pub const JOIN_MAX_MS: u64 = 10_000;
/// The number of entries that one tick examines for pruning.
pub const PRUNE_BATCH: usize = 4_096;
/// How long a run's loss is remembered: a day, after which it is very unlikely to return.
pub const LOST_MS: u64 = 86_400_000;
/// The interval between cleanups of old origins and runs.
pub const TIDY_MS: u64 = 1_000;
