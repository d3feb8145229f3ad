//! Collects what a ShareFetch has to tell about each partition, and builds the response.

use std::collections::BTreeMap;
use std::time::Instant;

use weir_coordinator::share::{Acquired, Refusal};
use weir_private::numbers::DETACHED_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ShareFetchResponse;
use weir_protocol::messages::share_fetch_response::{AcquiredRecords, PartitionData, ShareFetchableTopicResponse};

use crate::api::call::Call;
use crate::api::leaders::node_endpoints;
use crate::api::queues::share_call::{leader_for, leader_hint, on_wire, refusal};
use crate::api::zones::Transfer;
use crate::metering::clients::Direction;
use crate::partition::{Partition, PartitionKey};
use crate::queues::Taken;

/// The partitions that the response names.
pub(super) struct Outcomes {
    lock_ms: i32,
    partitions: BTreeMap<PartitionKey, Outcome>,
}

#[derive(Default)]
struct Outcome {
    taken: Taken,
    of_fetch: Option<Refusal>,
    of_acknowledgements: Option<Refusal>,
}

impl Outcomes {
    pub(super) fn new(lock_ms: i32) -> Self {
        Self { lock_ms, partitions: BTreeMap::new() }
    }

    /// Names a partition even if nothing is to be told about it.
    pub(super) fn mention(&mut self, key: PartitionKey) {
        self.partitions.entry(key).or_default();
    }

    pub(super) fn fail(&mut self, key: PartitionKey, code: ErrorCode) {
        self.partitions.entry(key).or_default().of_fetch = Some(refusal(code));
    }

    pub(super) fn has_failure(&self) -> bool {
        self.partitions.values().any(|outcome| outcome.of_fetch.is_some())
    }

    /// Adds records, and counts them as sent.
    pub(super) fn add_records(&mut self, call: &Call, partition: &Partition, taken: Taken) {
        let records = taken.acquired.iter().map(|it| (it.offsets.end - it.offsets.start) as u64).sum();
        partition.traffic().consumed.add(records, taken.size_bytes() as u64);
        call.count_records(Direction::Read, partition, records, taken.size_bytes() as u64);
        call.count_transfer(Transfer::ShareFetch, partition.key().0, taken.size_bytes());
        if let Some(tenancy) = call.tenancy_in(partition) {
            tenancy.on_sent(partition.metered(), taken.size_bytes() as u64, Instant::now());
        }
        self.partitions.entry(partition.key()).or_default().taken = taken;
    }

    pub(super) fn add_acknowledgements(&mut self, outcomes: Vec<(PartitionKey, Result<(), Refusal>)>) {
        for (key, outcome) in outcomes {
            let refusal = &mut self.partitions.entry(key).or_default().of_acknowledgements;
            *refusal = refusal.or(outcome.err());
        }
    }

    pub(super) fn into_response(self, call: &Call) -> ShareFetchResponse {
        let (mut topics, mut leaders) = (Vec::<ShareFetchableTopicResponse>::new(), Vec::new());
        for (key, Outcome { mut taken, of_fetch, of_acknowledgements }) in self.partitions {
            let fetched = of_fetch.map_or(Ok(()), Err);
            let ((code, message), leader) = (on_wire(fetched), leader_for(call, key, fetched));
            let (acknowledge_code, acknowledge_message) = on_wire(of_acknowledgements.map_or(Ok(()), Err));
            leaders.extend(leader);
            let first_code = if code == 0 { acknowledge_code } else { code };
            let records =
                if taken.batches.len() == 1 { taken.batches.remove(0) } else { taken.batches.concat().into() };
            let mut data = PartitionData::default()
                .with_partition_index(key.1.get())
                .with_error_code(code)
                .with_error_message(message)
                .with_acknowledge_error_code(acknowledge_code)
                .with_acknowledge_error_message(acknowledge_message)
                .with_current_leader(leader_hint!(share_fetch_response, first_code, leader))
                .with_records(records)
                .with_acquired_records(taken.acquired.into_iter().map(acquired_records).collect());
            if let Some(holder) = taken.holder {
                data.unknown_tagged_fields.insert(DETACHED_TAG, holder.to_be_bytes().to_vec().into());
            }
            match topics.last_mut().filter(|topic| topic.topic_id == key.0) {
                Some(topic) => topic.partitions.push(data),
                None => {
                    topics.push(ShareFetchableTopicResponse::default().with_topic_id(key.0).with_partitions(vec![data]))
                }
            }
        }
        ShareFetchResponse::default()
            .with_acquisition_lock_timeout_ms(self.lock_ms)
            .with_responses(topics)
            .with_node_endpoints(node_endpoints!(share_fetch_response, call, &leaders))
    }
}

fn acquired_records(Acquired { offsets, delivery_count }: Acquired) -> AcquiredRecords {
    AcquiredRecords::default()
        .with_first_offset(offsets.start.get())
        .with_last_offset(offsets.end.get() - 1)
        .with_delivery_count(delivery_count)
}
