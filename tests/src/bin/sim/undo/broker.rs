//! The real controller, and one broker's logs. A round does what `broker/undo` and the check of retention do.

use std::collections::BTreeMap;

use rand::rngs::SmallRng;
use weir_config::Settings;
use weir_config::in_metadata::{static_retention, stored_default_retention, topic_config, visible_log_config};
use weir_controller::decide::{ControllerRequest, ControllerResponse, NewStart, Stamp, UndoRequest, Undoable};
use weir_controller::image::{MetadataImage, UNDO_VERSION_FEATURE};
use weir_controller::record::{FeatureLevelRecord, MetadataRecord, PartitionRecord, TopicRecord};
use weir_private::undo::{Actor, ChangeId};
use weir_protocol::ids::{BrokerId, Offset, TopicId};
use weir_storage::config::LogConfig;

use super::{Checked, Key, PARTITIONS, expired_end, require};
use crate::plain_controller::Metadata;
use crate::planted::Bug;

const ID: BrokerId = BrokerId(1);

#[derive(Default)]
pub(super) struct Log {
    /// The time of the record at each offset, removed or not.
    pub(super) times_ms: Vec<i64>,
    /// The records below it are removed.
    pub(super) stored_start: i64,
    /// Whether the cleaner may compact it.
    pub(super) is_compacted: bool,
}

pub(super) struct Broker {
    metadata: Metadata,
    settings: Settings,
    /// The logs of topics, and the hidden folders.
    pub(super) logs: BTreeMap<Key, Log>,
    /// The encoded records of the last snapshot.
    snapshot: Vec<Vec<u8>>,
    /// The number of records of the metadata log that the snapshot replaces.
    snapshot_end: usize,
    bug: Option<Bug>,
}

impl Broker {
    pub(super) fn new(rng: &mut SmallRng, bug: Option<Bug>) -> Self {
        let settings = Settings::default();
        let mut metadata = Metadata::default();
        metadata.register(ID, rng);
        metadata.commit(FeatureLevelRecord { name: UNDO_VERSION_FEATURE.into(), level: 1 });
        metadata.decide(UndoRequest::Started(ID, Some(static_retention(&settings))));
        Self { metadata, settings, logs: BTreeMap::new(), snapshot: Vec::new(), snapshot_end: 0, bug }
    }

