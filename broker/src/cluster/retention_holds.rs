//! The records that retention keeps for deliveries, and for share groups that delay records.
//!
//! A delayed record must outlive `retention.ms`, and no broker knows that a record is delayed before its group has looked
//! at it. So every record from the group's start offset on is held, for `share.not.before.max.ms` at most.
//!
//! Every replica applies retention by itself, so every broker asks the groups' coordinators for the start offsets now and
//! then. The last answer counts until there is another. Before its first one, a group holds all records of all topics:
//! only its coordinator knows which it reads.
//!
//! Every node follows the state of deliveries, and tells its broker their positions. Until it has read that state, all
//! topics of users are held.
//!
//! After a step back in time, all records are held ([`super::deletion_hold`]).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use weir_client::host::Hold;
use weir_config::group_settings::{GroupSettings, of_group};
use weir_config::in_metadata::{layers, shortened_retention_ms};
use weir_config::{Settings, key};
use weir_controller::image::MetadataImage;
use weir_coordinator::group::GroupCoordinator;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::ordered::Ordered;
use weir_storage::config::LogConfig;
use weir_storage::manager::LogManager;
use weir_storage::retention_hold::RetentionHold;

use super::administration::Administration;
use super::share_progress::{Starts, ask_coordinators, groups_with};
use crate::partition::PartitionKey;
use crate::peers::{ImageSource, Peers, other_metadata_than};

/// Bounds of the time between two rounds of questions. Between them, it is `log.retention.check.interval.ms`.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
const MAX_INTERVAL: Duration = Duration::from_secs(10);

/// The holds on the logs of one broker.
pub struct RetentionHolds {
    id: BrokerId,
    settings: Settings,
    /// The last answer for each group that has had one.
    answers: Mutex<BTreeMap<Arc<str>, Starts>>,
    /// `None` until the node has read the state of deliveries.
    deliveries: Mutex<Option<Vec<Hold>>>,
}

impl RetentionHolds {
    /// Makes retention in `logs` ask for holds. [`refresh`] keeps them current.
    pub fn install(id: BrokerId, settings: &Settings, image: ImageSource, logs: &LogManager) -> Arc<Self> {
        let holds =
            Arc::new(Self { id, settings: settings.clone(), answers: Mutex::default(), deliveries: Mutex::default() });
        let source = holds.clone();
        logs.set_hold_source(Arc::new(move |partition, topic, config| source.of(&image(), partition, topic, config)));
        holds
    }

    /// Replaces the positions of all deliveries.
    pub fn set_deliveries(&self, holds: Vec<Hold>) {
        *self.deliveries.lock() = Some(holds);
    }

    fn of_deliveries(
        &self,
        image: &MetadataImage,
        partition: PartitionKey,
        config: &LogConfig,
    ) -> Option<RetentionHold> {
        if config.internal || !image.has_deliveries() {
            return None;
        }
        let from = first_undelivered(self.deliveries.lock().as_deref(), partition)?;
        let extra_ms: i64 = self.settings.get(key!("delivery.retention.hold.ms"));
        (extra_ms > 0).then_some(RetentionHold { from, extra_ms, is_firm: true })
    }

    fn of(
        &self,
        image: &MetadataImage,
        partition: &TopicPartition,
        topic: TopicId,
        config: &LogConfig,
    ) -> Vec<RetentionHold> {
        let set = image.topic_configs(&partition.topic);
        let shortened_ms =
            set.and_then(|set| shortened_retention_ms(self.id, layers(self.id, &self.settings, image), set, config));
        // On a disk that runs full, no record outlives the shortened retention.
        let most_extra_ms = shortened_ms.map_or(i64::MAX, |ms| ms.saturating_sub(config.retention_ms));
        let answers = self.answers.lock();
        let hold = |group: &Arc<str>| {
            let from = first_held(answers.get(group), (topic, partition.partition))?;
            let max_ms =
                GroupSettings::new(self.id, &self.settings, image, group).number(of_group!("share.not.before.max.ms"));
            Some(RetentionHold { from, extra_ms: max_ms.min(most_extra_ms), is_firm: false })
        };
        let deliveries =
            self.of_deliveries(image, (topic, partition.partition), config).filter(|_| shortened_ms.is_none());
        // A firm hold delays compaction too, which a log without retention has no reason for.
        let is_all_held = config.cleanup.delete && shortened_ms.is_none() && image.deletion_hold(now_ms()).is_some();
        let all = is_all_held.then_some(RetentionHold { from: Offset(0), extra_ms: i64::MAX, is_firm: true });
        delaying_groups(image).filter_map(hold).chain(deliveries).chain(all).collect()
    }
}

