//! `POST /queues/G/receive`.
//!
//! The leaders are asked one after the other, and the first that has records ends the request. Waiting at all of them at once
//! would lock more records than the caller wants, and each of those would lose a delivery.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep};
use weir_private::numbers::DETACHED_TAG;
use weir_private::share::Claim;
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId};
use weir_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::share_fetch_response::PartitionData;
use weir_protocol::messages::{GroupId, ShareFetchRequest};
use weir_protocol::share::{AcknowledgeType, OPENING_EPOCH, RECORD_LIMIT_MODE};

use super::Subscriptions;
use super::acknowledge::{MAX_RECEIPTS, hand_back, settle};
use super::receipt::{Origin, Receipt};
use crate::pool::{Lease, Purpose, RETRY_PAUSE};
use crate::rest::page::{Page, View};
use crate::rest::topics::Topic;
use crate::rest::unpack::{DAMAGED, Entry, Unpacker};
use crate::rest::{Call, input, refusals};
use crate::web::{self, Body, Refusal, Response};

/// The bytes of one fetch, and the size from which an answer takes no further record.
const FETCH_BYTES: i32 = 1 << 20;
const PAGE_BYTES: usize = 16 << 20;
/// The shortest wait for records. A leader needs a moment to admit a new client.
const MIN_TIMEOUT: Duration = Duration::from_millis(100);
/// The time in which a request waits once at each leader.
const ROUND: Duration = Duration::from_millis(300);
/// The largest body that is looked at. Some clients cannot POST without one.
const MAX_BODY_BYTES: usize = 1024;

pub(in crate::rest) async fn answer(call: &Call<'_>, body: Body) -> Result<Response, Refusal> {
    if !matches!(body.read(MAX_BODY_BYTES).await?.trim_ascii(), b"" | b"{}") {
        return Err(Refusal::coded(400, "receive takes no body: put max_records and timeout into the query"));
    }
    let (request, group) = (call.request, super::group_id(call)?);
    let view = View::new(call, request.parameter("topic").as_deref().unwrap_or(call.names.group))?;
    let max_records = input::number(request, "max_records", 1..=MAX_RECEIPTS as i32)?.unwrap_or(1);
    let timeout = input::timeout(request)?.max(MIN_TIMEOUT);
    refusals::authorise(&*view.caller, Operation::Read, &view.topic)?;
    let purpose = Purpose::Receive { group: call.names.group.to_owned(), topic: view.topic.clone() };
    let lease = call.rest.pool.lease(&*view.caller, purpose).await?;
    let receiver = Receiver { lease, group, subscriptions: &call.rest.subscriptions, max_records };
    let mut page = view.page(PAGE_BYTES)?;
    write!(page, r#"{{"records":["#);
    receiver.fill(&mut page, timeout).await?;
    write!(page, "]}}");
    receiver.lease.give_back();
    Ok(web::whole(view.formats.media_type, page.finish()))
}

struct Receiver<'a> {
    lease: Lease,
    group: GroupId,
    subscriptions: &'a Subscriptions,
    max_records: i32,
}

/// A leader's answer.
struct Taken {
    leader: BrokerId,
    topic: TopicId,
    lock_ms: i32,
    partitions: Vec<PartitionData>,
}

