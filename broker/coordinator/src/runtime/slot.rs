//! The state of one partition in the runtime: led elsewhere, being loaded, led here, or led here and cut off.

use ahash::AHashMap;
use parking_lot::MutexGuard;
use tokio::sync::oneshot;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_storage::log::Admission;

use super::batches;
use super::loading::Loading;
use super::release::Delivery;
use crate::clock::Now;
use crate::log::client_error;
use crate::transactional::Transactional;
use crate::{CoordinatorLog, CoordinatorShard, Effects, Marker, ParkedAnswer, Producer, Ticket};

/// Each slot is behind its own mutex, which is held only briefly. It is tiny unless the partition is led here.
pub(super) enum Slot<S: CoordinatorShard> {
    /// Another broker runs this shard.
    Absent,
    /// The log of this epoch is being read, or is to be read again.
    Loading(Loading),
    /// This broker ran the shard in this epoch, and is cut off. If it turns out that it still leads, the log is read
    /// again.
    CutOff { leader_epoch: LeaderEpoch },
    /// This broker runs the shard.
    Active(Box<ActiveShard<S>>),
}

/// A shard, and the state that the runtime keeps for it.
pub(super) struct ActiveShard<S: CoordinatorShard> {
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) core: S,
    /// Parked requests. There are as many as the core has tickets, so its own limits bound their number.
    pub(super) waiting: AHashMap<Ticket, oneshot::Sender<S::Answer>>,
    /// The offset after the last record that was replayed.
    pub(super) log_end: Offset,
}

/// Answers to parked requests, sent once the shard is unlocked.
pub(super) struct Outcome<A> {
    /// Answers to send once everything that the shard has appended is replicated.
    pub(super) when_replicated: Vec<Delivery<A>>,
    /// Refusals, which are sent at once.
    pub(super) at_once: Vec<Delivery<A>>,
}

impl<A> Default for Outcome<A> {
    fn default() -> Self {
        Outcome { when_replicated: Vec::new(), at_once: Vec::new() }
    }
}

/// Records that are not in the log, and the reason.
struct Refused<R> {
    code: ErrorCode,
    records: Vec<R>,
}

impl<S: CoordinatorShard> Slot<S> {
    /// Puts `next` into the slot. Requests that wait at the previous shard are told to look for their coordinator.
    pub(super) fn replace(mut locked: MutexGuard<'_, Slot<S>>, next: Slot<S>, now: Now) {
        debug_assert!(
            next.leader_epoch().is_none_or(|epoch| locked.leader_epoch() <= Some(epoch)),
            "a shard returns to an earlier leader epoch"
        );
        let before = std::mem::replace(&mut *locked, next);
        drop(locked);
        if let Slot::Active(shard) = before {
            shard.retire(now);
        }
    }

    /// The leader epoch in which this broker runs the shard, or is about to.
    pub(super) fn leader_epoch(&self) -> Option<LeaderEpoch> {
        match self {
            Slot::Absent => None,
            Slot::Loading(loading) => Some(loading.leader_epoch),
            Slot::CutOff { leader_epoch } => Some(*leader_epoch),
            Slot::Active(shard) => Some(shard.leader_epoch),
        }
    }

    /// The shard, or the error for clients if there is none.
    pub(super) fn active(&mut self) -> Result<&mut ActiveShard<S>, ErrorCode> {
        match self {
            Slot::Absent | Slot::CutOff { .. } => Err(ErrorCode::NotCoordinator),
            Slot::Loading(_) => Err(ErrorCode::CoordinatorLoadInProgress),
            Slot::Active(shard) => Ok(shard),
        }
    }
}

