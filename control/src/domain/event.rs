//! Which recordings make up one event, and what a replay publishes of each.

use cluster::Invalid;
use proto::{
    RecordingId,
    api::{PublishReplay, Trim},
};
use time::{Duration, OffsetDateTime};

/// After a longer break, a new event begins.
pub const BREAK_MAX: Duration = Duration::minutes(30);
pub const PARTS_MAX: usize = 50;
/// Edges join up to 25 hours into one playlist.
const LENGTH_MAX: Duration = Duration::hours(24);

/// A recording that has media, or may still get some.
#[derive(Debug, Clone, Copy)]
pub struct Part {
    pub id: RecordingId,
    pub started_at: OffsetDateTime,
    /// Now, while it runs.
    pub stopped_at: OffsetDateTime,
    /// 0 unless it is ready.
    pub duration_ms: u64,
    /// It differs between two recordings if a rehearsal lies between them.
    pub not_before_ms: u64,
    pub ends_in_rehearsal: bool,
    /// The first recording of the replay in which it is published.
    pub replay: Option<RecordingId>,
    /// Its stream is scheduled or reviews its recordings, and is not always on.
    pub is_of_event: bool,
}

fn is_short(parts: &[Part]) -> bool {
    let ends = parts.first().zip(parts.last());
    parts.len() <= PARTS_MAX && ends.is_some_and(|(first, last)| last.stopped_at - first.started_at <= LENGTH_MAX)
}

/// The event of the recording `id`, among its stream's recordings in order. Another replay is another event.
pub fn around(all: &[Part], id: RecordingId) -> Vec<RecordingId> {
    let own = all.iter().find(|part| part.id == id).and_then(|part| part.replay);
    let is_own = |part: &Part| own.is_some() && part.replay == own;
    let may_join = |part: &Part| part.is_of_event && (part.replay.is_none() || is_own(part));
    let continues = |earlier: &Part, later: &Part| {
        let is_rehearsed = earlier.ends_in_rehearsal || earlier.not_before_ms != later.not_before_ms;
        let is_near = later.started_at - earlier.stopped_at <= BREAK_MAX;
        (is_own(earlier) && is_own(later)) || (may_join(earlier) && may_join(later) && is_near && !is_rehearsed)
    };
    let event = all.chunk_by(continues).find(|event| event.iter().any(|part| part.id == id)).unwrap_or_default();
    event.iter().filter(|part| is_short(event) || is_own(part) || part.id == id).map(|part| part.id).collect()
}

/// What a replay shows of one recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Excerpt {
    pub id: RecordingId,
    pub trim: Trim,
}

/// Divides a replay among its recordings. `all` is in order.
pub fn excerpts(all: &[Part], replay: &PublishReplay) -> Result<Vec<Excerpt>, Invalid> {
    let invalid = |field, rule| Err(Invalid { field, rule });
    let place = |id| all.iter().position(|part| part.id == id && part.duration_ms > 0);
    let Some(first) = place(replay.recording) else { return invalid("recording", "must be ready") };
    let Some(last) = place(replay.last_recording.unwrap_or(replay.recording)).filter(|last| *last >= first) else {
        return invalid("last_recording", "must be one of the stream's next 49 recordings, and be ready");
    };
    if last > first && !is_short(&all[first..=last]) {
        return invalid("last_recording", "must end within 24 hours and 50 recordings");
    }
    if all[first..last].iter().any(|part| part.duration_ms == 0 || part.ends_in_rehearsal) {
        return invalid("last_recording", "must not follow a recording that is unfinished or ends in a rehearsal");
    }
    if replay.from_ms >= all[first].duration_ms {
        return invalid("from_ms", "must be before the end of the recording");
    }
    let trim = |at| Trim {
        from_ms: if at == first { replay.from_ms } else { 0 },
        to_ms: if at == last { replay.to_ms } else { None },
    };
    if replay.to_ms.is_some_and(|to_ms| to_ms <= trim(last).from_ms || to_ms > all[last].duration_ms) {
        return invalid("to_ms", "must be after from_ms, and within the recording");
    }
    Ok((first..=last).map(|at| Excerpt { id: all[at].id, trim: trim(at) }).collect())
}
