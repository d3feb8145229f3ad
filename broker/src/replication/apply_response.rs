//! Applies a leader's answers: appends records straight from the receive buffer, truncates logs, or starts them over.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use ahash::AHashMap;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use weir_client::ClientError;
use weir_os::budget;
use weir_private::numbers::ARRIVAL_TAG;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use weir_protocol::messages::fetch_response::PartitionData;
use weir_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use weir_protocol::messages::{BrokerId as WireBrokerId, FetchResponse, ListOffsetsRequest, StrBytes, TopicName};
use weir_protocol::records::batches;
use weir_storage::log::{AppendError, Log};

use super::fetcher::Fetcher;
use super::followed::Followed;
use super::slices::append_in_slices;
use super::{Lane, Task};
use crate::partition::decide::{EpochEnd, FetchedPartition, FollowerStep, Restart};
use crate::partition::{Fetched, FollowError, FollowerLog, Partition, PartitionKey, ReplicaSide};

/// ListOffsets timestamps that ask for the log end offset and the log start offset.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
/// A version that carries the replica's id and the leader epoch it knows.
const LIST_OFFSETS_VERSION: i16 = 7;

/// Time that the next request waits for fsyncs. After that it leaves out the logs that are not flushed yet, because
/// their disk is full or does not answer, and asks for the others.
const FLUSH_PATIENCE: Duration = Duration::from_secs(1);

/// Work that remains after an answer's records are appended.
#[derive(Default)]
struct Unfinished {
    /// Logs to flush before the next fetch, with the offset to flush up to.
    flushes: Vec<(Arc<Partition>, Offset)>,
    /// A log whose directory is at its limit of unflushed bytes. The logs of a fetcher share their directory.
    at_limit: Option<Arc<Partition>>,
    /// Logs that the leader's log does not continue.
    out_of_range: Vec<PartitionKey>,
}

impl Fetcher {
    /// Applies a whole fetch response.
    pub(super) async fn apply_response(&mut self, response: FetchResponse) {
        let mut unfinished = Unfinished::default();
        for topic in response.responses {
            for data in topic.partitions {
                budget::give_way();
                let key = (topic.topic_id, PartitionIndex(data.partition_index));
                self.apply_partition(key, data, &mut unfinished);
            }
        }
        self.flush(unfinished.flushes).await;
        if let Some(partition) = unfinished.at_limit {
            partition.until_below_unflushed_limit().await;
        }
        if !unfinished.out_of_range.is_empty()
            && let Err(error) = self.restart(&unfinished.out_of_range).await
        {
            self.on_list_offsets_failed(&error);
        }
    }

    fn apply_partition(&mut self, key: PartitionKey, data: PartitionData, unfinished: &mut Unfinished) {
        let now_ms = self.shared.local.now_ms();
        let Some(followed) = self.followed.get_mut(&key) else { return };
        // The partition has another leader or leader epoch by now, and has not been fetched in it yet.
        let Some(sent) = followed.sent_position else { return };
        let Some(log) = followed.partition.opened_log() else { return };
        let diverging = &data.diverging_epoch;
        let records = data.records.unwrap_or_default();
        let answer = FetchedPartition {
            error: ErrorCode::from_code(data.error_code),
            fetch_offset: sent.fetch_offset,
            high_watermark: Offset(data.high_watermark),
            log_start_offset: Offset(data.log_start_offset),
            diverging: (diverging.epoch >= 0)
                .then_some(EpochEnd { epoch: LeaderEpoch(diverging.epoch), end_offset: Offset(diverging.end_offset) }),
            records_bytes: records.len(),
        };
        let step = followed.state.on_answer(now_ms, &answer, &FollowerLog(&log));
        let outcome = followed.perform(step, self.lane, sent.fetch_offset, &records);
        match outcome {
            Ok(Done::Nothing) => {}
            Ok(Done::Appended { bytes, flush_to }) => {
                self.shared.metrics.fetched_bytes.fetch_add(bytes, Ordering::Relaxed);
                if let Some(arrival) = data.unknown_tagged_fields.get(&ARRIVAL_TAG).filter(|_| bytes > 0) {
                    keep_arrival(&log, sent.fetch_offset, &records, arrival);
                }
                followed.knows_lag = true;
                followed.has_caught_up = answer.high_watermark <= log_end_of(&followed.partition);
                if bytes > 0 && followed.partition.is_throttled(ReplicaSide::Follower) {
                    self.shared.local.throttles().of(ReplicaSide::Follower).record(now_ms, bytes);
                }
                followed.request_lane_change(self.lane, &self.shared.tasks);
                unfinished.flushes.extend(flush_to.map(|up_to| (followed.partition.clone(), up_to)));
                if bytes > 0 && log.context().is_at_unflushed_limit() {
                    unfinished.at_limit = Some(followed.partition.clone());
                }
            }
            Ok(Done::Truncated) => {
                self.shared.metrics.truncations.fetch_add(1, Ordering::Relaxed);
            }
            Ok(Done::AskForRange) => unfinished.out_of_range.push(key),
            // The metadata has changed the role, or is about to.
            Err(FollowError::Over) => drop(followed.state.on_failure(now_ms)),
            Err(FollowError::Log(error)) if error.is_awaiting_bucket() => drop(followed.state.on_failure(now_ms)),
            // Storage has logged it. The next fetch asks for no records.
            Err(FollowError::Append(AppendError::DiskFull { .. })) => drop(followed.state.on_failure(now_ms)),
            // `weir health` names it.
            Err(FollowError::Append(AppendError::FolderGone)) => drop(followed.state.on_failure(now_ms)),
            // The fetcher of the lane that the partition has just left was quicker. The next fetch goes on at once.
            Err(FollowError::Overtaken) => {}
            Err(error) => {
                tracing::warn!(partition = %followed.partition.topic_partition(), %error, "the leader's answer could not be applied");
                followed.state.on_failure(now_ms);
            }
        }
        self.followed.set_due(&key);
    }

