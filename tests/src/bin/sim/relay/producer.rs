//! An idempotent producer. It changes brokers with requests in flight, as Java's does.

use std::collections::VecDeque;

use rand::RngExt;
use weir_broker::relay::decide::{Inlet, stand_in};

use super::channel::Channel;
use super::partition::{Batch, Partition, REPLICAS, Reply, reject};
use super::world::Surroundings;
use super::{Checked, require};

const MAX_IN_FLIGHT: usize = 5;
/// A producer soon takes a new id, because its first batch is the one that a log cannot protect.
const BATCHES_PER_ID: u8 = 8;
const METADATA_AGE_MS: i64 = 300;

#[derive(Default)]
pub(super) struct Producer {
    pub(super) channel: Channel,
    /// A zone from 3 on has no replica.
    zone: usize,
    broker: usize,
    id: u16,
    written: u8,
    acknowledged: u8,
    in_flight: VecDeque<Reply>,
    /// After an error it awaits all answers, and then sends those batches again.
    is_draining: bool,
    /// The state of its connection at each broker.
    inlets: [Inlet; 3],
    /// Whether the leader holds its next batch until the stand-in has drained.
    is_held: bool,
}

impl Producer {
    pub(super) fn new(zone: usize) -> Self {
        Self { zone, written: BATCHES_PER_ID, acknowledged: BATCHES_PER_ID, ..Self::default() }
    }

    pub(super) fn is_done(&self) -> bool {
        self.acknowledged == self.written
    }

    pub(super) fn write(&mut self, last_id: &mut u16) {
        if self.acknowledged == BATCHES_PER_ID {
            *last_id += 1;
            self.id = *last_id;
            self.written = 0;
            self.acknowledged = 0;
        }
        self.written = BATCHES_PER_ID.min(self.written + 1);
    }

    pub(super) fn on_restart(&mut self, broker: usize) {
        if broker == self.zone {
            std::mem::take(&mut self.channel).fail();
            self.is_draining = true;
        }
    }

    pub(super) fn tick(&mut self, around: &mut Surroundings, partition: &mut Partition) -> Checked {
        self.channel.tick(around, partition)?;
        // Answers take time to arrive.
        if !self.in_flight.is_empty() && around.rng.random_bool(0.2) {
            self.receive(partition)?;
        }
        self.is_draining &= !self.in_flight.is_empty();
        if around.now_ms % METADATA_AGE_MS == 0 {
            self.broker = self.route(partition);
        }
        let sequence = self.acknowledged + self.in_flight.len() as u8;
        if self.is_draining || self.in_flight.len() == MAX_IN_FLIGHT || sequence == self.written {
            return Ok(());
        }
        let is_named = self.broker == self.route(partition);
        self.is_held |= self.inlets[self.broker].on_batch(is_named.then_some(partition.routes));
        // A direct batch is appended at once here, so a stand-in has nothing to wait for.
        let would_overtake = self.broker == partition.leader && !self.channel.is_drained();
        self.is_held &= would_overtake;
        if self.is_held {
            return Ok(());
        }
        require(!(is_named && would_overtake), "a batch on the new route overtakes those on the old one")?;
        let batch = self.batch(sequence);
        let reply = Reply::default();
        self.in_flight.push_back(reply.clone());
        if self.broker == partition.leader {
            partition.produce(around.now_ms, batch, None, reply)?;
        } else if self.broker == self.zone {
            self.channel.send(around, &mut partition.brokers[self.broker], batch, reply);
        } else {
            reject(&reply);
        }
        Ok(())
    }

    fn receive(&mut self, partition: &Partition) -> Checked {
        while let Some(answer) = self.in_flight.front().and_then(|reply| reply.get().copied()) {
            self.in_flight.pop_front();
            self.is_draining |= answer.is_none();
            if let Some(offset) = answer.filter(|_| !self.is_draining) {
                let batch = self.batch(self.acknowledged);
                let is_everywhere = partition.logs.iter().all(|log| log.get(offset) == Some(&batch));
                require(is_everywhere, "a replica lacks an acknowledged batch")?;
                self.acknowledged += 1;
            }
        }
        Ok(())
    }

    fn route(&self, partition: &Partition) -> usize {
        let near = stand_in(REPLICAS[partition.leader], &REPLICAS, |broker| broker.0 as usize == self.zone);
        near.filter(|_| partition.is_relayed).map_or(partition.leader, |broker| broker.0 as usize)
    }

    fn batch(&self, sequence: u8) -> Batch {
        let [high, low] = self.id.to_be_bytes();
        [high, low, sequence]
    }
}
