//! Parses and writes RTCP (RFC 3550, 4585, 5104, and transport-wide feedback).

mod feedback;

pub use feedback::TransportFeedback;

/// Maximum number of packets in one transport-wide feedback message.
pub const FEEDBACK_PACKETS_MAX: usize = 512;
/// Maximum number of words in one NACK. Each covers 17 sequence numbers.
pub const NACK_WORDS_MAX: usize = 64;

const SENDER_REPORT: u8 = 200;
const RECEIVER_REPORT: u8 = 201;
const TRANSPORT_FEEDBACK: u8 = 205;
const PAYLOAD_FEEDBACK: u8 = 206;
/// Kinds of transport feedback.
const NACK: u8 = 1;
const TRANSPORT_WIDE: u8 = 15;
/// Kinds of payload feedback.
const PICTURE_LOSS: u8 = 1;
const FULL_INTRA: u8 = 4;

/// Length of a report block.
const BLOCK_BYTES: usize = 24;
/// Length of a sender report before its blocks: SSRC, two timestamps and two counters.
const SENDER_BYTES: usize = 24;

/// A received RTCP message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Message<'a> {
    /// Maps the sender's wall clock (64-bit NTP) to an RTP timestamp.
    SenderReport {
        ssrc: u32,
        ntp: u64,
        /// The same instant as an RTP timestamp.
        timestamp: u32,
        /// Its reception report blocks, if any.
        losses: Losses<'a>,
    },
    ReceiverReport(Losses<'a>),
    Nack(Nack<'a>),
    TransportFeedback(TransportFeedback<'a>),
    KeyframeRequest,
    Other,
}

/// Sequence numbers of missing packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Nack<'a> {
    pub ssrc: u32,
    words: &'a [u8],
}

impl Nack<'_> {
    pub fn numbers(&self) -> impl Iterator<Item = u16> {
        self.words.as_chunks().0.iter().flat_map(|&[f0, f1, m0, m1]| {
            let first = u16::from_be_bytes([f0, f1]);
            let mask = u16::from_be_bytes([m0, m1]);
            let more = (0..16_u16).filter(move |bit| (mask >> bit) & 1 == 1);
            std::iter::once(first).chain(more.map(move |bit| first.wrapping_add(bit).wrapping_add(1)))
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Losses<'a> {
    blocks: &'a [u8],
}

impl Losses<'_> {
    /// One report per source. A negative loss count is treated as zero.
    pub fn all(&self) -> impl Iterator<Item = Loss> {
        self.blocks.as_chunks::<BLOCK_BYTES>().0.iter().filter_map(|block| {
            let lost = number(block, 4)?;
            let [fraction, high, ..] = lost.to_be_bytes();
            Some(Loss {
                ssrc: number(block, 0)?,
                fraction,
                lost: if high < 0x80 { lost & 0x007f_ffff } else { 0 },
                highest: number(block, 8)?,
                jitter: number(block, 12)?,
                last_report: (number(block, 16)?, number(block, 20)?),
            })
        })
    }
}

/// The messages of a compound packet, up to the first truncated one.
pub fn messages(mut packet: &[u8]) -> impl Iterator<Item = Message<'_>> {
    std::iter::from_fn(move || {
        let (&[first, kind, l0, l1], _) = packet.split_first_chunk::<4>()?;
        let len = usize::from(u16::from_be_bytes([l0, l1])).checked_add(1)?.checked_mul(4)?;
        let version = first >> 6;
        if version != 2 {
            return None;
        }
        let (one, rest) = packet.split_at_checked(len)?;
        packet = rest;
        Some(read(kind, first & 31, one.get(4..).unwrap_or_default()).unwrap_or(Message::Other))
    })
}

fn number(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..)?.first_chunk::<4>().map(|bytes| u32::from_be_bytes(*bytes))
}

/// `count` blocks from byte `at` on.
fn losses(body: &[u8], at: usize, count: u8) -> Option<Losses<'_>> {
    let blocks = body.get(at..)?.get(..usize::from(count).saturating_mul(BLOCK_BYTES))?;
    Some(Losses { blocks })
}