impl<S: CoordinatorShard> ActiveShard<S> {
    /// Appends the records that an operation emits, and replays them at their offsets. If the log refuses them, the
    /// requests concerned are refused, the core takes back what the records stood for, and the refusal is returned; the
    /// shard goes on.
    pub(super) fn perform(
        &mut self,
        log: &dyn CoordinatorLog,
        partition: PartitionIndex,
        now: Now,
        effects: Effects<S>,
        outcome: &mut Outcome<S::Answer>,
    ) -> Result<(), ErrorCode> {
        let max_batch_bytes = effects.max_batch_bytes();
        let persisted = match effects.transactional {
            None => self.persist(log, partition, max_batch_bytes, now, effects.records, None),
            Some(Transactional::Records(producer, admission)) => {
                self.persist(log, partition, max_batch_bytes, now, effects.records, Some((producer, admission)))
            }
            Some(Transactional::End(marker)) => {
                debug_assert!(effects.records.is_empty(), "records beside a marker would not be written");
                self.persist_marker(log, partition, now, marker).map_err(|code| Refused { code, records: Vec::new() })
            }
        };
        let Err(refused) = persisted else {
            outcome.when_replicated.extend(self.deliveries(effects.answers));
            return Ok(());
        };
        let told = client_error(refused.code);
        outcome.at_once.extend(self.deliveries(effects.answers).map(|delivery| delivery.refused(told)));
        let mut taken_back = Effects::default();
        self.core.on_refused(now, told, refused.records, &mut taken_back);
        outcome.at_once.extend(self.deliveries(taken_back.answers));
        Err(refused.code)
    }

    fn persist(
        &mut self,
        log: &dyn CoordinatorLog,
        partition: PartitionIndex,
        max_batch_bytes: usize,
        now: Now,
        records: Vec<S::Record>,
        transaction: Option<(Producer, Admission)>,
    ) -> Result<(), Refused<S::Record>> {
        if records.is_empty() {
            return Ok(());
        }
        let (producer, admission) = transaction.unzip();
        let admission = admission.unwrap_or(Admission::Unchecked);
        let batches = match batches::encode(&records, producer, max_batch_bytes, now.wall_ms) {
            Ok(batches) => batches,
            Err(error) => {
                let topic = S::TOPIC.name;
                tracing::error!(topic, partition = partition.0, %error, "a coordinator's records could not be encoded");
                return Err(Refused { code: error.code(), records });
            }
        };
        let mut records = records.into_iter();
        for batch in batches {
            let mut offset = match log.append_admitted(partition, self.leader_epoch, batch.bytes, &admission) {
                Ok(first) => first,
                Err(code) => return Err(Refused { code, records: records.collect() }),
            };
            for record in records.by_ref().take(batch.record_count) {
                self.core.replay(offset, producer.map(|producer| producer.id), record);
                offset = offset + 1;
            }
            self.log_end = offset;
        }
        debug_assert_eq!(records.len(), 0, "records are confirmed that no batch holds");
        Ok(())
    }

    fn persist_marker(
        &mut self,
        log: &dyn CoordinatorLog,
        partition: PartitionIndex,
        now: Now,
        marker: Marker,
    ) -> Result<(), ErrorCode> {
        let batch = marker.to_batch(now.wall_ms).map_err(|_| ErrorCode::UnknownServerError)?;
        self.log_end = log.append_admitted(partition, self.leader_epoch, batch, &marker.admission())? + 1;
        self.core.replay_end_transaction(marker.producer.id, marker.committed);
        Ok(())
    }

    /// Pairs each answer with its request.
    fn deliveries(&mut self, answers: Vec<S::Answer>) -> impl Iterator<Item = Delivery<S::Answer>> {
        let waiting = &mut self.waiting;
        answers.into_iter().filter_map(|answer| {
            let request = waiting.remove(&answer.ticket())?;
            Some(Delivery { request, answer })
        })
    }

    /// Tells the clients of parked requests to look for their coordinator.
    fn retire(mut self, now: Now) {
        let mut effects = Effects::default();
        self.core.on_unloaded(now, ErrorCode::NotCoordinator, &mut effects);
        self.deliveries(effects.answers).for_each(Delivery::send);
    }
}
