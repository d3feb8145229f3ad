//! Produce with acks=0 at a broker whose metadata is behind the client's.

use std::io::ErrorKind;

use bytes::Bytes;
use kafka_protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use kafka_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use kafka_protocol::messages::{BrokerId, CreatePartitionsRequest, CreateTopicsRequest, ProduceRequest};
use tempfile::TempDir;
use uuid::Uuid;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, RecordIter, batches};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::wire::{self, PRODUCE, Wire, topic_name};
use weir_wait::{matching, until};

/// The first version with topic ids.
const BY_ID: i16 = 13;
/// The first version that answers with the topic's id.
const CREATE_TOPICS: i16 = 7;
/// The broker that leads every partition, and its place in the cluster.
const LEADER: (BrokerId, usize) = (BrokerId(3), 2);
const VALUES: [&[u8]; 3] = [b"first", b"second", b"third"];

struct Site {
    cluster: Cluster,
    /// A connection to the other broker.
    admin: Wire,
    _dir: TempDir,
}

impl Site {
    fn start() -> Site {
        let dir = TempDir::new().unwrap();
        let roles = [Roles::Controller, Roles::Broker, Roles::Broker];
        // The frozen leader must not be fenced.
        let settings = ["broker.session.timeout.ms=60000".to_owned()];
        let mut cluster = Cluster::of(NodeOptions::of(dir.path(), &roles, &settings).unwrap()).unwrap();
        let admin = Wire::connect(&cluster.node(1).options().bootstrap()).unwrap();
        Site { cluster, admin, _dir: dir }
    }

    fn connect_to_leader(&mut self) -> Wire {
        let mut wire = Wire::connect(&self.cluster.node(LEADER.1).options().bootstrap()).unwrap();
        wire.api_versions().unwrap();
        wire
    }

    fn create_topic(&mut self, name: &str) -> Uuid {
        let created = self.admin.call(&creation(name), CREATE_TOPICS).unwrap();
        assert_eq!(created.topics[0].error_code, 0);
        created.topics[0].topic_id
    }

    fn add_second_partition(&mut self, name: &str) {
        let replicas = CreatePartitionsAssignment::default().with_broker_ids(vec![LEADER.0]);
        let topic = CreatePartitionsTopic::default().with_name(topic_name(name)).with_count(2);
        let request =
            CreatePartitionsRequest::default().with_topics(vec![topic.with_assignments(Some(vec![replicas]))]);
        assert_eq!(self.admin.call(&request, 3).unwrap().results[0].error_code, 0);
    }

    /// Freezes the leader while `create` adds the partition and a producer writes to it and disconnects.
    fn write_early(&mut self, (topic, partition): (&str, i32), version: i16, create: impl FnOnce(&mut Site) -> Uuid) {
        let mut producer = self.connect_to_leader();
        self.cluster.node(LEADER.1).freeze().unwrap();
        let id = create(self);
        for value in VALUES {
            producer.send(&unacknowledged((topic, id), partition, value), version).unwrap();
        }
        drop(producer);
        self.cluster.node(LEADER.1).thaw().unwrap();
        let mut reader = self.connect_to_leader();
        until(&format!("the records of {topic}-{partition}"), || {
            let stored = reader.fetch(topic, partition, 0, 1 << 20)?.records.unwrap_or_default();
            matching(values_in(&stored), |values| *values == VALUES)
        });
    }
}

fn creation(name: &str) -> CreateTopicsRequest {
    let replicas = CreatableReplicaAssignment::default().with_broker_ids(vec![LEADER.0]);
    let topic = CreatableTopic::default().with_name(topic_name(name)).with_assignments(vec![replicas]);
    CreateTopicsRequest::default().with_topics(vec![topic.with_num_partitions(-1).with_replication_factor(-1)])
}

fn unacknowledged((topic, id): (&str, Uuid), partition: i32, value: &[u8]) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(1_700_000_000_000, None, Some(value), &[]).unwrap();
    let mut request = wire::produce_request(topic, partition, batch.build().unwrap().freeze());
    request.topic_data[0].topic_id = id;
    request.with_acks(0)
}

fn values_in(stored: &Bytes) -> Vec<Bytes> {
    let records = batches(stored).flat_map(|it| RecordIter::new(stored.slice_ref(it.unwrap().1), 1 << 20).unwrap());
    records.map(|record| record.unwrap().value.unwrap()).collect()
}

#[test]
fn records_for_a_new_partition_are_kept_in_order() {
    let mut site = Site::start();
    for version in [PRODUCE, BY_ID] {
        let topic = &format!("new-{version}");
        site.write_early((topic, 0), version, |site| site.create_topic(topic));
        site.write_early((topic, 1), version, |site| {
            site.add_second_partition(topic);
            site.admin.topic_id(topic).unwrap()
        });
    }
}

#[test]
fn without_a_controller_an_unknown_topic_closes_the_connection_and_repeats_no_other_change() {
    let mut site = Site::start();
    let (mut admin, mut producer) = (site.connect_to_leader(), site.connect_to_leader());
    // Opens the broker's connection to the controller.
    admin.call(&creation("first"), CREATE_TOPICS).unwrap();
    site.cluster.node(0).freeze().unwrap();
    admin.send(&creation("second"), CREATE_TOPICS).unwrap();
    producer.send(&unacknowledged(("unknown", Uuid::nil()), 0, b"lost"), PRODUCE).unwrap();
    assert_eq!(producer.read_answer().unwrap_err().kind(), ErrorKind::UnexpectedEof);
    site.cluster.node(0).thaw().unwrap();
    let (_, created) = wire::decode::<CreateTopicsRequest>(admin.read_answer().unwrap(), CREATE_TOPICS).unwrap();
    assert_eq!(created.topics[0].error_code, 0);
}
