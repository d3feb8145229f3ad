//! Holds answers back until the records below them are replicated.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};

use crate::log::client_error;
use crate::{CoordinatorLog, ParkedAnswer, Reply};

/// The end of the log that an answer waits for: everything that its shard had appended when the operation ran.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Barrier {
    pub(super) partition: PartitionIndex,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) end: Offset,
}

/// An answer on its way to a parked request.
pub(super) struct Delivery<A> {
    pub(super) request: oneshot::Sender<A>,
    pub(super) answer: A,
}

impl<A: ParkedAnswer> Delivery<A> {
    /// Sends the answer. If the client is gone, it has dropped the receiver, and the answer is lost.
    pub(super) fn send(self) {
        let _ = self.request.send(self.answer);
    }

    /// Replaces the answer by a refusal.
    pub(super) fn refused(self, code: ErrorCode) -> Self {
        Delivery { request: self.request, answer: self.answer.refused(code) }
    }
}

/// Sends answers once `barrier` is passed, or else tells their clients to look for another coordinator.
pub(super) fn send_when_replicated<A: ParkedAnswer>(
    log: &dyn CoordinatorLog,
    barrier: Option<Barrier>,
    answers: Vec<Delivery<A>>,
) {
    if answers.is_empty() {
        return;
    }
    let send = move |outcome: Result<(), ErrorCode>| {
        for delivery in answers {
            match outcome {
                Ok(()) => delivery.send(),
                Err(code) => delivery.refused(client_error(code)).send(),
            }
        }
    };
    match barrier {
        None => send(Ok(())),
        Some(barrier) => {
            log.on_replicated(barrier.partition, barrier.leader_epoch, barrier.end, Box::new(send));
        }
    }
}

/// Returns `response` once `barrier` is passed, or the result of `refuse` if it is not passed in time.
pub(super) fn reply_when_replicated<T: Send + 'static>(
    log: &Arc<dyn CoordinatorLog>,
    barrier: Option<Barrier>,
    timeout: Duration,
    response: T,
    refuse: impl FnOnce(T, ErrorCode) -> T + Send + 'static,
) -> Reply<T> {
    let Some(barrier) = barrier else { return Reply::Ready(response) };
    let (sender, receiver) = oneshot::channel();
    let callback = Box::new(move |outcome| {
        // The receiver is gone if the client is, or if the wait took too long.
        let _ = sender.send(outcome);
    });
    log.on_replicated(barrier.partition, barrier.leader_epoch, barrier.end, callback);
    Reply::Later(Box::pin(async move {
        let outcome = match tokio::time::timeout(timeout, receiver).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_dropped)) => Err(ErrorCode::NotLeaderOrFollower),
            Err(_elapsed) => Err(ErrorCode::RequestTimedOut),
        };
        match outcome {
            Ok(()) => response,
            Err(code) => refuse(response, client_error(code)),
        }
    }))
}
