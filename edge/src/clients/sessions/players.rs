//! Ends the previous HLS session of a player that starts again. No closed connection tells of a reload, so it would count until it times out.
//!
//! The session ends like one that has timed out. A second client with the same `player_id` is thus not cut off: its next request opens
//! its session again.

use super::{Session, Sessions};
use kit::kv::{Cmd, Kv};
use proto::{SessionId, internal::EndedSession, keys, session::EndReason, viewer::LIFE_SECONDS};

const SWAP: &str = "local previous = redis.call('GET', KEYS[1])
redis.call('SET', KEYS[1], ARGV[1], 'EX', ARGV[2])
return previous";
const FORGET: &str = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end
return 0";
const KEYS_PER_REQUEST: usize = 500;

/// `None` for a session without a `player_id`, or one that this edge does not report.
fn command(script: &'static str, session: &Session) -> Option<Cmd> {
    let player = session.bounds.seat.player.filter(|_| session.is_owned())?;
    Some(Cmd::eval(script, &keys::hls_player(&session.record.stream, player)).num(session.id()))
}

impl Sessions {
    /// Makes a new session its player's only one, at whichever edge the previous one is.
    pub(crate) async fn replace_previous(&self, kv: &Kv, session: &Session) {
        let Some(swap) = command(SWAP, session) else { return };
        let previous = match kv.one(swap.num(LIFE_SECONDS)).await {
            Ok(reply) => reply.text().and_then(|id| SessionId::parse(id).ok()),
            Err(error) => {
                return tracing::debug!(%error, "cannot look up a player's previous session; it will time out");
            }
        };
        let Some(id) = previous else { return };
        match self.get(&id).filter(|previous| previous.is_owned()) {
            Some(previous) => {
                self.report_departure(&previous);
                self.remove(&previous);
            }
            None => self.report_end(EndedSession { id, reason: EndReason::ClientLeft, traffic: None }),
        }
    }
}

/// The players of sessions that are about to end.
#[derive(Default)]
pub(crate) struct Departures(Vec<Cmd>);

impl Departures {
    pub(crate) fn add(&mut self, session: &Session) {
        self.0.extend(command(FORGET, session));
    }

    /// Keeps the number of keys to that of the open sessions.
    pub(crate) async fn forget(self, kv: &Kv) {
        for commands in self.0.chunks(KEYS_PER_REQUEST) {
            if let Err(error) = kv.run(commands.to_vec()).await {
                return tracing::debug!(%error, "cannot delete the keys of players; they will expire");
            }
        }
    }
}
