//! What control-api would know and do: streams, claims, hooks. It writes Redis in the forms of `proto`, and answers the internal API.

use super::{
    publishers::Publishers,
    recordings::Recorded,
    wire::{Reply, Request},
};
use proto::{
    NodeId, RecordingId, ServiceId, SessionId, StreamId, TokenId, UserId,
    access::StreamAccess,
    event::Event,
    fleet::{Placement, StreamCache},
    internal::{
        FORWARD_PATH, FinishedRecording, ForwardRequest, HealthRequest, PassphraseAnswer, RecordingAccess,
        RecordingTask, RecordingWork, RefusalsReport, ReleaseRequest, ReserveRequest, SessionsRequest, StreamCopy,
        VerifyRequest, WorkDetails, open_bearer,
    },
    keys,
    node::{Member, Membership, NodeReport, ProbeOutcome},
    secret::Keyring,
    session::{EndReason, Protocol, Role},
    stream::Visibility,
    ticket::{Scope, Ticket, ufrag_hash},
};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    io::{Read as _, Write as _},
    sync::Mutex,
};

struct Claim {
    session: SessionId,
    epoch: u64,
}

#[derive(Default)]
struct Known {
    streams: BTreeMap<StreamId, StreamAccess>,
    keys: BTreeMap<String, Value>,
    /// Tokens that only control-api knows to be revoked.
    revoked: Vec<TokenId>,
    passphrases: BTreeMap<StreamId, PassphraseAnswer>,
    refusals: Vec<RefusalsReport>,
    claims: BTreeMap<StreamId, Claim>,
    epochs: BTreeMap<StreamId, u64>,
    /// Client id to session, stream and role.
    clients: BTreeMap<(NodeId, String), (SessionId, StreamId, Role)>,
    unavailable: bool,
    refuse_hooks: bool,
    late_ends: bool,
    reports: Vec<(String, NodeReport)>,
    version: u64,
    forwards: bool,
    detour: Option<Box<dyn Fn(ForwardRequest) -> Reply + Send>>,
    undecided: bool,
    loses_reservation_response: bool,
    health: Vec<proto::api::HealthReport>,
    latency: Option<proto::stream::Latency>,
    video: Option<proto::api::VideoMode>,
    /// What `/route` says, which Redis need not know.
    route: Option<Placement>,
    /// The ladder of every stream, and whether the quota allows it.
    transcoding: Option<(Vec<proto::api::Rendition>, bool)>,
    session_reports: Vec<SessionsRequest>,
    recording: Recorded,
    publishers: Publishers,
    publish_age_ms: u64,
    publish_protocol: Option<Protocol>,
}

/// What a node's hook says of a client that asks.
#[derive(Clone, Copy)]
pub(crate) struct Hook<'a> {
    pub(crate) node: &'a NodeId,
    pub(crate) service: &'a ServiceId,
    pub(crate) stream: &'a str,
    pub(crate) role: Role,
    pub(crate) client: &'a str,
    pub(crate) ticket: &'a str,
    pub(crate) ufrag: &'a str,
}

/// The cluster's truth in one test.
pub(crate) struct Truth {
    redis: String,
    keyring: Keyring,
    known: Mutex<Known>,
}

impl Truth {
    pub(crate) fn set_transcoding(&self, ladder: &[proto::api::Rendition], allowed: bool) {
        self.known.lock().unwrap().transcoding = Some((ladder.into(), allowed));
    }

    pub(crate) fn set_video(&self, video: proto::api::VideoMode) {
        self.known.lock().unwrap().video = Some(video);
    }

    pub(crate) fn set_latency(&self, latency: proto::stream::Latency) {
        self.known.lock().unwrap().latency = Some(latency);
    }

    /// Answers the requests that edges send to each other through control-api.
    pub(crate) fn set_detour(&self, respond: impl Fn(ForwardRequest) -> Reply + Send + 'static) {
        self.known.lock().unwrap().detour = Some(Box::new(respond));
    }

