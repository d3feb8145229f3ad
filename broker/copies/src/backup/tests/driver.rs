//! The shells `driver` and `tidy`, with a possible fault at each request. A failed request may have had its effect.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use weir_broker::durability::tiering::KEPT_BACKUPS;
use weir_broker::durability::tiering::decide::Draft;
use weir_bucket::layout::Folder;
use weir_controller::image::BucketImage;
use weir_controller::record::BackupsRecord;
use weir_protocol::bucket::ObjectId;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::bucket::CLUSTER;
use super::cluster::{is_tiered, records_of};
use super::{Backup, INDEX, PERIOD_MS, World};
use crate::backup::copies::{self, Copier, Noted, Terms};
use crate::backup::head::{Head, HeadName, Saved};
use crate::backup::keeper::{Effect, Keeper, Written};

use crate::backup::reuse::{Reusable, next_number};
use crate::backup::steps::{Done, End, Kind};

/// The memory that a crash loses.
#[derive(Default)]
pub(super) struct Driver {
    keeper: Keeper,
    last: Option<HeadName>,
    reusable: Reusable,
    generation: u64,
}

/// The early end of an attempt.
#[derive(Debug)]
pub(super) struct Failed;

impl World {
    pub(super) fn fails(&mut self) -> bool {
        self.random.f64() < self.fault_rate
    }

    fn request(&mut self) -> Result<(), Failed> {
        if self.fails() { Err(Failed) } else { Ok(()) }
    }

    /// One attempt. Half of the failures are crashes.
    pub(super) fn cycle(&mut self) {
        if self.back_up(true).is_err() && self.random.bool() {
            self.driver = Driver::default();
        }
    }

    /// With `has_clients`, the cluster may change between the ends of the logs and the image.
    pub(super) fn back_up(&mut self, has_clients: bool) -> Result<(), Failed> {
        let before = self.image.bucket().clone();
        let generation = before.state().generation;
        let heads = self.bucket.heads();
        let number = next_number(&heads, before.backups());
        let name = HeadName { generation, number, cut_ms: self.now_ms };
        if let Some(&newest) = heads.last().filter(|newest| self.driver.last != Some(**newest)) {
            self.request()?;
            self.driver.reusable = Reusable::default();
            self.driver.reusable.on_copied(&self.bucket.head(newest).map(|head| head.partitions).unwrap_or_default());
            self.driver.generation = newest.generation;
            self.driver.last = Some(newest);
        }
        if std::mem::replace(&mut self.driver.generation, generation) != generation {
            self.driver.reusable = Reusable::default();
        }

        let noted = self.note_ends();
        let mut logs: BTreeMap<_, _> = self.topics.iter().map(|(id, partition)| (*id, records_of(partition))).collect();
        match self.random.u32(..16) {
            0 if has_clients => self.restore_topic(),
            1..5 if has_clients => self.serve_client(),
            _ => {}
        }
        let mut partitions = self.copy(name, noted)?;
        self.driver.reusable.on_cut(&mut partitions, &self.image);
        logs.retain(|topic_id, _| self.topics.contains_key(topic_id));
        for &topic_id in self.topics.keys() {
            logs.entry(topic_id).or_insert_with(|| {
                partitions.push(Saved::empty((topic_id, INDEX), Offset(0)));
                Default::default()
            });
        }
        let head = Head { image: self.image.clone(), partitions, notes: None };
        self.request()?;
        self.apply(BackupsRecord { announced: vec![name.into()], ..self.image.bucket().backups().clone() });

        let content = head.encode().unwrap();
        let mut reader = self.bucket.reader();
        let stored = Head::decode(&content).unwrap().partitions;
        let saved: BTreeMap<_, _> = stored.iter().map(|saved| (saved.topic_id, reader.saved(saved))).collect();
        assert_eq!(saved, logs, "the backup {name} is not its cut");
        let backup = Backup { head: content.clone(), logs, reached: reader.reached };
        if self.fails() {
            if self.random.bool() {
                self.backups.insert(name, backup);
                self.late.push(name);
            }
            return Err(Failed);
        }
        self.backups.insert(name, backup);
        self.bucket.objects.insert(name.path(CLUSTER), content);
        self.driver.keeper.note(name, Some(&head));
        self.driver.last = Some(name);

        let mut keeper = std::mem::take(&mut self.driver.keeper);
        let outcome = self.tidy(&mut keeper, before);
        self.driver.keeper = keeper;
        self.land_late_heads();
        outcome
    }