    pub(super) fn image(&self) -> &MetadataImage {
        self.metadata.image()
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// The start that clients see.
    pub(super) fn start(&self, key: Key) -> i64 {
        self.hidden_end(key).max(self.logs[&key].stored_start)
    }

    fn hidden_end(&self, (topic_id, index): Key) -> i64 {
        self.image().undo().visible_start(topic_id, index).map_or(0, |start| start.offset.get())
    }

    pub(super) fn create(&mut self, name: &str, topic_id: TopicId) {
        self.metadata.commit(TopicRecord { name: name.into(), topic_id });
        for index in PARTITIONS {
            self.metadata.commit(PartitionRecord::new(topic_id, index, vec![ID]));
            self.logs.insert((topic_id, index), Log::default());
        }
    }

    fn stamp(&self, now_ms: i64) -> Option<Stamp> {
        let newest = self.image().default_retention().filter(|_| self.has(Bug::ShortenDayAtOnce));
        let undo_ms = newest.unwrap_or_else(|| stored_default_retention(ID, &self.settings, self.image())).undo_ms;
        (undo_ms > 0).then(|| Stamp { by: Actor::default(), at_ms: now_ms, until_ms: now_ms + undo_ms })
    }

    /// Submits a client's request. Returns the reason if the controller rejects an [`UndoRequest`].
    pub(super) fn submit(&mut self, now_ms: i64, request: impl Into<ControllerRequest>) -> Checked {
        let request: ControllerRequest = request.into();
        let request = Undoable(self.stamp(now_ms), request);
        outcome(self.metadata.decide(request))
    }

    pub(super) fn trim(&mut self, now_ms: i64, key: Key, end: i64) -> Checked {
        if let Some(stamp) = self.stamp(now_ms) {
            return self.hide(stamp, key, None, end);
        }
        self.remove_below(key, end);
        Ok(())
    }

    fn hide(&mut self, stamp: Stamp, key: Key, part_of: Option<ChangeId>, end: i64) -> Checked {
        let (topic_id, partition) = key;
        let leader_epoch = self.image().partition(topic_id, partition).expect("a topic that exists").leader_epoch;
        let starts = vec![NewStart { partition, leader_epoch, offsets: Offset(self.start(key))..Offset(end) }];
        outcome(self.metadata.decide(UndoRequest::Hide { stamp, topic_id, part_of, starts }))
    }

    fn remove_below(&mut self, key: Key, offset: i64) {
        self.logs.entry(key).and_modify(|log| log.stored_start = log.stored_start.max(offset));
    }

    pub(super) fn round(&mut self, now_ms: i64) -> Checked {
        outcome(self.metadata.decide(UndoRequest::Expire(now_ms)))?;
        let image = self.image().clone();
        if !self.has(Bug::KeepHiddenFolders) {
            self.logs.retain(|(topic_id, _), _| image.keeps_topic(*topic_id));
        }
        for topic in image.topics() {
            let visible = visible_log_config(ID, &self.settings, &image, &topic.name);
            let stored = topic_config(ID, &self.settings, &image, &topic.name).log;
            let stored = if self.has(Bug::ApplyRetentionAtOnce) { &visible } else { &stored };
            for index in PARTITIONS {
                let key = (topic.id, index);
                let kept = image.undo().first_kept(topic.id, index).filter(|_| !self.has(Bug::ReleaseAllHidden));
                self.remove_below(key, self.hidden_end(key).min(kept.map_or(i64::MAX, |(first, _)| first.get())));
                self.remove_below(key, self.expired_by(key, stored, now_ms));
                let is_compacted = stored.cleanup.compact && !stored.defers_compaction;
                self.logs.entry(key).and_modify(|log| log.is_compacted = is_compacted);
                if let Some(cause) = image.shortening(topic.id) {
                    let stamp = Stamp { by: cause.by.clone(), at_ms: now_ms, until_ms: cause.until_ms };
                    self.hide(stamp, key, Some(cause.id), self.expired_by(key, &visible, now_ms))?;
                }
            }
        }
        Ok(())
    }

    fn expired_by(&self, key: Key, config: &LogConfig, now_ms: i64) -> i64 {
        let limits = if config.cleanup.delete { (config.retention_ms, config.retention_bytes) } else { (-1, -1) };
        expired_end(&self.logs[&key].times_ms, limits, now_ms)
    }

    pub(super) fn take_snapshot(&mut self) {
        let snapshot = self.image().to_records().map(|record| encode(&record)).collect();
        self.snapshot = snapshot;
        self.snapshot_end = self.metadata.records().len();
    }

    /// Builds the image again, as a node does at its start.
    pub(super) fn replay(&self) -> Checked {
        let mut image = MetadataImage::default();
        let later = self.metadata.records()[self.snapshot_end..].iter().map(encode);
        for bytes in self.snapshot.iter().cloned().chain(later) {
            let record = MetadataRecord::decode(&bytes).map_err(|error| error.to_string())?;
            image.apply(&record).map_err(|error| error.to_string())?;
        }
        require(image == *self.image(), "a snapshot and the records after it give another image")
    }
}

fn encode(record: &MetadataRecord) -> Vec<u8> {
    record.encode().expect("a record with short strings")
}

fn outcome(response: ControllerResponse) -> Checked {
    match response {
        ControllerResponse::Undo(Err(error)) => Err(format!("the controller rejects a request: {error:?}")),
        _ => Ok(()),
    }
}
