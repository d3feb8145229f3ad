//! One read of all partitions that a fetch asks for.
//!
//! It stops at a partition whose index or batch headers are not in the page cache. [`finish`] has another thread read
//! them, and goes on from there. So the results are those of a read that waits, but the network thread never does.

use std::sync::Arc;
use std::time::Duration;

use ahash::AHashSet;
use bytes::Bytes;
use tokio::time::Instant;
use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, Offset};
use weir_storage::access::Access;

use super::decide::{Findings, News, Urgency};
use super::{FetchParams, Requester, misrouted};
use crate::api::call::Call;
use crate::api::limiting::LimitedRead;
use crate::durability::tiering::{FromBucket, ReadRequest, WholeLog, WholeRead};
use crate::partition::decide::{EpochEnd, FollowerFetch};
use crate::partition::fetch_session::{FetchPartition, FetchPlan, PartitionAnswer};
use crate::partition::{Partition, PartitionError, PartitionKey, Placement, Read, ReadFailure, Reader, ReplicaSide};
use crate::security::{Operation, Resource};

/// The result of reading all partitions of a request.
pub(super) struct FetchResults {
    pub(super) partitions: Vec<PartitionResult>,
    /// The facts that decide when the request is answered.
    pub(super) findings: Findings,
    /// Number of bytes that belong to throttled replicas.
    pub(super) throttled_bytes: usize,
    /// The effect of the limits of serverless mode.
    pub(super) limited: LimitedRead,
    /// The look-up at which the read has stopped. `partitions` then has the results before it.
    cold: Option<Box<ColdRead>>,
}

impl FetchResults {
    fn new(call: &Call, plan: &FetchPlan, params: &FetchParams) -> Self {
        Self {
            partitions: Vec::with_capacity(plan.partitions.len()),
            findings: Findings { urgency: params.is_called(call).then_some(Urgency::RollCall), ..Findings::default() },
            throttled_bytes: 0,
            limited: LimitedRead::default(),
            cold: None,
        }
    }

    /// Whether all partitions were read. If not, [`finish`] reads the others.
    pub(super) fn is_finished(&self) -> bool {
        self.cold.is_none()
    }
}

/// A look-up that needs the disk.
pub(in crate::api) struct ColdRead {
    partition: Arc<Partition>,
    request: ReadRequest,
}

/// The reason why a partition has no result.
pub(in crate::api) enum NoResult {
    /// It cannot be read.
    Failed(ReadFailure),
    /// It can be read once the disk has answered.
    Cold(Box<ColdRead>),
}

impl<E: Into<ReadFailure>> From<E> for NoResult {
    fn from(failure: E) -> Self {
        Self::Failed(failure.into())
    }
}

/// The kind of a read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pass {
    /// The first of its request, which also records a follower's progress.
    First,
    /// One of a request that waits.
    Later,
}

/// Tells a follower where it finds records that the answer does not carry.
pub(in crate::api) struct Reference {
    /// The number of the partition's tagged field that has `message`.
    pub tag: i32,
    pub message: Bytes,
    /// The size of the records.
    pub records_bytes: usize,
}

/// The result for one partition.
pub(in crate::api) enum PartitionResult {
    /// A read, possibly without records.
    Read(Arc<Partition>, Read),
    /// A read from the bucket, with the offsets of the log. The records may not have come yet.
    FromBucket(Arc<Partition>, Read, FromBucket),
    /// A read that has a reference in the place of its records.
    ByReference(Arc<Partition>, Read, Reference),
    /// Another replica is closer to the consumer.
    Elsewhere { replica: BrokerId, high_watermark: Offset, last_stable_offset: Offset, log_start_offset: Offset },
    /// The follower's log diverges from this one.
    Diverging { end: EpochEnd, high_watermark: Offset, log_start_offset: Offset },
    /// The partition cannot be read.
    Failed(ReadFailure),
}

impl PartitionResult {
    /// The key under which the partition's next change is notified, if it was read.
    pub(super) fn key(&self) -> Option<PartitionKey> {
        match self {
            PartitionResult::Read(partition, _)
            | PartitionResult::FromBucket(partition, ..)
            | PartitionResult::ByReference(partition, ..) => Some(partition.key()),
            _ => None,
        }
    }

