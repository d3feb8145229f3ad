//! A thread with an async runtime of its own, for tasks that must not wait for the tasks of other threads.
//!
//! Sleeps while its tasks wait. Dropping it ends the tasks and the thread, so a start that fails leaves none behind.

use std::io;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use tokio::runtime::{Handle, Runtime};
use tokio::sync::Notify;
use weir_os::budget::{self, Kind};

/// The thread, as its owner sees it.
pub struct RuntimeThread {
    name: &'static str,
    handle: Handle,
    stop: Arc<Notify>,
    thread: Option<JoinHandle<()>>,
}

impl RuntimeThread {
    /// Starts a thread without tasks.
    pub fn spawn(name: &'static str) -> io::Result<Self> {
        Self::spawn_with(name, || ())
    }

    /// The same for background work. The thread and its blocking threads draw on the [`budget`].
    pub fn spawn_background(name: &'static str, kind: Kind) -> io::Result<Self> {
        Self::spawn_with(name, move || budget::join(kind))
    }

    fn spawn_with(name: &'static str, on_start: impl Fn() + Copy + Send + Sync + 'static) -> io::Result<Self> {
        let stop = Arc::new(Notify::new());
        let (stopped, (give, given)) = (stop.clone(), mpsc::channel::<Runtime>());
        // The thread comes first. If it failed later, the runtime would be dropped here, which panics in an async task.
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            on_start();
            if let Ok(runtime) = given.recv() {
                runtime.block_on(stopped.notified());
            }
        })?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .thread_keep_alive(budget::THREAD_KEEP_ALIVE)
            .on_thread_start(on_start)
            .enable_all()
            .build()?;
        let handle = runtime.handle().clone();
        give.send(runtime).expect("the thread waits for its runtime");
        Ok(Self { name, handle, stop, thread: Some(thread) })
    }

    /// Starts tasks on the thread.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Ends the tasks soon, and does not wait for that.
    pub fn stop(&self) {
        self.stop.notify_one();
    }

    /// Ends the tasks soon. The thread ends by itself: one of its tasks may wait for a disk that does not answer.
    pub fn abandon(mut self) {
        self.thread = None;
    }
}

impl Drop for RuntimeThread {
    fn drop(&mut self) {
        self.stop();
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!(thread = self.name, "a thread panicked");
        }
    }
}
