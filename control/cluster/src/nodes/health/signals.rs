//! Inputs and outputs of a node's state machine.

use proto::{
    ControlId, EdgeId, ServiceId,
    node::{NodeState, ProbeOutcome},
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Witness {
    /// This control-api's own probe.
    Prober,
    /// Another control-api that was asked to probe.
    Control(ControlId),
    Edge(EdgeId),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// A heartbeat from this instance.
    Heartbeat(ServiceId),
    /// A heartbeat that another control-api received, possibly a while ago.
    RelayedHeartbeat(ServiceId),
    /// A hook from this instance. One from an earlier instance is stale, and ignored.
    Hook(ServiceId),
    /// A witness's result for this instance. The prober gives the instance that responded.
    Report(Witness, ServiceId, ProbeOutcome),
    /// Whether it has passed the port, secret and version checks.
    Checked(bool),
    /// Whether orphaned clients remain on it.
    Stale(bool),
    /// Its state and instance in the membership. Ignored while this control-api is its prober.
    ProberVerdict(NodeState, Option<ServiceId>),
    /// This control-api is partitioned, so its failed probes prove nothing. Silence is timed again once it reconnects.
    Disconnected,
    Tick,
}

proto::labels! {
    /// Why a state changed. The name appears in metrics and logs.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum Cause {
        /// It responds, and has passed all checks.
        Answers = "answers",
        Missed = "missed",
        /// Two witnesses were refused the connection.
        TwoRefused = "two_refused",
        /// Two witnesses cannot reach it, and it has no recent sign of life.
        TwoMissed = "two_missed",
        /// No sign of life or report for [`super::ALONE_MS`].
        Silence = "silence",
        /// It responds, but its hooks and heartbeats do not arrive, so it would refuse every client.
        NoHooks = "no_hooks",
        Restarted = "restarted",
        /// It responds again after it was down.
        Back = "back",
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// The state changed.
    Changed { from: NodeState, to: NodeState, cause: Cause },
    /// This is now the current instance. The sessions of all others are lost.
    NewInstance(ServiceId),
    /// Probe the node now.
    Probe,
    /// Ask another control-api to probe it.
    AskAnother,
    /// List its clients, and disconnect the orphans.
    EndOrphans,
}
