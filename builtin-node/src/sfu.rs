//! The media task: every WebRTC session of the node on one UDP socket.
//!
//! One task owns all sessions, so no lock is held while a packet is handled. A publisher's packets are reassembled into
//! frames, and packetized again with each viewer's payload type and SSRC. These are bounded: the command queue, the
//! sessions (by the registry), each stream's frame cache, and str0m's send queues.

use super::{
    bridge::RtcToRtmp,
    command::{Command, Joining},
    fanout::Fanout,
    frame::Frame,
    peer::{Peer, frame_of},
    shared::Node,
};
use media::TrackKind;
use proto::{session::Role, wire::stun::Message};
use std::{
    collections::{HashMap, VecDeque},
    net::SocketAddr,
    time::{Duration, Instant},
};
use str0m::{
    Event, Input,
    net::{Protocol, Receive},
};
use tokio::{net::UdpSocket, sync::mpsc};

/// The capacity of the command queue.
pub(crate) const COMMANDS_MAX: usize = 512;
/// Maximum datagram size, in bytes.
const DATAGRAM_BYTES_MAX: usize = 2_000;
/// Datagrams read before timers get their turn.
const DATAGRAMS_AT_ONCE: usize = 64;
/// A publisher is asked for a keyframe at most this often.
const KEYFRAME_REQUEST_INTERVAL: Duration = Duration::from_millis(300);
/// A keyframe is requested from a WebRTC publisher after this long without one, so that HLS can start a segment (SRS:
/// `pli_for_rtmp`).
const KEYFRAME_INTERVAL: Duration = Duration::from_secs(2);
/// At this many client addresses, those of ended sessions are pruned. A roaming client adds new ones.
const ADDRESSES_MAX: usize = 10_000;

pub(crate) struct Sfu {
    node: Node,
    socket: UdpSocket,
    peers: HashMap<String, Peer>,
    by_session: HashMap<String, String>,
    by_addr: HashMap<SocketAddr, String>,
    streams: HashMap<String, Stream>,
    /// Events collected while sessions were drained.
    events: VecDeque<(String, Event)>,
    buffer: Vec<u8>,
}

/// One stream's frames, publisher and viewers.
#[derive(Debug, Default)]
struct Stream {
    fanout: Fanout,
    /// WebRTC publisher, by client id.
    publisher: Option<String>,
    viewers: Vec<String>,
    keyframe_asked: Option<Instant>,
    last_keyframe: Duration,
    to_rtmp: Option<RtcToRtmp>,
}

impl Stream {
    fn unpublish(&mut self) {
        self.publisher = None;
        self.to_rtmp = None;
        self.fanout.begin();
    }
}

impl Sfu {
    pub(crate) fn new(node: Node, socket: UdpSocket) -> Self {
        Self {
            node,
            socket,
            peers: HashMap::new(),
            by_session: HashMap::new(),
            by_addr: HashMap::new(),
            streams: HashMap::new(),
            events: VecDeque::new(),
            buffer: vec![0; DATAGRAM_BYTES_MAX],
        }
    }

