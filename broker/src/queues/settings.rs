//! The settings of a share group, as its queues apply them.

use weir_config::definition::duration_ms;
use weir_config::group_settings::{GroupSettings, of_group};
use weir_controller::image::{MetadataImage, SHARE_VERSION_FEATURE};
use weir_coordinator::share::{Rules, Turn};
use weir_protocol::ids::BrokerId;

use crate::cluster::administration::Administration;
use crate::partition::{Isolation, PartitionKey};

/// The level of `share.version` that allows dead letters.
const WITH_DEAD_LETTERS: i16 = 2;

/// `share.auto.offset.reset`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Start {
    Earliest,
    Latest,
    Ago { duration_ms: i64 },
}

#[derive(Debug)]
pub(super) struct QueueSettings {
    pub(super) rules: Rules,
    pub(super) start: Start,
    pub(super) isolation: Isolation,
    pub(super) orders_by_key: bool,
    /// The name of the header, if the group has one.
    pub(super) not_before_header: Option<String>,
    /// The delay of a record without that header.
    pub(super) delay_ms: i64,
    pub(super) max_delay_ms: i64,
    pub(super) dead_letter_topic: Option<String>,
    /// Whether a dead letter has the record's key and value.
    pub(super) copies_records: bool,
}

impl QueueSettings {
    pub(super) fn new(node: &Administration, image: &MetadataImage, group: &str, partition: PartitionKey) -> Self {
        let group = GroupSettings::new(node.id, &node.settings, image, group);
        let name = |key| Some(group.text(key)).filter(|name| !name.is_empty());
        let dead_letter_topic = name(of_group!("errors.deadletterqueue.topic.name"))
            .filter(|_| image.feature_level(SHARE_VERSION_FEATURE) >= WITH_DEAD_LETTERS);
        let reset = group.text(of_group!("share.auto.offset.reset"));
        Self {
            rules: Rules {
                lock_ms: group.number(of_group!("share.record.lock.duration.ms")),
                delivery_limit: group.number(of_group!("share.delivery.count.limit")).try_into().unwrap_or(u8::MAX),
                window: group.number(of_group!("share.partition.max.record.locks")).unsigned_abs() as usize,
                may_renew: group.flag(of_group!("share.renew.acknowledge.enable")),
                backoff_ms: group.number(of_group!("share.backoff.ms")),
                max_backoff_ms: group.number(of_group!("share.backoff.max.ms")),
                has_dead_letters: dead_letter_topic.is_some(),
                turn: turn(node.id, image, partition),
            },
            start: match reset.strip_prefix("by_duration:").and_then(duration_ms) {
                Some(duration_ms) => Start::Ago { duration_ms },
                None if reset == "earliest" => Start::Earliest,
                None => Start::Latest,
            },
            isolation: Isolation::from_wire(
                (group.text(of_group!("share.isolation.level")) == "read_committed").into(),
            ),
            orders_by_key: group.flag(of_group!("share.order.by.key")),
            not_before_header: name(of_group!("share.not.before.header")),
            delay_ms: group.number(of_group!("share.delay.ms")),
            max_delay_ms: group.number(of_group!("share.not.before.max.ms")),
            dead_letter_topic,
            copies_records: group.flag(of_group!("errors.deadletterqueue.copy.record.enable")),
        }
    }
}

/// The turn of a partition that broker `id` leads. Each partition of its topic has a place, or each broker if those are fewer.
fn turn(id: BrokerId, image: &MetadataImage, (topic, index): PartitionKey) -> Turn {
    let partitions = image.topic(topic).map_or(1, |topic| topic.partition_count());
    if partitions < image.broker_count() {
        return Turn { place: index.get().unsigned_abs(), places: partitions as u32 };
    }
    let place = image.brokers().filter(|broker| broker.id < id).count();
    Turn { place: place as u32, places: image.broker_count() as u32 }
}
