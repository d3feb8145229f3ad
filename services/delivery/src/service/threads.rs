//! The threads of deliveries, which all draw on the [`budget`]. Jobs wait and call at the usual priority, and compute at a low
//! one, so that a table that catches up delays neither producers nor calls.

use std::io;

use tokio::runtime::{Builder, Handle, Runtime};
use weir_os::budget::{self, Kind};
use weir_schema::limits::STACK_BYTES;

/// The most threads that run jobs.
const MAX_WORKERS: usize = 4;

/// Dropping it ends all tasks, and waits for none.
pub(super) struct Threads {
    pub(super) jobs: Handle,
    /// Only its blocking threads are used. They end when they are idle.
    pub(super) computer: Handle,
    runtimes: Vec<Runtime>,
}

impl Threads {
    /// Tokio panics if the system has no thread for it, so the start happens on a thread that may panic.
    pub(super) fn start(on_thread_start: fn()) -> io::Result<Self> {
        let starter = std::thread::Builder::new().spawn(move || {
            on_thread_start();
            Self::build(on_thread_start)
        });
        starter?.join().map_err(|_| io::Error::other("no thread can be started"))?
    }

    fn build(on_thread_start: fn()) -> io::Result<Self> {
        let half = std::thread::available_parallelism().map_or(1, |processors| processors.get().div_ceil(2));
        let jobs = Builder::new_multi_thread()
            .worker_threads(half.min(MAX_WORKERS))
            .thread_name("weir-delivery")
            .thread_keep_alive(budget::THREAD_KEEP_ALIVE)
            .thread_stack_size(STACK_BYTES)
            .on_thread_start(move || {
                on_thread_start();
                budget::join(Kind::DeliveryTraffic);
            })
            .enable_all()
            .build()?;
        let computer = Builder::new_current_thread()
            .max_blocking_threads(half + 1)
            .thread_name("weir-compute")
            .thread_stack_size(STACK_BYTES)
            .on_thread_start(move || {
                on_thread_start();
                budget::join(Kind::Delivery);
            })
            .build()?;
        Ok(Self { jobs: jobs.handle().clone(), computer: computer.handle().clone(), runtimes: vec![jobs, computer] })
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.runtimes.drain(..).for_each(Runtime::shutdown_background);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_computing_has_a_low_priority() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        let (usual, threads) = (niceness(), Threads::start(|| ()).unwrap());
        assert_eq!(threads.computer.spawn_blocking(niceness).await.unwrap(), (usual + 10).min(19));
        assert_eq!(threads.jobs.spawn(async move { niceness() }).await.unwrap(), usual);
        assert!(threads.jobs.spawn(async { budget::is_background() }).await.unwrap());
    }
}
