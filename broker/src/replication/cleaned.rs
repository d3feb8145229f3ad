//! Asks the other replicas of a partition how far their logs were cleaned, for this broker's log cleaner.
//!
//! [`cleaned_by_all`] decides what follows from the answers. The question is Kafka's DescribeLogDirs with a tagged field
//! of Weir's own ([`weir_private::log_cleaning`]). A broker that does not know the field, or has no log of the
//! partition, counts as one that has cleaned nothing.

use std::sync::{Arc, OnceLock, Weak, mpsc};
use std::time::Duration;

use bytes::Bytes;
use weir_client::ClientError;
use weir_controller::image::MetadataImage;
use weir_private::log_cleaning::LogCleaning;
use weir_private::numbers::LOG_CLEANING_TAG;
use weir_protocol::ids::{BrokerId, Offset, PartitionEpoch, TopicId, TopicPartition};
use weir_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use weir_protocol::messages::{DescribeLogDirsRequest, StrBytes, TopicName};
use weir_storage::manager::CleanedEverywhere;

use crate::partition::PartitionTable;
use crate::partition::decide::{CleanedReplica, cleaned_by_all};
use crate::peers::{ImageSource, Peers, Purpose};
use crate::process::lazy_thread::LazyHandle;

/// Time that a broker has to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Access to the other replicas.
pub struct OtherReplicas {
    /// A strong reference would be a cycle: the partitions hold the logs, and the logs' cleaner holds this.
    partitions: Weak<PartitionTable>,
    image: ImageSource,
    peers: Arc<Peers>,
    /// Runs the tasks that ask, while a thread of the cleaner waits.
    runtime: LazyHandle,
}

impl OtherReplicas {
    pub fn new(partitions: &Arc<PartitionTable>, image: ImageSource, peers: Arc<Peers>, runtime: LazyHandle) -> Self {
        Self { partitions: Arc::downgrade(partitions), image, peers, runtime }
    }

    /// The question of the log cleaner. The cleaner gets it before this broker knows any other, so `replicas` is set
    /// later.
    pub fn question(replicas: Arc<OnceLock<Self>>) -> CleanedEverywhere {
        Arc::new(move |partition: &TopicPartition| match replicas.get() {
            Some(replicas) => replicas.cleaned_to(partition),
            None => Err("this broker is starting".to_owned()),
        })
    }

    /// The offset below which every other replica was cleaned. Waits for the answers.
    fn cleaned_to(&self, partition: &TopicPartition) -> Result<Offset, String> {
        let local = self.partitions.upgrade().ok_or("this broker is stopping")?.local().clone();
        let registration = |image: &MetadataImage| {
            if !local.is_registered(image) {
                return Err("this broker is not registered yet".to_owned());
            }
            let topic = image.topic_by_name(&partition.topic);
            let found = topic.and_then(|topic| Some((topic.id, topic.partition(partition.partition)?.clone())));
            found.ok_or_else(|| "the partition is being deleted".to_owned())
        };
        let image = (self.image)();
        let (topic_id, asked) = registration(&image)?;
        let (tell, told) = mpsc::channel();
        for broker in asked.replicas.iter().copied().filter(|broker| *broker != local.id()) {
            let (peers, partition, tell) = (self.peers.clone(), partition.clone(), tell.clone());
            let runtime = self.runtime.start().ok_or("no thread can query the other replicas")?;
            runtime.spawn(async move {
                match ask(&peers, broker, &partition).await {
                    // The receiver waits for all senders.
                    Ok(state) => drop(tell.send(answer(broker, topic_id, state))),
                    Err(error) => {
                        tracing::debug!(%partition, %broker, %error, "a replica did not report how far it was cleaned");
                    }
                }
            });
        }
        drop(tell);
        let answers: Vec<_> = told.iter().collect();
        let (_, known) = registration(&(self.image)())?;
        cleaned_by_all(local.id(), &asked, &known, &answers)
    }
}

async fn ask(peers: &Peers, broker: BrokerId, partition: &TopicPartition) -> Result<Option<LogCleaning>, ClientError> {
    let topic = DescribableLogDirTopic::default()
        .with_topic(TopicName(StrBytes::from_string(partition.topic.to_string())))
        .with_partitions(vec![partition.partition.get()]);
    let request = DescribeLogDirsRequest::default()
        .with_topics(Some(vec![topic]))
        .with_unknown_tagged_field(LOG_CLEANING_TAG, Bytes::new());
    let response = peers.ask(broker, Purpose::Cleaner, &request, ANSWER_TIMEOUT).await?;
    let partitions = response.results.iter().flat_map(|dir| &dir.topics).flat_map(|topic| &topic.partitions);
    Ok(partitions.filter_map(|it| it.unknown_tagged_fields.get(&LOG_CLEANING_TAG)).find_map(LogCleaning::decode))
}

/// The answer of a broker that tells this state of its log, or none.
fn answer(broker: BrokerId, topic_id: TopicId, state: Option<LogCleaning>) -> CleanedReplica {
    // Its log may belong to an earlier topic of that name.
    let state = state.filter(|state| state.topic_id == topic_id);
    CleanedReplica {
        broker,
        partition_epoch: state.as_ref().map_or(PartitionEpoch::NONE, |state| state.partition_epoch),
        cleaned_to: state.map_or(Offset(0), |state| state.cleaned_to),
    }
}

#[cfg(test)]
mod tests {
    use weir_private::log_cleaning::NextPass;

    use super::*;

    #[test]
    fn only_the_log_of_the_same_topic_was_cleaned() {
        let topic_id = TopicId::from_u128(500);
        let state = |topic_id| LogCleaning {
            topic_id,
            partition_epoch: PartitionEpoch(7),
            cleaned_to: Offset(100),
            clean_bytes: 0,
            dirty_bytes: 0,
            last_pass: None,
            next_pass: NextPass::Never,
            unreadable_segments: Vec::new(),
        };
        let answered = |state| {
            let answer = answer(BrokerId(2), topic_id, state);
            (answer.partition_epoch.get(), answer.cleaned_to.get())
        };
        assert_eq!(answered(Some(state(topic_id))), (7, 100));
        assert_eq!([Some(state(TopicId::from_u128(501))), None].map(answered), [(-1, 0); 2]);
    }
}
