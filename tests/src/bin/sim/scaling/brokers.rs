//! Modelled brokers: they register, take writes, copy replicas at a rate, ask for changes of ISRs and report their load.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;
use weir_controller::autoscale::{BrokerLoad, DiskLoad, PartitionTraffic, Reports};
use weir_controller::decide::{
    AlterPartitionRequest, BrokerHeartbeatRequest, IsrMember, LogState, PartitionIsrChange, RegisterBrokerRequest,
    TopicIsrChanges,
};
use weir_controller::record::{BrokerFeature, LeaderRecoveryState};
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex, TopicId};

use super::metadata::{CLUSTER, FEATURES, Metadata, Partition};
use super::world::TICK_MS;

/// Time after which the controller fences a broker that has died.
const SESSION_MS: i64 = 1_500;
/// Bytes that a log keeps, and the rate at which a replica is copied.
const RETAINED_BYTES: u64 = 20_000_000;
const COPY_BYTES_PER_S: u64 = 8_000_000;
const DISK_BYTES: u64 = 1 << 40;

type Key = (TopicId, PartitionIndex);

/// A broker with its disk, whether it runs or not.
#[derive(Debug, Default)]
pub(super) struct Machine {
    /// Unique in the world.
    pub(super) serial: u64,
    pub(super) zone: Option<Arc<str>>,
    pub(super) is_operators: bool,
    /// Whether it never runs again.
    pub(super) is_broken: bool,
    /// The time from which its process runs, if one is started.
    pub(super) runs_from_ms: Option<i64>,
    /// The time until which another program fills its disk.
    pub(super) full_until_ms: i64,
    /// The end of each log.
    logs: BTreeMap<Key, u64>,
    /// The time of its last heartbeat.
    heard_ms: i64,
}

#[derive(Default)]
pub(super) struct Brokers {
    pub(super) machines: BTreeMap<BrokerId, Machine>,
    /// The end of the acknowledged bytes of each partition.
    acknowledged: BTreeMap<Key, u64>,
    /// The offset of the metadata by which logs were last deleted.
    tidied: i64,
    serials: u64,
}

impl Machine {
    pub(super) fn runs(&self, now_ms: i64) -> bool {
        !self.is_broken && self.runs_from_ms.is_some_and(|from_ms| from_ms <= now_ms)
    }

    fn end(&self, partition: &Partition) -> u64 {
        self.logs.get(&key(partition)).copied().unwrap_or(0)
    }
}

impl Brokers {
    /// The machine with this id; a new one with an empty disk if there is none.
    pub(super) fn machine(&mut self, id: BrokerId, zone: Option<Arc<str>>) -> &mut Machine {
        self.serials += 1;
        self.machines.entry(id).or_insert(Machine { serial: self.serials, zone, ..Machine::default() })
    }

    pub(super) fn operators(&self) -> impl Iterator<Item = BrokerId> {
        self.machines.iter().filter(|(_, machine)| machine.is_operators).map(|(id, _)| *id)
    }

    pub(super) fn runs(&self, id: BrokerId, now_ms: i64) -> bool {
        self.machines.get(&id).is_some_and(|machine| machine.runs(now_ms))
    }

    /// Whether a broker has every acknowledged byte of a partition.
    pub(super) fn has_all(&self, id: BrokerId, partition: &Partition) -> bool {
        self.machines.get(&id).map_or(0, |machine| machine.end(partition)) >= self.end(partition)
    }

    fn end(&self, partition: &Partition) -> u64 {
        self.acknowledged.get(&key(partition)).copied().unwrap_or(0)
    }

    /// Brokers that run register and send a heartbeat; those that have been silent for a session are fenced.
    pub(super) fn keep_sessions(&mut self, now_ms: i64, metadata: &mut Metadata) {
        for (id, machine) in self.machines.iter_mut().filter(|(_, machine)| machine.runs(now_ms)) {
            machine.heard_ms = now_ms;
            let incarnation = Uuid::from_u64_pair(machine.serial, machine.runs_from_ms.unwrap_or(0).unsigned_abs());
            match metadata.image.broker(*id).filter(|it| it.incarnation_id == incarnation) {
                None => drop(metadata.decide(registration(*id, incarnation, machine))),
                Some(broker) if broker.fenced => drop(metadata.decide(BrokerHeartbeatRequest {
                    broker: *id,
                    broker_epoch: broker.epoch,
                    current_metadata_offset: Offset(metadata.offset),
                    want_fence: false,
                    want_shut_down: false,
                    offline_log_dirs: Vec::new(),
                    cordoned_log_dirs: None,
                    full_log_dirs: Vec::new(),
                })),
                Some(_) => {}
            }
        }
        let is_silent = |id| self.machines.get(&id).is_none_or(|machine| now_ms - machine.heard_ms >= SESSION_MS);
        let silent: Vec<_> = metadata.image.brokers().map(|it| it.id).filter(|id| is_silent(*id)).collect();
        silent.into_iter().for_each(|id| metadata.fence(id));
    }

