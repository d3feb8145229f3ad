//! Reads a fixed range of one partition in chunks of bounded size, beside a source's own fetches.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use weir_admin::failure::reason;
use weir_client::{Client, ClientError, FetchBounds, FetchPosition, Isolation, OffsetSpec};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};

use super::chunk::Chunk;
use super::piece::{CHUNK_BYTES, Piece, Room};
use super::sieve::Sieve;
use crate::halt::Halt;
use crate::job::{Definition, Job, Node, Offsets};
use crate::letters::SPARE_BYTES;
use crate::position::Position;

/// Attempts at one step. With [`PAUSE`] they outlast the election of a leader, and the news of a new topic.
const MAX_ATTEMPTS: usize = 15;
const PAUSE: Duration = Duration::from_millis(200);

/// A topic with the offsets that it had when it was opened.
pub(crate) struct Log {
    node: Arc<Node>,
    client: Client,
    topic: String,
    pub(super) id: TopicId,
    isolation: Isolation,
    pub(crate) ends: Offsets,
}

impl Log {
    /// Opens a dead-letter topic with the node's rights: its reader uses only the letters that the delivery has signed.
    pub(super) async fn of_letters(node: &Arc<Node>, topic: &str, id: Option<TopicId>) -> Result<Option<Self>, Halt> {
        Self::open(node, Client::new(node.host.own_client()), topic, id, Isolation::ReadUncommitted).await
    }

    /// Opens the topic of a delivery, with the rights of `client`.
    pub(crate) async fn of_delivery(node: &Arc<Node>, definition: &Definition, client: Client) -> Result<Self, Halt> {
        let Definition { name, topic, topic_id, .. } = definition;
        let log = Self::open(node, client, topic, Some(*topic_id), Isolation::ReadCommitted).await?;
        let next = format!("deliver a new topic of that name with `weir delivery alter {name} --from beginning`");
        log.ok_or_else(|| Halt::wait(format!("topic {topic} was deleted"), next))
    }

    /// `None` if there is no such topic for a while, or none with the `id` that is given.
    pub(super) async fn open(
        node: &Arc<Node>,
        client: Client,
        topic: &str,
        id: Option<TopicId>,
        isolation: Isolation,
    ) -> Result<Option<Self>, Halt> {
        for _ in 0..MAX_ATTEMPTS {
            client.invalidate(topic);
            let found = match client.metadata_of(topic).await {
                Ok(metadata) => metadata.topics.get(topic).filter(|it| id.is_none() || it.id == id).cloned(),
                Err(error) if error.is_unknown_topic() => None,
                Err(error) => return Err(unreadable(topic, reason(&error))),
            };
            if let Some(found) = found {
                let id = found.id.unwrap_or_default();
                let ends = found.partitions.keys().map(|partition| (partition.get(), 0)).collect();
                let mut log = Self { node: node.clone(), client, topic: topic.to_owned(), id, isolation, ends };
                log.ends = log.offsets(OffsetSpec::Latest).await?;
                return Ok(Some(log));
            }
            sleep(PAUSE).await;
        }
        Ok(None)
    }

    /// The present offset of each partition that has one for `spec`.
    pub(super) async fn offsets(&self, spec: OffsetSpec) -> Result<Offsets, Halt> {
        let wanted: Vec<_> = self.ends.keys().map(|&index| (TopicPartition::new(&*self.topic, index), spec)).collect();
        let listed = self.client.list_offsets(&wanted, self.isolation).await;
        let listed = listed.map_err(|error| unreadable(&self.topic, reason(&error)))?;
        Ok(listed.into_iter().filter_map(|(at, listed)| Some((at.partition.get(), listed.offset?))).collect())
    }

