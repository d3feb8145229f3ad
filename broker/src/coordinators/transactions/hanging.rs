//! Aborts transactions that are open in a partition although no coordinator will end them (KIP-664 calls them hanging).
//!
//! They appear only when all replicas of a log lose its end, as in a power cut or an unclean election: the partition
//! has lost the marker, or `__transaction_state` the transaction. The outcome is lost with it, so the records are not shown.
//!
//! A transaction that a coordinator knows must never be aborted here. Its coordinator names the partition from before the
//! first batch until the marker is replicated. So a transaction hangs if all of this holds:
//! - It was open before the coordinators were asked, and is unchanged after their answers, under the same leader.
//! - Every shard has answered, and none has claimed it.
//! - Each shard has replicated a record since it was read. One that has been replaced cannot do that.
//! - No coordinator knows of another leader epoch of the partition. A leader that has been replaced lacks later markers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::AHashMap;
use weir_coordinator::transaction::Partitions;
use weir_coordinator::transaction::REPLICATION_TIMEOUT;
use weir_coordinator::transaction::shard::{Claims, OpenTransaction, Question};
use weir_coordinator::{Marker, Producer, Reply, TRANSACTION_STATE};
use weir_private::numbers::OPEN_TRANSACTIONS_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_protocol::messages::ListTransactionsRequest;
use weir_protocol::ordered::Ordered;
use weir_storage::log::ProducerSnapshotView;

use super::Transactions;
use super::{append_marker, interrupted};
use crate::partition::{Partition, PartitionKey};

/// Time between two searches. The coordinators are asked about a transaction from the second search on that finds it.
const SEARCH_INTERVAL: Duration = Duration::from_secs(3);
/// The most transactions in one question. The oldest come first.
const MAX_ASKED: usize = 10_000;

/// A transaction that is open in a partition of this leader.
struct Found {
    partition: Arc<Partition>,
    leader_epoch: LeaderEpoch,
    producer: ProducerSnapshotView,
    /// Time of the first search that found it. The timestamps of its records are the client's word.
    since: Instant,
}

/// Searches the partitions that this broker leads, and sleeps while no transaction is open. Runs until it is dropped, and
/// may wait for any disk.
pub async fn abort_hanging_transactions(node: Arc<Transactions>) {
    let mut first_seen = AHashMap::new();
    loop {
        if first_seen.is_empty() && !has_unstable_records(&node) {
            node.partitions.local().transaction_news().notified().await;
        }
        tokio::time::sleep(SEARCH_INTERVAL).await;
        if node.image().topic_by_name(TRANSACTION_STATE.name).is_none() {
            continue;
        }
        let now = Instant::now();
        let mut found = search(&node, &first_seen, now);
        first_seen = found.iter().map(|it| (it.key(), it.since)).collect();
        found.retain(|it| !interrupted::end(&node.image(), &it.partition, &it.producer) && it.since < now);
        found.sort_by_key(|it| it.since);
        found.truncate(MAX_ASKED);
        // The first question writes nothing, and nearly always leaves nothing.
        let suspects = unclaimed(&node, found, false).await;
        for hanging in unclaimed(&node, suspects, true).await.iter().filter(|it| it.is_unchanged()) {
            abort(&node, hanging);
        }
    }
}

/// This broker's answer to a leader's question.
pub(crate) async fn claims(node: &Transactions, question: &Question) -> Claims {
    let mut claims = node.coordinator.claims(question).await;
    let image = node.image();
    for (place, open) in question.transactions.iter().enumerate() {
        let registered = image.partition_by_name(&open.topic, PartitionIndex(open.partition));
        if registered.is_none_or(|it| it.leader_epoch.get() != open.leader_epoch) {
            claims.claimed.push(place);
        }
    }
    claims
}

/// Whether a transaction of an earlier epoch of `producer` is open in one of the partitions. Its records would count for
/// the next transaction, which therefore has to wait for the abort.
pub(super) fn has_earlier(node: &Transactions, producer: Producer, partitions: &Partitions) -> bool {
    let image = node.image();
    let mut open = partitions.iter().filter_map(|(topic, index)| {
        node.partitions
            .get(image.topic_id(topic)?, index)
            .filter(|it| !it.is_copy())?
            .opened_log()?
            .open_transaction(producer.id)
            .ok()?
    });
    open.any(|open| open.producer_epoch < producer.epoch)
}

/// Whether a transaction may be open in any log, also above the high watermark.
fn has_unstable_records(node: &Transactions) -> bool {
    let partitions = node.partitions.all();
    let mut logs = partitions.iter().filter(|it| !it.is_copy()).filter_map(|it| it.opened_log());
    logs.any(|log| log.last_stable_offset() < log.log_end_offset())
}

