//! A [`RuntimeThread`] that starts at its first use, so that a feature has no thread on a node that never uses it.
//!
//! A start that fails is logged, and the next use tries again.

use std::pin::Pin;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::runtime_thread::RuntimeThread;

/// The thread, as its owner sees it. Dropping it ends the tasks and the thread, and no later use starts it.
pub struct LazyThread(LazyHandle);

/// The thread, as its users see it.
#[derive(Clone)]
pub struct LazyHandle {
    name: &'static str,
    state: Arc<Mutex<State>>,
}

enum State {
    /// With the task that the thread will begin with.
    Unused(Option<Pin<Box<dyn Future<Output = ()> + Send>>>),
    Running(RuntimeThread),
    Ended,
}

impl LazyThread {
    /// A thread without tasks.
    pub fn new(name: &'static str) -> Self {
        Self(LazyHandle { name, state: Arc::new(Mutex::new(State::Unused(None))) })
    }

    /// A thread that runs `task` once it has started.
    pub fn with_task(name: &'static str, task: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(LazyHandle { name, state: Arc::new(Mutex::new(State::Unused(Some(Box::pin(task))))) })
    }

    pub fn handle(&self) -> &LazyHandle {
        &self.0
    }

    /// See [`RuntimeThread::abandon`].
    pub fn abandon(self) {
        if let State::Running(thread) = self.end() {
            thread.abandon();
        }
    }

    /// Returns the last state, to be dropped without the lock: the thread's own tasks may wait for that.
    fn end(&self) -> State {
        std::mem::replace(&mut *self.0.state.lock(), State::Ended)
    }
}

impl Drop for LazyThread {
    fn drop(&mut self) {
        drop(self.end());
    }
}

impl LazyHandle {
    /// Starts the thread unless it runs, and returns its runtime. `None` if it has ended or cannot start.
    pub fn start(&self) -> Option<Handle> {
        let mut state = self.state.lock();
        let first_task = match &mut *state {
            State::Unused(first_task) => first_task,
            State::Running(thread) => return Some(thread.handle().clone()),
            State::Ended => return None,
        };
        let log = |error: &std::io::Error| {
            tracing::error!(thread = self.name, %error, "cannot start a thread: raise the limits (ulimit -u, ulimit -n)");
        };
        let thread = RuntimeThread::spawn(self.name).inspect_err(log).ok()?;
        let runtime = thread.handle().clone();
        if let Some(task) = first_task.take() {
            runtime.spawn(task);
        }
        *state = State::Running(thread);
        Some(runtime)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{TryRecvError, channel};

    use super::*;

    #[test]
    fn the_task_runs_from_the_first_use_on_the_named_thread() {
        let (tell, told) = channel();
        let task = async move { tell.send(std::thread::current().name().map(str::to_owned)).unwrap() };
        let thread = LazyThread::with_task("lazy", task);
        assert_eq!(told.try_recv(), Err(TryRecvError::Empty));
        assert!(thread.handle().start().is_some());
        assert_eq!(told.recv().unwrap().as_deref(), Some("lazy"));
    }

    #[test]
    fn a_thread_that_has_ended_unused_drops_its_task_and_never_starts() {
        let (tell, told) = channel();
        let thread = LazyThread::with_task("lazy", async move { tell.send(()).unwrap() });
        let handle = thread.handle().clone();
        drop(thread);
        assert!(handle.start().is_none());
        assert_eq!(told.try_recv(), Err(TryRecvError::Disconnected));
    }
}
