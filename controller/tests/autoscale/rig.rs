//! An autoscaler with a cluster, a clock and a provisioner that do at once what they are asked, unless a test says not.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_controller::autoscale::{
    Autoscaler, BrokerLoad, Capacity, FLEET, Fleet, Instance, Now, Outcome, PartitionTraffic, Policy, ProvisionerCall,
    Reports,
};
use weir_controller::decide::{ControllerRequest, FenceBrokerRequest, PartitionReassignment};
use weir_controller::image::ConfigResource;
use weir_controller::record::PartitionChangeRecord;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use crate::decide::cluster::{Cluster, ORDERS, directory, registration};

/// Capacity of a broker for writes, in bytes a second.
pub(crate) const CAPACITY: u64 = 1_000_000;
const TICK_MS: i64 = 250;

pub(crate) struct Rig {
    pub(crate) cluster: Cluster,
    pub(crate) autoscaler: Autoscaler,
    pub(crate) policy: Policy,
    pub(crate) now_ms: i64,
    /// Bytes a second that each partition of `orders` gets.
    pub(crate) rates: Vec<u64>,
    /// The partitions whose clients wait for their limit.
    pub(crate) throttled: Vec<i32>,
    /// The other figures of every report, and of single brokers' reports.
    pub(crate) report: BrokerLoad,
    pub(crate) reports: BTreeMap<i32, BrokerLoad>,
    /// Whether moves end, and whether started brokers come into service.
    pub(crate) copies: bool,
    pub(crate) boots: bool,
    /// The calls that fail.
    pub(crate) fails: fn(&ProvisionerCall) -> bool,
    /// The brokers that the provisioner lists.
    pub(crate) instances: Vec<i32>,
    /// Those that it lists as outdated.
    pub(crate) outdated: Vec<i32>,
    /// The most that it had after a start.
    pub(crate) most_instances: usize,
    pub(crate) calls: Vec<(i64, ProvisionerCall)>,
    pub(crate) moves: Vec<PartitionReassignment>,
}

impl Rig {
    /// Broker 1 with twelve partitions of one replica.
    pub(crate) fn single() -> Self {
        Self::of(&[(1, None)], &[&[1][..]; 12])
    }

    /// Brokers with their zones, and the replicas of `orders`. Ids from 5000 on are added brokers that serve.
    pub(crate) fn of(brokers: &[(i32, Option<&str>)], partitions: &[&[i32]]) -> Self {
        let mut cluster = Cluster::of(&[]);
        brokers.iter().for_each(|(id, zone)| cluster.apply(registration(*id, *zone, false)));
        let capacity = Capacity {
            written_bytes_per_s: CAPACITY,
            consumed_bytes_per_s: CAPACITY,
            requests_per_s: 1_000,
            cpu_percent: 100,
            replicas: 1_000,
        };
        let policy = Policy {
            floor: 1,
            ceiling: 8,
            schedule: Default::default(),
            capacity,
            headroom: 0.0,
            scale_in_after_ms: 60_000,
            sleep_after_ms: 20_000,
            lost_after_ms: 120_000,
            first_id: BrokerId(5000),
            nodes: Vec::new(),
            zones: Vec::new(),
            partition_in_bytes_per_s: CAPACITY / 10,
            partition_out_bytes_per_s: CAPACITY / 10,
            max_partitions: usize::MAX,
            adds_disks: false,
            is_stacked: false,
        };
        let instances: Vec<_> = brokers.iter().map(|(id, _)| *id).filter(|id| *id >= 5000).collect();
        let fleet: Vec<_> = instances.iter().map(|id| format!("{id}=serving")).collect();
        let rig = Self {
            cluster: cluster.with_topic("orders", ORDERS, partitions),
            autoscaler: Autoscaler::new(0),
            policy,
            now_ms: 0,
            rates: vec![1; partitions.len()],
            throttled: Vec::new(),
            report: BrokerLoad::default(),
            reports: BTreeMap::new(),
            copies: true,
            boots: true,
            fails: |_| false,
            instances,
            outdated: Vec::new(),
            most_instances: 0,
            calls: Vec::new(),
            moves: Vec::new(),
        };
        rig.with_fleet(&fleet.join(","))
    }

    pub(crate) fn with_fleet(mut self, fleet: &str) -> Self {
        let all = ConfigResource::default_broker();
        self.cluster = self.cluster.with_config(all, FLEET, fleet);
        self
    }

    /// Spreads a load, in fully used brokers, evenly over partitions of one replica.
    pub(crate) fn load(&mut self, brokers: f64) -> &mut Self {
        let rate = brokers * CAPACITY as f64 / self.rates.len() as f64;
        self.rates.fill(rate as u64);
        self
    }

    pub(crate) fn run(&mut self, seconds: i64) -> &mut Self {
        for _ in 0..seconds * 1000 / TICK_MS {
            self.step();
            self.now_ms += TICK_MS;
        }
        self
    }

    pub(crate) fn fence(&mut self, broker: i32) -> &mut Self {
        let broker = self.cluster.image.broker(BrokerId(broker)).unwrap();
        self.cluster.decide(FenceBrokerRequest { broker: broker.id, broker_epoch: broker.epoch });
        self
    }

    pub(crate) fn replace_controller(&mut self) -> &mut Self {
        self.autoscaler = Autoscaler::new(self.now_ms);
        self
    }

    pub(crate) fn target(&self) -> usize {
        self.autoscaler.status().target
    }

