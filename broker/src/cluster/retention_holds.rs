//! The records that retention keeps for queues and deliveries: those that are unfinished, and unsettled dead letters.
//!
//! Such a hold is firm, so it lasts until the disk is nearly full. A broker reports a holder for which it keeps expired records.
//!
//! A delayed record outlives `retention.ms` in any case, and no broker knows that a record is delayed before its group has looked
//! at it. So every record from such a group's start offset on is also held for `share.not.before.max.ms`.
//!
//! Every replica applies retention by itself, so every broker asks the coordinators of the queues and of their bookmarks for
//! the start offsets now and then. The last answer counts until there is another. Before its first one, a group holds all
//! records of all topics: only its coordinator knows which it reads. A redrive lowers a start, and only the leader knows that at
//! once. So a follower holds all of a queue's records, and takes over its leader's log start.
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
use weir_private::groups::BOOKMARK_SUFFIX;
use weir_private::troubles::{Facts, Severity, Trouble};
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
/// Most holders that a broker reports.
const MAX_REPORTED: usize = 20;

/// The holds on the logs of one broker.
pub struct RetentionHolds {
    id: BrokerId,
    settings: Settings,
    /// The last answer for each queue and bookmark that has had one.
    answers: Mutex<BTreeMap<Arc<str>, Starts>>,
    /// The starts that redrives have lowered since the last answers. The next ones may be older than that.
    lowered: Mutex<BTreeMap<(Arc<str>, PartitionKey), Offset>>,
    /// `None` until the node has read the state of deliveries.
    deliveries: Mutex<Option<Vec<Hold>>>,
}

/// The reason for a firm hold.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Holder {
    Queue(Arc<str>),
    LettersOfQueue(Arc<str>),
    Delivery(String),
    LettersOfDelivery(String),
    /// The broker has not heard from its queues or deliveries yet.
    Unknown,
}

impl RetentionHolds {
    /// Makes retention in `logs` ask for holds. [`refresh`] keeps them current.
    pub fn install(id: BrokerId, settings: &Settings, image: ImageSource, logs: &LogManager) -> Arc<Self> {
        let holds = Arc::new(Self {
            id,
            settings: settings.clone(),
            answers: Mutex::default(),
            lowered: Mutex::default(),
            deliveries: Mutex::default(),
        });
        let source = holds.clone();
        logs.set_hold_source(Arc::new(move |partition, topic, config| source.of(&image(), partition, topic, config)));
        holds
    }

    /// Replaces the positions of all deliveries.
    pub fn set_deliveries(&self, holds: Vec<Hold>) {
        *self.deliveries.lock() = Some(holds);
    }

    /// Holds a queue's records from `start` on until its coordinator is asked again.
    pub(crate) fn lower(&self, queue: &str, partition: PartitionKey, start: Offset) {
        let mut answers = self.answers.lock();
        if let Some(known) = answers.get_mut(queue).and_then(|starts| starts.get_mut(&partition)) {
            *known = start.min(*known);
        }
        self.lowered.lock().entry((queue.into(), partition)).and_modify(|it| *it = start.min(*it)).or_insert(start);
    }

    /// The holders for which a partition that this broker leads keeps expired records.
    pub fn troubles(&self, image: &MetadataImage, logs: &LogManager) -> Vec<Trouble> {
        let mut overdue = BTreeMap::new();
        for log in logs.logs() {
            let (partition, topic) = (log.topic_partition(), log.topic_id());
            let leads = || image.partition(topic, partition.partition).is_some_and(|it| it.leader == self.id);
            let Some(end) = log.overdue_end().filter(|_| leads()) else { continue };
            let firm = self.firm(image, partition, topic, &log.config()).into_iter();
            overdue.extend(firm.filter(|(_, hold)| hold.from < end).map(|(by, _)| (by, partition.topic.clone())));
        }
        overdue.iter().filter_map(|(holder, topic)| holder.trouble(topic)).take(MAX_REPORTED).collect()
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
        let delayed = |group: &Arc<str>| {
            let from = first_held(self.answers.lock().get(group), (topic, partition.partition))?;
            let max_ms =
                GroupSettings::new(self.id, &self.settings, image, group).number(of_group!("share.not.before.max.ms"));
            Some(RetentionHold { from, extra_ms: max_ms.min(most_extra_ms), is_firm: false })
        };
        let mut holds = Vec::from_iter(groups_with(image, &DELAY_KEYS).filter_map(delayed));
        if shortened_ms.is_none() {
            holds.extend(self.firm(image, partition, topic, config).into_iter().map(|(_, hold)| hold));
            // A firm hold delays compaction too, which a log without retention has no reason for.
            let is_all_held = config.cleanup.delete && image.deletion_hold(now_ms()).is_some();
            holds.extend(is_all_held.then_some(RetentionHold { from: Offset(0), extra_ms: i64::MAX, is_firm: true }));
        }
        holds
    }

