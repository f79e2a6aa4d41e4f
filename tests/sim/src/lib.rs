//! A seeded simulation of a cluster: control nodes, edges, media nodes, Postgres and Redis on one thread in virtual time.
//!
//! What decides is the real thing: the claim rules, the health of nodes, the membership and the placing of control-api (`cluster`), the session
//! table that gossips, the ring, the edge's replica and failover (`media::source`). What is around them is this crate: the stores, the network, SRS, the
//! clients, and the shells, which are written after the real ones. docs/development.md says what is modelled and what is not.
//!
//! The same seed gives the same run, step by step. [`run`] runs one.

#[path = "../../../edge/src/cluster/replica/placements.rs"]
pub mod placements;

mod check;
mod clients;
mod control;
mod dice;
mod edge;
mod exec;
mod faults;
mod forward;
mod lost_hook;
mod net;
mod pg;
mod redis;
mod run;
mod srs;
mod world;

use clap::ValueEnum;

pub use run::{Failed, Outcome, run, run_lost_hook, run_many};

/// A rule that is broken on purpose, to see that the checks see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Broken {
    #[default]
    Nothing,
    /// A stream that nobody publishes begins with its first epoch again.
    EpochForgotten,
    /// A claim does not look at the bound.
    NoBound,
    /// The end of any connection frees the stream it names.
    AnybodyEnds,
    /// The prober alone calls a node down.
    OneWitness,
    /// A control node whose channel is down thinks that it is not, and adopts.
    AdoptWhileDown,
    /// An end that comes before its beginning is forgotten, and nobody compares the table with the nodes.
    ForgetEarlyClose,
    /// An edge does not look at the numbers of news, and reads the placements once.
    EventsUnnumbered,
    /// An edge judges nodes without regard to its own delays.
    OverloadIgnored,
    /// An edge deletes a WHIP session although control-api has refused that.
    DeleteUnarbitrated,
    /// An edge does not report a silent publisher.
    SilenceUnreported,
    /// A lost encoder ends its broadcast at once.
    NoReconnectWindow,
}

impl Broken {
    /// Every one that must be caught.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::value_variants().iter().copied().filter(|broken| *broken != Self::Nothing)
    }
}
