//! The feature `transaction.version`, as clients meet it.

use std::io;
use std::time::{Duration, Instant};

use kafka_protocol::messages::{FindCoordinatorRequest, InitProducerIdRequest, TransactionalId};
use kafka_protocol::protocol::StrBytes;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};
use rdkafka::{Offset, TopicPartitionList};

use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::Cluster;
use weir_tests::load::{self, AnyError, Quiet};
use weir_tests::wire::Wire;
use weir_wait::PATIENCE;

use crate::upgrade::features::Feature;
use crate::upgrade::nodes;

pub(crate) const TRANSACTION_VERSION: Feature = Feature { name: "transaction.version", try_out };
const STATE_TOPIC: &str = "__transaction_state";
const FIND_COORDINATOR: i16 = 3;
const INIT_PRODUCER_ID: i16 = 4;
/// The type of a transactional id in FindCoordinator.
const TRANSACTION_KEY: i8 = 1;
const POLL: Duration = Duration::from_millis(50);

/// A transactional producer must be refused, and its requests must not create the coordinators' topic.
fn try_out(wire: &mut Wire) -> io::Result<Vec<String>> {
    let id = StrBytes::from_static_str("too-early");
    let find = FindCoordinatorRequest::default().with_key_type(TRANSACTION_KEY).with_key(id.clone());
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(TransactionalId(id)))
        .with_transaction_timeout_ms(1_000);
    let mut signs = Vec::new();
    match ErrorCode::from_code(wire.call(&find, FIND_COORDINATOR)?.error_code) {
        ErrorCode::TransactionalIdAuthorizationFailed => {}
        code => signs.push(format!("FindCoordinator is answered with {code:?}")),
    }
    match ErrorCode::from_code(wire.call(&init, INIT_PRODUCER_ID)?.error_code) {
        ErrorCode::UnsupportedVersion => {}
        code => signs.push(format!("InitProducerId is answered with {code:?}")),
    }
    if wire.metadata()?.topics.iter().any(|topic| topic.name.as_ref().is_some_and(|name| name.as_str() == STATE_TOPIC))
    {
        signs.push(format!("{STATE_TOPIC} exists"));
    }
    Ok(signs)
}

/// Commits a transaction in a new topic. Returns once a reader of committed records has its record.
pub(crate) fn commit_one(cluster: &mut Cluster, topic: &str) -> Result<(), AnyError> {
    nodes::create_topic(cluster, topic)?;
    let client = || load::client(&cluster.bootstrap());
    let producer: ThreadedProducer<DefaultProducerContext> = client().set("transactional.id", topic).create()?;
    producer.init_transactions(PATIENCE)?;
    producer.begin_transaction()?;
    producer.send(BaseRecord::<(), str>::to(topic).partition(0).payload("committed")).map_err(|(error, _)| error)?;
    producer.commit_transaction(PATIENCE)?;

    let reader: BaseConsumer<Quiet> =
        client().set("group.id", topic).set("isolation.level", "read_committed").create_with_context(Quiet)?;
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_offset(topic, 0, Offset::Beginning)?;
    reader.assign(&partitions)?;
    let begun = Instant::now();
    while !matches!(reader.poll(POLL), Some(Ok(_))) {
        if begun.elapsed() > PATIENCE {
            return Err(format!("the committed record of {topic} cannot be read").into());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
    use kafka_protocol::messages::{MetadataRequest, TopicName};
    use tempfile::TempDir;

    use super::*;
    use crate::upgrade::nodes::Version;

    #[test]
    fn level_0_refuses_transactions_unless_the_cluster_has_had_some() -> Result<(), AnyError> {
        let dir = TempDir::new()?;
        let mut cluster = nodes::form_alone(dir.path(), Version::Current)?;
        TRANSACTION_VERSION.wait_for(&cluster, 2)?;
        TRANSACTION_VERSION.set(&mut cluster, 0)?;
        let topic = MetadataRequestTopic::default().with_name(Some(TopicName(StrBytes::from_static_str(STATE_TOPIC))));
        let creating = MetadataRequest::default().with_topics(Some(vec![topic])).with_allow_auto_topic_creation(true);
        Wire::connect(&cluster.bootstrap())?.call(&creating, 4)?;
        assert_eq!(TRANSACTION_VERSION.signs_at(&cluster.bootstrap())?, Vec::<String>::new());

        TRANSACTION_VERSION.set(&mut cluster, 2)?;
        commit_one(&mut cluster, "at-level-2")?;
        let signs = TRANSACTION_VERSION.signs_at(&cluster.bootstrap())?;
        assert_eq!(signs.len(), 4, "both answers, the topic and the level: {signs:?}");

        TRANSACTION_VERSION.set(&mut cluster, 0)?;
        commit_one(&mut cluster, "at-level-0")
    }
}