    fn firm(
        &self,
        image: &MetadataImage,
        partition: &TopicPartition,
        topic: TopicId,
        config: &LogConfig,
    ) -> Vec<(Holder, RetentionHold)> {
        let key = (topic, partition.partition);
        let lasting = |extra_ms| move |(holder, from)| (holder, RetentionHold { from, extra_ms, is_firm: true });
        let mut holds = Vec::new();
        if !config.internal && config.cleanup.delete {
            holds.extend(self.of_queues(image, &partition.topic, key).into_iter().map(lasting(i64::MAX)));
        }
        let extra_ms: i64 = self.settings.get(key!("delivery.retention.hold.ms"));
        if !config.internal && image.has_deliveries() && extra_ms > 0 {
            let deliveries = of_deliveries(self.deliveries.lock().as_deref(), &partition.topic, key);
            holds.extend(deliveries.into_iter().map(lasting(extra_ms)));
        }
        holds
    }

    fn of_queues(&self, image: &MetadataImage, topic: &str, partition: PartitionKey) -> Vec<(Holder, Offset)> {
        let answers = self.answers.lock();
        let mut holds = Vec::new();
        for queue in queues(image) {
            let settings = GroupSettings::new(self.id, &self.settings, image, queue);
            if !settings.flag(of_group!("share.retention.hold.enable")) {
                continue;
            }
            let Some(starts) = answers.get(queue) else { return vec![(Holder::Unknown, Offset(0))] };
            holds.extend(first_held(Some(starts), partition).map(|from| (Holder::Queue(queue.clone()), from)));
            // The settings outlive a deleted group.
            if !starts.is_empty() && settings.text(of_group!("errors.deadletterqueue.topic.name")) == topic {
                let from = first_held(answers.get(&bookmark_of(queue)), partition).unwrap_or(Offset(0));
                holds.push((Holder::LettersOfQueue(queue.clone()), from));
            }
        }
        holds
    }
}

impl Holder {
    fn trouble(&self, topic: &str) -> Option<Trouble> {
        let expiry = "`weir queue create QUEUE --expire` lets them expire";
        let (what, next) = match self {
            Self::Queue(name) => (
                format!("queue {name:?} has unfinished records"),
                format!("start workers, or drop the records with `weir queue purge QUEUE`; {expiry}"),
            ),
            Self::LettersOfQueue(name) => (
                format!("queue {name:?} has not settled dead letters"),
                format!("run `weir queue redrive QUEUE` or `weir queue purge QUEUE --dead-letters`; {expiry}"),
            ),
            Self::Delivery(name) => (
                format!("delivery {name} has undelivered records"),
                format!("`weir delivery describe {name}` shows why it is behind; resume, repair or delete it"),
            ),
            Self::LettersOfDelivery(name) => (
                format!("delivery {name} has not settled dead letters"),
                format!("run `weir delivery redrive {name}`, or discard them with `weir dead-letter discard`"),
            ),
            Self::Unknown => return None,
        };
        Some(Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("{what} beyond the retention of topic {topic}"),
            effect: "Retention waits, so the topic grows. Once a disk is nearly full, they are deleted.".to_owned(),
            next,
        })
    }
}

/// The first record of a partition that each delivery may still need.
fn of_deliveries(holds: Option<&[Hold]>, name: &str, (topic, index): PartitionKey) -> Vec<(Holder, Offset)> {
    let Some(holds) = holds else { return vec![(Holder::Unknown, Offset(0))] };
    let of_one = |hold: &Hold| {
        let holder = match &hold.dead_letter_topic {
            Some(letters) => (letters == name).then_some(Holder::LettersOfDelivery as fn(_) -> _),
            None => (hold.topic == topic).then_some(Holder::Delivery as fn(_) -> _),
        };
        let from = hold.offsets.get(&index.get()).filter(|_| hold.topic == topic);
        Some((holder?(hold.delivery.clone()), Offset(from.copied().unwrap_or(0))))
    };
    holds.iter().filter_map(of_one).collect()
}