    /// Flushes the logs whose next fetch confirms the flush. A flush that takes too long goes on, and its partition is
    /// not fetched meanwhile.
    async fn flush(&mut self, flushes: Vec<(Arc<Partition>, Offset)>) {
        let begun: Vec<_> = flushes
            .into_iter()
            .map(|(partition, up_to)| {
                let (done, flushed) = oneshot::channel();
                partition.flush_then(up_to, move |outcome| {
                    // The receiver waits below, unless this took too long or the broker stops.
                    let _ = done.send(outcome);
                });
                (partition.key(), flushed)
            })
            .collect();
        for key in unflushed(begun, Instant::now() + FLUSH_PATIENCE).await {
            if let Some(followed) = self.followed.get_mut(&key) {
                // The directory is offline or has no room, which storage has logged.
                followed.state.on_failure(self.shared.local.now_ms());
                self.followed.set_due(&key);
            }
        }
    }

    /// Asks the leader for the start and end of its logs, and restarts the logs of `keys` where they can continue.
    async fn restart(&mut self, keys: &[PartitionKey]) -> Result<(), ClientError> {
        let starts = self.list_offsets(keys, EARLIEST).await?;
        let ends = self.list_offsets(keys, LATEST).await?;
        let now_ms = self.shared.local.now_ms();
        for key in keys {
            let range = starts.get(key).zip(ends.get(key));
            let Some(followed) = self.followed.get_mut(key) else { continue };
            let outcome = match range {
                Some((start, end)) => followed.restart(*start, *end),
                None => Ok(false),
            };
            match outcome {
                Ok(true) => {}
                Ok(false) | Err(FollowError::Overtaken) => drop(followed.state.on_failure(now_ms)),
                Err(error) => {
                    tracing::warn!(partition = %followed.partition.topic_partition(), %error, "a replica cannot start over");
                    followed.state.on_failure(now_ms);
                }
            }
            self.followed.set_due(key);
        }
        Ok(())
    }

    async fn list_offsets(
        &mut self,
        keys: &[PartitionKey],
        timestamp: i64,
    ) -> Result<AHashMap<PartitionKey, Offset>, ClientError> {
        let mut topics: AHashMap<TopicId, (StrBytes, Vec<ListOffsetsPartition>)> = AHashMap::new();
        for key in keys {
            let Some(followed) = self.followed.get_mut(key) else { continue };
            let name = || StrBytes::from_string(followed.partition.topic().name.to_string());
            let partition = ListOffsetsPartition::default()
                .with_partition_index(key.1.get())
                .with_current_leader_epoch(followed.state.leader_epoch().get())
                .with_timestamp(timestamp);
            topics.entry(key.0).or_insert_with(|| (name(), Vec::new())).1.push(partition);
        }
        let ids: AHashMap<StrBytes, TopicId> = topics.iter().map(|(id, (name, _))| (name.clone(), *id)).collect();
        let topic =
            |(name, partitions)| ListOffsetsTopic::default().with_name(TopicName(name)).with_partitions(partitions);
        let request = ListOffsetsRequest::default()
            .with_replica_id(WireBrokerId(self.shared.local.id().get()))
            .with_topics(topics.into_values().map(topic).collect());
        let within = self.shared.settings.socket_timeout;
        let Some(connection) = self.connection() else { return Ok(AHashMap::new()) };
        let response = connection.call(&request, LIST_OFFSETS_VERSION, within).await?;
        let mut offsets = AHashMap::new();
        for topic in response.topics {
            let Some(id) = ids.get(&topic.name.0) else { continue };
            for partition in topic.partitions.iter().filter(|partition| partition.error_code == 0) {
                offsets.insert((*id, PartitionIndex(partition.partition_index)), Offset(partition.offset));
            }
        }
        Ok(offsets)
    }
}

