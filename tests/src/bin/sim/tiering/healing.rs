//! The end of a seed: everything comes back. Every replica must then get in sync, every record must be uploaded, what has
//! expired must go, and so must every object that no pointer reaches.

use std::collections::BTreeSet;

use weir_bucket::layout::Folder;
use weir_protocol::ids::TopicId;
use weir_storage::log::Log;

use super::producers::next_marker;
use super::settings::MINUTE_MS;
use super::world::{MAX_STEP_MS, World};
use crate::plain_controller::INDEX;

/// The most rounds until a healed world is at rest.
const HEALING_ROUNDS: usize = 300;
/// Steps of a broker's sweeps: for the rest of one that has begun, and for three whole ones of three stages.
const SWEEP_STEPS: usize = 11;
/// Longer than any retention, and than any clock is wrong.
const LONG_MS: i64 = 60 * MINUTE_MS;

impl World {
    pub(super) fn heal(&mut self) -> Result<(), String> {
        (self.is_healed, self.store.is_away) = (true, false);
        (0..self.nodes.len()).for_each(|_| self.start_one());
        self.store.objects.extend(std::mem::take(&mut self.store.late));
        for request in std::mem::take(&mut self.late) {
            self.decide(request)?;
        }
        self.come_to_rest()?;
        self.sweep_all()?;

        self.now_ms += LONG_MS;
        self.come_to_rest()?;
        self.metadata.topics().into_iter().try_for_each(|topic| self.check_expired(topic))?;
        self.sweep_all()
    }

    /// Runs until all is committed and uploaded, and then once more for retention.
    fn come_to_rest(&mut self) -> Result<(), String> {
        for _ in 0..HEALING_ROUNDS {
            let was_at_rest = self.metadata.topics().into_iter().all(|topic| self.is_at_rest(topic));
            self.run_round()?;
            self.check(None)?;
            if was_at_rest {
                return Ok(());
            }
        }
        let topics: Vec<_> = self.metadata.topics().into_iter().map(|topic| self.describe(topic)).collect();
        Err(format!("the partitions do not come to rest: {topics:?}"))
    }

    fn run_round(&mut self) -> Result<(), String> {
        self.now_ms += MAX_STEP_MS;
        for at in 0..self.nodes.len() {
            self.apply_all();
            self.start_from_bucket(at);
            for topic in self.metadata.topics() {
                self.end_a_transaction(at, topic);
                self.fetch(at, topic)?;
            }
            self.note_committed();
            self.upload(at)?;
            self.expire_parts(at)?;
            self.delete_segments(at)?;
        }
        self.apply_all();
        Ok(())
    }

    /// Has a leader append a marker, as a coordinator does. A leader that started at the log start does not know a transaction
    /// whose batches have expired, while a follower may.
    fn end_a_transaction(&mut self, at: usize, topic: TopicId) {
        let Some(leader) = self.nodes[at].replicas.get(&topic).filter(|it| it.leads_in().is_some()) else { return };
        let replicas = self.nodes.iter().filter_map(|node| node.replicas.get(&topic));
        let mut caught_up = replicas.filter(|it| it.log.log_end_offset() == leader.log.log_end_offset());
        if let Some(marker) = caught_up.find_map(|it| next_marker(&it.log, &mut self.random, self.now_ms)) {
            self.append(at, topic, marker);
        }
    }

    fn apply_all(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.apply(&self.metadata, usize::MAX, self.now_ms));
    }

    fn is_at_rest(&self, topic: TopicId) -> bool {
        let (registration, Some((_, leader))) = (self.metadata.registration(topic), self.leader(topic)) else {
            return false;
        };
        let end = leader.log.log_end_offset();
        let is_uploaded = leader.log_start() == end || leader.pointer.is_some_and(|it| it.end.offset == end);
        let mut replicas = self.nodes.iter().filter_map(|node| node.replicas.get(&topic));
        let is_decided = |log: &Log| log.open_transactions().expect("the disk answers").is_empty();
        self.nodes.iter().all(|node| node.is_current(&self.metadata))
            && registration.isr.len() == registration.replicas.len()
            && replicas.all(|replica| replica.log.last_stable_offset() == end && is_decided(&replica.log))
            && (is_uploaded || !leader.is_tiered())
    }

    /// Checks that a silent topic has left the disks, and the bucket too if it expires by time.
    fn check_expired(&self, topic: TopicId) -> Result<(), String> {
        let expires = self.settings.retention_ms >= 0;
        let mut replicas = self.nodes.iter().filter_map(|node| node.replicas.get(&topic));
        let is_on_disk = replicas.any(|it| (expires || it.is_tiered()) && it.log.size_bytes() > 0);
        let is_in_bucket = self.metadata.image().bucket().pointer(topic, INDEX).is_some_and(|it| !it.is_empty());
        if is_on_disk || (expires && is_in_bucket) {
            return Err(format!("expired records stay: {}", self.describe(topic)));
        }
        Ok(())
    }

    /// Sweeps until every object is settled, and checks that only those are left that a pointer reaches.
    fn sweep_all(&mut self) -> Result<(), String> {
        for _ in 0..SWEEP_STEPS {
            self.sweep(0)?;
            self.apply_all();
        }
        let mut reached = BTreeSet::new();
        for ((topic, _), pointer) in self.metadata.image().bucket().pointers() {
            reached.extend(pointer.end.manifest.map(|at| (Folder::Manifests, at.object)));
            reached.extend(self.store.parts(topic, pointer)?.iter().map(|part| (Folder::Data, part.at.object)));
        }
        match self.store.objects.keys().find(|name| !reached.contains(*name)) {
            Some((folder, object)) => Err(format!("{} stays, though nothing reaches it", folder.name("", *object))),
            None => Ok(()),
        }
    }
}
