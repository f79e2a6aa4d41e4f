//! Counts an edge's wake-ups and allocations, which unlike CPU time hardly depend on the machine or the build.
//!
//! A cluster's edge is replaced by one in this process. Everything else here runs on the test's own thread, which is not counted.
//! The counts cover the whole process, so the test needs one of its own, as nextest gives it.
#![expect(unsafe_code, reason = "an allocator is an unsafe trait")]

use super::{
    keystone::verify_frame_rate,
    load::{Clients, small_clip},
    publisher::Tape,
};
use crate::{
    cluster::{first_edge, public_stream, until, until_live},
    ffmpeg::{FRAME_RATE, KEYFRAME_INTERVAL},
    sessions::start_edge,
    wire::{Conn, get},
};
use kit::env::Env;
use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
    collections::HashMap,
    ffi::OsString,
    fs,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};
use supervisor::{cluster::Cluster, plan::Options, ports::Shape, say, services};
use tokio_util::sync::CancellationToken;
use trials::{
    matrix::edge_address,
    trial::{self, Place, Scratch},
};

/// Both are per second of media, which has 77 messages. They include a share of the edge's idle work.
const WAKE_UPS_MAX: f64 = 40.0;
const ALLOCATIONS_MAX: f64 = 1_000.0;
const STREAMS: usize = 8;
const WINDOW: Duration = KEYFRAME_INTERVAL.saturating_mul(2);

static ALLOCATIONS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static IS_COUNTED: Cell<bool> = const { Cell::new(true) };
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

// SAFETY: The system's allocator does the work. The provided `realloc` and `alloc_zeroed` call `alloc`, so they count too.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.fetch_add(IS_COUNTED.get().into(), Ordering::Relaxed);
        // SAFETY: The caller's contract is the same.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: The pointer came from `System.alloc` with this layout.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// How often each other thread has gone to sleep. Involuntary switches would count the machine's load.
fn voluntary_switches() -> HashMap<OsString, u64> {
    let own = fs::read_link("/proc/thread-self").unwrap();
    let read = |thread: fs::DirEntry| {
        let status = fs::read_to_string(thread.path().join("status")).ok()?;
        let count = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))?;
        Some((thread.file_name(), count.trim().parse().unwrap()))
    };
    let threads = fs::read_dir("/proc/self/task").unwrap().flatten();
    threads.filter(|thread| !own.ends_with(thread.file_name())).filter_map(read).collect()
}

/// Per second of media.
struct Counts {
    wake_ups: f64,
    allocations: f64,
}

async fn count() -> Counts {
    let switches = voluntary_switches();
    let started = Instant::now();
    ALLOCATIONS.store(0, Ordering::Relaxed);
    tokio::time::sleep(WINDOW).await;
    let allocations = ALLOCATIONS.load(Ordering::Relaxed);
    let seconds = started.elapsed().as_secs_f64() * STREAMS as f64;
    let wake_ups: u64 = voluntary_switches().iter().map(|(thread, now)| now - switches.get(thread).unwrap_or(&0)).sum();
    Counts { wake_ups: wake_ups as f64 / seconds, allocations: allocations as f64 / seconds }
}

async fn replace_edge(cluster: &mut Cluster, stop: CancellationToken) -> anyhow::Result<()> {
    cluster.children().stop_one("edge-0").await?;
    let plan = cluster.plan();
    let settings = [services::edge(plan, &plan.origin()), services::edge_listen(plan, 0)].concat();
    start_edge(edge::Config::read(Env::new(services::with_settings(plan, settings)))?, stop).await?;
    let edge = first_edge(cluster);
    until("the edge is ready", async || Ok(Conn::new(edge).request(&get("/readyz")).await?.status == 200)).await
}

#[tokio::test]
async fn unwatched_streams_take_few_wake_ups_and_allocations() {
    IS_COUNTED.set(false);
    kit::tls::install_provider();
    let tape = Tape::of(&small_clip().await.unwrap()).await.unwrap();
    let dir = Scratch::new("counts");
    let place = Place::new(&dir, &[]).unwrap();
    let options = Options { shape: Shape { controls: 1, edges: 1, nodes: 1 }, durable: false, ..place.options() };
    let counted = place.with_cluster(options, async |cluster| {
        let stop = CancellationToken::new();
        let _stop = stop.clone().drop_guard();
        replace_edge(cluster, stop).await?;
        let api = trial::admin(cluster).await?;
        let mut streams = Vec::new();
        let mut urls = Vec::new();
        for _ in 0..STREAMS {
            let created = public_stream(&api).await?;
            urls.push(format!("rtmp://{}/live/{}", edge_address(cluster, 0).rtmp, created.stream_key));
            streams.push(created.stream.id);
        }
        let mut clients = Clients::default();
        clients.publish(&tape, urls).await?;
        for id in &streams {
            until_live(&api, id).await?;
            until("all frames arrive", async || Ok(verify_frame_rate(&api, id, FRAME_RATE as f64).await.is_ok()))
                .await?;
        }
        // The first window is a warm-up, because an edge reads a new publisher frame by frame for 3 s.
        count().await;
        let counts = count().await;
        clients.verify()?;
        Ok(counts)
    });
    let (Counts { wake_ups, allocations }, _) = Box::pin(counted).await.unwrap();
    say::note(&format!("per second of media: {wake_ups:.1} wake-ups and {allocations:.0} allocations"));
    assert!(wake_ups > 0.0 && allocations > 0.0, "nothing was counted");
    assert!(wake_ups <= WAKE_UPS_MAX, "{wake_ups:.1} wake-ups are more than {WAKE_UPS_MAX}");
    assert!(allocations <= ALLOCATIONS_MAX, "{allocations:.0} allocations are more than {ALLOCATIONS_MAX}");
}
