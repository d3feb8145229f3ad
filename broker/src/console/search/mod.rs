//! Searches the partitions that this broker leads, one bounded step at a time. It keeps nothing between steps.
//!
//! 1. The handler checks the right and the quotas, and queues the step. A full queue refuses it, and the client retries.
//! 2. One thread takes the steps in order. It starts at the first search, and yields the processor to all other work.
//! 3. `step` gives each partition a turn, until the step's time, bytes or room for matches are used up.
//! 4. `source` resolves the bounds and reads chunks from the disk or the bucket, and `turn` chooses them.
//!    [`weir_private::search`] finds the matches in them.

mod source;
mod step;
mod turn;

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use weir_private::Refused;
use weir_private::search::Schemas;
use weir_protocol::error_code::ErrorCode;

pub(crate) use step::{Done, Job};

/// The most steps that wait for the thread.
const MAX_QUEUED_STEPS: usize = 32;
/// The thread's priority, which is that of the cleaner.
const NICE: i32 = 10;

type Queued = (Job, oneshot::Sender<Done>);

/// The searches of one broker. Dropping it ends the thread.
#[derive(Default)]
pub(crate) struct Searches {
    schemas: OnceLock<Arc<dyn Schemas>>,
    queue: Mutex<Option<SyncSender<Queued>>>,
}

impl Searches {
    /// Sets the source of schemas, unless there is one.
    pub(crate) fn install(&self, schemas: Arc<dyn Schemas>) {
        self.schemas.get_or_init(|| schemas);
    }

    /// Queues a step. It is skipped if the receiver is dropped before its turn.
    pub(crate) fn submit(&self, job: Job) -> Result<oneshot::Receiver<Done>, Refused> {
        let schemas = self.schemas.get().ok_or_else(|| later("it is starting"))?;
        let mut queue = self.queue.lock();
        let queue = match &mut *queue {
            Some(queue) => queue,
            none => {
                none.insert(start(schemas.clone()).map_err(|_| later("it cannot start a thread: raise ulimit -u"))?)
            }
        };
        let (answer, done) = oneshot::channel();
        queue.try_send((job, answer)).map_err(|_| later("it is busy with other searches"))?;
        Ok(done)
    }
}

/// A refusal after which the client asks again.
fn later(cause: &str) -> Refused {
    Refused { code: ErrorCode::RequestTimedOut, message: cause.to_owned() }
}

fn start(schemas: Arc<dyn Schemas>) -> io::Result<SyncSender<Queued>> {
    let (queue, queued) = sync_channel(MAX_QUEUED_STEPS);
    let thread = std::thread::Builder::new().name("weir-search".to_owned()).stack_size(schemas.stack_bytes());
    // A stop does not join it: it only reads, and may wait for a disk that does not answer.
    thread.spawn(move || work(&queued, &*schemas))?;
    Ok(queue)
}

fn work(queued: &Receiver<Queued>, schemas: &dyn Schemas) {
    if let Err(error) = rustix::process::nice(NICE) {
        tracing::warn!(%error, "cannot lower the priority of the thread that searches");
    }
    for (job, answer) in queued.iter().filter(|(_, answer)| !answer.is_closed()) {
        // The client may have left meanwhile.
        let _ = answer.send(job.run(schemas));
    }
}
