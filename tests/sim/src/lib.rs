//! A seeded simulation of a cluster: control nodes, edges, media nodes, Postgres and Redis on one thread in virtual time.
//!
//! The real code makes the decisions: control-api's claim rules, node health, membership and placement (`cluster`), the
//! session table, the ring, and the edge's replica and failover (`media::source`). This crate models the rest: the
//! stores, the network, SRS, the clients, and the services' I/O, which follows the real code. tests/README.md says
//! what is modelled and what is not.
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

/// A rule that is broken on purpose, to test that the checks detect it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Broken {
    #[default]
    Nothing,
    /// A stream that nobody publishes begins with its first epoch again.
    EpochForgotten,
    /// A claim ignores the load bound.
    NoBound,
    /// The end of any connection frees the stream it names.
    AnybodyEnds,
    /// The prober alone calls a node down.
    OneWitness,
    /// A control node whose channel is down thinks that it is not, and adopts.
    AdoptWhileDown,
    /// A close that arrives before its open is ignored, and the table is never reconciled with the nodes.
    ForgetEarlyClose,
    /// An edge ignores the numbers of events, and reads the placements only once.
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
    /// All violations that the checks must detect.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::value_variants().iter().copied().filter(|broken| *broken != Self::Nothing)
    }
}
