//! Decides which jobs stop so that a new one fits an edge's budget.
//!
//! A required job displaces any optional one. Within each of the two classes, accounts share the whole cluster: every account keeps its first
//! stream, and its further streams yield to another account's first, or to an account that would still use less.

use proto::{UserId, api::TranscodingJob};
use std::collections::BTreeMap;

/// What one account runs in one class.
struct Share<'a> {
    millicores: u64,
    oldest: &'a TranscodingJob,
}

/// The positions in `running` (oldest first) of the jobs to stop; `None` if `new` has to wait. `elsewhere` are the jobs of all other edges.
pub fn make_room(
    budget: u32,
    running: &[TranscodingJob],
    elsewhere: &[TranscodingJob],
    new: &TranscodingJob,
) -> Option<Vec<usize>> {
    let room = u64::from(budget.checked_sub(new.millicores)?);
    let mut used: u64 = running.iter().map(|job| u64::from(job.millicores)).sum();
    let mut kept: Vec<_> = running.iter().enumerate().collect();
    let mut stopped = Vec::new();
    while used > room {
        let (position, job) = kept.remove(next_to_stop(&kept, elsewhere, new)?);
        used -= u64::from(job.millicores);
        stopped.push((position, job));
    }
    // A large job that stops last can leave room for those that were chosen before it.
    let is_needed = |(_, job): &(usize, &TranscodingJob)| {
        let fits = used + u64::from(job.millicores) <= room;
        used += if fits { u64::from(job.millicores) } else { 0 };
        !fits
    };
    Some(stopped.into_iter().rev().filter(is_needed).map(|(position, _)| position).collect())
}

