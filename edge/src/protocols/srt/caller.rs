//! Relays one caller's datagrams to libsrt and back, as the caller's state machine decides.
//!
//! One thread owns the caller. That thread's loop and the caller's task both advance the machine.
//! In names here, "node" stands for the backend, which is the edge's libsrt listener on loopback.

use super::{
    drops::DropReason,
    first_losses::FirstLosses,
    shard::Shard,
    socket::{Socket, Train},
};
use crate::pipeline::pace::{Pace, Pacing};
use proto::{
    session::Role,
    wire::srt::{
        Handshake, Kind, Packet,
        session::{Input, Output, Session},
    },
};
use std::{
    cell::{Cell, RefCell},
    net::{IpAddr, SocketAddr},
    rc::Rc,
};
use tokio::sync::{Notify, oneshot};

/// Which side datagrams come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Caller,
    Node,
}

impl Side {
    const fn input(self, datagram: &[u8]) -> Input<'_> {
        match self {
            Self::Caller => Input::Caller(datagram),
            Self::Node => Input::Node(datagram),
        }
    }
}

/// A socket that only the backend sends to.
pub(super) struct Upstream {
    pub(super) socket: Socket,
    pub(super) node: SocketAddr,
}

pub(super) struct Caller {
    pub(super) from: SocketAddr,
    /// The address of ours it calls, which it must be answered from.
    local: Option<IpAddr>,
    session: RefCell<Session>,
    upstream: RefCell<Option<Rc<Upstream>>>,
    /// Set for a publisher.
    pub(super) pacing: RefCell<Option<Pacing>>,
    /// What the caller's task has to act on.
    pub(super) events: RefCell<Vec<Output>>,
    /// Told when there are events.
    pub(super) wake: Notify,
    /// A send to the backend failed with "connection refused": nothing listens at its port.
    pub(super) gone: Cell<bool>,
    /// The backend's socket id. After the handshake, it is the caller's second key in `Callers`.
    pub(super) server: Cell<Option<u32>>,
    /// The cookie of the newest probe, and who waits for it to return.
    probe: RefCell<Option<(u32, oneshot::Sender<()>)>>,
    first_losses: RefCell<FirstLosses>,
}

impl Caller {
    pub(super) fn new(from: SocketAddr, local: Option<IpAddr>, session: Session) -> Self {
        Self {
            from,
            local,
            session: RefCell::new(session),
            upstream: RefCell::default(),
            pacing: RefCell::default(),
            events: RefCell::default(),
            wake: Notify::new(),
            gone: Cell::new(false),
            server: Cell::new(None),
            probe: RefCell::default(),
            first_losses: RefCell::default(),
        }
    }

    pub(super) fn is_batched(&self) -> bool {
        self.pacing.borrow().as_ref().is_some_and(|pacing| pacing.current() == Pace::Batches)
    }

    /// The caller's socket id.
    pub(super) fn socket(&self) -> u32 {
        self.session.borrow().socket()
    }

    pub(super) fn next_at(&self) -> proto::wire::srt::session::Mono {
        self.session.borrow().next_at()
    }

    pub(super) fn server_socket(&self) -> Option<u32> {
        self.session.borrow().server()
    }

    pub(super) fn upstream(&self) -> Option<Rc<Upstream>> {
        self.upstream.borrow().clone()
    }

    pub(super) fn set_upstream(&self, upstream: Option<Upstream>) {
        *self.upstream.borrow_mut() = upstream.map(Rc::new);
    }