/// The first record of a partition that a delivery may still need.
fn first_undelivered(holds: Option<&[Hold]>, (topic, index): PartitionKey) -> Option<Offset> {
    let Some(holds) = holds else { return Some(Offset(0)) };
    let of_topic = holds.iter().filter(|hold| hold.topic == topic);
    of_topic.map(|hold| Offset(hold.offsets.get(&index.get()).copied().unwrap_or(0))).min()
}

/// The first record of a partition that a group may still need; `None` if it does not read the topic.
fn first_held(answer: Option<&Starts>, partition: PartitionKey) -> Option<Offset> {
    let Some(starts) = answer else { return Some(Offset(0)) };
    let whole_topic = (partition.0, PartitionIndex(0))..=(partition.0, PartitionIndex(i32::MAX));
    starts.range(whole_topic).next()?;
    // A group may begin at 0 where it has not begun, and does so in a partition that was added to its topic.
    Some(starts.get(&partition).map_or(Offset(0), |start| Offset(0).max(*start)))
}

/// The groups that delay records.
pub fn delaying_groups(image: &MetadataImage) -> impl Iterator<Item = &Arc<str>> {
    groups_with(image, &["share.not.before.header", "share.delay.ms"])
}

/// Asks the coordinators again and again, while any group delays records.
pub async fn refresh(
    holds: Arc<RetentionHolds>,
    node: Arc<Administration>,
    groups: Arc<GroupCoordinator>,
    peers: Arc<Peers>,
) {
    let interval = Duration::from_millis(node.settings.get(key!("log.retention.check.interval.ms")));
    loop {
        let image = node.image();
        let asked: Vec<_> = delaying_groups(&image).collect();
        let mut answers = ask_coordinators(node.id, &image, &groups, &peers, &asked).await;
        {
            let mut known = holds.answers.lock();
            let latest = |group: &Arc<str>| {
                answers
                    .remove_entry(group)
                    .map(|(group, told)| (group, told.starts))
                    .or_else(|| known.remove_entry(group))
            };
            let latest = delaying_groups(&image).filter_map(latest).into_map();
            *known = latest;
        }
        if !asked.is_empty() {
            tokio::time::sleep(interval.clamp(MIN_INTERVAL, MAX_INTERVAL)).await;
        } else {
            other_metadata_than(&node.controller, &image).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(topic: u128, index: i32) -> PartitionKey {
        (TopicId::from_u128(topic), PartitionIndex(index))
    }

    #[test]
    fn the_slowest_delivery_holds_its_topic_and_all_topics_are_held_until_the_state_is_read() {
        let holds = [9, 7].map(|offset| Hold { topic: TopicId::from_u128(1), offsets: [(0, offset)].into() });
        let held = [key(1, 0), key(1, 1), key(2, 0)].map(|partition| first_undelivered(Some(&holds), partition));
        assert_eq!(held, [Some(Offset(7)), Some(Offset(0)), None]);
        assert_eq!(first_undelivered(None, key(2, 0)), Some(Offset(0)));
    }

    #[test]
    fn a_group_holds_its_topics_from_its_start_on_and_all_topics_before_its_first_answer() {
        let starts = Starts::from([(key(1, 0), Offset(7)), (key(1, 1), Offset::NONE)]);
        let held = [key(1, 0), key(1, 1), key(1, 2), key(2, 0)].map(|partition| first_held(Some(&starts), partition));
        assert_eq!(held, [Some(Offset(7)), Some(Offset(0)), Some(Offset(0)), None]);
        assert_eq!(first_held(None, key(2, 0)), Some(Offset(0)));
    }
}
