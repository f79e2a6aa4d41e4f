//! Starts children in order, waits until each is ready, reports exits, and stops them in reverse order.
//!
//! It restarts nothing by itself: the caller of [`Supervisor::died`] decides.

use crate::{
    child::{ChildError, Log, Order, Running, STDOUT, Spec, UnexpectedExit, start, tail},
    ready::Ready,
};
use futures_util::{
    StreamExt as _,
    future::{join_all, try_join_all},
    stream::FuturesUnordered,
};
use std::{
    process::{ExitStatus, Stdio},
    time::Duration,
};
use tokio::{
    io::AsyncWriteExt,
    sync::{mpsc, watch},
    time::Instant,
};

/// How often a starting child is checked for readiness.
const POLL_INTERVAL: Duration = Duration::from_millis(40);
/// Maximum number of exits queued for a busy reader. A cluster has fewer children than this.
const DEATHS_QUEUED: usize = 256;

/// A set of running children. Dropping it asks them all to end; [`Supervisor::stop`] does so in order and waits.
#[derive(Debug)]
pub struct Supervisor {
    /// In start order. The children of a group are started concurrently.
    groups: Vec<Vec<Running>>,
    deaths: mpsc::Receiver<UnexpectedExit>,
    report: mpsc::Sender<UnexpectedExit>,
    to_stdout: bool,
}

impl Default for Supervisor {
    fn default() -> Self {
        let (report, deaths) = mpsc::channel(DEATHS_QUEUED);
        Self { groups: Vec::new(), deaths, report, to_stdout: false }
    }
}

impl Supervisor {
    /// Lets the children that are started from now on log to our standard output.
    pub fn log_to_stdout(&mut self) {
        self.to_stdout = true;
    }

    /// Starts one group of children together and returns when all are ready.
    ///
    /// Call it from a task or thread that outlives the children: the kernel terminates a child when the thread that spawned it exits.
    ///
    /// # Errors
    /// The first child that failed to spawn, exited, or timed out. The rest of the group keeps running until
    /// [`Supervisor::stop`].
    pub async fn start(&mut self, specs: Vec<Spec>) -> Result<(), ChildError> {
        let mut group = Vec::with_capacity(specs.len());
        let mut failed = None;
        for mut spec in specs {
            if self.to_stdout {
                spec.log = STDOUT.into();
            }
            match start(spec, Log::Fresh, self.report.clone()) {
                Ok(running) => group.push(running),
                Err(error) => {
                    failed = Some(error);
                    break;
                }
            }
        }
        self.groups.push(group);
        if let Some(error) = failed {
            return Err(error);
        }
        let group = self.groups.last().into_iter().flatten();
        // A child can exit after it was ready, while the others wait for it.
        let mut exits: FuturesUnordered<_> = group.clone().map(exit_error).collect();
        tokio::select! {
            biased;
            ready = try_join_all(group.map(until_ready)) => ready.map(drop),
            Some(error) = exits.next() => Err(error),
        }
    }

    /// Waits for the next child to exit unexpectedly.
    pub async fn died(&mut self) -> UnexpectedExit {
        match self.deaths.recv().await {
            Some(death) => death,
            // `self.report` is a sender that lives as long as we do.
            None => std::future::pending().await,
        }
    }

    /// A child that has died since the last call.
    pub fn died_already(&mut self) -> Option<UnexpectedExit> {
        self.deaths.try_recv().ok()
    }

    /// Restarts a child that has exited, and continues its log. The returned future waits until it is ready.
    pub(crate) fn respawn(
        &mut self,
        name: &str,
    ) -> Result<impl Future<Output = Result<(), ChildError>> + use<>, ChildError> {
        let report = self.report.clone();
        let child = self.find(name)?;
        *child = start(child.spec.clone(), Log::Continued, report)?;
        let child = child.clone();
        Ok(async move { until_ready(&child).await })
    }

    /// Names and process ids of the children that run.
    pub fn running(&self) -> Vec<(&str, u32)> {
        self.groups
            .iter()
            .flatten()
            .filter(|child| child.gone.borrow().is_none())
            .map(|child| (child.spec.name.as_str(), child.pid))
            .collect()
    }

    /// Kills one child at once, as a crash would, and waits until it is gone. Its [`Spec`] stays for [`Supervisor::start_again`].
    pub async fn kill(&mut self, name: &str) -> Result<ExitStatus, ChildError> {
        let child = self.find(name)?;
        Ok(end(child, Order::Kill).await)
    }

    /// Sends a non-fatal signal, such as `STOP` or `CONT`, to one child. Does nothing if it has exited.
    pub fn signal(&mut self, name: &str, signal: rustix::process::Signal) -> Result<(), ChildError> {
        let child = self.find(name)?;
        // Fails if four commands are already queued, or if the child has exited.
        child.orders.try_send(Order::Signal(signal)).ok();
        Ok(())
    }

    /// Stops one child gracefully, and waits for it to exit.
    pub async fn stop_one(&mut self, name: &str) -> Result<ExitStatus, ChildError> {
        let child = self.find(name)?;
        Ok(end(child, Order::Stop).await)
    }

