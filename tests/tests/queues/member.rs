//! A share session that sends each request as a test asks for it. Leaders need no heartbeats, so it sends none.

use std::io;
use std::ops::Range;

use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic};
use weir_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::{
    GroupId, ShareAcknowledgeRequest, ShareFetchRequest, ShareFetchResponse, share_acknowledge_request,
    share_fetch_request,
};
use weir_protocol::records::Record;
use weir_protocol::share::{AcknowledgeType, RECORD_LIMIT_MODE};
use weir_tests::wire::{self, Wire};
use weir_wait::PATIENCE;

use super::site::{Site, unpack};
use super::{JOBS, text};

pub(super) const VERSION: i16 = 2;

/// The last version of Fetch that a follower does not serve (KIP-392).
const LEADER_ONLY_FETCH: i16 = 10;

pub(super) struct Member {
    pub(super) wire: Wire,
    pub(super) topic: Uuid,
    /// The epoch of the next request.
    pub(super) epoch: i32,
    /// The number of partitions with which it opens its session.
    pub(super) partitions: i32,
    pub(super) group: String,
    pub(super) name: String,
}

/// A record that a member has acquired.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Delivery {
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) count: i16,
}

impl Member {
    /// A member of [`JOBS`] at the leader, without a session yet.
    pub(super) fn new(site: &Site, name: &str) -> Self {
        Self::of(site, JOBS, JOBS, name)
    }

    pub(super) fn of(site: &Site, group: &str, topic: &str, name: &str) -> Self {
        let (wire, topic) = site.wait_for("a leader", || {
            let mut wire = site.leader(topic)?;
            // Metadata name a new leader before it has taken its role.
            let fetched = wire.call(&wire::fetch_request(topic, 0, 0, 1), LEADER_ONLY_FETCH)?;
            let leads = fetched.responses[0].partitions[0].error_code != ErrorCode::NotLeaderOrFollower.code();
            let topic = wire.topic_id(topic)?;
            Ok(leads.then_some((wire, topic)))
        });
        Self { wire, topic, epoch: 0, partitions: 1, group: group.to_owned(), name: name.to_owned() }
    }

    fn next_epoch(&mut self) -> i32 {
        self.epoch += 1;
        self.epoch - 1
    }

    /// The next ShareFetch, for exactly `records` at most. It waits for longer than the connection does.
    pub(super) fn request(&mut self, records: i32) -> ShareFetchRequest {
        let named = if self.epoch == 0 { 0..self.partitions } else { 0..0 };
        let partitions = named.map(|index| FetchPartition::default().with_partition_index(index));
        ShareFetchRequest::default()
            .with_group_id(Some(GroupId(text(&self.group))))
            .with_member_id(Some(text(&self.name)))
            .with_topics(vec![FetchTopic::default().with_topic_id(self.topic).with_partitions(partitions.collect())])
            .with_share_session_epoch(self.next_epoch())
            .with_max_wait_ms(10 * PATIENCE.as_millis() as i32)
            .with_min_bytes(1)
            .with_max_records(records)
            .with_share_acquire_mode(RECORD_LIMIT_MODE)
    }

    /// The same with a verdict on records of the first partition.
    pub(super) fn request_with(
        &mut self,
        records: i32,
        offsets: Range<i64>,
        verdict: AcknowledgeType,
    ) -> ShareFetchRequest {
        let batch = share_fetch_request::AcknowledgementBatch::default()
            .with_first_offset(offsets.start)
            .with_last_offset(offsets.end - 1)
            .with_acknowledge_types(vec![verdict as i8]);
        let mut request = self.request(records);
        request.topics[0].partitions = vec![FetchPartition::default().with_acknowledgement_batches(vec![batch])];
        request
    }

    /// Sends the next request as `change` makes it, without waiting for the answer.
    pub(super) fn send(&mut self, change: impl FnOnce(&mut Self) -> ShareFetchRequest) {
        let request = change(self);
        self.wire.send(&request, VERSION).expect("sent");
    }

    pub(super) fn try_receive(&mut self) -> io::Result<ShareFetchResponse> {
        Ok(wire::decode::<ShareFetchRequest>(self.wire.read_answer()?, VERSION)?.1)
    }