    pub(super) fn land_late_heads(&mut self) {
        for name in self.late.drain(..) {
            self.bucket.objects.insert(name.path(CLUSTER), self.backups[&name].head.clone());
        }
    }

    fn put(&mut self, folder: Folder, object: ObjectId, content: &[Bytes]) -> Result<(), Failed> {
        let outcome = self.request();
        if outcome.is_ok() || self.random.bool() {
            self.bucket.put(folder, object, content);
        }
        outcome
    }

    fn note_ends(&self) -> Vec<Noted> {
        let noted = self.topics.iter().map(|(&topic_id, partition)| {
            let log = Arc::clone(&partition.log().unwrap());
            let offset = log.log_end_offset();
            let kind = if is_tiered(topic_id) { Kind::Tiered } else { Kind::Whole };
            let pointer = self.pointer(topic_id).filter(|_| kind == Kind::Tiered);
            let start = Draft::first_offset(pointer.as_ref(), log.log_start_offset());
            let end = End { key: (topic_id, INDEX), leader_epoch: LeaderEpoch(0), offset, kind };
            Noted { end, stable: offset, start, pointer, log, partition: partition.clone() }
        });
        noted.collect()
    }

    fn copy(&mut self, name: HeadName, noted: Vec<Noted>) -> Result<Vec<Saved>, Failed> {
        let sweep = self.image.bucket().state().sweep;
        let mut copier = Copier::new(Terms { sweep, cut_ms: name.cut_ms, encrypts: false, erasure_ms: PERIOD_MS });
        for noted in noted {
            let earlier = self.driver.reusable.copy(noted.end.key).map(|copy| {
                let manifest = copy.pointer.end.manifest.map(|at| self.bucket.reader().manifest(at));
                copies::Draft { copy, manifest }
            });
            copier.enqueue(noted, earlier);
        }
        let object = copier.fill(&mut BytesMut::new());
        if !object.is_empty() {
            self.put(Folder::Data, object.id(), &object.finish())?;
        }
        let (manifests, Done::Copied { partitions, failure }) = copier.finish() else { unreachable!() };
        for (object, content) in manifests {
            self.put(Folder::Manifests, object, &content)?;
        }
        self.driver.reusable.on_copied(&partitions);
        if failure.is_some() { Err(Failed) } else { Ok(partitions) }
    }

    fn tidy(&mut self, keeper: &mut Keeper, before: BucketImage) -> Result<(), Failed> {
        self.request()?;
        let heads = &self.bucket.heads();

        let image = &self.image.clone();
        let Self { retention_ms, hold, now, .. } = *self;
        let mut tidying = keeper.tidy(Written { heads, requested: &[], image, retention_ms, hold, now });
        while let Some(effects) = tidying.advance() {
            for effect in effects {
                let outcome = self.request();
                match effect {
                    Effect::DeleteHeads(mut dropped) => {
                        for name in &dropped {
                            assert!(!heads.iter().rev().take(KEPT_BACKUPS).any(|last| last == name), "{name} is new");
                            assert!(hold.is_none_or(|hold| name.cut_ms > hold.since_ms), "{name} is held");
                        }
                        dropped.retain(|_| outcome.is_ok() || self.random.bool());
                        for name in dropped {
                            self.bucket.objects.remove(&name.path(CLUSTER));
                            self.backups.remove(&name);
                        }
                    }
                    _ if outcome.is_err() => {}
                    Effect::ReleaseRestored => {
                        image.restored_pointers().for_each(|(topic_id, _)| self.set_pointer(topic_id, None));
                    }
                    Effect::ReturnBorrowed { before_ms } => {
                        let mut backups = self.image.bucket().backups().clone();
                        backups.borrowed.retain(|loan| loan.at_ms >= before_ms);
                        self.apply(backups);
                    }
                    Effect::DeleteBare { .. } => {}
                    Effect::Read(name) => tidying.on_read(name, self.bucket.head(name)),
                    Effect::Report(unusable) => assert!(unusable.iter().all(|name| self.bucket.head(*name).is_none())),
                    Effect::Sweep(mut judges) => {
                        judges.push(before.clone());
                        self.sweep(&judges);
                        self.check_nothing_is_missing();
                    }
                }
                outcome?;
            }
        }
        Ok(())
    }
}
