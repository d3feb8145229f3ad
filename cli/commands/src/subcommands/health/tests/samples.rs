//! The survey of a cluster that is well, and changes of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_admin::groups::verdict::{GroupVerdict, Level, Place};
use weir_admin::health::{Contact, Reader, Survey};
use weir_admin::quorum::{Member, Quorum};
use weir_admin::zone_risk::min_insync_replicas;
use weir_client::{Address, BrokerMetadata, LogDir, Metadata, PartitionMetadata, ReplicaLog, TopicMetadata};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex, TopicPartition};
use weir_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

pub(in super::super) fn ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

/// A partition whose leader is -1 for none.
pub(in super::super) fn partition(leader: i32, replicas: &[i32], isr: &[i32]) -> PartitionMetadata {
    PartitionMetadata {
        error: ErrorCode::None,
        leader: (leader >= 0).then_some(BrokerId(leader)),
        leader_epoch: LeaderEpoch(0),
        replicas: ids(replicas),
        isr: ids(isr),
        offline_replicas: Vec::new(),
    }
}

pub(in super::super) fn directory(path: &str, space: Option<(u64, u64)>) -> LogDir {
    LogDir { path: path.to_owned(), is_online: space.is_some(), space, full_in: None, replicas: Vec::new() }
}

pub(in super::super) fn voter(node: i32, lag: i64, silent_ms: i64) -> Member {
    let role = if node == 1 { "leader" } else { "voter" };
    Member { node, directory: None, role, log_end_offset: Some(9), lag: Some(lag), silent_ms: Some(silent_ms) }
}

/// A group whose verdict is about offset 20 of `orders-0`.
pub(in super::super) fn reader(group: &str, level: Level, seconds: u64) -> Reader {
    let place = Some(Place { topic: "orders".to_owned(), partition: 0, offset: Some(20) });
    let verdict = GroupVerdict { level, reason: "A reason.".to_owned(), place, duration_ms: Some(seconds * 1000) };
    Reader { group: group.to_owned(), verdict, watched: None }
}

/// Three brokers in as many zones, each a voter, and topic `orders` with a replica on each.
pub(in super::super) fn well() -> Survey {
    let broker = |id: i32| {
        let address = Address::new(format!("host-{id}"), 9092);
        (BrokerId(id), BrokerMetadata { id: BrokerId(id), address, rack: Some(format!("zone-{id}")) })
    };
    let dirs = || Contact::Reached(Ok(vec![directory("/data", Some((1 << 40, 1 << 39)))]));
    let required = DescribeConfigsResourceResult::default()
        .with_name("min.insync.replicas".into())
        .with_value(Some("2".into()))
        .with_config_source(1);
    let mut survey = Survey {
        metadata: Arc::new(Metadata { brokers: [1, 2, 3].map(broker).into(), ..Metadata::default() }),
        fenced: BTreeMap::new(),
        added: BTreeSet::new(),
        contacts: [1, 2, 3].map(|id| (BrokerId(id), dirs())).into(),
        troubles: BTreeMap::new(),
        backup_age: None,
        quorum: Ok(Quorum {
            leader: Some(1),
            leader_epoch: 1,
            high_watermark: 9,
            voters: 3,
            voters_away: Some(0),
            members: [1, 2, 3].map(|node| voter(node, 0, 0)).into(),
        }),
        readers: Ok(Vec::new()),
        moves: Ok(BTreeMap::new()),
        min_insync_replicas: Ok([("orders".to_owned(), min_insync_replicas(&[(&required).into()]))].into()),
    };
    survey.set("orders", vec![partition(1, &[1, 2, 3], &[1, 2, 3]), partition(2, &[2, 3, 1], &[1, 2, 3])]);
    survey
}

pub(in super::super) trait Changes {
    /// Gives a topic these partitions, with a log for each replica.
    fn set(&mut self, topic: &str, partitions: Vec<PartitionMetadata>);

    /// Takes a broker out of service, as the cluster tells it.
    fn fence(&mut self, id: i32);
}

impl Changes for Survey {
    fn set(&mut self, topic: &str, partitions: Vec<PartitionMetadata>) {
        let partitions: BTreeMap<_, _> = (0..).map(PartitionIndex).zip(partitions).collect();
        for (index, partition) in &partitions {
            for broker in &partition.replicas {
                if let Some(Contact::Reached(Ok(dirs))) = self.contacts.get_mut(broker) {
                    let partition = TopicPartition::new(topic, *index);
                    let log = ReplicaLog { partition, size_bytes: 0, offset_lag: 0, is_future: false, cleaning: None };
                    dirs[0].replicas.push(log);
                }
            }
        }
        let found = TopicMetadata { error: ErrorCode::None, id: None, is_internal: false, partitions };
        Arc::make_mut(&mut self.metadata).topics.insert(Arc::from(topic), found);
    }

    fn fence(&mut self, id: i32) {
        let broker = self.metadata.brokers.get(&BrokerId(id)).expect("it is in service");
        self.fenced.insert(BrokerId(id), broker.address.clone());
        self.contacts.insert(BrokerId(id), Contact::Unreachable("no answer".into()));
    }
}
