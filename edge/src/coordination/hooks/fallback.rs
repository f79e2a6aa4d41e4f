//! Answers hooks at the edge, without control-api.
//!
//! It gathers the facts from which [`super::core`] decides, and applies the decision to the journal and the replica. While
//! control-api responds, its answers are remembered as facts for a later outage.

use super::{
    Answer, FallbackState, Hooks, JournalChange,
    core::{self, Facts, Held, No, Own},
};
use bytes::Bytes;
use proto::{
    event::Event,
    journal::JournalEntry,
    session::{EndReason, Role},
    srs::hook::{Action, Hook},
};

impl Hooks {
    /// Whether the edge would accept the hook if no control-api responded.
    pub(super) fn can_accept(&self, hook: &Hook, digest: &[u8; 32]) -> bool {
        let own = self.state(|state| self.decide(state, hook, digest));
        !matches!(own, Own::No(_))
    }

    /// Decides a hook without control-api, and applies the decision.
    pub(super) fn answer_locally(&self, hook: &Hook, digest: &[u8; 32], body: &Bytes) -> Result<Action, No> {
        let verdict = self.state(|state| {
            let own = self.decide(state, hook, digest);
            self.apply_decision(state, own, hook, body)
        });
        self.wake.notify_one();
        verdict
    }

    fn decide(&self, state: &FallbackState, hook: &Hook, digest: &[u8; 32]) -> Own {
        let replica = &self.keeper.replica;
        let secrets = replica.secrets();
        let known = match hook.stream() {
            Ok(stream) => replica.placements(|all| all.get(&stream).cloned()),
            Err(_) => None,
        };
        // `on_close` has no stream field, so it ends the client's current session.
        let from = core::client(hook);
        let held = from.as_ref().and_then(|from| state.bound.of(from));
        let held_stream = held.map(|held| held.stream.clone());
        let placement = known.or_else(|| replica.placements(|all| all.get(&held_stream?).cloned()));
        let trusted = state.trusted_secrets.has(digest) || from.as_ref().is_some_and(|from| state.journal.has(from));
        let facts = Facts {
            keyring: secrets.as_ref().map(|secrets| &secrets.keyring),
            placement: placement.as_ref(),
            bound: &state.bound,
            trusted,
            now_ms: kit::clock::unix_ms(),
        };
        core::decide(hook, &facts, |session| replica.closed(session))
    }

    /// Handles a hook locally if it must be ordered after a pending journal entry.
    pub(super) fn behind_the_journal(&self, hook: &Hook, digest: &[u8; 32], body: &Bytes) -> Option<Answer> {
        let client = core::client(hook)?;
        self.state(|state| {
            if !state.journal.has(&client) {
                return None;
            }
            match self.decide(state, hook, digest) {
                own @ (Own::Opens(..) | Own::Ends(..)) => {
                    Some(Answer::own(self.apply_decision(state, own, hook, body)))
                }
                Own::Yes | Own::No(_) => None,
            }
        })
    }

    fn apply_decision(&self, state: &mut FallbackState, own: Own, hook: &Hook, body: &Bytes) -> Result<Action, No> {
        let now_ms = kit::clock::unix_ms();
        let (client, event) = match own {
            Own::Yes => return Ok(hook.action),
            Own::No(no) => {
                tracing::info!(
                    action = hook.action.as_str(),
                    reason = no.as_str(),
                    "control-api is unavailable; hook rejected by the edge"
                );
                return Err(no);
            }
            Own::Opens(client, held) => {
                let live = if held.role == Role::Publish {
                    Some(Event::StreamLive { placement: held.placement(&client), owner: None, moved: false })
                } else {
                    None
                };
                state.bound.bind(client.clone(), held);
                (client, live)
            }
            Own::Ends(client, over) => {
                state.bound.release(&client);
                let ended = over.map(|at| Event::StreamEnded {
                    stream: at.stream,
                    epoch: at.epoch,
                    owner: None,
                    reason: EndReason::ClientLeft,
                    reconnect_ms: u32::try_from(proto::internal::RECONNECT_WINDOW_DEFAULT.as_millis())
                        .unwrap_or(u32::MAX),
                });
                (client, ended)
            }
        };
        let body = String::from_utf8_lossy(body).into_owned();
        let entry = JournalEntry { node: client.node.clone(), body, at_ms: now_ms };
        let dropped = state.journal.push(client, entry);
        if dropped > 0 {
            tracing::warn!(dropped, "hook journal is full: dropped its oldest entries");
            self.keeper.metrics.hooks.dropped.inc_by(dropped as u64);
        }
        self.publish_journal_len(state, JournalChange::Entries);
        if let Some(event) = event {
            self.announce(&event);
        }
        Ok(hook.action)
    }

    /// Applies an event at this edge, and queues it for the other edges.
    pub(super) fn announce(&self, event: &Event) {
        self.keeper.apply(event);
        if self.events.try_send(event.clone()).is_err() {
            tracing::debug!("stream event not published: the queue is full");
        }
    }

    /// Remembers control-api's decision, for use during a later outage.
    pub(super) fn learn(&self, hook: Option<&Hook>, digest: [u8; 32], answer: &Answer) {
        self.state(|state| state.trusted_secrets.record(digest, answer.status));
        let Some(hook) = hook else { return };
        let Some(from) = core::client(hook) else { return };
        if !answer.is_yes() {
            return;
        }
        if core::ends(hook.action) {
            self.state(|state| state.bound.release(&from));
        }
        let Some(role) = core::asks(hook.action) else { return };
        let secrets = self.keeper.replica.secrets();
        let keyring = secrets.as_ref().map(|secrets| &secrets.keyring);
        let Ok((stream, ticket)) = core::ticket(hook, &from, keyring) else { return };
        let held = Held {
            stream,
            session: ticket.session,
            role,
            protocol: ticket.protocol,
            epoch: ticket.epoch,
            since_ms: kit::clock::unix_ms(),
        };
        self.state(|state| state.bound.bind(from, held));
    }
}
