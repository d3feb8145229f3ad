//! The three logs, the leader's appends, and the fetches of its followers.

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;

use bytes::BytesMut;
use uuid::Uuid;
use weir_broker::partition::decide::{FollowerFetch, LeaderSettings, LeaderState, LogAtElection, RollCall};
use weir_broker::relay::decide::{Direct, Ledger, Location, Plan, RouteVersion, Wanted};
use weir_controller::decide::IsrMember;
use weir_controller::image::MetadataImage;
use weir_controller::record::{MetadataRecord, PartitionRecord, TopicRecord};
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};

use super::broker::{Broker, Deposit};
use super::store::Pending;
use super::world::Surroundings;
use super::{Checked, INTERVAL_MS, TIMEOUT_MS, require};
use crate::planted::Bug;

/// A broker's id is its index, and also its zone.
pub(super) const REPLICAS: [BrokerId; 3] = [BrokerId(0), BrokerId(1), BrokerId(2)];
const FETCH_WAIT_MS: i64 = 500;
/// The time after a change of routes in which an unknown producer must begin at sequence 0.
const REROUTING_MS: i64 = 5_000;

/// A producer's id in two bytes, and a sequence.
pub(super) type Batch = [u8; 3];
/// The answer to a batch: its offset, or `None` if it must be sent again. The first answer counts.
pub(super) type Reply = Rc<OnceCell<Option<usize>>>;

pub(super) fn reject(reply: &Reply) {
    reply.get_or_init(|| None);
}

#[derive(Default)]
struct Fetcher {
    next_fetch_ms: i64,
    download: Option<Pending<BytesMut>>,
}

pub(super) struct Partition {
    pub(super) brokers: [Broker; 3],
    pub(super) logs: [Vec<Batch>; 3],
    pub(super) leader: usize,
    pub(super) is_relayed: bool,
    pub(super) rerouted_ms: i64,
    pub(super) routes: RouteVersion,
    /// The batches that followers have got through the store.
    pub(super) relayed_count: usize,
    state: LeaderState,
    ledger: Ledger<Deposit>,
    fetchers: [Fetcher; 3],
    uncommitted: Vec<(usize, Reply)>,
}

impl Partition {
    pub(super) fn new(min_bytes: usize) -> Self {
        Self {
            brokers: REPLICAS.map(|_| Broker::new(min_bytes)),
            logs: Default::default(),
            leader: 0,
            is_relayed: true,
            rerouted_ms: -REROUTING_MS,
            routes: RouteVersion::default(),
            relayed_count: 0,
            state: lead(0, Offset(0), Offset(0), 0),
            ledger: Ledger::new(INTERVAL_MS + TIMEOUT_MS),
            fetchers: Default::default(),
            uncommitted: Vec::new(),
        }
    }

    pub(super) fn elect(&mut self, around: &Surroundings, leader: usize) {
        let length = self.logs[leader].len();
        self.logs.iter_mut().for_each(|log| log.truncate(length));
        self.uncommitted.drain(..).for_each(|(_, reply)| reject(&reply));
        self.leader = leader;
        self.routes.partition_epoch.0 += 1;
        self.state = lead(leader, self.end(leader), self.state.high_watermark(), around.now_ms);
        self.fetchers = Default::default();
        self.rerouted_ms = around.now_ms;
        if !around.has(Bug::KeepLedger) {
            self.ledger = Ledger::new(INTERVAL_MS + TIMEOUT_MS);
        }
    }

    /// Handles a batch at the leader. A forwarded one has an `origin`.
    pub(super) fn produce(&mut self, now_ms: i64, batch: Batch, origin: Option<Location>, reply: Reply) -> Checked {
        let start = self.end(self.leader);
        let log = &mut self.logs[self.leader];
        let expected = log.iter().rfind(|it| it[0] == batch[0] && it[1] == batch[1]).map_or(0, |last| last[2] + 1);
        if batch[2] > expected {
            reject(&reply);
            // Otherwise a real log accepts any first sequence, and then never the earlier ones.
            let is_rejected = expected > 0 || now_ms - self.rerouted_ms < REROUTING_MS;
            return require(is_rejected, "a batch has overtaken the first of its producer");
        }
        if batch[2] == expected {
            log.push(batch);
            let end = Offset(log.len() as i64);
            self.state.on_append(end, now_ms);
            if let Some(origin) = origin {
                self.ledger.insert(now_ms, start..end, || Rc::new(RefCell::new(origin)));
            }
        }
        self.uncommitted.push((log.iter().rposition(|it| *it == batch).ok_or("a batch is lost")?, reply));
        Ok(())
    }

