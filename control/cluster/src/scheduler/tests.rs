//! A seeded simulation of edges that pull sources, while they crash, drain, join and lose control-api.

use super::*;
use std::collections::BTreeMap;

const STEP_MS: u64 = 100;
const SOURCES: usize = 12;
const LEASE_MS: u64 = 4_000;
const HANDOVER_MS: u64 = 6_000;
const OFFER: Offer<'_> =
    Offer { zone: None, room: 500, capacity: 500, hands_over: true, is_draining: false, awaited: &[] };

#[derive(Default)]
struct Row {
    edge: Option<usize>,
    since: u64,
    until: u64,
    previous: Option<usize>,
    released_at: u64,
}

#[derive(Default)]
struct Edge {
    is_dead: bool,
    is_draining: bool,
    cut_until: u64,
    phase: u64,
    signed_at: u64,
    /// Whether it is handing each over.
    pulls: BTreeMap<usize, bool>,
}

#[derive(Default)]
struct World {
    now: u64,
    rows: Vec<Row>,
    edges: Vec<Edge>,
}

fn edge_id(number: usize) -> EdgeId {
    EdgeId::parse(&format!("edge-{number}")).unwrap()
}

fn stream_id(number: usize) -> StreamId {
    StreamId::parse(&format!("s{number}")).unwrap()
}

impl World {
    /// What the store does with a request.
    fn poll(&mut self, me: usize) {
        let now = self.now;
        let lease = |(number, row): (usize, &Row)| Job {
            id: number,
            stream: stream_id(number),
            zone: None,
            edge: row.edge.map(edge_id),
            age_ms: now - if row.edge == Some(me) { row.since } else { row.until.min(now) },
            avoid: row.previous.filter(|_| row.released_at >= row.until).map(edge_id),
        };
        self.rows.iter_mut().filter(|row| row.edge == Some(me)).for_each(|row| row.until = now + LEASE_MS);
        let leases: Vec<_> = self
            .rows
            .iter()
            .enumerate()
            .filter(|(_, row)| row.edge == Some(me) || row.until <= now)
            .map(lease)
            .collect();
        let puller = |(number, edge): (usize, &Edge)| Worker {
            id: edge_id(number),
            zone: None,
            is_ready: !edge.is_draining,
            silent_ms: now - edge.signed_at,
            held: self.rows.iter().filter(|row| row.edge == Some(number)).count(),
        };
        let fleet: Vec<_> = self.edges.iter().enumerate().map(puller).collect();
        let offer = Offer { is_draining: self.edges[me].is_draining, ..OFFER };
        let Changes { take, give_up } = assign(&edge_id(me), &offer, &leases, &fleet);
        self.edges[me].pulls.clear();
        for (number, row) in self.rows.iter_mut().enumerate() {
            if take.contains(&number) {
                row.edge = Some(me);
                row.since = now;
                row.until = now + LEASE_MS;
            } else if give_up.contains(&number) {
                row.edge = None;
                row.until = now;
                row.previous = Some(me);
                row.released_at = now;
            }
            if row.edge == Some(me) || (row.previous == Some(me) && now < row.released_at + HANDOVER_MS) {
                self.edges[me].pulls.insert(number, row.edge != Some(me));
            }
        }
    }

    fn step(&mut self) {
        self.now += STEP_MS;
        for me in 0..self.edges.len() {
            let now = self.now;
            let edge = &mut self.edges[me];
            if !edge.is_dead && (now + edge.phase).is_multiple_of(3_000) {
                edge.signed_at = now;
            }
            if !edge.is_dead && now >= edge.cut_until && (now + edge.phase).is_multiple_of(1_000) {
                self.poll(me);
            }
        }
    }

    /// The edges that pull a source, and those of them that are not handing it over.
    fn pullers(&self, source: usize) -> (usize, usize) {
        let leaving: Vec<_> =
            self.edges.iter().filter(|edge| !edge.is_dead).filter_map(|edge| edge.pulls.get(&source)).collect();
        (leaving.len(), leaving.iter().filter(|leaving| !***leaving).count())
    }
}

