//! The commands that publish events.

use super::Cmd;
use proto::{EdgeId, event::Event, keys};

/// Numbers an event and publishes it as a [`proto::event::EventEnvelope`]. The arguments are its JSON, the channels for everyone and for
/// control-apis, an optional edge channel, and the mode: `all`, `some`, or `try`, which falls back to everyone if that edge is not
/// subscribed.
const PUBLISH_EVENT: &str = "
local to_all = ARGV[5] == 'all'
if ARGV[4] ~= '' and redis.call('PUBLISH', ARGV[4], ARGV[1]) == 0 and ARGV[5] == 'try' then to_all = true end
local n = redis.call('INCR', KEYS[to_all and 1 or 2])
local total = n + (redis.call('GET', KEYS[to_all and 2 or 1]) or 0)
local head = string.format('{\"n\":%d,\"total\":%d,', to_all and n or 0, total)
redis.call('PUBLISH', ARGV[to_all and 2 or 3], head .. string.sub(ARGV[1], 2))
return n";

/// Who receives an event besides the control-apis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience<'a> {
    AllEdges,
    NoEdge,
    /// Falls back to all edges if this one is not subscribed. That numbers the event, so the edge notices that it has missed one.
    Edge(&'a EdgeId),
    /// An edge that has probably failed.
    LostEdge(&'a EdgeId),
}

pub fn event(event: &Event) -> Cmd {
    event_for(Audience::AllEdges, event)
}

pub fn event_for(audience: Audience<'_>, event: &Event) -> Cmd {
    let (channel, mode) = match audience {
        Audience::AllEdges => (String::new(), "all"),
        Audience::NoEdge => (String::new(), "some"),
        Audience::Edge(edge) => (keys::edge_channel(edge), "try"),
        Audience::LostEdge(edge) => (keys::edge_channel(edge), "some"),
    };
    let script = Cmd::new("EVAL").arg(PUBLISH_EVENT).num(2).arg(keys::EVENTS_NUMBER).arg(keys::VIEWER_EVENTS_NUMBER);
    script
        .arg(serde_json::to_vec(event).unwrap_or_default())
        .arg(keys::EVENTS)
        .arg(keys::VIEWER_EVENTS)
        .arg(channel)
        .arg(mode)
}
