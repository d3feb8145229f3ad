//! The threads of services. They start at the first use, and a panic on them ends one task instead of the process.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use weir_os::budget;
use weir_schema::limits::STACK_BYTES;

/// The most threads that serve connections.
const MAX_WORKERS: usize = 8;

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// Makes every panic end the process, unless a service has caused it. The broker's state cannot be trusted after one.
pub fn abort_at_other_panics() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        if !IS_CONTAINED.get() {
            std::process::abort();
        }
    }));
}

/// Marks this thread as a service's, whose panics do not end the process.
pub(crate) fn contain_thread() {
    IS_CONTAINED.set(true);
}

/// Runs a service's `work` on a thread of the broker. Returns `None` if it panics.
pub(crate) fn contain<T>(work: impl FnOnce() -> T) -> Option<T> {
    let before = IS_CONTAINED.replace(true);
    let outcome = catch_unwind(AssertUnwindSafe(work));
    IS_CONTAINED.set(before);
    outcome.ok()
}

/// Runs `work` that may take long, such as the parsing of a schema, beside the threads that serve connections. Only a few
/// run at a time. A panic is passed on to the caller.
pub async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    static TURNS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(workers() + 1));
    let turn = TURNS.acquire().await;
    match tokio::task::spawn_blocking(move || (work(), drop(turn)).0).await.map_err(|error| error.try_into_panic()) {
        Ok(done) => done,
        Err(Ok(panic)) => resume_unwind(panic),
        // The threads are stopping, and drop the caller too.
        Err(Err(_)) => std::future::pending().await,
    }
}

/// Half of the processors: the others are left to the broker.
pub(crate) fn workers() -> usize {
    std::thread::available_parallelism().map_or(1, |processors| (processors.get() / 2).clamp(1, MAX_WORKERS))
}

/// A handle of the threads.
#[derive(Clone, Default)]
pub(crate) struct Threads(Arc<Mutex<State>>);

#[derive(Default)]
enum State {
    #[default]
    Unused,
    Running(Runtime),
    Stopped,
}

impl Threads {
    /// Starts the threads unless they run.
    pub(crate) fn runtime(&self) -> io::Result<Handle> {
        let mut state = self.0.lock();
        match &*state {
            State::Running(runtime) => Ok(runtime.handle().clone()),
            State::Stopped => Err(io::Error::other("the node is stopping")),
            State::Unused => {
                let mut builder = Builder::new_multi_thread();
                builder.worker_threads(workers()).thread_name("weir-web").thread_stack_size(STACK_BYTES).enable_all();
                builder.on_thread_start(contain_thread).thread_keep_alive(budget::THREAD_KEEP_ALIVE);
                // Tokio panics if the system has no thread for it.
                let runtime =
                    contain(|| builder.build()).ok_or_else(|| io::Error::other("no thread can be started"))??;
                let handle = runtime.handle().clone();
                *state = State::Running(runtime);
                Ok(handle)
            }
        }
    }

    /// Ends all tasks, and waits for none.
    pub(crate) fn stop(&self) {
        if let State::Running(runtime) = std::mem::replace(&mut *self.0.lock(), State::Stopped) {
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;
    use std::thread;
    use std::time::Duration;

    use super::*;

    const SIGABRT: i32 = 6;

    #[test]
    fn a_trickle_of_work_does_not_keep_a_blocking_thread() {
        let threads = Threads::default();
        let runtime = threads.runtime().unwrap();
        let blocking_thread = || runtime.block_on(runtime.spawn_blocking(|| thread::current().id())).unwrap();
        let first = blocking_thread();
        let met_new_thread = (0..40).any(|_| {
            thread::sleep(Duration::from_millis(250));
            blocking_thread() != first
        });
        assert!(met_new_thread);
    }

    /// The hook is the whole process's, so the test runs itself as a child.
    #[test]
    fn only_a_panic_outside_the_services_ends_the_process() {
        if std::env::var_os("PANICKING_CHILD").is_some() {
            abort_at_other_panics();
            let threads = Threads::default();
            let runtime = threads.runtime().unwrap();
            assert!(runtime.block_on(runtime.spawn(compute(|| panic!("in a parser")))).is_err());
            assert_eq!(contain(|| panic!("in a validator")), None::<()>);
            panic!("in the broker");
        }
        let mut child = Command::new("sh");
        child.args(["-c", "ulimit -c 0; exec \"$0\" --nocapture threads::tests::only_a_panic"]);
        let ended = child.arg(std::env::current_exe().unwrap()).env("PANICKING_CHILD", "").output().unwrap();
        assert!(String::from_utf8_lossy(&ended.stderr).contains("in the broker"), "{ended:?}");
        assert_eq!(ended.status.signal(), Some(SIGABRT));
    }
}
