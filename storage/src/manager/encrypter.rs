//! The thread that rewrites the plain segments of encrypted directories.
//!
//! It starts after a load that has found such segments, and ends when none is left. It copies at a limited rate, and
//! only while the disk has room for the copy above its reserve.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use weir_os::budget::{self, Kind};
use weir_protocol::backoff::Backoff;

use super::disk_space::{DiskSpace, Reserve};
use super::state::{Alarm, Shared};
use crate::log::{COPIED_PIECE_BYTES, Log};

/// The most bytes that are rewritten in a second.
const MAX_BYTES_PER_SECOND: i64 = 64 << 20;

/// Delay before logs are tried again that were busy, could not be read, or found no room. It doubles each time.
const FIRST_RETRY: Duration = Duration::from_secs(1);
const MAX_RETRY: Duration = Duration::from_secs(600);

/// The running thread.
pub(super) struct Encrypter {
    /// Ends the thread's waits at a stop.
    alarm: Arc<Alarm>,
    thread: JoinHandle<()>,
}

impl Encrypter {
    /// Starts the thread if it has work.
    pub(super) fn start(shared: &Arc<Shared>) -> io::Result<Option<Self>> {
        if shared.config.master_keys.is_none() || unfinished(shared).is_empty() {
            return Ok(None);
        }
        let alarm = Arc::new(Alarm::default());
        let (shared, waits) = (Arc::clone(shared), Arc::clone(&alarm));
        let thread = std::thread::Builder::new().name("weir-encrypt".to_owned()).spawn(move || run(&shared, &waits))?;
        Ok(Some(Self { alarm, thread }))
    }

    /// Tells the thread to end, and returns it.
    pub(super) fn end(self) -> JoinHandle<()> {
        self.alarm.close();
        self.thread
    }
}

fn run(shared: &Shared, alarm: &Alarm) {
    budget::join(Kind::Encryption);
    tracing::info!(partitions = unfinished(shared).len(), "encrypting the segments that are still in the clear");
    let pause = || alarm.wait(i64::from(COPIED_PIECE_BYTES) * 1000 / MAX_BYTES_PER_SECOND);
    let mut backoff = Backoff::new(FIRST_RETRY, MAX_RETRY);
    while !encrypt_all(shared, &pause) {
        if !alarm.wait(backoff.next_pause().as_millis() as i64) {
            return;
        }
    }
    tracing::info!("every segment of the partitions in service is encrypted");
}

/// Tries each log once, and calls `pause` before each piece. Returns whether no plain segment is left.
pub(super) fn encrypt_all(shared: &Shared, pause: &dyn Fn() -> bool) -> bool {
    let reserve = Reserve::of(&shared.config);
    for log in unfinished(shared).iter().take_while(|_| !shared.is_closed()) {
        let has_room = |bytes: u32| {
            DiskSpace::of(log.context().path()).is_ok_and(|space| space.headroom(reserve) >= u64::from(bytes))
        };
        if let Err(error) = log.encrypt_plain_segments(shared.now_ms(), &|left| has_room(left) && pause()) {
            tracing::warn!(partition = %log.topic_partition(), %error, "cannot encrypt a segment; it is retried");
        }
    }
    unfinished(shared).is_empty()
}

/// The logs that have plain segments, or may have some. Those of an offline directory wait for the next start.
fn unfinished(shared: &Shared) -> Vec<Arc<Log>> {
    let mut logs = shared.online();
    logs.retain(|log| !log.context().is_offline() && log.has_plain_segments().unwrap_or(true));
    logs
}