/// The first record of a partition that a group may still need; `None` if it does not read the topic.
fn first_held(answer: Option<&Starts>, partition: PartitionKey) -> Option<Offset> {
    let Some(starts) = answer else { return Some(Offset(0)) };
    let whole_topic = (partition.0, PartitionIndex(0))..=(partition.0, PartitionIndex(i32::MAX));
    starts.range(whole_topic).next()?;
    // A group may begin at 0 where it has not begun, and does so in a partition that was added to its topic.
    Some(starts.get(&partition).map_or(Offset(0), |start| Offset(0).max(*start)))
}

static DELAY_KEYS: [&str; 2] = ["share.not.before.header", "share.delay.ms"];
static QUEUE_KEYS: [&str; 5] = [
    "errors.deadletterqueue.topic.name",
    "share.auto.offset.reset",
    "share.retention.hold.enable",
    DELAY_KEYS[0],
    DELAY_KEYS[1],
];

/// The share groups that are set up as queues, as all are that Weir has made. A group that a client has only joined is none.
pub fn queues(image: &MetadataImage) -> impl Iterator<Item = &Arc<str>> {
    groups_with(image, &QUEUE_KEYS)
}

fn bookmark_of(queue: &str) -> Arc<str> {
    format!("{queue}{BOOKMARK_SUFFIX}").into()
}

/// Asks the coordinators again and again, while there is a queue.
pub async fn refresh(
    holds: Arc<RetentionHolds>,
    node: Arc<Administration>,
    groups: Arc<GroupCoordinator>,
    peers: Arc<Peers>,
) {
    let interval = Duration::from_millis(node.settings.get(key!("log.retention.check.interval.ms")));
    loop {
        let image = node.image();
        let asked = Vec::from_iter(queues(&image).flat_map(|queue| [queue.clone(), bookmark_of(queue)]));
        let mut answers = ask_coordinators(node.id, &image, &groups, &peers, &Vec::from_iter(&asked)).await;
        {
            let mut known = holds.answers.lock();
            let latest = |group: &Arc<str>| {
                answers
                    .remove_entry(group)
                    .map(|(group, told)| (group, told.starts))
                    .or_else(|| known.remove_entry(group))
            };
            let mut latest = asked.iter().filter_map(latest).into_map();
            let lowered = std::mem::take(&mut *holds.lowered.lock());
            for (group, starts) in &mut latest {
                for (&partition, start) in starts.iter_mut() {
                    let leads = image.partition(partition.0, partition.1).is_some_and(|it| it.leader == node.id);
                    let most = if leads { lowered.get(&(group.clone(), partition)) } else { Some(&Offset(0)) };
                    *start = most.map_or(*start, |most| Offset::min(*most, *start));
                }
            }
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
    fn a_delivery_holds_its_topic_and_its_letters_and_all_topics_are_held_until_the_state_is_read() {
        let hold = |topic, letters: Option<&str>| Hold {
            delivery: "lake".to_owned(),
            dead_letter_topic: letters.map(str::to_owned),
            topic: TopicId::from_u128(topic),
            offsets: [(0, 7)].into(),
        };
        let holds = [hold(1, None), hold(2, Some("dead"))];
        let from = |holds, name, partition| of_deliveries(holds, name, partition).pop().map(|(_, from)| from.get());
        let asked = [("a", key(1, 0)), ("a", key(1, 1)), ("b", key(3, 0)), ("dead", key(2, 0)), ("dead", key(4, 0))];
        let held = asked.map(|(name, partition)| from(Some(&holds), name, partition));
        assert_eq!(held, [Some(7), Some(0), None, Some(7), Some(0)]);
        assert_eq!(from(None, "b", key(3, 0)), Some(0));
    }

    #[test]
    fn a_group_holds_its_topics_from_its_start_on_and_all_topics_before_its_first_answer() {
        let starts = Starts::from([(key(1, 0), Offset(7)), (key(1, 1), Offset::NONE)]);
        let held = [key(1, 0), key(1, 1), key(1, 2), key(2, 0)].map(|partition| first_held(Some(&starts), partition));
        assert_eq!(held, [Some(Offset(7)), Some(Offset(0)), Some(Offset(0)), None]);
        assert_eq!(first_held(None, key(2, 0)), Some(Offset(0)));
    }
}