    pub(crate) fn set_route(&self, placement: Placement) {
        self.known.lock().unwrap().route = Some(placement);
    }

    /// The entries of the edges in Redis.
    pub(crate) fn edges(&self) -> Vec<proto::fleet::EdgeInfo> {
        let reply = self.redis(&["HVALS", keys::EDGES]);
        reply.lines().filter(|line| line.starts_with('{')).map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// The newest health report.
    pub(crate) fn health(&self) -> Option<proto::api::HealthReport> {
        self.known.lock().unwrap().health.last().cloned()
    }

    pub(crate) fn new(redis: String, keyring: Keyring) -> Self {
        Self { redis, keyring, known: Mutex::default() }
    }

    /// What tickets are made with.
    pub(crate) const fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    /// Runs one Redis command on a connection of its own; nothing happens while Redis is unavailable, as with control-api.
    pub(crate) fn redis(&self, parts: &[&str]) -> String {
        let Ok(mut socket) = std::net::TcpStream::connect(&self.redis) else { return String::new() };
        let mut line = format!("*{}\r\n", parts.len());
        parts.iter().for_each(|part| line.push_str(&format!("${}\r\n{part}\r\n", part.len())));
        socket.write_all(line.as_bytes()).unwrap();
        let mut answer = vec![0; 64 * 1024];
        let read = socket.read(&mut answer).unwrap();
        String::from_utf8_lossy(&answer[..read]).into_owned()
    }

    pub(crate) fn tell(&self, event: &Event) {
        self.redis(&["PUBLISH", keys::EVENTS, &serde_json::to_string(event).unwrap()]);
    }

    /// Also changes a stream's visibility, without an event.
    pub(crate) fn add_stream(&self, name: &str, visibility: Visibility) -> StreamId {
        let id = StreamId::parse(name).unwrap();
        let before = self.known.lock().unwrap().streams.get(&id).cloned();
        let private_media_ms = before.and_then(|was| {
            if was.stream.visibility == Visibility::Private {
                Some(kit::clock::unix_ms())
            } else {
                was.private_media_ms
            }
        });
        let stream = StreamCache { visibility, owner: UserId::from_bytes([7; 16]) };
        let cache = StreamAccess {
            stream,
            private_media_ms,
            audience_media_ms: None,
            allowed_sites: None,
            limits: proto::limits::ViewerLimits::default(),
            rehearsal: proto::access::Rehearsal::default(),
        };
        self.known.lock().unwrap().streams.insert(id.clone(), cache);
        self.change_stream(&id, |_| {});
        id
    }

    /// Changes a stream's rules, without an event.
    pub(crate) fn change_stream(&self, id: &StreamId, change: impl FnOnce(&mut StreamAccess)) {
        let mut known = self.known.lock().unwrap();
        let access = known.streams.get_mut(id).unwrap();
        change(access);
        self.redis(&["SET", &keys::stream(id), &serde_json::to_string(access).unwrap()]);
        self.write_copy(&known, id);
    }

    fn write_copy(&self, known: &Known, id: &StreamId) {
        let Some(access) = known.streams.get(id).cloned() else { return };
        let own = known.keys.iter().filter(|(_, key)| key["stream"] == id.as_str());
        let keys = own.map(|(hash, _)| (hash.clone(), None)).collect();
        let copy = StreamCopy { access, keys, srt_passphrase: known.passphrases.get(id).map(|answer| answer.id) };
        self.redis(&["HSET", keys::COPIES, id.as_str(), &serde_json::to_string(&copy).unwrap()]);
    }

    pub(crate) fn set_passphrase(&self, stream: &StreamId, passphrase: &str) {
        let id = uuid::Uuid::from_bytes(kit::random::bytes());
        let mut known = self.known.lock().unwrap();
        known.passphrases.insert(stream.clone(), PassphraseAnswer { id, passphrase: passphrase.to_owned() });
        self.write_copy(&known, stream);
    }

    /// As if Redis had missed it.
    pub(crate) fn revoke_silently(&self, jti: TokenId) {
        self.known.lock().unwrap().revoked.push(jti);
    }

    pub(crate) fn refusals(&self) -> Vec<RefusalsReport> {
        self.known.lock().unwrap().refusals.clone()
    }

    pub(crate) fn add_key(&self, hash: &str, stream: &StreamId) {
        let mut known = self.known.lock().unwrap();
        known.keys.insert(hash.to_owned(), json!({"stream": stream}));
        self.write_copy(&known, stream);
    }

    /// From now on every internal call is hung up on, or no longer.
    pub(crate) fn set_unavailable(&self, unavailable: bool) {
        self.known.lock().unwrap().unavailable = unavailable;
    }

    /// Publishes a membership, newer than the last.
    pub(crate) fn members(&self, members: &[Member]) {
        let mut known = self.known.lock().unwrap();
        known.version += 1;
        let version = known.version;
        drop(known);
        let membership = Membership { version, members: members.to_vec() };
        self.redis(&["SET", keys::MEMBERS, &serde_json::to_string(&membership).unwrap()]);
        self.tell(&Event::MembersChanged { version });
    }

    /// What edges told of a node so far.
    pub(crate) fn reports(&self, node: &NodeId) -> Vec<ProbeOutcome> {
        let known = self.known.lock().unwrap();
        known.reports.iter().filter(|(of, _)| of == node.as_str()).map(|(_, report)| report.met).collect()
    }

    /// What edges told of sessions they carry alone.
    pub(crate) fn session_reports(&self) -> Vec<SessionsRequest> {
        self.known.lock().unwrap().session_reports.clone()
    }

    /// Tells of an edge's own sessions and writes them as control-api does: a session that is there was told of.
    fn carried(&self, asked: &SessionsRequest) {
        const TELL: &str = "for _, event in ipairs(ARGV) do redis.call('PUBLISH', KEYS[1], event) end";
        let mut tell = ["EVAL", TELL, "1", keys::EVENTS].map(str::to_owned).to_vec();
        let mut write = vec!["MSET".to_owned()];
        for one in &asked.opened {
            let session = json!({"id": one.id, "stream": one.stream, "role": "play", "protocol": one.protocol, "node": one.node,
                "service": one.service, "client_id": one.id.to_string(), "edge": asked.edge, "epoch": one.epoch,
                "opened_at": "2026-11-24T00:00:00Z"});
            write.extend([keys::session(&one.id), session.to_string()]);
            tell.push(json!({"event": "session_opened", "session": session, "owner": null}).to_string());
        }
        if !asked.opened.is_empty() {
            for command in [tell, write] {
                self.redis(&command.iter().map(String::as_str).collect::<Vec<_>>());
            }
        }
    }

    /// Ends a session as a kick or a lost edge does.
    pub(crate) fn end_session(&self, id: SessionId, stream: &StreamId, reason: EndReason) {
        let body = json!({"id": id, "stream": stream, "role": "play", "protocol": "hls", "node": "n0", "service": "9j51a805",
            "client_id": id.to_string(), "opened_at": "2026-11-24T00:00:00Z", "closed_at": "2026-11-24T00:00:01Z", "reason": reason});
        self.redis(&["SET", &keys::session(&id), &body.to_string()]);
        self.tell(&Event::SessionClosed { id, stream: stream.clone(), owner: None, reason });
    }

    /// Publishes on a node without any client: placement and news.
    pub(crate) fn live_on(&self, node: &super::srs::FakeSrs, stream: &str, epoch: u64) {
        let stream = StreamId::parse(stream).unwrap();
        self.go_live(&stream, &node.node, &node.run(), epoch, SessionId::from_bytes([9; 16]));
    }

    /// As after a reservation that no node confirmed.
    pub(crate) fn skip_epoch(&self, stream: &str) {
        *self.known.lock().unwrap().epochs.entry(StreamId::parse(stream).unwrap()).or_default() += 1;
    }

    /// The publisher is gone.
    pub(crate) fn ended(&self, stream: &str, epoch: u64) {
        let stream = StreamId::parse(stream).unwrap();
        self.redis(&["DEL", &keys::placement(&stream)]);
        self.tell(&Event::StreamEnded { stream, epoch, owner: None, reason: EndReason::ClientLeft, reconnect_ms: 0 });
    }

    /// From now on every hook is refused.
    pub(crate) fn refuse_hooks(&self) {
        self.known.lock().unwrap().refuse_hooks = true;
    }

    /// From now on the hook that tells of a session's end is still on its way.
    pub(crate) fn late_ends(&self) {
        self.known.lock().unwrap().late_ends = true;
    }

    /// From now on control-api is there and cannot reserve, as without Postgres.
    pub(crate) fn undecided(&self, undecided: bool) {
        self.known.lock().unwrap().undecided = undecided;
    }

    /// The next reservation is made, but its response does not arrive.
    pub(crate) fn lose_reservation_response(&self) {
        self.known.lock().unwrap().loses_reservation_response = true;
    }

    /// While control-api is unavailable, an edge's forwarder accepts hooks by their tickets.
    pub(crate) fn forward_hooks(&self) {
        self.known.lock().unwrap().forwards = true;
    }

    /// Whether somebody holds the stream's claim.
    /// Sessions that nodes have.
    pub(crate) fn sessions(&self) -> Vec<SessionId> {
        self.known.lock().unwrap().clients.values().map(|(session, ..)| *session).collect()
    }

    /// Has a recording worked on.
    pub(crate) fn record(&self, id: RecordingId, stream: &str, task: RecordingTask) {
        let mut known = self.known.lock().unwrap();
        let before = known.recording.work.take();
        let details = WorkDetails { started_ms: kit::clock::unix_ms(), ..WorkDetails::default() };
        let (turn, mut details) = before.map_or((1, details), |work| (work.turn, work.details));
        if task != RecordingTask::Record {
            details.stopped_ms.get_or_insert_with(kit::clock::unix_ms);
        }
        known.recording.work =
            Some(RecordingWork { id, stream: StreamId::parse(stream).unwrap(), turn, task, details });
        known.recording.rows.insert(id, RecordingAccess { exists: true, ..RecordingAccess::default() });
    }

    pub(crate) fn recordings<T>(&self, with: impl FnOnce(&mut Recorded) -> T) -> T {
        with(&mut self.known.lock().unwrap().recording)
    }

    /// From now on, placements name this protocol instead of WebRTC.
    pub(crate) fn announce_protocol(&self, protocol: Protocol) {
        self.known.lock().unwrap().publish_protocol = Some(protocol);
    }

    /// From now on, a stream that goes live has been live for so long.
    pub(crate) fn backdate_publishes(&self, age_ms: u64) {
        self.known.lock().unwrap().publish_age_ms = age_ms;
    }

    pub(crate) fn remove_stream(&self, name: &str) {
        let id = StreamId::parse(name).unwrap();
        self.redis(&["DEL", &keys::stream(&id)]);
        self.redis(&["HDEL", keys::COPIES, name]);
        self.known.lock().unwrap().streams.remove(&id);
    }

    /// Takes the recording from its edge.
    pub(crate) fn recorder_gone(&self) {
        let recording = &mut self.known.lock().unwrap().recording;
        recording.gone = recording.edge.take();
        recording.work.as_mut().unwrap().turn += 1;
    }

    /// Whether nothing is left to do for it.
    pub(crate) fn recorded(&self) -> bool {
        self.known.lock().unwrap().recording.work.is_none()
    }

    pub(crate) fn finished(&self) -> Option<FinishedRecording> {
        self.known.lock().unwrap().recording.finished
    }

    pub(crate) fn publishers<T>(&self, with: impl FnOnce(&mut Publishers) -> T) -> T {
        with(&mut self.known.lock().unwrap().publishers)
    }

    pub(crate) fn claimed(&self, stream: &StreamId) -> bool {
        self.known.lock().unwrap().claims.contains_key(stream)
    }

    /// The response to `/internal/v1/work`, without outputs.
    pub(crate) fn work(&self, body: &[u8]) -> Value {
        work(&mut self.known.lock().unwrap(), body)
    }

    pub(crate) fn answer(&self, request: Request) -> Reply {
        let mut known = self.known.lock().unwrap();
        if known.unavailable {
            return Reply::Close;
        }
        let bearer = request.headers.get("authorization").and_then(|v| v.strip_prefix("Bearer ")).unwrap_or_default();
        if open_bearer(bearer, &self.keyring, kit::clock::unix()).is_err() {
            return problem(401, "bearer");
        }
        let path = request.path.as_str();
        let last = request.path.rsplit('/').next().unwrap_or_default();
        match path.rsplit_once('/').map(|(head, _)| head) {
            _ if path.starts_with("/internal/v1/nodes/") => {
                let node = last.strip_suffix(":report").unwrap().to_owned();
                known.reports.push((node, serde_json::from_slice(&request.body).unwrap()));
                Reply::Http(204, Vec::new(), Vec::new())
            }
            _ if path == "/internal/v1/work" => Reply::json(200, &work(&mut known, &request.body)),
            _ if path == FORWARD_PATH => match &known.detour {
                Some(respond) => respond(serde_json::from_slice(&request.body).unwrap()),
                None => problem(404, "edge-not-found"),
            },
            _ if path == "/internal/v1/health" => {
                match serde_json::from_slice(&request.body).unwrap() {
                    HealthRequest::Publishers(reports) => known.health = reports,
                    HealthRequest::Stores(report) => known.refusals.push(report),
                }
                Reply::Http(204, Vec::new(), Vec::new())
            }
            _ if path == "/internal/v1/sessions" => {
                let asked: SessionsRequest = serde_json::from_slice(&request.body).unwrap();
                known.session_reports.push(asked.clone());
                drop(known);
                self.carried(&asked);
                Reply::json(200, &json!({}))
            }
            _ if path.starts_with("/internal/v1/recordings:") => known.recording.respond(&request),
            _ if path == "/internal/v1/claims" && known.undecided => problem(503, "unavailable"),
            _ if path == "/internal/v1/claims" => reserve(&mut known, &request.body),
            _ if path == "/internal/v1/claims:release" => release(&mut known, &request.body),
            _ if path == "/internal/v1/keys:verify" => verify(&known, &request.body),
            Some(head) if last == "srt-passphrase" => {
                let found = known.passphrases.iter().find(|(id, _)| head.ends_with(&format!("/{id}")));
                found.map_or_else(|| problem(404, "stream-not-found"), |(_, answer)| Reply::json(200, &json!(answer)))
            }
            Some("/internal/v1/streams") => {
                let found = StreamId::parse(last).ok().and_then(|id| known.streams.get(&id).cloned());
                found.map_or_else(|| problem(404, "stream-not-found"), |s| Reply::json(200, &json!(s)))
            }
            Some("/internal/v1/route") => {
                let id = StreamId::parse(last).ok().filter(|id| known.streams.contains_key(id));
                id.map_or_else(
                    || problem(404, "stream-not-found"),
                    |_| Reply::json(200, &json!({"placement": known.route})),
                )
            }
            _ => known.publishers.respond(&request).unwrap_or_else(|| problem(404, "route-not-found")),
        }
    }

    /// `on_publish` or `on_play`: opens the ticket as control-api does and writes what it writes.
    pub(crate) fn hook_open(&self, hook: &Hook<'_>) -> Result<(), String> {
        let Hook { node, service, role, client, ufrag, .. } = *hook;
        let stream = StreamId::parse(hook.stream).map_err(|e| e.to_string())?;
        let ticket = Ticket::open(hook.ticket, &self.keyring, Scope { node, service, stream: &stream })
            .map_err(|e| e.to_string())?;
        let mut known = self.known.lock().unwrap();
        if known.refuse_hooks {
            return Err("told to".to_owned());
        }
        if ticket.role != role || ticket.expired(kit::clock::unix()) {
            return Err("role or time".to_owned());
        }
        // No ICE, no name of it.
        let no_ice = ufrag.is_empty() && ticket.ufrag_hash == [0; 8];
        if !no_ice && ticket.ufrag_hash != ufrag_hash(ufrag) && !ufrag.contains("0therufr") {
            return Err("another ufrag".to_owned());
        }
        // With every control-api away the edge's forwarder answers, by ticket alone.
        let by_ticket = known.unavailable && known.forwards;
        if role == Role::Publish && !by_ticket && known.claims.get(&stream).is_none_or(|c| c.session != ticket.session)
        {
            return Err("no claim".to_owned());
        }
        known.clients.insert((node.clone(), client.to_owned()), (ticket.session, stream.clone(), role));
        drop(known);
        let session = json!({"id": ticket.session, "stream": stream, "role": role, "protocol": "webrtc", "node": node, "service": service,
            "client_id": client, "edge": ticket.edge, "epoch": ticket.epoch, "opened_at": "2026-11-24T00:00:00Z"});
        self.redis(&["SET", &keys::session(&ticket.session), &session.to_string()]);
        if role == Role::Publish {
            self.announce(&stream, (node, service), ticket.epoch, ticket.session, Some(ticket.edge));
        }
        let opened = json!({"event": "session_opened", "session": session, "owner": null});
        self.redis(&["PUBLISH", keys::EVENTS, &opened.to_string()]);
        Ok(())
    }

    /// Writes and tells that a stream is live somewhere.
    pub(crate) fn go_live(
        &self,
        stream: &StreamId,
        node: &NodeId,
        service: &ServiceId,
        epoch: u64,
        session: SessionId,
    ) {
        self.announce(stream, (node, service), epoch, session, None);
    }

    fn announce(
        &self,
        stream: &StreamId,
        (node, service): (&NodeId, &ServiceId),
        epoch: u64,
        session: SessionId,
        edge: Option<proto::EdgeId>,
    ) {
        let protocol = self.known.lock().unwrap().publish_protocol.unwrap_or(Protocol::Webrtc);
        let placement = Placement {
            stream: stream.clone(),
            node: node.clone(),
            service: service.clone(),
            epoch,
            session,
            protocol,
            since_ms: kit::clock::unix_ms() - self.known.lock().unwrap().publish_age_ms,
            edge,
        };
        self.redis(&["SET", &keys::placement(stream), &serde_json::to_string(&placement).unwrap()]);
        self.redis(&["SADD", keys::PLACED, stream.as_str()]);
        self.tell(&Event::StreamLive { placement, owner: None, moved: false });
    }

    /// `on_unpublish` or `on_stop`: the session is over.
    pub(crate) fn hook_close(&self, node: &NodeId, client: &str) {
        let mut known = self.known.lock().unwrap();
        if known.late_ends {
            return;
        }
        let Some((session, stream, role)) = known.clients.remove(&(node.clone(), client.to_owned())) else { return };
        let claim = if role == Role::Publish { known.claims.remove(&stream) } else { None };
        drop(known);
        let key = keys::session(&session);
        let stored = self.redis(&["GET", &key]);
        if let Some(body) =
            stored.split_once("\r\n").and_then(|(_, rest)| serde_json::from_str::<Value>(rest.trim_end()).ok())
        {
            let mut body = body;
            body["closed_at"] = "2026-11-24T00:00:01Z".into();
            body["reason"] = "client_left".into();
            self.redis(&["SET", &key, &body.to_string()]);
        }
        let reason = EndReason::ClientLeft;
        if let Some(claim) = claim {
            self.redis(&["DEL", &keys::placement(&stream)]);
            self.tell(&Event::StreamEnded {
                stream: stream.clone(),
                epoch: claim.epoch,
                owner: None,
                reason,
                reconnect_ms: self.publishers(|publishers| publishers.reconnect_ms),
            });
        }
        self.tell(&Event::SessionClosed { id: session, stream, owner: None, reason });
    }
}

fn verify(known: &Known, body: &[u8]) -> Reply {
    match serde_json::from_slice(body).unwrap() {
        VerifyRequest::Key(asked) => {
            known.keys.get(&asked.hash).map_or_else(|| problem(404, "key-unknown"), |key| Reply::json(200, key))
        }
        VerifyRequest::Token(asked) if known.revoked.contains(&asked.jti) => problem(404, "token-not-found"),
        VerifyRequest::Token(_) => Reply::Http(204, Vec::new(), Vec::new()),
    }
}

fn reserve(known: &mut Known, body: &[u8]) -> Reply {
    let asked: ReserveRequest = serde_json::from_slice(body).unwrap();
    if !known.streams.contains_key(&asked.stream) {
        return problem(404, "stream-not-found");
    }
    let busy = known.claims.get(&asked.stream).is_some_and(|claim| asked.replaces != Some(claim.session));
    if busy && !asked.takeover {
        let Reply::Http(status, mut lines, body) = problem(409, "stream-busy") else { unreachable!() };
        lines.push(("Retry-After", "3".to_owned()));
        return Reply::Http(status, lines, body);
    }
    let epoch = known.epochs.entry(asked.stream.clone()).or_default();
    *epoch += 1;
    let epoch = *epoch;
    known.claims.insert(asked.stream.clone(), Claim { session: asked.session, epoch });
    if std::mem::take(&mut known.loses_reservation_response) {
        return Reply::Close;
    }
    let first = &asked.nodes[0];
    Reply::json(200, &json!({"node": first.node, "service": first.service, "epoch": epoch}))
}

fn release(known: &mut Known, body: &[u8]) -> Reply {
    let asked: ReleaseRequest = serde_json::from_slice(body).unwrap();
    if known.claims.get(&asked.stream).is_some_and(|c| c.session == asked.session) {
        known.claims.remove(&asked.stream);
    }
    Reply::Http(204, Vec::new(), Vec::new())
}

fn problem(status: u16, code: &str) -> Reply {
    let body =
        json!({"type": format!("urn:keystone:{code}"), "title": code, "status": status, "code": code, "detail": code});
    Reply::Http(status, vec![("Content-Type", "application/problem+json".to_owned())], body.to_string().into_bytes())
}

fn work(known: &mut Known, body: &[u8]) -> Value {
    let request: proto::internal::WorkRequest = serde_json::from_slice(body).unwrap();
    let recordings = request.recordings.map(|asked| known.recording.assign(asked));
    let (ladder, allowed) = known.transcoding.clone().unwrap_or((Vec::new(), true));
    // Streams whose names begin with the same letter have the same owner.
    let policy = |stream: StreamId| {
        let owner = Some(UserId::from_bytes([stream.as_str().as_bytes()[0]; 16]));
        proto::internal::TranscodingPolicy {
            stream,
            ladder: ladder.clone(),
            allowed,
            owner,
            latency: known.latency,
            video: known.video,
        }
    };

    let policies = request.transcoding.map(|asked| asked.streams.into_iter().map(policy).collect::<Vec<_>>());
    let sources = request.sources.and(known.recording.programme.as_ref()).map(|programme| [programme]);
    json!({ "recordings": recordings, "transcoding": policies, "sources": sources })
}
