//! control-api's routes for silence reports, standby leases and the end of a publisher.

use super::wire::{Reply, Request};
use proto::internal::{SilenceReport, StandbyAnswer, StandbyRequest, StandbyState};
use serde_json::json;

#[derive(Default)]
pub(crate) struct Publishers {
    pub(crate) silences: Vec<SilenceReport>,
    pub(crate) standby_states: Vec<StandbyState>,
    /// As the standby reported last.
    pub(crate) is_twin: bool,
    /// The response to a backup that is ready. Without one, it waits.
    pub(crate) decision: Option<StandbyAnswer>,
    /// control-api is ending the publisher at its node.
    pub(crate) kicking: bool,
    /// The reconnect window after a publisher has disconnected.
    pub(crate) reconnect_ms: u32,
}

impl Publishers {
    pub(super) fn respond(&mut self, request: &Request) -> Option<Reply> {
        match request.path.as_str() {
            "/internal/v1/publishers:standby" => {
                let StandbyRequest { backup, state, twin, .. } = serde_json::from_slice(&request.body).unwrap();
                self.standby_states.push(state);
                self.is_twin = twin;
                let decision = self.decision.filter(|_| state == StandbyState::Ready).unwrap_or(StandbyAnswer::Wait);
                return Some(Reply::json(200, &json!(if backup { decision } else { StandbyAnswer::End })));
            }
            "/internal/v1/publishers:silence" => self.silences.push(serde_json::from_slice(&request.body).unwrap()),
            "/internal/v1/sessions:ending" if self.kicking => {
                return Some(Reply::json(409, &json!({"code": "session-ending"})));
            }
            "/internal/v1/sessions:ending" => {}
            _ => return None,
        }
        Some(Reply::Http(204, Vec::new(), Vec::new()))
    }
}
