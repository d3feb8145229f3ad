//! A balancer with the default settings, a cluster whose copies end at once unless a test says not, and noisy reports.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use weir_controller::autoscale::{BrokerLoad, DiskLoad, Now, PartitionTraffic, Reports};
use weir_controller::balancer::{Balancer, Policy};
use weir_controller::decide::{
    AlterPartitionReassignmentsRequest, ControllerRequest, FenceBrokerRequest, PartitionReassignment,
};
use weir_controller::record::PartitionChangeRecord;
use weir_private::balancer::Decision;
use weir_protocol::ids::{BrokerId, TopicPartition};

use crate::decide::cluster::{Cluster, ORDERS, brokers, directory, registration};

pub(super) const MB: u64 = 1_000_000;
pub(super) const GB: u64 = 1_000 * MB;

pub(super) struct Rig {
    pub(super) cluster: Cluster,
    pub(super) balancer: Balancer,
    pub(super) policy: Policy,
    /// Bytes a second to and from each partition of `orders`. Each has one GB.
    pub(super) writes: Vec<u64>,
    pub(super) reads: Vec<u64>,
    /// The size of a broker's disk, unless it is 1,000 GB.
    pub(super) disks: BTreeMap<i32, u64>,
    /// The free space on a broker's second disk, which has no replicas.
    pub(super) second_disks: BTreeMap<i32, u64>,
    /// The release of a broker, unless it is "1". With `None` it sends no reports.
    pub(super) releases: BTreeMap<i32, Option<&'static str>>,
    pub(super) copies: bool,
    pub(super) decisions: Vec<Decision>,
    /// Replicas that were copied.
    pub(super) copied: usize,
    /// Reports on their way. Each one delays the later ones by a round.
    pub(super) in_transit: VecDeque<Reports>,
    now_ms: i64,
    noise: SplitMix64,
}

impl Rig {
    /// Brokers 1 to 3 with 24 partitions of three replicas, and an empty broker for each further zone.
    pub(super) fn with_zones(zones: &str) -> Self {
        Self::of(zones, &[&[1, 2, 3][..], &[2, 3, 1], &[3, 1, 2]].repeat(8))
    }

    /// A broker for each letter, which is its zone.
    pub(super) fn of(zones: &str, partitions: &[&[i32]]) -> Self {
        let mut cluster = Cluster::of(&[]);
        (1..).zip(zones.chars()).for_each(|(id, zone)| cluster.apply(registration(id, Some(&zone.to_string()), false)));
        Self {
            cluster: cluster.with_topic("orders", ORDERS, partitions),
            balancer: Balancer::default(),
            policy: Policy {
                is_on: true,
                interval_ms: 60_000,
                lost_after_ms: Some(1_800_000),
                max_disk_percent: 80,
                move_bytes_per_s: 50 * MB,
            },
            writes: vec![MB; partitions.len()],
            reads: vec![0; partitions.len()],
            disks: BTreeMap::new(),
            second_disks: BTreeMap::new(),
            releases: BTreeMap::new(),
            copies: true,
            decisions: Vec::new(),
            copied: 0,
            in_transit: VecDeque::new(),
            now_ms: 0,
            noise: SplitMix64::seed_from_u64(1),
        }
    }

    /// Returns the number of decisions in that time.
    pub(super) fn run(&mut self, minutes: i64) -> usize {
        let before = self.decisions.len();
        for _ in 0..minutes * 60 {
            let requests = self.round();
            self.submit(requests);
        }
        self.decisions.len() - before
    }

    pub(super) fn round(&mut self) -> Vec<ControllerRequest> {
        self.now_ms += 1_000;
        let reports = self.reports();
        self.in_transit.push_back(reports);
        let reports = self.in_transit.pop_front().unwrap();
        let now = Now { monotonic_ms: self.now_ms, wall_ms: self.now_ms };
        self.balancer.next(now, &self.policy, &self.cluster.image, reports)
    }

    pub(super) fn submit(&mut self, requests: Vec<ControllerRequest>) {
        for request in requests {
            let (_, response) = self.cluster.decide(request);
            self.decisions.extend(self.balancer.on_response(&response));
        }
        if self.copies {
            self.end_moves();
        }
    }