/// `body` starts with the sender's SSRC.
fn read(kind: u8, what: u8, body: &[u8]) -> Option<Message<'_>> {
    Some(match (kind, what) {
        (SENDER_REPORT, count) => Message::SenderReport {
            ssrc: number(body, 0)?,
            ntp: (u64::from(number(body, 4)?) << 32) | u64::from(number(body, 8)?),
            timestamp: number(body, 12)?,
            losses: losses(body, SENDER_BYTES, count)?,
        },
        (RECEIVER_REPORT, count) => Message::ReceiverReport(losses(body, 4, count)?),
        (TRANSPORT_FEEDBACK, NACK) => Message::Nack(Nack { ssrc: number(body, 4)?, words: body.get(8..)? }),
        (TRANSPORT_FEEDBACK, TRANSPORT_WIDE) => Message::TransportFeedback(TransportFeedback::parse(body.get(8..)?)?),
        (PAYLOAD_FEEDBACK, PICTURE_LOSS | FULL_INTRA) => Message::KeyframeRequest,
        _ => Message::Other,
    })
}

/// Transport-wide feedback has deltas in units of 250 µs, from a reference time in units of 64 ms.
const TICK_MICROS: u64 = 250;
const STEP_TICKS: u64 = 256;
/// Packets per status chunk.
const PACKETS_PER_CHUNK: usize = 7;

/// A reception report for one source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Loss {
    pub ssrc: u32,
    /// Fraction lost since the last report, in units of 1/256.
    pub fraction: u8,
    pub lost: u32,
    /// Extended highest sequence number received.
    pub highest: u32,
    /// Interarrival jitter, in RTP timestamp units.
    pub jitter: u32,
    /// The middle 32 bits of the last sender report's time, and how long ago that was, in 1/65,536 s.
    pub last_report: (u32, u32),
}

/// Writes one message: its header, then `body`, padded to 32 bits.
fn message(out: &mut Vec<u8>, kind: u8, what: u8, body: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend([0x80 | (what & 31), kind, 0, 0]);
    body(out);
    let words = out.len().saturating_sub(start).div_ceil(4);
    out.resize(start.saturating_add(words.saturating_mul(4)), 0);
    let length = u16::try_from(words.saturating_sub(1)).unwrap_or(u16::MAX).to_be_bytes();
    if let Some(place) = out.get_mut(start..).and_then(|head| head.get_mut(2..4)) {
        place.copy_from_slice(&length);
    }
}

fn numbers(out: &mut Vec<u8>, all: impl IntoIterator<Item = u32>) {
    all.into_iter().for_each(|number| out.extend(number.to_be_bytes()));
}

/// Writes a sender report. `sent` is the packet and byte count.
pub fn sender_report(out: &mut Vec<u8>, ssrc: u32, (ntp, timestamp): (u64, u32), sent: (u32, u32)) {
    message(out, SENDER_REPORT, 0, |out| {
        out.extend(ssrc.to_be_bytes());
        out.extend(ntp.to_be_bytes());
        numbers(out, [timestamp, sent.0, sent.1]);
    });
}

/// Writes a receiver report from `ssrc`.
pub fn receiver_report(out: &mut Vec<u8>, ssrc: u32, losses: &[Loss]) {
    let count = u8::try_from(losses.len().min(31)).unwrap_or(31);
    message(out, RECEIVER_REPORT, count, |out| {
        out.extend(ssrc.to_be_bytes());
        for one in losses.iter().take(31) {
            let lost = (u32::from(one.fraction) << 24) | one.lost.min(0x007f_ffff);
            numbers(out, [one.ssrc, lost, one.highest, one.jitter, one.last_report.0, one.last_report.1]);
        }
    });
}

/// Requests retransmission. `missing` must be in order. Packets that do not fit are left for a later request.
pub fn nack(out: &mut Vec<u8>, ssrc: u32, source: u32, missing: impl IntoIterator<Item = u16>) {
    message(out, TRANSPORT_FEEDBACK, NACK, |out| {
        numbers(out, [ssrc, source]);
        let mut entry: Option<(u16, u16)> = None;
        let mut entries = 0_usize;
        let mut flush = |out: &mut Vec<u8>, entry: (u16, u16)| {
            out.extend(entry.0.to_be_bytes());
            out.extend(entry.1.to_be_bytes());
            entries = entries.saturating_add(1);
            entries < NACK_WORDS_MAX
        };
        for number in missing {
            entry = match entry {
                Some((first, mask)) if (1..=16).contains(&number.wrapping_sub(first)) => {
                    Some((first, mask | (1 << number.wrapping_sub(first).wrapping_sub(1))))
                }
                Some(full) if !flush(out, full) => return,
                Some(_) | None => Some((number, 0)),
            };
        }
        if let Some(last) = entry {
            flush(out, last);
        }
    });
}

