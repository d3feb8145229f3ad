//! A Produce to a log directory that is at its limit of unflushed bytes.
//!
//! The request waits until the directory's flusher has caught up, and so do the later requests of its connection. The
//! network thread serves other connections meanwhile.

use tokio::time::{Instant, timeout_at};
use weir_protocol::error_code::ErrorCode;

use super::{Produce, response_of};
use crate::net::Dispatch;
use crate::partition::PartitionError;

const TOO_SLOW: &str = "the leader's disk is slower than its producers: nothing was appended";

impl Produce {
    /// Calls `then` once the directories of all parts are below their limits. Parts that still wait at the request's timeout fail.
    #[inline]
    pub(in crate::api) fn below_unflushed_limit(self, then: impl FnOnce(Self) -> Dispatch + 'static) -> Dispatch {
        if self.call.node.partitions.local().is_at_unflushed_limit()
            && self.partitions().any(|partition| partition.is_at_unflushed_limit())
        {
            return self.when_flushed(then);
        }
        then(self)
    }

    #[cold]
    fn when_flushed(mut self, then: impl FnOnce(Self) -> Dispatch + 'static) -> Dispatch {
        let turn = self.call.connection.hold_later_requests();
        let deadline = Instant::now() + self.timeout();
        Dispatch::Waiting(Box::pin(async move {
            for part in self.topics.iter_mut().flat_map(|topic| &mut topic.parts) {
                let Ok(partition) = part.partition.clone() else { continue };
                let below_limit = partition.until_below_unflushed_limit();
                if self.acks == 0 {
                    // The producer would not learn of a failure.
                    below_limit.await;
                } else if timeout_at(deadline, below_limit).await.is_err() {
                    part.partition = Err(partition.refuse(PartitionError::new(ErrorCode::RequestTimedOut, TOO_SLOW)));
                }
            }
            drop(turn);
            response_of(then(self)).await
        }))
    }
}
