use super::*;

const HOUR: u64 = 3_600;
const STEP_SECONDS: usize = 5;
const START_SECONDS: u64 = 120;
const DRAIN_SECONDS: u64 = 120;
/// Fewer than the settings assume, so the plan has to measure it.
const EDGE_VIEWERS: u64 = 800;
const EVENT: Event = Event { expected: 50_000, starts_at: 15 * HOUR, live_since: None };

fn edge(viewers: u64) -> EdgeLoad {
    let utilization_percent = u32::try_from((viewers * 100 + EDGE_VIEWERS / 2) / EDGE_VIEWERS).unwrap();
    EdgeLoad { viewers, utilization_percent, ..EdgeLoad::default() }
}

fn step(plan: &mut Plan, edges: Vec<EdgeLoad>, arrivals: u64, now: u64, settings: &Settings) -> u64 {
    plan.update(&[("eu".to_owned(), edges)].into(), arrivals, now, settings);
    plan.0["eu"].wanted
}

/// 80% are there at the first frame, and the rest within five minutes. All leave at once after an hour.
fn event_viewers(now: u64) -> u64 {
    now.checked_sub(EVENT.starts_at).filter(|age| *age < HOUR).map_or(0, |age| 40_000 + age.min(300) * 10_000 / 300)
}

#[derive(Debug, Default)]
struct Day {
    refused: u64,
    paid: u64,
    ideal: u64,
    changes: u32,
}

/// Other streams have 200 viewers at midnight and 2,000 at noon, with some noise.
fn simulate(event: Event) -> Day {
    let settings = Settings { edges_max: 100, ..Settings::default() };
    let mut plan = Plan::default();
    let mut day = Day::default();
    let mut ready_at = vec![0];
    for now in (0..24 * HOUR).step_by(STEP_SECONDS) {
        let watching = event_viewers(now);
        let viewers = watching + 2_000 - now.abs_diff(12 * HOUR) * 1_800 / (12 * HOUR) + now * 7_919 % 61;
        let ready = ready_at.iter().filter(|at| **at <= now).count();
        day.refused = day.refused.max(viewers.saturating_sub(ready as u64 * EDGE_VIEWERS));
        let event = Event { live_since: (watching > 0).then_some(event.starts_at), ..event };
        let crowd = Crowd { watching, waiting: 0, expected: event.expected_at(now, &settings) };
        let edges = vec![edge((viewers / ready as u64).min(EDGE_VIEWERS)); ready];
        let wanted = step(&mut plan, edges, arrivals(&[crowd], &settings), now, &settings);
        day.changes += u32::from(wanted != ready_at.len() as u64);
        day.paid += wanted * STEP_SECONDS as u64 + (ready_at.len() as u64).saturating_sub(wanted) * DRAIN_SECONDS;
        day.ideal += viewers.div_ceil(EDGE_VIEWERS) * STEP_SECONDS as u64;
        ready_at.resize(usize::try_from(wanted).unwrap(), now + START_SECONDS);
    }
    day
}

#[test]
#[expect(clippy::print_stdout, reason = "the manual quotes these figures")]
fn a_day_with_a_large_event_refuses_nobody_and_wastes_little() {
    let day = simulate(EVENT);
    println!("{day:?}: {:.2} times the ideal", day.paid as f64 / day.ideal as f64);
    assert_eq!(day.refused, 0);
    assert!(day.paid * 10 <= day.ideal * 13, "{day:?}");
    assert!(day.changes <= 12, "{day:?}");
    assert!(simulate(Event { expected: 0, ..EVENT }).refused > 30_000);
}

#[test]
fn a_load_around_the_threshold_does_not_flap() {
    let mut plan = Plan::default();
    for minute in 0..120 {
        let viewers = if minute % 20 == 0 { 368 } else { 352 };
        assert_eq!(step(&mut plan, vec![edge(viewers); 2], 0, minute * 60, &Settings::default()), 2);
    }
}

#[test]
fn pages_and_edges_are_capped() {
    let settings = Settings::default();
    assert_eq!(arrivals(&[Crowd { waiting: 1_000_000, ..Crowd::default() }; 3], &settings), settings.waiting_max);
    assert_eq!(arrivals(&[Crowd { watching: 100, waiting: 900, expected: 1_000 }], &settings), 900);
    assert_eq!(step(&mut Plan::default(), vec![edge(0)], 1_000_000, 0, &settings), settings.edges_max);
}

#[test]
fn each_transport_gets_its_own_cost() {
    let mut region = Region::default();
    for _ in 0..300 {
        region.learn(&EdgeLoad { hls_viewers: Some(100), utilization_percent: 45, ..edge(500) });
        region.learn(&EdgeLoad { hls_viewers: Some(400), utilization_percent: 30, ..edge(500) });
    }
    let cost = region.cost.unwrap();
    assert_eq!([cost.connected, cost.hls].map(|cost| whole(cost.recip().round())), [1_000, 2_000]);
}

#[test]
fn arrivals_follow_the_present_viewers() {
    let mut plan = Plan::default();
    let edges = [("eu".to_owned(), vec![edge(400)]), ("us".to_owned(), vec![edge(0)])].into();
    plan.update(&edges, 10_000, 0, &Settings::default());
    assert_eq!([plan.0["eu"].wanted, plan.0["us"].wanted], [14, 2]);
}
