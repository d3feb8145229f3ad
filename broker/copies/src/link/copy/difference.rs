//! Reads both logs for the search for their first difference, and changes neither. A batch that a bucket does not give in
//! time counts as equal.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use weir_broker::durability::tiering::{FromBucket, ReadRequest, Tiering, WholeLog, WholeRead};
use weir_broker::partition::decide::EpochEnd;
use weir_broker::partition::{Isolation, PartitionError, Reader};
use weir_client::SerialConnection;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::messages::FetchRequest;
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::records::BatchHeader;

use super::Halt;
use super::cursor::Cursor;
use super::decide::{CopyPosition, Difference, are_different};
use super::fetcher::{MAX_ANSWER_BYTES, MAX_PARTITION_BYTES, answer, ask, epoch_ends};
use super::search::{Search, Step};
use crate::link::source::topic_name;

/// The limit for each partition in the first request for batches. Larger batches come with further requests.
const SMALL_BATCH_BYTES: i32 = 16 << 10;
/// The time that either side gets to load a batch from its bucket.
const BUCKET_PATIENCE: Duration = Duration::from_secs(1);
const BUCKET_PAUSE: Duration = Duration::from_millis(10);

/// The reason why a comparison has no outcome.
pub(super) enum Failure {
    /// The connection is unusable.
    Connection(String),
    Partition(Halt),
}

impl From<PartitionError> for Failure {
    fn from(error: PartitionError) -> Self {
        Self::Partition(error.into())
    }
}

/// Compares copies with the logs at one broker of the source.
pub(super) struct Comparison<'a> {
    pub(super) connection: &'a mut SerialConnection,
    pub(super) tiering: Option<&'a Arc<Tiering>>,
}

impl Comparison<'_> {
    pub(super) async fn first_difference(
        &mut self,
        cursor: &Cursor,
        mut search: Search,
    ) -> Result<Difference, Failure> {
        let log = WholeLog::new(&cursor.copy.partition, self.tiering);
        loop {
            match search.next() {
                Step::OwnEpochEnd(theirs) => {
                    search.on_own_epoch_end(
                        theirs,
                        log.end_of_epoch(LeaderEpoch::NONE, theirs.epoch, Instant::now()).await?,
                    );
                }
                Step::SourceEpochEnd(common) => search.on_source_epoch_end(self.epoch_end(cursor, common).await?),
                Step::CompareBatches(offset) => {
                    let different = self.different_batches(&[(cursor, offset)]).await.map_err(Failure::Connection)?;
                    search.on_batches(offset, different[0]);
                }
                Step::Found(difference) => return Ok(difference),
            }
        }
    }

    /// The source's end of the last epoch of a copy at `position`.
    pub(super) async fn epoch_end(
        &mut self,
        cursor: &Cursor,
        position: CopyPosition,
    ) -> Result<Option<EpochEnd>, Failure> {
        if position.epoch == LeaderEpoch::NONE {
            return Ok(None);
        }
        let name = cursor.copy.partition.topic_partition();
        let asked = [(0, name.clone(), cursor.source_epoch, position)];
        let ends = epoch_ends(self.connection, &asked).await.map_err(Failure::Connection)?;
        answer(&ends, &name).map(Some).map_err(|code| Failure::Partition(Halt::of_code(code)))
    }

    /// For each offset, the base offset of the copy's batch there, if the source has another batch.
    pub(super) async fn different_batches(
        &mut self,
        asked: &[(&Cursor, Offset)],
    ) -> Result<Vec<Option<Offset>>, String> {
        let theirs = self.source_batches(asked).await?;
        let tiering = self.tiering;
        let mut compared = Vec::new();
        for (&(cursor, offset), theirs) in asked.iter().zip(theirs) {
            compared.push(async move {
                let theirs = theirs?;
                let ours = own_batch(WholeLog::new(&cursor.copy.partition, tiering), offset).await?;
                are_different(&ours, &theirs, offset).then_some(Offset(ours.base_offset))
            });
        }
        Ok(join_all(compared).await)
    }

    /// The headers of the source's batches at these offsets. The partitions of a topic stand together.
    async fn source_batches(&mut self, asked: &[(&Cursor, Offset)]) -> Result<Vec<Option<BatchHeader>>, String> {
        let mut headers = vec![None; asked.len()];
        let mut open = Vec::from_iter(0..asked.len());
        let mut max_bytes = SMALL_BATCH_BYTES;
        while !open.is_empty() {
            let request = request(&Vec::from_iter(open.iter().map(|&at| asked[at])), max_bytes);
            let response = ask(self.connection, &request).await?;
            let open_before = open.len();
            open.retain(|&at| {
                let copy = &asked[at].0.copy;
                let topics = response.responses.iter();
                let topics = topics.filter(|it| {
                    it.topic_id == copy.source_topic_id || it.topic.as_str() == &*copy.partition.topic().name
                });
                let mut partitions = topics.flat_map(|topic| &topic.partitions);
                let Some(found) = partitions.find(|it| it.partition_index == copy.partition.index().get()) else {
                    return false;
                };
                let records = found.records.as_deref().unwrap_or_default();
                headers[at] = BatchHeader::parse(records).ok();
                found.error_code == 0 && records.len() < BatchHeader::LEN
            });
            if open.len() == open_before && max_bytes == MAX_PARTITION_BYTES {
                break;
            }
            max_bytes = MAX_PARTITION_BYTES;
        }
        Ok(headers)
    }
}