    pub(super) fn tick(&mut self, around: &mut Surroundings) -> Checked {
        for broker in 0..self.brokers.len() {
            self.brokers[broker].tick(around)?;
            if broker != self.leader {
                self.follow(around, broker)?;
            }
        }
        let committed =
            if around.has(Bug::AcknowledgeUnrelayed) { self.state.log_end() } else { self.state.high_watermark() };
        for (offset, reply) in self.uncommitted.extract_if(.., |(offset, _)| Offset(*offset as i64) < committed) {
            reply.get_or_init(|| Some(offset));
        }
        require(self.state.on_lag_check(around.now_ms).is_none(), "the ISR shrinks")
    }

    fn follow(&mut self, around: &mut Surroundings, follower: usize) -> Checked {
        let now_ms = around.now_ms;
        if let Some(download) = self.fetchers[follower].download.take_if(|it| it.ends_ms <= now_ms) {
            match download.result {
                Some(bytes) => self.append_relayed(follower, bytes.as_chunks::<3>().0)?,
                None => self.brokers[follower].breaker.on_failure(now_ms),
            }
        }
        if self.fetchers[follower].download.is_some() {
            return Ok(());
        }
        if self.fetchers[follower].next_fetch_ms <= now_ms {
            self.fetch(around, follower)?;
        }
        match self.plan(now_ms, follower) {
            Plan::Wait => return Ok(()),
            Plan::Pieces(pieces) => self.fetchers[follower].download = Some(around.get(&pieces)),
            Plan::Direct { until, .. } => {
                let offsets = self.logs[follower].len()..until.unwrap_or(self.state.log_end()).get() as usize;
                let batches = self.logs[self.leader].get(offsets).ok_or("a plan exceeds the leader's log")?.to_vec();
                self.logs[follower].extend(batches);
            }
        }
        self.fetchers[follower].next_fetch_ms = now_ms;
        Ok(())
    }

    fn append_relayed(&mut self, follower: usize, batches: &[Batch]) -> Checked {
        let missing = &self.logs[self.leader][self.logs[follower].len()..];
        require(missing.starts_with(batches), "a follower appends other bytes than its leader has")?;
        self.logs[follower].extend_from_slice(batches);
        self.relayed_count += batches.len();
        Ok(())
    }

    fn fetch(&mut self, around: &Surroundings, follower: usize) -> Checked {
        let fetch = FollowerFetch {
            broker: REPLICAS[follower],
            broker_epoch: BrokerEpoch::NONE,
            current_leader_epoch: self.state.leader_epoch(),
            fetch_offset: self.end(follower),
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start_offset: Offset(0),
            takes_records: true,
            sent_after: RollCall::NONE,
        };
        self.state.on_fetch(around.now_ms, &fetch, Offset(0), None, false, None).map_err(|_| "a fetch is rejected")?;
        if self.is_relayed && !around.has(Bug::JudgeAsDirect) {
            self.state.on_delayed_fetch(fetch.broker);
        }
        self.fetchers[follower].next_fetch_ms = around.now_ms + FETCH_WAIT_MS;
        Ok(())
    }

    fn plan(&mut self, now_ms: i64, follower: usize) -> Plan {
        let from = self.end(follower);
        if from == self.state.log_end() {
            return Plan::Wait;
        }
        if !self.is_relayed || self.brokers[follower].breaker.is_tripped() {
            return Plan::Direct { until: None, reason: Direct::Failed };
        }
        self.ledger.on_committed(self.state.high_watermark());
        while let Some(gap) = self.ledger.next_gap(from..self.state.log_end()) {
            let batches = &self.logs[self.leader][gap.start.get() as usize..gap.end.get() as usize];
            self.ledger.insert(now_ms, gap, || self.brokers[self.leader].deposit(now_ms, batches.as_flattened()));
        }
        self.ledger.plan(now_ms, Wanted { from, max_bytes: usize::MAX, min_one: true }, |it| it.borrow().clone())
    }

    fn end(&self, broker: usize) -> Offset {
        Offset(self.logs[broker].len() as i64)
    }
}

fn lead(leader: usize, log_end: Offset, high_watermark: Offset, now_ms: i64) -> LeaderState {
    let topic_id = Uuid::from_u128(7_000);
    let mut replicas = REPLICAS.to_vec();
    replicas.rotate_left(leader);
    let partition = PartitionRecord {
        isr: replicas.clone(),
        directories: vec![Uuid::from_u128(1_000); 3],
        ..PartitionRecord::new(topic_id, PartitionIndex(0), replicas)
    };
    let mut image = MetadataImage::default();
    for record in [MetadataRecord::from(TopicRecord { name: "relayed".into(), topic_id }), partition.into()] {
        image.apply(&record).expect("a new topic fits an empty image");
    }
    LeaderState::new(
        IsrMember { broker: REPLICAS[leader], broker_epoch: BrokerEpoch::NONE },
        image.partition(topic_id, PartitionIndex(0)).expect("the partition was just created"),
        LogAtElection { log_end, stored_end: log_end, high_watermark },
        LeaderSettings { min_insync: 2, max_lag_ms: 3_000 },
        now_ms,
    )
}
