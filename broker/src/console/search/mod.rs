//! Searches the partitions that this broker leads, one bounded step at a time. It keeps nothing between steps.
//!
//! 1. The handler checks the right and the quotas, and queues the step. A full queue refuses it, and the client retries.
//!    A user with hardly any waiting steps gets in all the same.
//! 2. One thread takes the steps in order. It starts at the first search, and gives way to requests.
//! 3. `step` gives each partition a turn, until the step's time, bytes or room for matches are used up.
//! 4. `source` resolves the bounds and reads chunks from the disk or the bucket, and `turn` chooses them.
//!    [`weir_private::search`] finds the matches in them.

mod source;
mod step;
mod turn;

use std::collections::HashMap;
use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::oneshot;
use weir_os::budget::{self, Kind};
use weir_private::Refused;
use weir_private::search::Schemas;
use weir_protocol::error_code::ErrorCode;

pub(crate) use step::{Done, Job};

/// The most steps that wait for the thread.
const MAX_QUEUED_STEPS: usize = 128;
/// The waiting steps from which only [`RESERVED_STEPS`] are accepted.
const SHARED_STEPS: usize = 32;
/// The steps that each user may have waiting, however many the others have.
const RESERVED_STEPS: usize = 2;

type Queued = (Job, oneshot::Sender<Done>, Place);
/// The number of waiting steps of each user who has any.
type Waiting = Arc<Mutex<HashMap<String, usize>>>;

/// The searches of one broker. Dropping it ends the thread.
#[derive(Default)]
pub struct Searches {
    schemas: OnceLock<Arc<dyn Schemas>>,
    queue: Mutex<Option<SyncSender<Queued>>>,
    waiting: Waiting,
}

impl Searches {
    /// Sets the source of schemas, unless there is one.
    pub fn install(&self, schemas: Arc<dyn Schemas>) {
        self.schemas.get_or_init(|| schemas);
    }

    /// Queues a step of `user`. It is skipped if the receiver is dropped before its turn.
    pub(crate) fn submit(&self, user: &str, job: Job) -> Result<oneshot::Receiver<Done>, Refused> {
        let schemas = self.schemas.get().ok_or_else(|| later("it is starting"))?;
        let mut queue = self.queue.lock();
        let queue = match &mut *queue {
            Some(queue) => queue,
            none => {
                none.insert(start(schemas.clone()).map_err(|_| later("it cannot start a thread: raise ulimit -u"))?)
            }
        };
        let (answer, done) = oneshot::channel();
        let busy = || later("it is busy with other searches");
        let place = Place::take(&self.waiting, user).ok_or_else(busy)?;
        queue.try_send((job, answer, place)).map_err(|_| busy())?;
        Ok(done)
    }
}

/// Counts one step as waiting, until it is dropped.
struct Place {
    waiting: Waiting,
    user: String,
}

impl Place {
    fn take(waiting: &Waiting, user: &str) -> Option<Self> {
        let mut counts = waiting.lock();
        let own = counts.get(user).copied().unwrap_or(0);
        if own >= RESERVED_STEPS && counts.values().sum::<usize>() >= SHARED_STEPS {
            return None;
        }
        counts.insert(user.to_owned(), own + 1);
        Some(Self { waiting: waiting.clone(), user: user.to_owned() })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut counts = self.waiting.lock();
        if let Some((user, count @ 2..)) = counts.remove_entry(&self.user) {
            counts.insert(user, count - 1);
        }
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
    budget::join(Kind::Search);
    for (job, answer, place) in queued.iter().filter(|(_, answer, _)| !answer.is_closed()) {
        drop(place);
        // The client may have left meanwhile.
        let _ = answer.send(job.run(schemas));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_who_fills_the_queue_keeps_no_other_out() {
        let waiting = Waiting::default();
        let all_of = |user| Vec::from_iter(std::iter::from_fn(|| Place::take(&waiting, user)));
        let places = [all_of("greedy"), all_of("other")];
        assert_eq!(places.each_ref().map(Vec::len), [SHARED_STEPS, RESERVED_STEPS]);
        drop(places);
        assert!(waiting.lock().is_empty());
    }
}
