//! The relay's state machine for one caller, from its conclusion on.
//!
//! It performs the handshake with the node on the caller's behalf, then decides which datagrams to forward. It never
//! restarts: a repeated conclusion is forwarded again, or gets the same rejection. The node's response is held until
//! the session is registered ([`Input::Accept`]), so the whole cluster can find an admitted caller. An ended session
//! lingers and repeats its shutdown for every packet from the caller, because a shutdown can be lost like any datagram.

use super::{
    Packet,
    handshake::{HANDSHAKE_BYTES, Handshake, HandshakeError, Kind, conclude, delayed, rejection},
    shutdown,
};
use crate::session::Role;
use std::time::Duration;

/// Time since the process began.
pub type Mono = Duration;

/// Timeout for admission and placement. libsrt gives up after 3 s.
pub const DECIDE_MAX: Duration = Duration::from_secs(6);
/// How often a handshake towards a node is repeated.
pub const RESEND: Duration = Duration::from_millis(200);
/// Timeout for the handshake with a node. It leaves time to try another before the caller gives up.
pub const NODE_ANSWERS_WITHIN: Duration = Duration::from_millis(1_200);
/// Idle timeout for either side, as in SRS by default. Both send keep-alives every second.
pub const IDLE_MAX: Duration = Duration::from_secs(10);
/// Idle timeout for a publisher. SRS drops one after 5 s without media, and cannot report whether it was lost.
pub const PUBLISHER_IDLE_MAX: Duration = Duration::from_secs(4);
/// How long a rejection or shutdown is repeated to a caller that keeps sending.
pub const LINGER: Duration = Duration::from_secs(3);

/// An input to the state machine.
#[derive(Debug, Clone, Copy)]
pub enum Input<'a> {
    Caller(&'a [u8]),
    /// The node sent a datagram.
    Node(&'a [u8]),
    /// The caller is admitted and a socket to a node is open: start the handshake with this stream id.
    Dial(&'a str),
    /// It is refused, for a reason of [`super::reject`].
    Refuse(u32),
    /// The session is registered, so the node's response can be released to the caller.
    Accept,
    /// The node's host reported its port as unreachable.
    NodeGone,
    /// The cluster ended the session: it was kicked, revoked or moved, or its node is lost.
    End,
    /// The deadline from [`Session::next_at`] has passed.
    Tick,
}

crate::labels! {
    /// Why a session ended.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Ended {
        CallerLeft = "caller_left",
        /// The caller was silent for [`IDLE_MAX`], or [`PUBLISHER_IDLE_MAX`].
        CallerSilent = "caller_silent",
        NodeEnded = "node_ended",
        /// The node was silent for [`IDLE_MAX`].
        NodeSilent = "node_silent",
        /// Nothing listens at the node any more.
        NodeGone = "node_gone",
        /// [`Input::End`].
        Cut = "cut",
    }
}

/// An action for the I/O layer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Pass the datagram of the input to the other side.
    Forward,
    ToCaller(Vec<u8>),
    ToNode(Vec<u8>),
    /// The node accepted: its response is held until [`Input::Accept`].
    Opened,
    /// The node refused: dial another, or refuse with the same reason.
    NodeRefused(u32),
    /// The node did not respond: dial another, or refuse.
    NodeSilent,
    /// Nothing listens at the node: dial another, or refuse.
    NodeGone,
    /// The session ended. The node's socket can be closed after the final datagram, if any, is sent.
    Ended {
        why: Ended,
        to_node: Option<Vec<u8>>,
    },
    /// The time to decide or to linger is over, so the session can be dropped.
    Done,
}

enum SessionState {
    /// Waits for [`Input::Dial`] or [`Input::Refuse`].
    Deciding { until: Mono },
    /// The induction went to the node.
    Inducing { stream_id: String, again_at: Mono, until: Mono },
    /// The conclusion went to the node.
    Concluding { conclusion: Vec<u8>, again_at: Mono, until: Mono },
    /// Forwarding. The node's response is held until acceptance, and the conclusion kept until the caller has it.
    Open { server: u32, conclusion: Option<Vec<u8>>, held: Option<Vec<u8>>, caller_at: Mono, node_at: Mono },
    /// Every packet from the caller gets this response.
    Over { answer: Vec<u8>, until: Mono },
}

