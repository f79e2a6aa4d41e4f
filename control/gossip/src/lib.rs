//! The table of live sessions, replicated to every control-api: a pure state machine around a conflict-free merge.
//!
//! [`Core`] is one replica, called a node here. Local changes enter through [`Core::open`], [`Core::close`], [`Core::close_client`] and
//! [`Core::lost`], messages from peers through [`Core::message`], time through [`Core::tick`], and the channel's state through
//! [`Core::channel_up`] and [`Core::channel_down`]. After each call, [`Core::outputs`] returns messages to publish, notifications and
//! reconciliation requests. The crate uses no clock, socket or randomness.
//!
//! # Merging
//! An entry is a connection ([`Key`]). Its state is its highest-ranked change. Changes are compared by how often the run was lost (`era`),
//! how often the connection was reopened (`turn`), closed over open, how often the entry was adopted (`term`), and finally origin and
//! sequence number. Merging is therefore commutative and idempotent: a close that arrives before its open wins, and an old message never
//! reopens a closed entry. The loss of a run is a single change that closes all its entries.
//!
//! # Repair
//! Every node gives its changes sequence numbers ([`Origin`]). A receiver tracks them per origin, broadcasts this version vector every 2 s,
//! and requests missing ranges from a peer that has them. Any node can respond for any origin, with the changes in the range that are still
//! current. The others were superseded by changes that the requester has or will request. A snapshot is a request from sequence number 0.
//!
//! # Failures
//! Tombstones are kept for 10 min. A node that has received nothing for 9 min drops its replicated entries and requests a snapshot. Its own
//! entries are unconfirmed until the caller reconciles them with the media nodes ([`Output::Reconcile`]; [`Core::open`] confirms,
//! [`Core::close`] ends). If a node leaves or is silent for 15 s, the live node with the lowest id adopts its entries under a higher term,
//! and keeps them if it returns. A node whose own channel is down declares no peer dead.
//!
//! ```
//! use gossip::{Core, Keys, Now, Origin, Output};
//! # use proto::{*, secret::*, session::*};
//! let keys = Keys::new(&Keyring { current: ClusterSecret::from_setting("test"), previous: None });
//! let mut now = Now { mono_ms: 0, unix_ms: 1_700_000_000_000 };
//! let node = |name: &str| {
//!     let me = Origin { control: ControlId::parse(name).unwrap(), incarnation: 1 };
//!     let mut core = Core::new(me, keys.clone(), 7, now);
//!     core.channel_up(now);
//!     core
//! };
//! let (mut a, mut b) = (node("c-a"), node("c-b"));
//! # let session = Session { id: SessionId::from_bytes([1; 16]), stream: StreamId::parse("cam").unwrap(), role: Role::Play, protocol: Protocol::Rtmp,
//! #   node: NodeId::parse("n0").unwrap(), service: ServiceId::parse("run1").unwrap(), client_id: ClientId::parse("abc").unwrap(), edge: None, ip: None,
//! #   epoch: 1, broadcast: None, opened_at: time::OffsetDateTime::UNIX_EPOCH, closed_at: None, reason: None };
//! # let known = Known { session, owner: None, credential: None };
//! a.open(now, &known);
//! now.mono_ms += 10;
//! a.tick(now);
//! for output in a.outputs() {
//!     if let Output::Publish(bytes) = output {
//!         b.message(now, &bytes).unwrap();
//!     }
//! }
//! assert_eq!(b.viewers(&known.session.stream), 1);
//! assert_eq!(a.digest(), b.digest());
//! ```
//!
//! The channel must echo a node's own messages, as Redis does. That is how the node knows that its subscription works.

#![cfg_attr(not(test), warn(clippy::indexing_slicing, clippy::arithmetic_side_effects))]

mod adopt;
mod census;
mod codec;
mod core;
mod entry;
mod error;
mod intern;
mod key;
pub mod limits;
mod local;
mod merge;
mod origin;
mod repair;
mod slab;
mod slot;
mod table;
mod view;
mod wire;

pub use census::{BusiestStreams, SessionCount};
pub use codec::{FORMAT, Keys};
pub use core::{Core, Event, Now, Output, ReconcileReason};
pub use error::Error;
pub use key::{Key, Run};
pub use local::Opened;
pub use origin::Origin;
pub use view::{Filter, OnNode, Size};
