//! One seed: a load without faults, then with faults, and then a rest.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::broker::Broker;
use super::partition::{Partition, REPLICAS};
use super::producer::Producer;
use super::store::{Fault, Store};
use super::{Checked, TICK_MS, require};
use crate::planted::Bug;

const FAULTS_FROM_MS: i64 = 3_000;
const REST_FROM_MS: i64 = 30_000;
/// The rest has room for the longest pause of a breaker, and for two listings after the last upload.
const END_MS: i64 = 50_000;
const PRODUCERS: usize = 12;
const STORE_FAULTS: [Fault; 5] = [Fault::Slow, Fault::Silent, Fault::Throttles, Fault::Loses, Fault::Corrupts];

/// The things that all brokers and producers share.
pub(super) struct Surroundings {
    pub(super) now_ms: i64,
    pub(super) rng: SmallRng,
    pub(super) store: Store,
    bug: Option<Bug>,
}

impl Surroundings {
    pub(super) fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }
}

#[derive(Debug)]
enum Event {
    Store(Option<Fault>),
    Switch,
    Election(usize),
    Restart(usize),
    BrokenChannels,
}

struct World {
    around: Surroundings,
    partition: Partition,
    producers: Vec<Producer>,
    last_producer_id: u16,
    min_bytes: usize,
    is_traced: bool,
}

/// Runs a seed. Returns the number of batches that followers have got through the store.
pub(crate) fn run(seed: u64, bug: Option<Bug>, is_traced: bool) -> Result<usize, String> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let min_bytes = rng.random_range(0..7_usize);
    let mut world = World {
        around: Surroundings { now_ms: 0, rng, store: Store::default(), bug },
        partition: Partition::new(min_bytes),
        producers: (0..PRODUCERS).map(|number| Producer::new(number % (REPLICAS.len() + 1))).collect(),
        last_producer_id: 0,
        min_bytes,
        is_traced,
    };
    world.live().map_err(|broken| format!("at {} ms: {broken}", world.around.now_ms))?;
    Ok(world.partition.relayed_count)
}

impl World {
    fn live(&mut self) -> Checked {
        while self.around.now_ms < END_MS {
            self.around.now_ms += TICK_MS;
            if self.around.now_ms >= REST_FROM_MS {
                self.around.store.fault = None;
            } else if self.around.rng.random_bool(0.3) {
                self.producers[self.around.rng.random_range(0..PRODUCERS)].write(&mut self.last_producer_id);
            }
            if (FAULTS_FROM_MS..REST_FROM_MS).contains(&self.around.now_ms) && self.around.rng.random_bool(0.008) {
                let event = self.draw();
                self.cause(event);
            }
            self.partition.tick(&mut self.around)?;
            for producer in &mut self.producers {
                producer.tick(&mut self.around, &mut self.partition)?;
            }
        }
        require(self.producers.iter().all(Producer::is_done), "a batch is never acknowledged")?;
        require(self.partition.relayed_count > 0, "no batch has gone through the store")?;
        require(self.partition.brokers.iter().all(|it| !it.breaker.is_tripped()), "a broker avoids a healthy store")?;
        require(self.around.store.objects.is_empty(), "objects are never deleted")
    }

    fn draw(&mut self) -> Event {
        let rng = &mut self.around.rng;
        match rng.random_range(0..10_u8) {
            0 => Event::Switch,
            1..5 if !self.partition.is_relayed => Event::Switch,
            1 => Event::Election(rng.random_range(0..REPLICAS.len())),
            2 => Event::Restart(rng.random_range(0..REPLICAS.len())),
            3..6 => Event::BrokenChannels,
            _ => Event::Store(STORE_FAULTS.get(rng.random_range(0..STORE_FAULTS.len() + 3)).copied()),
        }
    }

    fn cause(&mut self, event: Event) {
        if self.is_traced {
            println!("{} ms: {event:?}", self.around.now_ms);
        }
        match event {
            Event::Store(fault) => self.around.store.fault = fault,
            Event::Switch => {
                self.partition.is_relayed = !self.partition.is_relayed;
                self.partition.rerouted_ms = self.around.now_ms;
                if !self.around.has(Bug::IgnoreSwitch) {
                    self.partition.routes.path_switches += 1;
                }
            }
            Event::Election(leader) => {
                self.partition.elect(&self.around, leader);
                self.cause(Event::BrokenChannels);
            }
            Event::Restart(broker) => {
                self.partition.brokers[broker] = Broker::new(self.min_bytes);
                self.producers.iter_mut().for_each(|producer| producer.on_restart(broker));
                if broker == self.partition.leader {
                    self.cause(Event::Election((broker + 1) % REPLICAS.len()));
                }
            }
            Event::BrokenChannels => self.producers.iter_mut().for_each(|producer| producer.channel.fail()),
        }
    }
}
