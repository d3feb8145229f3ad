//! The target's id, and its partition for each source partition, under `job/ID/route`.
//!
//! A source partition gets its index modulo the number of partitions that the target has at that moment, and keeps it. So no
//! key moves when either topic grows.

use serde::{Deserialize, Serialize};
use weir_admin::failure::reason;
use weir_client::{Client, ClientConfig};
use weir_protocol::ids::TopicId;

use crate::halt::Halt;
use crate::job::{Job, Node};

const KEY: &str = "route";
/// Looks for the topic within about a second. One that was just created may not have reached this node.
const TOPIC_ATTEMPTS: u32 = 5;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Route {
    pub(super) topic_id: TopicId,
    /// By source partition.
    pub(super) partitions: Vec<i32>,
    /// The revision of the definition under which another topic was found to have the target's name.
    replaced_in: Option<u64>,
}

impl Route {
    /// Returns a stored route that covers the job's partitions.
    pub(super) async fn open(job: &Job, target: &str) -> Result<Self, Halt> {
        let (topic_id, count) = find(&job.node, target).await?;
        let key = job.definition.key(KEY);
        let sources = job.partitions.last().map_or(0, |last| last + 1);
        let update = job.node.state.update(|transaction| {
            job.confirm(transaction)?;
            let before: Self = transaction.get(&key)?.unwrap_or_default();
            let mut route = before.clone();
            let is_usable = route.adopt(topic_id, job.definition.revision);
            if is_usable {
                route.extend(sources, count);
            }
            if route != before {
                transaction.put(&key, &route);
            }
            Ok(is_usable.then_some(route))
        });
        update.await?.ok_or_else(|| {
            let resume = format!("weir delivery resume {}", job.definition.name);
            Halt::stop(
                format_args!("the target topic {target} was deleted and created again, and may lack delivered records"),
                format!("`{resume}` continues with the next record; a new delivery writes all records again"),
            )
        })
    }

    /// Returns whether the topic may be written. A new one may after a user has resumed the delivery.
    fn adopt(&mut self, topic_id: TopicId, revision: u64) -> bool {
        if self.topic_id != topic_id {
            if !self.partitions.is_empty() && *self.replaced_in.get_or_insert(revision) >= revision {
                return false;
            }
            *self = Self { topic_id, ..Self::default() };
        }
        true
    }

    fn extend(&mut self, sources: i32, count: i32) {
        let known = self.partitions.len() as i32;
        self.partitions.extend((known..sources).map(|source| source % count));
    }
}

/// Returns the target's id and its number of partitions, which is positive.
pub(super) async fn find(node: &Node, target: &str) -> Result<(TopicId, i32), Halt> {
    let client = Client::new(ClientConfig { max_attempts: TOPIC_ATTEMPTS, ..node.host.own_client() });
    let found = match client.retry(|_| client.metadata_of(target)).await {
        Ok(metadata) => metadata.topics.get(target).map(|it| (it.id.unwrap_or_default(), it.partitions.len() as i32)),
        Err(error) if error.is_unknown_topic() => None,
        Err(error) => {
            let cause = format!("the target topic {target} cannot be looked up ({})", reason(&error));
            return Err(Halt::wait(cause, "see `weir health`"));
        }
    };
    found.filter(|(_, count)| *count > 0).ok_or_else(|| {
        let next = format!("run `weir topic create {target}`, best with as many --partitions as the source has");
        Halt::wait(format_args!("the target topic {target} does not exist"), next)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_keeps_its_place_when_the_topics_grow() {
        let mut route = Route::default();
        [(3, 2), (2, 8), (6, 5)].into_iter().for_each(|(sources, count)| route.extend(sources, count));
        assert_eq!(route.partitions, [0, 1, 0, 3, 4, 0]);
    }

    #[test]
    fn a_recreated_target_stops_the_delivery_until_it_is_resumed() {
        let mut route = Route::default();
        assert!(route.adopt(TopicId::from_u128(1), 0));
        route.extend(2, 2);
        assert_eq!(
            [5, 5, 4, 6].map(|revision| route.adopt(TopicId::from_u128(2), revision)),
            [false, false, false, true]
        );
        assert!(route.partitions.is_empty() && route.replaced_in.is_none());
    }
}