/// The state machine of one caller.
pub struct Session {
    socket: u32,
    /// The caller's original conclusion.
    asked: Vec<u8>,
    asked_at: Mono,
    /// How long the caller may be silent.
    idle_max: Duration,
    state: SessionState,
}

crate::debug_fields!(Session { socket });

impl Session {
    /// Starts from a conclusion with a valid cookie.
    pub fn new(now: Mono, conclusion: &[u8], role: Role) -> Result<Self, HandshakeError> {
        let socket = Handshake::read(conclusion)?.socket;
        let until = now.saturating_add(DECIDE_MAX);
        let idle_max = if role == Role::Publish { PUBLISHER_IDLE_MAX } else { IDLE_MAX };
        Ok(Self {
            socket,
            asked: conclusion.to_vec(),
            asked_at: now,
            idle_max,
            state: SessionState::Deciding { until },
        })
    }

    /// The caller's socket id.
    pub const fn socket(&self) -> u32 {
        self.socket
    }

    /// The node's socket id, while the session is open.
    pub const fn server(&self) -> Option<u32> {
        match &self.state {
            SessionState::Open { server, .. } => Some(*server),
            SessionState::Deciding { .. }
            | SessionState::Inducing { .. }
            | SessionState::Concluding { .. }
            | SessionState::Over { .. } => None,
        }
    }

    /// When to call with [`Input::Tick`] at the latest.
    pub fn next_at(&self) -> Mono {
        match &self.state {
            SessionState::Deciding { until } | SessionState::Over { until, .. } => *until,
            SessionState::Inducing { again_at, until, .. } | SessionState::Concluding { again_at, until, .. } => {
                (*again_at).min(*until)
            }
            SessionState::Open { caller_at, node_at, .. } => {
                caller_at.saturating_add(self.idle_max).min(node_at.saturating_add(IDLE_MAX))
            }
        }
    }