/// Gives the `records` that were appended at `from` the age that they have at the leader.
fn keep_arrival(log: &Log, from: Offset, records: &[u8], field: &[u8]) {
    if let (Some((last, _)), Ok(field)) = (batches(records).map_while(Result::ok).last(), field.try_into()) {
        log.set_arrival(from..Offset(last.next_offset()), i64::from_be_bytes(field).min(now_ms()));
    }
}

fn log_end_of(partition: &Partition) -> Offset {
    partition.opened_log().map_or(Offset::NONE, |log| log.log_end_offset())
}

/// The action taken for one partition's answer.
enum Done {
    Nothing,
    Appended { bytes: u64, flush_to: Option<Offset> },
    Truncated,
    AskForRange,
}

impl Followed {
    /// Asks for another lane if the last answer has made it the right one.
    fn request_lane_change(&mut self, lane: Lane, tasks: &mpsc::Sender<Task>) {
        let is_in_sync = || self.partition.registration().isr.contains(&self.partition.local().id());
        if !self.is_leaving
            && let Some(lane) = lane.change(self.has_caught_up, is_in_sync)
        {
            self.is_leaving = true;
            // The receiver ends only with the broker.
            let _ = tasks.send(Task::Lane(self.partition.clone(), lane));
        }
    }

    fn perform(
        &mut self,
        step: FollowerStep,
        lane: Lane,
        fetch_offset: Offset,
        records: &[u8],
    ) -> Result<Done, FollowError> {
        let fetched = Fetched { leader_epoch: self.state.leader_epoch(), fetch_offset };
        match step {
            FollowerStep::Append { high_watermark, log_start_offset } => {
                let append = |fetched, records: &[u8]| -> Result<_, FollowError> {
                    let appended = self.partition.append_as_follower(
                        fetched,
                        records,
                        high_watermark,
                        log_start_offset,
                        now_ms(),
                    )?;
                    // After each slice: the next fetch confirms it even if a later one fails.
                    let log_end = log_end_of(&self.partition);
                    if high_watermark <= log_end {
                        self.partition.on_caught_up(log_end);
                    }
                    Ok(appended)
                };
                let appended = if lane == Lane::CatchingUp {
                    let appended = append_in_slices(fetched, records, append)?;
                    if let Some(log) = self.partition.opened_log() {
                        self.backlog.step(high_watermark - log.log_end_offset(), || log.write_back(appended.bytes))?;
                    }
                    appended
                } else {
                    append(fetched, records)?
                };
                Ok(Done::Appended { bytes: appended.bytes, flush_to: appended.flush_to })
            }
            FollowerStep::Truncate(truncation) => {
                self.partition.truncate(fetched, truncation.to)?;
                Ok(Done::Truncated)
            }
            FollowerStep::AskForRange => Ok(Done::AskForRange),
            FollowerStep::StartFromBucket => self.partition.restart_from_bucket(fetched).map(|()| Done::Nothing),
            FollowerStep::Wait { .. } | FollowerStep::Stop | FollowerStep::Ignore => Ok(Done::Nothing),
        }
    }

    /// Restarts the log within the leader's range. Returns true if the partition can be fetched again at once.
    fn restart(&mut self, start: Offset, end: Offset) -> Result<bool, FollowError> {
        let Some(log) = self.partition.opened_log() else { return Ok(false) };
        // The range says nothing about records that another fetcher has appended since this one asked.
        let Some(sent) = self.sent_position else { return Ok(false) };
        let fetched = Fetched { leader_epoch: self.state.leader_epoch(), fetch_offset: sent.fetch_offset };
        match self.state.restart_at(start, end, &FollowerLog(&log)) {
            Restart::TruncateTo(to) => self.partition.truncate(fetched, to).map(|()| true),
            Restart::StartOverAt(at) => self.partition.start_over(fetched, at).map(|()| true),
            Restart::FetchAgain => Ok(false),
        }
    }
}

/// Partitions whose flush fails or takes longer than the deadline.
async fn unflushed(
    begun: Vec<(PartitionKey, oneshot::Receiver<io::Result<()>>)>,
    deadline: Instant,
) -> Vec<PartitionKey> {
    let mut unflushed = Vec::new();
    for (key, flushed) in begun {
        if !matches!(timeout_at(deadline, flushed).await, Ok(Ok(Ok(())))) {
            unflushed.push(key);
        }
    }
    unflushed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_disk_without_room_holds_back_its_own_logs_alone() {
        let key = |index| (TopicId::nil(), PartitionIndex(index));
        let (_waits_for_room, full) = oneshot::channel();
        let (done, sound) = oneshot::channel();
        done.send(Ok(())).unwrap();
        assert_eq!(unflushed(vec![(key(0), full), (key(1), sound)], Instant::now()).await, [key(0)]);
    }
}