    pub(super) fn fence(&mut self, broker: i32) {
        let broker = self.cluster.image.broker(BrokerId(broker)).unwrap();
        self.cluster.decide(FenceBrokerRequest { broker: broker.id, broker_epoch: broker.epoch });
    }

    /// An operator's move, or its cancellation.
    pub(super) fn place(&mut self, index: i32, replicas: Option<&[i32]>) {
        let partition = TopicPartition::new("orders", index);
        self.cluster.decide(AlterPartitionReassignmentsRequest {
            partitions: vec![PartitionReassignment { partition, replicas: replicas.map(brokers) }],
            allow_replication_factor_change: true,
            is_planned: false,
        });
    }

    pub(super) fn replicas(&self, index: i32) -> Vec<i32> {
        self.cluster.partition(ORDERS, index).replicas.iter().map(|id| id.get()).collect()
    }

    /// The number of replicas on each broker.
    pub(super) fn counts(&self) -> Vec<usize> {
        self.cluster.image.brokers().map(|broker| self.count(broker.id)).collect()
    }

    pub(super) fn moving(&self) -> Vec<i32> {
        (0..self.writes.len() as i32).filter(|index| self.cluster.partition(ORDERS, *index).is_reassigning()).collect()
    }

    /// Asserts that the state, its reason or a problem has this text.
    #[track_caller]
    pub(super) fn assert_says(&self, text: &str) {
        let status = self.balancer.status();
        let said = format!("{}: {} {:?}", status.state.name(), status.reason, status.problems);
        assert!(said.contains(text), "{said}");
    }

    fn count(&self, broker: BrokerId) -> usize {
        self.cluster.image.topic(ORDERS).unwrap().partitions().filter(|(_, it)| it.replicas.contains(&broker)).count()
    }

    fn end_moves(&mut self) {
        let topic = self.cluster.image.topic(ORDERS).unwrap().clone();
        for (index, partition) in topic.partitions().filter(|(_, it)| it.is_reassigning()) {
            self.copied += partition.adding_replicas().len();
            let replicas = partition.replicas[..partition.target_replication_factor()].to_vec();
            let isr: Vec<_> = replicas.iter().copied().filter(|id| self.cluster.image.is_active(*id)).collect();
            self.cluster.apply(PartitionChangeRecord {
                leader: (!isr.contains(&partition.leader)).then_some(isr[0]),
                isr: Some(isr),
                directories: Some(replicas.iter().map(|id| directory(id.get())).collect()),
                replicas: Some(replicas),
                adding_replicas: Some(Vec::new()),
                removing_replicas: Some(Vec::new()),
                ..PartitionChangeRecord::new(ORDERS, index)
            });
        }
    }

    fn reports(&mut self) -> Reports {
        let mut reports = Reports::new();
        for id in self.cluster.image.brokers().map(|broker| broker.id) {
            let Some(release) = self.releases.get(&id.get()).copied().unwrap_or(Some("1")) else { continue };
            let used_bytes = self.count(id) as u64 * GB;
            let free_bytes = self.disks.get(&id.get()).unwrap_or(&(1_000 * GB)).saturating_sub(used_bytes);
            let mut disks = vec![DiskLoad { directories: vec![directory(id.get())], used_bytes, free_bytes }];
            disks.extend(
                self.second_disks.get(&id.get()).map(|free| DiskLoad { free_bytes: *free, ..Default::default() }),
            );
            let led = (0..self.writes.len()).filter(|index| self.cluster.partition(ORDERS, *index as i32).leader == id);
            let partitions = led.map(|index| PartitionTraffic {
                partition: TopicPartition::new("orders", index as i32),
                in_bytes_per_s: self.writes[index] * (50 + self.noise.next_u64() % 101) / 100,
                out_bytes_per_s: self.reads[index],
                size_bytes: GB,
                is_throttled: false,
            });
            let partitions = partitions.collect();
            let load = BrokerLoad { disks, partitions, release: release.into(), ..Default::default() };
            reports.insert(id, Arc::new(load));
        }
        reports
    }
}