    /// Whether the fetcher has all records, so that no read finds any before the partition is notified. For a follower
    /// they must be committed too: a new high watermark does not wake it.
    pub(super) fn is_at_end(&self, wanted: &FetchPartition, params: &FetchParams) -> bool {
        let PartitionResult::Read(_, read) = self else { return false };
        let end = match params.reader {
            Reader::Follower if read.high_watermark < read.log_end_offset => return false,
            Reader::Follower => read.log_end_offset,
            reader if reader.sees_aborted() => read.last_stable_offset,
            Reader::Consumer { .. } => read.high_watermark,
        };
        wanted.fetch_offset >= end && read.slice.is_none() && params.takes_records(wanted)
    }

    /// Whether later requests of a session may leave the partition out.
    pub(super) fn may_rest(&self, wanted: &FetchPartition, params: &FetchParams) -> bool {
        self.is_at_end(wanted, params)
            && match (self, &params.requester) {
                (PartitionResult::Read(partition, _), Requester::Follower { broker, .. }) => {
                    params.pulse.as_ref().is_some_and(|pulse| partition.may_rest(*broker, pulse))
                }
                _ => true,
            }
    }

    /// The part of the result that a session remembers.
    pub(super) fn session_answer(&self) -> PartitionAnswer {
        let (high_watermark, log_start_offset) = match self {
            PartitionResult::Read(_, read)
            | PartitionResult::FromBucket(_, read, _)
            | PartitionResult::ByReference(_, read, _) => (read.high_watermark, read.log_start_offset),
            PartitionResult::Elsewhere { high_watermark, log_start_offset, .. }
            | PartitionResult::Diverging { high_watermark, log_start_offset, .. } => {
                (*high_watermark, *log_start_offset)
            }
            PartitionResult::Failed(failure) => (failure.high_watermark, failure.log_start_offset),
        };
        PartitionAnswer {
            error: match self {
                PartitionResult::Failed(failure) => failure.error.code,
                PartitionResult::FromBucket(_, _, FromBucket::Unreadable(error)) => error.code,
                _ => ErrorCode::None,
            },
            records_bytes: self.records_bytes(),
            high_watermark,
            log_start_offset,
            has_news: matches!(self, PartitionResult::Elsewhere { .. } | PartitionResult::Diverging { .. }),
        }
    }

    pub(in crate::api) fn records_bytes(&self) -> usize {
        match self {
            PartitionResult::Read(_, read) => read.slice.as_ref().map_or(0, |slice| slice.length as usize),
            PartitionResult::FromBucket(_, _, FromBucket::Batches(batches)) => batches.len(),
            PartitionResult::ByReference(_, _, reference) => reference.records_bytes,
            _ => 0,
        }
    }
}

/// Reads all partitions, and records a follower's progress.
pub(super) fn read_first(call: &Call, plan: &FetchPlan, params: &FetchParams) -> FetchResults {
    let mut results = FetchResults::new(call, plan, params);
    read_partitions(call, plan, params, (Pass::First, Access::CachedOnly), std::iter::empty(), &mut results);
    results
}

/// Reads the partitions for which the `earlier` results may no longer hold.
pub(super) fn read_again(
    call: &Call,
    plan: &FetchPlan,
    params: &FetchParams,
    earlier: Vec<PartitionResult>,
    notified: &AHashSet<PartitionKey>,
) -> FetchResults {
    let unchanged = earlier.into_iter().zip(&plan.partitions).map(|(result, wanted)| {
        let holds = result.is_at_end(wanted, params) && result.key().is_some_and(|key| !notified.contains(&key));
        holds.then_some(result)
    });
    let mut results = FetchResults::new(call, plan, params);
    read_partitions(call, plan, params, (Pass::Later, Access::CachedOnly), unchanged, &mut results);
    results
}

/// Goes on with a read that has stopped at a cold partition, until all are read.
pub(super) async fn finish(
    call: &Call,
    plan: &FetchPlan,
    params: &FetchParams,
    pass: Pass,
    results: &mut FetchResults,
) {
    while let Some(cold) = results.cold.take() {
        let failure = WholeLog::load(&cold.partition, cold.request).await.err().map(PartitionResult::Failed);
        // It may wait now, so that the read gets on even if the pages are evicted at once.
        read_partitions(call, plan, params, (pass, Access::MayWait), std::iter::once(failure), results);
    }
}