    #[track_caller]
    pub(super) fn receive(&mut self) -> ShareFetchResponse {
        self.try_receive().expect("an answer")
    }

    #[track_caller]
    pub(super) fn call(&mut self, change: impl FnOnce(&mut Self) -> ShareFetchRequest) -> ShareFetchResponse {
        self.send(change);
        self.receive()
    }

    /// Fetches until it has `records`, and returns their offsets and delivery counts.
    #[track_caller]
    pub(super) fn take(&mut self, records: usize) -> Vec<(i64, i16)> {
        let mut taken = Vec::new();
        while taken.len() < records {
            let more = counts(&self.call(|it| it.request((records - taken.len()) as i32)));
            assert!(!more.is_empty(), "the fetch has not waited");
            taken.extend(more);
        }
        taken
    }

    /// The next ShareAcknowledge.
    pub(super) fn acknowledgement(&mut self, partition: AcknowledgePartition) -> ShareAcknowledgeRequest {
        ShareAcknowledgeRequest::default()
            .with_group_id(Some(GroupId(text(&self.group))))
            .with_member_id(Some(text(&self.name)))
            .with_share_session_epoch(self.next_epoch())
            .with_topics(vec![AcknowledgeTopic::default().with_topic_id(self.topic).with_partitions(vec![partition])])
    }

    /// Sends a verdict in a ShareAcknowledge, and returns the code of the request or else of the partition.
    pub(super) fn try_judge(&mut self, partition: i32, offsets: Range<i64>, verdict: AcknowledgeType) -> ErrorCode {
        let batch = share_acknowledge_request::AcknowledgementBatch::default()
            .with_first_offset(offsets.start)
            .with_last_offset(offsets.end - 1)
            .with_acknowledge_types(vec![verdict as i8]);
        let partition = AcknowledgePartition::default().with_partition_index(partition);
        let request = self.acknowledgement(partition.with_acknowledgement_batches(vec![batch]));
        let answer = self.wire.call(&request, VERSION).expect("an answer");
        ErrorCode::from_code(answer.responses.first().map_or(answer.error_code, |it| it.partitions[0].error_code))
    }

    /// Has a verdict on records of the first partition confirmed.
    #[track_caller]
    pub(super) fn judge(&mut self, offsets: Range<i64>, verdict: AcknowledgeType) {
        assert_eq!(self.try_judge(0, offsets, verdict), ErrorCode::None);
    }
}

/// The acquired records of an answer. It must have no error, each of these records, and no batch without one.
#[track_caller]
pub(super) fn deliveries(answer: &ShareFetchResponse) -> Vec<Delivery> {
    assert_eq!(ErrorCode::from_code(answer.error_code), ErrorCode::None);
    let mut all = Vec::new();
    for data in answer.responses.iter().flat_map(|topic| &topic.partitions) {
        assert_eq!([data.error_code, data.acknowledge_error_code].map(ErrorCode::from_code), [ErrorCode::None; 2]);
        let (partition, batches, before) = (data.partition_index, unpack(&data.records), all.len());
        for range in &data.acquired_records {
            let count = range.delivery_count;
            all.extend((range.first_offset..=range.last_offset).map(|offset| Delivery { partition, offset, count }));
        }
        let acquired = |batch: &Vec<Record>| {
            batch.iter().filter(|record| all[before..].iter().any(|it| it.offset == record.offset)).count()
        };
        assert!(batches.iter().all(|batch| acquired(batch) > 0), "a batch has no acquired record: {data:?}");
        assert_eq!(batches.iter().map(acquired).sum::<usize>(), all.len() - before, "{data:?}");
    }
    all
}

/// The offsets and delivery counts of [`deliveries`].
#[track_caller]
pub(super) fn counts(answer: &ShareFetchResponse) -> Vec<(i64, i16)> {
    deliveries(answer).iter().map(|it| (it.offset, it.count)).collect()
}

/// The code of the fetch from the first partition of an answer.
pub(super) fn fetch_error(answer: &ShareFetchResponse) -> ErrorCode {
    ErrorCode::from_code(answer.responses.first().map_or(answer.error_code, |it| it.partitions[0].error_code))
}