/// A fetch without a session.
fn request(asked: &[(&Cursor, Offset)], max_bytes: i32) -> FetchRequest {
    let topics = asked.chunk_by(|one, next| one.0.copy.source_topic_id == next.0.copy.source_topic_id).map(|asked| {
        let partitions = asked.iter().map(|(cursor, offset)| {
            FetchPartition::default()
                .with_partition(cursor.copy.partition.index().get())
                .with_current_leader_epoch(cursor.source_epoch.get())
                .with_fetch_offset(offset.get())
                .with_partition_max_bytes(max_bytes)
        });
        // The version decides which of the two names is sent.
        let copy = &asked[0].0.copy;
        let topic = FetchTopic::default().with_topic(topic_name(&copy.partition.topic().name));
        topic.with_topic_id(copy.source_topic_id).with_partitions(partitions.collect())
    });
    let request = FetchRequest::default().with_max_wait_ms(BUCKET_PATIENCE.as_millis() as i32).with_min_bytes(1);
    request.with_max_bytes(MAX_ANSWER_BYTES).with_topics(topics.collect())
}

/// The header of the copy's batch at `offset`.
async fn own_batch(log: WholeLog<'_>, offset: Offset) -> Option<BatchHeader> {
    // Only a follower sees beyond the high watermark, and only a consumer sees the bucket.
    let readers =
        [Reader::Follower, Reader::Consumer { isolation: Isolation::ReadUncommitted, takes_followers: false }];
    let deadline = Instant::now() + BUCKET_PATIENCE;
    while Instant::now() < deadline {
        match readers.into_iter().find_map(|it| log.read(ReadRequest::new(offset, LeaderEpoch::NONE, it, 0)).ok())? {
            WholeRead::Disk(read) => {
                let mut header = [0; BatchHeader::LEN];
                read.slice?.read_exact_into(&mut header).ok()?;
                return BatchHeader::parse(&header).ok();
            }
            WholeRead::Bucket(_, FromBucket::Batches(batches)) => return BatchHeader::parse(&batches).ok(),
            WholeRead::Bucket(_, FromBucket::Unreadable(_)) => return None,
            WholeRead::Bucket(_, FromBucket::Later) => {}
        }
        sleep(BUCKET_PAUSE).await;
    }
    None
}