    /// Reads the records in `ranges` that the topic still has, one partition after the other.
    pub(crate) fn scan(&self, ranges: impl IntoIterator<Item = (i32, Range<i64>)>) -> Scan<'_> {
        let end = |partition| self.ends.get(&partition).copied().unwrap_or(0);
        let clamp = |(partition, range): (i32, Range<i64>)| (partition, range.start..range.end.min(end(partition)));
        let unread = ranges.into_iter().map(clamp).filter(|(_, range)| !range.is_empty()).collect();
        Scan { log: self, unread, rest: None, sieve: None }
    }

    async fn fetch(&self, partition: i32, offset: i64) -> Result<Piece, Halt> {
        let mut cause = String::new();
        for _ in 0..MAX_ATTEMPTS {
            match self.try_fetch(partition, Position { offset, epoch: None }).await {
                Ok(Ok(piece)) if !piece.is_done() => return Ok(piece),
                Ok(Ok(_)) => cause = format!("partition {partition} has no records at offset {offset}"),
                Ok(Err(code)) => cause = code.to_string(),
                Err(error) => cause = reason(&error),
            }
            self.client.invalidate(&self.topic);
            sleep(PAUSE).await;
        }
        Err(unreadable(&self.topic, cause))
    }

    async fn try_fetch(&self, partition: i32, from: Position) -> Result<Result<Piece, ErrorCode>, ClientError> {
        let place = TopicPartition::new(&*self.topic, partition);
        let (leader, known) = self.client.leader(&place).await?;
        let leader_epoch = known.leader_epoch.get();
        let position = FetchPosition { partition, leader_epoch, offset: from.offset, last_epoch: None };
        let bounds = FetchBounds::of_partition(self.isolation, PAUSE, CHUNK_BYTES as i32);
        let mut answer = self.client.fetch_batches_nearby(leader, self.id, &[position], bounds).await?;
        let Some(data) = answer.partitions.pop() else { return Ok(Err(ErrorCode::RequestTimedOut)) };
        Ok(match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {
                let aborted = data.aborted_transactions.unwrap_or_default();
                Ok(Piece::new(partition, from, data.records.unwrap_or_default(), &aborted, data.last_stable_offset))
            }
            ErrorCode::OffsetOutOfRange => {
                let listed = self.client.list_offsets(&[(place, OffsetSpec::Earliest)], self.isolation).await?;
                let start = listed.into_values().find_map(|listed| listed.offset).filter(|start| *start > from.offset);
                start.map(|start| Piece::gap(partition, from, start)).ok_or(ErrorCode::OffsetOutOfRange)
            }
            code => Err(code),
        })
    }

    async fn unpack(&self, mut piece: Piece) -> Result<(Chunk, Piece), Halt> {
        let memory = &self.node.memory;
        let record_bytes = memory.record_bytes() + SPARE_BYTES;
        let mut room = Room { batch_bytes: 2 * CHUNK_BYTES, record_bytes, streams: false };
        loop {
            let _window = if room.streams { Some(memory.reserve(record_bytes).await) } else { None };
            let (unpacked, rest) = self.node.compute(move || (piece.unpack(room), piece)).await;
            if let Some(chunk) = unpacked.map_err(|error| unreadable(&self.topic, error.to_string()))? {
                return Ok((chunk, rest));
            }
            piece = rest;
            room.streams = true;
        }
    }
}

pub(crate) struct Scan<'a> {
    log: &'a Log,
    /// No range is empty.
    pub(crate) unread: BTreeMap<i32, Range<i64>>,
    /// The fetched batches at the start of the first range.
    rest: Option<Piece>,
    sieve: Option<Arc<Sieve>>,
}

impl Scan<'_> {
    /// Gives the chunks their schemas and filters them, as the job's source does.
    pub(crate) fn sifted_for(self, job: &Arc<Job>) -> Self {
        Self { sieve: Some(Arc::new(Sieve::new(job))), ..self }
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Chunk>, Halt> {
        let Some((partition, range)) = self.unread.pop_first() else { return Ok(None) };
        let piece = match self.rest.take() {
            Some(rest) => rest,
            None => self.log.fetch(partition, range.start).await?,
        };
        let (mut chunk, rest) = match &self.sieve {
            Some(sieve) => sieve.clone().next_chunk(piece).await?,
            None => self.log.unpack(piece).await?,
        };
        chunk.dropped.retain(|entry| entry.record.offset < range.end);
        chunk.entries.retain(|entry| entry.record.offset < range.end);
        chunk.letters.retain(|letter| letter.offset() < range.end);
        if chunk.next.offset < range.end {
            self.unread.insert(partition, chunk.next.offset..range.end);
            self.rest = Some(rest).filter(|rest| !rest.is_done());
        }
        Ok(Some(chunk))
    }
}

fn unreadable(topic: &str, cause: String) -> Halt {
    Halt::wait(format!("topic {topic} cannot be read: {cause}"), "see `weir health`")
}
