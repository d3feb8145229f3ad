//! An administrator's client that creates and deletes topics while the broker is killed: acknowledged changes are never lost.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication, TopicResult};
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaErrorCode;

use weir_tests::load::{self, AnyError, Quiet};

use super::SETTLE;

const PREFIX: &str = "made-";
const PARTITIONS: i32 = 2;
/// Time between two requests.
const PACE: Duration = Duration::from_millis(20);
/// How long one request may take.
const PATIENCE: Duration = Duration::from_secs(5);
/// One of this many topics is kept.
const KEPT_OF: u64 = 4;

/// Expected state of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Known {
    There,
    Gone,
    /// A request was not answered, so the topic may exist or not.
    Either,
}

/// Results of the requests.
#[derive(Debug, Default)]
pub(crate) struct Topics {
    known: BTreeMap<String, Known>,
    /// Topics that the broker had acknowledged, and did not know when they were to be deleted.
    lost: Vec<String>,
    /// Requests that were acknowledged.
    pub(crate) acknowledged: u64,
}

/// Creates and deletes until told to stop.
pub(crate) fn spawn(
    bootstrap: &str,
    running: Arc<AtomicBool>,
) -> Result<thread::JoinHandle<Result<Topics, AnyError>>, AnyError> {
    let admin: AdminClient<Quiet> = load::client(bootstrap).create_with_context(Quiet)?;
    Ok(thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut topics = Topics::default();
        let mut number = 0_u64;
        while running.load(Ordering::Relaxed) {
            let name = format!("{PREFIX}{number}");
            runtime.block_on(topics.create(&admin, &name));
            if !number.is_multiple_of(KEPT_OF) {
                runtime.block_on(topics.delete(&admin, &name));
            }
            number += 1;
            thread::sleep(PACE);
        }
        Ok(topics)
    }))
}

fn options() -> AdminOptions {
    AdminOptions::new().request_timeout(Some(PATIENCE)).operation_timeout(Some(PATIENCE))
}

impl Topics {
    async fn create(&mut self, admin: &AdminClient<Quiet>, name: &str) {
        let topic = NewTopic::new(name, PARTITIONS, TopicReplication::Fixed(1));
        let outcome = admin.create_topics([&topic], &options()).await;
        let done = match outcome.as_deref() {
            Ok([Ok(_)]) => true,
            // An earlier request that was not answered has created it.
            Ok([Err((_, code))]) => *code == RDKafkaErrorCode::TopicAlreadyExists,
            _ => false,
        };
        self.note(name, done, Known::There);
    }

    async fn delete(&mut self, admin: &AdminClient<Quiet>, name: &str) {
        let outcome = admin.delete_topics(&[name], &options()).await;
        self.note_deletion(name, outcome.as_deref());
    }

    fn note_deletion(&mut self, name: &str, outcome: Result<&[TopicResult], &KafkaError>) {
        let is_unknown = matches!(outcome, Ok([Err((_, RDKafkaErrorCode::UnknownTopicOrPartition))]));
        // No earlier attempt can have deleted the topic: librdkafka never repeats an administrator's request, nor does
        // a broker that is a cluster by itself.
        if is_unknown && self.known.get(name) == Some(&Known::There) {
            self.lost.push(name.to_owned());
        }
        self.note(name, matches!(outcome, Ok([Ok(_)])), Known::Gone);
    }

    fn note(&mut self, name: &str, done: bool, known: Known) {
        self.acknowledged += u64::from(done);
        self.known.insert(name.to_owned(), if done { known } else { Known::Either });
    }

    /// Every topic whose state at the broker contradicts an acknowledgement.
    pub(crate) fn verify(&self, bootstrap: &str) -> Result<Vec<String>, AnyError> {
        let admin: AdminClient<Quiet> = load::client(bootstrap).create_with_context(Quiet)?;
        let metadata = admin.inner().fetch_metadata(None, SETTLE)?;
        let there: BTreeMap<&str, usize> =
            metadata.topics().iter().map(|topic| (topic.name(), topic.partitions().len())).collect();
        let broken = self.known.iter().filter(|(name, known)| match known {
            Known::There => there.get(name.as_str()) != Some(&(PARTITIONS as usize)),
            Known::Gone => there.contains_key(name.as_str()),
            Known::Either => false,
        });
        let broken = broken.map(|(name, known)| format!("{name} should be {known:?}: {:?}", there.get(name.as_str())));
        let lost = self.lost.iter().map(|name| format!("{name} was lost before it was deleted"));
        Ok(broken.chain(lost).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acknowledged_topic_that_cannot_be_deleted_because_it_is_unknown_was_lost() {
        let mut topics = Topics::default();
        topics.note("acknowledged", true, Known::There);
        topics.note("unanswered", false, Known::There);
        for name in ["acknowledged", "unanswered"] {
            let unknown = Err((name.to_owned(), RDKafkaErrorCode::UnknownTopicOrPartition));
            topics.note_deletion(name, Ok(&[unknown]));
        }
        assert_eq!((topics.lost, topics.acknowledged), (vec!["acknowledged".to_owned()], 1));
    }
}
