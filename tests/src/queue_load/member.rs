//! A member of the queue's group. It accepts, releases, rejects and renews at random, outstays its locks and dies with
//! records, and notes each step in the history.
//!
//! It begins fetches only while it has none in flight and holds no record. So it knows a time before each acquisition, and
//! each acknowledgement belongs to one delivery.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use tokio::time::sleep;
use weir_client::{AcquiredRecords, Client, CoordinatorKind, ShareConfig, ShareConsumer, ShareRecord};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{GroupId, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, StrBytes};
use weir_protocol::share::AcknowledgeType::{self, Accept, Reject, Release, Renew};

use super::history::{Acknowledgement, Answer, Delivery};
use super::{LOCK, QUEUE, Shared, topics};

/// Longest wait of a fetch at the broker.
const FETCH_WAIT: Duration = Duration::from_millis(200);
/// Interval at which it looks whether its fetches have ended.
const LOOK_EVERY: Duration = Duration::from_millis(20);
const MAX_RECORDS: usize = 8;
/// Longest work on a portion after a renewal.
const MAX_WORK: Duration = Duration::from_millis(30);
/// One portion in so many is the member's last, and one in so many is held beyond its lock.
const PORTIONS_PER_MISHAP: u32 = 100;
/// One offset in so many is always released, and so uses up its deliveries.
const OFFSETS_PER_POISON: i64 = 40;
/// The epoch with which a member leaves.
const LEAVE_EPOCH: i32 = -1;

pub(super) struct Member {
    pub(super) number: usize,
    pub(super) client: Client,
    pub(super) shared: Arc<Shared>,
    pub(super) random: StdRng,
}

/// Records that it holds, and the position of the first one's delivery in the history.
struct Portion {
    records: AcquiredRecords,
    first: usize,
}

impl Member {
    /// Joins again after each death, for ever.
    pub(super) async fn run(mut self) {
        let config = ShareConfig { max_wait: FETCH_WAIT, ..ShareConfig::default() };
        loop {
            let mut consumer = ShareConsumer::new(&self.client, QUEUE, BTreeSet::from([QUEUE.into()]), config.clone());
            self.work_until_death(&mut consumer).await;
            tokio::spawn(remove(self.client.clone(), consumer.member_id().to_owned()));
        }
    }

    async fn work_until_death(&mut self, consumer: &mut ShareConsumer) {
        let mut asked = self.shared.now();
        loop {
            let polled = if consumer.is_fetching() {
                consumer.poll(0, LOOK_EVERY).await
            } else {
                asked = self.shared.now();
                consumer.poll(self.random.random_range(1..=MAX_RECORDS), FETCH_WAIT).await
            };
            // Faults cause errors. One that lasts keeps the queue from being finished.
            let acquired = polled.map(|polled| polled.acquired).unwrap_or_default();
            let portions: Vec<_> = acquired.into_iter().map(|records| self.note(records, asked)).collect();
            for portion in &portions {
                if self.shared.is_winding_down() {
                    self.acknowledge(consumer, portion, |_, _| Accept).await;
                    continue;
                }
                if self.random.random_ratio(1, 3) {
                    self.acknowledge(consumer, portion, |_, _| Renew).await;
                    sleep(self.random.random_range(Duration::ZERO..MAX_WORK)).await;
                }
                match self.random.random_range(0..PORTIONS_PER_MISHAP) {
                    0 => return,
                    1 => sleep(LOCK + FETCH_WAIT).await,
                    _ => {}
                }
                self.acknowledge(consumer, portion, draw_verdict).await;
            }
        }
    }

    fn note(&self, records: AcquiredRecords, asked: Duration) -> Portion {
        let (received, mut history) = (self.shared.now(), self.shared.history());
        let delivery = |ShareRecord { record, .. }: &ShareRecord| Delivery {
            place: (records.partition.partition.get(), record.offset),
            job: topics::job_in(record),
            member: self.number,
            asked,
            received,
            acknowledgements: Vec::new(),
        };
        let first = history.deliveries.len();
        history.deliveries.extend(records.records.iter().map(delivery));
        Portion { records, first }
    }

    /// Sends a verdict on each record, and waits for the answer. The task may be ended meanwhile, so the verdicts are noted
    /// first.
    async fn acknowledge(
        &mut self,
        consumer: &mut ShareConsumer,
        Portion { records, first }: &Portion,
        verdict: fn(&mut StdRng, i64) -> AcknowledgeType,
    ) {
        let (positions, sent) = (*first..first + records.records.len(), self.shared.now());
        for delivery in &mut self.shared.history().deliveries[positions.clone()] {
            let (offset, kind) = (delivery.place.1, verdict(&mut self.random, delivery.place.1));
            delivery.acknowledgements.push(Acknowledgement { kind, sent, answer: Answer::Unknown });
            consumer.acknowledge(records, [offset], kind);
        }
        let (outcomes, offset) = (consumer.commit().await, records.records[0].record.offset);
        let mut outcomes = outcomes.iter().filter(|it| it.partition == records.partition);
        let outcome = outcomes.find(|it| it.offsets.iter().any(|(offsets, _)| offsets.contains(&offset)));
        let answer = match outcome.map(|it| it.result.as_ref().map_err(|error| error.code())) {
            Some(Ok(())) => Answer::Confirmed(self.shared.now()),
            Some(Err(Some(ErrorCode::InvalidRecordState | ErrorCode::ShareSessionNotFound))) => Answer::Refused,
            Some(Err(_)) | None => Answer::Unknown,
        };
        let mut history = self.shared.history();
        let noted = history.deliveries[positions].iter_mut().filter_map(|it| it.acknowledgements.last_mut());
        noted.for_each(|acknowledgement| acknowledgement.answer = answer);
    }
}

fn draw_verdict(random: &mut StdRng, offset: i64) -> AcknowledgeType {
    match random.random_range(0..10) {
        _ if (offset + 1) % OFFSETS_PER_POISON == 0 => Release,
        0 => Reject,
        1 | 2 => Release,
        _ => Accept,
    }
}

/// Takes a dead member out of the group, where it would stay until the end of its session.
async fn remove(client: Client, member_id: String) {
    let request = ShareGroupHeartbeatRequest::default()
        .with_group_id(GroupId(StrBytes::from_static_str(QUEUE)))
        .with_member_id(StrBytes::from_string(member_id))
        .with_member_epoch(LEAVE_EPOCH);
    let code = |response: &ShareGroupHeartbeatResponse| ErrorCode::from_code(response.error_code);
    loop {
        match client.ask_coordinator(CoordinatorKind::Group, QUEUE, &request, code).await {
            Ok(response) if !code(&response).is_retriable() => return,
            _ => sleep(FETCH_WAIT).await,
        }
    }
}
