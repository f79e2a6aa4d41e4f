//! A seeded simulation of edges that pull sources, while they crash, drain, join and lose control-api.

use super::*;
use std::collections::BTreeMap;

const STEP_MS: u64 = 100;
const SOURCES: usize = 12;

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
        let lease = |(number, row): (usize, &Row)| Lease {
            stream: stream_id(number),
            zone: None,
            edge: row.edge.map(edge_id),
            age_ms: now - if row.edge == Some(me) { row.since } else { row.until.min(now) },
            previous: row.previous.filter(|_| row.released_at >= row.until).map(edge_id),
        };
        self.rows.iter_mut().filter(|row| row.edge == Some(me)).for_each(|row| row.until = now + LEASE_MS);
        let leases: Vec<_> = self
            .rows
            .iter()
            .enumerate()
            .filter(|(_, row)| row.edge == Some(me) || row.until <= now)
            .map(lease)
            .collect();
        let puller = |(number, edge): (usize, &Edge)| Puller {
            id: edge_id(number),
            zone: None,
            is_ready: !edge.is_draining,
            silent_ms: now - edge.signed_at,
            held: self.rows.iter().filter(|row| row.edge == Some(number)).count(),
        };
        let fleet: Vec<_> = self.edges.iter().enumerate().map(puller).collect();
        let request = SourcesRequest { draining: self.edges[me].is_draining, ..SourcesRequest::default() };
        let Changes { take, give_up } = assign(&edge_id(me), &request, &leases, &fleet);
        self.edges[me].pulls.clear();
        for (number, row) in self.rows.iter_mut().enumerate() {
            if take.contains(&&stream_id(number)) {
                (row.edge, row.since, row.until) = (Some(me), now, now + LEASE_MS);
            } else if give_up.contains(&&stream_id(number)) {
                (row.edge, row.until, row.previous, row.released_at) = (None, now, Some(me), now);
            }
            if row.edge == Some(me) || (row.previous == Some(me) && now < row.released_at + HANDOVER_MS) {
                self.edges[me].pulls.insert(number, row.edge != Some(me));
            }
        }
    }

    fn step(&mut self) {
        self.now += STEP_MS;
        for me in 0..self.edges.len() {
            let (now, edge) = (self.now, &mut self.edges[me]);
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
            let (now, fault) = (world.now, if running.len() < 2 { 0 } else { random(5) });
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

#[test]
fn a_source_stays_in_its_zone_and_goes_to_the_edge_where_a_viewer_waits() {
    let lease = |zone: Option<&str>| {
        [Lease { stream: stream_id(0), zone: zone.map(str::to_owned), edge: None, age_ms: 0, previous: None }]
    };
    let takes = |leases: &[Lease], zone: &str, awaited| {
        let request = SourcesRequest { zone: Some(zone.to_owned()), awaited, ..SourcesRequest::default() };
        let idle = Puller { id: edge_id(1), zone: None, is_ready: true, silent_ms: 0, held: 0 };
        let own = Lease { stream: stream_id(1), edge: Some(edge_id(0)), ..lease(None)[0].clone() };
        assign(&edge_id(0), &request, &[leases, &[own]].concat(), &[idle]).take.len()
    };
    assert_eq!([takes(&lease(Some("a")), "a", vec![]), takes(&lease(Some("a")), "b", vec![stream_id(0)])], [1, 0]);
    assert_eq!([takes(&lease(None), "a", vec![]), takes(&lease(None), "a", vec![stream_id(0)])], [0, 1]);
}