/// Asks for a keyframe.
pub fn keyframe_request(out: &mut Vec<u8>, ssrc: u32, source: u32) {
    message(out, PAYLOAD_FEEDBACK, PICTURE_LOSS, |out| numbers(out, [ssrc, source]));
}

/// Writes packet arrival times for the sender's bandwidth estimation
/// (draft-holmer-rmcat-transport-wide-cc-extensions-01).
///
/// `arrivals` are sequence numbers with microseconds, in sequence order. `count` is the feedback packet count. Only the
/// first [`FEEDBACK_PACKETS_MAX`] sequence numbers are reported.
pub fn transport_feedback(out: &mut Vec<u8>, ssrc: u32, source: u32, count: u8, arrivals: &[(u16, u64)]) {
    let Some((&(first, began), last)) = arrivals.first().zip(arrivals.last()) else { return };
    let span = usize::from(last.0.wrapping_sub(first)).saturating_add(1).min(FEEDBACK_PACKETS_MAX);
    let ticks = |micros: u64| micros.checked_div(TICK_MICROS).unwrap_or_default();
    let step = ticks(began).checked_div(STEP_TICKS).unwrap_or_default();
    let mut at = step.saturating_mul(STEP_TICKS);
    let mut kinds = [0_u8; FEEDBACK_PACKETS_MAX];
    let mut deltas = Vec::with_capacity(span);
    for (number, micros) in arrivals {
        let place = usize::from(number.wrapping_sub(first));
        if place >= span {
            break;
        }
        let Some(kind) = kinds.get_mut(place) else { break };
        let delta =
            i64::try_from(ticks(*micros)).unwrap_or_default().wrapping_sub(i64::try_from(at).unwrap_or_default());
        // A delta that overflows two bytes is reported as a loss, which such a delay amounts to for the sender.
        if let Ok(small) = u8::try_from(delta) {
            *kind = 1;
            deltas.push(small);
        } else if let Ok(large) = i16::try_from(delta) {
            *kind = 2;
            deltas.extend(large.to_be_bytes());
        } else {
            continue;
        }
        at = ticks(*micros);
    }
    message(out, TRANSPORT_FEEDBACK, TRANSPORT_WIDE, |out| {
        numbers(out, [ssrc, source]);
        out.extend(first.to_be_bytes());
        out.extend(u16::try_from(span).unwrap_or(u16::MAX).to_be_bytes());
        numbers(out, [(u32::try_from(step & 0x00ff_ffff).unwrap_or_default() << 8) | u32::from(count)]);
        for group in kinds.get(..span).unwrap_or_default().chunks(PACKETS_PER_CHUNK) {
            // Two bits per packet, most significant first.
            let packed = group.iter().fold(0b11_u16, |chunk, kind| (chunk << 2) | u16::from(*kind));
            let missing = PACKETS_PER_CHUNK.saturating_sub(group.len()).saturating_mul(2);
            out.extend((packed << missing).to_be_bytes());
        }
        out.extend(&deltas);
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_compound_packet_is_read_as_it_was_written() {
        let mut out = Vec::new();
        sender_report(&mut out, 1, (0x0102_0304_0506_0708, 9), (10, 11));
        let losses = [2, 3].map(|ssrc| Loss { ssrc, fraction: 3, lost: 4, highest: 5, jitter: 6, last_report: (7, 8) });
        receiver_report(&mut out, 1, &losses);
        keyframe_request(&mut out, 1, 2);
        nack(&mut out, 1, 2, [65_535, 0, 1, 16, 17]);
        let read: Vec<Message<'_>> = messages(&out).collect();
        let Message::SenderReport { ssrc, ntp, timestamp, losses: none } = read[0] else { panic!("{read:?}") };
        assert_eq!((ssrc, ntp, timestamp, none.all().count()), (1, 0x0102_0304_0506_0708, 9, 0));
        let Message::ReceiverReport(arrive) = read[1] else { panic!("{read:?}") };
        assert_eq!(arrive.all().collect::<Vec<_>>(), losses);
        assert_eq!(read[2], Message::KeyframeRequest);
        let Message::Nack(missing) = read[3] else { panic!("{read:?}") };
        assert_eq!((missing.ssrc, missing.numbers().collect::<Vec<_>>()), (2, vec![65_535, 0, 1, 16, 17]));
        assert_eq!(read.len(), 4);
    }

    /// RFC 3550 section 6.4.1.
    #[test]
    fn a_sender_report_may_contain_report_blocks() {
        let mut out = Vec::new();
        let mut other = Vec::new();
        sender_report(&mut out, 1, (2, 3), (4, 5));
        let loss = Loss { ssrc: 2, fraction: 3, lost: 4, highest: 5, jitter: 6, last_report: (7, 8) };
        receiver_report(&mut other, 1, &[loss]);
        out.extend_from_slice(&other[8..]);
        out[0] += 1;
        out[3] += 6;
        let Some(Message::SenderReport { losses, .. }) = messages(&out).next() else { panic!("{out:?}") };
        assert_eq!(losses.all().collect::<Vec<_>>(), [loss]);
    }

    /// Duplicates make the loss count negative (RFC 3550 section 6.4.1). A report with missing blocks is ignored.
    #[test]
    fn negative_loss_is_zero_and_truncated_reports_are_ignored() {
        let mut out = Vec::new();
        receiver_report(&mut out, 1, &[Loss::default()]);
        out[12..16].copy_from_slice(&[9, 0xff, 0xff, 0xfe]);
        let Some(Message::ReceiverReport(arrive)) = messages(&out).next() else { panic!("{out:?}") };
        assert_eq!(arrive.all().map(|loss| (loss.fraction, loss.lost)).collect::<Vec<_>>(), [(9, 0)]);
        out[0] += 1;
        assert_eq!(messages(&out).next(), Some(Message::Other));
    }

    /// The expected bytes are derived from the draft.
    #[test]
    fn feedback_encodes_arrivals_in_ticks() {
        let mut out = Vec::new();
        // 64 ms are one step; 10 is lost, 11 comes 70 ms after 9.
        transport_feedback(&mut out, 1, 2, 5, &[(8, 65_000), (9, 65_500), (11, 135_500)]);
        let head = [0x8f, 205, 0, 6, 0, 0, 0, 1, 0, 0, 0, 2, 0, 8, 0, 4, 0, 0, 1, 5];
        assert_eq!(out[..20], head);
        assert_eq!(out[20..22], [0b11_01_01_00, 0b10_00_00_00]);
        assert_eq!(out[22..], [4, 2, 1, 24, 0, 0]);
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_to_their_end(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            for message in messages(&bytes) {
                match message {
                    Message::Nack(missing) => prop_assert!(missing.numbers().count() <= bytes.len() * 17 / 4),
                    Message::ReceiverReport(losses) | Message::SenderReport { losses, .. } => {
                        prop_assert!(losses.all().count() <= bytes.len() / 24);
                    }
                    Message::TransportFeedback(feedback) => prop_assert!(feedback.arrivals().count() <= 2_048),
                    Message::KeyframeRequest | Message::Other => {}
                }
            }
        }

        #[test]
        fn every_missing_number_is_asked_for(first: u16, gaps in prop::collection::vec(1_u16..40, 0..60)) {
            let mut missing = vec![first];
            for gap in gaps {
                missing.push(missing.last().unwrap().wrapping_add(gap));
            }
            let mut out = Vec::new();
            nack(&mut out, 1, 2, missing.iter().copied());
            let Some(Message::Nack(read)) = messages(&out).next() else { panic!("no NACK") };
            prop_assert_eq!(read.numbers().collect::<Vec<_>>(), missing);
        }

        #[test]
        fn feedback_is_bounded_and_whole(arrivals in prop::collection::btree_map(0_u16..900, 0_u64..10_000_000, 1..200)) {
            let arrivals: Vec<(u16, u64)> = arrivals.into_iter().collect();
            let mut out = Vec::new();
            transport_feedback(&mut out, 1, 2, 0, &arrivals);
            prop_assert!(out.len() <= 20 + FEEDBACK_PACKETS_MAX * 3);
            prop_assert!(matches!(messages(&out).collect::<Vec<_>>()[..], [Message::TransportFeedback(_)]), "not feedback");
        }
    }
}