impl Receiver<'_> {
    /// Waits for records. Fails at the end of the time if no leader has answered in the last round.
    async fn fill(&self, page: &mut Page<'_>, timeout: Duration) -> Result<(), Refusal> {
        let (view, mut deadline) = (page.view, None::<Instant>);
        loop {
            let topic = Topic::find(self.lease.client(), &view.topic, None).await?;
            self.subscriptions.ensure(&self.lease, &self.group, &topic).await?;
            // A random order lets no leader's records starve.
            let (mut leaders, random) = (Vec::from_iter(topic.by_leader()), RandomState::new());
            leaders.sort_by_key(|(leader, _)| random.hash_one(leader));
            // The first round only looks.
            let left = deadline.map_or(Duration::ZERO, |it| it.saturating_duration_since(Instant::now()));
            let wait = left.min(ROUND) / leaders.len().max(1) as u32;
            let mut outcome = Err(refusals::of_code(ErrorCode::LeaderNotAvailable, None));
            let mut is_troubled = topic.partitions().values().any(|partition| partition.leader.is_none());
            for (leader, indexes) in leaders {
                let fetched = self.fetch(&topic, leader, &indexes, wait).await;
                // After the wait, in which the login may have ended. The locks of these jobs expire.
                if !view.caller.is_logged_in() {
                    return Err(refusals::logged_out());
                }
                let asked = match fetched {
                    Ok(taken) => self.deliver(&taken, page).await.map(|()| self.check(&topic, &taken))?,
                    Err(refusal) => Err(refusal),
                };
                match asked {
                    _ if !page.is_empty() => return Ok(()),
                    Err(refusal) if !refusals::is_transient(&refusal) => return Err(refusal),
                    asked => (is_troubled, outcome) = (is_troubled || asked.is_err(), outcome.or(asked)),
                }
            }
            if is_troubled {
                self.lease.client().invalidate(topic.name);
                sleep(RETRY_PAUSE).await;
            }
            if Instant::now() >= *deadline.get_or_insert_with(|| Instant::now() + timeout) {
                return outcome.map_err(|refusal| Refusal::coded(refusals::UNAVAILABLE, refusal.message));
            }
        }
    }

    /// Each fetch opens the session anew, so this side keeps no epoch. The leader keeps the member.
    async fn fetch(
        &self,
        topic: &Topic<'_>,
        leader: BrokerId,
        indexes: &[PartitionIndex],
        wait: Duration,
    ) -> Result<Taken, Refusal> {
        let partitions = indexes.iter().map(|index| FetchPartition::default().with_partition_index(index.get()));
        let mut request = ShareFetchRequest::default()
            .with_group_id(Some(self.group.clone()))
            .with_member_id(Some(self.lease.member_id()))
            .with_share_session_epoch(OPENING_EPOCH)
            .with_max_wait_ms(wait.as_micros().div_ceil(1000) as i32)
            .with_min_bytes(1)
            .with_max_bytes(FETCH_BYTES)
            .with_max_records(self.max_records)
            .with_batch_size(self.max_records)
            .with_share_acquire_mode(RECORD_LIMIT_MODE)
            .with_topics(vec![FetchTopic::default().with_topic_id(topic.id()).with_partitions(partitions.collect())]);
        request.unknown_tagged_fields.insert(DETACHED_TAG, Bytes::new());
        let response = self.lease.client().ask_broker(leader, &request).await.map_err(|error| {
            self.lease.client().invalidate(topic.name);
            refusals::of_client(&error)
        })?;
        refusals::check(response.error_code, response.error_message.as_deref())?;
        Ok(Taken {
            leader,
            topic: topic.id(),
            lock_ms: response.acquisition_lock_timeout_ms,
            partitions: response.responses.into_iter().flat_map(|topic| topic.partitions).collect(),
        })
    }

    /// Returns the first error of a partition, and drops the knowledge that it proves wrong.
    fn check(&self, topic: &Topic<'_>, taken: &Taken) -> Result<(), Refusal> {
        if taken.partitions.iter().any(|data| data.error_code == ErrorCode::UnknownTopicOrPartition.code()) {
            self.subscriptions.forget(&self.group, topic);
        }
        let checked =
            taken.partitions.iter().try_for_each(|it| refusals::check(it.error_code, it.error_message.as_deref()));
        checked.inspect_err(|_| self.lease.client().invalidate(topic.name))
    }

    /// Adds the acquired records to the page. Those that find no room, or come after an error, are handed back and lose no
    /// delivery.
    async fn deliver(&self, taken: &Taken, page: &mut Page<'_>) -> Result<(), Refusal> {
        let mut outcome = page.view.memory.charge(taken.partitions.iter().map(|data| data.records.len()).sum());
        let (mut gaps, mut surplus) = (Vec::new(), Vec::new());
        for data in taken.partitions.iter().filter(|data| !data.acquired_records.is_empty()) {
            let mut receipts = taken.receipts(data)?;
            if outcome.is_ok()
                && let Err(refusal) = taken.add_records(data, &mut receipts, &mut gaps, page).await
            {
                if refusal.error_code == DAMAGED && page.is_empty() {
                    // These locks run out, so that the damage does not stop the queue for ever.
                    receipts.clear();
                }
                outcome = Err(refusal);
            }
            surplus.extend(receipts.into_values());
        }
        let gaps: Vec<_> = gaps.into_iter().map(|receipt| (receipt, AcknowledgeType::Gap)).collect();
        tokio::join!(settle(&self.lease, &self.group, &gaps), hand_back(&self.lease, &self.group, surplus));
        if page.is_empty() { outcome.map(drop) } else { Ok(()) }
    }
}

