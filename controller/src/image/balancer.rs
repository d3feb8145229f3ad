//! The balancer's durable state: pinned partitions, emptied brokers, its own moves, and whether the cluster was formed with it.
//!
//! These notes are configs of all brokers. No table of settings has their keys, so clients can neither set nor read them.
//!
//! ```text
//! balancer.v1.emptied              BROKER,...
//! balancer.v1.formed               true
//! balancer.v1.moves                TOPIC_ID:PARTITION,...
//! balancer.v1.pins.TOPIC_ID.BLOCK  a hexadecimal number, whose bit N stands for partition 128 × BLOCK + N
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId};
use weir_protocol::ordered::Ordered;

use super::{ConfigResource, MetadataImage};
use crate::record::{ConfigRecord, ConfigResourceType, MetadataRecord};

const PREFIX: &str = "balancer.v1.";
const EMPTIED: &str = "balancer.v1.emptied";
const FORMED: &str = "balancer.v1.formed";
const MOVES: &str = "balancer.v1.moves";
const PINS: &str = "balancer.v1.pins.";
const PINS_PER_BLOCK: i32 = u128::BITS.cast_signed();

/// Partitions by the id of their topic, so that a new topic with the same name inherits nothing.
pub type PartitionSet = BTreeSet<(TopicId, PartitionIndex)>;

/// Whether a config is one of these notes.
pub(crate) fn is_balancer_note(key: &str) -> bool {
    key.starts_with(PREFIX)
}

/// The note of a cluster that is formed with `balancer.enable=if-new`.
pub(crate) fn formed_with_balancer() -> MetadataRecord {
    note(FORMED, Some("true".to_owned()))
}

impl MetadataImage {
    /// Whether the cluster was formed with `balancer.enable=if-new`.
    pub fn was_formed_with_balancer(&self) -> bool {
        self.note(FORMED).is_some()
    }

    /// The partitions that the balancer is moving, or whose move has only just ended.
    pub fn balancer_moves(&self) -> PartitionSet {
        let partition = |entry: &str| {
            let (topic, index) = entry.split_once(':')?;
            Some((topic.parse().ok()?, PartitionIndex(index.parse().ok()?)))
        };
        self.note(MOVES).into_iter().flat_map(|text| text.split(',')).filter_map(partition).into_set()
    }

    /// The existing partitions whose replicas an operator has chosen.
    pub fn pins(&self) -> PartitionSet {
        let block = |(key, value): (&str, &str)| {
            let (topic, block) = key.strip_prefix(PINS)?.split_once('.')?;
            let topic = self.topic(topic.parse().ok()?)?.id;
            let first = block.parse::<i32>().ok()?.checked_mul(PINS_PER_BLOCK)?;
            let bits = u128::from_str_radix(value, 16).ok()?;
            let set = (0..PINS_PER_BLOCK).filter(move |bit| (bits >> bit) & 1 == 1);
            Some(set.map(move |bit| (topic, PartitionIndex(first + bit))))
        };
        self.pin_notes().filter_map(block).flatten().into_set()
    }

    /// The record that replaces the balancer's moves, if they differ.
    pub(crate) fn record_of_moves(&self, moves: &PartitionSet) -> Option<MetadataRecord> {
        self.record_of_list(MOVES, moves.iter().map(|(topic, index)| format!("{topic}:{index}")).collect())
    }

    /// The brokers whose last replica an operator has moved away without a cordon, probably in order to remove them. The note
    /// holds only while a broker has no replicas.
    pub fn emptied_brokers(&self) -> BTreeSet<BrokerId> {
        let ids = self.note(EMPTIED).into_iter().flat_map(|text| text.split(','));
        ids.filter_map(|id| id.parse().ok().map(BrokerId)).into_set()
    }

    /// The record that replaces those brokers, if they differ.
    pub(crate) fn record_of_emptied(&self, brokers: &BTreeSet<BrokerId>) -> Option<MetadataRecord> {
        self.record_of_list(EMPTIED, brokers.iter().map(ToString::to_string).collect())
    }

    fn record_of_list(&self, key: &str, entries: Vec<String>) -> Option<MetadataRecord> {
        let text = (!entries.is_empty()).then(|| entries.join(","));
        (self.note(key) != text.as_deref()).then(|| note(key, text))
    }

    /// The records that replace all pins, including those of deleted topics.
    pub(crate) fn records_of_pins(&self, pins: &PartitionSet) -> Vec<MetadataRecord> {
        let mut blocks: BTreeMap<_, u128> = BTreeMap::new();
        for (topic, PartitionIndex(index)) in pins {
            *blocks.entry((topic, index / PINS_PER_BLOCK)).or_default() |= 1 << (index % PINS_PER_BLOCK);
        }
        let mut notes = self.pin_notes().map(|(key, _)| (key.to_owned(), None)).into_map();
        for ((topic, block), bits) in blocks {
            notes.insert(format!("{PINS}{topic}.{block}"), Some(format!("{bits:x}")));
        }
        let changed = notes.into_iter().filter(|(key, value)| self.note(key) != value.as_deref());
        changed.map(|(key, value)| note(&key, value)).collect()
    }

    fn pin_notes(&self) -> impl Iterator<Item = (&str, &str)> {
        let configs = self.configs(&ConfigResource::default_broker()).into_iter().flat_map(|it| it.iter());
        configs.filter(|(key, _)| key.starts_with(PINS)).map(|(key, value)| (&**key, &**value))
    }

    fn note(&self, key: &str) -> Option<&str> {
        self.configs(&ConfigResource::default_broker())?.get(key).map(AsRef::as_ref)
    }
}

fn note(key: &str, value: Option<String>) -> MetadataRecord {
    let resource_type = ConfigResourceType::Broker;
    ConfigRecord { resource_type, resource_name: "".into(), name: key.into(), value: value.map(Arc::from) }.into()
}