fn search(node: &Transactions, first_seen: &AHashMap<(PartitionKey, Offset), Instant>, now: Instant) -> Vec<Found> {
    let mut found = Vec::new();
    // The transactions of a copy are those of the source's coordinators.
    for partition in node.partitions.all().into_iter().filter(|partition| !partition.is_copy()) {
        let Some(log) = partition.opened_log().filter(|log| log.last_stable_offset() < log.high_watermark()) else {
            continue;
        };
        let Ok(leader_epoch) = partition.check_leadership(LeaderEpoch::NONE) else { continue };
        for producer in log.open_transactions().unwrap_or_default() {
            let mut open = Found { partition: partition.clone(), leader_epoch, producer, since: now };
            open.since = first_seen.get(&open.key()).copied().unwrap_or(now);
            found.push(open);
        }
    }
    found
}

/// The transactions that no coordinator claims; none unless every shard answers.
async fn unclaimed(node: &Transactions, found: Vec<Found>, is_final: bool) -> Vec<Found> {
    if found.is_empty() {
        return found;
    }
    let question = Question { transactions: found.iter().map(Found::as_asked).collect(), is_final };
    let Some(claimed) = ask_all(node, &question).await else { return Vec::new() };
    found.into_iter().enumerate().filter(|(place, _)| !claimed.contains(place)).map(|(_, it)| it).collect()
}

async fn ask_all(node: &Transactions, question: &Question) -> Option<BTreeSet<usize>> {
    let image = node.image();
    let topic = image.topic_by_name(TRANSACTION_STATE.name)?;
    let mut unanswered = (0..topic.partition_count() as i32).into_set();
    let with_leader = |index: &i32| Some((topic.partition(PartitionIndex(*index))?.leader, PartitionIndex(*index)));
    let leaders = unanswered.iter().map(with_leader).collect::<Option<BTreeMap<_, _>>>()?;
    let mut request = ListTransactionsRequest::default();
    request.unknown_tagged_fields.insert(OPEN_TRANSACTIONS_TAG, serde_json::to_vec(question).ok()?.into());
    let mut claimed = BTreeSet::new();
    for (leader, shard) in leaders {
        let claims = if leader == node.id {
            claims(node, question).await
        } else {
            let asked = (leader, (TRANSACTION_STATE.name, shard));
            let response = node.ask(asked, &request, 2 * REPLICATION_TIMEOUT).await.ok()?;
            serde_json::from_slice(response.unknown_tagged_fields.get(&OPEN_TRANSACTIONS_TAG)?).ok()?
        };
        unanswered.retain(|index| !claims.shards.contains(index));
        claimed.extend(claims.claimed);
    }
    unanswered.is_empty().then_some(claimed)
}

/// Appends the marker. It raises the epoch, so that a producer that is still in the transaction cannot go on with it. If
/// the append fails, the next search finds the transaction again.
fn abort(node: &Arc<Transactions>, Found { partition, producer: open, .. }: &Found) {
    let producer = Producer::new(open.producer_id.get(), open.producer_epoch.get().saturating_add(1));
    let coordinator_epoch = open.coordinator_epoch.max(0);
    let marker = Marker { producer, committed: false, coordinator_epoch, raises_epoch: true, attempt: None };
    let reply = append_marker(node, marker, &partition.topic().name, partition.index());
    if let Reply::Ready(ErrorCode::None) | Reply::Later(_) = reply {
        tracing::warn!(
            partition = %partition.topic_partition(),
            producer_id = producer.id.get(),
            first_offset = open.current_transaction_first_offset.get(),
            "a transaction that no coordinator knows is aborted; this log or __transaction_state has lost records"
        );
    }
}

impl Found {
    fn key(&self) -> (PartitionKey, Offset) {
        (self.partition.key(), self.producer.current_transaction_first_offset)
    }

    fn as_asked(&self) -> OpenTransaction {
        OpenTransaction {
            producer_id: self.producer.producer_id.get(),
            epoch: self.producer.producer_epoch.get(),
            topic: self.partition.topic().name.to_string(),
            partition: self.partition.index().get(),
            leader_epoch: self.leader_epoch.get(),
            open_ms: self.since.elapsed().as_millis() as i64,
        }
    }

    fn is_unchanged(&self) -> bool {
        let now = self.partition.opened_log().and_then(|log| log.open_transaction(self.producer.producer_id).ok());
        now == Some(Some(self.producer))
            && self.partition.check_leadership(self.leader_epoch).is_ok()
            && !self.partition.is_cut_off()
    }
}