impl Taken {
    /// Moves `receipts` onto the page with their records, or to `gaps` if their offsets have none.
    async fn add_records(
        &self,
        data: &PartitionData,
        receipts: &mut BTreeMap<i64, Receipt>,
        gaps: &mut Vec<Receipt>,
        page: &mut Page<'_>,
    ) -> Result<(), Refusal> {
        let mut unpacker = Unpacker::new(&data.records, &[]);
        while let Some(batch) = unpacker.next_batch(&page.view.memory)? {
            for entry in batch.entries() {
                // An error may stand for all records of the batch that are left.
                let is_whole_batch = entry.record.is_err() && entry.offset == batch.header.last_offset();
                while let Some((&offset, &receipt)) = receipts.range(..=entry.offset).next() {
                    if page.is_full() {
                        return Ok(());
                    }
                    if offset == entry.offset || is_whole_batch {
                        self.add_record(receipt, &Entry { offset, ..entry.clone() }, page).await?;
                    } else {
                        gaps.push(receipt);
                    }
                    receipts.remove(&offset);
                }
            }
            gaps.extend(receipts.extract_if(..batch.header.next_offset(), |_, _| true).map(|(_, receipt)| receipt));
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// An error leaves the page as it was.
    async fn add_record(&self, receipt: Receipt, entry: &Entry<'_>, page: &mut Page<'_>) -> Result<(), Refusal> {
        let (start, separator) = (page.size_bytes(), page.separator());
        let (count, lock_ms) = (receipt.origin.claim.delivery_count, self.lock_ms);
        write!(page, r#"{separator}{{"receipt":"{receipt}","delivery_count":{count},"lock_ms":{lock_ms},"#);
        page.add(receipt.origin.partition, entry).await.inspect_err(|_| page.truncate(start))?;
        write!(page, "}}");
        Ok(())
    }

    /// A receipt for each acquired offset. The leader acquires no more than were asked for.
    fn receipts(&self, data: &PartitionData) -> Result<BTreeMap<i64, Receipt>, Refusal> {
        let too_old = || Refusal::coded(501, format!("Broker {} gives no receipts: upgrade it", self.leader));
        let holder = data.unknown_tagged_fields.get(&DETACHED_TAG).and_then(|bytes| bytes.first_chunk());
        let holder = i64::from_be_bytes(*holder.ok_or_else(too_old)?);
        let receipts = data.acquired_records.iter().flat_map(|range| {
            let claim = Claim { holder, delivery_count: range.delivery_count };
            let origin = Origin { leader: self.leader, topic: self.topic, partition: data.partition_index, claim };
            (range.first_offset..=range.last_offset).map(move |offset| (offset, Receipt { origin, offset }))
        });
        Ok(receipts.take(MAX_RECEIPTS).collect())
    }
}
