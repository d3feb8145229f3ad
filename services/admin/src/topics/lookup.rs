//! Finds a topic by name, suggests similar names if there is none, and waits until a new one can be used.

use std::time::Duration;

use tokio::time::Instant;
use weir_client::{Admin, ClientError, TopicMetadata};
use weir_protocol::acl::Operation;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::describe_topic_partitions_request::TopicRequest;
use weir_protocol::messages::{DescribeTopicPartitionsRequest, StrBytes, TopicName};

use crate::failure::Failed;
use crate::text::nearest::nearest;

/// Most attempts. A topic that was just created may not have reached the broker that is asked, and Kafka does not
/// [`catch_up`].
const ATTEMPTS: u32 = 4;
const PAUSE: Duration = Duration::from_millis(50);
/// The pause if only one broker is in service. It is short, because that broker lags behind no other.
const PAUSE_OF_ONE_BROKER: Duration = Duration::from_millis(5);
/// Longest wait until a new topic can be used. The topic exists either way.
const USABLE_WITHIN: Duration = Duration::from_secs(5);
const USABLE_PAUSE: Duration = Duration::from_millis(20);

/// The topic of this name, if there is one.
pub async fn find(admin: &Admin, name: &str) -> Result<Option<TopicMetadata>, ClientError> {
    for attempt in 1.. {
        let found = describe(admin, name).await;
        match found {
            Err(error) if error.is_unknown_topic() => {}
            found => return found.map(Some),
        }
        if attempt == ATTEMPTS {
            break;
        }
        if attempt == 1 {
            catch_up(admin, name).await;
        }
        let is_alone = admin.client().metadata().brokers.len() == 1;
        tokio::time::sleep(if is_alone { PAUSE_OF_ONE_BROKER } else { PAUSE }).await;
    }
    Ok(None)
}

/// Waits until the broker has the controller's metadata, as Weir's do before DescribeTopicPartitions calls a topic unknown.
async fn catch_up(admin: &Admin, name: &str) {
    let topic = TopicRequest::default().with_name(TopicName(StrBytes::from_string(name.to_owned())));
    // The next attempt reports any lasting failure.
    let _ = admin.client().ask_any(&DescribeTopicPartitionsRequest::default().with_topics(vec![topic])).await;
}

/// Whether the broker confirms that the user may do this to a topic. Unlike an attempt, the question records no denial of it.
pub async fn allows(admin: &Admin, name: &str, operation: Operation) -> bool {
    let topic = TopicRequest::default().with_name(TopicName(StrBytes::from_string(name.to_owned())));
    let request = DescribeTopicPartitionsRequest::default().with_topics(vec![topic]);
    let Ok(answer) = admin.client().ask_any(&request).await else { return false };
    answer.topics.first().is_some_and(|it| it.topic_authorized_operations & (1 << operation as i32) != 0)
}

/// The partitions of a topic that must exist.
pub async fn partitions_of(admin: &Admin, name: &str) -> Result<Vec<TopicPartition>, Failed> {
    let unknown = || ClientError::UnknownTopicOrPartition { subject: name.to_owned() };
    let found = find(admin, name).await.and_then(|found| found.ok_or_else(unknown));
    let found = found.map_err(|error| Failed::new(format!("find topic {name}"), error))?;
    Ok(found.partitions.keys().map(|index| TopicPartition::new(name, *index)).collect())
}

async fn describe(admin: &Admin, name: &str) -> Result<TopicMetadata, ClientError> {
    let mut described = admin.describe_topics(&[name]).await?;
    match described.pop() {
        Some((_, found)) => found,
        None => Err(ClientError::UnknownTopicOrPartition { subject: name.to_owned() }),
    }
}

/// Waits until a topic that was just created can be used, but not for long.
pub async fn until_usable(admin: &Admin, name: &str) {
    let deadline = Instant::now() + USABLE_WITHIN;
    while !all_have_leaders(admin, name).await && Instant::now() < deadline {
        tokio::time::sleep(USABLE_PAUSE).await;
    }
}

/// Whether the topic exists and each of its partitions has a leader.
async fn all_have_leaders(admin: &Admin, name: &str) -> bool {
    let all_led = |topic: TopicMetadata| topic.partitions.values().all(|partition| partition.leader.is_some());
    describe(admin, name).await.is_ok_and(all_led)
}

/// The names of topics that come close to `name`; none if the topics cannot be listed.
pub async fn similar(admin: &Admin, name: &str) -> Vec<String> {
    nearest(name, admin.list_topics().await.unwrap_or_default().keys().map(|name| &**name))
}
