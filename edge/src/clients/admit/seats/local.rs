//! The seats of this edge's own viewers, which decide while Redis is unavailable. They follow the rules of the scripts in Redis. No I/O.

use super::{Arrival, HOLD_MS, Limit, OVERLAP_MS, RETURN_MS, Seat};
use proto::SessionId;
use std::collections::HashMap;

/// Sessions, each with the Unix milliseconds at which its entry lapses.
type Set = HashMap<SessionId, u64>;

#[derive(Debug, Default)]
pub(in crate::clients::admit) struct LocalSeats {
    /// By [`Limit::key`].
    limits: HashMap<String, Set>,
    /// By [`Seat::client`].
    clients: HashMap<u64, Set>,
    displaced: Set,
}

impl LocalSeats {
    /// The session whose seat this one takes over: the one that it replaces, or one of its client's that lapses by `takeable_ms`.
    pub(super) fn previous(&self, seat: &Seat, arrival: Arrival, takeable_ms: u64) -> Option<SessionId> {
        let seated = self.limits.get(&seat.limits.first()?.key)?;
        if let Arrival::Replacing(session) = arrival
            && seated.contains_key(&session)
        {
            return Some(session);
        }
        if seated.contains_key(&seat.session) {
            return None;
        }
        let (oldest, lapses_ms) = self.clients.get(&seat.client)?.iter().min_by_key(|(_, lapses_ms)| **lapses_ms)?;
        (*lapses_ms <= takeable_ms).then_some(*oldest)
    }

    /// The first limit that has no room for the seat.
    pub(super) fn reached<'a>(&self, seat: &'a Seat, previous: Option<SessionId>) -> Option<&'a Limit> {
        let holder = previous.unwrap_or(seat.session);
        seat.limits.iter().find(|limit| match self.limits.get(&limit.key) {
            Some(seated) => !seated.contains_key(&holder) && seated.len() as u64 >= limit.viewers,
            None => limit.viewers == 0,
        })
    }

    pub(super) fn take(&mut self, seat: &Seat, previous: Option<SessionId>, now_ms: u64) {
        self.change_sets(seat, |set| {
            if let Some(previous) = previous {
                set.remove(&previous);
            }
            set.insert(seat.session, now_ms + HOLD_MS);
        });
        self.displaced.extend(previous.map(|previous| (previous, now_ms + HOLD_MS)));
        self.displaced.remove(&seat.session);
    }

    /// Returns true for a session that was displaced, once its overlap is over.
    pub(super) fn renew(&mut self, seat: &Seat, now_ms: u64) -> bool {
        if let Some(lapses_ms) = self.displaced.get(&seat.session) {
            return *lapses_ms <= now_ms + HOLD_MS - OVERLAP_MS;
        }
        self.take(seat, None, now_ms);
        false
    }

    pub(super) fn vacate(&mut self, seat: &Seat, now_ms: u64) {
        self.change_sets(seat, |set| {
            set.entry(seat.session).and_modify(|lapses_ms| *lapses_ms = now_ms + RETURN_MS);
        });
    }

    pub(super) fn remove_lapsed(&mut self, now_ms: u64) {
        let has_entries = |set: &mut Set| {
            set.retain(|_, lapses_ms| *lapses_ms > now_ms);
            !set.is_empty()
        };
        self.limits.retain(|_, set| has_entries(set));
        self.clients.retain(|_, set| has_entries(set));
        has_entries(&mut self.displaced);
    }

    fn change_sets(&mut self, seat: &Seat, change: impl Fn(&mut Set)) {
        change(self.clients.entry(seat.client).or_default());
        for limit in &seat.limits {
            change(self.limits.entry(limit.key.clone()).or_default());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::STALE_MS, *};
    use crate::error::LimitScope;

    /// A seat under a limit of one viewer.
    fn seat(session: u8, client: u64) -> Seat {
        let limits = vec![Limit { scope: LimitScope::Token, key: "token".to_owned(), viewers: 1 }];
        Seat {
            session: SessionId::from_bytes([session; 16]),
            owner: proto::UserId::from_bytes([1; 16]),
            client,
            limits,
        }
    }

    fn admits(seats: &mut LocalSeats, seat: &Seat, arrival: Arrival, now_ms: u64) -> bool {
        seats.remove_lapsed(now_ms);
        let previous = seats.previous(seat, arrival, now_ms + HOLD_MS - STALE_MS);
        let has_room = seats.reached(seat, previous).is_none();
        if has_room {
            seats.take(seat, previous, now_ms);
        }
        has_room
    }

    #[test]
    fn a_vacated_seat_waits_for_its_client_and_then_goes_to_anybody() {
        let seats = &mut LocalSeats::default();
        assert!(admits(seats, &seat(1, 1), Arrival::New, 0));
        assert!(!admits(seats, &seat(2, 1), Arrival::New, 0));
        seats.vacate(&seat(1, 1), 0);
        assert!(!admits(seats, &seat(3, 3), Arrival::New, 0));
        assert!(admits(seats, &seat(2, 1), Arrival::New, 0));
        seats.vacate(&seat(2, 1), 0);
        assert!(admits(seats, &seat(3, 3), Arrival::New, RETURN_MS));
    }

    #[test]
    fn a_replaced_session_loses_its_seat_after_the_overlap() {
        let seats = &mut LocalSeats::default();
        let old = seat(1, 1);
        let new = seat(2, 2);
        assert!(admits(seats, &old, Arrival::New, 0));
        assert!(admits(seats, &new, Arrival::Replacing(old.session), 0));
        assert!(!seats.renew(&old, OVERLAP_MS - 1));
        assert!(!seats.renew(&new, OVERLAP_MS));
        assert!(seats.renew(&old, OVERLAP_MS));
        assert!(!admits(seats, &old, Arrival::Continuing, OVERLAP_MS));
    }
}