/// Reads the partitions that `results` lacks. `access` is that of the first of them; the others do not wait for the disk.
/// `unchanged` has the results that need no read, in the same order.
fn read_partitions(
    call: &Call,
    plan: &FetchPlan,
    params: &FetchParams,
    (pass, mut access): (Pass, Access),
    mut unchanged: impl Iterator<Item = Option<PartitionResult>>,
    results: &mut FetchResults,
) {
    let image = call.image();
    let findings = &mut results.findings;
    let waits_for_presence = params.waits_for_presence(call);
    for wanted in &plan.partitions[results.partitions.len()..] {
        let access = std::mem::replace(&mut access, Access::CachedOnly);
        let left = params.max_bytes.saturating_sub(findings.bytes);
        let max_bytes = (wanted.max_bytes.max(0) as usize).min(left) as u32;
        let takes_records = params.takes_records(wanted);
        let mut throttling = Throttling::None;
        let read = || {
            let partition = find(call, &image, wanted, params)?;
            if waits_for_presence {
                return Err(failed(ErrorCode::NotLeaderOrFollower).into());
            }
            throttling = Throttling::of(call, &partition, params);
            let (max_bytes, min_one) = match throttling {
                Throttling::HeldBack(_) | Throttling::InDebt(_) => (0, false),
                Throttling::Limited(limit) => (max_bytes.min(limit), findings.bytes == 0),
                _ if !takes_records => (0, false),
                Throttling::None | Throttling::Counted => (max_bytes, findings.bytes == 0),
            };
            let request = ReadRequest::new(wanted.fetch_offset, wanted.current_leader_epoch, params.reader, max_bytes);
            let request = ReadRequest { min_one, access, ..request };
            let read = PartitionRead { call, image: &image, params, wanted, request, is_first: pass == Pass::First };
            (params.read_partition)(&read, partition)
        };
        let known = unchanged.next().flatten().filter(|_| !waits_for_presence);
        let result = match known.map_or_else(read, Ok) {
            Ok(result) => result,
            Err(NoResult::Cold(cold)) => {
                results.cold = Some(cold);
                return;
            }
            Err(NoResult::Failed(failure)) => {
                match misrouted::redirect(call, &image, wanted, params, failure.error.code) {
                    Some(replica) => PartitionResult::Elsewhere {
                        replica,
                        high_watermark: Offset(-1),
                        last_stable_offset: Offset(-1),
                        log_start_offset: Offset(-1),
                    },
                    None => PartitionResult::Failed(failure),
                }
            }
        };
        match throttling {
            Throttling::HeldBack(until) => {
                findings.held_back_until = Some(findings.held_back_until.map_or(until, |earliest| earliest.min(until)));
            }
            Throttling::Counted => results.throttled_bytes += result.records_bytes(),
            Throttling::Limited(_) => results.limited.has_records |= result.records_bytes() > 0,
            Throttling::InDebt(debt) => {
                if matches!(&result, PartitionResult::Read(_, read) if wanted.fetch_offset < read.high_watermark) {
                    results.limited.partition_debt =
                        Some(results.limited.partition_debt.map_or(debt, |it| it.min(debt)));
                    findings.urgency = Some(Urgency::OverLimit);
                }
            }
            Throttling::None => {}
        }
        match &result {
            PartitionResult::Read(_, read) if params.is_follower() => {
                let session = plan.incremental.as_ref().or(plan.started.as_ref());
                let session_answer = result.session_answer();
                if session.is_some_and(|session| session.lock().is_news(wanted, session_answer)) {
                    findings.news = News::Ready;
                } else if takes_records && read.high_watermark < read.log_end_offset {
                    findings.news = findings.news.max(News::Expected);
                }
            }
            PartitionResult::Read(..) => {}
            PartitionResult::ByReference(..) => findings.urgency = Some(Urgency::MoreRecords),
            PartitionResult::FromBucket(_, _, FromBucket::Batches(batches)) => {
                if !batches.is_empty() {
                    findings.urgency = Some(Urgency::MoreRecords);
                }
            }
            // An error waits too: a client would ask again at once.
            PartitionResult::FromBucket(..) => findings.awaits_bucket = true,
            PartitionResult::Elsewhere { .. } | PartitionResult::Diverging { .. } | PartitionResult::Failed(_) => {
                findings.urgency = Some(Urgency::NotRead);
            }
        }
        if matches!(&result, PartitionResult::Read(_, read) if read.has_more) {
            findings.urgency = Some(Urgency::MoreRecords);
        }
        findings.bytes += result.records_bytes();
        results.partitions.push(result);
    }
    if let Some(pulse) = params.pulse.as_ref().filter(|_| pass == Pass::First) {
        // A partition that has rejected the follower's new position still holds the old one.
        if results.partitions.iter().any(|result| result.key().is_none()) {
            pulse.stop();
        }
        pulse.beat(call.node.partitions.local().now_ms());
    }
}

