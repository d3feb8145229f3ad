//! One session: its partitions in the order of service, and the last answer for each.

use std::sync::Arc;

use ahash::{AHashMap, AHashSet};
use weir_controller::image::{MetadataImage, PartitionRegistration};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::INITIAL_EPOCH;
use crate::partition::PartitionKey;
use crate::security::Principal;

/// One partition in a fetch request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchPartition {
    /// The topic's name; empty if the request gave an unknown id.
    pub topic: Arc<str>,
    /// The topic's id; nil in requests that use names.
    pub topic_id: TopicId,
    /// The partition's index.
    pub partition: PartitionIndex,
    /// The leader epoch that the fetcher knows, or `NONE`.
    pub current_leader_epoch: LeaderEpoch,
    /// The offset to read from.
    pub fetch_offset: Offset,
    /// The epoch of the fetcher's last record, or `NONE`.
    pub last_fetched_epoch: LeaderEpoch,
    /// The fetcher's own log start offset, -1 for consumers.
    pub log_start_offset: Offset,
    /// The most bytes to return for this partition.
    pub max_bytes: i32,
}

impl FetchPartition {
    /// The partition's entry in the metadata.
    pub fn registration<'a>(&self, image: &'a MetadataImage) -> Option<&'a Arc<PartitionRegistration>> {
        if self.topic_id.is_nil() {
            image.partition_by_name(&self.topic, self.partition)
        } else {
            image.partition(self.topic_id, self.partition)
        }
    }
}

/// The part of a response that concerns one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionAnswer {
    /// The error, if there is one.
    pub error: ErrorCode,
    /// Number of bytes of records.
    pub records_bytes: usize,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The log start offset.
    pub log_start_offset: Offset,
    /// Whether there is other news that must be sent, such as another replica to read from.
    pub has_news: bool,
}

/// Identifies a partition within a session.
type Key = (TopicId, Arc<str>, PartitionIndex);

#[derive(Debug)]
struct Cached {
    asked: FetchPartition,
    high_watermark: Offset,
    log_start_offset: Offset,
    /// The partition's place in the order of service.
    turn: u64,
}

/// The state of one session.
#[derive(Debug)]
pub struct FetchSession {
    pub(super) owner: Principal,
    pub(super) uses_topic_ids: bool,
    pub(super) epoch: i32,
    pub(super) last_used_ms: i64,
    partitions: AHashMap<Key, Cached>,
    /// The partitions that do not rest.
    awake: AHashSet<Key>,
    next_turn: u64,
}

impl FetchSession {
    pub(super) fn new(owner: Principal, uses_topic_ids: bool, partitions: Vec<FetchPartition>, now_ms: i64) -> Self {
        let mut session = Self {
            owner,
            uses_topic_ids,
            epoch: next_epoch(INITIAL_EPOCH),
            last_used_ms: now_ms,
            partitions: AHashMap::new(),
            awake: AHashSet::new(),
            next_turn: 0,
        };
        session.update(partitions);
        session
    }

    /// Adds or changes the partitions of an incremental request.
    pub(super) fn update(&mut self, partitions: Vec<FetchPartition>) {
        for asked in partitions {
            self.awake.insert(key(&asked));
            match self.partitions.get_mut(&key(&asked)) {
                Some(cached) => cached.asked = asked,
                None => {
                    let turn = self.take_turn();
                    let cached = Cached { high_watermark: Offset::NONE, log_start_offset: Offset::NONE, turn, asked };
                    self.partitions.insert(key(&cached.asked), cached);
                }
            }
        }
    }

    /// Drops partitions that the fetcher no longer wants.
    pub(super) fn forget(&mut self, topic: &Arc<str>, topic_id: TopicId, partition: PartitionIndex) {
        let key = (topic_id, topic.clone(), partition);
        self.partitions.remove(&key);
        self.awake.remove(&key);
    }

    /// Number of partitions, resting ones included.
    pub(super) fn len(&self) -> usize {
        self.partitions.len()
    }

    /// The partitions that do not rest, in the order of service.
    pub(super) fn wanted(&self) -> Vec<FetchPartition> {
        let mut cached: Vec<&Cached> = self.awake.iter().filter_map(|key| self.partitions.get(key)).collect();
        cached.sort_unstable_by_key(|cached| cached.turn);
        cached.into_iter().map(|cached| cached.asked.clone()).collect()
    }

    /// Leaves a partition out of later requests, until it is woken or the fetcher names it. The fetcher must know all
    /// about it.
    pub fn rest(&mut self, asked: &FetchPartition) {
        self.awake.remove(&key(asked));
    }

    /// Ends the rest of these partitions of a session that names topics by id, and returns those that were resting.
    pub fn wake<'a>(&mut self, keys: impl IntoIterator<Item = &'a PartitionKey>) -> Vec<FetchPartition> {
        let keys = keys.into_iter().map(|(topic_id, partition)| (*topic_id, Arc::default(), *partition));
        let known = keys.filter_map(|key| Some((self.partitions.get(&key)?, key)));
        known.filter_map(|(cached, key)| self.awake.insert(key).then(|| cached.asked.clone())).collect()
    }

    pub(super) fn wake_all(&mut self) {
        if self.awake.len() < self.partitions.len() {
            self.awake.extend(self.partitions.keys().cloned());
        }
    }

    /// Frees the room of partitions that rest: a walk over a set takes as long as if it were full.
    pub fn shrink(&mut self) {
        let room = 4 * self.awake.len();
        self.awake.shrink_to(room);
    }

    /// Whether `answer` contains something about this partition that the fetcher does not know yet.
    pub fn is_news(&self, asked: &FetchPartition, answer: PartitionAnswer) -> bool {
        let Some(cached) = self.partitions.get(&key(asked)) else { return true };
        cached.high_watermark != answer.high_watermark || cached.log_start_offset != answer.log_start_offset
    }

    /// Whether an incremental response must include this partition. Notes the answer as sent.
    pub fn must_answer(&mut self, asked: &FetchPartition, answer: PartitionAnswer) -> bool {
        let turn = self.take_turn();
        let Some(cached) = self.partitions.get_mut(&key(asked)) else { return true };
        let moved =
            cached.high_watermark != answer.high_watermark || cached.log_start_offset != answer.log_start_offset;
        cached.high_watermark = answer.high_watermark;
        cached.log_start_offset = answer.log_start_offset;
        if answer.records_bytes > 0 {
            cached.turn = turn;
        }
        if answer.error != ErrorCode::None {
            // The first answer after an error is always sent.
            cached.high_watermark = Offset::NONE;
        }
        moved || answer.records_bytes > 0 || answer.has_news || answer.error != ErrorCode::None
    }

    fn take_turn(&mut self) -> u64 {
        self.next_turn += 1;
        self.next_turn
    }
}

fn key(asked: &FetchPartition) -> Key {
    (asked.topic_id, asked.topic.clone(), asked.partition)
}

/// The next epoch. Epochs wrap to 1, because 0 asks for a new session.
pub(super) fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}
