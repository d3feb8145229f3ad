//! One exchange with one leader: are the positions still in its log (KIP-320), and which committed records follow them?
//!
//! The fetch names the topic by its id, so a topic that is created again is never read. It names the leader epoch that was
//! checked, so no other leader answers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_client::{Client, ClientError, EpochCheck, FetchBounds, FetchPosition, Isolation, OffsetSpec};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::fetch_response::PartitionData;

use super::piece::{CHUNK_BYTES, Piece};
use crate::job::Job;
use crate::position::Position;

/// One partition in a fetch.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    pub(super) partition: i32,
    pub(super) position: Position,
    pub(super) leader_epoch: i32,
    /// Whether this leader is known to have the records before the position.
    pub(super) is_checked: bool,
}

impl Wanted {
    fn fetch_position(&self, last_epoch: Option<i32>) -> FetchPosition {
        let Self { partition, leader_epoch, position, .. } = *self;
        FetchPosition { partition, leader_epoch, offset: position.offset, last_epoch }
    }
}

/// The outcome for one partition.
pub(super) enum Found {
    Records(Piece),
    /// The log has lost records before the position.
    Cut,
    /// The owner may not read the topic.
    Denied,
    /// Another attempt may succeed.
    Away(String),
}

pub(super) struct Fetch {
    pub(super) job: Arc<Job>,
    pub(super) client: Client,
    pub(super) leader: BrokerId,
    /// The leader fills its answer in this order.
    pub(super) wanted: Vec<Wanted>,
    pub(super) max_wait: Duration,
    pub(super) max_bytes: usize,
}

impl Fetch {
    pub(super) async fn run(self) -> Vec<(Wanted, Found)> {
        let mut found = BTreeMap::new();
        let cause = self.exchange(&mut found).await.map_or_else(|error| error.to_string(), |()| "no answer".to_owned());
        let outcome = |it: Wanted| (it, found.remove(&it.partition).unwrap_or_else(|| Found::Away(cause.clone())));
        self.wanted.into_iter().map(outcome).collect()
    }

    async fn exchange(&self, found: &mut BTreeMap<i32, Found>) -> Result<(), ClientError> {
        self.check_epochs(found).await?;
        let positions: BTreeMap<_, _> = self.wanted.iter().map(|it| (it.partition, it.position)).collect();
        let mut outside = Vec::new();
        for data in self.fetch(found).await? {
            let partition = data.partition_index;
            let Some(&position) = positions.get(&partition) else { continue };
            let (batches, aborted) = (data.records.unwrap_or_default(), data.aborted_transactions.unwrap_or_default());
            let outcome = match ErrorCode::from_code(data.error_code) {
                ErrorCode::None => {
                    Found::Records(Piece::new(partition, position, batches, &aborted, data.last_stable_offset))
                }
                ErrorCode::OffsetOutOfRange => {
                    outside.push((partition, position));
                    continue;
                }
                code => refusal(code),
            };
            found.insert(partition, outcome);
        }
        for (partition, position) in outside {
            found.insert(partition, self.locate(partition, position).await?);
        }
        Ok(())
    }

    /// Adds the outcome of each partition that must not be fetched.
    async fn check_epochs(&self, found: &mut BTreeMap<i32, Found>) -> Result<(), ClientError> {
        let unchecked = self.wanted.iter().filter(|it| !it.is_checked && it.position.epoch != Some(it.leader_epoch));
        let unchecked: BTreeMap<_, _> =
            unchecked.filter_map(|it| Some((it.partition, (it, it.position.epoch?)))).collect();
        if unchecked.is_empty() {
            return Ok(());
        }
        let positions: Vec<_> = unchecked.values().map(|(wanted, epoch)| wanted.fetch_position(Some(*epoch))).collect();
        let checks = self.client.check_epochs(self.leader, &self.job.definition.topic, &positions).await?;
        for EpochCheck { partition, is_continued } in checks {
            let (wanted, epoch) = unchecked[&partition];
            let outcome = match is_continued {
                // A deposed leader lacks the records of its successor, and no log was cut.
                Ok(_) if wanted.leader_epoch < epoch => refusal(ErrorCode::UnknownLeaderEpoch),
                Ok(true) => continue,
                Ok(false) => Found::Cut,
                Err(code) => refusal(code),
            };
            found.insert(partition, outcome);
        }
        Ok(())
    }

    /// Fetches the partitions that have no outcome yet.
    async fn fetch(&self, found: &BTreeMap<i32, Found>) -> Result<Vec<PartitionData>, ClientError> {
        let open = self.wanted.iter().filter(|it| !found.contains_key(&it.partition));
        let positions: Vec<_> = open.map(|wanted| wanted.fetch_position(None)).collect();
        let bounds = FetchBounds {
            isolation: Isolation::ReadCommitted,
            max_wait: if found.is_empty() { self.max_wait } else { Duration::ZERO },
            max_bytes: self.max_bytes as i32,
            max_partition_bytes: CHUNK_BYTES as i32,
        };
        let fetched = self.client.fetch_batches_nearby(self.leader, self.job.definition.topic_id, &positions, bounds);
        Ok(fetched.await?.partitions)
    }

    /// Tells on which side of the log a position lies that the leader has refused.
    async fn locate(&self, partition: i32, position: Position) -> Result<Found, ClientError> {
        if let Some(start) = self.offset(partition, OffsetSpec::Earliest).await?.filter(|it| position.offset < *it) {
            return Ok(Found::Records(Piece::gap(partition, position, start)));
        }
        let is_beyond = self.offset(partition, OffsetSpec::Latest).await?.is_some_and(|end| end < position.offset);
        Ok(if is_beyond { Found::Cut } else { refusal(ErrorCode::OffsetOutOfRange) })
    }

    async fn offset(&self, partition: i32, spec: OffsetSpec) -> Result<Option<i64>, ClientError> {
        let wanted = [(TopicPartition::new(&*self.job.definition.topic, partition), spec)];
        let listed = self.job.client.list_offsets(&wanted, Isolation::ReadUncommitted).await?;
        Ok(listed.into_values().find_map(|listed| listed.offset))
    }
}

fn refusal(code: ErrorCode) -> Found {
    if code == ErrorCode::TopicAuthorizationFailed { Found::Denied } else { Found::Away(code.to_string()) }
}
