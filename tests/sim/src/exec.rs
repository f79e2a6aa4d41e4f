//! Virtual time: tokio's clock stands still while a task works, and jumps to the next timer when all of them wait. One thread runs a seed.

use crate::{check::Checks, net::Proc, world::World};
use std::{
    future::{Future, poll_fn},
    pin::pin,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::Poll,
};
use tokio::{
    runtime::{Builder, Runtime},
    sync::Notify,
    task::JoinSet,
    time::{Duration, Instant},
};

/// The clock, the tasks and the world. Clones share them.
#[derive(Clone)]
pub(crate) struct Sim(Arc<Inner>);

struct Inner {
    began: Instant,
    /// The elapsed milliseconds. They are read once per step, because no time passes within one.
    now: AtomicU64,
    steps: AtomicU64,
    world: Mutex<World>,
    checks: Mutex<Checks>,
    broken: AtomicBool,
    stop: Notify,
    tasks: Mutex<JoinSet<()>>,
}

/// The maximum number of tasks in one seed. More indicate a leak in the harness.
const TASKS_MAX: usize = 50_000;

/// A runtime for one seed.
pub(crate) fn runtime() -> Runtime {
    Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a thread and a clock are all it needs")
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn lock<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Sim {
    /// Begins a seed; called inside its [`runtime`].
    pub(crate) fn new(world: World) -> Self {
        Self(Arc::new(Inner {
            began: Instant::now(),
            now: AtomicU64::new(0),
            steps: AtomicU64::new(0),
            world: Mutex::new(world),
            checks: Mutex::default(),
            broken: AtomicBool::new(false),
            stop: Notify::new(),
            tasks: Mutex::default(),
        }))
    }

    /// Milliseconds since the seed began.
    pub(crate) fn now(&self) -> u64 {
        self.0.now.load(Ordering::Relaxed)
    }

    pub(crate) fn elapsed(&self) -> Duration {
        Duration::from_millis(self.now())
    }

    fn read_clock(&self) {
        let now = u64::try_from(self.0.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.0.now.store(now, Ordering::Relaxed);
        lock(&self.0.world).now = now;
    }

    /// Locks the world. Never hold the guard across an await.
    pub(crate) fn w(&self) -> MutexGuard<'_, World> {
        // One thread runs a seed, so waiting for the lock would deadlock.
        self.0.world.try_lock().expect("nobody keeps the world while it asks for it")
    }

    pub(crate) fn steps(&self) -> u64 {
        self.0.steps.load(Ordering::Relaxed)
    }

    /// Starts a task of a process; nothing when the process is not up. When the process dies, the task is dropped instead of being polled again.
    pub(crate) fn spawn(&self, of: Proc, work: impl Future<Output = ()> + Send + 'static) {
        let Some(life) = self.w().life(of) else { return };
        let sim = self.clone();
        let mut tasks = lock(&self.0.tasks);
        while let Some(ended) = tasks.try_join_next() {
            resume(ended);
        }
        assert!(tasks.len() < TASKS_MAX, "the harness leaks tasks");
        tasks.spawn(async move {
            let mut work = pin!(work);
            poll_fn(|context| {
                sim.read_clock();
                if sim.w().life(of) != Some(life) || sim.0.broken.load(Ordering::Relaxed) {
                    return Poll::Ready(());
                }
                let done = work.as_mut().poll(context);
                sim.check();
                done
            })
            .await;
        });
    }

    /// Checks the invariants after a step.
    fn check(&self) {
        self.0.steps.fetch_add(1, Ordering::Relaxed);
        let holds = lock(&self.0.checks).step(&mut self.w());
        if !holds && !self.0.broken.swap(true, Ordering::Relaxed) {
            self.0.stop.notify_one();
        }
    }

    pub(crate) async fn sleep(&self, ms: u64) {
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }

    /// A timer or read of a process. It completes late while the process is overloaded.
    pub(crate) async fn timer(&self, of: Proc, ms: u64) {
        self.sleep(ms).await;
        if self.w().overloaded.contains(&of) {
            let lag = self.w().dice.between(50, 600);
            self.sleep(lag).await;
        }
    }

    pub(crate) async fn sleep_until(&self, at: u64) {
        self.sleep(at.saturating_sub(self.now())).await;
    }

    /// Lets time pass until `until`, or until something is broken.
    pub(crate) async fn run(&self, until: u64) {
        tokio::select! {
            biased;
            () = self.0.stop.notified() => {}
            () = self.sleep_until(until) => {}
        }
        self.read_clock();
    }

    /// Ends every task, which releases their references to the simulation.
    pub(crate) async fn clear(&self) {
        let mut tasks = std::mem::take(&mut *lock(&self.0.tasks));
        tasks.abort_all();
        while let Some(ended) = tasks.join_next().await {
            resume(ended);
        }
    }
}

/// A panic in a task fails the seed.
fn resume(ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended
        && let Ok(panic) = error.try_into_panic()
    {
        std::panic::resume_unwind(panic);
    }
}
