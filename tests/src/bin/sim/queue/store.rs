//! The group's coordinator: the real shard, over a log whose newest records a change of coordinator may lose.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use rand::RngExt;
use uuid::Uuid;
use weir_coordinator::group::{
    CoordinatorRecord, Effects, GroupConfig, GroupCoordinatorShard, ShareHead, ShareStateRecord, TopicIdPartition,
};
use weir_coordinator::share::{Progress, Sequence, StateRequest};
use weir_coordinator::{CoordinatorShard, LogRecord};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::network::Event;
use super::world::Surroundings;
use crate::coordination::records::MAX_BATCH_BYTES;
use crate::planted::Bug;

const GROUP: &str = "jobs";
const PARTITION: TopicIdPartition = TopicIdPartition { topic: Uuid::from_u128(777), index: 0 };

pub(super) struct Store {
    shard: GroupCoordinatorShard,
    /// Keys and values.
    log: Vec<(Option<Bytes>, Option<Bytes>)>,
    /// The number of records that every successor has.
    replicated: usize,
    /// The answers that wait for replication.
    answers: Vec<Event>,
}

impl Store {
    /// A store in which the group begins at offset 0.
    pub(super) fn new() -> Self {
        let (leader_epoch, progress) = (LeaderEpoch::NONE, Progress::at(Offset(0)));
        let head = ShareHead { leader_epoch, owner: 0, sequence: Sequence::default(), progress };
        let record = ShareStateRecord::Head(Some(head));
        let mut store = Self { shard: empty_shard(), log: Vec::new(), replicated: 1, answers: Vec::new() };
        store.append(CoordinatorRecord::ShareState { group: GROUP.into(), partition: PARTITION, record });
        store
    }

    pub(super) fn progress(&self) -> Progress {
        self.shard.durable().share_states().progress(GROUP).next().expect("the group has a state").1
    }

    fn append(&mut self, record: CoordinatorRecord) {
        self.log.push((record.encode_key(), record.encode_value()));
        self.shard.replay(Offset(self.log.len() as i64 - 1), None, record);
    }

    pub(super) fn on_request(&mut self, to: LeaderEpoch, id: u64, request: &StateRequest, around: &mut Surroundings) {
        let mut effects = Effects::for_log(MAX_BATCH_BYTES);
        let mut answer = self.shard.share_state(GROUP, PARTITION, request, &mut effects);
        if around.plants(Bug::StoreHeadFirst) {
            effects.records.reverse();
        }
        if !effects.records.is_empty() && around.has_fault() {
            effects.records.truncate(around.rng.random_range(0..effects.records.len()));
            answer = Err(ErrorCode::CoordinatorNotAvailable);
        }
        effects.records.into_iter().for_each(|record| self.append(record));
        self.answers.push(Event::StateAnswer { to, id, answer });
        if around.plants(Bug::AnswerStateOnAppend) {
            self.answers.drain(..).for_each(|answer| around.network.send(answer));
        }
    }

    pub(super) fn on_tick(&mut self, around: &mut Surroundings) {
        if around.rng.random_bool(0.3) {
            self.replicated = self.log.len();
            self.answers.drain(..).for_each(|answer| around.network.send(answer));
        }
    }

    /// Another broker takes over. Its cleaner has come to some place among the replicated records.
    pub(super) fn change_coordinator(&mut self, around: &mut Surroundings) {
        self.log.truncate(around.rng.random_range(self.replicated..=self.log.len()));
        let dirty = self.log.split_off(around.rng.random_range(0..=self.replicated));
        let last: BTreeMap<_, _> = self.log.iter().enumerate().map(|(place, (key, _))| (key.clone(), place)).collect();
        let all = std::mem::take(&mut self.log).into_iter().enumerate();
        let clean = all.filter(|(place, (key, value))| value.is_some() && last[key] == *place).map(|(_, it)| it);
        self.shard = empty_shard();
        self.answers.clear();
        for (key, value) in clean.chain(dirty) {
            self.append(CoordinatorRecord::decode(key, value).expect("the shard's records can be read"));
        }
        self.replicated = self.log.len();
    }
}

fn empty_shard() -> GroupCoordinatorShard {
    GroupCoordinatorShard::new(Arc::new(GroupConfig::default()))
}
