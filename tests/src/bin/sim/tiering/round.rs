//! A round of uploads: the shell around [`Draft`]. Its objects are written one by one, and then it asks for the commit.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rand::RngExt;
use rand::rngs::SmallRng;
use weir_broker::durability::tiering::decide::Draft;
use weir_bucket::layout::{Aborted, DataObject, Folder, Manifest, Part};
use weir_controller::decide::{PointerChange, PointerMove};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::{LeaderEpoch, TopicId};
use weir_storage::log::producers_after;
use weir_storage::producer_state::decode_snapshot;

use super::replica::Replica;
use super::store::{Name, Store};
use crate::plain_controller::INDEX;
use crate::planted::Bug;

/// The most data objects of a round. Each has at most one part of each partition.
const MAX_OBJECTS: usize = 6;
/// Parts are so small that manifests spill into pages.
const MAX_PART_BYTES: u32 = 300;

pub(super) struct Round {
    /// The objects that are still to be written, the manifests last.
    pub(super) unwritten: VecDeque<(Name, Bytes)>,
    uploads: Vec<(Upload, Extent)>,
}

/// A partition's share of a round.
struct Upload {
    topic: TopicId,
    leader_epoch: LeaderEpoch,
    draft: Draft,
}

impl Round {
    /// Packs what the leaders among `replicas` have not uploaded; `None` if that is nothing.
    pub(super) fn begin(
        replicas: &BTreeMap<TopicId, Replica>,
        sweep: u32,
        store: &Store,
        random: &mut SmallRng,
    ) -> Option<Self> {
        let mut uploads: Vec<_> = replicas.values().filter_map(|replica| Upload::begin(replica, store)).collect();
        let mut unwritten = VecDeque::new();
        for _ in 0..random.random_range(1..=MAX_OBJECTS) {
            let mut object = DataObject::new(ObjectId { sweep, random: random.random() });
            for upload in &mut uploads {
                upload.add_part(&replicas[&upload.topic], &mut object, random.random_range(0..MAX_PART_BYTES));
            }
            if !object.is_empty() {
                unwritten.push_back(((Folder::Data, object.id()), object.finish().concat().into()));
            }
        }
        let (object, mut manifests) = (ObjectId { sweep, random: random.random() }, Vec::new());
        let place = |upload: Upload| {
            let manifest = upload.draft.manifest.encode();
            let at = Extent { object, position: manifests.len() as u32, length: manifest.len() as u32 };
            manifests.extend_from_slice(&manifest);
            (upload, at)
        };
        let uploads: Vec<_> = uploads.into_iter().filter(|it| !it.draft.is_empty()).map(place).collect();
        unwritten.push_back(((Folder::Manifests, object), manifests.into()));
        (!uploads.is_empty()).then_some(Self { unwritten, uploads })
    }

    /// The moves to ask for, once all objects are written.
    pub(super) fn moves(self, replicas: &BTreeMap<TopicId, Replica>) -> Vec<PointerMove> {
        let to_move = |(Upload { topic, leader_epoch, draft }, at): (Upload, Extent)| {
            let change = PointerChange::Upload(draft.commit(at));
            let is_current = draft.is_current(replicas.get(&topic)?.log_start());
            is_current.then_some(PointerMove { topic_id: topic, partition: INDEX, leader_epoch, change })
        };
        self.uploads.into_iter().filter_map(to_move).collect()
    }
}

impl Upload {
    fn begin(replica: &Replica, store: &Store) -> Option<Self> {
        let (topic, pointer) = (replica.topic, replica.pointer.as_ref());
        let leader_epoch = replica.leads_in().filter(|_| replica.is_tiered())?;
        let from = Draft::first_offset(pointer, replica.log.log_start_offset());
        if pointer.is_some_and(|pointer| pointer.end.offset < from) {
            // The upload waits until retention has raised the start past the gap.
            return None;
        }
        let manifest = match Draft::continued(pointer, from) {
            // The manifest of an old pointer may have been swept.
            Some(at) => store.manifest(topic, at).ok()?,
            None => Manifest::new(topic, INDEX),
        };
        Some(Self { topic, leader_epoch, draft: Draft::new(pointer, from, manifest) })
    }

    fn add_part(&mut self, replica: &Replica, object: &mut DataObject, max_bytes: u32) {
        let (Replica { log, settings, .. }, draft) = (replica, &mut self.draft);
        let upper = if settings.has(Bug::UploadUncommitted) { log.log_end_offset() } else { log.last_stable_offset() };
        if draft.end() >= upper {
            return;
        }
        let Some(export) = log.export(draft.end(), upper, max_bytes).expect("sound batches") else { return };
        let before = &draft.manifest.producers;
        let before = if before.is_empty() { Vec::new() } else { decode_snapshot(before).expect("a sound snapshot") };
        let producers =
            producers_after(before, &export.batches, log.config().first_own_epoch, |id| log.knows_producer(id));
        let aborted = export.aborted.iter().filter(|_| !settings.has(Bug::ForgetAborted)).map(|it| Aborted {
            producer_id: it.producer_id,
            first_offset: it.first_offset,
            last_offset: it.last_offset,
        });
        let part = Part::new(draft.end(), export.batches, aborted.collect(), export.arrived_ms).expect("whole batches");
        draft.note(&part);
        draft.manifest.producers = producers.expect("whole batches");
        object.append(&mut draft.manifest, part);
    }
}
