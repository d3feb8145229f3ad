//! Places new replicas: spreads them over zones first, then over brokers, then over their log directories.
//!
//! Owns [`ReplicaPlacer`], the counterpart of Kafka's `StripedReplicaPlacer`. The leaders of successive partitions
//! rotate over zones and, within a zone, over brokers. No broker holds two replicas of a partition, and no zone holds
//! two before every zone holds one. A fenced broker never leads, and is used only if its zone has no other. The seed of
//! the starting point is an argument.
//!
//! If a broker has several directories, Kafka lets the broker choose one. Here the placer chooses, each of the broker's
//! directories in turn, so that the image is right from the first record.

use std::collections::BTreeMap;
use std::sync::Arc;

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use super::ApiError;
use crate::image::{DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Fleet, MetadataImage};

/// The brokers and directories of one partition's replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Placement {
    pub(super) replicas: Vec<BrokerId>,
    pub(super) directories: Vec<Uuid>,
}

/// Directory of a replica that a request assigned to a broker: the broker's only directory, or unassigned if the broker
/// has several and must choose.
pub(super) fn default_directory(image: &MetadataImage, broker: BrokerId) -> Uuid {
    match image.broker(broker).map(|broker| broker.log_dirs.as_slice()) {
        None | Some([]) => DIRECTORY_MIGRATING,
        Some([only]) => *only,
        Some(_) => DIRECTORY_UNASSIGNED,
    }
}

/// Places partitions one after the other.
pub(super) struct ReplicaPlacer {
    random: Random,
    zones: Vec<Zone>,
    /// Index of the zone at which the next partition's replicas start.
    zone_offset: usize,
    /// Number of partitions placed since the last shuffle.
    epoch: usize,
    brokers: usize,
    unfenced_brokers: usize,
    directories: BTreeMap<BrokerId, DirectoryTurns>,
}

impl ReplicaPlacer {
    /// Makes a placer over the brokers of an image. Brokers that are cordoned, or that serverless mode removes, get
    /// no replicas. One in controlled shutdown counts as fenced, because it cannot lead.
    pub(super) fn new(image: &MetadataImage, seed: u64) -> Self {
        let mut random = Random::new(seed);
        let mut zones: BTreeMap<Option<Arc<str>>, Zone> = BTreeMap::new();
        let mut directories = BTreeMap::new();
        let (mut brokers, mut unfenced_brokers) = (0, 0);
        let fleet = Fleet::of(image);
        for broker in image.brokers().filter(|broker| !broker.is_cordoned() && !fleet.is_departing(broker.id)) {
            let usable: Vec<Uuid> = broker.uncordoned_log_dirs().copied().collect();
            let zone = zones.entry(broker.rack.clone()).or_default();
            brokers += 1;
            if broker.is_active() {
                unfenced_brokers += 1;
                zone.unfenced.brokers.push(broker.id);
            } else {
                zone.fenced.brokers.push(broker.id);
            }
            let next = random.below(usable.len());
            directories.insert(broker.id, DirectoryTurns { directories: usable, next });
        }
        let mut zones: Vec<Zone> = zones.into_values().collect();
        for zone in &mut zones {
            zone.fenced.offset = random.below(zone.fenced.brokers.len());
            zone.unfenced.offset = random.below(zone.unfenced.brokers.len());
        }
        let zone_offset = random.below(zones.len());
        Self { random, zones, zone_offset, epoch: 0, brokers, unfenced_brokers, directories }
    }