    /// Sends a publisher another induction response. The receiver completes when a conclusion repeats its cookie.
    pub(super) fn probe(&self, shard: &Shard, response: &[u8], cookie: u32) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.probe.replace(Some((cookie, sender)));
        self.perform(shard, Output::ToCaller(response.to_vec()));
        receiver
    }

    /// The session restarts from the new conclusion, because a caller may have generated a new key for it.
    fn complete_probe(&self, shard: &Shard, datagram: &[u8]) {
        if let Ok(Handshake { kind: Kind::Conclusion, cookie, socket, .. }) = Handshake::read(datagram)
            && socket == self.socket()
            && let Some((_, waiter)) = self.probe.borrow_mut().take_if(|(sent, _)| *sent == cookie)
            && let Ok(session) = Session::new(shard.now(), datagram, Role::Publish)
            && waiter.send(()).is_ok()
        {
            self.session.replace(session);
        }
    }

    /// Advances the state machine with an input other than a datagram.
    pub(super) fn step(&self, shard: &Shard, input: Input<'_>) {
        let mut outputs = shard.outputs.take();
        self.session.borrow_mut().handle(shard.now(), input, &mut outputs);
        outputs.drain(..).for_each(|output| self.perform(shard, output));
        shard.outputs.replace(outputs);
    }

    /// Forwards those datagrams of a train that the state machine lets through. Consecutive ones are sent together.
    pub(super) fn pass(&self, shard: &Shard, side: Side, train: Train<'_>) {
        let now = shard.now();
        let mut outputs = shard.outputs.take();
        let mut run = 0..0;
        let mut at = 0;
        for datagram in train.bytes.chunks(train.stride) {
            self.session.borrow_mut().handle(now, side.input(datagram), &mut outputs);
            let through = outputs.first() == Some(&Output::Forward);
            let end = at + datagram.len();
            if through {
                run.end = end;
                if side == Side::Node {
                    self.first_losses.borrow_mut().observe(now, datagram);
                }
            } else {
                match Packet::read(datagram) {
                    Ok(packet) if packet.is_handshake() && side == Side::Caller => self.complete_probe(shard, datagram),
                    // The session consumes these and sends its own.
                    Ok(packet) if packet.is_handshake() || packet.is_shutdown() => {}
                    Ok(_) => shard.drops.count(DropReason::NotOpen),
                    Err(_) => shard.drops.count(DropReason::Malformed),
                }
            }
            if !through || outputs.len() > 1 {
                self.forward(shard, side, train.bytes.get(run).unwrap_or_default(), train.stride);
                run = end..end;
            }
            for output in outputs.drain(..).filter(|output| *output != Output::Forward) {
                self.perform(shard, output);
            }
            at = end;
        }
        self.forward(shard, side, train.bytes.get(run).unwrap_or_default(), train.stride);
        shard.outputs.replace(outputs);
        while let Some(report) = self.first_losses.borrow_mut().poll(now) {
            self.perform(shard, Output::ToCaller(report));
        }
    }

    fn forward(&self, shard: &Shard, side: Side, bytes: &[u8], stride: usize) {
        if bytes.is_empty() {
            return;
        }
        let count = bytes.len().div_ceil(stride);
        match side {
            Side::Caller => self.to_node(shard, bytes, stride, count),
            Side::Node => {
                let loss = shard.socket.send(self.from, self.local, bytes, stride);
                shard.metrics.to_caller.passed(count, loss.packets);
            }
        }
    }

    fn to_node(&self, shard: &Shard, bytes: &[u8], stride: usize, count: usize) {
        let Some(upstream) = self.upstream() else { return shard.metrics.to_node.passed(count, count) };
        let loss = upstream.socket.send(upstream.node, None, bytes, stride);
        shard.metrics.to_node.passed(count, loss.packets);
        if loss.refused {
            self.gone.set(true);
            self.wake.notify_one();
        }
    }

    pub(super) fn send_to_node(&self, shard: &Shard, datagram: &[u8]) {
        self.to_node(shard, datagram, datagram.len().max(1), 1);
    }

    fn perform(&self, shard: &Shard, output: Output) {
        match output {
            // Sent by `pass`; nothing else makes one.
            Output::Forward => {}
            Output::ToCaller(bytes) => {
                let loss = shard.socket.send(self.from, self.local, &bytes, bytes.len().max(1));
                shard.metrics.to_caller.passed(1, loss.packets);
            }
            Output::ToNode(bytes) => self.send_to_node(shard, &bytes),
            Output::Opened
            | Output::NodeRefused(_)
            | Output::NodeSilent
            | Output::NodeGone
            | Output::Ended { .. }
            | Output::Done => {
                self.events.borrow_mut().push(output);
                self.wake.notify_one();
            }
        }
    }
}
