//! EndTxn: decides a transaction, and completes it once its markers are written.
//!
//! With version 2 every end raises the epoch. So the epoch tells a repeated request, which has the one before, from the
//! producer's next request. With version 1 only the state does, and the request's connection (`connections`).

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{ProducerEpoch, ProducerId};

use super::{Decision, Effects, LAST_EPOCH, Now, Refusal, TransactionShard, check_producer, store};
use crate::Producer;
use crate::transaction::TransactionState::{CompleteAbort, CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
use crate::transaction::{Partitions, Transaction, TransactionVersion};

/// An EndTxn request.
#[derive(Clone, Copy, Debug)]
pub struct End<'a> {
    /// The transactional id.
    pub id: &'a str,
    /// The producer.
    pub producer: Producer,
    /// Whether to commit rather than abort.
    pub committed: bool,
    /// The protocol that the request speaks.
    pub version: TransactionVersion,
}

impl TransactionShard {
    /// Handles an EndTxn. Returns the id and the epoch for the producer's next transaction.
    pub fn end(
        &mut self,
        now: Now,
        request: End<'_>,
        unused_id: Option<ProducerId>,
        effects: &mut Effects,
    ) -> Result<Producer, Refusal> {
        let raises_epoch = request.version == TransactionVersion::Two;
        if !raises_epoch
            && !request.committed
            && let Some(entry) = self.entries.get(request.id.as_bytes()).filter(|entry| entry.is_next_begun)
        {
            // It aborts a transaction that is still empty. librdkafka sends it without awaiting the additions.
            check_producer(&entry.transaction, request.producer)?;
            return Ok(request.producer);
        }
        if let Some(ending) = self.get(request.id).filter(|it| it.state.is_ending() && !raises_epoch) {
            // It must not wait for the markers: by then the next transaction may have begun, and it would end that.
            check_producer(ending, request.producer)?;
            let is_same = (ending.state == PrepareCommit) == request.committed;
            return if is_same { Ok(ending.producer) } else { Err(ErrorCode::InvalidTxnState.into()) };
        }
        let (id, before) = self.settled(request.id)?;
        let has_ended_so = before.state == if request.committed { CompleteCommit } else { CompleteAbort };
        if raises_epoch && is_repetition(before, request.producer) {
            if has_ended_so {
                return Ok(before.producer);
            }
            // The coordinator aborted at the timeout. Kafka Streams recovers only from PRODUCER_FENCED (KAFKA-20785).
            return Err(if request.committed { ErrorCode::ProducerFenced } else { ErrorCode::InvalidTxnState }.into());
        }
        check_producer(before, request.producer)?;
        if !raises_epoch && has_ended_so {
            return Ok(before.producer);
        }
        // With version 2 a producer cannot know whether a leader has added a partition, so it may always abort.
        if before.state != Ongoing && (request.committed || !raises_epoch) {
            return Err(ErrorCode::InvalidTxnState.into());
        }
        assert!(!before.state.is_ending(), "a decision is never changed");
        let mut after = Transaction {
            state: if request.committed { PrepareCommit } else { PrepareAbort },
            updated_ms: now.wall_ms,
            started_ms: if before.state == Ongoing { before.started_ms } else { now.wall_ms },
            version: request.version,
            ..before.clone()
        };
        if raises_epoch {
            raise_epoch(&mut after, true);
            if before.producer.epoch.get() >= LAST_EPOCH {
                after.next_id = Some(unused_id.ok_or(Refusal::NeedsProducerId)?);
            }
        }
        let next = after.next_id.map_or(after.producer, |id| Producer { id, epoch: ProducerEpoch(0) });
        store(id, before, after, effects);
        Ok(next)
    }

    /// Whether this shard waits for the markers of `decision`.
    pub fn awaits(&self, decision: &Decision) -> bool {
        let is_decided = |it: &Transaction| it.state.is_ending() && it.producer == decision.producer;
        decision.shard == self.number && self.get(&decision.id).is_some_and(is_decided)
    }

    /// Notes that every marker of `decision` is replicated.
    pub fn complete(
        &mut self,
        now: Now,
        decision: &Decision,
        unused_id: Option<ProducerId>,
        effects: &mut Effects,
    ) -> Result<(), Refusal> {
        let Some(before) = self.get(&decision.id).filter(|_| self.awaits(decision)) else { return Ok(()) };
        let mut after = Transaction {
            state: if decision.committed { CompleteCommit } else { CompleteAbort },
            next_id: None,
            partitions: Partitions::default(),
            updated_ms: now.wall_ms,
            client: before.client.clone(),
            ..*before
        };
        if before.producer.epoch.get() > LAST_EPOCH {
            // An abort by the coordinator has chosen no next id (KAFKA-20090).
            let id = before.next_id.or(unused_id).ok_or(Refusal::NeedsProducerId)?;
            after.producer = Producer { id, epoch: ProducerEpoch(0) };
            after.previous_id = Some(before.producer.id);
        }
        store(&decision.id, before, after, effects);
        Ok(())
    }
}

/// Whether `producer` has the epoch with which the last transaction was ended.
fn is_repetition(transaction: &Transaction, producer: Producer) -> bool {
    let (current, epoch) = (transaction.producer, producer.epoch.get());
    let is_before = if current.id == producer.id {
        epoch.checked_add(1) == Some(current.epoch.get())
    } else {
        transaction.previous_id == Some(producer.id) && epoch == LAST_EPOCH && current.epoch.get() == 0
    };
    // The epoch of a producer that a successor has fenced is not remembered.
    is_before
        && transaction.last_epoch == Some(producer.epoch)
        && matches!(transaction.state, CompleteCommit | CompleteAbort)
}

/// An open transaction, aborted by the coordinator. The markers raise the epoch, so that no late batch is accepted.
/// `may_go_on` says whether its producer may ask for the new epoch, or has a successor.
pub(super) fn fenced(now: Now, open: &Transaction, may_go_on: bool) -> Transaction {
    let mut aborted =
        Transaction { state: PrepareAbort, updated_ms: now.wall_ms, version: TransactionVersion::Two, ..open.clone() };
    raise_epoch(&mut aborted, may_go_on);
    aborted
}

fn raise_epoch(transaction: &mut Transaction, may_go_on: bool) {
    let epoch = transaction.producer.epoch;
    transaction.producer.epoch = ProducerEpoch(epoch.get().saturating_add(1));
    (transaction.previous_id, transaction.last_epoch) = (None, may_go_on.then_some(epoch));
}