    pub(crate) async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        loop {
            let far = Instant::now() + Duration::from_secs(1);
            let deadline = self.peers.values().map(|peer| peer.deadline).min().unwrap_or(far).min(far);
            tokio::select! {
                // Commands first (there are few), then the network, then timers.
                biased;
                Some(command) = commands.recv() => self.command(command),
                // A socket error loses only one datagram.
                _ = self.socket.readable() => self.receive(),
                () = tokio::time::sleep_until(deadline.into()) => {}
            }
            self.timers();
            self.settle();
        }
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Join(joining) => self.join(*joining),
            Command::Leave { client_id, done } => {
                self.forget(&client_id);
                // The receiver may have been dropped.
                done.send(()).ok();
            }
        }
    }

    fn join(&mut self, joining: Joining) {
        let Joining { client_id, url, role, session, rtc, traffic, kicked } = joining;
        if kicked.is_cancelled() {
            return;
        }
        let stream = self.streams.entry(url.clone()).or_default();
        match role {
            Role::Publish => {
                stream.publisher = Some(client_id.clone());
                stream.to_rtmp = Some(RtcToRtmp::new(self.node.now()));
                self.node.taps.begin(&url);
                stream.fanout.begin();
            }
            Role::Play => stream.viewers.push(client_id.clone()),
        }
        self.by_session.insert(session.clone(), client_id.clone());
        self.peers.insert(client_id.clone(), Peer::new(rtc, url, role, session, traffic));
        self.drain(&client_id);
    }

    fn receive(&mut self) {
        let mut buffer = std::mem::take(&mut self.buffer);
        for _ in 0..DATAGRAMS_AT_ONCE {
            let Ok((length, source)) = self.socket.try_recv_from(&mut buffer) else { break };
            if let Some(data) = buffer.get(..length) {
                self.datagram(data, source);
            }
        }
        self.buffer = buffer;
    }

    /// Routes an ICE check by its ufrags, and any other datagram by its source address.
    fn datagram(&mut self, data: &[u8], source: SocketAddr) {
        let check = Message::parse(data).ok().filter(Message::is_check);
        let names = check.and_then(|check| check.ufrags()).map(|(ours, theirs)| format!("{ours}:{theirs}"));
        let named = names.and_then(|names| self.by_session.get(&names)).cloned();
        let Some(client_id) = named.or_else(|| self.by_addr.get(&source).cloned()) else { return };
        let Some(peer) = self.peers.get_mut(&client_id) else { return };
        let Ok(contents) = data.try_into() else { return };
        let destination = self.node.endpoints.rtc;
        let now = Instant::now();
        let input = Input::Receive(now, Receive { proto: Protocol::Udp, source, destination, contents });
        if !peer.rtc.accepts(&input) {
            return;
        }
        peer.last_packet = now;
        peer.traffic.received(data.len());
        if let Err(error) = peer.rtc.handle_input(input) {
            tracing::debug!(client.id = %client_id, %error, "session failed");
            peer.rtc.disconnect();
        }
        if self.by_addr.get(&source) != Some(&client_id) {
            if self.by_addr.len() >= ADDRESSES_MAX {
                let peers = &self.peers;
                self.by_addr.retain(|_, owner| peers.contains_key(owner));
            }
            self.by_addr.insert(source, client_id.clone());
        }
        self.drain(&client_id);
    }

    fn timers(&mut self) {
        let now = Instant::now();
        let due: Vec<String> =
            self.peers.iter().filter(|(_, peer)| peer.deadline <= now).map(|(id, _)| id.clone()).collect();
        for client_id in due {
            let Some(peer) = self.peers.get_mut(&client_id) else { continue };
            if now.duration_since(peer.last_packet) >= self.node.session_timeout {
                tracing::info!(client.id = %client_id, "session timed out");
                peer.rtc.disconnect();
            } else if let Err(error) = peer.rtc.handle_input(Input::Timeout(now)) {
                tracing::debug!(client.id = %client_id, %error, "session failed");
                peer.rtc.disconnect();
            }
            self.drain(&client_id);
        }
    }

    /// Empties a session's output; events wait for [`Sfu::settle`].
    fn drain(&mut self, client_id: &str) {
        let Some(peer) = self.peers.get_mut(client_id) else { return };
        let events = peer.drain(&self.socket);
        peer.deadline = peer.deadline.min(peer.last_packet + self.node.session_timeout);
        self.events.extend(events.into_iter().map(|event| (client_id.to_owned(), event)));
    }

    /// Handles queued events and those that they cause, then removes dead sessions.
    fn settle(&mut self) {
        while let Some((client_id, event)) = self.events.pop_front() {
            self.event(&client_id, event);
        }
        let dead: Vec<String> =
            self.peers.iter().filter(|(_, peer)| !peer.rtc.is_alive()).map(|(id, _)| id.clone()).collect();
        for client_id in dead {
            self.forget(&client_id);
            self.node.ended(&client_id);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "str0m adds events; those not named here do not concern a node")]
    fn event(&mut self, client_id: &str, event: Event) {
        let Some(peer) = self.peers.get_mut(client_id) else { return };
        match event {
            Event::MediaAdded(added) => peer.track_added(added.kind, added.mid),
            Event::Connected => {
                peer.connected = true;
                let url = peer.url.clone();
                let role = peer.role;
                self.connected(client_id, &url, role);
            }
            Event::MediaData(data) if peer.role == Role::Publish => {
                let Some(frame) = frame_of(peer, &data) else { return };
                let url = peer.url.clone();
                let lost = !data.contiguous && frame.kind() == TrackKind::Video;
                if lost {
                    self.ask_keyframe(&url);
                }
                self.fan_out(&url, frame);
            }
            Event::KeyframeRequest(_) if peer.role == Role::Play => {
                let url = peer.url.clone();
                self.ask_keyframe(&url);
            }
            _ => {}
        }
    }

    fn connected(&mut self, client_id: &str, url: &str, role: Role) {
        match role {
            Role::Publish => self.node.registry().activate(client_id),
            Role::Play => {
                let cached = self.streams.get(url).map(|stream| stream.fanout.newest_gop()).unwrap_or_default();
                if cached.is_empty() {
                    self.ask_keyframe(url);
                }
                for frame in &cached {
                    self.write(client_id, frame);
                }
            }
        }
    }

    fn fan_out(&mut self, url: &str, frame: Frame) {
        let now = self.node.now();
        let Some(stream) = self.streams.get_mut(url) else { return };
        let frame = stream.fanout.push(frame, now);
        if frame.keyframe {
            stream.last_keyframe = now;
        }
        let wanted = now.saturating_sub(stream.last_keyframe) >= KEYFRAME_INTERVAL;
        if let Some(bridge) = &mut stream.to_rtmp {
            for tag in bridge.push(&frame, now) {
                self.node.taps.push(url, tag);
            }
        }
        for client_id in stream.viewers.clone() {
            self.write(&client_id, &frame);
        }
        if wanted {
            self.ask_keyframe(url);
        }
    }

    fn write(&mut self, client_id: &str, frame: &Frame) {
        let Some(peer) = self.peers.get_mut(client_id).filter(|peer| peer.connected) else { return };
        if let Err(error) = peer.write(frame) {
            tracing::debug!(client.id = %client_id, %error, "frame not written");
            peer.rtc.disconnect();
        }
        self.drain(client_id);
    }

    /// Requests a keyframe from a WebRTC publisher. RTMP has no such request.
    fn ask_keyframe(&mut self, url: &str) {
        let Some(stream) = self.streams.get_mut(url) else { return };
        if stream.keyframe_asked.is_some_and(|at| at.elapsed() < KEYFRAME_REQUEST_INTERVAL) {
            return;
        }
        let Some(publisher) = stream.publisher.clone() else { return };
        stream.keyframe_asked = Some(Instant::now());
        if let Some(peer) = self.peers.get_mut(&publisher) {
            peer.ask_keyframe();
            self.drain(&publisher);
        }
    }

    fn forget(&mut self, client_id: &str) {
        let Some(peer) = self.peers.remove(client_id) else { return };
        self.by_session.remove(&peer.session);
        self.by_addr.retain(|_, owner| owner != client_id);
        let node = Node::clone(&self.node);
        self.tidy(&peer.url, |stream| {
            stream.viewers.retain(|viewer| viewer != client_id);
            if stream.publisher.as_deref() == Some(client_id) {
                stream.unpublish();
                node.taps.end(&peer.url);
            }
        });
    }

    /// Modifies a stream, and removes it if it has no clients left.
    fn tidy(&mut self, url: &str, change: impl FnOnce(&mut Stream)) {
        let Some(stream) = self.streams.get_mut(url) else { return };
        change(stream);
        if stream.viewers.is_empty() && stream.publisher.is_none() {
            self.streams.remove(url);
        }
    }
}