    pub(crate) fn reason(&self) -> &str {
        &self.autoscaler.status().reason
    }

    pub(crate) fn problems(&self) -> String {
        self.autoscaler.status().problems.join("\n")
    }

    /// The zones in the status, by broker id.
    pub(crate) fn shown_zones(&self) -> Vec<Option<Arc<str>>> {
        self.autoscaler.status().brokers.iter().map(|broker| broker.zone.clone()).collect()
    }

    pub(crate) fn fleet(&self) -> String {
        Fleet::of(&self.cluster.image).to_string()
    }

    pub(crate) fn replicas(&self, partition: i32) -> Vec<i32> {
        self.cluster.partition(ORDERS, partition).replicas.iter().map(|id| id.get()).collect()
    }

    /// The times of the calls of one kind.
    pub(crate) fn times_of(&self, is_meant: fn(&ProvisionerCall) -> bool) -> Vec<i64> {
        self.calls.iter().filter(|(_, call)| is_meant(call)).map(|(time_ms, _)| *time_ms).collect()
    }

    fn step(&mut self) {
        let steps = self.autoscaler.next(
            Now { monotonic_ms: self.now_ms, wall_ms: self.now_ms },
            &self.policy,
            &self.cluster.image,
            self.reports(),
        );
        assert_eq!(steps.permit.is_some(), steps.call.as_ref().is_some_and(is_removal), "a removal needs a permit");
        for request in steps.requests {
            if let ControllerRequest::AlterPartitionReassignments(request) = &request {
                self.moves.extend(request.partitions.iter().cloned());
            }
            self.cluster.decide(request);
        }
        if let Some(call) = steps.call {
            let outcome = self.call(&call);
            self.autoscaler.on_outcome(self.now_ms, &self.policy, outcome);
            self.calls.push((self.now_ms, call));
        }
        if self.copies {
            self.end_moves();
        }
    }

    fn call(&mut self, call: &ProvisionerCall) -> Outcome {
        if (self.fails)(call) {
            return Err("it is out of order".to_owned());
        }
        match call {
            ProvisionerCall::List => {
                let instance = |id: &i32| Instance {
                    broker: BrokerId(*id),
                    handle: id.to_string(),
                    is_running: true,
                    is_outdated: self.outdated.contains(id),
                };
                return Ok(self.instances.iter().map(instance).collect());
            }
            ProvisionerCall::Start(id, zone) => {
                let lowest = if self.policy.is_stacked { self.policy.first_id } else { *id };
                self.instances.extend(lowest.get()..=id.get());
                self.instances.sort_unstable();
                self.instances.dedup();
                self.most_instances = self.most_instances.max(self.instances.len());
                if self.boots {
                    self.cluster.apply(registration(id.get(), zone.as_deref(), false));
                }
            }
            ProvisionerCall::Restart(Instance { broker, .. }) => {
                if self.outdated.extract_if(.., |id| *id == broker.get()).count() > 0
                    && self.cluster.image.is_active(*broker)
                {
                    self.fence(broker.get());
                }
            }
            ProvisionerCall::Remove(Instance { broker, .. }) => {
                if self.policy.is_stacked && self.instances.iter().any(|id| *id > broker.get()) {
                    return Err("it is not the highest".to_owned());
                }
                self.instances.retain(|id| *id != broker.get());
                if self.cluster.image.is_active(*broker) {
                    self.fence(broker.get());
                }
            }
        }
        Ok(Vec::new())
    }

    fn end_moves(&mut self) {
        let topic = self.cluster.image.topic(ORDERS).unwrap().clone();
        for (index, partition) in topic.partitions().filter(|(_, it)| it.is_reassigning() && it.has_leader()) {
            let replicas = partition.replicas[..partition.target_replication_factor()].to_vec();
            self.cluster.apply(PartitionChangeRecord {
                leader: Some(replicas[0]),
                isr: Some(replicas.clone()),
                directories: Some(replicas.iter().map(|id| directory(id.get())).collect()),
                replicas: Some(replicas),
                adding_replicas: Some(Vec::new()),
                removing_replicas: Some(Vec::new()),
                ..PartitionChangeRecord::new(ORDERS, index)
            });
        }
    }

    fn reports(&self) -> Reports {
        let report = |broker: BrokerId| {
            let mut load = self.reports.get(&broker.get()).unwrap_or(&self.report).clone();
            for (index, rate) in (0..).zip(&self.rates) {
                let state = self.cluster.image.partition(ORDERS, PartitionIndex(index)).unwrap();
                if state.leader == broker {
                    load.written_bytes_per_s += rate * state.target_replication_factor() as u64;
                    let (partition, in_bytes_per_s) = (TopicPartition::new("orders", index), *rate);
                    load.partitions.push(PartitionTraffic {
                        partition,
                        in_bytes_per_s,
                        out_bytes_per_s: 0,
                        size_bytes: 1,
                        is_throttled: self.throttled.contains(&index),
                    });
                }
            }
            (broker, Arc::new(load))
        };
        self.cluster.image.brokers().map(|broker| report(broker.id)).collect()
    }
}

pub(crate) fn is_start(call: &ProvisionerCall) -> bool {
    matches!(call, ProvisionerCall::Start(..))
}

pub(crate) fn is_removal(call: &ProvisionerCall) -> bool {
    matches!(call, ProvisionerCall::Remove(_))
}
