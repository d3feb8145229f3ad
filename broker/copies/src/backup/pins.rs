//! Finds the deletions between two backups after which an operator may want the earlier one. Pure.
//!
//! Retention that runs as configured is none of these: it would spare every backup.

use ahash::AHashMap;
use weir_broker::partition::PartitionKey;
use weir_controller::image::MetadataImage;
use weir_private::backups::KeptFor;
use weir_protocol::ids::Offset;
use weir_storage::config::LogConfig;

use super::head::{Head, Saved};

/// The reason to keep the backup `before`, if `after` lacks records of it or soon will. `trims` are the offsets up to which
/// clients have deleted records, and `config` gives a topic's settings in an image.
pub(super) fn between(
    before: &Head,
    after: &Head,
    trims: &AHashMap<PartitionKey, Offset>,
    config: impl Fn(&MetadataImage, &str) -> LogConfig,
) -> Option<KeptFor> {
    let now: AHashMap<_, _> = after.partitions.iter().map(|saved| (saved.key(), saved)).collect();
    let mut compared = None;
    let mut found = None;
    for saved in &before.partitions {
        let Some((first, topic)) = first_record(saved).zip(before.image.topic(saved.topic_id)) else { continue };
        let is_untiered = before.image.is_tiered(&topic.name) && !after.image.is_tiered(&topic.name);
        let drill =
            |Head { image, .. }: &Head| Some(image.links().of_topic(saved.topic_id)?.drill.as_ref()?.first_epoch);
        let is_rewound = drill(after) > drill(before);
        if after.image.topic(saved.topic_id).is_none() || is_untiered || is_rewound {
            return Some(KeptFor::Deletion);
        }
        let has_moved = now.get(&saved.key()).is_some_and(|now| first_record(now).is_none_or(|now| now > first));
        // Only the leader knows of a trim, and only until it stops.
        let tenure = |Head { image, .. }: &Head| {
            let partition = image.partition(saved.topic_id, saved.partition)?;
            Some((partition.leader_epoch, image.broker(partition.leader).map(|broker| broker.epoch)))
        };
        let is_trimmed =
            has_moved && (trims.get(&saved.key()).is_some_and(|trim| *trim > first) || tenure(before) != tenure(after));
        let is_new_topic = compared.replace(saved.topic_id) != Some(saved.topic_id);
        let is_shortened = || keeps_less(&config(&before.image, &topic.name), &config(&after.image, &topic.name));
        if found.is_none() && (is_trimmed || (is_new_topic && is_shortened())) {
            found = Some(KeptFor::Trim);
        }
    }
    found
}

/// The first offset that a restore would bring back.
fn first_record(saved: &Saved) -> Option<Offset> {
    let uploaded = saved.pointer.filter(|pointer| !pointer.is_empty()).map(|pointer| pointer.start.offset);
    uploaded.or((!saved.copies.is_empty()).then_some(saved.start))
}

fn keeps_less(before: &LogConfig, after: &LogConfig) -> bool {
    let limit = |config: &LogConfig, value: i64| if config.cleanup.delete && value >= 0 { value } else { i64::MAX };
    limit(after, after.retention_ms) < limit(before, before.retention_ms)
        || limit(after, after.retention_bytes) < limit(before, before.retention_bytes)
        || (after.cleanup.compact && !before.cleanup.compact)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use weir_controller::record::{Drill, LinkStage, TopicLink, TopicLinkRecord};
    use weir_protocol::ids::LeaderEpoch;

    use super::*;
    use crate::backup::head::tests::{add_topic, copy};

    /// A backup with the offsets from `start` to 10 of one topic.
    fn backup(start: i64) -> Head {
        let mut image = MetadataImage::default();
        let key = add_topic(&mut image, "t", 1, 0);
        let saved = Saved { start: Offset(start), copies: vec![copy(0, 10, 5, 0)], ..Saved::empty(key, Offset(10)) };
        Head { image, partitions: vec![saved], notes: None }
    }

    #[test]
    fn a_deletion_and_a_trim_count_and_retention_does_not() {
        let before = backup(2);
        let judge = |after: &Head, trim: i64| {
            let trims = AHashMap::from_iter([(before.partitions[0].key(), Offset(trim))]);
            between(&before, after, &trims, |_, _| LogConfig::default())
        };
        let deleted = Head { image: MetadataImage::default(), partitions: Vec::new(), notes: None };
        assert_eq!([judge(&deleted, 0), judge(&backup(5), 5)], [Some(KeptFor::Deletion), Some(KeptFor::Trim)]);
        assert_eq!([judge(&backup(5), 2), judge(&backup(2), 5)], [None, None]);
    }

    #[test]
    fn each_rewind_counts_once() {
        let rewound = |epoch| {
            let mut head = backup(2);
            let topic_id = head.partitions[0].topic_id;
            let link = Arc::new(TopicLink {
                link: "west".into(),
                link_id: uuid::Uuid::nil(),
                clusters: Vec::new(),
                source_topic_id: topic_id,
                first_own_epoch: LeaderEpoch(epoch + 1),
                since_ms: 0,
                has_begun: true,
                dropped: Vec::new(),
                resynced: [].into(),
                stage: LinkStage::Copying,
                drill: Some(Drill { first_epoch: LeaderEpoch(epoch), ends: Vec::new(), named_ends: Vec::new() }),
            });
            head.image.apply(&TopicLinkRecord { topic_id, link }.into()).unwrap();
            head
        };
        let judge = |before: Head, after: Head| between(&before, &after, &AHashMap::new(), |_, _| LogConfig::default());
        assert_eq!([judge(backup(2), rewound(7)), judge(rewound(7), rewound(8))], [Some(KeptFor::Deletion); 2]);
        assert_eq!(judge(rewound(7), rewound(7)), None);
    }

    #[test]
    fn a_shorter_retention_counts_and_a_longer_one_does_not() {
        let with = |retention_ms| LogConfig { retention_ms, ..LogConfig::default() };
        let changes = [(-1, 900), (900, 5), (5, 900), (900, -1), (5, 5)];
        assert_eq!(changes.map(|(from, to)| keeps_less(&with(from), &with(to))), [true, true, false, false, false]);
    }
}