    /// Handles one input, and appends the resulting actions to `out`.
    pub fn handle(&mut self, now: Mono, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Caller(datagram) => self.caller(now, datagram, out),
            Input::Node(datagram) => self.node(now, datagram, out),
            Input::Dial(stream_id) => self.dial(now, stream_id, out),
            Input::Refuse(reason) => self.refuse(now, reason, out),
            Input::Accept => self.accept(now, out),
            Input::NodeGone => self.gone(now, out),
            Input::End => self.end(now, out),
            Input::Tick => self.tick(now, out),
        }
    }

    fn caller(&mut self, now: Mono, datagram: &[u8], out: &mut Vec<Output>) {
        let Ok(packet) = Packet::read(datagram) else { return };
        match &mut self.state {
            SessionState::Open { held: Some(_), .. } => {}
            SessionState::Open { server, conclusion, caller_at, .. } => {
                if packet.destination() == *server {
                    *caller_at = now;
                    *conclusion = None;
                    if packet.is_shutdown() {
                        self.over(now, Ended::CallerLeft, out);
                    } else {
                        out.push(Output::Forward);
                    }
                } else if let Some(conclusion) = conclusion
                    && packet.is_handshake()
                {
                    // The node's response was lost. This makes the node repeat it.
                    out.push(Output::ToNode(conclusion.clone()));
                }
            }
            SessionState::Inducing { again_at, .. } if packet.is_handshake() => {
                *again_at = now.saturating_add(RESEND);
                out.extend(self.induction().map(Output::ToNode));
            }
            SessionState::Concluding { conclusion, again_at, .. } if packet.is_handshake() => {
                *again_at = now.saturating_add(RESEND);
                out.push(Output::ToNode(conclusion.clone()));
            }
            SessionState::Over { answer, .. } if !packet.is_shutdown() => out.push(Output::ToCaller(answer.clone())),
            SessionState::Deciding { .. }
            | SessionState::Inducing { .. }
            | SessionState::Concluding { .. }
            | SessionState::Over { .. } => {}
        }
    }

    fn node(&mut self, now: Mono, datagram: &[u8], out: &mut Vec<Output>) {
        let Ok(packet) = Packet::read(datagram) else { return };
        if packet.destination() != self.socket {
            return;
        }
        match &mut self.state {
            SessionState::Open { node_at, held, .. } => {
                *node_at = now;
                if held.is_some() && packet.is_handshake() {
                    return;
                }
                out.push(Output::Forward);
                if packet.is_shutdown() {
                    self.over(now, Ended::NodeEnded, out);
                }
            }
            SessionState::Inducing { .. } | SessionState::Concluding { .. } => self.node_shakes(now, datagram, out),
            SessionState::Deciding { .. } | SessionState::Over { .. } => {}
        }
    }

    fn node_shakes(&mut self, now: Mono, datagram: &[u8], out: &mut Vec<Output>) {
        let Ok(handshake) = Handshake::read(datagram) else { return };
        match (&mut self.state, handshake.kind) {
            (SessionState::Inducing { stream_id, until, .. }, Kind::Induction) => {
                let written =
                    Handshake::read(&self.asked).and_then(|asked| conclude(&asked, handshake.cookie, stream_id));
                let Ok(conclusion) = written else { return self.undecided(now, Output::NodeSilent, out) };
                let conclusion = delayed(&conclusion, now.saturating_sub(self.asked_at));
                out.push(Output::ToNode(conclusion.clone()));
                self.state =
                    SessionState::Concluding { conclusion, again_at: now.saturating_add(RESEND), until: *until };
            }
            (SessionState::Concluding { conclusion, .. }, Kind::Conclusion) => {
                let conclusion = Some(std::mem::take(conclusion));
                let held = Some(datagram.to_vec());
                self.state =
                    SessionState::Open { server: handshake.socket, conclusion, held, caller_at: now, node_at: now };
                out.push(Output::Opened);
            }
            (SessionState::Inducing { .. } | SessionState::Concluding { .. }, Kind::Rejection(reason)) => {
                self.undecided(now, Output::NodeRefused(reason), out);
            }
            _ => {}
        }
    }

    /// Reconstructs the caller's induction: the conclusion without extensions and cookie.
    fn induction(&self) -> Option<Vec<u8>> {
        let asked: &[u8; HANDSHAKE_BYTES] = self.asked.first_chunk()?;
        let mut out = asked.to_vec();
        let fields: [(usize, &[u8]); 4] =
            [(16, &4_u32.to_be_bytes()), (20, &[0, 0, 0, 2]), (36, &1_u32.to_be_bytes()), (44, &[0; 4])];
        for (at, bytes) in fields {
            out.iter_mut().skip(at).zip(bytes).for_each(|(to, from)| *to = *from);
        }
        Some(out)
    }

    fn dial(&mut self, now: Mono, stream_id: &str, out: &mut Vec<Output>) {
        if !matches!(self.state, SessionState::Deciding { .. }) {
            return;
        }
        out.extend(self.induction().map(Output::ToNode));
        self.state = SessionState::Inducing {
            stream_id: stream_id.to_owned(),
            again_at: now.saturating_add(RESEND),
            until: now.saturating_add(NODE_ANSWERS_WITHIN),
        };
    }

    fn refuse(&mut self, now: Mono, reason: u32, out: &mut Vec<Output>) {
        if matches!(self.state, SessionState::Over { .. } | SessionState::Open { held: None, .. }) {
            return;
        }
        let answer = self.rejection(reason);
        out.push(Output::ToCaller(answer.clone()));
        self.state = SessionState::Over { answer, until: now.saturating_add(LINGER) };
    }

    fn rejection(&self, reason: u32) -> Vec<u8> {
        Handshake::read(&self.asked).map(|asked| rejection(&asked, reason).to_vec()).unwrap_or_default()
    }

    fn accept(&mut self, now: Mono, out: &mut Vec<Output>) {
        if let SessionState::Open { held, caller_at, node_at, .. } = &mut self.state
            && let Some(response) = held.take()
        {
            out.push(Output::ToCaller(delayed(&response, now.saturating_sub(*caller_at))));
            *caller_at = now;
            *node_at = now;
        }
    }

    /// The packet that ends the caller's connection. Before acceptance, that is a rejection.
    fn farewell(&self) -> Vec<u8> {
        if let SessionState::Open { held: Some(_), .. } = self.state {
            return self.rejection(super::reject::DOWN);
        }
        shutdown(self.socket, 0).to_vec()
    }

    fn gone(&mut self, now: Mono, out: &mut Vec<Output>) {
        match self.state {
            SessionState::Open { .. } => self.notify_both(now, Ended::NodeGone, out),
            SessionState::Inducing { .. } | SessionState::Concluding { .. } => {
                self.undecided(now, Output::NodeGone, out)
            }
            SessionState::Deciding { .. } | SessionState::Over { .. } => {}
        }
    }

    /// Ends an open session for both sides.
    fn notify_both(&mut self, now: Mono, why: Ended, out: &mut Vec<Output>) {
        out.push(Output::ToCaller(self.farewell()));
        self.over(now, why, out);
    }

    fn end(&mut self, now: Mono, out: &mut Vec<Output>) {
        match &self.state {
            SessionState::Open { .. } => self.notify_both(now, Ended::Cut, out),
            SessionState::Deciding { .. } | SessionState::Inducing { .. } | SessionState::Concluding { .. } => {
                self.refuse(now, super::reject::DOWN, out);
                out.push(Output::Ended { why: Ended::Cut, to_node: None });
            }
            SessionState::Over { .. } => {}
        }
    }

    fn over(&mut self, now: Mono, why: Ended, out: &mut Vec<Output>) {
        out.push(Output::Ended { why, to_node: self.server().map(|server| shutdown(server, 0).to_vec()) });
        let answer = self.farewell();
        self.state = SessionState::Over { answer, until: now.saturating_add(LINGER) };
    }

    /// The node failed, so the session waits for a new decision.
    fn undecided(&mut self, now: Mono, why: Output, out: &mut Vec<Output>) {
        self.state = SessionState::Deciding { until: now.saturating_add(DECIDE_MAX) };
        out.push(why);
    }

    fn tick(&mut self, now: Mono, out: &mut Vec<Output>) {
        match &mut self.state {
            SessionState::Deciding { until } | SessionState::Over { until, .. } if *until <= now => {
                out.push(Output::Done)
            }
            SessionState::Inducing { until, .. } | SessionState::Concluding { until, .. } if *until <= now => {
                self.undecided(now, Output::NodeSilent, out);
            }
            SessionState::Inducing { again_at, .. } if *again_at <= now => {
                *again_at = now.saturating_add(RESEND);
                out.extend(self.induction().map(Output::ToNode));
            }
            SessionState::Concluding { conclusion, again_at, .. } if *again_at <= now => {
                *again_at = now.saturating_add(RESEND);
                out.push(Output::ToNode(conclusion.clone()));
            }
            SessionState::Open { caller_at, node_at, .. } => {
                let quiet = |since: Mono, most| since.saturating_add(most) <= now;
                let why = match (quiet(*caller_at, self.idle_max), quiet(*node_at, IDLE_MAX)) {
                    (true, _) => Ended::CallerSilent,
                    (false, true) => Ended::NodeSilent,
                    (false, false) => return,
                };
                self.notify_both(now, why, out);
            }
            SessionState::Deciding { .. }
            | SessionState::Inducing { .. }
            | SessionState::Concluding { .. }
            | SessionState::Over { .. } => {}
        }
    }
}

#[cfg(test)]
mod tests;