    /// Sets an environment variable for a child's next start.
    pub fn set_env(&mut self, name: &str, variable: &str, value: &str) -> Result<(), ChildError> {
        self.find(name)?.spec.env.push((variable.into(), value.into()));
        Ok(())
    }

    /// Restarts a child with a fresh log, and waits until it is ready. One that still runs is killed first.
    pub async fn start_again(&mut self, name: &str) -> Result<(), ChildError> {
        let report = self.report.clone();
        let child = self.find(name)?;
        end(child, Order::Kill).await;
        *child = start(child.spec.clone(), Log::Fresh, report)?;
        until_ready(child).await
    }

    /// Stops all children in reverse start order, and waits for them. Returns the names of those that had to be killed.
    pub async fn stop(mut self) -> Vec<String> {
        let mut killed = Vec::new();
        while let Some(mut group) = self.groups.pop() {
            killed.extend(stop_together(group.iter_mut()).await);
        }
        killed
    }

    /// Gracefully stops the children whose names start with `prefix`, concurrently. Returns the names of those that had
    /// to be killed.
    pub async fn stop_some(&mut self, prefix: &str) -> Vec<String> {
        stop_together(self.groups.iter_mut().flatten().filter(|child| child.spec.name.starts_with(prefix))).await
    }

    fn find(&mut self, name: &str) -> Result<&mut Running, ChildError> {
        self.groups
            .iter_mut()
            .flatten()
            .find(|child| child.spec.name == name)
            .ok_or_else(|| ChildError::Unknown(name.to_owned()))
    }
}

async fn stop_together(children: impl Iterator<Item = &mut Running>) -> Vec<String> {
    let ends = children.map(|child| async {
        let ran = child.gone.borrow().is_none();
        let status = end(child, Order::Stop).await;
        (ran && was_killed(status)).then(|| child.spec.name.clone())
    });
    join_all(ends).await.into_iter().flatten().collect()
}

fn was_killed(status: ExitStatus) -> bool {
    use std::os::unix::process::ExitStatusExt;
    status.signal() == Some(rustix::process::Signal::KILL.as_raw())
}

async fn end(child: &mut Running, order: Order) -> ExitStatus {
    // A full queue already has a command; a closed one means that the child has exited.
    child.orders.try_send(order).ok();
    ended(&mut child.gone).await
}

async fn ended(gone: &mut watch::Receiver<Option<ExitStatus>>) -> ExitStatus {
    match gone.wait_for(Option::is_some).await {
        Ok(status) => status.unwrap_or_default(),
        // The runtime has shut down, which ended both the task and the child.
        Err(_) => ExitStatus::default(),
    }
}

async fn exit_error(child: &Running) -> ChildError {
    let status = ended(&mut child.gone.clone()).await;
    ChildError::Ended { name: child.spec.name.clone(), status, log: tail(&child.spec.log) }
}

async fn until_ready(child: &Running) -> Result<(), ChildError> {
    let spec = &child.spec;
    let looks = look_until(&spec.ready, spec.ready_within);
    tokio::select! {
        biased;
        error = exit_error(child) => Err(error),
        seen = looks => seen.map_err(|last| ChildError::NotReady {
            name: spec.name.clone(),
            within: spec.ready_within,
            want: format!("{:?}", spec.ready),
            last,
            log: tail(&spec.log),
        }),
    }
}

async fn look_until(ready: &Ready, within: Duration) -> Result<(), String> {
    let deadline = Instant::now() + within;
    loop {
        match ready.probe().await {
            Ok(()) => return Ok(()),
            Err(last) if Instant::now() >= deadline => return Err(last),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Runs a one-off command, such as `initdb`, with `input` on stdin. Its output goes to the spec's log.
///
/// # Errors
/// [`ChildError::Ended`] when it fails, [`ChildError::NotReady`] when it takes longer than `ready_within` (it is then killed).
///
/// # Panics
/// Never: the pipe that is taken was asked for just before.
pub async fn run_once(spec: &Spec, input: &str) -> Result<(), ChildError> {
    let mut child = spec.spawn(Stdio::piped(), Log::Fresh).map_err(|source| spec.failed(source))?;
    let mut stdin = child.stdin.take().expect("stdin was asked for");
    // A command that does not read its input has closed it; its exit status is what counts.
    drop(stdin.write_all(input.as_bytes()).await);
    drop(stdin);
    match tokio::time::timeout(spec.ready_within, child.wait()).await {
        Ok(Ok(status)) if status.success() => Ok(()),
        Ok(Ok(status)) => Err(ChildError::Ended { name: spec.name.clone(), status, log: tail(&spec.log) }),
        Ok(Err(source)) => Err(spec.failed(source)),
        Err(_) => {
            drop(child.kill().await);
            Err(ChildError::NotReady {
                name: spec.name.clone(),
                within: spec.ready_within,
                want: "its end".to_owned(),
                last: "still running".to_owned(),
                log: tail(&spec.log),
            })
        }
    }
}

#[cfg(test)]
mod tests;
