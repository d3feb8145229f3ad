//! The thread that fsyncs the metadata log.
//!
//! Owns one thread and a queue of appends that wait to be durable. The thread takes all waiting appends, fsyncs once,
//! and tells openraft. The controller's thread never waits for the disk while it serves. Invariants: completions are
//! reported in the order of the appends; after a failed fsync nothing is ever reported durable again (the fsync is not
//! retried). If data has to be written before the fsync and the disk is full, the thread writes it once there is space.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use openraft::storage::IOFlushed;

use super::types::RaftTypes;
use crate::disk::metadata_log::MetadataLog;

/// Appends that may wait for their fsync; when the queue is full, the next append blocks. openraft keeps fewer in
/// flight.
const MAX_WAITING_APPENDS: usize = 4096;

/// Stack size of the flusher thread, which only calls fsync and a callback.
const STACK_BYTES: usize = 128 * 1024;

/// A handle to the fsync thread. Dropping it waits until the thread has finished the waiting appends and ended.
pub(crate) struct Flusher {
    appends: Option<SyncSender<IOFlushed<RaftTypes>>>,
    thread: Option<JoinHandle<()>>,
}

impl Flusher {
    pub(crate) fn start(log: Arc<MetadataLog>) -> io::Result<Self> {
        let (appends, waiting) = sync_channel(MAX_WAITING_APPENDS);
        let thread = std::thread::Builder::new()
            .name("metadata-flush".into())
            .stack_size(STACK_BYTES)
            .spawn(move || run(&log, &waiting))?;
        Ok(Self { appends: Some(appends), thread: Some(thread) })
    }

    /// Reports to `callback` once everything appended before this call is durable.
    pub(crate) fn flush_then(&self, callback: IOFlushed<RaftTypes>) {
        let appends = self.appends.as_ref().expect("only drop takes the queue");
        if let Err(refused) = appends.send(callback) {
            refused.0.io_completed(Err(io::Error::other("the metadata log's flusher thread has ended")));
        }
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        drop(self.appends.take());
        if let Some(thread) = self.thread.take() {
            // A panic there has been printed already, and there is nothing left to flush for.
            let _ = thread.join();
        }
    }
}

fn run(log: &MetadataLog, waiting: &Receiver<IOFlushed<RaftTypes>>) {
    let mut batch = Vec::new();
    while let Ok(first) = waiting.recv() {
        batch.push(first);
        batch.extend(waiting.try_iter());
        let result = log.disk_space().until_written_here("a flush of the log", 0, || log.flush());
        for callback in batch.drain(..) {
            callback.io_completed(
                result.as_ref().map(|_| ()).map_err(|error| io::Error::new(error.kind(), error.to_string())),
            );
        }
    }
}
