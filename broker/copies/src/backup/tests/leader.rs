//! A broker that is the only replica of its partitions, with real logs.

use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;
use uuid::Uuid;
use weir_broker::partition::{Append, LocalBroker, Partition, PartitionTable, ProduceOrigin, Throttles};
use weir_config::TopicConfig;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_controller::record::{MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord};
use weir_protocol::compression::Codec;
use weir_protocol::ids::{BrokerEpoch, BrokerId, PartitionIndex};
use weir_protocol::records::BatchBuilder;
use weir_storage::config::LogConfig;
use weir_storage::manager::{Assignment, LogManager, LogManagerConfig};

pub(super) const BROKER: BrokerId = BrokerId(1);

pub(in crate::backup) struct Leader {
    table: PartitionTable,
    pub(in crate::backup) logs: Arc<LogManager>,
    image: MetadataImage,
    _dir: TempDir,
}

impl Leader {
    pub(in crate::backup) fn new() -> Self {
        let dir = TempDir::new().unwrap();
        let mut manager = LogManagerConfig::new(vec![dir.path().join("data")], BROKER);
        manager.background = false;
        let logs = Arc::new(LogManager::open(manager).unwrap());
        logs.load(&|_, _| Assignment::Stray, &|_| {});
        let local = LocalBroker::new(BROKER, logs.clone(), 3_000, Throttles::new(1_000));
        let table = PartitionTable::new(local.flushing_unreplicated(false));
        table.set_broker_epoch(BrokerEpoch(11));
        let registration = RegisterBrokerRecord {
            broker: BROKER,
            is_migrating_zk_broker: false,
            incarnation_id: Uuid::from_u128(11),
            broker_epoch: BrokerEpoch(11),
            endpoints: Vec::new(),
            features: Vec::new(),
            rack: None,
            fenced: false,
            in_controlled_shutdown: false,
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        let mut leader = Self { table, logs, image: MetadataImage::default(), _dir: dir };
        leader.apply(&[registration.into()], &LogConfig::default());
        leader
    }

    /// The partition of a new topic. The first topic is `topic0`.
    pub(in crate::backup) fn add(&mut self, config: LogConfig) -> Arc<Partition> {
        let number = self.image.topic_count();
        let topic_id = Uuid::from_u128(7_000 + number as u128);
        let topic = TopicRecord { name: format!("topic{number}").into(), topic_id };
        self.apply(&[topic.into(), PartitionRecord::new(topic_id, PartitionIndex(0), vec![BROKER]).into()], &config);
        self.table.get(topic_id, PartitionIndex(0)).unwrap()
    }

    fn apply(&mut self, records: &[MetadataRecord], config: &LogConfig) {
        let mut delta = MetadataDelta::default();
        for record in records {
            delta.apply(&mut self.image, record).unwrap();
        }
        let change = self.table.apply(&delta, &self.image, |_| TopicConfig::of_log(config.clone(), 2));
        for (partition, registration) in change.changed {
            partition.take_role(registration, &self.image, Duration::from_secs(10)).unwrap();
        }
    }
}

/// Appends a batch of one record. All records have the same key.
pub(in crate::backup) fn append(partition: &Arc<Partition>, value: &[u8]) {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(0, Some(b"key"), Some(value), &[]).unwrap();
    let mut batch = batch.build().unwrap().to_vec();
    partition.append(Append { acks_all: false, ..Append::new(&mut batch, ProduceOrigin::Client, 1) }).unwrap();
}
