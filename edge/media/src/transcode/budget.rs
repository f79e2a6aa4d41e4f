//! Decides which jobs stop so that a new one fits an edge's budget.
//!
//! A required job displaces any optional one. Within each of the two classes, accounts share: every account keeps its first stream, and its
//! further streams yield to another account's first, or to an account that would still use less.

use proto::{StreamId, UserId, api::TranscodingJob};
use std::collections::BTreeMap;

/// What one account runs in one class.
struct Share<'a> {
    millicores: u64,
    first_stream: Option<&'a StreamId>,
}

/// The positions in `running` (oldest first) of the jobs to stop; `None` if `new` has to wait.
pub fn make_room(budget: u32, running: &[TranscodingJob], new: &TranscodingJob) -> Option<Vec<usize>> {
    let room = u64::from(budget.checked_sub(new.millicores)?);
    let mut used: u64 = running.iter().map(|job| u64::from(job.millicores)).sum();
    let (mut kept, mut stopped): (Vec<_>, Vec<_>) = (running.iter().enumerate().collect(), Vec::new());
    while used > room {
        let (position, job) = kept.remove(next_to_stop(&kept, new)?);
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
fn next_to_stop(kept: &[(usize, &TranscodingJob)], new: &TranscodingJob) -> Option<usize> {
    let mut shares = BTreeMap::<(Option<UserId>, bool), Share<'_>>::new();
    for job in kept.iter().map(|(_, job)| *job).chain([new]) {
        let share = Share { millicores: 0, first_stream: job.stream.as_ref() };
        shares.entry((job.owner, job.required)).or_insert(share).millicores += u64::from(job.millicores);
    }
    let standing = |job: &TranscodingJob| {
        let share = shares.get(&(job.owner, job.required))?;
        Some((share.first_stream != job.stream.as_ref(), share.millicores))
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

    /// `A1:300` is a required job of account A's stream 1 that costs 300; `a1:300` is an optional one. `?` has no known owner.
    fn job(text: &str) -> TranscodingJob {
        let (stream, cost) = text.split_once(':').unwrap();
        let account = stream.as_bytes()[0];
        TranscodingJob {
            stream: StreamId::parse(&stream.to_lowercase().replace('?', "x")).ok(),
            owner: (account != b'?').then(|| UserId::from_bytes([account.to_ascii_lowercase(); 16])),
            required: !account.is_ascii_lowercase(),
            millicores: cost.parse().unwrap(),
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
            let positions = make_room(1_000, &jobs, &job(new));
            let found = positions.map(|all| all.into_iter().map(|at| names[at]).collect::<Vec<_>>().join(" "));
            assert_eq!(found.as_deref(), stopped, "{why}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// Displaced jobs try again, and must not displace each other for ever.
        #[test]
        fn retries_settle_within_the_budget(wanted in prop::collection::vec(("[abcABC][1-4]", 30..700_u32), 1..14)) {
            let mut waiting: Vec<_> = wanted.iter().map(|(stream, cost)| job(&format!("{stream}:{cost}"))).collect();
            let mut running = Vec::new();
            for _ in 0..4 * wanted.len() {
                for new in std::mem::take(&mut waiting) {
                    let Some(mut stopped) = make_room(1_000, &running, &new) else {
                        waiting.push(new);
                        continue;
                    };
                    stopped.sort_unstable();
                    waiting.extend(stopped.into_iter().rev().map(|position| running.remove(position)));
                    running.push(new);
                    prop_assert!(running.iter().map(|job| job.millicores).sum::<u32>() <= 1_000);
                }
            }
            prop_assert!(waiting.iter().all(|new| make_room(1_000, &running, new).is_none()));
        }
    }
}