#[test]
fn exactly_one_edge_pulls_each_source_and_they_end_up_spread_evenly() {
    for seed in 1..=40_u64 {
        let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut random = |bound: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) % bound
        };
        let mut world = World { rows: (0..SOURCES).map(|_| Row::default()).collect(), ..World::default() };
        for round in 0..8 {
            let running: Vec<_> = (0..world.edges.len())
                .filter(|at| !world.edges[*at].is_dead && !world.edges[*at].is_draining)
                .collect();
            let now = world.now;
            let fault = if running.len() < 2 { 0 } else { random(5) };
            let victim = running.get(usize::try_from(random(2)).unwrap()).copied().unwrap_or_default();
            match fault {
                0 => world.edges.push(Edge { phase: random(30) * STEP_MS, signed_at: now, ..Edge::default() }),
                1 => world.edges[victim].is_dead = true,
                2 => world.edges[victim].is_draining = true,
                3 => world.edges[victim].cut_until = now + 20_000,
                _ => world.edges.iter_mut().for_each(|edge| edge.cut_until = now + 20_000),
            }
            while world.now < now + 60_000 {
                world.step();
                let may_lack = (round == 0 || fault == 1) && world.now < now + 8_000;
                for (all, holders) in (0..SOURCES).map(|source| world.pullers(source)) {
                    assert!(
                        holders <= 1 && all <= 2 && (all > 0 || may_lack),
                        "seed {seed}, fault {fault}, {} ms: {all}, {holders}",
                        world.now - now
                    );
                }
            }
            assert!((0..SOURCES).all(|source| world.pullers(source) == (1, 1)), "seed {seed}, fault {fault}");
            let loads =
                || world.edges.iter().filter(|edge| !edge.is_dead && !edge.is_draining).map(|edge| edge.pulls.len());
            assert!(
                loads().max().unwrap() <= loads().min().unwrap() + 1 && loads().sum::<usize>() == SOURCES,
                "seed {seed}, fault {fault}"
            );
        }
    }
}

fn job(id: usize, edge: Option<usize>, age_ms: u64) -> Job<usize> {
    Job { id, stream: stream_id(id), zone: None, edge: edge.map(edge_id), age_ms, avoid: None }
}

fn idle(number: usize) -> Worker {
    Worker { id: edge_id(number), zone: None, is_ready: true, silent_ms: 0, held: 0 }
}

#[test]
fn a_source_stays_in_its_zone_and_goes_to_the_edge_where_a_viewer_waits() {
    let takes = |needs: Option<&str>, zone, awaited: &[StreamId]| {
        let jobs = [Job { zone: needs.map(str::to_owned), ..job(0, None, 0) }, job(1, Some(0), 0)];
        assign(&edge_id(0), &Offer { zone: Some(zone), awaited, ..OFFER }, &jobs, &[idle(1)]).take.len()
    };
    assert_eq!([takes(Some("a"), "a", &[]), takes(Some("a"), "b", &[stream_id(0)])], [1, 0]);
    assert_eq!([takes(None, "a", &[]), takes(None, "a", &[stream_id(0)])], [0, 1]);
}

#[test]
fn the_publishers_edge_takes_a_job_only_if_it_is_alone_or_no_other_does() {
    let takes = |edge, age_ms, fleet: &[Worker]| {
        let jobs = [Job { avoid: Some(edge_id(0)), ..job(0, None, age_ms) }, job(1, Some(edge), 0)];
        assign(&edge_id(edge), &OFFER, &jobs, fleet).take == [0]
    };
    let both = [idle(0), idle(1)];
    assert!(takes(1, 0, &both), "although it has more jobs");
    assert!(!takes(0, 0, &both) && !takes(0, 0, &[]));
    assert!(takes(0, 0, &[idle(0)]) && takes(0, UNTAKEN_TIMEOUT_MS, &both));
}

#[test]
fn jobs_without_a_handover_stay_until_their_lease_expires() {
    let offer = Offer { hands_over: false, room: 0, capacity: 1, ..OFFER };
    let own = [0, 1, 2].map(|id| job(id, Some(0), SETTLE_MS));
    assert!(assign(&edge_id(0), &offer, &own, &[idle(1)]).give_up.is_empty());
    let expired = [job(0, Some(1), 0), job(1, Some(1), UNTAKEN_TIMEOUT_MS), job(2, None, UNTAKEN_TIMEOUT_MS)];
    assert_eq!(assign(&edge_id(0), &offer, &expired, &[idle(1)]).take, [1]);
}