/// The effect of a throttle on one partition of a fetch (KIP-73), or of a limit of serverless mode.
#[derive(Clone, Copy)]
enum Throttling {
    /// Neither applies.
    None,
    /// Records are sent and counted: the follower is in sync, or the rate is not exceeded.
    Counted,
    /// No records are sent before this time.
    HeldBack(Instant),
    /// A consumer gets this many bytes at most.
    Limited(u32),
    /// A consumer gets no records: the partition is beyond its limit for this long.
    InDebt(Duration),
}

impl Throttling {
    fn of(call: &Call, partition: &Partition, params: &FetchParams) -> Self {
        let Requester::Follower { broker, .. } = &params.requester else {
            let Some(tenancy) = call.tenancy_in(partition) else { return Self::None };
            let max_bytes = tenancy.max_partition_bytes(partition.metered(), Instant::now().into_std());
            return max_bytes.map_or_else(Self::InDebt, Self::Limited);
        };
        if !partition.is_throttled(ReplicaSide::Leader) && !partition.is_added_by_balancer(*broker) {
            return Self::None;
        }
        if partition.awaits_follower(*broker) {
            return Self::Counted;
        }
        let local = call.node.partitions.local();
        let now_ms = local.now_ms();
        match local.throttles().of(ReplicaSide::Leader).exceeded_until(now_ms) {
            Some(until_ms) => {
                Self::HeldBack(Instant::now() + Duration::from_millis(until_ms.saturating_sub(now_ms).max(0) as u64))
            }
            None => Self::Counted,
        }
    }
}

fn find(
    call: &Call,
    image: &MetadataImage,
    wanted: &FetchPartition,
    params: &FetchParams,
) -> Result<Arc<Partition>, ReadFailure> {
    let placement = if params.by_id {
        call.node.partitions.find_by_id(image, wanted.topic_id, wanted.partition)
    } else {
        call.node.partitions.find(image, &wanted.topic, wanted.partition)
    };
    let topic = match &placement {
        Placement::Local(partition) => &*partition.topic().name,
        Placement::Elsewhere(_) | Placement::Unknown if params.by_id => match image.topic(wanted.topic_id) {
            Some(topic) => &topic.name,
            None => {
                // A follower's right does not depend on the topic, so it learns of no id without that right.
                let denied = params.is_follower().then(|| authorise(call, "", params).err()).flatten();
                return Err(failed(denied.unwrap_or(ErrorCode::UnknownTopicId)));
            }
        },
        Placement::Elsewhere(_) | Placement::Unknown => &*wanted.topic,
    };
    authorise(call, topic, params).map_err(failed)?;
    match placement {
        Placement::Local(partition) => Ok(partition),
        Placement::Elsewhere(_) => Err(failed(ErrorCode::NotLeaderOrFollower)),
        Placement::Unknown => Err(failed(ErrorCode::UnknownTopicOrPartition)),
    }
}

fn authorise(call: &Call, topic: &str, params: &FetchParams) -> Result<(), ErrorCode> {
    if params.is_follower() {
        // Kafka answers followers with the error of the topic, too.
        call.authorise(Operation::ClusterAction, Resource::Cluster).map_err(|_| ErrorCode::TopicAuthorizationFailed)
    } else {
        call.authorise(Operation::Read, Resource::Topic(topic))
    }
}

/// The type of [`read_partition`]. Another handler of Fetch may compose the steps of a [`PartitionRead`] in its own way.
pub(in crate::api) type ReadPartition = fn(&PartitionRead<'_>, Arc<Partition>) -> Result<PartitionResult, NoResult>;

pub(in crate::api) fn read_partition(
    read: &PartitionRead<'_>,
    partition: Arc<Partition>,
) -> Result<PartitionResult, NoResult> {
    if let Some(diverging) = read.note_progress(&partition)? {
        return Ok(diverging);
    }
    if let Some(elsewhere) = read.closer_replica(&partition)? {
        return Ok(elsewhere);
    }
    read.read_log(partition, read.request)
}

/// One read of a partition that the sender may read.
pub(in crate::api) struct PartitionRead<'a> {
    pub call: &'a Call,
    pub image: &'a MetadataImage,
    pub params: &'a FetchParams,
    pub wanted: &'a FetchPartition,
    pub request: ReadRequest,
    /// Whether it is the first read of its request.
    pub is_first: bool,
}