/// The index in `kept` of the least important job that yields to `new`.
fn next_to_stop(
    kept: &[(usize, &TranscodingJob)],
    elsewhere: &[TranscodingJob],
    new: &TranscodingJob,
) -> Option<usize> {
    let mut shares = BTreeMap::<(Option<UserId>, bool), Share<'_>>::new();
    for job in kept.iter().map(|(_, job)| *job).chain(elsewhere).chain([new]) {
        let share = shares.entry((job.owner, job.required)).or_insert(Share { millicores: 0, oldest: job });
        share.millicores += u64::from(job.millicores);
        // Every edge must find the same one.
        share.oldest = std::cmp::min_by_key(share.oldest, job, |job| (job.started_ms, &job.stream));
    }
    let standing = |job: &TranscodingJob| {
        let share = shares.get(&(job.owner, job.required))?;
        Some((share.oldest.stream != job.stream, share.millicores))
    };
    let (new_is_further, new_share) = standing(new)?;
    let rank = |(index, (_, job)): (usize, &(usize, &TranscodingJob))| {
        let (is_further, share) = standing(job)?;
        let yields = if job.required == new.required {
            let is_other_account = job.owner.zip(new.owner).is_some_and(|(one, other)| one != other);
            is_other_account && is_further && (!new_is_further || share > new_share)
        } else {
            new.required
        };
        yields.then_some((!job.required, is_further, share, index))
    };
    kept.iter().enumerate().filter_map(rank).max().map(|(.., index)| index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proto::StreamId;

    /// `A1:300` is a required job of account A's stream 1 that costs 300; `a1:300` is an optional one. `?` has no known owner.
    fn job(text: &str) -> TranscodingJob {
        let (stream, cost) = text.split_once(':').unwrap();
        let account = stream.as_bytes()[0];
        TranscodingJob {
            stream: StreamId::parse(&stream.to_lowercase().replace('?', "x")).ok(),
            owner: (account != b'?').then(|| UserId::from_bytes([account.to_ascii_lowercase(); 16])),
            required: !account.is_ascii_lowercase(),
            millicores: cost.parse().unwrap(),
            // Streams start in the order of their numbers.
            started_ms: stream[1..].parse().unwrap(),
        }
    }

    #[test]
    fn jobs_yield_by_class_and_share() {
        for (running, new, stopped, why) in [
            ("a1:500", "B1:500", Some(""), "there is room"),
            ("a1:500 a2:500", "B1:300", Some("a2:500"), "a conversion displaces the newest ladder"),
            ("a1:1000", "A1:300", Some("a1:1000"), "also the stream's own"),
            ("a1:300 b1:300 b2:300", "C1:300", Some("b2:300"), "a further stream goes before a first one"),
            ("a1:900 a2:100", "B1:500", Some("a1:900"), "nothing stops without need"),
            ("A1:400 A2:300 c1:300", "B1:300", Some("c1:300"), "a ladder goes before a conversion"),
            ("A1:500 A2:500", "b1:100", None, "a ladder never displaces a conversion"),
            ("A1:500 A2:500", "B1:500", Some("A2:500"), "accounts share conversions"),
            ("a1:250 a2:250 a3:250 a4:250", "b1:700", Some("a2:250 a3:250 a4:250"), "and ladders"),
            ("A1:30 A1:970", "B1:100", None, "a first stream keeps all its tracks"),
            ("a1:250 a2:250 a3:250 b1:250", "b2:250", Some("a3:250"), "the smaller share grows"),
            ("a1:250 a2:250 b1:250 b2:250", "b3:250", None, "equal shares stay"),
            ("a1:500 a2:500", "a3:100", None, "an account does not displace itself"),
            ("A1:500 A2:500", "?1:100", None, "an unknown owner may be the same one"),
            ("a1:500 a2:500", "?1:100", Some("a2:500"), "but its conversion displaces ladders"),
            ("a1:100 B1:900", "C1:200", None, "nothing stops for a job that would still not fit"),
            ("", "A1:1001", None, "it exceeds the budget"),
        ] {
            let names: Vec<_> = running.split_whitespace().collect();
            let jobs: Vec<_> = names.iter().copied().map(job).collect();
            let positions = make_room(1_000, &jobs, &[], &job(new));
            let found = positions.map(|all| all.into_iter().map(|at| names[at]).collect::<Vec<_>>().join(" "));
            assert_eq!(found.as_deref(), stopped, "{why}");
        }
    }

    #[test]
    fn an_account_has_one_first_stream_in_the_cluster() {
        let [first, second] = ["A1:1000", "A2:1000"].map(|text| [job(text)]);
        let new = job("B1:1000");
        assert_eq!(make_room(1_000, &first, &second, &new), None);
        assert_eq!(make_room(1_000, &second, &first, &new), Some(vec![0]));
    }

    proptest! {
            #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

            /// Displaced jobs try again on both edges, and must not displace each other for ever.
            #[test]
            fn retries_settle_within_the_budget(wanted in prop::collection::vec(("[abcABC][1-4]", 30..700_u32), 1..20)) {
                let mut waiting: Vec<_> = wanted.iter().map(|(stream, cost)| job(&format!("{stream}:{cost}"))).collect();
    let mut edges = [Vec::new(), Vec::new()];
    let mut now_ms = 0;
                let place = |edges: &[Vec<_>; 2], new: &TranscodingJob| {
                    let options = (0..2).filter_map(|edge| Some((edge, make_room(1_000, &edges[edge], &edges[1 - edge], new)?)));
                    options.min_by_key(|(_, stopped)| !stopped.is_empty())
                };
                for _ in 0..4 * wanted.len() {
                    for job in std::mem::take(&mut waiting) {
                        now_ms += 1;
                        let new = TranscodingJob { started_ms: now_ms, ..job };
                        let Some((edge, mut stopped)) = place(&edges, &new) else {
                            waiting.push(new);
                            continue;
                        };
                        stopped.sort_unstable();
                        waiting.extend(stopped.into_iter().rev().map(|position| edges[edge].remove(position)));
                        edges[edge].push(new);
                        prop_assert!(edges[edge].iter().map(|job| job.millicores).sum::<u32>() <= 1_000);
                    }
                }
                let retry = |job: &TranscodingJob| place(&edges, &TranscodingJob { started_ms: now_ms + 1, ..job.clone() });
                prop_assert!(waiting.iter().all(|job| retry(job).is_none()));
            }
        }
}
