//! Keeps the large transfers of background work with one store within the budget of bytes in flight.
//!
//! Each is a task of its own. A caller may stop polling some reads while it awaits another transfer, or a disk, and those
//! reads would otherwise keep their room for good.

use std::sync::Arc;

use tokio::sync::{Mutex, Notify};
use tokio::task::JoinSet;
use weir_os::budget::{self, Flow, InFlight, SLICE_BYTES};

use crate::error::BucketError;

/// The transfers of one [`Flow`].
#[derive(Debug, Default)]
pub(crate) struct Transfers {
    flow: Arc<Flow>,
    /// Held by the first transfer that waits for room.
    queue: Mutex<()>,
    ended: Notify,
}

impl Transfers {
    /// Runs `transfer` once there is room. A small one does not wait, nor does one on a thread that serves requests.
    pub(crate) async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        bytes: u64,
        transfer: impl Future<Output = Result<T, BucketError>> + Send + 'static,
    ) -> Result<T, BucketError> {
        let transfer = Box::pin(transfer);
        if bytes <= SLICE_BYTES as u64 || !budget::is_background() {
            return transfer.await;
        }
        let transfers = self.clone();
        // Dropping the set cancels the transfer.
        let mut task = JoinSet::new();
        task.spawn(async move {
            let _turn = transfers.turn(bytes).await;
            transfer.await
        });
        let ended = task.join_next().await.expect("the set has a task");
        ended.map_err(|error| BucketError::Invalid(format!("a transfer was interrupted: {error}")))?
    }

    async fn turn(&self, bytes: u64) -> Turn<'_> {
        let _first = self.queue.lock().await;
        while self.flow.room_bytes() == 0 {
            self.ended.notified().await;
        }
        Turn { in_flight: Some(self.flow.begin(bytes)), ended: &self.ended }
    }
}

struct Turn<'a> {
    in_flight: Option<InFlight>,
    ended: &'a Notify,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        drop(self.in_flight.take());
        self.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;
    use tokio::task::yield_now;
    use weir_os::budget::Kind;

    use super::*;

    const HUGE: u64 = u64::MAX;

    fn in_background(test: impl Future<Output = ()> + Send + 'static) {
        let thread = std::thread::spawn(|| {
            budget::join(Kind::Bucket);
            weir_client::one_thread_runtime().unwrap().block_on(test);
        });
        thread.join().unwrap();
    }

    #[test]
    fn a_silent_store_delays_only_its_own_large_transfers_until_they_are_cancelled() {
        in_background(async {
            let [silent, other] = [(); 2].map(|()| Arc::new(Transfers::default()));
            let mut stuck = Box::pin(silent.run::<()>(HUGE, pending()));
            let mut next = Box::pin(silent.run(HUGE, ready(Ok(()))));
            for _ in 0..3 {
                assert!((&mut stuck).now_or_never().is_none() && (&mut next).now_or_never().is_none());
                other.run(HUGE, ready(Ok(()))).await.unwrap();
                silent.run(1, ready(Ok(()))).await.unwrap();
            }
            drop(stuck);
            next.await.unwrap();
        });
    }

    #[test]
    fn a_transfer_that_its_caller_no_longer_polls_frees_its_room() {
        in_background(async {
            let transfers = Arc::new(Transfers::default());
            let mut neglected = Box::pin(transfers.run(HUGE, yield_now().map(Ok)));
            assert!((&mut neglected).now_or_never().is_none());
            transfers.run(HUGE, ready(Ok(()))).await.unwrap();
        });
    }

    #[test]
    fn a_request_never_waits_for_room() {
        let transfers = Arc::new(Transfers::default());
        let _all = transfers.flow.begin(HUGE);
        assert!(transfers.run(HUGE, ready(Ok(()))).now_or_never().is_some());
    }
}