impl PartitionRead<'_> {
    /// Tells the leader a follower's progress, in the first read. Returns the result if the follower's log diverges.
    #[inline]
    pub(in crate::api) fn note_progress(
        &self,
        partition: &Arc<Partition>,
    ) -> Result<Option<PartitionResult>, NoResult> {
        let Self { image, params, wanted, is_first, .. } = *self;
        let Requester::Follower { broker, broker_epoch, sent_after } = params.requester else { return Ok(None) };
        let (true, Some(pulse)) = (is_first, &params.pulse) else { return Ok(None) };
        let fetch = FollowerFetch {
            broker,
            broker_epoch,
            current_leader_epoch: wanted.current_leader_epoch,
            fetch_offset: wanted.fetch_offset,
            last_fetched_epoch: wanted.last_fetched_epoch,
            log_start_offset: wanted.log_start_offset,
            takes_records: params.takes_records(wanted),
            sent_after,
        };
        let Some(end) = partition.on_follower_fetch(&fetch, pulse, image)? else { return Ok(None) };
        let here = self.whole_log(partition).offsets()?;
        Ok(Some(PartitionResult::Diverging { end, high_watermark: here.high_watermark, log_start_offset: here.start }))
    }

    /// The result that sends a consumer to a replica in its rack (KIP-392).
    #[inline]
    pub(in crate::api) fn closer_replica(
        &self,
        partition: &Arc<Partition>,
    ) -> Result<Option<PartitionResult>, NoResult> {
        let Requester::Consumer { rack } = &self.params.requester else { return Ok(None) };
        if rack.is_empty() || !self.may_redirect(partition) {
            return Ok(None);
        }
        let Some(replica) = partition.preferred_replica(rack, self.wanted.fetch_offset, self.image) else {
            return Ok(None);
        };
        partition.check_leadership(self.wanted.current_leader_epoch)?;
        let here = self.whole_log(partition).offsets()?;
        Ok(Some(PartitionResult::Elsewhere {
            replica,
            high_watermark: here.high_watermark,
            last_stable_offset: here.last_stable,
            log_start_offset: here.start,
        }))
    }

    /// Whether a read may send its consumer to a closer replica. An application moves there at once. A node's service keeps
    /// waiting at the leader, and is sent on whenever there are records ([`weir_client::Client::fetch_batches_nearby`]).
    fn may_redirect(&self, partition: &Arc<Partition>) -> bool {
        if !self.call.connection.state.session.is_internal() {
            return self.is_first;
        }
        self.whole_log(partition).offsets().is_ok_and(|here| {
            let end = if self.params.reader.sees_aborted() { here.last_stable } else { here.high_watermark };
            self.wanted.fetch_offset < end
        })
    }

    #[inline]
    pub(in crate::api) fn read_log(
        &self,
        partition: Arc<Partition>,
        request: ReadRequest,
    ) -> Result<PartitionResult, NoResult> {
        match self.whole_log(&partition).read(request) {
            Ok(WholeRead::Disk(read))
                if self.params.is_follower()
                    && read.slice.is_some()
                    && partition.is_cut_below(self.wanted.fetch_offset, self.wanted.last_fetched_epoch) =>
            {
                Err(failed(ErrorCode::NotLeaderOrFollower).into())
            }
            Ok(WholeRead::Disk(read)) => Ok(PartitionResult::Read(partition, read)),
            Ok(WholeRead::Bucket(read, found)) => Ok(PartitionResult::FromBucket(partition, read, found)),
            Err(failure) if failure.is_cold => Err(NoResult::Cold(Box::new(ColdRead { partition, request }))),
            Err(failure) => Err(failure.into()),
        }
    }

    fn whole_log<'p>(&'p self, partition: &'p Arc<Partition>) -> WholeLog<'p> {
        WholeLog::new(partition, self.call.node.durability.tiering())
    }
}

pub(in crate::api) fn failed(code: ErrorCode) -> ReadFailure {
    PartitionError::from(code).into()
}
