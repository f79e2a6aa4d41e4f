//! Counts the clients that share one HLS session's URLs, by how often they fetch the same media.

use super::Hls;
use crate::{
    clients::{
        admit::{Arrival, Occupant},
        sessions::{Session, derived_session_id},
    },
    error::ApiError,
};
use media::hls::{Name, Variant};
use parking_lot::Mutex;
use std::collections::VecDeque;

/// About ten seconds of parts.
const FILES_MAX: usize = 64;
/// A single player repeats a request that is late, so this many copies are never refused.
const COPIES_TOLERATED: u64 = 2;

#[derive(Debug)]
struct Fetched {
    file: String,
    bytes: u64,
}

/// The files that a session under a limit has fetched lately.
#[derive(Debug, Default)]
pub(super) struct Fetches(Mutex<VecDeque<Fetched>>);

impl Fetches {
    pub(super) fn of(session: &Session) -> Option<&Self> {
        session.transport.get()?.downcast_ref()
    }

    /// Counts `bytes` as sent of `file`, and returns the file's total so far.
    pub(super) fn add(&self, file: &str, bytes: u64) -> u64 {
        let mut files = self.0.lock();
        if let Some(fetched) = files.iter_mut().find(|fetched| fetched.file == file) {
            fetched.bytes += bytes;
            return fetched.bytes;
        }
        files.truncate(FILES_MAX - 1);
        files.push_front(Fetched { file: file.to_owned(), bytes });
        bytes
    }
}

impl Hls {
    /// Takes a further seat for each further copy of a file of `len` bytes, of which `sent` are about to be sent.
    pub(crate) async fn seat_sharer(&self, viewer: &Session, file: &str, sent: u64, len: u64) -> Result<(), ApiError> {
        let Some(fetches) = Fetches::of(viewer) else { return Ok(()) };
        // Players fetch an initialization section again with every switch.
        if Name::parse(Variant::split(file).1).is_none_or(|name| name.is_init()) {
            return Ok(());
        }
        self.seat_copy(viewer.into(), fetches.add(file, sent).div_ceil(len.max(1))).await
    }

    /// Seats the client that fetches this `copy` of a file. The first is the occupant's own.
    pub(super) async fn seat_copy(&self, occupant: Occupant<'_>, copy: u64) -> Result<(), ApiError> {
        if copy <= 1 {
            return Ok(());
        }
        let session = derived_session_id(&format!("{} {copy}", occupant.session));
        let seat = Box::pin(self.admission.take_seat(Occupant { session, ..occupant }, Arrival::Continuing)).await;
        if copy > COPIES_TOLERATED { seat.map(drop) } else { Ok(()) }
    }
}
