//! The cluster around the backups: clients, uploads, the sweep and restores.

use std::sync::Arc;

use weir_broker::durability::tiering::decide::{Draft, is_settled};
use weir_broker::durability::tiering::new_object_id;
use weir_broker::partition::Partition;
use weir_bucket::layout::{DataObject, Folder, Manifest, Part};
use weir_controller::image::{BucketImage, DeletionHold, StepBack};
use weir_controller::record::{
    BackupsRecord, BorrowedBackup, BucketPointer, BucketPointerRecord, BucketStateRecord, ConfigRecord,
    ConfigResourceType, PartitionRecord, RemoveTopicRecord, TopicOrigin, TopicOriginRecord, TopicRecord,
};
use weir_protocol::bucket::Extent;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId};
use weir_protocol::records::{RecordIter, batches};
use weir_storage::config::LogConfig;

use super::bucket::CLUSTER;
use super::driver::Driver;
use super::leader::{BROKER, append};
use super::{INDEX, PERIOD_MS, Records, World};
use crate::backup::head::{Head, HeadName};
use crate::backup::lost::output::{covering, pointer_to};
use crate::backup::restore::pointers::{OfTopic, with_pointers};
use crate::backup::restore::source::candidates;

const MAX_TOPICS: usize = 5;

/// Topics with odd ids are tiered.
pub(super) fn is_tiered(topic_id: TopicId) -> bool {
    topic_id.as_u128() % 2 == 1
}

/// The whole log. A tiered one drops no segment here, so its disk has all records too.
pub(super) fn records_of(partition: &Partition) -> Records {
    let log = partition.log().unwrap();
    let offsets = log.log_start_offset()..log.log_end_offset();
    let export = log.export(offsets.start, offsets.end, u32::MAX).unwrap();
    Records { offsets, batches: export.map(|export| export.batches).unwrap_or_default() }
}

impl World {
    pub(super) fn serve_client(&mut self) {
        let has_room = self.topics.len() < MAX_TOPICS;
        let topic = self.random.choice(self.topics.clone());
        match (self.random.u32(..40), topic) {
            (0..3, _) | (_, None) if has_room => {
                let is_tiered = self.random.bool();
                self.create_topic(is_tiered, &Records::default());
            }
            (3..5, _) if has_room => self.restore_topic(),
            (5..9, Some((topic_id, _))) => {
                self.topics.remove(&topic_id);
                self.apply(RemoveTopicRecord { topic_id });
            }
            (9..13, Some((topic_id, partition))) => self.trim(topic_id, &partition),
            (_, Some((_, partition))) => {
                for _ in 0..self.random.u32(1..4) {
                    append(&partition, self.random.u64(..).to_string().as_bytes());
                }
            }
            (_, None) => {}
        }
    }

    fn create_topic(&mut self, is_tiered: bool, records: &Records) -> TopicId {
        self.created_topics += 1;
        let topic_id = TopicId::from_u128(2 * self.created_topics + u128::from(is_tiered));
        let name = Arc::<str>::from(topic_id.to_string());
        self.apply(TopicRecord { name: name.clone(), topic_id });
        self.apply(PartitionRecord::new(topic_id, INDEX, vec![BROKER]));
        self.apply(ConfigRecord {
            resource_type: ConfigResourceType::Topic,
            resource_name: name,
            name: "remote.storage.enable".into(),
            value: Some(is_tiered.to_string().into()),
        });
        self.open_log(topic_id, records);
        topic_id
    }

    fn open_log(&mut self, topic_id: TopicId, records: &Records) {
        let partition = self.leader.add(LogConfig::default());
        (0..records.offsets.start.get()).for_each(|_| append(&partition, b""));
        for (_, batch) in batches(&records.batches).map(Result::unwrap) {
            let record = RecordIter::new(records.batches.slice_ref(batch), batch.len()).unwrap().next().unwrap();
            append(&partition, &record.unwrap().value.unwrap());
        }
        partition.log().unwrap().advance_log_start_offset(records.offsets.start).unwrap();
        self.topics.insert(topic_id, partition);
    }

    pub(super) fn pointer(&self, topic_id: TopicId) -> Option<BucketPointer> {
        self.image.bucket().pointer(topic_id, INDEX).copied()
    }

    pub(super) fn set_pointer(&mut self, topic_id: TopicId, pointer: Option<BucketPointer>) {
        self.apply(BucketPointerRecord { topic_id, partition: INDEX, pointer });
    }

    fn trim(&mut self, topic_id: TopicId, partition: &Partition) {
        let log = partition.log().unwrap();
        let start = Offset(self.random.i64(log.log_start_offset().get()..=log.log_end_offset().get()));
        log.advance_log_start_offset(start).unwrap();
        if let Some(mut pointer) = self.pointer(topic_id).filter(|_| is_tiered(topic_id)) {
            pointer.start.offset = start;
            let pointer = if start < pointer.end.offset { pointer } else { covering(start, start, None) };
            self.set_pointer(topic_id, Some(pointer));
        }
    }

