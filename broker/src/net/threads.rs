//! The network threads: the handles through which acceptors give them connections, and the replacement of threads that
//! a disk blocks.
//!
//! A thread appends where it receives, so a disk that does not answer blocks every thread that writes to it. The
//! broker's lifecycle detects such a disk and calls [`SuperviseThreads::replace_held`]: the connections of a blocked
//! thread are hung up, and another thread takes its place. The blocked thread ends when its disk answers, because
//! acceptors hand it no more connections. Kafka's network threads touch no disk. Its request handlers do, and their
//! number stays as configured, blocked or not.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};

use super::acceptor::{Acceptor, ThreadHandle};
use super::config::NetworkConfig;
use super::connection_quota::ConnectionQuota;
use super::handler::Handler;
use super::listener::Listener;
use super::memory_budget::MemoryBudget;
use super::metrics::NetworkMetrics;
use super::network_thread::{self, Arrival, MAX_HANDED_OVER, ThreadSetup};
use super::open_sockets::OpenSockets;
use super::thread_load::{HeldWatch, ThreadLoad};

/// The most threads that a process replaces. Further blocked threads wait for their disks.
const MAX_REPLACED: usize = 256;

/// Supervises the network threads.
pub trait SuperviseThreads: Send + Sync {
    /// Checks every thread at `now`. Must be called regularly, so that it is known how long a thread has been at the
    /// same request.
    fn look(&self, now: Instant);

    /// Replaces every thread that has been at the same request for `patience`. Returns their number.
    fn replace_held(&self, now: Instant, patience: Duration) -> usize;
}

/// Supervises the threads of several networks.
impl SuperviseThreads for Vec<Arc<dyn SuperviseThreads>> {
    fn look(&self, now: Instant) {
        self.iter().for_each(|threads| threads.look(now));
    }

    fn replace_held(&self, now: Instant, patience: Duration) -> usize {
        self.iter().map(|threads| threads.replace_held(now, patience)).sum()
    }
}

/// The parts that every thread is created with.
pub(super) struct Parts<H> {
    pub(super) config: Arc<NetworkConfig>,
    pub(super) handler: Arc<H>,
    pub(super) listeners: Vec<Arc<Listener>>,
    pub(super) quota: Arc<ConnectionQuota>,
    pub(super) metrics: Arc<NetworkMetrics>,
    pub(super) memory: Arc<MemoryBudget>,
    pub(super) stop: watch::Receiver<Option<tokio::time::Instant>>,
}

/// The network threads.
pub(super) struct NetworkThreads<H> {
    parts: Parts<H>,
    handles: Arc<ArcSwap<Vec<ThreadHandle>>>,
    running: Mutex<Running>,
}

#[derive(Default)]
struct Running {
    threads: Vec<(JoinHandle<()>, HeldWatch)>,
    replaced: usize,
}

impl<H: Handler> NetworkThreads<H> {
    /// Starts the configured number of threads.
    pub(super) fn start(parts: Parts<H>) -> io::Result<Self> {
        let (handles, receivers): (Vec<_>, Vec<_>) =
            (0..parts.metrics.threads.len()).map(|index| handle(&parts.metrics, index)).unzip();
        let threads = Self { parts, handles: Arc::new(ArcSwap::from_pointee(handles)), running: Mutex::default() };
        for (index, accepted) in receivers.into_iter().enumerate() {
            let thread = threads.spawn(index, accepted)?;
            threads.running.lock().threads.push((thread, HeldWatch::default()));
        }
        Ok(threads)
    }

    /// Starts the thread at `index`. Connections fill the threads from the first, so the acceptors run on the last,
    /// where they disturb least.
    fn spawn(&self, index: usize, accepted: mpsc::Receiver<Arrival>) -> io::Result<JoinHandle<()>> {
        let Parts { config, handler, metrics, memory, stop, .. } = &self.parts;
        let setup = ThreadSetup {
            index,
            config: Arc::clone(config),
            handler: Arc::clone(handler),
            metrics: Arc::clone(&metrics.threads[index]),
            load: Arc::clone(&self.handles.load()[index].load),
            memory: Arc::clone(memory),
            accepted,
            stop: stop.clone(),
        };
        let is_last = index + 1 == metrics.threads.len();
        let acceptors = if is_last { self.acceptors() } else { Vec::new() };
        let also = move || acceptors.into_iter().for_each(|acceptor| drop(tokio::task::spawn_local(acceptor.run())));
        network_thread::spawn(setup, also)
    }

    /// The first thread, for connections that no acceptor places.
    pub(super) fn first(&self) -> ThreadHandle {
        self.handles.load()[0].clone()
    }

    fn acceptors(&self) -> Vec<Acceptor> {
        let acceptor = |listener: &Arc<Listener>| Acceptor {
            listener: Arc::clone(listener),
            quota: Arc::clone(&self.parts.quota),
            threads: Arc::clone(&self.handles),
            stop: self.parts.stop.clone(),
        };
        self.parts.listeners.iter().map(acceptor).collect()
    }

    /// Replaces the thread at `index`. Its connections are hung up last, when the new thread can take them over.
    fn replace(&self, index: usize) -> io::Result<JoinHandle<()>> {
        let held = self.handles.load()[index].clone();
        let (handle, accepted) = handle(&self.parts.metrics, index);
        self.handles.rcu(|handles| {
            let mut handles = Vec::clone(handles);
            handles[index] = handle.clone();
            handles
        });
        drop(handle);
        let thread = self.spawn(index, accepted);
        let connections = held.sockets.hang_up();
        tracing::warn!(
            thread = index,
            connections,
            "a network thread is blocked by a disk that does not answer: its connections are closed, and another thread replaces it"
        );
        thread
    }

    /// Waits until every thread has ended, except for those that were replaced.
    pub(super) fn join(&self) {
        for (thread, _) in self.running.lock().threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a network thread panicked");
            }
        }
    }
}

impl<H: Handler> SuperviseThreads for NetworkThreads<H> {
    fn look(&self, now: Instant) {
        let handles = self.handles.load();
        for (handle, (_, watch)) in handles.iter().zip(&mut self.running.lock().threads) {
            watch.look(now, &handle.load, &handle.metrics);
        }
    }

    fn replace_held(&self, now: Instant, patience: Duration) -> usize {
        let mut running = self.running.lock();
        let mut count = 0;
        for index in 0..running.threads.len() {
            if running.replaced >= MAX_REPLACED || !running.threads[index].1.is_held(now, patience) {
                continue;
            }
            match self.replace(index) {
                Ok(thread) => {
                    // The handle of the blocked thread is dropped, so that a stop does not wait for it.
                    running.threads[index] = (thread, HeldWatch::default());
                    running.replaced += 1;
                    count += 1;
                }
                Err(error) => tracing::error!(%error, "a network thread that a disk blocks could not be replaced"),
            }
        }
        count
    }
}

fn handle(metrics: &NetworkMetrics, index: usize) -> (ThreadHandle, mpsc::Receiver<Arrival>) {
    let (accepted, receiver) = mpsc::channel(MAX_HANDED_OVER);
    let handle = ThreadHandle {
        accepted,
        metrics: Arc::clone(&metrics.threads[index]),
        load: Arc::new(ThreadLoad::new()),
        sockets: Arc::new(OpenSockets::default()),
    };
    (handle, receiver)
}
