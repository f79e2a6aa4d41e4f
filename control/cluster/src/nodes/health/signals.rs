//! What goes into a node's state machine, and what comes out of it.

use proto::{
    ControlId, EdgeId, ServiceId,
    node::{NodeState, ProbeOutcome},
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Witness {
    /// This control node, probing it.
    Prober,
    /// Another control node, asked to look.
    Control(ControlId),
    Edge(EdgeId),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// A heartbeat of this run.
    Heartbeat(ServiceId),
    /// A heartbeat that another control-api had, maybe a while ago.
    RelayedHeartbeat(ServiceId),
    /// A hook of this run; of another run it is a late one and tells nothing.
    Hook(ServiceId),
    /// What a witness met of this run. The prober names the run that answered.
    Report(Witness, ServiceId, ProbeOutcome),
    /// Whether the dial-back of its ports, its secret and its version are in order.
    Checked(bool),
    /// Whether clients that own nothing (any more) are left on it.
    Stale(bool),
    /// What its prober, another control node, judged.
    JudgedElsewhere(NodeState, Option<ServiceId>),
    /// This control-api itself is cut off: what it misses proves nothing, and a node's silence begins anew when it is back.
    Disconnected,
    Tick,
}

proto::labels! {
    /// Why a state changed; the word of metrics and logs.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum Cause {
        /// It answers, and nothing is against it.
        Answers = "answers",
        Missed = "missed",
        /// Two witnesses were refused the connection.
        TwoRefused = "two_refused",
        /// Two witnesses miss it, and no sign of life stands against them.
        TwoMissed = "two_missed",
        /// Nobody heard anything for [`super::ALONE_MS`].
        Silence = "silence",
        /// It answers, but its hooks and heartbeats do not arrive, so it would refuse every client.
        NoHooks = "no_hooks",
        Restarted = "restarted",
        /// It answers again after it was down.
        Back = "back",
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// The state is another one.
    Changed { from: NodeState, to: NodeState, cause: Cause },
    /// This run is the present one: what other runs carried is gone.
    NewRun(ServiceId),
    /// The prober should look at once.
    Probe,
    /// Another control node should be asked.
    AskAnother,
    /// What it still carries should be looked at, and ended where it owns nothing.
    EndOrphans,
}