    /// Uploads the new records of all tiered topics in one object.
    pub(super) fn upload(&mut self) {
        let mut object = DataObject::new(new_object_id(self.image.bucket().state().sweep));
        for (topic_id, partition) in self.topics.clone().into_iter().filter(|(topic_id, _)| is_tiered(*topic_id)) {
            let log = partition.log().unwrap();
            let before = self.pointer(topic_id);
            let from = Draft::first_offset(before.as_ref(), log.log_start_offset());
            let Some(export) = log.export(from, log.log_end_offset(), u32::MAX).unwrap() else { continue };
            let continued = Draft::continued(before.as_ref(), from).map(|at| self.bucket.reader().manifest(at));
            let manifest = continued.unwrap_or_else(|| Manifest::new(topic_id, INDEX));
            let mut manifest = Draft::new(before.as_ref(), from, manifest).manifest;
            object.append(&mut manifest, Part::new(from, export.batches, Vec::new(), self.now_ms).unwrap());
            let at = self.put_manifest(&manifest);
            if !self.fails() {
                let before = before.unwrap_or_else(|| covering(from, from, None));
                self.set_pointer(topic_id, Some(pointer_to(&before, &manifest, at, LeaderEpoch(0))));
            }
        }
        if !object.is_empty() {
            self.bucket.put(Folder::Data, object.id(), &object.finish());
        }
    }

    fn put_manifest(&mut self, manifest: &Manifest) -> Extent {
        let content = manifest.encode();
        let object = new_object_id(self.image.bucket().state().sweep);
        let at = Extent { object, position: 0, length: content.len() as u32 };
        self.bucket.put(Folder::Manifests, object, &[content]);
        at
    }

    /// Deletes all that the sweep may delete by the `judges`, at once.
    pub(super) fn sweep(&mut self, judges: &[BucketImage]) {
        assert!(self.hold.is_none(), "a sweep during a hold");
        let mut reached = self.reached_by_cluster();
        reached.extend(judges.iter().flat_map(|judge| self.bucket.reached_by(judge)));
        for folder in [Folder::Data, Folder::Manifests] {
            for object in self.bucket.list(folder).into_keys() {
                let name = folder.name(CLUSTER, object);
                let is_settled = judges.iter().chain([self.image.bucket()]).all(|judge| is_settled(judge, object));
                if is_settled && !reached.contains(&name) {
                    self.bucket.objects.remove(&name);
                }
            }
        }
        let state = self.image.bucket().state();
        self.apply(BucketStateRecord { sweep: state.sweep + 1, ..state });
    }

    /// The backup that a restore reads, with or without a time.
    fn choose_backup(&mut self) -> Option<(HeadName, Head)> {
        let heads = self.bucket.heads();
        let at_ms = self.random.choice(&heads).filter(|_| self.random.u32(..4) > 0).map(|head| head.cut_ms + 1);
        let candidates = candidates(heads, at_ms).unwrap();
        assert!(candidates.iter().all(|head| at_ms.is_none_or(|at_ms| head.cut_ms <= at_ms)));
        candidates.into_iter().find_map(|name| Some((name, self.bucket.head(name)?)))
    }

    /// Restores a topic of a backup under a new id.
    pub(super) fn restore_topic(&mut self) {
        let Some((name, head)) = self.choose_backup() else { return };
        let Some(saved) = self.random.choice(&head.partitions) else { return };
        let former_id = saved.topic_id;
        let records = self.backups[&name].logs[&former_id].clone();
        let topic_id = self.create_topic(is_tiered(former_id), &records);
        let partitions = std::slice::from_ref(saved);
        let topic = OfTopic { name, image: &head.image, partitions, is_tiered: is_tiered(topic_id), owner: topic_id };
        let sweep = self.image.bucket().state().sweep;
        let mut reader = self.bucket.reader();
        reader.saved(saved);
        let reached = reader.reached;
        let (_, mut pointer) = self.bucket.lend(&reached, async |it| topic.pointers(it, CLUSTER, sweep).await)[0];
        assert_eq!(self.bucket.reader().pointed(&pointer), records, "{former_id} from {name}");
        if let Some(at) = pointer.end.manifest {
            let manifest = Manifest { topic_id, ..self.bucket.reader().manifest(at) };
            pointer.end.manifest = Some(self.put_manifest(&manifest));
        }
        self.set_pointer(topic_id, Some(pointer));

        let mut backups = self.image.bucket().backups().clone();
        let origin = TopicOrigin {
            ancestors: vec![former_id],
            name: former_id.to_string().into(),
            backup: name.into(),
            first_own_epoch: LeaderEpoch(0),
            after_number: backups.announced.last().map_or(0, |last| last.number),
        };
        backups.borrowed.push(BorrowedBackup { backup: name.into(), at_ms: self.now_ms });
        self.apply(TopicOriginRecord { topic_id, origin: Arc::new(origin) });
        self.apply(backups);
    }

    /// Loses all disks, and starts a new generation from a backup.
    pub(super) fn restore_cluster(&mut self) {
        self.land_late_heads();
        let Some((name, head)) = self.choose_backup() else { return };
        let generation = self.image.bucket().state().generation + (1 << 32);
        let state = BucketStateRecord { generation, ..BucketStateRecord::default() };
        let backup = &self.backups[&name];
        let logs = backup.logs.clone();
        self.image = self.bucket.lend(&backup.reached, async |it| with_pointers(it, CLUSTER, name, head, state).await);
        self.apply(BucketStateRecord { generation, ..self.image.bucket().state() });
        self.apply(BackupsRecord::default());
        self.topics.clear();
        for (topic_id, records) in logs {
            let restored = self.pointer(topic_id).map(|pointer| self.bucket.reader().pointed(&pointer));
            assert_eq!(restored.unwrap_or_default(), records, "{topic_id} from {name}");
            self.open_log(topic_id, &records);
        }
        self.driver = Driver::default();
        let until_ms = self.now_ms + self.random.i64(1..12) * PERIOD_MS;
        self.hold = Some(DeletionHold { cause: StepBack::Restore, since_ms: self.now_ms, until_ms });
    }
}