    /// One tick of writes and copies. `rates` are those of the partitions, in their order.
    pub(super) fn replicate(&mut self, now_ms: i64, metadata: &mut Metadata, rates: &[u64]) {
        for (partition, rate) in metadata.partitions.clone().iter().zip(rates) {
            let state = &partition.state;
            if !self.runs(state.leader, now_ms) || !metadata.image.is_active(state.leader) {
                continue;
            }
            let has_room = |id: &BrokerId| self.runs(*id, now_ms) && self.machines[id].full_until_ms <= now_ms;
            let takes_writes = state.isr.iter().all(has_room);
            let end = self.end(partition) + if takes_writes { rate * TICK_MS.unsigned_abs() / 1000 } else { 0 };
            self.acknowledged.insert(key(partition), end);
            let mut joining = Vec::new();
            for id in &state.replicas {
                let machine = self.machines.get_mut(id).filter(|it| it.runs(now_ms) && it.full_until_ms <= now_ms);
                let Some(log) = machine.map(|it| it.logs.entry(key(partition)).or_default()) else { continue };
                let copied = COPY_BYTES_PER_S * TICK_MS.unsigned_abs() / 1000;
                *log = end.min(end.saturating_sub(RETAINED_BYTES).max(*log) + copied);
                if *log == end && !state.isr.contains(id) && metadata.image.is_active(*id) {
                    joining.push(*id);
                }
            }
            if !joining.is_empty() {
                expand_isr(metadata, partition, &joining);
            }
        }
        if std::mem::replace(&mut self.tidied, metadata.offset) != metadata.offset {
            for (id, machine) in self.machines.iter_mut().filter(|(_, machine)| machine.runs(now_ms)) {
                let partition = |(topic, index): &Key| metadata.image.partition(*topic, *index);
                machine.logs.retain(|key, _| partition(key).is_some_and(|it| it.replicas.contains(id)));
            }
        }
    }

    /// The true reports of the brokers that run.
    pub(super) fn reports(&self, now_ms: i64, metadata: &Metadata, rates: &[u64]) -> Reports {
        let report = |(id, machine): (&BrokerId, &Machine)| {
            let stored_bytes = machine.logs.values().map(|end| RETAINED_BYTES.min(*end)).sum();
            let is_full = machine.full_until_ms > now_ms;
            let (free_bytes, full_in_s) = if is_full { (0, Some(0)) } else { (DISK_BYTES - stored_bytes, None) };
            let mut load = BrokerLoad { stored_bytes, free_bytes: Some(free_bytes), full_in_s, ..Default::default() };
            load.disks.push(DiskLoad { directories: Vec::new(), used_bytes: stored_bytes, free_bytes });
            for (partition, rate) in metadata.partitions.iter().zip(rates).filter(|(it, _)| it.state.leader == *id) {
                load.written_bytes_per_s += rate * partition.state.target_replication_factor() as u64;
                load.partitions.push(PartitionTraffic {
                    partition: partition.name.clone(),
                    in_bytes_per_s: *rate,
                    out_bytes_per_s: 0,
                    size_bytes: RETAINED_BYTES.min(self.end(partition)),
                    is_throttled: false,
                });
            }
            (*id, Arc::new(load))
        };
        self.machines.iter().filter(|(_, machine)| machine.runs(now_ms)).map(report).collect()
    }
}

fn key(partition: &Partition) -> Key {
    (partition.topic_id, partition.name.partition)
}

fn registration(broker: BrokerId, incarnation_id: Uuid, machine: &Machine) -> RegisterBrokerRequest {
    let feature = |(name, max_supported_level): (&str, i16)| BrokerFeature {
        name: name.into(),
        min_supported_level: 0,
        max_supported_level,
    };
    RegisterBrokerRequest {
        broker,
        cluster_id: CLUSTER.into(),
        incarnation_id,
        endpoints: Vec::new(),
        features: FEATURES.map(feature).to_vec(),
        rack: machine.zone.clone(),
        log_dirs: vec![Uuid::from_u64_pair(1, machine.serial)],
        fenced: true,
        log_state: LogState::Intact,
        previous_broker_epoch: None,
        earlier_session_open: false,
    }
}

fn expand_isr(metadata: &mut Metadata, partition: &Partition, joining: &[BrokerId]) {
    let state = &partition.state;
    let member = |id: &BrokerId| Some(IsrMember { broker: *id, broker_epoch: metadata.image.broker(*id)?.epoch });
    let Some(IsrMember { broker, broker_epoch }) = member(&state.leader) else { return };
    let change = PartitionIsrChange {
        partition: partition.name.partition,
        leader_epoch: state.leader_epoch,
        partition_epoch: state.partition_epoch,
        new_isr: state.isr.iter().chain(joining).filter_map(member).collect(),
        leader_recovery_state: LeaderRecoveryState::Recovered,
    };
    let topics = vec![TopicIsrChanges { topic_id: partition.topic_id, partitions: vec![change] }];
    metadata.decide(AlterPartitionRequest { broker, broker_epoch, topics });
}
