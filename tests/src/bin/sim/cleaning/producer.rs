//! A client whose batches are numbered (idempotent), with or without transactions.
//!
//! It sends a batch again and again until that is committed, as after lost answers, and now and then one of its last
//! batches once more. The leader has to recognise what it has, whoever led before. Of those that the cleaner has removed it
//! has to recognise the last, and must write none again.

use std::collections::VecDeque;
use std::sync::Arc;

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_protocol::ids::ProducerId;
use weir_storage::producer_state::{BATCHES_TO_RETAIN, DEFAULT_PRODUCER_ID_EXPIRATION_MS};

use super::batch::{Batch, Content, Sequence};
use super::committed::Committed;
use super::maker::Maker;

/// `delivery.timeout.ms`: the time after which it gives a batch up.
const DELIVERY_TIMEOUT_MS: i64 = 120_000;

pub(super) struct Producer {
    id: ProducerId,
    is_transactional: bool,
    next_sequence: i32,
    is_in_transaction: bool,
    /// The batch or marker that is not known to be committed.
    pending: Option<Arc<Batch>>,
    /// The last committed batches, oldest first.
    recent: VecDeque<Arc<Batch>>,
}

impl Producer {
    pub(super) fn new(id: ProducerId, is_transactional: bool) -> Self {
        let (next_sequence, is_in_transaction) = (0, false);
        Self { id, is_transactional, next_sequence, is_in_transaction, pending: None, recent: VecDeque::new() }
    }

    /// The next batch or marker to send, which may have been sent before.
    pub(super) fn next(
        &mut self,
        committed: &Committed,
        maker: &mut Maker,
        now_ms: i64,
        random: &mut SmallRng,
    ) -> Arc<Batch> {
        self.settle(committed, maker);
        let gives_up = self.gives_up(now_ms);
        if let Some(pending) = &self.pending {
            return Arc::clone(pending);
        }
        if self.is_in_transaction && (gives_up || random.random_range(0..3) == 0) {
            let is_committed = !gives_up && random.random_range(0..3) > 0;
            return self.send(maker.marker(self.id, is_committed, now_ms));
        }
        if gives_up {
            *self = Self::new(maker.producer(), self.is_transactional);
        }
        // A replica that was added meanwhile may have forgotten the producer between two of its batches.
        self.recent.retain(|batch| now_ms - batch.created_ms < DEFAULT_PRODUCER_ID_EXPIRATION_MS);
        if !self.recent.is_empty() && random.random_range(0..4) == 0 {
            return Arc::clone(&self.recent[random.random_range(0..self.recent.len())]);
        }
        let sequence = Sequence { producer: self.id, first: self.next_sequence };
        let batch = maker.records(Some(sequence), self.is_transactional, now_ms, random);
        self.next_sequence += batch.offsets() as i32;
        self.is_in_transaction = self.is_transactional;
        self.send(batch)
    }

    /// What it still has to send before nothing of it is open.
    pub(super) fn finish(&mut self, committed: &Committed, maker: &mut Maker, now_ms: i64) -> Option<Arc<Batch>> {
        self.settle(committed, maker);
        let gives_up = self.gives_up(now_ms);
        if self.pending.is_none() && self.is_in_transaction {
            self.send(maker.marker(self.id, !gives_up, now_ms));
        }
        self.pending.clone()
    }

    /// The outcome of its transaction, from the coordinator's decision until the marker is known to be committed.
    pub(super) fn decision(&self) -> Option<(ProducerId, bool)> {
        match self.pending.as_ref()?.content {
            Content::Marker { is_committed } => Some((self.id, is_committed)),
            Content::Records { .. } => None,
        }
    }

    /// Drops the pending batch if it has taken too long. The coordinator never gives up its marker.
    fn gives_up(&mut self, now_ms: i64) -> bool {
        let is_late = |batch: &mut Arc<Batch>| !batch.is_marker() && now_ms - batch.created_ms >= DELIVERY_TIMEOUT_MS;
        self.pending.take_if(is_late).is_some()
    }

    fn send(&mut self, batch: Arc<Batch>) -> Arc<Batch> {
        self.pending = Some(Arc::clone(&batch));
        batch
    }

    /// Goes on if the pending batch is committed.
    fn settle(&mut self, committed: &Committed, maker: &mut Maker) {
        let Some(done) = self.pending.take_if(|pending| committed.contains(pending)) else { return };
        let Content::Marker { is_committed } = done.content else {
            self.recent.push_back(done);
            if self.recent.len() > BATCHES_TO_RETAIN {
                self.recent.pop_front();
            }
            return;
        };
        self.is_in_transaction = false;
        if !is_committed {
            // An application that aborts begins anew.
            *self = Self::new(maker.producer(), self.is_transactional);
        }
    }
}
