//! Which media node a stream belongs on: a consistent-hash ring with weights, and a decision that says why.
//!
//! Pure: same members, same answer, in every process and every release (`tests/suite/ring_golden.rs` holds the owners of known keys).
//! [`Ring`] orders the nodes for a key; [`decide()`] walks that order and takes the first node that is up, has room and stays under the
//! bound. It gives a reason for each node that it passes over.
//!
//! A node that is down stays on the ring and is passed over. Its streams map to their next owner until it is back, and
//! no other stream changes its owner.

#![cfg_attr(not(test), warn(clippy::indexing_slicing, clippy::arithmetic_side_effects))]

mod decide;
mod member;
mod relay;
mod ring;

pub use decide::{BOUND_PERCENT, Decision, Judged, PassedOver, Policy, Reason, Refusal, Verdict, decide, explain};
pub use member::{Load, Member, MemberState, Resource, WEIGHT_MAX, Weight, WeightError, Zone};
pub use proto::node::NodeLimits as Limits;
pub use relay::relays;
pub use ring::{MEMBERS_MAX, Owners, POINTS_MAX, POINTS_PER_WEIGHT, Ring, RingError};