    /// Checks whether partitions with this many replicas can be placed at all.
    pub(super) fn check(&self, replication_factor: i16) -> Result<(), ApiError> {
        let refuse = |message: String| Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message));
        if replication_factor <= 0 {
            return refuse(format!(
                "Invalid replication factor {replication_factor}: the replication factor must be positive."
            ));
        }
        if self.unfenced_brokers == 0 {
            return refuse("All brokers are currently fenced, or have all their log directories cordoned.".to_owned());
        }
        if replication_factor as usize > self.brokers {
            return refuse(format!(
                "The target replication factor of {replication_factor} cannot be reached because only {} broker(s) are \
                 registered or some brokers have all their log directories cordoned.",
                self.brokers
            ));
        }
        Ok(())
    }

    /// Places the next partition, or fails as [`ReplicaPlacer::check`] does.
    pub(super) fn place(&mut self, replication_factor: i16) -> Result<Placement, ApiError> {
        self.check(replication_factor)?;
        // Every unfenced broker has led once: shuffle, so that the same sets of brokers are not repeated.
        if self.epoch == self.unfenced_brokers && self.unfenced_brokers > 1 {
            self.shuffle();
            self.epoch = 0;
        }
        let turn = self.epoch;
        let zone_count = self.zones.len();
        let replication_factor = replication_factor as usize;
        let mut replicas = Vec::with_capacity(replication_factor);
        let mut leader_zone = self.zone_offset;
        // At least one zone has an unfenced broker, as `check` counted one.
        for _ in 0..zone_count {
            if let Some(leader) = self.zones[leader_zone].unfenced.next(turn) {
                replicas.push(leader);
                break;
            }
            leader_zone = (leader_zone + 1) % zone_count;
        }
        let mut zone = self.zone_offset;
        let mut leader_zone_due = true;
        let mut barren_zones = 0;
        // In each round every zone gives one broker; in the first round the leader's zone already has. There are enough
        // brokers, so every round finds one; a round that found none would end the loop.
        while replicas.len() < replication_factor && barren_zones <= zone_count {
            if leader_zone_due && zone == leader_zone {
                leader_zone_due = false;
            } else if let Some(replica) = self.zones[zone].next(turn) {
                replicas.push(replica);
                barren_zones = 0;
            } else {
                barren_zones += 1;
            }
            zone = (zone + 1) % zone_count;
        }
        self.epoch += 1;
        self.zone_offset = (self.zone_offset + 1) % zone_count;
        let directories = replicas.iter().map(|replica| self.next_directory(*replica)).collect();
        Ok(Placement { replicas, directories })
    }

    fn next_directory(&mut self, broker: BrokerId) -> Uuid {
        self.directories.get_mut(&broker).map_or(DIRECTORY_MIGRATING, DirectoryTurns::next)
    }

    fn shuffle(&mut self) {
        self.random.shuffle(&mut self.zones);
        for zone in &mut self.zones {
            self.random.shuffle(&mut zone.fenced.brokers);
            self.random.shuffle(&mut zone.unfenced.brokers);
        }
    }
}

/// The brokers of one zone.
#[derive(Default)]
struct Zone {
    fenced: BrokerTurns,
    unfenced: BrokerTurns,
}

impl Zone {
    fn next(&mut self, turn: usize) -> Option<BrokerId> {
        self.unfenced.next(turn).or_else(|| self.fenced.next(turn))
    }
}

/// Brokers that take turns: each partition starts one broker further on, and uses each broker at most once.
#[derive(Default)]
struct BrokerTurns {
    brokers: Vec<BrokerId>,
    offset: usize,
    taken: usize,
    turn: usize,
}

impl BrokerTurns {
    fn next(&mut self, turn: usize) -> Option<BrokerId> {
        if self.brokers.is_empty() {
            return None;
        }
        if self.turn != turn {
            self.turn = turn;
            self.taken = 0;
            self.offset += 1;
        }
        if self.taken == self.brokers.len() {
            return None;
        }
        let broker = self.brokers[(self.taken + self.offset) % self.brokers.len()];
        self.taken += 1;
        Some(broker)
    }
}

/// The log directories of one broker, which take turns.
struct DirectoryTurns {
    directories: Vec<Uuid>,
    next: usize,
}

impl DirectoryTurns {
    fn next(&mut self) -> Uuid {
        let Some(directory) = self.directories.get(self.next) else { return DIRECTORY_MIGRATING };
        self.next = (self.next + 1) % self.directories.len();
        *directory
    }
}

/// The random choices of a placer, which depend on its seed alone.
struct Random(SplitMix64);

impl Random {
    fn new(seed: u64) -> Self {
        Self(SplitMix64::seed_from_u64(seed))
    }

    /// Returns a random number below `bound`, or zero if `bound` is zero.
    fn below(&mut self, bound: usize) -> usize {
        if bound == 0 { 0 } else { (self.0.next_u64() % bound as u64) as usize }
    }

    fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last + 1));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{Random, Rng};

    /// The expected numbers come from the authors' own program, for these seeds.
    #[test]
    fn the_generator_is_the_published_one() {
        let numbers = |seed| {
            let mut random = Random::new(seed);
            [(); 3].map(|()| random.0.next_u64())
        };
        assert_eq!(numbers(0), [0xe220_a839_7b1d_cdaf, 0x6e78_9e6a_a1b9_65f4, 0x06c4_5d18_8009_454f]);
        assert_eq!(numbers(1_234_567), [0x599e_d017_fb08_fc85, 0x2c73_f084_5854_0fa5, 0x883e_bce5_a3f2_7c77]);
    }

    #[test]
    fn a_shuffle_gives_every_order() {
        let orders = (0..100).map(|seed| {
            let mut items = [1, 2, 3];
            Random::new(seed).shuffle(&mut items);
            items
        });
        assert_eq!(orders.collect::<BTreeSet<_>>().len(), 6);
    }
}
